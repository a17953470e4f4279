//! One module per command, and the helpers that they share.

pub(crate) mod about;
pub(crate) mod backup;
pub(crate) mod capacity;
pub(crate) mod chat;
pub(crate) mod cold;
pub(crate) mod compact;
pub(crate) mod down;
pub(crate) mod drain;
pub(crate) mod files;
pub(crate) mod import;
pub(crate) mod keys;
pub(crate) mod kubernetes;
pub(crate) mod logs;
pub(crate) mod move_range;
pub(crate) mod promote;
pub(crate) mod rebalance;
mod request;
pub(crate) mod restore;
mod restore_cluster;
pub(crate) mod rotate;
pub(crate) mod scale;
pub(crate) mod send;
mod session;
pub(crate) mod status;
pub(crate) mod token;
pub(crate) mod top;
pub(crate) mod up;
pub(crate) mod users;
mod waiting;

use std::io;
use std::net::SocketAddr;
use std::process::ExitCode;

use cell_types::ReplicaName;

use crate::cli::DataArgs;
use crate::local::addresses::reachable;
use crate::local::cluster_file::ClusterFile;
use crate::local::data_dir::DataDir;
use crate::local::view::View;

/// The exit code if no cluster is running.
pub(crate) const EXIT_NOT_RUNNING: u8 = 4;

/// The exit code for invalid usage, the same as for arguments that do not parse.
const EXIT_USAGE: u8 = 2;

/// A single-threaded runtime, because child processes are tied to the thread that starts them (`local::processes`).
pub(crate) fn runtime() -> io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Opens the data directory and its cluster file. `None` if no cluster was ever started there.
pub(crate) fn existing(data: &DataArgs) -> anyhow::Result<Option<(DataDir, ClusterFile)>> {
    let Some(dir) = DataDir::open(&data.data)? else { return Ok(None) };
    Ok(ClusterFile::read(&dir)?.map(|cluster| (dir, cluster)))
}

/// Observes the cluster. `None` if it is not running.
pub(crate) async fn observe(data: &DataArgs) -> anyhow::Result<Option<View>> {
    match existing(data)? {
        Some((dir, cluster)) => Box::pin(View::observe(&dir, cluster)).await,
        None => Ok(None),
    }
}

fn not_running_message(data: &DataArgs) -> String {
    format!("no cluster is running in {}", data.data.display())
}

fn print_not_running(data: &DataArgs) {
    eprintln!("chatctl: {}", not_running_message(data));
}

fn usage_error(why: impl std::fmt::Display) -> ExitCode {
    eprintln!("chatctl: {why}");
    ExitCode::from(EXIT_USAGE)
}

/// Reports that a request was accepted, for a command that does not wait.
fn print_accepted() -> anyhow::Result<ExitCode> {
    waiting::WAITER.accepted("accepted")
}

/// WebSocket addresses, in the order of the slots.
pub(crate) fn websocket_urls(cluster: &ClusterFile) -> Vec<(ReplicaName, String)> {
    let url = |(replica, client): (ReplicaName, SocketAddr)| (replica, format!("ws://{client}/v1/ws"));
    client_addresses(cluster).into_iter().map(url).collect()
}

/// The client addresses, in the order of the slots.
fn client_addresses(cluster: &ClusterFile) -> Vec<(ReplicaName, SocketAddr)> {
    cluster.replicas.iter().map(|(replica, addresses)| (replica.clone(), reachable(addresses.client))).collect()
}
