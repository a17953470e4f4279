//! Many WebSocket sessions on one cell through gateway processes: what they cost while idle, and that they survive the loss of a
//! gateway and of the leader.

use std::time::Duration;

use anyhow::{Context, bail, ensure};
use e2e_kit::{Chat, LocalCluster, Options, Pid, Status, await_condition, metrics};
use e2e_load::chat::{Config, Load, Progress, Report};
use e2e_load::measure::ProcessSample;
use e2e_load::net::Target;
use e2e_load::processes::coordinator::PoolEvent;
use e2e_load::processes::{ToWorker, WorkerPool};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

/// Per gateway or load process. With 20,000 file descriptors, this leaves room for the clients of a failed gateway.
const CONNECTIONS_PER_PROCESS: u32 = 15_000;

/// An idle client pings this often, so a window of this length contains one ping of each.
const HEARTBEAT: Duration = Duration::from_secs(25);

/// The total rate of all pairs, which send in turn.
const MESSAGES_PER_S: u32 = 500;

/// The timeout for each step. All processes share one machine.
const STEP_LIMIT: Duration = Duration::from_secs(300);

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Pairs of users, each with a session
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(50..=500_000))]
    pairs: u32,
}

pub(super) async fn run(Arguments { pairs }: Arguments) -> anyhow::Result<()> {
    let connections = 2 * pairs;
    let gateways = connections.div_ceil(CONNECTIONS_PER_PROCESS).max(2);
    let arguments = vec!["--gateways".to_owned(), gateways.to_string()];
    let mut cluster = LocalCluster::start(Options { arguments, is_exclusive: true, ..Options::default() }).await?;
    let status = cluster.status().await?;
    let urls = status.gateways.iter().map(|gateway| gateway.client.to_string().parse()).collect::<Result<_, _>>()?;
    let target = Target { urls, ..cluster.target().await? };

    let roles = Role::all(&status)?;
    let empty = Usage::measure(&roles).await?;
    let team = timed("all sessions are live", connect(&target, connections)).await?;
    let idle = Usage::measure(&roles).await?;
    ensure!(subscribed(&mut cluster).await? == u64::from(connections), "the leader does not have every session");
    println!("{connections} connections on {gateways} gateways; the leader is {}", cluster.leader().await?.name);
    for ((role, empty), idle) in roles.iter().zip(empty).zip(idle) {
        role.print(empty, idle, connections);
    }

    let mut chat = Chat::start_on(target, &[]).await?;
    let mut workers = Workers::start(team).await?;
    let sessions = subscribed(&mut cluster).await?;

    let victim = &status.gateways[0];
    victim.pid.context("the gateway has no process")?.kill().await?;
    let is_back = |now: &Progress| now.counters.reconnects > 0 && now.live == u64::from(connections);
    timed("the clients of the killed gateway are back", workers.wait_for(is_back)).await?;
    chat.wait_progress().await?;

    let old = cluster.leader().await?;
    cluster.pid(&old.name).await?.kill().await?;
    timed("a new leader has every session", async {
        cluster.wait_new_leader(&old).await?;
        await_condition("every session is subscribed", STEP_LIMIT, async || match subscribed(&mut cluster).await {
            Ok(count) if count >= sessions => Ok(()),
            other => Err(format!("{other:?} of {sessions}")),
        })
        .await
    })
    .await?;
    chat.wait_progress().await?;

    let goal = workers.progress.borrow().counters.acked + u64::from(connections / 2);
    timed("every pair has had another turn", workers.wait_for(|now| now.counters.acked >= goal)).await?;
    chat.finish().await.assert_clean();
    let report = timed("every message is delivered and stored", workers.finish()).await?;
    println!("{}", report.summary());
    report.assert_clean();
    assert_eq!(report.unanswered, 0, "sends were never answered");
    assert_eq!(report.history.conversations, u64::from(connections / 2), "some pairs exchanged no message");
    assert_eq!(report.history.messages, report.total.acked);
    cluster.finish().await
}

/// The sessions that the leader serves.
async fn subscribed(cluster: &mut LocalCluster) -> anyhow::Result<u64> {
    metrics::value(&cluster.leader().await?.metrics, "chatcells_home_sessions").await
}

async fn timed<T>(what: &str, step: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let began = Instant::now();
    let output = timeout(STEP_LIMIT, Box::pin(step)).await.map_err(anyhow::Error::from).flatten();
    let output = output.with_context(|| format!("failed to wait until {what}"))?;
    println!("after {:.1} s, {what}", began.elapsed().as_secs_f64());
    Ok(output)
}

/// Opens the sessions in worker processes. They stay idle until [`Workers::start`].
async fn connect(target: &Target, connections: u32) -> anyhow::Result<WorkerPool> {
    let pairs = connections / 2;
    let limit_ms = u64::try_from(STEP_LIMIT.as_millis())?;
    let config = Config {
        load: Load::Open { inflight: 8, per_sender_per_s: f64::from(MESSAGES_PER_S) / f64::from(pairs) },
        // The test ends the run.
        seconds: 10.0 * STEP_LIMIT.as_secs_f64(),
        connect_limit_ms: limit_ms,
        tail_limit_ms: limit_ms / 2,
        // A client also pings when it has received nothing for this long.
        answer_limit_ms: u64::try_from(HEARTBEAT.as_millis())?,
        ..Config::new(target.clone(), "crowd", pairs)
    };
    let parts = config.split(connections.div_ceil(CONNECTIONS_PER_PROCESS));
    Ok(WorkerPool::start(parts).await?)
}

/// The workers while they chat and check.
struct Workers {
    progress: watch::Receiver<Progress>,
    stop: oneshot::Sender<()>,
    report: JoinHandle<anyhow::Result<Report>>,
}

impl Workers {
    async fn start(mut team: WorkerPool) -> anyhow::Result<Self> {
        team.broadcast(&ToWorker::Go).await?;
        let ((sender, progress), (stop, stopped)) = (watch::channel(Progress::default()), oneshot::channel());
        Ok(Self { progress, stop, report: tokio::spawn(follow(team, sender, stopped)) })
    }

    async fn wait_for(&mut self, is_reached: impl FnMut(&Progress) -> bool) -> anyhow::Result<()> {
        if self.progress.wait_for(is_reached).await.is_err() {
            bail!("the workers ended early: {}", (&mut self.report).await??.summary());
        }
        Ok(())
    }

    async fn finish(self) -> anyhow::Result<Report> {
        drop(self.stop);
        self.report.await?
    }
}

async fn follow(
    mut team: WorkerPool,
    progress: watch::Sender<Progress>,
    mut stopped: oneshot::Receiver<()>,
) -> anyhow::Result<Report> {
    let reports = loop {
        tokio::select! {
            event = team.next_event() => match event? {
                PoolEvent::Progress(now) => drop(progress.send_replace(now)),
                PoolEvent::Done(reports) => break reports,
            },
            _ = &mut stopped, if !stopped.is_terminated() => team.broadcast(&ToWorker::Stop).await?,
        }
    };
    let mut reports = reports.into_iter();
    let mut sum = reports.next().context("no worker reported")?;
    reports.for_each(|report| sum.add(report));
    Ok(sum)
}

/// Processes whose usage is added up.
struct Role {
    name: String,
    pids: Vec<Pid>,
}

#[derive(Clone, Copy)]
struct Usage {
    rss_kib: f64,
    cpu_ms_per_s: f64,
}

impl Role {
    fn all(status: &Status) -> anyhow::Result<Vec<Self>> {
        let gateways = status.gateways.iter().filter_map(|gateway| gateway.pid).collect();
        let mut roles = vec![Self { name: "all gateways".to_owned(), pids: gateways }];
        for replica in status.replicas() {
            let pid = replica.pid.context("a replica has no process")?;
            roles.push(Self { name: format!("{} ({:?})", replica.name, replica.role), pids: vec![pid] });
        }
        Ok(roles)
    }

    fn sample(&self) -> anyhow::Result<Vec<ProcessSample>> {
        self.pids.iter().map(|pid| Ok(ProcessSample::take(u32::from(*pid))?)).collect()
    }

    fn print(&self, empty: Usage, idle: Usage, connections: u32) {
        let each = |before: f64, after: f64| (after - before) / f64::from(connections);
        println!(
            "{}: RSS {:.0} to {:.0} MiB, {:.2} KiB per connection; CPU {:.1} to {:.1} ms/s, {:.2} µs/s per connection",
            self.name,
            empty.rss_kib / 1024.0,
            idle.rss_kib / 1024.0,
            each(empty.rss_kib, idle.rss_kib),
            empty.cpu_ms_per_s,
            idle.cpu_ms_per_s,
            1000.0 * each(empty.cpu_ms_per_s, idle.cpu_ms_per_s),
        );
    }
}

impl Usage {
    /// Measures each role's usage over one heartbeat period.
    async fn measure(roles: &[Role]) -> anyhow::Result<Vec<Self>> {
        let sample = || roles.iter().map(Role::sample).collect::<anyhow::Result<Vec<_>>>();
        let (before, began) = (sample()?, Instant::now());
        sleep(HEARTBEAT).await;
        let (after, seconds) = (sample()?, began.elapsed().as_secs_f64());
        let cpu_ms = |samples: &[ProcessSample]| samples.iter().map(|sample| sample.cpu_ms as f64).sum::<f64>();
        let usage = |(before, after): (&Vec<_>, &Vec<ProcessSample>)| Self {
            rss_kib: after.iter().map(|sample| sample.rss_kib as f64).sum(),
            cpu_ms_per_s: (cpu_ms(after) - cpu_ms(before)) / seconds,
        };
        Ok(before.iter().zip(&after).map(usage).collect())
    }
}
