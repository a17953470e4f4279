//! Counters and histograms that the hot paths touch.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use cell_gateway::home::FromHome;
use cell_protocol::EventKind;
use cell_push::{Outcome, Provider};
use cell_types::Timestamp;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use tokio::time::Instant;

/// Upper bounds in seconds: from a fast fsync to a failover.
const LATENCY_BUCKETS: [f64; 14] =
    [0.0005, 0.001, 0.002, 0.003, 0.005, 0.01, 0.015, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5];

/// The metrics that this process updates as events occur.
#[derive(Debug)]
pub struct Meters {
    commit: Histogram,
    delivery: Histogram,
    events: Counter<u64, AtomicU64>,
    copy_mismatches: Counter<u64, AtomicU64>,
    moves_aborted: Counter<u64, AtomicU64>,
    sweeps: Counter<u64, AtomicU64>,
    ranges_contested: Gauge,
    pushes: Family<PushLabels, Counter>,
    hook_calls: Family<HookLabels, Counter>,
    hook_duration: Histogram,
    hook_waiting: Gauge,
}

/// How a call of the before-send hook ended.
#[derive(Debug, Clone, Copy)]
pub(crate) enum HookOutcome {
    Allow,
    Replace,
    Reject,
    Failure,
}

/// In the order of [`HookOutcome`].
const HOOK_OUTCOMES: [&str; 4] = ["allow", "replace", "reject", "failure"];
const HOOK_OVERFLOW: &str = "overflow";

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct HookLabels {
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PushLabels {
    provider: String,
    outcome: &'static str,
}

impl Default for Meters {
    fn default() -> Self {
        Self {
            commit: Histogram::new(LATENCY_BUCKETS),
            delivery: Histogram::new(LATENCY_BUCKETS),
            events: Counter::default(),
            copy_mismatches: Counter::default(),
            moves_aborted: Counter::default(),
            sweeps: Counter::default(),
            ranges_contested: Gauge::default(),
            pushes: Family::default(),
            hook_calls: Family::default(),
            hook_duration: Histogram::new(LATENCY_BUCKETS.into_iter().chain([5.0])),
            hook_waiting: Gauge::default(),
        }
    }
}

impl Meters {
    pub fn register(&self, registry: &mut Registry) {
        let commit = "Time in seconds from proposing a client's write until it is committed by a quorum and \
            applied, or fails. Measured at the leader";
        registry.register_with_unit("commit", commit, Unit::Seconds, self.commit.clone());
        self.register_delivery(registry);
        registry.register(
            "home_events_sent",
            "Mailbox events that this replica sent to sessions as the leader of their home cell",
            self.events.clone(),
        );
        let differ = "Range moves aborted because the copy failed verification against the source. Both the source \
            and the target count each failure";
        registry.register("range_copies_differ", differ, self.copy_mismatches.clone());
        registry.register(
            "moves_given_up",
            "Range moves out of this cell that failed and were rolled back while this replica was the leader",
            self.moves_aborted.clone(),
        );
        let sweeps = "Retention sweeps that this replica completed as the leader. A sweep scans all users and \
            conversations of the cell for expired data";
        registry.register("sweeps", sweeps, self.sweeps.clone());
        let contested = "Number of ranges that this cell serves although another cell claims them at a later epoch. \
            Reported by the leader; any value above 0 is an ownership conflict";
        registry.register("ranges_contested", contested, self.ranges_contested.clone());
        // An empty family is not exported at all, and a missing metric would be indistinguishable from missing pushes.
        for provider in Provider::ALL {
            drop(self.pushes.get_or_create(&PushLabels { provider: provider.to_string(), outcome: "delivered" }));
        }
        registry.register(
            "pushes",
            "Push notification attempts, by push service (`provider`) and result (`outcome`). The outcome is \
             `delivered` (accepted by the provider), `gone` (the registration is no longer valid), `later` \
             (temporary failure) or `refused` (permanent failure)",
            self.pushes.clone(),
        );
        self.register_hook(registry);
    }

    /// The only one of these metrics that a gateway without storage has.
    pub(crate) fn register_delivery(&self, registry: &mut Registry) {
        let delivery = "Time in seconds from a message's log timestamp until it is passed to a session on this \
            replica's gateway. Batches of several events, such as replays, are excluded";
        registry.register_with_unit("delivery", delivery, Unit::Seconds, self.delivery.clone());
    }

    fn register_hook(&self, registry: &mut Registry) {
        for outcome in HOOK_OUTCOMES.into_iter().chain([HOOK_OVERFLOW]) {
            drop(self.hook_calls.get_or_create(&HookLabels { outcome }));
        }
        let calls = "Calls of the before-send hook, by result (`outcome`): `allow`, `replace`, `reject`, `failure` (an \
            invalid response, or none in time) or `overflow` (the command was refused without a call, because too many were waiting)";
        registry.register("hook_calls", calls, self.hook_calls.clone());
        let duration = "Time in seconds that a call of the before-send hook took, including failures";
        registry.register_with_unit("hook_duration", duration, Unit::Seconds, self.hook_duration.clone());
        let waiting = "Commands that wait for the before-send hook, or behind one that does. The limit is 1,024";
        registry.register("hook_waiting", waiting, self.hook_waiting.clone());
    }

    pub(crate) fn hook_called(&self, outcome: HookOutcome, took: Duration) {
        self.hook_calls.get_or_create(&HookLabels { outcome: HOOK_OUTCOMES[outcome as usize] }).inc();
        self.hook_duration.observe(took.as_secs_f64());
    }

    pub(crate) fn hook_overflowed(&self) {
        self.hook_calls.get_or_create(&HookLabels { outcome: HOOK_OVERFLOW }).inc();
    }

    pub(crate) fn start_hook_wait(&self) -> HookWait {
        self.hook_waiting.inc();
        HookWait(self.hook_waiting.clone())
    }

    /// Starts to time a write to the log.
    pub fn start_commit(self: &Arc<Self>) -> CommitTimer {
        CommitTimer { meters: self.clone(), since: Instant::now() }
    }

    pub fn events_sent(&self, events: usize) {
        self.events.inc_by(events as u64);
    }

    /// Counts a completed sweep.
    pub fn swept(&self) {
        self.sweeps.inc();
    }

    /// Counts a range whose copy failed verification, in this cell or another.
    pub fn count_copy_mismatch(&self) {
        self.copy_mismatches.inc();
    }

    /// The number of failed verifications since the process started.
    pub fn copy_mismatches(&self) -> u64 {
        self.copy_mismatches.get()
    }

    /// Counts a move whose copy or cutover failed, so that the range stays.
    pub fn count_aborted_move(&self) {
        self.moves_aborted.inc();
    }

    /// Sets the number of ranges that this leader serves although they have a later owner.
    pub fn set_ranges_contested(&self, ranges: usize) {
        self.ranges_contested.set(i64::try_from(ranges).unwrap_or(i64::MAX));
    }

    pub(crate) fn has_contested_ranges(&self) -> bool {
        self.ranges_contested.get() > 0
    }

    /// Counts an attempt to push to a device through a provider.
    pub fn pushed(&self, provider: &str, outcome: &Outcome) {
        let outcome = match outcome {
            Outcome::Delivered => "delivered",
            Outcome::Gone => "gone",
            Outcome::Later { .. } => "later",
            Outcome::Refused { .. } => "refused",
        };
        self.pushes.get_or_create(&PushLabels { provider: provider.to_owned(), outcome }).inc();
    }

    /// Observes the latency of a home's message to a session of this process.
    pub fn delivered(&self, message: &FromHome, now: Timestamp) {
        let FromHome::Events { events, .. } = message else { return };
        // Several events at once are a replay, whose messages are old.
        if let [event] = &events[..]
            && let EventKind::Message(message) = &event.kind
        {
            self.delivery.observe(now.since(message.ts).as_secs_f64());
        }
    }
}

/// A command counts as waiting for the hook until this is dropped.
pub(crate) struct HookWait(Gauge);

impl Drop for HookWait {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// Times a write that is in flight.
pub struct CommitTimer {
    meters: Arc<Meters>,
    since: Instant,
}

impl CommitTimer {
    pub fn finish(self) {
        let took: Duration = self.since.elapsed();
        self.meters.commit.observe(took.as_secs_f64());
    }
}
