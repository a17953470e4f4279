//! Monitors a cell's replicas, for the checkers and for the table of reached states.

use std::collections::BTreeSet;

use cell_core::State;
use cell_raft::{Role, Status};
use cell_types::UserId;
use tokio::time::sleep;

use super::steps::Topology;
use super::{Cell, POLL_INTERVAL, Replica};
use crate::check::{Applied, Checks};
use crate::plan::Step;
use crate::reached::{Reached, reach};
use crate::trace;

/// The steps whose effects last long enough to be observed by polling.
const STEPS: [(Step, Reached); 5] = [
    (Step::RangeSplit, Reached::RangeSplit),
    (Step::RangesMerged, Reached::RangesMerged),
    (Step::RangeInstalled, Reached::RangeMoved),
    (Step::MoveAborted, Reached::MoveAborted),
    (Step::CellDecommissioned, Reached::CellDecommissioned),
];

impl Cell {
    /// Polls the replicas and records the states that they reach.
    pub(super) async fn monitor(self, users: Vec<UserId>, checks: Checks) {
        let mut terms = BTreeSet::new();
        let mut before: Vec<Status> = vec![Status::default(); self.replicas.len()];
        let mut topology = None;
        loop {
            if self.sizes.cells > 1 {
                topology = self.note_steps(topology);
            }
            for (replica, before) in self.replicas.iter().zip(&mut before) {
                let Some(now) = replica.status() else { continue };
                note_transitions(before, &now, self.sizes.replicas);
                if now.role == Role::Leader && terms.insert(now.term) {
                    trace::log(|| format!("{} leads term {}", replica.host(), now.term));
                    if terms.len() > 1 {
                        reach(Reached::LeaderChanged);
                    }
                }
                *before = now;
                if let Some(assembly) = replica.assembly() {
                    assembly.replica.read(|state| report_state(replica, state, &users, &checks));
                    // The move is aborted and the range is copied again, so no client would notice.
                    if assembly.meters.copy_mismatches() > 0 && !checks.has_findings() {
                        checks.report("copies are equal", format!("a copy to or from {} was refused", replica.host()));
                    }
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Records the range changes since the previous poll.
    fn note_steps(&self, before: Option<Topology>) -> Option<Topology> {
        let now = self.topology();
        if let Some((now, before)) = now.as_ref().zip(before.as_ref()) {
            let taken = STEPS.into_iter().filter(|(step, _)| now.has_performed(*step, before));
            taken.for_each(|(_, reached)| reach(reached));
        }
        now.or(before)
    }
}

/// Reports a replica's applied state to the checkers.
fn report_state(replica: &Replica, state: &State, users: &[UserId], checks: &Checks) {
    let Some(at) = state.applied().0 else { return };
    let at = Applied { replica: replica.slot, index: at.index };
    checks.on_digest(at, state.digest());
    checks.on_ranges(at, state.ranges());
    for user in users {
        let key = user.placement();
        let Some((_, epoch)) = state.ranges().iter().find(|(range, _)| range.contains(key)) else { continue };
        // A replica whose disk has just failed cannot be read, and exits by itself.
        if let Ok(bounds) = state.mailbox_bounds(user) {
            checks.on_mailbox(at, *epoch, user, &bounds);
        }
        checks.record_mailbox(state, user);
    }
}

fn note_transitions(before: &Status, now: &Status, initial_members: u32) {
    let is_same_run = before.volume == now.volume && before.boot == now.boot;
    if now.durable > before.durable && is_same_run {
        reach(Reached::CheckpointWritten);
    }
    if now.purged > before.purged && is_same_run {
        // Entries that a follower never had cannot have been purged from its log, so it has installed a snapshot.
        reach(if now.purged > before.last_log { Reached::SnapshotInstalled } else { Reached::LogPurged });
    }
    if now.node.is_some_and(|node| node.get() > u64::from(initial_members)) && before.node != now.node {
        reach(Reached::ReplicaJoined);
    }
    if now.messages.len() > before.messages.len() && now.messages.iter().any(|message| message.contains("quarantined"))
    {
        reach(Reached::VolumeQuarantined);
    }
}
