//! A replica's lifecycle: it opens the volume, gets a node ID, has its start confirmed and runs. If the volume cannot
//! be trusted, the replica quarantines it and starts over.

mod answer;
pub(crate) mod boot;
mod clock;
mod compaction;
mod digests;
mod duties;
mod inner;
mod joining;
mod lease;
mod level;
mod membership;
mod peers;
mod provenance;
mod report;
mod room;
mod running;
mod scrub;
mod ticks;
mod wipe;

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cell_core::stored::Registered;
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
pub(crate) use joining::FoundOrder;
use joining::Given;
pub(crate) use running::Running;
use running::Tasks;

/// The disk is considered broken if the volume is quarantined more often than this without the replica becoming a voter
/// in between.
const SET_ASIDE_MAX: u32 = 3;

/// How long shutdown waits for the run's tasks before the process exits anyway.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The open volume of one start, with or without a node ID.
pub(crate) struct Base {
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

impl Base {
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
    Unfit(String),
}

/// How a run ended.
enum End {
    Stopped,
    SetAside(Reason),
    Failed(String),
}

impl End {
    fn unfit(why: String) -> Self {
        Self::SetAside(Reason::Unfit(why))
    }
}

/// Runs until the replica stops or fails.
pub(crate) async fn run(inner: Arc<Inner>, mut orders: mpsc::Receiver<FoundOrder>, mut stop: watch::Receiver<bool>) {
    let mut set_aside = 0;
    loop {
        // redb may panic when it closes a damaged file. Uncaught, the panic would go unnoticed and the process would
        // appear healthy.
        let end = AssertUnwindSafe(run_once(&inner, &mut orders, &mut stop)).catch_unwind().await;
        let mut end = end.unwrap_or_else(|_| End::Failed("the replica panicked; see the log for details".to_owned()));
        inner.set_base(None);
        if let End::SetAside(reason) = &end {
            set_aside = if inner.was_voter() { 1 } else { set_aside + 1 };
            end = match set_aside_volume(&inner, reason).await {
                Ok(()) if set_aside <= SET_ASIDE_MAX => continue,
                Ok(()) => {
                    End::Failed(format!("the volume was quarantined {set_aside} times, most recently because {reason}"))
                }
                Err(error) => End::Failed(format!("failed to quarantine the volume ({reason}): {error}")),
            };
        }
        let (lifecycle, fatal) = match end {
            End::Failed(reason) => {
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

async fn set_aside_volume(inner: &Inner, reason: &Reason) -> std::io::Result<()> {
    let volume = inner.seams.volume.clone();
    let name = run_blocking(move || volume::set_aside(&*volume)).await?;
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
    orders: &mut mpsc::Receiver<FoundOrder>,
    stop: &mut watch::Receiver<bool>,
) -> End {
    inner.status.send_modify(|status| (status.lifecycle, status.voter) = (Lifecycle::Starting, false));
    let (base, state) = match open(inner).await {
        Ok(opened) => opened,
        Err(error) => return verdict(inner, &error),
    };
    inner.set_base(Some(base.clone()));
    inner.status.send_modify(|status| {
        *status = Status {
            volume: Some(base.store.identity.volume),
            boot: Some(base.boot()),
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
    let _lent = inner.lend_machine(&machine);
    let mut tasks = Tasks::new(faults.clone());
    let admitted = async {
        let accepted = provenance::settle(inner, &base, &machine).await?;
        tasks.spawn(accepted.follow(inner.clone(), base.clone(), faults.clone()));
        get_node(inner, &base, &machine, orders).await
    };
    let node = tokio::select! {
        _ = stop.wait_for(|stop| *stop) => return End::Stopped,
        node = admitted => match node {
            Ok(node) => node,
            Err(end) => return end,
        },
    };
    let running = match Running::start(inner, &base, node, machine, faults, &mut tasks).await {
        Ok(running) => running,
        Err(fault) => return ended(inner, fault).await,
    };
    let fault = serve(inner, &base, &running, tasks, orders, stop).await;
    let is_orderly = fault.is_none();
    // Handles the fault first, because closing a damaged file may hang.
    let end = match fault {
        None => End::Stopped,
        Some(fault) => ended(inner, fault).await,
    };
    close(inner, &base, running, is_orderly).await;
    end
}

/// Opens the volume and increments its boot counter.
async fn open(inner: &Inner) -> Result<(Arc<Base>, cell_core::State), volume::Error> {
    let (volume, entropy, options) = (inner.seams.volume.clone(), inner.seams.entropy.clone(), inner.options.clone());
    run_blocking(move || {
        let Opened { store, state } = volume::open(&*volume, &*entropy, &options)?;
        let (boot, start) = store.begin_start(entropy.u64())?;
        let registry = state.registry().to_vec();
        let (store, boot, holdings) = (Arc::new(store), AtomicU64::new(boot.get()), Holdings::of(&state));
        Ok((Arc::new(Base { store, boot, start, registry, holdings, level: state.level() }), state))
    })
    .await
}

/// Decides how to handle a volume that fails to open.
fn verdict(inner: &Inner, error: &volume::Error) -> End {
    let may_rebuild = matches!(error, volume::Error::Corrupt(_) | volume::Error::Foreign { .. });
    if !may_rebuild {
        let source = std::error::Error::source(error).map(|source| format!(": {source}")).unwrap_or_default();
        return End::Failed(format!("{error}{source}"));
    }
    if inner.options.is_alone() {
        return End::Failed(format!(
            "{error}. This cell has no other replica to rebuild from, so the volume was left unchanged: restore it \
             from a backup, or empty it to start a new cell without its data"
        ));
    }
    End::unfit(error.to_string())
}

/// Returns a confirmed node ID, either stored or newly assigned. A newly assigned ID needs confirmation too: a volume
/// restored from a copy that predates its ID gets the same ID again, but has lost the votes and entries it
/// acknowledged.
async fn get_node(
    inner: &Arc<Inner>,
    base: &Arc<Base>,
    machine: &Machine,
    orders: &mut mpsc::Receiver<FoundOrder>,
) -> Result<NodeId, End> {
    let io = |error: std::io::Error| End::Failed(format!("failed to access the volume: {error}"));
    let node = match base.store.node().map_err(io)? {
        Some(node) => node,
        None => be_given_a_node(inner, base, orders).await?,
    };
    inner.status.send_modify(|status| {
        status.lifecycle = Lifecycle::Confirming;
        status.node = Some(node);
    });
    let voters = match known_voters(inner, base, machine).await {
        Ok(voters) => voters,
        Err(error) => return Err(ended(inner, Fault::of_io("failed to read the list of voters", &error)).await),
    };
    // A leader that exited may exit again, so the other voters get the first chance to be elected.
    let gives_way = !inner.options.is_alone() && base.store.was_leader(node).map_err(io)?;
    let pause = if gives_way { inner.options.election.1 } else { Duration::ZERO };
    let last_log = base.store.last_log().max(machine.read(|state| state.applied_index()));
    let confirming = boot::confirm(&inner.links, base, node, (&inner.options, &voters), last_log);
    let mut waiting = pin!(async { tokio::join!(confirming, tokio::time::sleep(pause)) });
    let confirmed = loop {
        tokio::select! {
            biased;
            (confirmed, ()) = &mut waiting => break confirmed,
            // This runs to completion, because a request that is dropped halfway would appear to be refused.
            Some(order) = orders.recv() => joining::obey(order, &inner.options, base).await.map_err(io)?,
        };
    };
    match confirmed {
        Confirmation::Confirmed => {
            let base = base.clone();
            run_blocking(move || base.store.confirm_start()).await.map_err(io)?;
            Ok(node)
        }
        Confirmation::RolledBack => Err(End::unfit(format!(
            "a peer has seen a higher boot counter for node {node}: the volume was rolled back"
        ))),
        Confirmation::Stranger => Err(End::unfit(format!(
            "a peer has a different volume registered as node {node}: this volume belongs to a foreign cell"
        ))),
        // The volume is not quarantined: if the others are the foreign ones, this is the only copy.
        Confirmation::Disowned => Err(End::Failed(format!(
            "most replicas of the cell have a different volume registered as node {node}: either this volume or theirs \
             belong to another cell with the same name. No data was changed; empty the volumes that do not belong here"
        ))),
    }
}

/// Waits until an empty volume is bootstrapped or has joined.
async fn be_given_a_node(
    inner: &Arc<Inner>,
    base: &Arc<Base>,
    orders: &mut mpsc::Receiver<FoundOrder>,
) -> Result<NodeId, End> {
    inner.status.send_modify(|status| status.lifecycle = Lifecycle::Empty);
    let say = |why: String| {
        inner.status.send_if_modified(|status| {
            let messages: Vec<_> = inner.notes().into_iter().chain([why]).collect();
            let is_news = status.messages != messages;
            status.messages = messages;
            is_news
        });
    };
    let (options, entropy) = (&inner.options, &*inner.seams.entropy);
    let given = joining::wait_for_node(options, entropy, &inner.links, base, orders, say).await;
    match given.map_err(|error| End::Failed(format!("failed to access the volume: {error}")))? {
        Given::Node(node) => {
            // The cell has committed this volume, so it has a quorum without the quarantined files.
            let volume = inner.seams.volume.clone();
            match run_blocking(move || volume::make_room(&*volume)).await {
                Ok(0) => {}
                Ok(files) => {
                    tracing::warn!(files, "removed the quarantined files, because the cell's state needs their space")
                }
                Err(error) => tracing::warn!(%error, "failed to remove quarantined files"),
            }
            Ok(node)
        }
        Given::Retired => Err(End::unfit("the cell retired this volume while it was joining".to_owned())),
    }
}

/// Handles bootstrap requests once the replica has a node ID: a repeated request succeeds, and any other is refused.
/// Returns only when the volume fails.
async fn answer_orders(inner: &Inner, base: &Arc<Base>, orders: &mut mpsc::Receiver<FoundOrder>) -> std::io::Error {
    while let Some(order) = orders.recv().await {
        if let Err(error) = joining::obey(order, &inner.options, base).await {
            return error;
        }
    }
    std::future::pending().await
}

/// The voting slots, taken from the first available source: the log, the state, the bootstrap record, or all peers. The
/// log comes first because voters of the last checkpoint may have left since, and would never respond.
async fn known_voters(inner: &Inner, base: &Base, machine: &Machine) -> std::io::Result<BTreeSet<ReplicaName>> {
    let (applied, stored) = machine.read(|state| state.applied());
    let (store, first) = (base.store.clone(), applied.map_or(0, |at| at.index + 1));
    let logged = run_blocking(move || guarded(|| store.last_membership(first))).await?;
    let stored = stored.map(|(_, bytes)| crate::codec::decode_membership(&bytes)).transpose()?;
    if let Some(membership) = logged.or(stored) {
        let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id).map(|m| m.replica.clone()));
        return Ok(voters.collect());
    }
    Ok(match base.store.founding()? {
        Some(record) => record.founders.into_iter().map(|(replica, _)| replica).collect(),
        None => inner.options.peers.iter().cloned().collect(),
    })
}

/// Takes part in Raft until a fault occurs or a stop is requested. Returns `None` for a stop.
async fn serve(
    inner: &Arc<Inner>,
    base: &Arc<Base>,
    running: &Arc<Running>,
    mut tasks: Tasks,
    orders: &mut mpsc::Receiver<FoundOrder>,
    stop: &mut watch::Receiver<bool>,
) -> Option<Fault> {
    if let Ok(Some(record)) = base.store.founding()
        && let Err(fault) = running.initialise(&record).await
    {
        return Some(fault);
    }
    inner.set_running(Some(running.clone()));
    tasks.spawn(ticks::run(inner.clone(), base.clone(), running.clone()));
    tasks.spawn(duties::run(inner.clone(), base.clone(), running.clone()));
    tasks.spawn(digests::run(inner.clone(), running.clone()));
    tasks.spawn(lease::run(inner.clone(), running.clone()));
    tasks.spawn(report::run(inner.clone(), base.clone(), running.clone()));
    tasks.spawn(room::run(inner.clone(), running.clone()));
    tasks.spawn(compaction::run(inner.clone(), base.store.clone(), running.clone()));
    tasks.spawn(scrub::run(inner.clone(), base.clone(), running.clone()));
    let fault = tokio::select! {
        biased;
        fault = running.faults.raised() => Some(fault),
        _ = stop.wait_for(|stop| *stop) => None,
        fault = running.stopped() => Some(fault),
        error = answer_orders(inner, base, orders) => Some(Fault::of_io("failed to handle a bootstrap request", &error)),
    };
    inner.set_running(None);
    fault
}

/// Shuts Raft down. An orderly shutdown also checkpoints everything that was applied.
async fn close(inner: &Inner, base: &Arc<Base>, running: Arc<Running>, is_orderly: bool) {
    let closing = async {
        running.shut_down().await;
        if is_orderly && running.machine.checkpoint().await.is_err() {
            tracing::warn!("the final checkpoint failed; the next start will replay the log");
        }
        let store = base.store.clone();
        if is_orderly && let Err(error) = run_blocking(move || guarded(|| store.seal())).await {
            tracing::warn!(%error, "failed to record the end of the log; the next start will scan for it");
        }
    };
    if tokio::time::timeout(CLOSE_TIMEOUT, closing).await.is_err() {
        tracing::warn!("timed out waiting for the replica to shut down");
    }
    drop(running);
    inner.set_base(None);
    // The writer exits when openraft's last handle is dropped, and the file is then closed cleanly.
    let closed = async {
        while Arc::strong_count(&base.store) > 1 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    if tokio::time::timeout(CLOSE_TIMEOUT, closed).await.is_err() {
        tracing::warn!("the log file is still in use; the next start will repair it");
    }
}

/// Decides the consequence of a fault. Damage is first marked on the volume, so that it is remembered across a power
/// loss.
async fn ended(inner: &Inner, fault: Fault) -> End {
    let mark = async |marker: &'static str, reason: &str| {
        let (volume, reason) = (inner.seams.volume.clone(), reason.to_owned());
        let marked = run_blocking(move || volume::mark(&*volume, marker, &reason)).await;
        if let Err(error) = marked {
            tracing::error!(%error, "failed to mark the volume as damaged");
        }
    };
    match fault {
        Fault::Corrupt(reason) => {
            mark(CORRUPT_MARKER, &reason).await;
            verdict(inner, &volume::Error::Corrupt(reason))
        }
        Fault::Diverged(reason) => {
            mark(DIVERGED_MARKER, &reason).await;
            End::Failed(reason)
        }
        Fault::Removed => End::SetAside(Reason::Replaced),
        Fault::RolledBack => End::unfit("a peer has seen a higher boot counter: the volume was rolled back".to_owned()),
        Fault::Storage(reason) => End::Failed(reason),
        Fault::Panicked => {
            End::Failed("a task of this replica panicked; this is a bug, please report it with this log".to_owned())
        }
        Fault::Raft(reason) => End::Failed(format!("openraft stopped: {reason}")),
    }
}
