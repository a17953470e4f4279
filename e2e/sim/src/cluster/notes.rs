//! Monitors a cell's replicas, for the checkers and for the table of reached states.

use std::collections::BTreeSet;

use cell_core::State;
use cell_raft::{Role, Status};
use cell_types::UserId;
use tokio::time::sleep;

use super::steps::Made;
use super::{Cell, LOOK, Replica};
use crate::check::{Applied, Checks};
use crate::plan::Step;
use crate::reached::{Reached, reach};
use crate::story;

/// The steps whose effects last long enough to be observed by polling.
const STEPS: [(Step, Reached); 5] = [
    (Step::RangeSplit, Reached::RangeSplit),
    (Step::RangesMerged, Reached::RangesMerged),
    (Step::RangeInstalled, Reached::RangeMoved),
    (Step::RangeTakenBack, Reached::RangeTakenBack),
    (Step::CellRetired, Reached::CellRetired),
];

impl Cell {
    /// Polls the replicas and records the states that they reach.
    pub(super) async fn take_notes(self, users: Vec<UserId>, checks: Checks) {
        let mut terms = BTreeSet::new();
        let mut before: Vec<Status> = vec![Status::default(); self.replicas.len()];
        let mut made = None;
        loop {
            if self.sizes.cells > 1 {
                made = self.note_steps(made);
            }
            for (replica, before) in self.replicas.iter().zip(&mut before) {
                let Some(now) = replica.status() else { continue };
                note(before, &now, self.sizes.replicas);
                if now.role == Role::Leader && terms.insert(now.term) {
                    story::tell(|| format!("{} leads term {}", replica.host(), now.term));
                    if terms.len() > 1 {
                        reach(Reached::LeaderChanged);
                    }
                }
                *before = now;
                if let Some(assembly) = replica.assembly() {
                    assembly.replica.read(|state| look_into(replica, state, &users, &checks));
                    // The move is aborted and the range is copied again, so no client would notice.
                    if assembly.meters.copies_differed() > 0 && !checks.has_findings() {
                        checks.found("copies are equal", format!("a copy to or from {} was refused", replica.host()));
                    }
                }
            }
            sleep(LOOK).await;
        }
    }

    /// Records the range changes since the previous poll.
    fn note_steps(&self, before: Option<Made>) -> Option<Made> {
        let now = self.made();
        if let Some((now, before)) = now.as_ref().zip(before.as_ref()) {
            let taken = STEPS.into_iter().filter(|(step, _)| now.has_taken(*step, before));
            taken.for_each(|(_, reached)| reach(reached));
        }
        now.or(before)
    }
}

/// Reports a replica's applied state to the checkers.
fn look_into(replica: &Replica, state: &State, users: &[UserId], checks: &Checks) {
    let Some(at) = state.applied().0 else { return };
    let at = Applied { replica: replica.slot, index: at.index };
    checks.applied(at, state.digest());
    checks.ranges(at, state.ranges());
    for user in users {
        let key = user.placement();
        let Some((_, epoch)) = state.ranges().iter().find(|(range, _)| range.contains(key)) else { continue };
        // A replica whose disk has just failed cannot be read, and exits by itself.
        if let Ok(bounds) = state.mailbox_bounds(user) {
            checks.mailbox(at, *epoch, user, &bounds);
        }
        checks.read_on(state, user);
    }
}

fn note(before: &Status, now: &Status, founders: u32) {
    let is_same_run = before.volume == now.volume && before.boot == now.boot;
    if now.durable > before.durable && is_same_run {
        reach(Reached::CheckpointWritten);
    }
    if now.purged > before.purged && is_same_run {
        // Entries that a follower never had cannot have been purged from its log, so it has installed a snapshot.
        reach(if now.purged > before.last_log { Reached::SnapshotInstalled } else { Reached::LogPurged });
    }
    if now.node.is_some_and(|node| node.get() > u64::from(founders)) && before.node != now.node {
        reach(Reached::ReplicaJoined);
    }
    if now.messages.len() > before.messages.len() && now.messages.iter().any(|message| message.contains("quarantined"))
    {
        reach(Reached::VolumeSetAside);
    }
}
