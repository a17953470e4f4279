//! Runs a replica's process on the real machine until it is asked to exit or fails.

mod common;
mod gateway;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cell_admin::{SharedToken, input};
use cell_backup::ClusterSettings;
use cell_backup::settings::SETTINGS_FILE;
use cell_push::{Pusher, Settings, SettingsError};
use cell_raft::runtime::spawn;
use cell_raft::seams::Volume;
use cell_types::{CellIdentity, CellName, ReplicaName};
use tonic::service::Routes;

use self::common::{Common, Running};
use crate::chat::home;
use crate::chat::pushes::PushTransport;
use crate::cluster::peers::LocalIdentity;
use crate::common::application::{Application, FileLifecycle, Files};
use crate::common::budget::Budget;
use crate::common::{traces, vital};
use crate::process::admin::ReplicaAdmin;
use crate::process::assembly::{Assembly, CrossCellOptions, Limits, Machine};
use crate::process::capacity_monitor::{CapacityMonitor, ResourceLimits};
use crate::process::ops::{Scrape, logs};
use crate::process::options::{CommonOptions, GatewayOptions, Options};
use crate::process::os::api_port::{ApiMetrics, ApiPort};
use crate::process::os::clock::SystemClock;
use crate::process::os::entropy::SystemEntropy;
use crate::process::os::key_files::KeyFiles;
use crate::process::os::volume::FolderVolume;
use crate::process::os::wire::TcpWire;
use crate::process::os::{listen, process, signals, stores, watchdog};
use crate::routing::mover::MoveRate;

/// An election times out after one to two times this many heartbeats, so one lost heartbeat starts none.
const HEARTBEATS_PER_ELECTION: u32 = 3;

/// Open files that are reserved for the store, peers, planners and probes, and at most a quarter of all. Clients never
/// get them.
const FILES_RESERVED: usize = 256;

const PANICKED: &str = "a critical task panicked; this is a bug, please report it with this log";

/// Runs a replica until it is asked to exit. Fails if it cannot start or continue. Call it only from a `main`, because
/// the process is terminated some seconds after this returns.
pub fn run(options: Options) -> anyhow::Result<()> {
    let (common, cell, replica) = (options.common.clone(), options.cell.clone(), options.replica.clone());
    run_process(&common, &cell, &replica, async |files_max, logs| serve(options, files_max, logs).await)
}

/// Like [`run`], for a gateway without storage.
pub fn run_gateway(options: GatewayOptions) -> anyhow::Result<()> {
    let (common, name) = (options.common.clone(), ReplicaName::of_gateway(&options.name));
    let serve = async |files_max, logs: &logs::Logs| gateway::serve(options, files_max, logs).await;
    run_process(&common, &CellName::gateways(), &name, serve)
}

/// `serve` gets the limit of open files.
fn run_process(
    options: &CommonOptions,
    cell: &CellName,
    name: &ReplicaName,
    serve: impl AsyncFnOnce(u64, &logs::Logs) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    if let Some(parent) = options.die_with_parent {
        process::die_with_parent(parent).context("failed to set up --die-with-parent")?;
    }
    let logs = logs::start(&options.log, options.log_format)?;
    let _traces = traces::start(&options.cluster, cell, name);
    watchdog::watch_panics();
    let result = run_logged(serve, &logs);
    watchdog::watch_exit(i32::from(result.is_err()));
    result
}

fn run_logged(
    serve: impl AsyncFnOnce(u64, &logs::Logs) -> anyhow::Result<()>,
    logs: &logs::Logs,
) -> anyhow::Result<()> {
    let files_max = process::raise_open_files().context("failed to raise the open file limit")?;
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime =
        runtime.worker_threads(workers()).enable_all().build().context("failed to start the async runtime")?;
    let result = runtime.block_on(serve(files_max, logs));
    // Connections that do not close must not keep the process alive.
    runtime.shutdown_timeout(Duration::from_millis(200));
    result
}

/// Checks whether a replica could start with this file of push settings, with the same errors as [`run`]. It is for
/// callers that start many replicas.
pub fn check_push(file: &Path) -> anyhow::Result<()> {
    with_push_settings(file, |settings| settings.validate())
}

/// The number of threads that run tasks. One core is left to disk I/O, which has its own threads. With one more worker
/// on a small machine, every small task would wake it.
fn workers() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get() - 1).max(1)
}

/// The most sessions, and the most sockets in total, that clients may have with `files_max` open files. The extra
/// sockets serve to ask further clients to retry.
fn share_of_clients(connections_max: usize, files_max: u64) -> (usize, usize) {
    let files_max = usize::try_from(files_max).unwrap_or(usize::MAX);
    let reserved = FILES_RESERVED.min(files_max / 4);
    let sockets_max = files_max - reserved;
    let connections = connections_max.min(sockets_max - reserved / 4);
    if connections < connections_max {
        tracing::info!(
            connections,
            files_max,
            "the open file limit allows fewer connections than --connections-max; raise the hard limit (ulimit -Hn)"
        );
    }
    (connections, sockets_max)
}

async fn serve(options: Options, files_max: u64, logs: &logs::Logs) -> anyhow::Result<()> {
    let peer_port = listen::listen("peers", options.peer)?;
    let (common, rules) = Common::open(&options.common)?;
    let Common { key_files, security, .. } = &common;
    let api = options.api.settings().map(|settings| ApiPort::open(settings, key_files, files_max)).transpose()?;
    let files_max = files_max - api.as_ref().map_or(0, ApiPort::files_max);

    let identity = LocalIdentity {
        cluster: options.common.cluster.clone(),
        cell: options.cell.clone(),
        incarnation: options.incarnation,
        replica: options.replica.clone(),
        token: security.peer_tokens().clone(),
    };
    let issuer = common.token_key.as_ref().map(|key| options.common.tokens.issuer(key));
    let beside_token = |name| options.common.peer_token.with_file_name(name);
    let uid_file = options.backup.backup_uid_file.clone().unwrap_or_else(|| beside_token("backup-uid"));
    let uids = stores::follow_uid(&uid_file, options.backup.copy, key_files);
    let uid = *uids.borrow();
    let settings =
        ClusterSettings { attachments: common.files.as_ref().map(Files::attachments), ..ClusterSettings::default() };
    let settings =
        stores::follow_settings(settings, &beside_token(SETTINGS_FILE), options.api.api_keys.as_deref(), key_files);
    let mut stores = options.backup.stores(key_files, uid, settings)?;
    let cold = options.cold.settings(key_files, &options.common.cluster, uid, &options.backup);
    stores.cold = cold.context("invalid cold storage settings")?;
    let (standing, retention) = (stores.standing.clone(), options.backup.external_retention());
    let lifecycle = Arc::new(FileLifecycle::new(options.common.cluster.clone(), uids, standing, retention));
    let files = common.files.clone().map(|files| Files { lifecycle, ..files });
    let application = Application { files, ..options.application.application(key_files, issuer)? };
    vital::spawn(key_files.clone().watch());
    let volume = Arc::new(FolderVolume::open(&options.data)?);
    crate::process::os::abort::install_hook(&volume);
    let budget = budget(&volume);
    let machine = Machine {
        wire: Arc::new(TcpWire::new(peer_port, &options.peers, &options.seeds, security.clone())),
        volume,
        clock: Arc::new(SystemClock),
        entropy: Arc::new(SystemEntropy),
        push_transport: common.pusher.clone().map(|pusher| pusher as Arc<dyn PushTransport>),
        stores,
        application,
    };
    let home = home::Limits {
        user_connections_max: Some(options.user_connections_max),
        conversation_rate: options.conversation_rate,
        counts_all_copies: options.common.user_rate.is_some(),
        user_daily_mb: options.user_daily_mb,
    };
    let limits = Limits { gateway: common.gateway_options(files_max, budget), home };
    let resources = ResourceLimits {
        connections_max: limits.gateway.connections_max,
        workers: workers(),
        memory_limit: memory_limit(),
    };
    // One list may be given to every cell of a cluster.
    let others = options.seeds.iter().filter(|seed| seed.replica.cell().as_ref() != Some(&options.cell));
    let cross_cell = CrossCellOptions {
        seeds: others.map(|seed| seed.replica.clone()).collect(),
        move_rate: options
            .move_rate_mb
            .map_or(MoveRate::Adaptive, |rate| MoveRate::Fixed(rate.saturating_mul(1_000_000))),
    };
    let volume_uid = uid.map(|uid| uid ^ u128::from(options.backup.copy));
    let assembly =
        Assembly::start(replica_options(&options, budget, volume_uid), limits, identity, rules, cross_cell, machine)
            .await?;
    common.profiles.attach(&assembly.backend);
    let Assembly { replica, gateway, health, home, .. } = assembly.clone();
    let (direct, group, backlog_rows) = (options.keep_direct_days, options.keep_group_days, budget.backlog_rows());
    home.settings.replicate(home::settings::Wanted { direct, group, backlog_rows }, &assembly.workers);

    let capacity = CapacityMonitor::new(&assembly, &resources);
    vital::spawn(capacity.clone().run());
    let api_metrics = ApiMetrics::default();
    let api =
        api.map(|port| port.start(assembly.backend.clone(), assembly.transfers.clone(), &api_metrics)).transpose()?;
    let running = Running {
        gateway,
        health,
        view: Arc::new(replica.clone()),
        replica: Some(replica.clone()),
        transfers: assembly.transfers.clone(),
        scrape: Scrape::new(&assembly, logs.dropped(), common.certificate_validity()).with(api_metrics),
        admin: admin_routes(&options, &assembly, security.admin_token(), key_files, capacity),
    };
    let accepting = common.serve(running)?;
    tracing::info!(replica = %options.replica, client = %options.common.client, "started");

    let mut status = replica.status();
    tokio::select! {
        signal = signals::shutdown_signal() => {
            tracing::info!(signal = signal?, "shutting down");
            accepting.abort();
            if let Some(api) = api {
                api.stop().await;
            }
            if crate::process::stop::is_decommissioned(&replica) {
                spawn(lower_priority_after_drain(assembly.gateway.clone()));
            }
            assembly.stop().await;
            tracing::info!("shutdown complete");
            Ok(())
        }
        failed = status.wait_for(|status| status.fatal.is_some()) => {
            let why = failed.ok().and_then(|status| status.fatal.clone()).unwrap_or_else(|| "the replica has stopped".into());
            // Never retried here. The process's supervisor restarts it from its durable state.
            anyhow::bail!(why)
        }
        why = assembly.fencing.superseded() => anyhow::bail!(why),
        () = vital::panicked() => anyhow::bail!(PANICKED),
    }
}

/// Lowers the priority once the clients have left. All replicas of a retired cell write their final checkpoints and
/// free their memory at once, which can delay other cells on the same machine; at nice 5, three replicas weigh about as
/// much as one. The measured gain is small. The checkpoint cannot be skipped: a replica restarted alone might not know
/// that its cell is retired.
async fn lower_priority_after_drain(gateway: Arc<cell_gateway::Gateway>) {
    gateway.wait_until_empty().await;
    if let Err(error) = process::lower_priority() {
        tracing::warn!(%error, "failed to lower the process priority for shutdown");
    }
}

fn memory_limit() -> Option<u64> {
    process::memory_limit(Path::new(process::CGROUP)).unwrap_or_else(|error| {
        tracing::warn!(%error, "failed to read the memory limit; assuming 1 GiB");
        None
    })
}

fn budget(volume: &FolderVolume) -> Budget {
    let memory_bytes = memory_limit();
    let disk_bytes = volume.space().map(|space| space.size_bytes);
    tracing::info!(memory_bytes, disk_bytes, "sizing buffers from the memory limit and the volume");
    Budget::new(memory_bytes, disk_bytes)
}

fn replica_options(options: &Options, budget: Budget, cluster_uid: Option<u128>) -> cell_raft::Options {
    let identity = (options.common.cluster.clone(), options.cell.clone(), options.incarnation);
    let slots = options.peers.iter().map(|peer| peer.replica.clone()).collect();
    let mut raft = cell_raft::Options::new(identity, options.replica.clone(), slots);
    budget.limit_replica(&mut raft);
    (raft.cluster_uid, raft.pod) = (cluster_uid, crate::process::os::volume::pod_identity());
    raft.recover = options.recover;
    raft.recover_claims.clone_from(&options.recover_claims);
    raft.heartbeat = Duration::from_millis(options.heartbeat_ms);
    raft.election = (raft.heartbeat * HEARTBEATS_PER_ELECTION, raft.heartbeat * HEARTBEATS_PER_ELECTION * 2);
    raft
}

fn admin_routes(
    options: &Options,
    assembly: &Assembly,
    token: &SharedToken,
    key_files: &KeyFiles,
    capacity: Arc<CapacityMonitor>,
) -> Routes {
    let identity = CellIdentity {
        cluster: options.common.cluster.clone(),
        cell: options.cell.clone(),
        incarnation: options.incarnation,
    };
    let admin = ReplicaAdmin::new(identity, options.replica.clone(), assembly).with_key_files(key_files.clone());
    Routes::new(cell_admin::service(admin.with_capacity(capacity), token.clone()))
}

fn pusher(file: &Path) -> anyhow::Result<Pusher> {
    with_push_settings(file, Pusher::new)
}

/// Every error names the file.
fn with_push_settings<T>(file: &Path, make: impl FnOnce(Settings) -> Result<T, SettingsError>) -> anyhow::Result<T> {
    let what = || format!("the push settings {}", file.display());
    let text = input::read_text(file, input::SETTINGS_LEN_MAX).with_context(|| format!("failed to read {}", what()))?;
    let settings =
        serde_json::from_str(&text).map_err(without_value).with_context(|| format!("failed to parse {}", what()))?;
    make(settings).with_context(|| format!("{} are invalid", what()))
}

/// serde quotes a value that it does not expect, and here that may be a key.
fn without_value(error: serde_json::Error) -> anyhow::Error {
    let message = error.to_string();
    match message.rsplit_once(", expected ").filter(|_| message.starts_with("invalid ")) {
        Some((_, expected)) => anyhow::anyhow!("expected {expected}"),
        None => anyhow::anyhow!(message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_in_the_wrong_place_is_not_repeated() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, r#"{"webPush": "hush, expected hush"}"#).unwrap();
        let message = format!("{:#}", check_push(file.path()).unwrap_err());
        assert!(
            message.contains("expected struct") && message.contains("line 1") && !message.contains("hush"),
            "{message}"
        );
    }

    #[test]
    fn clients_never_get_all_open_files() {
        assert_eq!(share_of_clients(50_000, 1 << 20), (50_000, (1 << 20) - 256));
        assert_eq!(share_of_clients(50_000, 20_000), (19_680, 19_744));
        assert_eq!(share_of_clients(50_000, 256), (176, 192));
    }
}
