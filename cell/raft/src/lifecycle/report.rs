//! Keeps the replica's [`Status`] up to date.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cell_types::NodeId;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use tokio::time::Instant;

use super::peers::LastTick;
use super::{Inner, Running, Storage};
use crate::options::CAUGHT_UP_ENTRIES_MAX;
use crate::runtime::run_blocking;
use crate::status::{Lifecycle, MemberStatus, Provenance, Role, Status};
use crate::types::{Metrics, TypeConfig};
use crate::volume;

/// The maximum age of the numbers in a status. Changes of leader and membership are published immediately, because a
/// failover waits for them.
const PERIOD: Duration = Duration::from_millis(50);

/// The period after such a change. Changes come in bursts, and openraft publishes one slightly before the related
/// metrics.
const PERIOD_AFTER_CHANGE: Duration = Duration::from_millis(5);

pub(super) async fn run(inner: Arc<Inner>, storage: Arc<Storage>, running: Arc<Running>) {
    let mut server_metrics = running.raft.server_metrics();
    let mut has_old_files = true;
    let mut period = PERIOD;
    let mut last_roles = roles(&server_metrics.borrow_watched());
    loop {
        let status = compose(&inner, &storage, &running);
        let has_recovered = status.voter && status.role != Role::Down && status.leader.is_some();
        inner.status.send_if_modified(|known| {
            let has_changed = status.differs_beyond_counters(known);
            *known = status;
            has_changed
        });
        if has_recovered && has_old_files {
            has_old_files = false;
            inner.clear_notes();
            remove_quarantined(&inner).await;
        }
        let changed = server_metrics.wait_until(|now| roles(now) != last_roles);
        period = match tokio::time::timeout(period, changed).await {
            Ok(Ok(now)) => {
                last_roles = roles(&now);
                PERIOD_AFTER_CHANGE
            }
            Ok(Err(_)) => return,
            Err(_) => PERIOD,
        };
    }
}

/// The leader and the membership. On a follower, the other metrics change with every append.
fn roles(metrics: &RaftServerMetrics<TypeConfig>) -> impl PartialEq + use<> {
    let memberships = [&metrics.membership_config, &metrics.committed_membership_config].map(|one| *one.log_id());
    (metrics.vote, metrics.state, metrics.current_leader, memberships)
}

/// The cell has committed this replica as a voter, so the quarantined files are not needed.
async fn remove_quarantined(inner: &Inner) {
    let volume = inner.seams.volume.clone();
    match run_blocking(move || volume::remove_quarantined(&*volume)).await {
        Ok(0) => {}
        Ok(files) => tracing::info!(files, "this replica is a voter again; removed the quarantined files"),
        Err(error) => tracing::warn!(%error, "failed to remove quarantined files"),
    }
}

fn compose(inner: &Inner, storage: &Storage, running: &Running) -> Status {
    let metrics = running.metrics();
    let index = |id: Option<crate::types::LogId>| id.map_or(0, |id| id.index);
    // Only a committed membership counts, because a proposed one may still be rolled back.
    let membership = metrics.committed_membership_config.membership();
    // While a replica replaces its predecessor, decisions need a majority in both configurations. Neither counts as a
    // voter here, so that any step that could stop or lose another replica waits.
    let is_in_all = |id: &u64| membership.get_joint_config().iter().all(|part| part.contains(id));
    let voters: Vec<u64> = membership.voter_ids().filter(is_in_all).collect();
    let slot = |id: &u64| metrics.membership_config.get_node(id).map(|member| member.replica.clone());
    let voter = voters.contains(&running.node.get());
    let role = match metrics.state {
        ServerState::Learner => Role::Learner,
        ServerState::Follower => Role::Follower,
        ServerState::Candidate => Role::Candidate,
        ServerState::Leader => Role::Leader,
        ServerState::Shutdown => Role::Down,
    };
    let mut messages = inner.notes();
    let is_reachable =
        |id: u64| id == running.node.get() || running.peer_ticks.get(NodeId::new(id)).is_some_and(LastTick::is_recent);
    let cut_off = cut_off_reason(&voters, metrics.current_leader, is_reachable).filter(|_| voter);
    messages.extend(if voter { cut_off } else { Some("catching up; not a voter yet") }.map(str::to_owned));
    let is_damaged = running.is_damaged.load(Ordering::Relaxed);
    messages.extend(
        is_damaged.then(|| "the state file is damaged, and the cell has too few voters to rebuild it".to_owned()),
    );
    let (log_bytes, purged) = running.log.size();
    // If a replica with a large backlog became the leader, every send would wait for that backlog to be applied.
    let is_caught_up = metrics.cluster_committed.is_some_and(|committed| {
        let has_applied = index(metrics.last_applied) + CAUGHT_UP_ENTRIES_MAX >= committed.index;
        has_applied && metrics.last_log_index >= Some(committed.index)
    });
    // Until then a restarted leader knows only its last checkpoint, and the planner would trust that stale state.
    let knows_its_term = metrics.last_applied.is_some_and(|id| id.leader_id.term == metrics.current_term);
    let is_up_to_date = if role == Role::Leader { knows_its_term } else { is_caught_up };
    Status {
        lifecycle: Lifecycle::Running,
        role,
        voter,
        bootstrapped: running.machine.read(|state| state.identity().is_some()),
        has_caught_up: is_up_to_date || inner.status.borrow().has_caught_up,
        is_cut_off: cut_off.is_some(),
        is_damaged,
        term: metrics.current_term,
        leader: metrics.current_leader.as_ref().and_then(slot),
        node: Some(running.node),
        volume: Some(storage.store.identity.volume),
        boot: Some(storage.boot()),
        last_log: metrics.last_log_index.unwrap_or(0),
        last_log_term: running.raft.data_metrics().borrow_watched().last_log.map_or(0, |id| id.leader_id.term),
        provenance: Provenance::Original,
        committed: index(metrics.cluster_committed),
        applied: index(metrics.last_applied),
        durable: index(running.machine.durable()),
        purged,
        log_bytes,
        snapshot_bytes_sent: running.machine.snapshot_bytes_sent(),
        voters: voters.iter().filter_map(slot).collect(),
        members: members(running, &metrics, &voters),
        messages,
        fatal: None,
    }
}

/// Why the replica is cut off, if it is. Its role and leader do not show this, because they persist until it learns of
/// another leader.
fn cut_off_reason(voters: &[u64], leader: Option<u64>, is_reachable: impl Fn(u64) -> bool) -> Option<&'static str> {
    match leader {
        None => Some("no leader is known"),
        Some(_) if voters.iter().filter(|id| is_reachable(**id)).count() <= voters.len() / 2 => {
            Some("cannot reach a quorum of the cell")
        }
        Some(leader) if !is_reachable(leader) => Some("cannot reach the leader"),
        Some(_) => None,
    }
}

fn members(running: &Running, metrics: &Metrics, voters: &[u64]) -> Vec<MemberStatus> {
    let Some(replication) = &metrics.replication else { return Vec::new() };
    let last = metrics.last_log_index.unwrap_or(0);
    let others = metrics.membership_config.nodes().filter(|(id, _)| **id != running.node.get());
    let member = |(id, member): (&u64, &crate::types::Member)| {
        let matched = replication.get(id).copied().flatten();
        let node = NodeId::new(*id);
        MemberStatus {
            replica: member.replica.clone(),
            node,
            voter: voters.contains(id),
            lag: matched.map(|id| last.saturating_sub(id.index)),
            // Whole seconds are precise enough.
            last_contact: running
                .peer_ticks
                .get(node)
                .map(|last_tick| Duration::from_secs((Instant::now() - last_tick.at).as_secs())),
        }
    };
    others.map(member).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_is_cut_off_without_its_leader_or_without_a_majority() {
        let why = |leader, reachable: &[u64]| cut_off_reason(&[1, 2, 3, 4, 5], leader, |id| reachable.contains(&id));
        assert_eq!(why(Some(1), &[1, 2, 3]), None);
        assert_eq!(why(Some(1), &[1, 2, 9]), Some("cannot reach a quorum of the cell"));
        assert_eq!(why(Some(1), &[2, 3, 4, 5]), Some("cannot reach the leader"));
        assert_eq!(why(None, &[1, 2, 3]), Some("no leader is known"));
        assert_eq!(cut_off_reason(&[1], Some(1), |id| id == 1), None);
    }
}
