//! `compare` and `nats`, with their arguments.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, Subcommand, value_parser};
use e2e_load::clock::unix_ms;
use e2e_load::nats;
use e2e_load::net::Url;
use tokio::signal::unix::{SignalKind, signal};

use super::cluster::default_chatctl;
use super::{Verdict, print};
use crate::compare::peers::{self, Measurement, System};
use crate::compare::table::Table;
use crate::compare::{Violated, nats_cluster, plot};

/// With two connections per sender, this stays below the 20,000 descriptors that a process may hold.
const SENDERS_MAX: i64 = 7_500;

#[derive(Debug, Args)]
struct Rounds {
    /// The build to measure [default: beside this program, else from PATH]
    #[arg(long, value_name = "PATH")]
    chatctl: Option<PathBuf>,
    /// Pairs of runs; the two sides take turns to go first
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Measured seconds of each run, after 2 s of warm-up
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Where the servers keep their data, which is deleted afterwards [default: the temporary directory]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Print JSON instead of a Markdown table
    #[arg(long)]
    json: bool,
    /// Also write the result to PREFIX.md, PREFIX.json and PREFIX.svg
    #[arg(long, value_name = "PREFIX")]
    out: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct CompareArguments {
    #[command(flatten)]
    rounds: Rounds,
    /// Rows of the table, separated by commas
    #[arg(long, value_delimiter = ',', default_value = "throughput,cpu,single,many,durable,disk,group")]
    rows: Vec<Measurement>,
    /// Compare with this other `chatctl` instead of NATS
    #[arg(long, value_name = "PATH")]
    against: Option<PathBuf>,
    /// The NATS server [default: a pinned release, built once with `go install`]
    #[arg(long, value_name = "PATH", conflicts_with = "against")]
    nats_server: Option<PathBuf>,
    /// Users who send, each to a recipient of their own
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u32).range(1..=SENDERS_MAX))]
    senders: u32,
    /// The same for the row `many`
    #[arg(long, default_value_t = 4000, value_parser = value_parser!(u32).range(1..=SENDERS_MAX))]
    many_senders: u32,
    /// Members of the group, all of them online
    #[arg(long, default_value_t = 1000, value_parser = value_parser!(u32).range(1..10_000))]
    members: u32,
}

#[derive(Debug, Args)]
pub(super) struct NatsArguments {
    /// A server's WebSocket address, like 127.0.0.1:8443; repeat it for every server, each of which gets a replica
    #[arg(long = "url", value_name = "URL", required = true)]
    urls: Vec<Url>,
    /// Measured seconds, after 2 s of warm-up
    #[arg(long, default_value_t = 10, global = true, value_parser = value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Print the result as JSON
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    workload: NatsWorkload,
}

#[derive(Debug, Subcommand)]
enum NatsWorkload {
    /// The workload of `load chat`
    Chat {
        /// Pairs of a sender and a recipient
        #[arg(long, default_value_t = 100, value_parser = value_parser!(u32).range(1..=SENDERS_MAX))]
        pairs: u32,
        /// Unacknowledged messages of one sender
        #[arg(long, default_value_t = 8, value_parser = value_parser!(u32).range(1..=1024))]
        inflight: u32,
        /// Bytes of a message's body
        #[arg(long, value_name = "BYTES", default_value_t = 150, value_parser = value_parser!(u32).range(40..=65_536))]
        size: u32,
    },
    /// The workload of `load group`
    Group {
        /// Subscribers
        #[arg(long, default_value_t = 1000, value_parser = value_parser!(u32).range(1..10_000))]
        members: u32,
        /// Messages per second
        #[arg(long, value_name = "PER_SECOND", default_value_t = 20, value_parser = value_parser!(u32).range(1..=1000))]
        rate: u32,
    },
}

/// `load compare`.
pub(super) async fn compare(arguments: CompareArguments) -> anyhow::Result<Verdict> {
    let CompareArguments { rounds, rows, against, nats_server, senders, many_senders, members } = arguments;
    let other = match against {
        Some(chatctl) => System::Chatcells(chatctl),
        None => System::Nats(nats_server.map_or_else(nats_cluster::install, Ok)?),
    };
    let config = peers::Config {
        chatctl: rounds.chatctl(),
        other,
        rows,
        rounds: rounds.rounds,
        measured: Duration::from_secs(rounds.seconds),
        senders,
        many_senders,
        members,
        folder: rounds.folder(),
    };
    rounds.report(Box::pin(peers::run(&config))).await
}

/// `load nats`.
pub(super) async fn nats(arguments: NatsArguments) -> anyhow::Result<Verdict> {
    let NatsArguments { urls, seconds, json, workload } = arguments;
    let (servers, run) = (urls.iter().map(|url| url.address).collect(), format!("load{:x}", unix_ms()));
    match workload {
        NatsWorkload::Chat { pairs, inflight, size } => {
            let (warmup, measured) = (Duration::from_secs(2), Duration::from_secs(seconds));
            let config = nats::chat::Config {
                servers,
                run,
                pairs,
                inflight,
                is_durable: false,
                body_len: size as usize,
                warmup,
                measured,
            };
            let report = nats::chat::Run::connect(config).await?.finish().await?;
            print(&report, json)?;
            Ok(Verdict::of(&report.violations))
        }
        NatsWorkload::Group { members, rate } => {
            let config =
                nats::group::Config { servers, run, members, rate_per_s: rate.into(), seconds: seconds as f64 };
            let report = nats::group::run(&config).await?;
            print(&report, json)?;
            Ok(Verdict::of(&report.violations))
        }
    }
}

impl Rounds {
    fn chatctl(&self) -> PathBuf {
        self.chatctl.clone().unwrap_or_else(default_chatctl)
    }

    fn folder(&self) -> PathBuf {
        self.dir.clone().unwrap_or_else(std::env::temp_dir)
    }

    /// A signal drops the benchmark, which stops its servers and deletes their data.
    async fn report(&self, benchmark: impl Future<Output = anyhow::Result<Table>>) -> anyhow::Result<Verdict> {
        let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
        let result = tokio::select! {
            result = benchmark => result,
            _ = interrupt.recv() => bail!("interrupted"),
            _ = terminate.recv() => bail!("terminated"),
        };
        let table = match result {
            Err(error) if error.is::<Violated>() => {
                eprintln!("load: {error:#}");
                return Ok(Verdict::Failed);
            }
            result => result?,
        };
        print(&table, self.json)?;
        if let Some(prefix) = &self.out {
            let json = serde_json::to_string_pretty(&table)? + "\n";
            for (extension, text) in [("md", table.to_string()), ("json", json), ("svg", plot::svg(&table))] {
                let path = prefix.with_added_extension(extension);
                std::fs::write(&path, text).with_context(|| format!("failed to write {}", path.display()))?;
            }
        }
        Ok(Verdict::Passed)
    }
}
