//! The results of a run: measurements that can be merged across processes, and their summary.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::stats::Counters;
use crate::check::Violations;
use crate::measure::{CpuRecovery, Gap, Histogram, Quantiles, Waits, common_gaps};

/// A server's resource usage during the measured time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerUsage {
    pub pid: u32,
    /// `None` if the process had exited by the end.
    pub cpu_ms: Option<u64>,
    pub rss_start_kib: u64,
    pub rss_end_kib: u64,
}

/// How much the verification of the stored histories read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryStats {
    pub conversations: u64,
    pub pages: u64,
    pub messages: u64,
}

impl HistoryStats {
    pub(super) fn add(&mut self, other: &Self) {
        self.conversations += other.conversations;
        self.pages += other.pages;
        self.messages += other.messages;
    }
}

/// A run's result. [`Report::add`] merges those of several processes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Report {
    pub run: String,
    pub connections: u64,
    pub seed: u64,
    /// The time from the end of the warm-up to the last new message.
    pub measured_seconds: f64,
    /// The counters for the measured time.
    pub measured: Counters,
    /// The counters from the start to the end of the tail.
    pub total: Counters,
    pub to_ack: Histogram,
    pub to_deliver: Histogram,
    pub to_done: Histogram,
    /// The time from the end of a live session to the device's next one.
    pub to_return: Histogram,
    /// If the run dropped all connections: the servers' CPU load before, and how long it stayed higher afterwards.
    #[serde(rename = "calm")]
    pub cpu_recovery: Option<CpuRecovery>,
    /// The periods without any ack while messages were being sent, oldest first.
    pub gaps: Vec<Gap>,
    pub gap_ms: u64,
    /// The longest time that each sender waited for its next ack.
    pub sender_gaps: Histogram,
    /// The longest wait of any sender, over time.
    pub waits: Waits,
    /// Sends that never got a response. Their outcome is unknown, and no guarantee applies to them.
    pub unanswered: u64,
    pub errors: BTreeMap<String, u64>,
    pub closes: BTreeMap<u16, u64>,
    pub servers: Vec<ServerUsage>,
    pub generator_cpu_ms: u64,
    pub history: HistoryStats,
    pub violations: Violations,
}

impl Report {
    /// Merges another process's part of the same run.
    pub fn add(&mut self, other: Self) {
        self.connections += other.connections;
        self.measured_seconds = self.measured_seconds.max(other.measured_seconds);
        self.measured.add(&other.measured);
        self.total.add(&other.total);
        self.to_ack.add(&other.to_ack);
        self.to_deliver.add(&other.to_deliver);
        self.to_done.add(&other.to_done);
        self.to_return.add(&other.to_return);
        self.cpu_recovery = self.cpu_recovery.or(other.cpu_recovery);
        self.gaps = common_gaps(&self.gaps, &other.gaps, self.gap_ms);
        self.sender_gaps.add(&other.sender_gaps);
        self.waits.add(&other.waits);
        self.unanswered += other.unanswered;
        for (name, count) in other.errors {
            *self.errors.entry(name).or_default() += count;
        }
        for (code, count) in other.closes {
            *self.closes.entry(code).or_default() += count;
        }
        self.servers.extend(other.servers);
        self.generator_cpu_ms += other.generator_cpu_ms;
        self.history.add(&other.history);
        self.violations.add(other.violations);
    }

    /// Panics with the examples if a guarantee was violated. For tests.
    #[track_caller]
    pub fn assert_clean(&self) {
        let examples: Vec<_> = self.violations.examples.iter().map(ToString::to_string).collect();
        assert!(self.violations.is_empty(), "{:?}\n{}", self.violations.counts, examples.join("\n"));
    }

    pub fn summary(&self) -> Summary {
        let per_second = |count: u64| (count as f64 / self.measured_seconds * 10.0).round() / 10.0;
        let server_cpu_ms: u64 = self.servers.iter().filter_map(|server| server.cpu_ms).sum();
        let sender_gaps = self.sender_gaps.quantiles();
        let per_1000_done = |ms: u64| (self.measured.done > 0).then(|| ms as f64 / self.measured.done as f64);
        Summary {
            run: self.run.clone(),
            connections: self.connections,
            seed: self.seed,
            measured_seconds: self.measured_seconds,
            sent_per_s: per_second(self.measured.sent),
            acked_per_s: per_second(self.measured.acked),
            delivered_per_s: per_second(self.measured.delivered),
            done_per_s: per_second(self.measured.done),
            send_to_ack: self.to_ack.quantiles(),
            send_to_deliver: self.to_deliver.quantiles(),
            send_to_done: self.to_done.quantiles(),
            lost_to_live: self.to_return.quantiles(),
            cpu_recovery: self.cpu_recovery,
            server_cpu_s_per_1000: per_1000_done(server_cpu_ms).filter(|_| !self.servers.is_empty()),
            generator_cpu_us_per_message: per_1000_done(self.generator_cpu_ms).map(|seconds| seconds * 1000.0),
            servers: self.servers.clone(),
            gaps: self.gaps.clone(),
            longest_gap_ms: self.gaps.iter().map(|gap| gap.length_ms).max().unwrap_or(0),
            sender_gap_p99_ms: sender_gaps.p99_ms,
            sender_gap_max_ms: sender_gaps.max_ms,
            long_waits: self.waits.at_least(self.gap_ms),
            total: self.total,
            unanswered: self.unanswered,
            errors: self.errors.clone(),
            closes: self.closes.clone(),
            history: self.history,
            violations: self.violations.clone(),
        }
    }
}

/// The summary that is printed, as text or with `--json`.
#[derive(Debug, Clone, Serialize)]
pub struct Summary {
    pub run: String,
    pub connections: u64,
    pub seed: u64,
    pub measured_seconds: f64,
    pub sent_per_s: f64,
    pub acked_per_s: f64,
    pub delivered_per_s: f64,
    /// Messages that were sent, acked, delivered to every device of both users, and acked by the recipient.
    pub done_per_s: f64,
    pub send_to_ack: Quantiles,
    pub send_to_deliver: Quantiles,
    pub send_to_done: Quantiles,
    /// The time that disconnected devices took to become live again.
    pub lost_to_live: Quantiles,
    #[serde(rename = "calm")]
    pub cpu_recovery: Option<CpuRecovery>,
    /// CPU-seconds of all servers per 1,000 done messages.
    pub server_cpu_s_per_1000: Option<f64>,
    pub generator_cpu_us_per_message: Option<f64>,
    pub servers: Vec<ServerUsage>,
    pub gaps: Vec<Gap>,
    pub longest_gap_ms: u64,
    /// The 99th percentile, over senders, of the longest wait for an ack.
    pub sender_gap_p99_ms: f64,
    pub sender_gap_max_ms: f64,
    /// The periods in which one sender waited at least as long as a gap, even if others got acks. Where they overlap,
    /// only the longest is listed.
    pub long_waits: Vec<Gap>,
    pub total: Counters,
    pub unanswered: u64,
    pub errors: BTreeMap<String, u64>,
    pub closes: BTreeMap<u16, u64>,
    pub history: HistoryStats,
    pub violations: Violations,
}

/// The most gaps that the table shows. `--json` has all.
const GAPS_SHOWN: usize = 20;

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let row = |f: &mut fmt::Formatter<'_>, name: &str, value: &dyn fmt::Display| writeln!(f, "{name:<34} {value}");
        let connections = format_args!(
            "{} connections, {:.1} s measured, seed {}",
            self.connections, self.measured_seconds, self.seed
        );
        row(f, &format!("run {}", self.run), &connections)?;
        row(f, "sent /s", &self.sent_per_s)?;
        row(f, "acked /s", &self.acked_per_s)?;
        row(f, "delivered to recipients /s", &self.delivered_per_s)?;
        row(
            f,
            "done /s",
            &format_args!("{} (acked, on every device of both, acked by the recipient)", self.done_per_s),
        )?;
        for (name, q) in [
            ("send to ack", &self.send_to_ack),
            ("send to deliver", &self.send_to_deliver),
            ("send to done", &self.send_to_done),
            ("connection lost to live again", &self.lost_to_live),
        ] {
            if q.count == 0 {
                continue;
            }
            let Quantiles { p50_ms, p99_ms, p999_ms, max_ms, .. } = q;
            let value = format_args!("p50 {p50_ms:.2}  p99 {p99_ms:.2}  p99.9 {p999_ms:.2}  max {max_ms:.2}");
            row(f, &format!("{name}, ms"), &value)?;
        }
        if let Some(seconds) = self.server_cpu_s_per_1000 {
            row(f, "server CPU-seconds per 1,000 done", &format_args!("{seconds:.4}"))?;
        }
        if let Some(us) = self.generator_cpu_us_per_message {
            row(f, "generator CPU per done message", &format_args!("{us:.1} us"))?;
        }
        for ServerUsage { pid, cpu_ms, rss_start_kib, rss_end_kib } in &self.servers {
            let cpu = cpu_ms.map_or("gone".to_owned(), |ms| format!("{:.2} s CPU", ms as f64 / 1000.0));
            let value = format_args!("{cpu}, RSS {} -> {} MiB", rss_start_kib / 1024, rss_end_kib / 1024);
            row(f, &format!("server {pid}"), &value)?;
        }
        let Counters { sent, retries, acked, acked_again, done, .. } = self.total;
        let total = format_args!(
            "sent {sent}, again {retries}, acked {acked} ({acked_again} dup), done {done}, unanswered {}",
            self.unanswered
        );
        row(f, "in all", &total)?;
        let Counters { opened, resumed, fresh, reconnects, connect_failures, timeouts, goaways, replaced, .. } =
            self.total;
        let sessions = format_args!("{opened} live, {resumed} resumed, {fresh} fresh, {reconnects} reconnects");
        row(f, "sessions", &sessions)?;
        let trouble = format_args!(
            "{connect_failures} failed connects, {timeouts} silent, {goaways} goaways, {replaced} replaced"
        );
        row(f, "trouble", &trouble)?;
        if !self.errors.is_empty() || !self.closes.is_empty() {
            row(f, "temporary errors, closes", &format_args!("{:?}, {:?}", self.errors, self.closes))?;
        }
        if let Some(CpuRecovery { percent_before, after_ms }) = self.cpu_recovery {
            let cpu_recovery = after_ms
                .map_or("not calm again".to_owned(), |ms| format!("calm again after {:.1} s", ms as f64 / 1000.0));
            row(
                f,
                "servers when all connections broke",
                &format_args!("{percent_before:.0} % of a core before, {cpu_recovery}"),
            )?;
        }
        let gaps = format_args!(
            "{} ms, {} in all; 99 % of the senders never waited longer than {:.0} ms, nobody longer than {:.0} ms",
            self.longest_gap_ms,
            self.gaps.len(),
            self.sender_gap_p99_ms,
            self.sender_gap_max_ms
        );
        row(f, "longest gap between acks", &gaps)?;
        for gap in self.gaps.iter().take(GAPS_SHOWN) {
            row(f, "  gap", &format_args!("{} ms from {}", gap.length_ms, gap.start_unix_ms))?;
        }
        let history =
            format_args!("{} messages of {} conversations", self.history.messages, self.history.conversations);
        row(f, "history read", &history)?;
        row(f, "violations", &self.violations.total())?;
        for (kind, count) in &self.violations.counts {
            row(f, &format!("  {kind:?}"), count)?;
        }
        for violation in &self.violations.examples {
            writeln!(f, "  {violation}")?;
        }
        Ok(())
    }
}
