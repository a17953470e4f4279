//! Models a replica that joins on an empty volume and replaces a lost one, while leaders change and lost volumes
//! reappear.
//!
//! It follows the handling of joins, membership steps and retired nodes in `cell/raft/src/lifecycle`, and the core's
//! commands `register_volume` and `retire_node`. A registration represents all client writes: if it can be lost, so can
//! messages.

pub mod cell;
pub mod log;
mod properties;
pub mod steps;

use cell::{Cell, Volume};
use log::{Command, Entry, Membership, Nodes, Registered, SLOTS, Slot, membership};
use stateright::{Model, Property};
use steps::{Step, View};

/// The slot that loses its volumes. A cell of three survives one loss at a time.
const VICTIM: Slot = 2;

/// The safeguards that keep a cell consistent while its members change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Safeguard {
    /// A new volume gets a node ID that was never used before.
    FreshNodeIds,
    /// A volume that registers again gets the same node ID.
    OncePerVolume,
    /// While voters change, the old and the new ones must both agree.
    JointChange,
    /// A leader changes its members only when it has applied all of its log.
    AppliedFirst,
    /// A volume that was restored from a copy made before it joined does not participate. The peers confirm each start,
    /// even that of a volume that has just received its node ID.
    NoEarlyCopy,
}

/// A bootstrapped cell of three, and the bounds of the exploration.
#[derive(Debug, Clone)]
pub struct Joining {
    pub terms_max: u8,
    /// This includes the three initial volumes.
    pub volumes_max: u8,
    pub entries_max: usize,
    pub without: Option<Safeguard>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Votes are requested and granted in one step. `by` includes the candidate.
    Vote {
        candidate: Slot,
        by: Nodes,
    },
    /// Sending late, repeatedly or never also models delayed, duplicated and lost messages.
    AppendEntries {
        leader: Slot,
        to: Slot,
    },
    Join {
        slot: Slot,
        leader: Slot,
    },
    Step {
        leader: Slot,
        step: Step,
    },
    /// A peer responds that the node is retired. The replica quarantines its volume and starts empty.
    Tick {
        slot: Slot,
    },
    LoseVolume,
    /// The most recently lost volume returns, and its replacement is lost.
    ReturnVolume,
    RestoreEarlyCopy,
}

impl Joining {
    fn has(&self, safeguard: Safeguard) -> bool {
        self.without != Some(safeguard)
    }

    fn next_steps(&self, leader: &Volume) -> Vec<Step> {
        let Some(me) = leader.node else { return Vec::new() };
        if self.has(Safeguard::AppliedFirst) && leader.applied() != leader.log {
            return Vec::new();
        }
        View { me, membership: membership(&leader.log), registered: self.registry(leader.applied()) }.next_steps()
    }

    fn step(&self, leader: &mut Volume, step: Step) {
        let now = membership(&leader.log);
        let next = match step {
            Step::Retire(node) => return leader.propose_once(Command::RetireNode(node)),
            Step::AddLearner(node) => Membership { learners: now.learners.with(node), ..now },
            Step::Remove(node) => Membership { learners: now.learners.without(node), ..now },
            Step::ChangeVoters(voters) if self.has(Safeguard::JointChange) => now.joint(voters),
            Step::ChangeVoters(voters) => now.uniform(voters),
            Step::LeaveJoint => now.uniform(now.voters),
        };
        // openraft refuses a change before the last one is committed.
        if membership(leader.applied()) == now {
            leader.propose(Command::ChangeMembership(next));
        }
    }

    /// An empty volume retries until it is registered, and then obtains its node ID.
    fn join(&self, cell: &mut Cell, slot: Slot, leader: Slot) {
        let volume = cell.mounted[slot].id;
        let registry = self.registry(cell.mounted[leader].applied());
        match registry.iter().find(|known| known.volume == volume) {
            Some(known) if known.retired => drop(cell.replace_volume(slot)),
            Some(known) => cell.mounted[slot].node = Some(known.node),
            None => cell.mounted[leader].propose_once(Command::RegisterVolume { slot, volume }),
        }
    }

    fn registry(&self, applied: &[Entry]) -> Vec<Registered> {
        log::registry(applied, self.without)
    }
}

impl Model for Joining {
    type State = Cell;
    type Action = Action;

    fn init_states(&self) -> Vec<Cell> {
        vec![Cell::bootstrapped(0), Cell::bootstrapped(VICTIM)]
    }

    fn actions(&self, cell: &Cell, actions: &mut Vec<Action>) {
        for (slot, volume) in cell.mounted.iter().enumerate() {
            actions.extend(cell.electors(slot).into_iter().map(|by| Action::Vote { candidate: slot, by }));
            if volume.node.is_some() {
                actions.push(Action::Tick { slot });
            }
            for leader in (0..SLOTS).filter(|leader| *leader != slot && cell.mounted[*leader].leads) {
                actions.push(match volume.node {
                    Some(_) => Action::AppendEntries { leader, to: slot },
                    None => Action::Join { slot, leader },
                });
            }
            if volume.leads {
                actions.extend(self.next_steps(volume).into_iter().map(|step| Action::Step { leader: slot, step }));
            }
        }
        if cell.mounted[VICTIM].node.is_some() {
            actions.push(Action::LoseVolume);
        }
        if cell.lost.is_some() {
            actions.push(Action::ReturnVolume);
        }
        if !self.has(Safeguard::NoEarlyCopy) {
            actions.push(Action::RestoreEarlyCopy);
        }
    }

    fn next_state(&self, last: &Cell, action: Action) -> Option<Cell> {
        let mut cell = last.clone();
        match action {
            Action::Vote { candidate, by } => cell.elect(candidate, by),
            Action::AppendEntries { leader, to } => cell.append(leader, to),
            Action::Join { slot, leader } => self.join(&mut cell, slot, leader),
            Action::Step { leader, step } => self.step(&mut cell.mounted[leader], step),
            Action::Tick { slot } => {
                let own = cell.mounted[slot].node;
                let is_retired = |entry: &Registered| entry.retired && Some(entry.node) == own;
                if cell.mounted.iter().any(|peer| self.registry(peer.applied()).iter().any(is_retired)) {
                    cell.replace_volume(slot);
                }
            }
            Action::LoseVolume => cell.lost = Some(cell.replace_volume(VICTIM)),
            Action::ReturnVolume => std::mem::swap(cell.lost.as_mut()?, &mut cell.mounted[VICTIM]),
            Action::RestoreEarlyCopy => cell.mounted[VICTIM] = Volume::empty(cell.mounted[VICTIM].id),
        }
        (cell != *last).then_some(cell)
    }

    fn within_boundary(&self, cell: &Cell) -> bool {
        let is_within_bounds = |volume: &Volume| volume.term <= self.terms_max && volume.log.len() <= self.entries_max;
        cell.next_volume <= self.volumes_max && cell.mounted.iter().all(is_within_bounds)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        properties::all(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Check;

    const ONE_JOINS: Joining = Joining { terms_max: 2, volumes_max: 4, entries_max: 10, without: None };

    fn without(safeguard: Safeguard) -> Joining {
        Joining { without: Some(safeguard), ..ONE_JOINS }
    }

    #[test]
    fn a_cell_stays_consistent_while_a_replica_is_replaced_under_three_leaders() {
        Joining { terms_max: 3, ..ONE_JOINS }.assert_safe(400_000);
    }

    #[test]
    fn a_cell_stays_consistent_while_two_volumes_join_in_one_slot() {
        Joining { volumes_max: 5, entries_max: 9, ..ONE_JOINS }.assert_safe(1_000_000);
    }

    #[test]
    fn a_new_volume_under_an_old_node_id_forgets_what_was_committed() {
        without(Safeguard::FreshNodeIds).assert_breaks("what was committed stays");
    }

    #[test]
    fn without_a_joint_change_the_old_and_the_new_voters_follow_two_leaders() {
        without(Safeguard::JointChange).assert_breaks("one leader can commit");
        without(Safeguard::JointChange).assert_breaks("what was committed stays");
    }

    #[test]
    fn a_volume_that_is_registered_at_each_request_has_two_node_ids() {
        without(Safeguard::OncePerVolume).assert_breaks("a volume has one node id");
    }

    #[test]
    fn an_early_copy_of_a_volume_gets_its_node_id_back_and_forgets_what_was_committed() {
        without(Safeguard::NoEarlyCopy).assert_breaks("what was committed stays");
    }

    /// A leader without a quorum plans again after `STEP_TIMEOUT`, whatever its log contains, and may then remove a
    /// live voter. That only costs a copy.
    #[test]
    fn a_leader_that_has_not_applied_its_log_gives_a_retired_node_a_vote() {
        without(Safeguard::AppliedFirst).assert_breaks("a retired node has no vote");
        assert_eq!(without(Safeguard::AppliedFirst).broken(), ["a retired node has no vote"]);
    }
}
