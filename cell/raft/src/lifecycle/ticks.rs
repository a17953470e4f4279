//! Once a second, every replica sends a tick to every other. Ticks spread clocks, boot counters and versions, and the
//! response notifies a replica that it was replaced.

use std::sync::Arc;
use std::time::Duration;

use cell_types::NodeId;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::clock::{is_outvoted, median};
use super::{Inner, Running, Storage, handler};
use crate::fault::Fault;
use crate::network::{BootResponse, REQUEST_TIMEOUT, Refusal, Request, Response, Tick};
use crate::runtime::run_blocking;
use crate::volume::KnownBoot;

const PERIOD: Duration = Duration::from_secs(1);

/// The boot counter also advances once per period, so that a copy of the volume is detected even if the process never
/// restarted in between.
const COUNT_PERIOD: Duration = Duration::from_secs(60);

pub(super) async fn run(inner: Arc<Inner>, storage: Arc<Storage>, running: Arc<Running>) {
    let mut timer = interval(PERIOD);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut counted = Instant::now();
    loop {
        timer.tick().await;
        if counted.elapsed() >= COUNT_PERIOD && !inner.options.is_alone() {
            counted = Instant::now();
            let kept = storage.clone();
            let advanced = run_blocking(move || kept.store.advance_boot()).await;
            match advanced {
                Ok(boot) => storage.boot.store(boot.get(), std::sync::atomic::Ordering::Relaxed),
                Err(error) => return running.faults.raise_io("failed to advance the boot counter", &error),
            }
        }
        let request = Request::Tick(own_tick(&inner, &storage, Some(running.node)));
        let request = &request;
        let mut pending: FuturesUnordered<_> =
            inner.options.others().map(|peer| inner.links.request(peer, request, REQUEST_TIMEOUT)).collect();
        // Responses are handled as they arrive, because a newly started leader proposes nothing without them.
        while let Some(answer) = pending.next().await {
            let Ok(Response::Tick { tick, you_are_retired, you_are_rolled_back }) = answer else { continue };
            if you_are_retired {
                return running.faults.raise(Fault::Removed);
            }
            if you_are_rolled_back {
                return running.faults.raise(Fault::RolledBack);
            }
            record_tick(&inner, &running, &tick);
        }
        set_time(&inner, &running);
    }
}

fn record_tick(inner: &Inner, running: &Running, tick: &Tick) {
    let mut others = running.voters_clocks_except(tick.node);
    others.push(inner.seams.clock.now());
    running.peer_ticks.record(tick, is_outvoted(tick.clock, &others));
    set_time(inner, running);
}

fn set_time(inner: &Inner, running: &Running) {
    inner.set_time(median(inner.seams.clock.now(), &running.voters_clocks()));
}

fn own_tick(inner: &Inner, storage: &Storage, node: Option<NodeId>) -> Tick {
    Tick {
        node,
        volume: storage.store.identity.volume,
        boot: storage.boot(),
        start: storage.start,
        clock: inner.seams.clock.now(),
        level_supported: inner.options.level_supported,
    }
}

pub(super) async fn answer(inner: &Inner, tick: Tick) -> Result<Response, Refusal> {
    let storage = inner.storage().ok_or(Refusal::NotRunning)?;
    let running = inner.running();
    let (mut you_are_retired, mut you_are_rolled_back) = (false, false);
    if let (Some(running), Some(node)) = (&running, tick.node) {
        record_tick(inner, running, &tick);
        // Peers record the counter durably. This one may have been unreachable when the start was confirmed, and know
        // of a later one.
        let claimed = KnownBoot { volume: tick.volume, boot: tick.boot, start: tick.start };
        let compared = handler::compare(inner, &storage, node, claimed).await;
        let verdict = compared.map_err(|error| Refusal::Failed(error.to_string()))?;
        // A retired node with the same ID in another cell of this name is irrelevant to the sender.
        you_are_retired = is_retired(running, node) && !matches!(verdict, BootResponse::ForeignVolume);
        you_are_rolled_back = matches!(verdict, BootResponse::RolledBack);
    }
    let node = running.map(|running| running.node);
    Ok(Response::Tick { tick: own_tick(inner, &storage, node), you_are_retired, you_are_rolled_back })
}

/// What was applied is committed: a retired node stays retired.
fn is_retired(running: &Running, node: NodeId) -> bool {
    running.machine.read(|state| {
        let known = state.registry().iter().find(|known| known.node == node);
        match known {
            Some(known) => known.retired,
            // The node was pruned from the registry long after it was retired.
            None => state.identity().is_some() && node < state.next_node(),
        }
    })
}
