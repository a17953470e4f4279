//! The result of a run.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::Context;
use e2e_load::measure::histogram::{Histogram, Quantiles};
use e2e_load::measure::usage::Usage;
use serde::Serialize;
use tokio::time::Instant;

use super::device::{Log, Pace};

/// The work of all leaders so far.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Leaders {
    pub(super) entries: u64,
    pub(super) cpu_ms: u64,
}

/// Costs are those of all replicas together.
#[derive(Debug, Serialize)]
pub(super) struct Report {
    state_mib: u64,
    memory_mib: u64,
    messages: usize,
    conversations: usize,
    messages_per_s: f64,
    cpu_us_per_message: f64,
    /// The leaders' share of that, without their last checkpoints.
    leader_cpu_us_per_message: f64,
    read_bytes_per_message: f64,
    written_bytes_per_message: f64,
    log_entries_per_message: f64,
    send_to_ack: Quantiles,
    send_to_delivery: Quantiles,
}

impl Report {
    pub(super) fn new(
        logs: &[Log],
        pace: Pace,
        usage: Usage,
        leaders: Leaders,
        (state, memory): (u64, u64),
    ) -> anyhow::Result<Self> {
        let (mut to_ack, mut to_delivery, mut sent) = (Histogram::default(), Histogram::default(), BTreeMap::new());
        let nanos = |from: Instant, to: Instant| u64::try_from((to - from).as_nanos());
        for log in logs {
            for (due, seen) in &log.sent {
                to_ack.record_nanos(nanos(*due, seen.at)?);
                sent.insert((seen.conversation, seen.cseq), (*due, &log.user));
            }
        }
        for (log, seen) in logs.iter().flat_map(|log| log.received.iter().map(move |seen| (log, seen))) {
            if let Some((due, _)) = sent.get(&(seen.conversation, seen.cseq)).filter(|(_, from)| **from != log.user) {
                to_delivery.record_nanos(nanos(*due, seen.at)?);
            }
        }
        let last = logs.iter().flat_map(|log| &log.sent).map(|(_, seen)| seen.at).max().context("nothing was sent")?;
        let per_message = |total: u64| total as f64 / sent.len() as f64;
        Ok(Self {
            state_mib: state >> 20,
            memory_mib: memory >> 20,
            messages: sent.len(),
            conversations: sent.keys().map(|(id, _)| id).collect::<std::collections::BTreeSet<_>>().len(),
            messages_per_s: sent.len() as f64 / (last - pace.begin).max(pace.sending).as_secs_f64(),
            cpu_us_per_message: per_message(usage.cpu_ms * 1_000),
            read_bytes_per_message: per_message(usage.read_bytes),
            written_bytes_per_message: per_message(usage.device_bytes.unwrap_or(usage.written_bytes)),
            log_entries_per_message: per_message(leaders.entries),
            leader_cpu_us_per_message: per_message(leaders.cpu_ms * 1_000),
            send_to_ack: to_ack.quantiles(),
            send_to_delivery: to_delivery.quantiles(),
        })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { state_mib, memory_mib, messages, conversations, messages_per_s, .. } = self;
        writeln!(f, "state: {state_mib} MiB, in {memory_mib} MiB of memory")?;
        writeln!(f, "verified: {messages} messages in {conversations} conversations, {messages_per_s:.0} per second")?;
        for (name, Quantiles { p50_ms, p99_ms, .. }) in [("ack", self.send_to_ack), ("delivery", self.send_to_delivery)]
        {
            writeln!(f, "{name}: p50 {p50_ms:.1} ms, p99 {p99_ms:.1} ms")?;
        }
        write!(
            f,
            "per message: {:.0} µs of CPU ({:.0} on leaders), {:.1} KB read, {:.1} KB written, {:.2} log entries",
            self.cpu_us_per_message,
            self.leader_cpu_us_per_message,
            self.read_bytes_per_message / 1e3,
            self.written_bytes_per_message / 1e3,
            self.log_entries_per_message
        )
    }
}
