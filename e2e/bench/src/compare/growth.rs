//! A large store against a small one, on one replica: throughput, history pages, and the time to restart.
//!
//! Both stores are filled once. Each round then starts each of them in turn, so only one runs at a time.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kit::LocalCluster;
use e2e_load::chat;
use e2e_load::modes::history;
use e2e_load::net::session::SessionOptions;
use e2e_load::net::{Buffers, Session, Target};
use rustix::process::Signal;
use serde::Serialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::table::{Goal, Row, Table, rounded};
use super::workload::{ANSWER_LIMIT_MS, BODY_LEN, Chat};
use super::{POLL_INTERVAL, Violated, WAIT_MAX, in_turn, start_cell, temporary_folder};

/// How much worse the large store may be.
const FACTOR_MAX: f64 = 1.3;

/// A fill ends when all messages are stored, not after a time.
const FILL_TIME_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
const FILL_RUN: &str = "fill";
const FILL_STALL_MAX: Duration = Duration::from_secs(30);

/// Conversations are filled some at a time, with about this many messages together. Every checkpoint rewrites the deduplication
/// buckets of the active conversations, so filling all at once takes several times as long.
const FILL_WAVE_MESSAGES: u32 = 1_000_000;

#[derive(Debug, Clone)]
pub(crate) struct Config {
    pub chatctl: PathBuf,
    /// Messages in the two stores.
    pub large: u64,
    pub small: u64,
    /// The conversations that hold them.
    pub conversations: u32,
    pub pages: u64,
    pub rounds: u32,
    pub measured: Duration,
    /// The stores are temporary directories in this one.
    pub folder: PathBuf,
}

/// The measurements of one store in one round.
#[derive(Debug, Clone, Copy, Serialize)]
struct Figures {
    messages_per_s: f64,
    history_p99_ms: f64,
    restart_s: f64,
}

/// Fills both stores and runs all rounds. Progress goes to standard error.
pub(crate) async fn run(config: &Config) -> anyhow::Result<Table> {
    let sizes = [config.large, config.small];
    let columns = sizes.map(|messages| format!("{} messages", rounded(messages as f64)));
    let folders = [temporary_folder(&config.folder)?, temporary_folder(&config.folder)?];
    let mut megabytes = [0.0; 2];
    for store in [1, 0] {
        let folder = folders[store].path();
        Box::pin(config.fill(folder, sizes[store]))
            .await
            .with_context(|| format!("failed to store {}", columns[store]))?;
        megabytes[store] = allocated_bytes(folder)? as f64 / 1e6;
    }
    let (mut results, mut runs) = ([Vec::new(), Vec::new()], Vec::new());
    for round in 0..config.rounds {
        for store in in_turn(round, [0, 1]) {
            let title = format!("round {}, {}", round + 1, columns[store]);
            let figures =
                Box::pin(config.measure(folders[store].path(), round)).await.with_context(|| title.clone())?;
            eprintln!("{title}: {}", json!(figures));
            runs.push(json!({"round": round + 1, "messages": sizes[store], "figures": figures}));
            results[store].push(figures);
        }
    }
    let row = |name, label: &str, figure: fn(&Figures) -> f64, goal| {
        let [large, small] = results.each_ref().map(|runs| runs.iter().map(figure).collect::<Vec<_>>());
        anyhow::Ok(Row { goal: Some(goal), ..Row::new(name, label.to_owned(), &large, &small)? })
    };
    let (at_least, at_most) = (Goal::AtLeast(1.0 / FACTOR_MAX), Goal::AtMost(FACTOR_MAX));
    let rows = vec![
        row("throughput", "Messages/s, 100 senders, 8 in flight each", |run| run.messages_per_s, at_least)?,
        row("history", "History page of 50: p99, ms", |run| run.history_p99_ms, at_most)?,
        row("restart", "SIGKILL after load to the next session, s", |run| run.restart_s, at_most)?,
        Row::new("size", "MB on disk after the fill, with the log".to_owned(), &megabytes[..1], &megabytes[1..])?,
    ];
    Ok(Table { columns, rows, runs })
}

impl Config {
    async fn fill(&self, folder: &Path, messages: u64) -> anyhow::Result<()> {
        let mut cluster = start_cell(&self.chatctl, folder, 1).await?;
        let per_sender = u32::try_from(messages.div_ceil(self.conversations.into()));
        let per_sender = per_sender.context("too many messages for so few conversations")?;
        let at_a_time = (FILL_WAVE_MESSAGES / per_sender).max(1);
        for first_pair in (0..self.conversations).step_by(at_a_time as usize) {
            let senders = at_a_time.min(self.conversations - first_pair);
            let chat = Chat { senders, inflight: 16, is_durable: false, measured: FILL_TIME_MAX };
            let config = chat::Config {
                first_pair,
                messages_per_sender: Some(per_sender),
                tail_limit_ms: WAIT_MAX.as_millis() as u64,
                ..chat.config(cluster.target().await?, FILL_RUN)
            };
            Box::pin(send_all(config)).await?;
            eprintln!("stored {} of {messages} messages", u64::from(first_pair + senders) * u64::from(per_sender));
        }
        cluster.finish().await
    }

    async fn measure(&self, folder: &Path, round: u32) -> anyhow::Result<Figures> {
        let mut cluster = start_cell(&self.chatctl, folder, 1).await?;
        let pages = history::Config {
            target: cluster.target().await?,
            run: FILL_RUN.to_owned(),
            pairs: self.conversations,
            body_len: BODY_LEN,
            pages: self.pages,
            limit: 50,
            at_a_time: 4,
            answer_limit_ms: ANSWER_LIMIT_MS,
            seed: round.into(),
            server_pids: Vec::new(),
        };
        let pages = Box::pin(history::run(&pages)).await?;
        Violated::check(pages.violations)?;

        let chat = Chat { senders: 100, inflight: 8, is_durable: false, measured: self.measured };
        let chat = Box::pin(chat::run(chat.config(cluster.target().await?, &format!("round{round}")))).await?.summary();
        Violated::check(chat.violations)?;

        let restart_s = Box::pin(restart(&mut cluster)).await?.as_secs_f64();
        cluster.finish().await?;
        Ok(Figures { messages_per_s: chat.done_per_s, history_p99_ms: pages.time.p99_ms, restart_s })
    }
}

/// Runs until every sender has sent its messages.
async fn send_all(config: chat::Config) -> anyhow::Result<()> {
    let messages = u64::from(config.pairs) * config.messages_per_sender.map_or(0, u64::from);
    let run = chat::Run::connect(config).await?;
    run.start();
    let (progress, mut filling, mut stored) = (run.progress(), Box::pin(run.finish()), 0);
    loop {
        if let Ok(report) = tokio::time::timeout(FILL_STALL_MAX, &mut filling).await {
            return Ok(Violated::check(report.violations)?);
        }
        let before = std::mem::replace(&mut stored, progress.borrow().counters.acked);
        ensure!(stored > before || stored >= messages, "the cell accepts no more messages; is the disk full?");
    }
}

/// Includes the 0.2 s that `chatctl up` waits before it restarts a replica.
async fn restart(cluster: &mut LocalCluster) -> anyhow::Result<Duration> {
    let (target, pids) = (cluster.target().await?, cluster.pids().await?);
    let killed_at = Instant::now();
    pids.iter().try_for_each(|pid| pid.signal(Signal::KILL))?;
    loop {
        sleep(POLL_INTERVAL).await;
        match open_session(&target).await {
            Ok(()) => return Ok(killed_at.elapsed()),
            Err(error) if killed_at.elapsed() > WAIT_MAX => return Err(error.context("the replica did not restart")),
            Err(_) => {}
        }
    }
}

async fn open_session(target: &Target) -> anyhow::Result<()> {
    let opening = SessionOptions {
        url: &target.urls[0],
        device: "probe",
        token: target.token("probe"),
        resume: None,
        buffers: Buffers::Idle,
        limit: Duration::from_millis(ANSWER_LIMIT_MS),
    };
    Session::open(opening).await?;
    Ok(())
}

fn allocated_bytes(path: &Path) -> std::io::Result<u64> {
    let metadata = path.symlink_metadata()?;
    if !metadata.is_dir() {
        return Ok(metadata.blocks() * 512);
    }
    path.read_dir()?.map(|entry| allocated_bytes(&entry?.path())).sum()
}
