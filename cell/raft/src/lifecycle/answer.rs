//! What this replica answers to its peers' questions, in whatever state it is.

use std::cmp::Ordering;

use cell_core::record::RegisterVolume;
use cell_core::stored::Registered;
use cell_core::{Command, Rejection, Reply};
use cell_types::{NodeId, ReplicaName, VolumeId};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::AppendEntriesRequest;

use super::{Base, Inner, Running, boot, digests, ticks};
use crate::archive::NO_OP;
use crate::error::Unavailable;
use crate::machine::{Snapshot, snapshot_meta};
use crate::network::{BootAnswer, Handler, JoinAnswer, Refusal, Request, Response};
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
        // Unless the leader is deposed, it has this entry, so nothing up to it is of a later term, and nothing from it on of an
        // earlier one.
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

    async fn answer(&self, from: &ReplicaName, to: u64, request: Request) -> Response {
        let answered = match request {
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
        answered.unwrap_or_else(Response::Refused)
    }
}

fn failed(error: impl std::fmt::Display) -> Refusal {
    Refusal::Failed(error.to_string())
}

/// The leader tries again and again; only here is it known why in vain.
fn not_received(error: std::io::Error) -> Refusal {
    if error.kind() == std::io::ErrorKind::StorageFull {
        tracing::error!(%error, "not enough disk space to receive a snapshot: free up space, or empty this replica's volume");
    }
    failed(error)
}

/// Questions to Raft: only the node that is meant answers.
async fn to_raft(inner: &Inner, to: u64, request: Request) -> Result<Response, Refusal> {
    let raft = inner.raft(to)?;
    let running = inner.running().ok_or(Refusal::NotRunning)?;
    match request {
        Request::Vote(request) => raft.vote(request).await.map(Response::Vote).map_err(failed),
        Request::PreVote(request) => {
            let mut response = raft.pre_vote(request).await.map_err(failed)?;
            // Else voters on slow disks depose every winner before they have heard it. To refuse a pre-vote is always safe.
            response.vote_granted &= !running.log.is_election_under_way();
            Ok(Response::Vote(response))
        }
        Request::TransferLeader(request) => {
            raft.handle_transfer_leader(request).await.map(Response::TransferLeader).map_err(failed)
        }
        Request::OfferSnapshot(header) => running.receiver.offer(header).await.map_err(not_received),
        Request::SnapshotChunk(bytes) => running.receiver.chunk(bytes).await.map_err(not_received),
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
    let (incoming, _nothing_else_comes_in) = running.receiver.finish(snapshot).await.map_err(not_received)?;
    let meta = snapshot_meta(&incoming.header).map_err(failed)?;
    let snapshot = openraft::alias::SnapshotOf::<TypeConfig, Snapshot> { meta, snapshot: Snapshot::Received(incoming) };
    let installed = running.raft.install_full_snapshot(vote, snapshot).await.map_err(failed)?;
    running.receiver.remove_unused().await.map_err(failed)?;
    Ok(Response::SnapshotInstalled(installed))
}

async fn commit(inner: &Inner) -> Result<Response, Refusal> {
    // Each question would add an entry that cannot be committed.
    if inner.status.borrow().is_cut_off {
        return Err(failed("this replica has no quorum"));
    }
    inner.propose(NO_OP).await.map(|_| Response::Committed).map_err(failed)
}

/// Only an original volume with a node id has a memory that counts.
async fn check_boot(inner: &Inner, node: NodeId, said: KnownBoot, last_log: u64) -> Result<Response, Refusal> {
    let base = inner.base().ok_or(Refusal::NotRunning)?;
    if !has_node(&base).map_err(failed)? || inner.status.borrow().provenance != Provenance::Original {
        return Err(Refusal::NotRunning);
    }
    // What the cell has committed counts, too: a replica that joined later than that start was never told of it. A
    // start is reported only after it was confirmed, so a reported one never asks again.
    let reported = inner.running().and_then(|running| {
        running.machine.read(|state| state.registry().iter().find(|known| known.node == node).map(|known| known.boot))
    });
    let committed = volume_of(inner, &base, node).map_err(failed)?;
    // A damaged header makes the store go back to the commit before: then the log ends before what was acknowledged.
    let is_shorter =
        inner.running().is_some_and(|running| running.acknowledged(node).is_some_and(|upto| last_log < upto));
    if is_shorter && committed == Some(said.volume) {
        return Ok(Response::Boot(BootAnswer::RolledBack));
    }
    if reported.is_some_and(|reported| reported >= said.boot) && committed == Some(said.volume) {
        return Ok(Response::Boot(BootAnswer::RolledBack));
    }
    // A start counts on only once it is confirmed, and then asks no more: this is a copy from while it waited.
    let known = base.store.known_boot(node).map_err(failed)?;
    if known.is_some_and(|known| known.volume == said.volume && known.start == said.start && known.boot > said.boot) {
        return Ok(Response::Boot(BootAnswer::RolledBack));
    }
    compare(inner, &base, node, said).await.map(Response::Boot).map_err(failed)
}

/// Compares a peer's start with what this volume remembers of it, and notes it.
pub(super) async fn compare(inner: &Inner, base: &Base, node: NodeId, said: KnownBoot) -> std::io::Result<BootAnswer> {
    let committed = volume_of(inner, base, node)?;
    let compared = boot::check(base.store.clone(), node, committed, said).await;
    if let (Err(error), Some(running)) = (&compared, inner.running()) {
        // The store takes nothing more after that, and the peer would wait for its answer for ever.
        running.faults.raise_io("failed to record a peer's boot counter", error);
    }
    compared
}

/// The volume that the cell has committed for a node, as far as this replica knows. It never changes, so an old
/// checkpoint and the founding are as good as the newest state.
pub(super) fn volume_of(inner: &Inner, base: &Base, node: NodeId) -> std::io::Result<Option<VolumeId>> {
    let find = |registry: &[Registered]| registry.iter().find(|known| known.node == node).map(|known| known.volume);
    let applied = inner.running().and_then(|running| running.machine.read(|state| find(state.registry())));
    Ok(match applied.or_else(|| find(&base.registry)) {
        Some(volume) => Some(volume),
        None => base.store.founding()?.and_then(|record| record.volume_of(node)),
    })
}

fn has_node(base: &Base) -> std::io::Result<bool> {
    base.store.node().map(|node| node.is_some())
}

/// Gives an empty volume its node id, or names who can.
async fn join(inner: &Inner, from: &ReplicaName, replica: ReplicaName, volume: VolumeId) -> JoinAnswer {
    let Some(running) = inner.running() else {
        return JoinAnswer::NotLeader(None);
    };
    if !running.is_leader() {
        return JoinAnswer::NotLeader(running.leader());
    }
    if *from != replica {
        return JoinAnswer::Refused(format!("{from} may not join as {replica}"));
    }
    let known = running.machine.read(|state| {
        state.registry().iter().find(|known| known.volume == volume && !known.retired).map(|known| known.node)
    });
    if let Some(node) = known {
        return JoinAnswer::Registered(node);
    }
    match inner.propose(Command::RegisterVolume(RegisterVolume { replica, volume })).await {
        Ok(Reply::Registered { node }) => JoinAnswer::Registered(node),
        Ok(Reply::Rejected(Rejection::NodeRetired)) => JoinAnswer::Retired,
        Ok(Reply::Rejected(rejection)) => JoinAnswer::Refused(rejection.to_string()),
        Ok(_) => JoinAnswer::Refused("unexpected reply to the join request".to_owned()),
        Err(Unavailable::NotLeader { leader }) => JoinAnswer::NotLeader(leader),
        Err(error) => JoinAnswer::Refused(error.to_string()),
    }
}
