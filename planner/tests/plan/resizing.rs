//! Resizes a cell from any number of replicas to any other, while processes exit. The planner never stops a voter, the
//! cell keeps its quorum, and it converges.

use std::collections::{BTreeMap, BTreeSet};

use crate::support::{CellFixture, count, record, replica};
use cell_types::{Lifecycle, ReplicaCount, ReplicaName, Role};
use planner::{ObservedCell, Process, Slot, Verb};
use proptest::prelude::*;

/// A model cell that changes its voters on request.
struct CellModel {
    initial_members: u32,
    /// The desired number of replicas.
    to: u32,
    /// Whether each slot's process runs. Every listed slot has a volume.
    slots: BTreeMap<ReplicaName, bool>,
    voters: BTreeSet<ReplicaName>,
    desired_count: ReplicaCount,
    /// The replica that leadership was transferred to.
    led_by: Option<ReplicaName>,
}

impl CellModel {
    fn bootstrapped(replicas: u32) -> Self {
        let slots: BTreeMap<_, _> = (0..replicas).map(|ordinal| (replica(ordinal), true)).collect();
        Self {
            initial_members: replicas,
            to: replicas,
            voters: slots.keys().cloned().collect(),
            slots,
            desired_count: count(replicas),
            led_by: None,
        }
    }

    /// None without a quorum. Unless leadership was transferred, the last slot leads, which is the hardest case.
    fn leader(&self) -> Option<&ReplicaName> {
        let live: Vec<_> = self.voters.iter().filter(|name| self.slots.get(*name) == Some(&true)).collect();
        let transferred = live.iter().copied().find(|name| self.led_by.as_ref() == Some(name));
        (live.len() > self.voters.len() / 2).then(|| transferred.unwrap_or_else(|| live.last().unwrap()))
    }

    fn observe(&self) -> CellFixture {
        let mut cell = ObservedCell {
            bootstrap: Some(record(self.initial_members)),
            bootstrap_confirmed: true,
            ..Default::default()
        };
        for (name, running) in &self.slots {
            let lifecycle = if self.voters.contains(name) { Lifecycle::Running } else { Lifecycle::Joining };
            let mut status = crate::support::status(name.ordinal().unwrap(), lifecycle);
            status.voters.clone_from(&self.voters);
            status.desired_voters = Some(self.desired_count);
            status.serving = lifecycle == Lifecycle::Running && self.leader().is_some();
            if self.leader() == Some(name) {
                status.role = Role::Leader;
            }
            let process = if *running { Process::Running } else { Process::Absent };
            cell.slots.insert(
                name.clone(),
                Slot { volume_exists: true, process, status: running.then_some(status), ..Slot::default() },
            );
        }
        // An executor may know of a slot that has neither a volume nor a process.
        for ordinal in 0..5 {
            cell.slots.entry(replica(ordinal)).or_default();
        }
        CellFixture(cell)
    }

    /// Makes one membership change, if there is a quorum. With too many voters, those that are down leave first, then
    /// the last slots, but never the leader. With too few, a running replica joins, the last slot first, which is the
    /// hardest case.
    fn settle(&mut self) {
        let Some(leader) = self.leader().cloned() else { return };
        let desired_count = usize::try_from(self.desired_count.get()).unwrap();
        let runs = |slots: &BTreeMap<ReplicaName, bool>, name: &ReplicaName| slots.get(name) == Some(&true);
        if self.voters.len() > desired_count {
            let mut others: Vec<_> = self.voters.iter().filter(|name| **name != leader).cloned().collect();
            others.sort_by_key(|name| (runs(&self.slots, name), std::cmp::Reverse(name.clone())));
            for removed in others.into_iter().take(self.voters.len() - desired_count) {
                self.voters.remove(&removed);
            }
        } else if self.voters.len() < desired_count {
            let joins = self.slots.keys().rfind(|name| !self.voters.contains(*name) && runs(&self.slots, name));
            self.voters.extend(joins.cloned());
        }
    }

    fn perform(&mut self, verb: Verb) {
        match verb {
            Verb::StartReplica { replica } => {
                self.slots.insert(replica, true);
            }
            Verb::StopReplica { replica } => {
                assert!(!self.voters.contains(&replica), "{replica} votes and is stopped");
                self.slots.insert(replica, false);
            }
            Verb::ReleaseVolume { replica } => {
                assert!(!self.voters.contains(&replica), "{replica} votes and its volume is taken away");
                assert!(
                    self.slots.keys().all(|other| other.ordinal() <= replica.ordinal()),
                    "not the highest: {replica}"
                );
                self.slots.remove(&replica);
            }
            // A replica that has lost the leadership refuses.
            Verb::SetVoters { leader, .. } | Verb::TransferLeadership { leader, .. }
                if Some(&leader) != self.leader() => {}
            Verb::TransferLeadership { to, .. } => {
                assert!(self.voters.contains(&to), "{to} has no vote");
                self.led_by = Some(to);
            }
            Verb::SetVoters { voters, .. } => {
                assert_eq!(voters.get().abs_diff(self.desired_count.get()), 2, "more than one step");
                self.desired_count = voters;
            }
            Verb::Wait { .. } => {}
            verb => panic!("a founded cell that lost no volume needs none of: {verb}"),
        }
    }
}

/// Each round performs one plan, and a process may exit before it.
fn resize(from: u32, to: u32, exits: &[Option<u32>]) {
    let mut cell = CellModel::bootstrapped(from);
    cell.to = to;
    for round in 0..60 {
        let exits_now = exits.get(round).copied().flatten();
        if let Some(running) = exits_now.and_then(|ordinal| cell.slots.get_mut(&replica(ordinal))) {
            *running = false;
        }
        let actions = cell.observe().actions(to);
        if actions.is_empty() && round >= exits.len() {
            assert_eq!(cell.slots.keys().cloned().collect::<BTreeSet<_>>(), (0..to).map(replica).collect());
            assert_eq!(cell.voters.len(), usize::try_from(to).unwrap());
            return;
        }
        for action in actions {
            cell.perform(action.verb);
        }
        cell.settle();
    }
    panic!("{from} to {to} does not converge, left: {:?}", cell.observe().planned(to));
}

#[test]
fn every_size_becomes_every_other() {
    for from in [1, 3, 5] {
        for to in [1, 3, 5] {
            resize(from, to, &[]);
        }
    }
}

proptest! {
    // A failure prints its input, so no regression file is kept beside the tests.
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn resizing_converges_despite_process_exits(
        from in prop::sample::select(vec![1u32, 3, 5]),
        to in prop::sample::select(vec![1u32, 3, 5]),
        exits in proptest::collection::vec(proptest::option::of(0u32..5), 0..20),
    ) {
        resize(from, to, &exits);
    }
}
