//! Samples a real replica's CPU time, mailbox entries and data size, and composes its capacity report.

use std::io;
use std::num::{NonZeroU32, NonZeroU64};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_raft::{Replica, Role};
use cell_types::CapacityReport;
use cell_types::OwnedRange;
use tokio::time::{Instant, sleep};

use crate::chat::home::Home;
use crate::common::budget::Budget;
use crate::common::capacity::{Growth, Throughput, Work};
use crate::process::assembly::Assembly;
use crate::process::os::process;

/// Long enough to include checkpoints, and for CPU times that count in hundredths of a second.
const PERIOD: Duration = Duration::from_secs(5);

/// The rows of a range that has arrived count from the next checkpoint on. They are not growth.
const SETTLING: Duration = Duration::from_secs(40);

/// The share of the memory budget that changed rows, caches and buffers take in a busy cell.
const BUFFERS_PERCENT: u64 = 60;

/// The resource limits of a process.
pub(crate) struct ResourceLimits {
    pub(crate) connections_max: usize,
    /// Threads that run tasks.
    pub(crate) workers: usize,
    pub(crate) memory_limit: Option<u64>,
}

pub(crate) struct CapacityMonitor {
    replica: Replica,
    home: Arc<Home>,
    connections_max: Option<NonZeroU32>,
    session_memory_bytes: Option<NonZeroU64>,
    trends: Mutex<Trends>,
}

struct Trends {
    throughput: Throughput,
    growth: Growth,
}

struct Sample {
    at: Instant,
    cpu: Option<Duration>,
    entries: u64,
    is_leader: bool,
    ranges: Vec<OwnedRange>,
    bytes: u64,
}

impl CapacityMonitor {
    pub(crate) fn new(assembly: &Assembly, limits: &ResourceLimits) -> Arc<Self> {
        let workers = limits.workers as f64;
        let quota = ok_or_warn("the CPU limit", process::cpu_limit(Path::new(process::CGROUP))).flatten();
        let throughput = Throughput::new(quota.map_or(workers, |cores| cores.min(workers)));
        let memory = limits.memory_limit.or_else(|| ok_or_warn("the machine's memory", process::machine_memory()));
        let buffers = Budget::new(limits.memory_limit, None).memory_bytes() / 100 * BUFFERS_PERCENT;
        // The budget has a minimum, which may exceed a tiny limit.
        let for_sessions = |memory: u64| memory - buffers.min(memory / 100 * BUFFERS_PERCENT);
        Arc::new(Self {
            replica: assembly.replica.clone(),
            home: assembly.home.clone(),
            connections_max: NonZeroU32::new(u32::try_from(limits.connections_max).unwrap_or(u32::MAX)),
            session_memory_bytes: memory.map(for_sessions).and_then(NonZeroU64::new),
            trends: Mutex::new(Trends { throughput, growth: Growth::default() }),
        })
    }

    pub(crate) fn report(&self) -> CapacityReport {
        let busiest = self.home.traffic.busiest().filter(|_| self.is_leader());
        let trends = self.trends();
        CapacityReport {
            messages_per_s_max: NonZeroU32::new(trends.throughput.entries_per_s_max()),
            connections_max: self.connections_max,
            session_memory_bytes: self.session_memory_bytes,
            growth_bytes_per_day: trends.growth.bytes_per_day(),
            busiest,
        }
    }

    /// Never returns.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut last = self.sample(true);
        let mut ranges_since = last.at;
        loop {
            sleep(PERIOD).await;
            let next = self.sample(last.cpu.is_some());
            if next.ranges != last.ranges {
                ranges_since = next.at;
            }
            let elapsed = next.at - last.at;
            self.home.traffic.decay(elapsed);
            let mut trends = self.trends();
            // A follower's entries cost less, so its CPU time is not used for the estimate.
            let cpu = next.cpu.zip(last.cpu).filter(|_| last.is_leader && next.is_leader);
            let cpu = cpu.map_or(Duration::ZERO, |(now, before)| now.saturating_sub(before));
            trends.throughput.record(Work { elapsed, cpu, entries: next.entries - last.entries });
            if next.at - ranges_since > SETTLING {
                trends.growth.record(next.bytes as f64 - last.bytes as f64, elapsed);
            }
            last = next;
        }
    }

    /// A failure to read the CPU time is logged only if it was readable before.
    fn sample(&self, had_cpu: bool) -> Sample {
        let data = self.replica.read(|state| {
            (
                state.ranges().to_vec(),
                state.ranges().iter().map(|(range, _)| state.stored_bytes_of(*range)).sum::<u64>(),
            )
        });
        let (ranges, bytes) = data.unwrap_or_default();
        let cpu = if had_cpu { ok_or_warn("the CPU time", process::cpu_time()) } else { process::cpu_time().ok() };
        Sample {
            at: Instant::now(),
            cpu,
            entries: self.home.traffic.entries(),
            is_leader: self.is_leader(),
            ranges,
            bytes,
        }
    }

    fn is_leader(&self) -> bool {
        self.replica.status().borrow().role == Role::Leader
    }

    fn trends(&self) -> MutexGuard<'_, Trends> {
        self.trends.lock().expect("no panic happens under this lock")
    }
}

fn ok_or_warn<T>(what: &str, read: io::Result<T>) -> Option<T> {
    read.inspect_err(|error| tracing::warn!(%error, "failed to read {what}; the reported capacity ignores it")).ok()
}
