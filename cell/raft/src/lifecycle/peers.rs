//! The last tick of each peer: when it arrived, and the peer's clock, boot counter and supported feature level.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use cell_types::{BootCount, Level, NodeId, Timestamp};
use tokio::time::Instant;

use crate::network::Tick;

#[derive(Debug, Clone, Copy)]
pub(crate) struct LastTick {
    pub(crate) at: Instant,
    pub(crate) boot: BootCount,
    /// The peer's clock when it sent the tick.
    clock: Timestamp,
    pub(crate) level_supported: Level,
    /// The peer's clock was far ahead of the majority.
    is_ahead: bool,
}

impl LastTick {
    /// A live replica sends a tick every second.
    pub(crate) fn is_recent(self) -> bool {
        self.at.elapsed() <= Duration::from_secs(3)
    }

    /// Estimates the peer's clock now, independently of changes to the local clock.
    ///
    /// Returns `None` for a peer that was ahead and has gone silent: one more wrong clock, at any later time, would
    /// form a majority with it. The earlier of the two remaining clocks then counts, which does no lasting harm.
    pub(crate) fn clock_now(&self) -> Option<Timestamp> {
        (self.is_recent() || !self.is_ahead).then(|| self.clock.plus(self.at.elapsed()))
    }
}

/// Has one entry for each node that has sent a tick in this run, so it stays small.
#[derive(Debug, Default)]
pub(crate) struct PeerTicks(Mutex<BTreeMap<NodeId, LastTick>>);

impl PeerTicks {
    /// `is_ahead`: see [`super::clock::is_outvoted`].
    pub(crate) fn record(&self, tick: &Tick, is_ahead: bool) {
        let Some(node) = tick.node else { return };
        let last_tick = LastTick {
            at: Instant::now(),
            boot: tick.boot,
            clock: tick.clock,
            level_supported: tick.level_supported,
            is_ahead,
        };
        self.0.lock().expect("no panic under this lock").insert(node, last_tick);
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<LastTick> {
        self.0.lock().expect("no panic under this lock").get(&node).copied()
    }

    /// For how long a node has been silent, counted from `since` at the earliest.
    pub(crate) fn silence(&self, node: NodeId, since: Instant) -> Duration {
        self.get(node).map_or(since, |last_tick| last_tick.at.max(since)).elapsed()
    }
}
