//! One run of one workload on a new cluster of three replicas, for either system.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use e2e_load::measure::usage::{Meter, Usage};
use e2e_load::modes::group;
use e2e_load::net::Target;
use e2e_load::{chat, nats};
use serde::Serialize;

use super::nats_cluster::NatsCluster;
use super::{Violated, start_cell};

pub(super) const BODY_LEN: usize = 150;

/// A saturated server may take this long to respond before the generator abandons its connection.
const ANSWER_LIMIT_MS: u64 = 30_000;

const WARM_UP: Duration = Duration::from_secs(2);
const REPLICAS: u8 = 3;
const RUN: &str = "bench";
pub(super) const GROUP_RATE_PER_S: f64 = 20.0;

/// A system and the program that runs it.
#[derive(Debug, Clone)]
pub(crate) enum System {
    Chatcells(PathBuf),
    Nats(PathBuf),
}

/// Senders in a closed loop, each with a recipient of its own.
#[derive(Debug, Clone, Copy)]
pub(super) struct Chat {
    pub(super) senders: u32,
    pub(super) inflight: u32,
    /// NATS keeps a cursor for each recipient, as Chatcells always does.
    pub(super) is_durable: bool,
    pub(super) measured: Duration,
}

/// The figures of one run; those that its workload does not measure are absent.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Figures {
    pub(super) messages_per_s: Option<f64>,
    pub(super) cpu_s_per_1000: Option<f64>,
    /// Measured at the block device if there is one, and otherwise equal to `dirtied_kb_per_message`.
    pub(super) written_kb_per_message: Option<f64>,
    pub(super) dirtied_kb_per_message: Option<f64>,
    pub(super) generator_cpu_us_per_message: Option<f64>,
    pub(super) last_member_p50_ms: Option<f64>,
    pub(super) last_member_p99_ms: Option<f64>,
}

impl Chat {
    /// Histories are not read back, because that would count as server CPU. Every ack and delivery is still checked.
    fn config(self, target: Target, run: &str) -> chat::Config {
        chat::Config {
            load: chat::Load::Closed { inflight: self.inflight as usize },
            body_len: BODY_LEN,
            seconds: (WARM_UP + self.measured).as_secs_f64(),
            warmup_seconds: WARM_UP.as_secs_f64(),
            answer_limit_ms: ANSWER_LIMIT_MS,
            verify: false,
            ..chat::Config::new(target, run, self.senders)
        }
    }
}

impl System {
    /// CPU time and bytes count from the first message until the servers have exited, and are divided by all messages.
    pub(super) async fn chat(&self, folder: &Path, chat: Chat) -> anyhow::Result<Figures> {
        match self {
            Self::Chatcells(chatctl) => {
                let mut cluster = start_cell(chatctl, folder, REPLICAS).await?;
                let run = chat::Run::connect(chat.config(cluster.target().await?, RUN)).await?;
                let pids: Vec<_> = cluster.pids().await?.into_iter().chain(cluster.up_pid()).map(u32::from).collect();
                let meter = Meter::start(&pids, folder)?;
                run.start();
                let summary = Box::pin(run.finish()).await.summary();
                cluster.finish().await?;
                Violated::check(summary.violations)?;
                let costs = Figures::costs(meter.finish()?, summary.total.done)?;
                let generator_cpu_us_per_message = summary.generator_cpu_us_per_message;
                Ok(Figures { messages_per_s: Some(summary.done_per_s), generator_cpu_us_per_message, ..costs })
            }
            Self::Nats(program) => {
                let cluster = NatsCluster::start(program, folder).await?;
                let config = nats::chat::Config {
                    servers: cluster.websockets.clone(),
                    run: RUN.to_owned(),
                    pairs: chat.senders,
                    inflight: chat.inflight,
                    is_durable: chat.is_durable,
                    body_len: BODY_LEN,
                    warmup: WARM_UP,
                    measured: chat.measured,
                };
                let run = Box::pin(nats::chat::Run::connect(config)).await?;
                let meter = Meter::start(&cluster.pids(), folder)?;
                let report = Box::pin(run.finish()).await?;
                cluster.stop()?;
                Violated::check(report.violations)?;
                let costs = Figures::costs(meter.finish()?, report.messages)?;
                let generator_cpu_us_per_message = Some(report.generator_cpu_us_per_message);
                Ok(Figures { messages_per_s: Some(report.done_per_s), generator_cpu_us_per_message, ..costs })
            }
        }
    }

    pub(super) async fn group(&self, folder: &Path, members: u32, measured: Duration) -> anyhow::Result<Figures> {
        let (run, rate_per_s, seconds) = (RUN.to_owned(), GROUP_RATE_PER_S, measured.as_secs_f64());
        let (to_last, violations) = match self {
            Self::Chatcells(chatctl) => {
                let mut cluster = start_cell(chatctl, folder, REPLICAS).await?;
                let (target, answer_limit_ms) = (cluster.target().await?, ANSWER_LIMIT_MS);
                let config = group::Config { target, run, members, rate_per_s, seconds, answer_limit_ms };
                let report = Box::pin(group::run(&config)).await?;
                cluster.finish().await?;
                (report.send_to_last_member, report.violations)
            }
            Self::Nats(program) => {
                let cluster = NatsCluster::start(program, folder).await?;
                let config =
                    nats::group::Config { servers: cluster.websockets.clone(), run, members, rate_per_s, seconds };
                let report = Box::pin(nats::group::run(&config)).await?;
                cluster.stop()?;
                (report.send_to_last_member, report.violations)
            }
        };
        Violated::check(violations)?;
        let (last_member_p50_ms, last_member_p99_ms) = (Some(to_last.p50_ms), Some(to_last.p99_ms));
        Ok(Figures { last_member_p50_ms, last_member_p99_ms, ..Figures::default() })
    }
}

impl Figures {
    fn costs(usage: Usage, messages: u64) -> anyhow::Result<Self> {
        ensure!(messages > 0, "no message was delivered");
        let kb_per_message = |bytes: u64| Some(bytes as f64 / 1000.0 / messages as f64);
        Ok(Self {
            cpu_s_per_1000: Some(usage.cpu_ms as f64 / messages as f64),
            written_kb_per_message: kb_per_message(usage.device_bytes.unwrap_or(usage.written_bytes)),
            dirtied_kb_per_message: kb_per_message(usage.written_bytes),
            ..Self::default()
        })
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [
            (self.messages_per_s, "messages/s"),
            (self.cpu_s_per_1000, "CPU-s per 1,000"),
            (self.written_kb_per_message, "KB written each"),
            (self.dirtied_kb_per_message, "KB of page cache dirtied each"),
            (self.generator_cpu_us_per_message, "us each in the generator"),
            (self.last_member_p50_ms, "ms p50"),
            (self.last_member_p99_ms, "ms p99"),
        ];
        let shown = all.iter().filter_map(|(value, unit)| Some(format!("{} {unit}", super::table::rounded((*value)?))));
        f.write_str(&shown.collect::<Vec<_>>().join("; "))
    }
}
