//! `chat`: chatting pairs, distributed over processes.

use anyhow::{Context, bail};
use e2e_load::chat::{Config, Load, Progress, Report, Senders};
use e2e_load::processes::coordinator::PoolEvent;
use e2e_load::processes::{ToWorker, WorkerPool};

use super::arguments::{ChatArguments, Common, Shape};
use super::cluster::Cluster;
use super::{Verdict, print};

/// Below the 20,000 descriptors that a process may hold, with room for reconnects.
const CONNECTIONS_PER_PROCESS: u64 = 15_000;

/// A rate over a shorter interval is meaningless.
const PROGRESS_INTERVAL_MS_MIN: u64 = 500;

/// `load chat`.
pub(super) async fn chat(arguments: &ChatArguments) -> anyhow::Result<Verdict> {
    let ChatArguments { common, shape, transport, pairs, inflight, rate, seconds, warmup, break_at, within } =
        arguments;
    let mut config = config(common, shape, *pairs).await?;
    config.transport = *transport;
    config.seconds = *seconds;
    config.warmup_seconds = *warmup;
    config.break_at_seconds = *break_at;
    config.within = within.unwrap_or(config.within);
    config.load = match rate {
        None => Load::Closed { inflight: inflight.unwrap_or(8) },
        Some(rate) => {
            let per_sender_per_s = rate / config.senders_count().max(1) as f64;
            Load::Open { inflight: inflight.unwrap_or(32), per_sender_per_s }
        }
    };
    let report = Box::pin(run(&config, shape)).await?;
    print(&report.summary(), common.json)?;
    Ok(Verdict::of(&report.violations))
}

async fn config(common: &Common, shape: &Shape, pairs: u32) -> anyhow::Result<Config> {
    let Cluster { target, server_pids } = Cluster::find(common).await?;
    Ok(Config {
        devices: shape.devices,
        senders: if shape.both { Senders::Both } else { Senders::One },
        body_len: shape.size,
        answer_limit_ms: common.answer_limit_ms(),
        tail_limit_ms: (shape.tail * 1000.0) as u64,
        gap_ms: shape.gap_ms.max(1),
        ack_after_ms: shape.ack_after_ms,
        ack_every: shape.ack_every,
        server_pids,
        verify: !shape.no_verify,
        seed: common.seed,
        ..Config::new(target, &common.run_name(), pairs)
    })
}

/// Distributes a chat run over workers, prints progress, and merges the reports. Ctrl-C ends the sending early.
async fn run(config: &Config, shape: &Shape) -> anyhow::Result<Report> {
    config.check()?;
    let needed = config.connections().div_ceil(CONNECTIONS_PER_PROCESS);
    let processes = shape.processes.unwrap_or(u32::try_from(needed).context("too many connections")?);
    eprintln!("run {}: {} connections, {processes} processes", config.run, config.connections());
    let mut pool = WorkerPool::start(config.split(processes)).await?;
    pool.broadcast(&ToWorker::Go).await?;
    let mut stop = std::pin::pin!(tokio::signal::ctrl_c());
    let (mut is_stopped, mut last) = (false, Progress::default());
    let reports = loop {
        tokio::select! {
            event = pool.next_event() => match event? {
                PoolEvent::Progress(now) => {
                    print_progress(&last, &now);
                    last = now;
                }
                PoolEvent::Done(reports) => break reports,
            },
            _ = &mut stop, if !is_stopped => {
                eprintln!("stopping; once everything has arrived, the report follows");
                is_stopped = true;
                pool.broadcast(&ToWorker::Stop).await?;
            }
        }
    };
    let mut reports = reports.into_iter();
    let Some(mut sum) = reports.next() else { bail!("no worker reported") };
    reports.for_each(|report| sum.add(report));
    Ok(sum)
}

/// Prints a progress line, about once per second.
fn print_progress(last: &Progress, now: &Progress) {
    let elapsed_ms = now.elapsed_ms.saturating_sub(last.elapsed_ms);
    // The counters do not advance while histories are read.
    if elapsed_ms < PROGRESS_INTERVAL_MS_MIN {
        return;
    }
    let seconds = elapsed_ms as f64 / 1000.0;
    let new = now.counters.since(&last.counters);
    let per_second = |count: u64| (count as f64 / seconds).round();
    eprintln!(
        "{:>5.0} s  sent {:>7}/s  acked {:>7}/s  delivered {:>7}/s  done {:>7}/s  live {}  reconnects {}  refusals {}  violations {}",
        now.elapsed_ms as f64 / 1000.0,
        per_second(new.sent),
        per_second(new.acked),
        per_second(new.delivered),
        per_second(new.done),
        now.live,
        now.counters.reconnects,
        now.counters.refusals,
        now.violations,
    );
}
