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
pub enum Fence {
    /// The initial members are recorded by compare-and-swap.
    CompareAndSwap,
    /// The record exists for as long as the volumes do.
    RecordIsKept,
    /// A replica accepts the call only if its own volume is listed.
    OwnVolumeIsListed,
}

/// Two planners that manage one cell of up to three replicas.
#[derive(Debug, Clone)]
pub struct Founding {
    /// The desired number of replicas for each planner. One of them may have read an older spec.
    pub replicas: [usize; 2],
    pub without: Option<Fence>,
}

/// The volumes of the initial members, in slot order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FoundingRecord(Vec<VolumeId>);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Volume {
    id: VolumeId,
    /// The replica persists this before it participates.
    founding: Option<FoundingRecord>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct State {
    record: Option<FoundingRecord>,
    /// Every record that ever existed. A planner may still act on it, and its calls may be in flight.
    known: BTreeSet<FoundingRecord>,
    /// The volumes that each planner has observed as empty, in an observation that began without a record.
    seen: [[Option<VolumeId>; SLOTS]; 2],
    volumes: [Volume; SLOTS],
    next_volume: VolumeId,
    /// The volumes that committed the bootstrap.
    founded_by: Option<BTreeSet<VolumeId>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// A planner polls the replicas one by one, so the first response may be stale when the last arrives.
    Observe {
        planner: usize,
        slot: Slot,
    },
    RecordFounders {
        planner: usize,
    },
    /// This call may arrive late, repeatedly, in any order, or never.
    Found {
        slot: Slot,
        record: FoundingRecord,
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
        for FoundingRecord(founders) in self.volumes.iter().filter_map(|volume| volume.founding.as_ref()) {
            let slots = &self.volumes[..founders.len()];
            let told: Vec<_> =
                slots.iter().filter(|volume| volume.founding.is_some()).map(|volume| volume.id).collect();
            match (founders.len(), told.as_slice()) {
                (1, told) => quorums.extend(told.iter().map(|one| [*one].into())),
                (_, [a, b]) => quorums.push([*a, *b].into()),
                (_, [a, b, c]) => quorums.extend([[*a, *b].into(), [*b, *c].into(), [*a, *c].into()]),
                _ => {}
            }
        }
        quorums
    }

    fn is_founded(&self, slot: Slot) -> bool {
        self.volumes[slot].founding.is_some()
    }
}

impl Founding {
    fn has(&self, fence: Fence) -> bool {
        self.without != Some(fence)
    }

    fn observe(&self, state: &mut State, planner: usize, slot: Slot) {
        let is_looking = state.seen[planner].iter().any(Option::is_some);
        // A bootstrapped volume blocks the planner, and an existing record leads it to other actions.
        if !state.is_founded(slot) && (is_looking || state.record.is_none()) {
            state.seen[planner][slot] = Some(state.volumes[slot].id);
        }
    }

    fn record_founders(&self, state: &mut State, planner: usize) {
        let founders = std::mem::take(&mut state.seen[planner]).into_iter().flatten();
        if state.record.is_none() || !self.has(Fence::CompareAndSwap) {
            let record = FoundingRecord(founders.take(self.replicas[planner]).collect());
            state.known.insert(record.clone());
            state.record = Some(record);
        }
    }

    fn obey(&self, volume: &mut Volume, slot: Slot, record: FoundingRecord) {
        let is_own = |listed: &VolumeId| *listed == volume.id || !self.has(Fence::OwnVolumeIsListed);
        if volume.founding.is_none() && record.0.get(slot).is_some_and(is_own) {
            volume.founding = Some(record);
        }
    }
}

impl Model for Founding {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            record: None,
            known: BTreeSet::new(),
            seen: Default::default(),
            volumes: [0, 1, 2].map(|id| Volume { id, founding: None }),
            next_volume: 3,
            founded_by: None,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (planner, seen) in state.seen.iter().enumerate() {
            actions.extend((0..SLOTS).map(|slot| Action::Observe { planner, slot }));
            if seen.iter().all(Option::is_some) {
                actions.push(Action::RecordFounders { planner });
            }
        }
        for slot in 0..SLOTS {
            actions.extend(state.known.iter().cloned().map(|record| Action::Found { slot, record }));
            actions.push(Action::LoseVolume { slot });
        }
        if state.founded_by.is_none() {
            actions.extend(state.quorums().into_iter().map(|quorum| Action::Commit { quorum }));
        }
        if !self.has(Fence::RecordIsKept) {
            actions.push(Action::LoseRecord);
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Observe { planner, slot } => self.observe(&mut state, planner, slot),
            Action::RecordFounders { planner } => self.record_founders(&mut state, planner),
            Action::Found { slot, record } => self.obey(&mut state.volumes[slot], slot, record),
            Action::Commit { quorum } => state.founded_by = Some(quorum),
            Action::LoseVolume { slot } => {
                state.volumes[slot] = Volume { id: state.next_volume, founding: None };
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
                state.founded_by.iter().all(|first| state.quorums().iter().all(|quorum| !quorum.is_disjoint(first)))
            }),
            Property::always("all founders begin with the same voters", |_, state: &State| {
                let mut records = state.volumes.iter().filter_map(|volume| volume.founding.as_ref());
                records.next().is_none_or(|first| records.all(|record| record == first))
            }),
            Property::sometimes("all three are founded", |_, state: &State| {
                state.founded_by.is_some() && (0..SLOTS).all(|slot| state.is_founded(slot))
            }),
            Property::sometimes("two found the cell although the third lost its volume", |_, state: &State| {
                let is_lost =
                    |founders: &FoundingRecord| founders.0.len() == SLOTS && founders.0[0] != state.volumes[0].id;
                state.record.as_ref().is_some_and(is_lost) && state.founded_by == Some([1, 2].into())
            }),
            Property::sometimes("a deposed planner would found a cell that is founded", |_, state: &State| {
                state.founded_by.is_some() && state.seen.iter().any(|seen| seen.iter().all(Option::is_some))
            }),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Check;

    const OF_THREE: Founding = Founding { replicas: [3, 3], without: None };

    fn without(fence: Fence) -> Founding {
        Founding { without: Some(fence), ..OF_THREE }
    }

    #[test]
    fn a_cell_is_founded_once() {
        OF_THREE.assert_safe(10_000);
    }

    #[test]
    fn planners_that_want_different_cells_found_one_of_them() {
        Founding { replicas: [3, 1], ..OF_THREE }.assert_safe(10_000);
    }

    #[test]
    fn without_compare_and_swap_two_planners_found_two_cells() {
        without(Fence::CompareAndSwap).assert_breaks("a cell has one quorum");
    }

    #[test]
    fn when_the_record_is_lost_a_deposed_planner_founds_the_cell_again() {
        without(Fence::RecordIsKept).assert_breaks("a cell has one quorum");
    }

    #[test]
    fn a_new_volume_that_obeys_an_order_to_its_predecessor_makes_a_second_quorum() {
        without(Fence::OwnVolumeIsListed).assert_breaks("a cell has one quorum");
    }
}
