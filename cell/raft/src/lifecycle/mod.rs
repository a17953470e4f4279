//! A replica's life: open the volume, get a node id, have the start confirmed, run; set the volume aside and begin
//! again where it cannot be trusted.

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

/// A volume that is set aside this often without the replica becoming a voter in between is a broken disk.
const SET_ASIDE_MAX: u32 = 3;

/// How long the end of a run waits for what it started; then the process exits all the same.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// What a start of the process has of its volume, with or without a node id.
pub(crate) struct Base {
    pub(crate) store: Arc<Store>,
    boot: AtomicU64,
    /// Random: tells this start from another one of the same count. A start that was not confirmed before its process
    /// ended goes on under this name.
    pub(crate) start: u64,
    /// The cell's nodes as of the last checkpoint.
    registry: Vec<Registered>,
    /// Likewise; none before the founding.
    pub(crate) holdings: Option<Holdings>,
    /// Likewise.
    pub(crate) level: Level,
}

impl Base {
    pub(crate) fn boot(&self) -> BootCount {
        BootCount::new(self.boot.load(Ordering::Relaxed))
    }
}

/// Why a volume is set aside.
#[derive(Debug, thiserror::Error)]
enum Reason {
    /// Nobody need look at that: a cell that is to have fewer replicas gives it, too.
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
        // redb may panic when it closes a damaged file. Else nobody would hear of it, and the process would seem alive.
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
    // First: closing a damaged file may not return.
    let end = match fault {
        None => End::Stopped,
        Some(fault) => ended(inner, fault).await,
    };
    close(inner, &base, running, is_orderly).await;
    end
}

/// Opens the volume and counts the start.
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

/// What to do about a volume that does not open.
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

/// A node id that may be used: stored or just given, and confirmed. Also a given one: a volume that was put back from a
/// copy of before it had its id is given the same one again, and has forgotten what it promised with it.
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
    // A leader that has ended may do so again: the others have the first chance.
    let gives_way = !inner.options.is_alone() && base.store.was_leader(node).map_err(io)?;
    let pause = if gives_way { inner.options.election.1 } else { Duration::ZERO };
    let last_log = base.store.last_log().max(machine.read(|state| state.applied_index()));
    let confirming = boot::confirm(&inner.links, base, node, (&inner.options, &voters), last_log);
    let mut waiting = pin!(async { tokio::join!(confirming, tokio::time::sleep(pause)) });
    let confirmed = loop {
        tokio::select! {
            biased;
            (confirmed, ()) = &mut waiting => break confirmed,
            // To its end: one that is dropped half-way would be taken for refused.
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
        // Not set aside: if it is the others who are foreign, this is the only copy.
        Confirmation::Disowned => Err(End::Failed(format!(
            "most replicas of the cell have a different volume registered as node {node}: either this volume or theirs \
             belong to another cell with the same name. No data was changed; empty the volumes that do not belong here"
        ))),
    }
}

/// Waits on an empty volume until it is founded or has joined.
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

/// Orders to a replica that has its node id already: a repeated one is confirmed, any other is refused. Returns only when the
/// volume fails.
async fn answer_orders(inner: &Inner, base: &Arc<Base>, orders: &mut mpsc::Receiver<FoundOrder>) -> std::io::Error {
    while let Some(order) = orders.recv().await {
        if let Err(error) = joining::obey(order, &inner.options, base).await {
            return error;
        }
    }
    std::future::pending().await
}

/// The slots that vote, as far as this volume knows: by its log, else by its state, else by its founding, else all peers. Those of
/// the last checkpoint may have left since, and would be waited for in vain.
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

/// Takes part until a fault or an order to stop; `None` for the latter.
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

/// Ends Raft; after an order to stop everything applied is written first.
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
    // The writer ends when openraft's last handle is gone; then the file is closed cleanly.
    let closed = async {
        while Arc::strong_count(&base.store) > 1 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    if tokio::time::timeout(CLOSE_TIMEOUT, closed).await.is_err() {
        tracing::warn!("the log file is still in use; the next start will repair it");
    }
}

/// What follows from a fault. Damage is noted on the volume first, so that a power loss does not forget it.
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
