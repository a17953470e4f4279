//! Chat load that runs during a fault, with the checker on.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::Context;
use cell_types::KeyRange;
use e2e_load::chat::{Config, Load, Progress, Report, Run, Senders};
use e2e_load::measure::{Gap, StallProbe, longest_without_stalls, stalled_ms};
use e2e_load::net::{Target, Transport};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::cluster::LocalCluster;
use crate::pid::Pid;

/// Pairs of users, both of which send; each user has two devices.
const PAIRS: u32 = 40;

/// 240 messages a second in total, so that three clusters on two cores have capacity left for the tests' operations.
const PER_SENDER_PER_S: f64 = 3.0;

/// Sends in flight per user. An outage interrupts pipelined sends, which is when reordering can happen.
const INFLIGHT: usize = 8;

/// Longer than any test. The test stops the chat.
const SECONDS_MAX: f64 = 600.0;

/// The number of new acks which show that a cluster serves.
const PROGRESS_ACKS: u64 = 1_000;

/// The timeout for [`PROGRESS_ACKS`]: an election, a restart with the longest backoff, and the messages themselves.
const PROGRESS_LIMIT: Duration = Duration::from_secs(30);

/// A verdict prints gaps of at least this length, which is half of the lowest limit in any test.
const GAP_SHOWN_MS: u64 = 500;

/// A chat on a cluster.
#[derive(Debug)]
pub struct Chat {
    run: Run,
    progress: watch::Receiver<Progress>,
    probe: StallProbe,
}

/// The checker's results.
#[derive(Debug)]
pub struct Verdict {
    pub report: Report,
    /// The periods in which the machine itself stalled.
    pub stalls: Vec<Gap>,
}

impl Chat {
    /// Connects all clients, and returns when messages flow.
    pub async fn start(cluster: &mut LocalCluster) -> anyhow::Result<Self> {
        Self::start_over(cluster, Transport::WebSocket).await
    }

    /// Like [`Self::start`], with a choice of transport.
    pub async fn start_over(cluster: &mut LocalCluster, transport: Transport) -> anyhow::Result<Self> {
        Self::begin(cluster.target().await?, transport, &cluster.pids().await?).await
    }

    /// Starts a chat among a few users of one range, which leaves CPU time for a cluster of many processes. Returns
    /// without waiting for messages.
    pub async fn start_within(target: Target, range: KeyRange) -> anyhow::Result<Self> {
        Self::connect(Config { within: range, pairs: PAIRS / 8, ..Self::config(target) }).await
    }

    /// Stores this many messages per user, so that there is data to move. No other chat may be running.
    pub async fn fill(cluster: &mut LocalCluster, messages_per_user: u32) -> anyhow::Result<()> {
        let mut config = Config::new(cluster.target().await?, &format!("fill-{}", std::process::id()), PAIRS);
        config.senders = Senders::Both;
        config.load = Load::Closed { inflight: INFLIGHT };
        config.seconds = SECONDS_MAX;
        config.messages_per_sender = Some(messages_per_user);
        let run = Run::connect(config).await.context("the chat that fills the store did not start")?;
        run.start();
        run.finish().await.assert_clean();
        Ok(())
    }

    /// Starts a chat on the target's addresses. `servers` are the processes behind them.
    pub async fn start_on(target: Target, servers: &[Pid]) -> anyhow::Result<Self> {
        Self::begin(target, Transport::WebSocket, servers).await
    }

    async fn begin(target: Target, transport: Transport, servers: &[Pid]) -> anyhow::Result<Self> {
        let server_pids = servers.iter().copied().map(u32::from).collect();
        let mut chat = Self::connect(Config { transport, server_pids, ..Self::config(target) }).await?;
        chat.wait_progress().await.context("before anything was broken")?;
        Ok(chat)
    }

    fn config(target: Target) -> Config {
        static RUNS: AtomicU32 = AtomicU32::new(0);
        let run = format!("faults-{}-{}", std::process::id(), RUNS.fetch_add(1, Ordering::Relaxed));
        let mut config = Config::new(target, &run, PAIRS);
        config.devices = 2;
        config.senders = Senders::Both;
        config.load = Load::Open { inflight: INFLIGHT, per_sender_per_s: PER_SENDER_PER_S };
        config.seconds = SECONDS_MAX;
        config
    }

    async fn connect(config: Config) -> anyhow::Result<Self> {
        let run = Run::connect(config).await.context("the chat did not start")?;
        let probe = StallProbe::start().context("the probe for stalls did not start")?;
        run.start();
        Ok(Self { progress: run.progress(), run, probe })
    }

    /// Messages acked so far.
    pub fn acked(&self) -> u64 {
        self.progress.borrow().counters.acked
    }

    /// The number of `goaway` frames received so far.
    pub fn goaways(&self) -> u64 {
        self.progress.borrow().counters.goaways
    }

    /// Waits for many more acks. Violated guarantees are reported later, in the verdict, with examples.
    pub async fn wait_progress(&mut self) -> anyhow::Result<()> {
        self.wait_acks(PROGRESS_ACKS, PROGRESS_LIMIT).await
    }

    /// Waits until at least `count` more messages are acked.
    pub async fn wait_acks(&mut self, count: u64, limit: Duration) -> anyhow::Result<()> {
        let goal = self.acked() + count;
        let reached = self.progress.wait_for(|now| now.counters.acked >= goal);
        let reached = timeout(limit, reached).await.map(|now| now.map(|now| *now));
        let Ok(reached) = reached else {
            anyhow::bail!("{} of {goal} messages are acked after {} s", self.acked(), limit.as_secs());
        };
        reached.context("the chat has ended")?;
        Ok(())
    }

    /// Stops sending, waits for all deliveries, reads the stored histories, and returns the checker's results.
    pub async fn finish(self) -> Verdict {
        self.run.stopper().stop();
        let report = self.run.finish().await;
        Verdict { report, stalls: self.probe.finish().expect("the probe for stalls can write its page") }
    }
}

impl Verdict {
    /// Asserts that no message was lost, duplicated or reordered, and that every send was eventually acked.
    #[track_caller]
    pub fn assert_clean(&self) {
        let Report { total, closes, errors, .. } = &self.report;
        println!("{} acked, {} sent again, {} reconnects", total.acked, total.retries, total.reconnects);
        println!("longest gap {:?}; closes {closes:?}; temporary errors {errors:?}", self.longest_gap());
        for gap in self.report.gaps.iter().filter(|gap| gap.length_ms >= GAP_SHOWN_MS) {
            let Gap { start_unix_ms, length_ms } = gap;
            let stalled = stalled_ms(*gap, &self.stalls);
            println!("no ack for {length_ms} ms from {start_unix_ms}; the machine stood still for {stalled} of them");
        }
        self.report.assert_clean();
        assert_eq!(self.report.unanswered, 0, "sends were never answered");
        assert!(self.report.history.messages >= self.report.total.acked, "the histories hold fewer than were acked");
    }

    /// The longest time in which a single sender got no ack, excluding stalls of the machine. Zero if below 100 ms.
    pub fn longest_wait(&self) -> Duration {
        longest_without_stalls(&self.report.waits.at_least(100), &self.stalls)
    }

    /// The longest time in which no send at all was acked, excluding stalls of the machine.
    pub fn longest_gap(&self) -> Duration {
        longest_without_stalls(&self.report.gaps, &self.stalls)
    }
}
