//! `chatctl logs`: prints the log files of a local cluster's replicas and gateways, whether or not it is running.

use std::collections::VecDeque;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use cell_types::ReplicaName;
use operator_terminal::output::print_line;

use crate::cli::LogsArgs;
use crate::local::cluster_file::ClusterFile;
use crate::local::data_dir::DataDir;
use crate::local::logs::LogTail;
use crate::local::user_token::Error::NoCluster;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(crate) fn run(args: &LogsArgs) -> anyhow::Result<ExitCode> {
    let (dir, cluster) = super::existing(&args.data)?.ok_or(NoCluster)?;
    let source = args.source.as_deref();
    let replicas = selected(&cluster, source);
    let known: Vec<String> = cluster.processes().keys().map(ToString::to_string).collect();
    let (name, known) = (source.unwrap_or_default(), known.join(", "));
    ensure!(!replicas.is_empty(), "there is no cell or replica {name:?}; the replicas are {known}");

    let mut tail = LogTail::default();
    for replica in replicas {
        tail.follow([replica]);
        if !print(existing_lines(&mut tail, &dir, args.tail.unwrap_or(usize::MAX))?)? {
            return Ok(ExitCode::SUCCESS);
        }
    }
    if args.follow {
        super::runtime()?.block_on(follow(tail, &dir, source))?;
    }
    Ok(ExitCode::SUCCESS)
}

fn selected<'a>(cluster: &'a ClusterFile, source: Option<&str>) -> Vec<&'a ReplicaName> {
    let matches = |replica: &ReplicaName, name: &str| {
        replica.as_str() == name || replica.cell().is_some_and(|cell| cell.as_str() == name)
    };
    let processes = cluster.replicas.keys().chain(cluster.gateways.keys());
    processes.filter(|replica| source.is_none_or(|name| matches(replica, name))).collect()
}

/// The last `count` of the lines that were not printed yet.
fn existing_lines(tail: &mut LogTail, dir: &DataDir, count: usize) -> anyhow::Result<VecDeque<String>> {
    let mut lines = VecDeque::new();
    loop {
        let added = tail.read_new(dir)?;
        if added.is_empty() {
            return Ok(lines);
        }
        lines.extend(added);
        lines.drain(..lines.len().saturating_sub(count));
    }
}

/// Runs until standard output is closed. Includes replicas that are added in the meantime.
async fn follow(mut tail: LogTail, dir: &DataDir, source: Option<&str>) -> anyhow::Result<()> {
    while print(tail.read_new(dir)?)? {
        tokio::time::sleep(POLL_INTERVAL).await;
        let cluster = ClusterFile::read(dir)?.context("the cluster's data directory was removed")?;
        tail.follow(selected(&cluster, source));
    }
    Ok(())
}

/// Returns false once standard output is closed.
fn print(lines: impl IntoIterator<Item = String>) -> std::io::Result<bool> {
    for line in lines {
        if !print_line(line)? {
            return Ok(false);
        }
    }
    Ok(true)
}
