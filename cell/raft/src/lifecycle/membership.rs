//! Plans the leader's next membership change, as a pure function of the observed state.
//!
//! Invariants:
//!
//! * A responsive voter is never replaced.
//! * A slot's voter is replaced in a single change.
//! * A node that left is retired before it is forgotten, and a retired node never returns.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_types::{NodeId, ReplicaName};

/// A voter that is silent for this long is replaced if a new volume is waiting in its slot.
pub(crate) const DEAD_AFTER: Duration = Duration::from_secs(10);

/// A volume that registered and then disappeared is retired after this time, so that the registry stays small.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(60);

/// A registered node, as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ObservedNode {
    pub(crate) replica: ReplicaName,
    pub(crate) retired: bool,
    /// The time since the last contact, counted from this leader's election at the earliest.
    pub(crate) silence: Duration,
    /// The node is a member and has nearly the whole log.
    pub(crate) is_caught_up: bool,
}

/// The input of [`next_step`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) me: NodeId,
    /// The desired number of voters.
    pub(crate) desired_voters: usize,
    /// A joint change is half done.
    pub(crate) is_joint: bool,
    pub(crate) voters: BTreeSet<NodeId>,
    pub(crate) learners: BTreeSet<NodeId>,
    pub(crate) registered: BTreeMap<NodeId, ObservedNode>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// Completes a joint change that an earlier leader began.
    LeaveJoint,
    AddLearner(NodeId),
    /// Changes to exactly these voters, by a joint change unless all majorities overlap. A removed voter stays a
    /// learner until it is retired.
    ChangeVoters(BTreeSet<NodeId>),
    Retire(NodeId),
    /// Removes a retired node from the membership.
    Remove(NodeId),
}

/// Returns the next step, or `None` if the membership is as desired or must wait.
pub(crate) fn next_step(view: &View) -> Option<Step> {
    if view.is_joint {
        return Some(Step::LeaveJoint);
    }
    view.remove_retired()
        .or_else(|| view.retire_replaced())
        .or_else(|| view.shrink())
        .or_else(|| view.promote())
        .or_else(|| view.add_learner())
        .or_else(|| view.retire_forgotten())
}

impl View {
    fn observed(&self, node: NodeId) -> Option<&ObservedNode> {
        self.registered.get(&node)
    }

    fn is_retired(&self, node: NodeId) -> bool {
        self.observed(node).is_none_or(|observed| observed.retired)
    }

    fn voter_of(&self, slot: &ReplicaName) -> Option<NodeId> {
        self.voters.iter().copied().find(|node| self.observed(*node).is_some_and(|observed| observed.replica == *slot))
    }

    /// Whether the voter in this slot, if there is one, may be replaced.
    fn is_open(&self, slot: &ReplicaName) -> bool {
        match self.voter_of(slot) {
            None => self.voters.len() < self.desired_voters,
            Some(voter) => {
                voter != self.me && self.observed(voter).is_some_and(|observed| observed.silence >= DEAD_AFTER)
            }
        }
    }

    fn remove_retired(&self) -> Option<Step> {
        self.learners.iter().copied().find(|node| self.is_retired(*node)).map(Step::Remove)
    }

    /// A learner whose slot went to a later volume, or that lost its vote because the cell shrank.
    fn retire_replaced(&self) -> Option<Step> {
        let is_replaced = |node: NodeId| {
            let Some(observed) = self.observed(node) else { return false };
            match self.voter_of(&observed.replica) {
                Some(voter) => voter > node,
                None => self.voters.len() >= self.desired_voters,
            }
        };
        self.learners.iter().copied().find(|node| is_replaced(*node)).map(Step::Retire)
    }

    /// Removes surplus voters: silent ones first, then those in the last slots, and never the leader.
    fn shrink(&self) -> Option<Step> {
        let surplus = self.voters.len().checked_sub(self.desired_voters).filter(|surplus| *surplus > 0)?;
        let mut others: Vec<_> = self.voters.iter().copied().filter(|node| *node != self.me).collect();
        others.sort_by_key(|node| {
            let observed = self.observed(*node);
            let is_silent = observed.is_some_and(|observed| observed.silence >= DEAD_AFTER);
            (!is_silent, std::cmp::Reverse(observed.map(|observed| slot_order(&observed.replica))))
        });
        let removed: BTreeSet<_> = others.into_iter().take(surplus).collect();
        Some(Step::ChangeVoters(&self.voters - &removed))
    }

    fn promote(&self) -> Option<Step> {
        let mut voters = self.voters.clone();
        for node in &self.learners {
            let Some(observed) = self.observed(*node).filter(|observed| !observed.retired && observed.is_caught_up)
            else {
                continue;
            };
            if observed.silence >= DEAD_AFTER || !self.is_open(&observed.replica) {
                continue;
            }
            // If two volumes share a slot, only one becomes a voter.
            let held =
                voters.iter().copied().find(|v| self.observed(*v).is_some_and(|s| s.replica == observed.replica));
            match held {
                Some(held) if self.voters.contains(&held) => {
                    voters.remove(&held);
                    voters.insert(*node);
                    // One replacement at a time: each is one change {a, b, dead} -> {a, b, new}.
                    return Some(Step::ChangeVoters(voters));
                }
                Some(_) => {}
                None if voters.len() < self.desired_voters => drop(voters.insert(*node)),
                None => {}
            }
        }
        (voters != self.voters).then_some(Step::ChangeVoters(voters))
    }

    /// Adds the newest live volume of an open slot as a learner.
    fn add_learner(&self) -> Option<Step> {
        let is_member = |node: &NodeId| self.voters.contains(node) || self.learners.contains(node);
        let has_learner = |slot: &ReplicaName| {
            self.learners.iter().any(|node| {
                self.observed(*node).is_some_and(|observed| observed.replica == *slot && observed.silence < DEAD_AFTER)
            })
        };
        let joins = |node: &NodeId, observed: &ObservedNode| {
            !observed.retired
                && !is_member(node)
                && observed.silence < DEAD_AFTER
                && self.is_open(&observed.replica)
                && !has_learner(&observed.replica)
        };
        let newest = self.registered.iter().rev().find(|(node, observed)| joins(node, observed));
        newest.map(|(node, _)| Step::AddLearner(*node))
    }

    /// Retires a non-voter that has been silent for a long time. A live node sends a tick every second.
    fn retire_forgotten(&self) -> Option<Step> {
        let is_forgotten = |node: &NodeId, observed: &ObservedNode| {
            !observed.retired && !self.voters.contains(node) && observed.silence >= FORGOTTEN_AFTER
        };
        self.registered
            .iter()
            .find(|(node, observed)| is_forgotten(node, observed))
            .map(|(node, _)| Step::Retire(*node))
    }
}

/// `c0-10` comes after `c0-9`.
fn slot_order(replica: &ReplicaName) -> (u64, &str) {
    let ordinal = replica.as_str().rsplit('-').next().and_then(|digits| digits.parse().ok());
    (ordinal.unwrap_or(0), replica.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALIVE: Duration = Duration::from_millis(200);

    fn ids(nodes: &[u64]) -> BTreeSet<NodeId> {
        nodes.iter().copied().map(NodeId::new).collect()
    }

    /// Node 1 leads; nodes 1 to 3 vote in the slots c0-0 to c0-2.
    fn three() -> View {
        let mut view = View {
            me: NodeId::new(1),
            desired_voters: 3,
            is_joint: false,
            voters: ids(&[1, 2, 3]),
            learners: ids(&[]),
            registered: BTreeMap::new(),
        };
        (1..=3).for_each(|n| view.register(n, n - 1));
        view
    }

    impl View {
        fn register(&mut self, node: u64, slot: u64) {
            let replica = format!("c0-{slot}").parse().unwrap();
            let observed = ObservedNode { replica, retired: false, silence: ALIVE, is_caught_up: true };
            self.registered.insert(NodeId::new(node), observed);
        }

        fn node(&mut self, node: u64) -> &mut ObservedNode {
            self.registered.get_mut(&NodeId::new(node)).unwrap()
        }

        fn set_silence(&mut self, node: u64, seconds: u64) {
            self.node(node).silence = Duration::from_secs(seconds);
        }

        /// Simulates the effect of a committed step.
        fn apply(&mut self, step: Step) {
            match step {
                Step::LeaveJoint => self.is_joint = false,
                Step::AddLearner(node) => drop(self.learners.insert(node)),
                Step::ChangeVoters(voters) => {
                    let members = &self.voters | &self.learners;
                    self.learners = &members - &voters;
                    self.voters = voters;
                }
                Step::Retire(node) => self.registered.get_mut(&node).unwrap().retired = true,
                Step::Remove(node) => drop(self.learners.remove(&node)),
            }
        }

        fn settle(&mut self) -> Vec<Step> {
            let mut steps = Vec::new();
            while let Some(step) = next_step(self) {
                steps.push(step.clone());
                assert!(steps.len() < 20, "it never settles: {steps:?}");
                self.apply(step);
            }
            steps
        }
    }

    #[test]
    fn a_healthy_cell_is_left_alone() {
        assert_eq!(next_step(&three()), None);
    }

    #[test]
    fn a_dead_voter_without_a_successor_stays_a_voter() {
        let mut view = three();
        view.set_silence(3, 3600);
        assert_eq!(next_step(&view), None);
    }

    #[test]
    fn a_dead_voter_gives_its_slot_to_a_new_volume_in_one_joint_change() {
        let mut view = three();
        view.set_silence(3, 10);
        view.register(4, 2);
        let steps = view.settle();
        let new = NodeId::new(4);
        let old = NodeId::new(3);
        assert_eq!(
            steps,
            [Step::AddLearner(new), Step::ChangeVoters(ids(&[1, 2, 4])), Step::Retire(old), Step::Remove(old)]
        );
    }

    #[test]
    fn a_live_voter_is_never_replaced() {
        let mut view = three();
        view.register(4, 2);
        assert_eq!(next_step(&view), None);
        view.learners = ids(&[4]);
        assert_eq!(next_step(&view), None);
        view.node(3).silence = Duration::from_millis(9_999);
        assert_eq!(next_step(&view), None);
    }

    #[test]
    fn the_leader_never_replaces_itself() {
        let mut view = three();
        view.set_silence(1, 100);
        view.register(4, 0);
        assert_eq!(next_step(&view), None);
    }

    #[test]
    fn a_successor_waits_until_it_has_caught_up() {
        let mut view = three();
        view.set_silence(3, 30);
        view.register(4, 2);
        view.node(4).is_caught_up = false;
        assert_eq!(next_step(&view), Some(Step::AddLearner(NodeId::new(4))));
        view.learners = ids(&[4]);
        assert_eq!(next_step(&view), None);
        view.node(4).is_caught_up = true;
        assert_eq!(next_step(&view), Some(Step::ChangeVoters(ids(&[1, 2, 4]))));
    }

    #[test]
    fn a_successor_that_died_meanwhile_is_not_promoted_and_the_next_one_is_tried() {
        let mut view = three();
        view.set_silence(3, 30);
        view.register(4, 2);
        view.learners = ids(&[4]);
        view.set_silence(4, 12);
        view.register(5, 2);
        assert_eq!(next_step(&view), Some(Step::AddLearner(NodeId::new(5))));
    }

    #[test]
    fn the_newest_live_volume_of_a_slot_is_added() {
        let mut view = three();
        view.set_silence(3, 30);
        view.register(4, 2);
        view.register(5, 2);
        view.register(6, 2);
        view.set_silence(6, 20);
        assert_eq!(next_step(&view), Some(Step::AddLearner(NodeId::new(5))));
    }

    #[test]
    fn two_dead_voters_are_replaced_one_after_the_other() {
        let mut view = three();
        view.desired_voters = 5;
        view.voters = ids(&[1, 2, 3, 4, 5]);
        (4..=5).for_each(|n| view.register(n, n - 1));
        view.set_silence(4, 30);
        view.set_silence(5, 30);
        view.register(6, 3);
        view.register(7, 4);
        let changes: Vec<_> = view.settle().into_iter().filter(|step| matches!(step, Step::ChangeVoters(_))).collect();
        assert_eq!(changes.len(), 2);
        assert_eq!(view.voters, ids(&[1, 2, 3, 6, 7]));
    }

    #[test]
    fn a_joint_change_that_an_earlier_leader_began_is_finished_first() {
        let mut view = three();
        view.is_joint = true;
        view.set_silence(3, 30);
        view.register(4, 2);
        assert_eq!(next_step(&view), Some(Step::LeaveJoint));
    }

    #[test]
    fn a_cell_of_one_grows_to_three() {
        let mut view = three();
        view.voters = ids(&[1]);
        let steps = view.settle();
        assert_eq!(view.voters, ids(&[1, 2, 3]));
        assert!(!steps.iter().any(|step| matches!(step, Step::Retire(_) | Step::Remove(_))), "{steps:?}");
    }

    #[test]
    fn shrinking_removes_silent_voters_and_then_the_last_slots() {
        let mut view = three();
        view.desired_voters = 5;
        view.voters = ids(&[1, 2, 3, 4, 5]);
        (4..=5).for_each(|n| view.register(n, n - 1));
        view.desired_voters = 3;
        view.set_silence(2, 20);
        let steps = view.settle();
        assert_eq!(steps[0], Step::ChangeVoters(ids(&[1, 3, 4])));
        assert_eq!(view.voters, ids(&[1, 3, 4]));
        assert!(view.learners.is_empty(), "who left is retired and removed");
        assert!(view.node(2).retired && view.node(5).retired);
    }

    #[test]
    fn a_leader_in_the_last_slot_stays_when_the_cell_shrinks() {
        let mut view = three();
        view.me = NodeId::new(3);
        view.desired_voters = 1;
        view.settle();
        assert_eq!(view.voters, ids(&[3]));
    }

    #[test]
    fn slots_are_ordered_by_their_number_not_by_their_text() {
        let mut view = three();
        view.desired_voters = 1;
        view.register(4, 9);
        view.register(5, 10);
        view.voters = ids(&[1, 4, 5]);
        view.desired_voters = 2;
        assert_eq!(next_step(&view), Some(Step::ChangeVoters(ids(&[1, 4]))));
    }

    #[test]
    fn a_retired_learner_is_removed_before_anything_else() {
        let mut view = three();
        view.register(4, 2);
        view.learners = ids(&[4]);
        view.node(4).retired = true;
        view.set_silence(2, 30);
        view.register(5, 1);
        assert_eq!(next_step(&view), Some(Step::Remove(NodeId::new(4))));
    }

    #[test]
    fn a_retired_volume_is_never_added_again() {
        let mut view = three();
        view.set_silence(3, 30);
        view.register(4, 2);
        view.node(4).retired = true;
        assert_eq!(next_step(&view), None);
    }

    #[test]
    fn a_replacement_that_was_interrupted_after_the_joint_change_resumes() {
        let mut view = three();
        view.register(4, 2);
        view.voters = ids(&[1, 2, 4]);
        view.learners = ids(&[3]);
        // The replacement completes even if the old voter has come back.
        let steps = view.settle();
        assert_eq!(steps, [Step::Retire(NodeId::new(3)), Step::Remove(NodeId::new(3))]);
    }

    #[test]
    fn a_volume_that_registered_and_went_away_is_retired_after_a_minute() {
        let mut view = three();
        view.register(4, 2);
        view.set_silence(4, 59);
        assert_eq!(next_step(&view), None);
        view.set_silence(4, 60);
        assert_eq!(next_step(&view), Some(Step::Retire(NodeId::new(4))));
    }

    #[test]
    fn two_live_processes_of_one_slot_leave_each_other_alone() {
        let mut view = three();
        view.register(4, 2);
        view.register(5, 2);
        for _ in 0..100 {
            assert_eq!(next_step(&view), None);
        }
    }
}
