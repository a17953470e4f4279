//! Handles requests from peers, in every lifecycle state.

use std::cmp::Ordering;

use cell_core::cell::Registered;
use cell_core::record::RegisterVolume;
use cell_core::{Command, Rejection, Reply};
use cell_types::{NodeId, ReplicaName, VolumeId};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::AppendEntriesRequest;

use super::{Inner, Running, Storage, boot, digests, ticks};
use crate::archive::NO_OP;
use crate::error::Unavailable;
use crate::machine::{Snapshot, snapshot_meta};
use crate::network::{BootResponse, Handler, JoinResponse, Refusal, Request, Response};
use crate::status::Provenance;
use crate::types::{TypeConfig, Vote};
use crate::volume::KnownBoot;

type Raft = openraft::Raft<TypeConfig, crate::machine::Machine>;

impl Handler for Inner {
    fn raft(&self, to: u64) -> Result<Raft, Refusal> {
        let running = self.running().ok_or(Refusal::NotRunning)?;
        if running.node.get() == to {
            Ok(running.raft.clone())
        } else {
            Err(Refusal::WrongNode(Some(running.node.get())))
        }
    }

    fn has_backlog(&self) -> bool {
        self.running().is_some_and(|running| running.has_more_to_apply_than(self.options.checkpoint_bytes))
    }

    fn contradicts(&self, append: &AppendEntriesRequest<TypeConfig>) -> bool {
        let Some(running) = self.running() else { return false };
        let (applied, vote) = {
            let metrics = running.raft.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.last_applied, metrics.vote)
        };
        // A current leader has this entry. So its log has no later term up to this index, and no earlier term from it
        // on.
        let is_current = |applied: &_| append.vote >= vote || append.leader_commit >= Some(*applied);
        let Some(applied) = applied.filter(is_current) else { return false };
        let mut ids = append.prev_log_id.iter().chain(append.entries.iter().map(|entry| &entry.log_id));
        if !ids.any(|id| match id.leader_id.cmp(&applied.leader_id) {
            Ordering::Greater => id.index <= applied.index,
            Ordering::Less => id.index >= applied.index,
            Ordering::Equal => false,
        }) {
            return false;
        }
        let why = format!(
            "the leader's log lacks the committed entry {} that replica {} has: another replica was started on an old copy of \
             its volume",
            applied.index, self.options.replica
        );
        self.lost_commit.send_if_modified(|known| known.is_none() && known.replace(why).is_none());
        true
    }

    async fn handle(&self, from: &ReplicaName, to: u64, request: Request) -> Response {
        let response = match request {
            Request::Join { replica, volume } => Ok(Response::Join(join(self, from, replica, volume).await)),
            Request::CheckBoot { node, volume, boot, start, last_log } => {
                check_boot(self, node, KnownBoot { volume, boot, start }, last_log).await
            }
            Request::Tick(tick) => ticks::answer(self, tick).await,
            Request::Digest => Ok(Response::Digest(self.running().and_then(|running| digests::own(&running)))),
            Request::Space => Ok(Response::Space(self.space())),
            Request::Readiness => Ok(Response::Readiness(self.readiness())),
            Request::Commit => commit(self).await,
            request => to_raft(self, to, request).await,
        };
        response.unwrap_or_else(Response::Refused)
    }
}

fn failed(error: impl std::fmt::Display) -> Refusal {
    Refusal::Failed(error.to_string())
}

/// The leader keeps retrying, but only this replica knows the cause, so it is logged here.
fn snapshot_refusal(error: std::io::Error) -> Refusal {
    if error.kind() == std::io::ErrorKind::StorageFull {
        tracing::error!(%error, "not enough disk space to receive a snapshot: free up space, or empty this replica's volume");
    }
    failed(error)
}

/// Forwards a request to Raft, if this replica is the addressed node.
async fn to_raft(inner: &Inner, to: u64, request: Request) -> Result<Response, Refusal> {
    let raft = inner.raft(to)?;
    let running = inner.running().ok_or(Refusal::NotRunning)?;
    match request {
        Request::Vote(request) => raft.vote(request).await.map(Response::Vote).map_err(failed),
        Request::PreVote(request) => {
            let mut response = raft.pre_vote(request).await.map_err(failed)?;
            // Otherwise voters on slow disks depose every winner before its first heartbeat arrives. Refusing a
            // pre-vote is always safe.
            response.vote_granted &= !running.log.is_election_under_way();
            Ok(Response::Vote(response))
        }
        Request::TransferLeader(request) => {
            raft.handle_transfer_leader(request).await.map(Response::TransferLeader).map_err(failed)
        }
        Request::OfferSnapshot(header) => running.receiver.offer(header).await.map_err(snapshot_refusal),
        Request::SnapshotChunk(bytes) => running.receiver.chunk(bytes).await.map_err(snapshot_refusal),
        Request::InstallSnapshot { vote, snapshot } => install(&running, vote, snapshot).await,
        Request::Join { .. }
        | Request::CheckBoot { .. }
        | Request::Tick(_)
        | Request::Digest
        | Request::Space
        | Request::Readiness
        | Request::Commit => Err(failed("not a Raft request")),
    }
}

async fn install(running: &Running, vote: Vote, snapshot: u64) -> Result<Response, Refusal> {
    let (incoming, _receive_guard) = running.receiver.finish(snapshot).await.map_err(snapshot_refusal)?;
    let meta = snapshot_meta(&incoming.header).map_err(failed)?;
    let snapshot = openraft::alias::SnapshotOf::<TypeConfig, Snapshot> { meta, snapshot: Snapshot::Received(incoming) };
    let installed = running.raft.install_full_snapshot(vote, snapshot).await.map_err(failed)?;
    running.receiver.remove_unused().await.map_err(failed)?;
    Ok(Response::SnapshotInstalled(installed))
}

async fn commit(inner: &Inner) -> Result<Response, Refusal> {
    // Each request would add an entry that cannot be committed.
    if inner.status.borrow().is_cut_off {
        return Err(failed("this replica has no quorum"));
    }
    inner.propose(NO_OP).await.map(|_| Response::Committed).map_err(failed)
}

/// Checks a peer's boot counter. Only an original volume with a node ID has records that can be trusted.
async fn check_boot(inner: &Inner, node: NodeId, claimed: KnownBoot, last_log: u64) -> Result<Response, Refusal> {
    let storage = inner.storage().ok_or(Refusal::NotRunning)?;
    if !has_node(&storage).map_err(failed)? || inner.status.borrow().provenance != Provenance::Original {
        return Err(Refusal::NotRunning);
    }
    // The committed boot counter counts too, because a replica that joined after that start has no record of its own. A
    // start is reported only after it was confirmed, so it never asks again.
    let reported = inner.running().and_then(|running| {
        running.machine.read(|state| state.registry().iter().find(|known| known.node == node).map(|known| known.boot))
    });
    let committed = volume_of(inner, &storage, node).map_err(failed)?;
    // A damaged header rolls the store back to the previous commit, so the log can be shorter than what was
    // acknowledged.
    let is_shorter =
        inner.running().is_some_and(|running| running.acknowledged(node).is_some_and(|upto| last_log < upto));
    if is_shorter && committed == Some(claimed.volume) {
        return Ok(Response::Boot(BootResponse::RolledBack));
    }
    if reported.is_some_and(|reported| reported >= claimed.boot) && committed == Some(claimed.volume) {
        return Ok(Response::Boot(BootResponse::RolledBack));
    }
    // The counter advances only after the start is confirmed, and a confirmed start does not ask again. So this is a
    // copy that was taken before the confirmation.
    let known = storage.store.known_boot(node).map_err(failed)?;
    if known.is_some_and(|known| {
        known.volume == claimed.volume && known.start == claimed.start && known.boot > claimed.boot
    }) {
        return Ok(Response::Boot(BootResponse::RolledBack));
    }
    compare(inner, &storage, node, claimed).await.map(Response::Boot).map_err(failed)
}

/// Compares a peer's start with this volume's record of it, and updates the record.
pub(super) async fn compare(
    inner: &Inner,
    storage: &Storage,
    node: NodeId,
    claimed: KnownBoot,
) -> std::io::Result<BootResponse> {
    let committed = volume_of(inner, storage, node)?;
    let compared = boot::check(storage.store.clone(), node, committed, claimed).await;
    if let (Err(error), Some(running)) = (&compared, inner.running()) {
        // The store rejects all further writes, so the peer would wait for its answer indefinitely.
        running.faults.raise_io("failed to record a peer's boot counter", error);
    }
    compared
}

/// The volume that the cell has committed for a node, as far as this replica knows. It never changes, so an old
/// checkpoint and the bootstrap record are as reliable as the newest state.
pub(super) fn volume_of(inner: &Inner, storage: &Storage, node: NodeId) -> std::io::Result<Option<VolumeId>> {
    let find = |registry: &[Registered]| registry.iter().find(|known| known.node == node).map(|known| known.volume);
    let applied = inner.running().and_then(|running| running.machine.read(|state| find(state.registry())));
    Ok(match applied.or_else(|| find(&storage.registry)) {
        Some(volume) => Some(volume),
        None => storage.store.bootstrap_record()?.and_then(|record| record.volume_of(node)),
    })
}

fn has_node(storage: &Storage) -> std::io::Result<bool> {
    storage.store.node().map(|node| node.is_some())
}

/// Assigns a node ID to an empty volume, or redirects it to the leader.
async fn join(inner: &Inner, from: &ReplicaName, replica: ReplicaName, volume: VolumeId) -> JoinResponse {
    let Some(running) = inner.running() else {
        return JoinResponse::NotLeader(None);
    };
    if !running.is_leader() {
        return JoinResponse::NotLeader(running.leader());
    }
    if *from != replica {
        return JoinResponse::Refused(format!("{from} may not join as {replica}"));
    }
    let known = running.machine.read(|state| {
        state.registry().iter().find(|known| known.volume == volume && !known.retired).map(|known| known.node)
    });
    if let Some(node) = known {
        return JoinResponse::Registered(node);
    }
    match inner.propose(Command::RegisterVolume(RegisterVolume { replica, volume })).await {
        Ok(Reply::Registered { node }) => JoinResponse::Registered(node),
        Ok(Reply::Rejected(Rejection::NodeRetired)) => JoinResponse::Retired,
        Ok(Reply::Rejected(rejection)) => JoinResponse::Refused(rejection.to_string()),
        Ok(_) => JoinResponse::Refused("unexpected reply to the join request".to_owned()),
        Err(Unavailable::NotLeader { leader }) => JoinResponse::NotLeader(leader),
        Err(error) => JoinResponse::Refused(error.to_string()),
    }
}
