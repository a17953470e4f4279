//! Reads the whole state file periodically, so that damage is detected while the other replicas are intact.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cell_types::NodeId;
use futures_util::future::join_all;

use super::{Inner, Running, Storage, digests};
use crate::network::{REQUEST_TIMEOUT, Request, Response};
use crate::runtime::run_blocking;
use crate::volume::{SUSPECT_MARKER, core_error, guarded, remove_if_exists};

/// The interval between two rounds.
const PERIOD: Duration = Duration::from_secs(if cfg!(test) { 60 } else { 3600 });

/// The delay after a start before a round that was interrupted or that follows an abort.
const RESUME_AFTER: Duration = Duration::from_secs(if cfg!(test) { 5 } else { 60 });

/// The position of a round is saved after this many chunks, which is about once a minute.
const CHUNKS_PER_SAVE: u64 = if cfg!(test) { 1 } else { 512 };

/// One chunk per period is 8 MiB/s, or a gigabyte in two minutes, which is negligible next to the load.
const CHUNK_PERIOD: Duration = Duration::from_millis(125);
const CHUNK_BYTES: usize = 1 << 20;

/// A voter that is silent for longer may be down.
const SILENCE_MAX: Duration = Duration::from_secs(2);

/// A voter that lags behind this replica by more than this is not counted on.
const BEHIND_MAX: Duration = Duration::from_secs(1);

/// Replicas may leave only in their own time slot, by the cell's clock. The slots are this far apart, and repeat after
/// five.
const TURN_MS: u64 = 10_000;
const TURNS: u64 = 5;

/// Damage that only the scrub has hit stops this replica only when the cell can spare it. Until then it serves all
/// other rows.
pub(super) async fn run(inner: Arc<Inner>, storage: Arc<Storage>, running: Arc<Running>) {
    let is_suspect = || inner.seams.volume.exists(SUSPECT_MARKER);
    let mut pause = match storage.store.scrub_position().and_then(|position| Ok(position.is_some() || is_suspect()?)) {
        Ok(true) => RESUME_AFTER,
        Ok(false) => PERIOD,
        Err(error) => return running.faults.raise_io("failed to read the place of the scrub", &error),
    };
    loop {
        tokio::time::sleep(std::mem::replace(&mut pause, PERIOD)).await;
        if let Err(error) = running.receiver.remove_abandoned().await {
            tracing::warn!(%error, "failed to remove an abandoned partial snapshot");
        }
        let checked =
            round(&storage, &running).await.and_then(|()| remove_if_exists(&*inner.seams.volume, SUSPECT_MARKER));
        running.is_damaged.store(checked.is_err(), Ordering::Relaxed);
        let Err(error) = checked else { continue };
        if error.kind() != std::io::ErrorKind::InvalidData || may_leave(&inner, &running).await {
            return running.faults.raise_io("the scrub found the state file damaged", &error);
        }
        tracing::error!(%error, "the state file is damaged; this replica keeps running until the cell has enough voters to rebuild it");
    }
}

/// Replicas that started together detect damage together, and each would count on the other. With time slots, a replica
/// notices that the previous one has left.
async fn may_leave(inner: &Inner, running: &Running) -> bool {
    if !can_be_spared(inner, running).await {
        return false;
    }
    let (own_ms, all_ms) = (u64::from(inner.options.replica.ordinal().unwrap_or(0)) * TURN_MS, TURNS * TURN_MS);
    let wait_ms = (own_ms + all_ms - inner.time().as_millis() % all_ms) % all_ms;
    tokio::time::sleep(Duration::from_millis(wait_ms)).await;
    can_be_spared(inner, running).await
}

/// Whether the other reachable, caught-up voters form a majority. Reachability is not enough: a voter that still needs
/// a snapshot also sends ticks.
async fn can_be_spared(inner: &Inner, running: &Running) -> bool {
    let own = digests::own(running).map_or(0, |own| own.index);
    tokio::time::sleep(BEHIND_MAX).await;
    let membership = running.metrics().membership_config;
    let is_reachable = |id: &u64| {
        running.peer_ticks.get(NodeId::new(*id)).is_some_and(|last_tick| last_tick.at.elapsed() <= SILENCE_MAX)
    };
    let others = membership.voter_ids().filter(|id| *id != running.node.get()).filter(is_reachable);
    let voters = others.filter_map(|id| membership.get_node(&id));
    let answers =
        join_all(voters.map(|voter| inner.links.request(&voter.replica, &Request::Digest, REQUEST_TIMEOUT))).await;
    let is_caught_up = |answer: &Response| matches!(answer, Response::Digest(Some(theirs)) if theirs.index >= own);
    answers.into_iter().flatten().filter(is_caught_up).count() > membership.voter_ids().count() / 2
}

/// Reads every row, and the core verifies the checksums. Each chunk comes from the newest checkpoint, because a round
/// takes hours in a large cell, and holding one checkpoint would keep the file from reusing pages that later ones have
/// freed.
async fn round(storage: &Arc<Storage>, running: &Running) -> std::io::Result<()> {
    let mut after = storage.store.scrub_position()?;
    let mut is_saved = after.is_some();
    for chunks in 1u64.. {
        let reader = running.machine.read(cell_core::State::snapshot).map_err(core_error)?;
        let read = move || guarded(|| reader.chunk(after.as_deref(), CHUNK_BYTES).map_err(core_error));
        after = run_blocking(read).await?.next;
        let saves = if after.is_some() { chunks.is_multiple_of(CHUNKS_PER_SAVE) } else { is_saved };
        if saves {
            let (storage, position) = (storage.clone(), after.clone());
            run_blocking(move || storage.store.set_scrub_position(position.as_deref())).await?;
            is_saved = true;
        }
        if after.is_none() {
            break;
        }
        tokio::time::sleep(CHUNK_PERIOD).await;
    }
    Ok(())
}
