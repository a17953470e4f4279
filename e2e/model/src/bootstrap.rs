//! Models the bootstrap of a cell, while volumes are lost and a deposed planner acts on a stale observation.
//!
//! It follows the bootstrap in `operator/plan`, the executor's compare-and-swap, and the replica's handling of the
//! bootstrap call in `cell/raft/src/lifecycle`. The real planner stops when an initial member is lost. This one
//! continues, which is also safe.

use std::collections::BTreeSet;

use stateright::{Model, Property};

/// Real volume IDs are random and never repeat. The model counts up.
type VolumeId = u8;

/// The index of a slot in the cell: `c0-0`, `c0-1` or `c0-2`.
type Slot = usize;

const SLOTS: usize = 3;

/// The initial volumes and two replacements, so that a quorum can be lost.
const VOLUMES_MAX: u8 = 5;

/// The safeguards that prevent a cell from being bootstrapped twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Safeguard {
    /// The initial members are recorded by compare-and-swap.
    CompareAndSwap,
    /// The record exists for as long as the volumes do.
    RecordIsKept,
    /// A replica accepts the call only if its own volume is listed.
    OwnVolumeIsListed,
}

/// Two planners that manage one cell of up to three replicas.
#[derive(Debug, Clone)]
pub struct Bootstrap {
    /// The desired number of replicas for each planner. One of them may have read an older spec.
    pub replicas: [usize; 2],
    pub without: Option<Safeguard>,
}

/// The volumes of the initial members, in slot order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BootstrapRecord(Vec<VolumeId>);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Volume {
    id: VolumeId,
    /// The replica persists this before it participates.
    bootstrap: Option<BootstrapRecord>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct State {
    record: Option<BootstrapRecord>,
    /// Every record that ever existed. A planner may still act on it, and its calls may be in flight.
    known: BTreeSet<BootstrapRecord>,
    /// The volumes that each planner has observed as empty, in an observation that began without a record.
    observed: [[Option<VolumeId>; SLOTS]; 2],
    volumes: [Volume; SLOTS],
    next_volume: VolumeId,
    /// The volumes that committed the bootstrap.
    bootstrapped_by: Option<BTreeSet<VolumeId>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// A planner polls the replicas one by one, so the first response may be stale when the last arrives.
    Observe {
        planner: usize,
        slot: Slot,
    },
    RecordInitialMembers {
        planner: usize,
    },
    /// This call may arrive late, repeatedly, in any order, or never.
    Bootstrap {
        slot: Slot,
        record: BootstrapRecord,
    },
    /// The bootstrap is committed as the cell's first command.
    Commit {
        quorum: BTreeSet<VolumeId>,
    },
    LoseVolume {
        slot: Slot,
    },
    LoseRecord,
}

impl State {
    /// The minimal sets of volumes that can commit. Replicas identify each other by slot and node ID, whatever record
    /// they hold.
    fn quorums(&self) -> Vec<BTreeSet<VolumeId>> {
        let mut quorums = Vec::new();
        for BootstrapRecord(initial_members) in self.volumes.iter().filter_map(|volume| volume.bootstrap.as_ref()) {
            let slots = &self.volumes[..initial_members.len()];
            let called: Vec<_> =
                slots.iter().filter(|volume| volume.bootstrap.is_some()).map(|volume| volume.id).collect();
            match (initial_members.len(), called.as_slice()) {
                (1, called) => quorums.extend(called.iter().map(|one| [*one].into())),
                (_, [a, b]) => quorums.push([*a, *b].into()),
                (_, [a, b, c]) => quorums.extend([[*a, *b].into(), [*b, *c].into(), [*a, *c].into()]),
                _ => {}
            }
        }
        quorums
    }

    fn is_bootstrapped(&self, slot: Slot) -> bool {
        self.volumes[slot].bootstrap.is_some()
    }
}

impl Bootstrap {
    fn has(&self, safeguard: Safeguard) -> bool {
        self.without != Some(safeguard)
    }

    fn observe(&self, state: &mut State, planner: usize, slot: Slot) {
        let is_observing = state.observed[planner].iter().any(Option::is_some);
        // A bootstrapped volume blocks the planner, and an existing record leads it to other actions.
        if !state.is_bootstrapped(slot) && (is_observing || state.record.is_none()) {
            state.observed[planner][slot] = Some(state.volumes[slot].id);
        }
    }

    fn record_initial_members(&self, state: &mut State, planner: usize) {
        let initial_members = std::mem::take(&mut state.observed[planner]).into_iter().flatten();
        if state.record.is_none() || !self.has(Safeguard::CompareAndSwap) {
            let record = BootstrapRecord(initial_members.take(self.replicas[planner]).collect());
            state.known.insert(record.clone());
            state.record = Some(record);
        }
    }

    fn accept(&self, volume: &mut Volume, slot: Slot, record: BootstrapRecord) {
        let is_own = |listed: &VolumeId| *listed == volume.id || !self.has(Safeguard::OwnVolumeIsListed);
        if volume.bootstrap.is_none() && record.0.get(slot).is_some_and(is_own) {
            volume.bootstrap = Some(record);
        }
    }
}

impl Model for Bootstrap {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            record: None,
            known: BTreeSet::new(),
            observed: Default::default(),
            volumes: [0, 1, 2].map(|id| Volume { id, bootstrap: None }),
            next_volume: 3,
            bootstrapped_by: None,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (planner, observed) in state.observed.iter().enumerate() {
            actions.extend((0..SLOTS).map(|slot| Action::Observe { planner, slot }));
            if observed.iter().all(Option::is_some) {
                actions.push(Action::RecordInitialMembers { planner });
            }
        }
        for slot in 0..SLOTS {
            actions.extend(state.known.iter().cloned().map(|record| Action::Bootstrap { slot, record }));
            actions.push(Action::LoseVolume { slot });
        }
        if state.bootstrapped_by.is_none() {
            actions.extend(state.quorums().into_iter().map(|quorum| Action::Commit { quorum }));
        }
        if !self.has(Safeguard::RecordIsKept) {
            actions.push(Action::LoseRecord);
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Observe { planner, slot } => self.observe(&mut state, planner, slot),
            Action::RecordInitialMembers { planner } => self.record_initial_members(&mut state, planner),
            Action::Bootstrap { slot, record } => self.accept(&mut state.volumes[slot], slot, record),
            Action::Commit { quorum } => state.bootstrapped_by = Some(quorum),
            Action::LoseVolume { slot } => {
                state.volumes[slot] = Volume { id: state.next_volume, bootstrap: None };
                state.next_volume += 1;
            }
            Action::LoseRecord => state.record = None,
        }
        (state != *last).then_some(state)
    }

    fn within_boundary(&self, state: &State) -> bool {
        state.next_volume <= VOLUMES_MAX
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("a cell has one quorum", |_, state: &State| {
                state
                    .bootstrapped_by
                    .iter()
                    .all(|first| state.quorums().iter().all(|quorum| !quorum.is_disjoint(first)))
            }),
            Property::always("all founders begin with the same voters", |_, state: &State| {
                let mut records = state.volumes.iter().filter_map(|volume| volume.bootstrap.as_ref());
                records.next().is_none_or(|first| records.all(|record| record == first))
            }),
            Property::sometimes("all three are founded", |_, state: &State| {
                state.bootstrapped_by.is_some() && (0..SLOTS).all(|slot| state.is_bootstrapped(slot))
            }),
            Property::sometimes("two found the cell although the third lost its volume", |_, state: &State| {
                let is_lost = |initial_members: &BootstrapRecord| {
                    initial_members.0.len() == SLOTS && initial_members.0[0] != state.volumes[0].id
                };
                state.record.as_ref().is_some_and(is_lost) && state.bootstrapped_by == Some([1, 2].into())
            }),
            Property::sometimes("a deposed planner would found a cell that is founded", |_, state: &State| {
                state.bootstrapped_by.is_some()
                    && state.observed.iter().any(|observed| observed.iter().all(Option::is_some))
            }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Check;

    const OF_THREE: Bootstrap = Bootstrap { replicas: [3, 3], without: None };

    fn without(safeguard: Safeguard) -> Bootstrap {
        Bootstrap { without: Some(safeguard), ..OF_THREE }
    }

    #[test]
    fn a_cell_is_bootstrapped_once() {
        OF_THREE.assert_safe(10_000);
    }

    #[test]
    fn planners_with_different_specs_bootstrap_one_cell() {
        Bootstrap { replicas: [3, 1], ..OF_THREE }.assert_safe(10_000);
    }

    #[test]
    fn without_compare_and_swap_two_planners_bootstrap_two_cells() {
        without(Safeguard::CompareAndSwap).assert_breaks("a cell has one quorum");
    }

    #[test]
    fn when_the_record_is_lost_a_deposed_planner_bootstraps_the_cell_again() {
        without(Safeguard::RecordIsKept).assert_breaks("a cell has one quorum");
    }

    #[test]
    fn a_new_volume_that_accepts_a_call_for_its_predecessor_makes_a_second_quorum() {
        without(Safeguard::OwnVolumeIsListed).assert_breaks("a cell has one quorum");
    }
}
