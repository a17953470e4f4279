//! `amend`, `group`, `idle`, `presence`, `resume` and `history`.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use e2e_load::chat::config::check_run_name;
use e2e_load::clock::{Clock, SECOND};
use e2e_load::measure::ProcessSample;
use e2e_load::modes::{amend, group, history, idle, presence, resume};
use e2e_load::processes::coordinator::PoolEvent;
use e2e_load::processes::{Outcome, Task, ToWorker, WorkerPool};

use super::arguments::{
    AmendArguments, GroupArguments, HistoryArguments, IdleArguments, PresenceArguments, ResumeArguments,
};
use super::cluster::Cluster;
use super::{Verdict, print};

/// Below the 20,000 descriptors that a process may hold.
const SESSIONS_PER_PROCESS: u32 = 15_000;

/// `load amend`.
pub(super) async fn amend(arguments: &AmendArguments) -> anyhow::Result<Verdict> {
    let AmendArguments { common, pairs, rate, seconds, tail } = arguments;
    let Cluster { target, .. } = Cluster::find(common).await?;
    let run = common.run_name();
    check_run_name(&run)?;
    let config = amend::Config {
        target,
        run,
        pairs: *pairs,
        rate_per_s: *rate,
        seconds: *seconds,
        answer_limit_ms: common.answer_limit_ms(),
        tail_limit_ms: (tail * 1000.0) as u64,
        seed: common.seed,
    };
    let report = Box::pin(amend::run(config)).await;
    print(&report, common.json)?;
    Ok(Verdict::of(&report.violations))
}

/// `load group`.
pub(super) async fn group(arguments: &GroupArguments) -> anyhow::Result<Verdict> {
    let GroupArguments { common, members, rate, seconds } = arguments;
    let Cluster { target, .. } = Cluster::find(common).await?;
    let run = common.run_name();
    check_run_name(&run)?;
    let answer_limit_ms = common.answer_limit_ms();
    let config =
        group::Config { target, run, members: *members, rate_per_s: *rate, seconds: *seconds, answer_limit_ms };
    let report = Box::pin(group::run(&config)).await?;
    print(&report, common.json)?;
    Ok(Verdict::of(&report.violations))
}

/// `load idle`.
pub(super) async fn idle(arguments: &IdleArguments) -> anyhow::Result<Verdict> {
    let IdleArguments { common, connections, watching, seconds } = arguments;
    ensure!(*connections > 0, "--connections must be above 0");
    let Cluster { target, server_pids } = Cluster::find(common).await?;
    let run = common.run_name();
    check_run_name(&run)?;
    let before = ProcessSample::take_all(&server_pids);
    let clock = Clock::start();
    let processes = connections.div_ceil(SESSIONS_PER_PROCESS);
    let share = |i: u32| (u64::from(*connections) * u64::from(i) / u64::from(processes)) as u32;
    let tasks = (0..processes).map(|i| {
        Task::Idle(Box::new(idle::Config {
            target: target.clone(),
            run: run.clone(),
            first: share(i),
            count: share(i + 1) - share(i),
            watching: *watching,
            answer_limit_ms: common.answer_limit_ms(),
            seed: common.seed,
        }))
    });
    let mut pool = WorkerPool::start(tasks.collect()).await?;
    let opened_at = clock.now();
    let open = ProcessSample::take_all(&server_pids);
    eprintln!("{connections} sessions are open, holding them for {seconds} s");
    tokio::time::sleep(Duration::from_secs_f64(*seconds)).await;
    let end = ProcessSample::take_all(&server_pids);
    pool.broadcast(&ToWorker::Go).await?;
    let PoolEvent::Done(outcomes) = pool.next_event().await? else { bail!("idle workers tell no progress") };
    let lost = outcomes.iter().map(|outcome| if let Outcome::Idle(idle) = outcome { idle.lost } else { 0 }).sum();
    let connections = u64::from(*connections);
    let report = idle::Report {
        connections,
        lost,
        opened_per_s: connections as f64 * SECOND as f64 / opened_at as f64,
        held_seconds: *seconds,
        servers: idle::costs(&before, &open, &end, connections, *seconds),
    };
    print(&report, common.json)?;
    // A running server must not close a session that sends its heartbeats.
    Ok(if lost == 0 { Verdict::Passed } else { Verdict::Failed })
}

/// `load presence`.
pub(super) async fn presence(arguments: &PresenceArguments) -> anyhow::Result<Verdict> {
    let PresenceArguments { common, users, watched_by, watching, seconds, rounds } = arguments;
    let Cluster { target, server_pids } = Cluster::find(common).await?;
    let run = common.run_name();
    check_run_name(&run)?;
    let watchers = (u64::from(*users) * u64::from(*watched_by)).div_ceil(u64::from(*watching));
    let watchers =
        u32::try_from(watchers).ok().filter(|watchers| watchers.saturating_add(users / 2) <= SESSIONS_PER_PROCESS);
    let config = presence::Config {
        target,
        run,
        users: *users,
        watchers: watchers.with_context(|| format!("more than {SESSIONS_PER_PROCESS} sessions are too many"))?,
        watching: *watching,
        seconds: *seconds,
        rounds: *rounds,
        answer_limit_ms: common.answer_limit_ms(),
        server_pids,
    };
    let report = Box::pin(presence::run(config)).await?;
    print(&report, common.json)?;
    Ok(if report.lost == 0 { Verdict::Passed } else { Verdict::Failed })
}

/// `load resume`.
pub(super) async fn resume(arguments: &ResumeArguments) -> anyhow::Result<Verdict> {
    let ResumeArguments { common, connections, events, rate, at_a_time, seconds } = arguments;
    ensure!(*connections > 0 && *events > 0, "--connections and --events must be above 0");
    let Cluster { target, server_pids } = Cluster::find(common).await?;
    let run = common.run_name();
    check_run_name(&run)?;
    eprintln!("preparing {connections} users with {events} events each");
    let config = resume::Config {
        target,
        run,
        users: *connections,
        events: *events,
        at_a_time: *at_a_time,
        rate_per_s: *rate,
        seconds: *seconds,
        answer_limit_ms: common.answer_limit_ms(),
        server_pids,
    };
    let report = Box::pin(resume::run(&config)).await?;
    print(&report, common.json)?;
    Ok(Verdict::of(&report.violations))
}

/// `load history`.
pub(super) async fn history(arguments: &HistoryArguments) -> anyhow::Result<Verdict> {
    let HistoryArguments { common, pages, limit, pairs, size, at_a_time } = arguments;
    let Cluster { target, server_pids } = Cluster::find(common).await?;
    let config = history::Config {
        target,
        run: common.run_name(),
        pairs: *pairs,
        body_len: *size,
        pages: *pages,
        limit: *limit,
        at_a_time: *at_a_time,
        answer_limit_ms: common.answer_limit_ms(),
        seed: common.seed,
        server_pids,
    };
    let report = Box::pin(history::run(&config)).await?;
    print(&report, common.json)?;
    Ok(Verdict::of(&report.violations))
}
