//! The dispatcher's tasks: one queue and a few workers for each cell that has a backlog.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::cold::{Need, faulted};
use cell_core::record::{AckDeliveries, ApplyDeliveries, DeliveryAck};
use cell_core::{BacklogKey, BacklogReader, Command, PendingDelivery, State};
use cell_raft::Role;
use cell_raft::runtime::spawn;
use cell_types::Backoff;
use cell_types::planted::{Planted, is_planted};
use cell_types::{CellName, KeyRange, PlacementKey};
use tokio::sync::{Notify, watch};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use super::batch::Batch;
use super::byte_budget::ByteBudget;
use super::heads::PendingHeads;
use super::queue::{Lane, RECORDS_MAX, WORKERS};
use super::target::Target;
use crate::cluster::calls::{Caller, CellClient, ClientPool, CommandResult};
use crate::common::vital;
use crate::common::workers::{Worker, Workers};
use crate::durability::cold::Cold;

/// The pause before a delivery fetches its sealed events again.
const FETCH_RETRY_PAUSE: std::time::Duration = std::time::Duration::from_secs(5);

/// Keys per command while a cell does not respond. Packing all of them would delay `apply` needlessly for as long as
/// the cell is down.
const PROBE_RECORDS: usize = 4;

/// Keys that are read under one lock, for which `apply` waits. Each may need a row from disk.
const RECORDS_PER_READ: usize = 64;

/// The bounds of the backoff between attempts while a cell accepts nothing.
const RETRY: Backoff = Backoff { first: Duration::from_millis(10), max: Duration::from_secs(1) };

/// Keys that are routed under one lock, in less than a millisecond.
pub(super) const KEYS_PER_LOCK: usize = 250;

/// The most moved ranges that wait to be processed. More count as a move of the whole key space.
const MOVED_MAX: usize = 1_024;

/// The workers for a cell exit after this long without a backlog.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// Every replica has a dispatcher, but only the leader's is active.
pub(crate) struct Dispatcher {
    pub(super) caller: Caller,
    cold: Arc<Cold>,
    /// New keys that have not been routed yet.
    unrouted: Mutex<Vec<BacklogKey>>,
    has_unrouted: Notify,
    targets: Mutex<BTreeMap<CellName, Arc<Target>>>,
    unroutable: Mutex<Option<Unroutable>>,
    moved: Mutex<Vec<KeyRange>>,
    clients: ClientPool,
    pub(super) heads: PendingHeads,
}

/// The keys for users whose home cell is unknown, by the user's slice, and since when there have been any. This happens
/// if the process started while that cell was down.
type Unroutable = (Instant, BTreeMap<u16, BTreeSet<BacklogKey>>);

/// The backlog for one cell.
pub(crate) struct Backlog {
    /// `None` for users whose home cell is unknown.
    pub(crate) cell: Option<CellName>,
    /// Keys that are waiting or in flight.
    pub(crate) waiting: usize,
    /// How long the cell has accepted nothing.
    pub(crate) stalled: Duration,
}

/// How much of one command a cell accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Accepted {
    Some,
    /// The cell responded, but accepted nothing.
    Nothing,
    NoResponse,
}

impl Dispatcher {
    /// `changes` signals changes of the cell's ranges, among other things.
    pub(crate) fn start(
        caller: Caller,
        cold: Arc<Cold>,
        changes: watch::Receiver<u64>,
        workers: &Workers,
    ) -> Arc<Self> {
        let (unrouted, has_unrouted, targets) = (Mutex::default(), Notify::new(), Mutex::default());
        let (unroutable, moved, clients, heads) = Default::default();
        let dispatcher =
            Arc::new(Self { caller, cold, unrouted, has_unrouted, targets, unroutable, moved, clients, heads });
        let weak = Arc::downgrade(&dispatcher);
        dispatcher.caller.descriptors.listen(move |moved| {
            if let Some(dispatcher) = weak.upgrade() {
                dispatcher.record_moved(moved);
            }
        });
        vital::spawn(dispatcher.clone().route_keys());
        vital::spawn(dispatcher.clone().announce_heads());
        let rescan =
            Worker::for_term("delivery", &(dispatcher.clone(), changes), |(own, changes), _| own.rescan(changes));
        workers.add(rescan.cleaned_up_by(&dispatcher, |dispatcher| dispatcher.clear_all()));
        dispatcher
    }

    /// Submits a backlog key. It is called for every applied entry, on every replica, and never blocks.
    pub(crate) fn submit(&self, key: BacklogKey) {
        if self.is_leader() {
            self.unrouted().push(key);
            self.has_unrouted.notify_one();
        }
    }

    pub(crate) fn backlogs(&self) -> Vec<Backlog> {
        let backlog = |(cell, target): (&CellName, &Arc<Target>)| {
            let queue = target.queue();
            let stalled = queue.stalled_since().map_or(Duration::ZERO, |since| since.elapsed());
            Backlog { cell: Some(cell.clone()), waiting: queue.len(), stalled }
        };
        let mut backlogs: Vec<_> = self.targets().iter().map(backlog).collect();
        if let Some((since, by_slice)) = &*self.unroutable() {
            backlogs.push(Backlog {
                cell: None,
                waiting: by_slice.values().map(BTreeSet::len).sum(),
                stalled: since.elapsed(),
            });
        }
        backlogs
    }

    pub(super) fn is_leader(&self) -> bool {
        self.caller.replica.status().borrow().role == Role::Leader && !self.caller.is_halted()
    }

    fn unrouted(&self) -> MutexGuard<'_, Vec<BacklogKey>> {
        self.unrouted.lock().expect("no panic happens under this lock")
    }

    fn targets(&self) -> MutexGuard<'_, BTreeMap<CellName, Arc<Target>>> {
        self.targets.lock().expect("no panic happens under this lock")
    }

    fn unroutable(&self) -> MutexGuard<'_, Option<Unroutable>> {
        self.unroutable.lock().expect("no panic happens under this lock")
    }

    /// Deliveries, forwarded acks and queries about blocks share one connection to each cell.
    pub(super) fn client(&self, cell: CellName) -> CellClient {
        self.clients.client(&self.caller, cell)
    }

    fn moved(&self) -> MutexGuard<'_, Vec<KeyRange>> {
        self.moved.lock().expect("no panic happens under this lock")
    }

    fn record_moved(&self, ranges: &[KeyRange]) {
        let mut moved = self.moved();
        moved.extend(ranges);
        if moved.len() > MOVED_MAX {
            *moved = vec![KeyRange::ALL];
        }
    }

    /// The ranges whose owner has changed since the last call.
    pub(super) fn take_moved(&self) -> Vec<KeyRange> {
        std::mem::take(&mut *self.moved())
    }

    /// The queues that may have keys for recipients in these ranges, and the unroutable keys for such recipients. It
    /// holds the routing lock, so it sees every key that was routed with an earlier directory.
    pub(super) fn take_routed_to(&self, recipients: &[KeyRange]) -> (Vec<Arc<Target>>, Vec<BacklogKey>) {
        let (targets, mut unroutable_keys) = (self.targets(), Vec::new());
        let slices = || recipients.iter().map(|range| range.start().slice()..=range.last().slice());
        if let Some((_, by_slice)) = &mut *self.unroutable() {
            slices().for_each(|slices| {
                unroutable_keys.extend(by_slice.extract_if(slices, |_, _| true).flat_map(|(_, keys)| keys))
            });
        }
        let is_affected = |target: &&Arc<Target>| slices().any(|slices| target.slices().range(slices).next().is_some());
        (targets.values().filter(is_affected).cloned().collect(), unroutable_keys)
    }

    pub(super) fn clear_unroutable_if_empty(&self) {
        self.unroutable().take_if(|(_, by_slice)| by_slice.is_empty());
    }

    pub(super) fn clear_all(&self) {
        self.targets().values().for_each(|target| target.queue().clear());
        *self.unroutable() = None;
    }

    /// Puts each key into the queue of its recipient's home cell.
    async fn route_keys(self: Arc<Self>) {
        loop {
            self.has_unrouted.notified().await;
            let keys = std::mem::take(&mut *self.unrouted());
            keys.chunks(KEYS_PER_LOCK).for_each(|keys| self.queue_due(keys));
        }
    }

    /// Queues those of the keys that have a backlog, by their recipients' current home cells. It does nothing unless
    /// this replica is the leader.
    pub(super) fn queue_due(self: &Arc<Self>, keys: &[BacklogKey]) {
        if !self.is_leader() {
            return;
        }
        keys.iter().filter_map(BacklogKey::group).for_each(|group| self.heads.insert(group));
        let homes = |state: &State| keys.iter().map(|key| state.backlog_recipient(key)).collect::<Result<Vec<_>, _>>();
        for (key, home) in keys.iter().zip(self.caller.replica.query(homes).unwrap_or_default()) {
            if let Some(home) = home {
                self.queue(key.clone(), home);
            }
        }
    }

    fn queue(self: &Arc<Self>, key: BacklogKey, home: PlacementKey) {
        let mut targets = self.targets();
        let Some(cell) = self.caller.descriptors.owner(home) else { return self.add_unroutable(key, home) };
        let target = targets.entry(cell.clone()).or_insert_with(|| {
            let target = Arc::new(Target::default());
            for _ in 0..WORKERS {
                vital::spawn(self.clone().run_worker(cell.clone(), target.clone()));
            }
            vital::spawn(self.clone().retry_refused(cell.clone(), target.clone()));
            target
        });
        target.slices().insert(home.slice());
        target.push(key);
    }

    /// The key is routed again when its recipient's range has a known owner.
    fn add_unroutable(&self, key: BacklogKey, home: PlacementKey) {
        let mut unroutable = self.unroutable();
        if self.is_leader() {
            let (_, by_slice) = unroutable.get_or_insert_with(|| (Instant::now(), BTreeMap::new()));
            by_slice.entry(home.slice()).or_default().insert(key);
        }
    }

    async fn run_worker(self: Arc<Self>, cell: CellName, target: Arc<Target>) {
        let mut client = self.client(cell.clone());
        let (mut pause, mut records_max) = (RETRY.first, RECORDS_MAX);
        loop {
            let keys = target.queue().take(records_max);
            if keys.is_empty() {
                let is_idle = timeout(IDLE_MAX, target.has_more.notified()).await.is_err();
                if is_idle && self.remove_if_empty(&cell, &target) {
                    return;
                }
                continue;
            }
            let outcome = self.attempt(&mut client, (&cell, &target), keys, Lane::Fresh).await;
            target.queue().finish_command();
            match outcome {
                None => yield_now().await,
                Some(Accepted::Some | Accepted::Nothing) => (pause, records_max) = (RETRY.first, RECORDS_MAX),
                Some(Accepted::NoResponse) => {
                    sleep(pause).await;
                    (pause, records_max) = (RETRY.after(pause), PROBE_RECORDS);
                }
            }
        }
    }

    /// Adds a worker under overload. A delivery queues in both cells and a send in only one, so the regular workers
    /// alone would deliver less than the cell acknowledges.
    fn scale_up(self: &Arc<Self>, cell: &CellName, target: &Arc<Target>) {
        if target.queue().try_add_worker() {
            vital::spawn(self.clone().run_extra_worker(cell.clone(), target.clone()));
        }
    }

    /// An extra worker, which runs for as long as commands are full and the other cell accepts them.
    async fn run_extra_worker(self: Arc<Self>, cell: CellName, target: Arc<Target>) {
        let mut client = self.client(cell.clone());
        tracing::debug!(%cell, "started an extra cross-cell delivery worker");
        loop {
            let keys = target.queue().take_if_behind();
            if keys.is_empty() {
                break;
            }
            let outcome = self.attempt(&mut client, (&cell, &target), keys, Lane::Fresh).await;
            target.queue().finish_command();
            if outcome != Some(Accepted::Some) {
                break;
            }
        }
        target.queue().remove_worker();
        tracing::debug!(%cell, "stopped an extra cross-cell delivery worker");
        // Keys that arrived meanwhile may have been waiting for this command to complete.
        target.wake_worker();
    }

    /// Retries the keys that a responsive cell has refused. That can last as long as a range stays frozen for a third
    /// cell that is down. It exits after the other workers.
    async fn retry_refused(self: Arc<Self>, cell: CellName, target: Arc<Target>) {
        let mut client = self.client(cell.clone());
        while self.is_current(&cell, &target) {
            if timeout(IDLE_MAX, target.has_refused.notified()).await.is_err() {
                continue;
            }
            let mut pause = RETRY.first;
            loop {
                sleep(pause).await;
                let keys = target.queue().take_refused(RECORDS_MAX);
                if keys.is_empty() {
                    break;
                }
                pause = match self.attempt(&mut client, (&cell, &target), keys, Lane::Refused).await {
                    None | Some(Accepted::Some) => RETRY.first,
                    // Backs off slowly: most refusals are due to a cutover, and only the next attempt detects its end.
                    Some(Accepted::Nothing | Accepted::NoResponse) => (pause + pause / 4).min(RETRY.max),
                };
                target.wake_worker();
            }
        }
    }

    /// Holds the routing lock, so that no key is added concurrently.
    fn remove_if_empty(&self, cell: &CellName, target: &Arc<Target>) -> bool {
        let mut targets = self.targets();
        let is_empty = target.queue().len() == 0;
        if is_empty && targets.get(cell).is_some_and(|current| Arc::ptr_eq(current, target)) {
            targets.remove(cell);
        }
        is_empty
    }

    fn is_current(&self, cell: &CellName, target: &Arc<Target>) -> bool {
        self.targets().get(cell).is_some_and(|current| Arc::ptr_eq(current, target))
    }

    /// Sends one command for these keys, and requeues each key that still has a backlog. Returns `None` if there was
    /// nothing left to send.
    async fn attempt(
        self: &Arc<Self>,
        client: &mut CellClient,
        (cell, target): (&CellName, &Arc<Target>),
        keys: Vec<BacklogKey>,
        lane: Lane,
    ) -> Option<Accepted> {
        let (keys, take) = self.build_batch(cell, target, keys, lane).into_parts();
        // More keys may be waiting than fit into one command.
        target.wake_worker();
        self.scale_up(cell, target);
        if keys.is_empty() {
            return None;
        }
        let receipts = self.send(client, &keys, take).await;
        let outcome = match &receipts {
            None => Accepted::NoResponse,
            Some(receipts) if receipts.iter().any(is_accepted) => Accepted::Some,
            Some(_) => Accepted::Nothing,
        };
        target.queue().record_outcome(outcome == Accepted::Some, Instant::now());
        match receipts {
            // The pause before the next attempt begins when the keys are back in their lane.
            Some(receipts) if lane == Lane::Refused => self.clone().settle(target.clone(), keys, receipts, lane).await,
            Some(receipts) => drop(spawn(self.clone().settle(target.clone(), keys, receipts, lane))),
            None => self.release(target, &keys),
        }
        Some(outcome)
    }

    /// Logs what the other cell has accepted. That only collects garbage, so it waits for an entry to share, and the next command does
    /// not wait for it. The keys stay in flight meanwhile.
    async fn settle(
        self: Arc<Self>,
        target: Arc<Target>,
        keys: Vec<BacklogKey>,
        receipts: Vec<DeliveryAck>,
        lane: Lane,
    ) {
        let position = |(key, receipt): (&BacklogKey, &DeliveryAck)| match receipt {
            DeliveryAck::Upto(upto) => Some((key.clone(), *upto)),
            DeliveryAck::NotOwner => None,
        };
        let acked: Vec<_> = keys.iter().zip(&receipts).filter_map(position).collect();
        if !acked.is_empty() {
            // The outcome can be ignored: the next read of these keys shows whether they were settled.
            drop(self.caller.replica.propose(Command::AckDeliveries(AckDeliveries { acked })).await);
        }
        let mut receipts = receipts.iter();
        let (accepted, refused): (Vec<_>, Vec<_>) =
            keys.into_iter().partition(|_| receipts.next().is_some_and(is_accepted));
        if !refused.is_empty() {
            refused.into_iter().for_each(|key| target.queue().refuse(key, lane));
            target.has_refused.notify_one();
        }
        self.release(&target, &accepted);
    }

    /// Queues each key again if it still has a backlog.
    fn release(self: &Arc<Self>, target: &Target, keys: &[BacklogKey]) {
        keys.iter().for_each(|key| target.queue().release(key.clone(), false));
        self.queue_due(keys);
        target.wake_worker();
    }

    /// For a delivery of sealed events, which waits without delaying the others.
    fn release_when_fetched(self: &Arc<Self>, cell: &CellName, key: BacklogKey, need: Need) {
        let (dispatcher, target) =
            (self.clone(), self.targets.lock().expect("no panic happens under this lock").get(cell).cloned());
        spawn(async move {
            if let Err(error) = dispatcher.cold.fetch(need).await {
                tracing::debug!(%error, "failed to fetch sealed events for a delivery; will retry");
                tokio::time::sleep(FETCH_RETRY_PAUSE).await;
            }
            match target {
                Some(target) => dispatcher.release(&target, &[key]),
                None => dispatcher.submit(key),
            }
        });
    }

    /// Builds the command for these keys, which is empty if all were settled meanwhile. Keys for users who have moved
    /// are put into their new cell's queue, because [`Self::rescan`] may take seconds to reach them.
    fn build_batch(self: &Arc<Self>, cell: &CellName, target: &Target, keys: Vec<BacklogKey>, lane: Lane) -> Batch {
        let mut batch = Batch::default();
        let mut budget = ByteBudget::new(keys.len());
        let mut results = Vec::with_capacity(keys.len());
        for keys in keys.chunks(RECORDS_PER_READ) {
            let outcome_of_read = self.caller.replica.query(|state| {
                let mut reads = BacklogReader::default();
                for key in keys {
                    // Keys that do not fit are left for the next command.
                    let Some(bytes_max) = budget.for_record(|| key.is_direct_outbox()) else {
                        results.push(Err(None));
                        continue;
                    };
                    let due = faulted(state.pending_delivery(key, bytes_max, &mut reads))?;
                    budget.take(due.iter().flatten().map(PendingDelivery::weight).sum());
                    if reads.has_read_enough() {
                        budget.close();
                    }
                    results.push(due.map_err(Some));
                }
                Ok(())
            });
            if outcome_of_read.is_none() {
                break;
            }
        }
        let (mut results, mut overflow) = (results.into_iter(), Vec::new());
        for key in keys {
            match results.next() {
                Some(Ok(Some(due))) if self.caller.descriptors.owns(cell, due.destination()) => batch.add(key, due),
                Some(Ok(Some(due))) => {
                    target.queue().release(key.clone(), false);
                    self.queue(key, due.destination());
                }
                Some(Ok(None)) | None => target.queue().release(key, false),
                Some(Err(None)) => overflow.push(key),
                Some(Err(Some(need))) => self.release_when_fetched(cell, key, need),
            }
        }
        target.queue().requeue_front(overflow, lane);
        batch
    }

    /// The cell's receipt for each key, if it responds.
    async fn send(
        &self,
        client: &mut CellClient,
        keys: &[BacklogKey],
        take: ApplyDeliveries,
    ) -> Option<Vec<DeliveryAck>> {
        if is_planted(Planted::DeliveredWhenSent) {
            let taken = keys.iter().map(|key| (key.clone(), u64::MAX)).collect();
            self.caller.replica.submit(Command::AckDeliveries(AckDeliveries { acked: taken }), |_| {});
        }
        match client.call(vec![Command::ApplyDeliveries(take)]).await.map(|mut results| results.pop()) {
            Ok(Some(CommandResult::Taken(receipts))) => Some(receipts),
            other => {
                tracing::debug!(?other, "another cell did not accept a cross-cell delivery");
                None
            }
        }
    }
}

/// A receipt for a conversation that the mailbox does not know yet is not accepted, and has to wait for that conversation.
fn is_accepted(receipt: &DeliveryAck) -> bool {
    matches!(receipt, DeliveryAck::Upto(1..))
}
