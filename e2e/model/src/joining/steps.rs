//! A leader's possible next membership steps, following `next_step` in `cell/raft/src/lifecycle/membership.rs`.
//!
//! The checker may treat any node except the leader as silent for any length of time. No property proved here therefore
//! depends on how long a leader waits before it replaces a replica.

use super::log::{Membership, NodeId, Nodes, Registered};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    LeaveJoint,
    AddLearner(NodeId),
    ChangeVoters(Nodes),
    Retire(NodeId),
    Remove(NodeId),
}

/// The leader's view: the membership in its log, and the registry in its applied state.
pub struct View {
    pub me: NodeId,
    pub membership: Membership,
    pub registered: Vec<Registered>,
}

impl View {
    /// Returns one step for each combination of silent nodes.
    pub fn next_steps(&self) -> Vec<Step> {
        if self.membership.before.is_some() {
            return vec![Step::LeaveJoint];
        }
        match self.remove_retired().or_else(|| self.retire_replaced()) {
            Some(step) => vec![step],
            None => self.promote().chain(self.add_learner()).chain(self.retire_forgotten()).collect(),
        }
    }

    fn registration(&self, node: NodeId) -> Option<&Registered> {
        self.registered.iter().find(|entry| entry.node == node)
    }

    fn voter_of(&self, node: NodeId) -> Option<NodeId> {
        let slot = self.registration(node)?.slot;
        self.membership.voters.iter().find(|voter| self.registration(*voter).is_some_and(|entry| entry.slot == slot))
    }

    fn remove_retired(&self) -> Option<Step> {
        let is_retired = |node: &NodeId| self.registration(*node).is_none_or(|entry| entry.retired);
        self.membership.learners.iter().find(is_retired).map(Step::Remove)
    }

    fn retire_replaced(&self) -> Option<Step> {
        let is_replaced = |node: &NodeId| {
            self.registration(*node).is_some() && self.voter_of(*node).is_none_or(|voter| voter > *node)
        };
        self.membership.learners.iter().find(is_replaced).map(Step::Retire)
    }

    /// The voter in a live volume's slot, if it can be replaced.
    fn replaceable_voter(&self, node: NodeId) -> Option<NodeId> {
        self.voter_of(node).filter(|voter| *voter != self.me)
    }

    fn promote(&self) -> impl Iterator<Item = Step> {
        let voters = self.membership.voters;
        let promoted = move |node| Some(Step::ChangeVoters(voters.without(self.replaceable_voter(node)?).with(node)));
        self.membership.learners.iter().filter_map(promoted)
    }

    fn non_voters(&self) -> impl Iterator<Item = NodeId> {
        let live = self.registered.iter().filter(|entry| !entry.retired).map(|entry| entry.node);
        live.filter(|node| !self.membership.voters.contains(*node))
    }

    fn add_learner(&self) -> impl Iterator<Item = Step> {
        let joins =
            |node: &NodeId| !self.membership.learners.contains(*node) && self.replaceable_voter(*node).is_some();
        self.non_voters().filter(joins).map(Step::AddLearner)
    }

    fn retire_forgotten(&self) -> impl Iterator<Item = Step> {
        self.non_voters().map(Step::Retire)
    }
}
