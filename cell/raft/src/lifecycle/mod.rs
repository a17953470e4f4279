//! A replica's lifecycle: it opens the volume, gets a node ID, has its start confirmed and runs. If the volume cannot
//! be trusted, the replica quarantines it and starts over.

pub(crate) mod boot;
mod clock;
mod compaction;
mod digests;
mod handler;
mod inner;
mod joining;
mod lease;
mod level;
mod maintenance;
mod membership;
mod peers;
mod provenance;
mod report;
mod running;
mod scrub;
mod space;
mod ticks;
mod wipe;

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cell_core::cell::Registered;
use cell_types::{BootCount, Level, NodeId, ReplicaName};
use futures_util::FutureExt;
use tokio::sync::{mpsc, watch};

use crate::fault::{Fault, Faults};
use crate::machine::{Limits, Machine};
use crate::runtime::run_blocking;
use crate::status::{Holdings, Lifecycle, Status};
use crate::volume::{self, CORRUPT_MARKER, DIVERGED_MARKER, Opened, Store, guarded};
use boot::Confirmation;
pub(crate) use inner::Inner;
use joining::Assignment;
pub(crate) use joining::BootstrapRequest;
pub(crate) use running::Running;
use running::Tasks;

/// The disk is considered broken if the volume is quarantined more often than this without the replica becoming a voter
/// in between.
const QUARANTINES_MAX: u32 = 3;

/// How long shutdown waits for the run's tasks before the process exits anyway.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The open volume of one start, with or without a node ID.
pub(crate) struct Storage {
    pub(crate) store: Arc<Store>,
    boot: AtomicU64,
    /// A random ID that distinguishes starts with the same boot counter. If a process exits before its start is
    /// confirmed, the next one reuses the ID.
    pub(crate) start: u64,
    /// The cell's nodes as of the last checkpoint.
    registry: Vec<Registered>,
    /// The cell's holdings as of the last checkpoint, or `None` before bootstrap.
    pub(crate) holdings: Option<Holdings>,
    /// The feature level as of the last checkpoint.
    pub(crate) level: Level,
}

impl Storage {
    pub(crate) fn boot(&self) -> BootCount {
        BootCount::new(self.boot.load(Ordering::Relaxed))
    }
}

/// Why a volume is quarantined.
#[derive(Debug, thiserror::Error)]
enum Reason {
    /// This needs no attention: it also happens when a cell is scaled to fewer replicas.
    #[error("the cell has replaced this replica")]
    Replaced,
    #[error("{0}")]
    Unusable(String),
}

/// How a run ended.
enum RunOutcome {
    Stopped,
    Quarantine(Reason),
    Failed(String),
}

impl RunOutcome {
    fn unusable(why: String) -> Self {
        Self::Quarantine(Reason::Unusable(why))
    }
}

/// Runs until the replica stops or fails.
pub(crate) async fn run(
    inner: Arc<Inner>,
    mut requests: mpsc::Receiver<BootstrapRequest>,
    mut stop: watch::Receiver<bool>,
) {
    let mut quarantines = 0;
    loop {
        // redb may panic when it closes a damaged file. Uncaught, the panic would go unnoticed and the process would
        // appear healthy.
        let outcome = AssertUnwindSafe(run_once(&inner, &mut requests, &mut stop)).catch_unwind().await;
        let mut outcome =
            outcome.unwrap_or_else(|_| RunOutcome::Failed("the replica panicked; see the log for details".to_owned()));
        inner.set_storage(None);
        if let RunOutcome::Quarantine(reason) = &outcome {
            quarantines = if inner.was_voter() { 1 } else { quarantines + 1 };
            outcome = match quarantine_volume(&inner, reason).await {
                Ok(()) if quarantines <= QUARANTINES_MAX => continue,
                Ok(()) => RunOutcome::Failed(format!(
                    "the volume was quarantined {quarantines} times, most recently because {reason}"
                )),
                Err(error) => RunOutcome::Failed(format!("failed to quarantine the volume ({reason}): {error}")),
            };
        }
        let (lifecycle, fatal) = match outcome {
            RunOutcome::Failed(reason) => {
                tracing::error!(%reason, "the replica has stopped");
                (Lifecycle::Failed, Some(reason))
            }
            _ => (Lifecycle::Stopped, None),
        };
        inner.status.send_modify(|status| {
            *status = Status { lifecycle, fatal, messages: inner.notes(), volume: status.volume, ..Status::default() };
        });
        return;
    }
}

async fn quarantine_volume(inner: &Inner, reason: &Reason) -> std::io::Result<()> {
    let volume = inner.seams.volume.clone();
    let name = run_blocking(move || volume::quarantine(&*volume)).await?;
    if matches!(reason, Reason::Replaced) {
        tracing::warn!(%name, %reason, "the volume was quarantined; the replica will rejoin if the cell still needs it");
    } else {
        tracing::error!(%name, %reason, "the volume was quarantined; rebuilding the replica from its peers");
    }
    inner.note(format!("the volume was quarantined as {name}: {reason}"));
    Ok(())
}

async fn run_once(
    inner: &Arc<Inner>,
    requests: &mut mpsc::Receiver<BootstrapRequest>,
    stop: &mut watch::Receiver<bool>,
) -> RunOutcome {
    inner.status.send_modify(|status| (status.lifecycle, status.voter) = (Lifecycle::Starting, false));
    let (storage, state) = match open(inner).await {
        Ok(opened) => opened,
        Err(error) => return handle_volume_error(inner, &error),
    };
    inner.set_storage(Some(storage.clone()));
    inner.status.send_modify(|status| {
        *status = Status {
            volume: Some(storage.store.identity.volume),
            boot: Some(storage.boot()),
            messages: inner.notes(),
            ..Status::default()
        };
    });
    let faults = Faults::new();
    let limits = Limits {
        checkpoint_bytes: inner.options.checkpoint_bytes,
        memory_bytes: inner.options.checkpoint_memory_bytes,
        tail_bytes: inner.options.log_tail_bytes,
        ordinal: inner.options.replica.ordinal().unwrap_or(0),
        level: inner.options.level_supported,
    };
    let machine = Machine::new(state, inner.sink.clone(), faults.clone(), inner.seams.volume.clone(), limits);
    let _machine_guard = inner.share_machine(&machine);
    let mut tasks = Tasks::new(faults.clone());
    let admitted = async {
        let accepted = provenance::verify(inner, &storage, &machine).await?;
        tasks.spawn(accepted.track_pvc(inner.clone(), storage.clone(), faults.clone()));
        get_node(inner, &storage, &machine, requests).await
    };
    let node = tokio::select! {
        _ = stop.wait_for(|stop| *stop) => return RunOutcome::Stopped,
        node = admitted => match node {
            Ok(node) => node,
            Err(outcome) => return outcome,
        },
    };
    let running = match Running::start(inner, &storage, node, machine, faults, &mut tasks).await {
        Ok(running) => running,
        Err(fault) => return handle_fault(inner, fault).await,
    };
    let fault = serve(inner, &storage, &running, tasks, requests, stop).await;
    let is_orderly = fault.is_none();
    // Handles the fault first, because closing a damaged file may hang.
    let outcome = match fault {
        None => RunOutcome::Stopped,
        Some(fault) => handle_fault(inner, fault).await,
    };
    close(inner, &storage, running, is_orderly).await;
    outcome
}

/// Opens the volume and increments its boot counter.
async fn open(inner: &Inner) -> Result<(Arc<Storage>, cell_core::State), volume::Error> {
    let (volume, entropy, options) = (inner.seams.volume.clone(), inner.seams.entropy.clone(), inner.options.clone());
    run_blocking(move || {
        let Opened { store, state } = volume::open(&*volume, &*entropy, &options)?;
        let (boot, start) = store.begin_start(entropy.u64())?;
        let registry = state.registry().to_vec();
        let (store, boot, holdings) = (Arc::new(store), AtomicU64::new(boot.get()), Holdings::of(&state));
        Ok((Arc::new(Storage { store, boot, start, registry, holdings, level: state.level() }), state))
    })
    .await
}

/// Decides how to handle a volume that fails to open.
fn handle_volume_error(inner: &Inner, error: &volume::Error) -> RunOutcome {
    let may_rebuild = matches!(error, volume::Error::Corrupt(_) | volume::Error::Foreign { .. });
    if !may_rebuild {
        let source = std::error::Error::source(error).map(|source| format!(": {source}")).unwrap_or_default();
        return RunOutcome::Failed(format!("{error}{source}"));
    }
    if inner.options.is_alone() {
        return RunOutcome::Failed(format!(
            "{error}. This cell has no other replica to rebuild from, so the volume was left unchanged: restore it \
             from a backup, or empty it to start a new cell without its data"
        ));
    }
    RunOutcome::unusable(error.to_string())
}

/// Returns a confirmed node ID, either stored or newly assigned. A newly assigned ID needs confirmation too: a volume
/// restored from a copy that predates its ID gets the same ID again, but has lost the votes and entries it
/// acknowledged.
async fn get_node(
    inner: &Arc<Inner>,
    storage: &Arc<Storage>,
    machine: &Machine,
    requests: &mut mpsc::Receiver<BootstrapRequest>,
) -> Result<NodeId, RunOutcome> {
    let io = |error: std::io::Error| RunOutcome::Failed(format!("failed to access the volume: {error}"));
    let node = match storage.store.node().map_err(io)? {
        Some(node) => node,
        None => acquire_node_id(inner, storage, requests).await?,
    };
    inner.status.send_modify(|status| {
        status.lifecycle = Lifecycle::Confirming;
        status.node = Some(node);
    });
    let voters = match known_voters(inner, storage, machine).await {
        Ok(voters) => voters,
        Err(error) => {
            return Err(handle_fault(inner, Fault::from_io("failed to read the list of voters", &error)).await);
        }
    };
    // A leader that exited may exit again, so the other voters get the first chance to be elected.
    let delays_start = !inner.options.is_alone() && storage.store.was_leader(node).map_err(io)?;
    let pause = if delays_start { inner.options.election.1 } else { Duration::ZERO };
    let last_log = storage.store.last_log().max(machine.read(|state| state.applied_index()));
    let confirming = boot::confirm(&inner.links, storage, node, (&inner.options, &voters), last_log);
    let mut waiting = pin!(async { tokio::join!(confirming, tokio::time::sleep(pause)) });
    let confirmed = loop {
        tokio::select! {
            biased;
            (confirmed, ()) = &mut waiting => break confirmed,
            // This runs to completion, because a request that is dropped halfway would appear to be refused.
            Some(request) = requests.recv() => joining::handle_bootstrap(request, &inner.options, storage).await.map_err(io)?,
        };
    };
    match confirmed {
        Confirmation::Confirmed => {
            let storage = storage.clone();
            run_blocking(move || storage.store.confirm_start()).await.map_err(io)?;
            Ok(node)
        }
        Confirmation::RolledBack => Err(RunOutcome::unusable(format!(
            "a peer has seen a higher boot counter for node {node}: the volume was rolled back"
        ))),
        Confirmation::ForeignVolume => Err(RunOutcome::unusable(format!(
            "a peer has a different volume registered as node {node}: this volume belongs to a foreign cell"
        ))),
        // The volume is not quarantined: if the others are the foreign ones, this is the only copy.
        Confirmation::Disputed => Err(RunOutcome::Failed(format!(
            "most replicas of the cell have a different volume registered as node {node}: either this volume or theirs \
             belong to another cell with the same name. No data was changed; empty the volumes that do not belong here"
        ))),
    }
}

/// Waits until an empty volume is bootstrapped or has joined.
async fn acquire_node_id(
    inner: &Arc<Inner>,
    storage: &Arc<Storage>,
    requests: &mut mpsc::Receiver<BootstrapRequest>,
) -> Result<NodeId, RunOutcome> {
    inner.status.send_modify(|status| status.lifecycle = Lifecycle::Empty);
    let report = |why: String| {
        inner.status.send_if_modified(|status| {
            let messages: Vec<_> = inner.notes().into_iter().chain([why]).collect();
            let has_changed = status.messages != messages;
            status.messages = messages;
            has_changed
        });
    };
    let (options, entropy) = (&inner.options, &*inner.seams.entropy);
    let assignment = joining::wait_for_node(options, entropy, &inner.links, storage, requests, report).await;
    match assignment.map_err(|error| RunOutcome::Failed(format!("failed to access the volume: {error}")))? {
        Assignment::Node(node) => {
            // The cell has committed this volume, so it has a quorum without the quarantined files.
            let volume = inner.seams.volume.clone();
            match run_blocking(move || volume::reclaim_space(&*volume)).await {
                Ok(0) => {}
                Ok(files) => {
                    tracing::warn!(files, "removed the quarantined files, because the cell's state needs their space")
                }
                Err(error) => tracing::warn!(%error, "failed to remove quarantined files"),
            }
            Ok(node)
        }
        Assignment::Retired => {
            Err(RunOutcome::unusable("the cell retired this volume while it was joining".to_owned()))
        }
    }
}

/// Handles bootstrap requests once the replica has a node ID: a repeated request succeeds, and any other is refused.
/// Returns only when the volume fails.
async fn serve_bootstrap_requests(
    inner: &Inner,
    storage: &Arc<Storage>,
    requests: &mut mpsc::Receiver<BootstrapRequest>,
) -> std::io::Error {
    while let Some(request) = requests.recv().await {
        if let Err(error) = joining::handle_bootstrap(request, &inner.options, storage).await {
            return error;
        }
    }
    std::future::pending().await
}

/// The voting slots, taken from the first available source: the log, the state, the bootstrap record, or all peers. The
/// log comes first because voters of the last checkpoint may have left since, and would never respond.
async fn known_voters(inner: &Inner, storage: &Storage, machine: &Machine) -> std::io::Result<BTreeSet<ReplicaName>> {
    let (applied, stored) = machine.read(|state| state.applied());
    let (store, first) = (storage.store.clone(), applied.map_or(0, |at| at.index + 1));
    let logged = run_blocking(move || guarded(|| store.last_membership(first))).await?;
    let stored = stored.map(|(_, bytes)| crate::codec::decode_membership(&bytes)).transpose()?;
    if let Some(membership) = logged.or(stored) {
        let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id).map(|m| m.replica.clone()));
        return Ok(voters.collect());
    }
    Ok(match storage.store.bootstrap_record()? {
        Some(record) => record.initial_members.into_iter().map(|(replica, _)| replica).collect(),
        None => inner.options.peers.iter().cloned().collect(),
    })
}

/// Takes part in Raft until a fault occurs or a stop is requested. Returns `None` for a stop.
async fn serve(
    inner: &Arc<Inner>,
    storage: &Arc<Storage>,
    running: &Arc<Running>,
    mut tasks: Tasks,
    requests: &mut mpsc::Receiver<BootstrapRequest>,
    stop: &mut watch::Receiver<bool>,
) -> Option<Fault> {
    if let Ok(Some(record)) = storage.store.bootstrap_record()
        && let Err(fault) = running.initialise(&record).await
    {
        return Some(fault);
    }
    inner.set_running(Some(running.clone()));
    tasks.spawn(ticks::run(inner.clone(), storage.clone(), running.clone()));
    tasks.spawn(maintenance::run(inner.clone(), storage.clone(), running.clone()));
    tasks.spawn(digests::run(inner.clone(), running.clone()));
    tasks.spawn(lease::run(inner.clone(), running.clone()));
    tasks.spawn(report::run(inner.clone(), storage.clone(), running.clone()));
    tasks.spawn(space::run(inner.clone(), running.clone()));
    tasks.spawn(compaction::run(inner.clone(), storage.store.clone(), running.clone()));
    tasks.spawn(scrub::run(inner.clone(), storage.clone(), running.clone()));
    let fault = tokio::select! {
        biased;
        fault = running.faults.raised() => Some(fault),
        _ = stop.wait_for(|stop| *stop) => None,
        fault = running.stopped() => Some(fault),
        error = serve_bootstrap_requests(inner, storage, requests) => Some(Fault::from_io("failed to handle a bootstrap request", &error)),
    };
    inner.set_running(None);
    fault
}

/// Shuts Raft down. An orderly shutdown also checkpoints everything that was applied.
async fn close(inner: &Inner, storage: &Arc<Storage>, running: Arc<Running>, is_orderly: bool) {
    let closing = async {
        running.shut_down().await;
        if is_orderly && running.machine.checkpoint().await.is_err() {
            tracing::warn!("the final checkpoint failed; the next start will replay the log");
        }
        let store = storage.store.clone();
        if is_orderly && let Err(error) = run_blocking(move || guarded(|| store.seal())).await {
            tracing::warn!(%error, "failed to record the end of the log; the next start will scan for it");
        }
    };
    if tokio::time::timeout(CLOSE_TIMEOUT, closing).await.is_err() {
        tracing::warn!("timed out waiting for the replica to shut down");
    }
    drop(running);
    inner.set_storage(None);
    // The writer exits when openraft's last handle is dropped, and the file is then closed cleanly.
    let closed = async {
        while Arc::strong_count(&storage.store) > 1 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    if tokio::time::timeout(CLOSE_TIMEOUT, closed).await.is_err() {
        tracing::warn!("the log file is still in use; the next start will repair it");
    }
}

/// Decides the consequence of a fault. Damage is first marked on the volume, so that it is remembered across a power
/// loss.
async fn handle_fault(inner: &Inner, fault: Fault) -> RunOutcome {
    let mark = async |marker: &'static str, reason: &str| {
        let (volume, reason) = (inner.seams.volume.clone(), reason.to_owned());
        let marked = run_blocking(move || volume::write_marker(&*volume, marker, &reason)).await;
        if let Err(error) = marked {
            tracing::error!(%error, "failed to mark the volume as damaged");
        }
    };
    match fault {
        Fault::Corrupt(reason) => {
            mark(CORRUPT_MARKER, &reason).await;
            handle_volume_error(inner, &volume::Error::Corrupt(reason))
        }
        Fault::Diverged(reason) => {
            mark(DIVERGED_MARKER, &reason).await;
            RunOutcome::Failed(reason)
        }
        Fault::Removed => RunOutcome::Quarantine(Reason::Replaced),
        Fault::RolledBack => {
            RunOutcome::unusable("a peer has seen a higher boot counter: the volume was rolled back".to_owned())
        }
        Fault::Storage(reason) => RunOutcome::Failed(reason),
        Fault::Panicked => RunOutcome::Failed(
            "a task of this replica panicked; this is a bug, please report it with this log".to_owned(),
        ),
        Fault::Raft(reason) => RunOutcome::Failed(format!("openraft stopped: {reason}")),
    }
}
