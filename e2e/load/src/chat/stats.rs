//! The statistics of a run, which are updated while it runs.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use crate::check::Violations;
use crate::clock::{Clock, MILLI, Nanos};
use crate::measure::{GapFinder, Histogram, Waits};

macro_rules! counters {
    ($(#[$about:meta])* $all:ident { $($(#[$doc:meta])* $name:ident),* $(,)? }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        pub struct $all { $($(#[$doc])* pub $name: u64),* }

        impl $all {
            pub fn add(&mut self, other: &Self) {
                $(self.$name += other.$name;)*
            }

            /// The increase since `earlier`.
            #[must_use]
            pub fn since(&self, earlier: &Self) -> Self {
                Self { $($name: self.$name.saturating_sub(earlier.$name)),* }
            }
        }
    };
}
pub(crate) use counters;

counters! {
/// Counts since the start.
Counters {
    /// Messages that were sent for the first time.
    sent,
    /// Sends that were repeated.
    retries,
    acked,
    /// Acks with `dup` set.
    acked_again,
    /// Messages delivered to the recipient's devices.
    delivered,
    /// Messages delivered to the sender's devices.
    echoed,
    /// Messages that were acked, delivered to all devices of both users, and acked by all of the recipient's.
    done,
    /// All events, including receipts.
    events,
    /// Sessions that became live, the first ones included.
    opened,
    resumed,
    fresh,
    reconnects,
    connect_failures,
    /// Connections that were abandoned because the server sent nothing.
    timeouts,
    goaways,
    /// Closes with 4105: a slow server mistook the older connection for the newer one.
    replaced,
    /// Temporary refusals.
    refusals,
}
}

/// A snapshot of a running run's state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub elapsed_ms: u64,
    /// Sessions that are live now.
    pub live: u64,
    pub counters: Counters,
    pub violations: u64,
}

impl Progress {
    /// Merges the progress of another process.
    pub fn add(&mut self, other: &Self) {
        self.elapsed_ms = self.elapsed_ms.max(other.elapsed_ms);
        self.live += other.live;
        self.counters.add(&other.counters);
        self.violations += other.violations;
    }
}

/// The statistics that the devices of a process share.
#[derive(Debug)]
pub(super) struct Stats {
    pub(super) live: u64,
    pub(super) counters: Counters,
    pub(super) to_ack: Histogram,
    pub(super) to_deliver: Histogram,
    pub(super) to_done: Histogram,
    /// The time from the end of a live session to the device's next one.
    pub(super) to_return: Histogram,
    pub(super) gaps: GapFinder,
    /// The longest time that each sender waited for its next ack, by pair and side.
    pub(super) sender_gaps: HashMap<(u32, u8), Nanos>,
    pub(super) waits: Waits,
    clock: Clock,
    /// Temporary refusals by name.
    pub(super) errors: BTreeMap<String, u64>,
    /// Counts by close code. 1006 is a broken connection.
    pub(super) closes: BTreeMap<u16, u64>,
    pub(super) last_connect_error: Option<String>,
    pub(super) violations: Violations,
}

impl Stats {
    pub(super) fn new(clock: Clock, gap_ms: u64) -> Self {
        Self {
            live: 0,
            counters: Counters::default(),
            to_ack: Histogram::default(),
            to_deliver: Histogram::default(),
            to_done: Histogram::default(),
            to_return: Histogram::default(),
            gaps: GapFinder::new(clock, gap_ms),
            sender_gaps: HashMap::new(),
            waits: Waits::default(),
            clock,
            errors: BTreeMap::new(),
            closes: BTreeMap::new(),
            last_connect_error: None,
            violations: Violations::default(),
        }
    }

    /// Records that the sender of this pair and side waited for `gap` until the ack at `now`.
    pub(super) fn record_wait(&mut self, sender: (u32, u8), gap: Nanos, now: Nanos) {
        let longest = self.sender_gaps.entry(sender).or_default();
        *longest = gap.max(*longest);
        self.waits.record(self.clock.unix_ms(now), gap / MILLI);
    }

    /// Discards the latencies of the warm-up.
    pub(super) fn clear_latencies(&mut self) {
        self.to_ack.clear();
        self.to_deliver.clear();
        self.to_done.clear();
        self.sender_gaps.clear();
    }
}
