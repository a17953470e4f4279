//! The dispatcher's tasks: one queue and a few workers for each cell that has a backlog.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::record::{Receipt, SettleParcels, TakeParcels};
use cell_core::{Command, Due, DueKey, DueLook, State};
use cell_raft::Role;
use cell_types::Backoff;
use cell_types::planted::{Planted, is_planted};
use cell_types::{CellName, KeyRange, PlacementKey};
use tokio::sync::{Notify, watch};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use super::heads::Heads;
use super::pack::Pack;
use super::queue::{CARRIERS, Lane, PARCELS_MAX, Queue};
use super::room::Room;
use crate::calls::{Caller, Line, SharedLines, Told};
use crate::vital;

/// Keys per command while a cell does not respond. Packing all of them would delay `apply` needlessly for as long as
/// the cell is down.
const PARCELS_TO_PROBE: usize = 4;

/// Keys that are read under one lock, for which `apply` waits. Each may need a row from disk.
const PARCELS_PER_LOOK: usize = 64;

/// The bounds of the backoff between attempts while a cell accepts nothing.
const RETRY: Backoff = Backoff { first: Duration::from_millis(10), max: Duration::from_secs(1) };

/// Keys that are routed under one lock, in less than a millisecond.
pub(super) const LOOK_MAX: usize = 250;

/// The most moved ranges that wait to be processed. More count as a move of the whole key space.
const MOVED_MAX: usize = 1_024;

/// The workers for a cell exit after this long without a backlog.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// Every replica has a dispatcher, but only the leader's is active.
pub(crate) struct Dispatcher {
    pub(super) caller: Caller,
    /// New keys that have not been routed yet.
    noted: Mutex<Vec<DueKey>>,
    has_noted: Notify,
    targets: Mutex<BTreeMap<CellName, Arc<Target>>>,
    ownerless: Mutex<Option<Ownerless>>,
    moved: Mutex<Vec<KeyRange>>,
    lines: SharedLines,
    pub(super) heads: Heads,
}

/// The keys for users whose home cell is unknown, by the user's slice, and since when there have been any. This happens
/// if the process started while that cell was down.
type Ownerless = (Instant, BTreeMap<u16, BTreeSet<DueKey>>);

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
enum Brought {
    Some,
    /// The cell responded, but accepted nothing.
    Nothing,
    NoAnswer,
}

#[derive(Default)]
pub(super) struct Target {
    queue: Mutex<Queue>,
    /// The slices of all recipients for whom this queue has had keys.
    slices: Mutex<BTreeSet<u16>>,
    has_more: Notify,
    has_refused: Notify,
}

impl Target {
    fn slices(&self) -> MutexGuard<'_, BTreeSet<u16>> {
        self.slices.lock().expect("no panic happens under this lock")
    }

    pub(super) fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().expect("no panic happens under this lock")
    }

    fn push(&self, key: DueKey) {
        self.queue().push(key);
        self.call_a_carrier();
    }

    fn call_a_carrier(&self) {
        if self.queue().may_go() {
            self.has_more.notify_one();
        }
    }
}

impl Dispatcher {
    /// `changes` signals changes of the cell's ranges, among other things.
    pub(crate) fn start(caller: Caller, changes: watch::Receiver<u64>) -> Arc<Self> {
        let (noted, has_noted, targets) = (Mutex::default(), Notify::new(), Mutex::default());
        let (ownerless, moved, lines, heads) = Default::default();
        let dispatcher = Arc::new(Self { caller, noted, has_noted, targets, ownerless, moved, lines, heads });
        let listening = Arc::downgrade(&dispatcher);
        dispatcher.caller.board.listen(move |moved| {
            if let Some(dispatcher) = listening.upgrade() {
                dispatcher.note_moved(moved);
            }
        });
        vital::spawn(dispatcher.clone().sort());
        vital::spawn(dispatcher.clone().tell_heads());
        vital::spawn(dispatcher.clone().rescan(changes));
        dispatcher
    }

    /// Submits a backlog key. It is called for every applied entry, on every replica, and never blocks.
    pub(crate) fn note(&self, key: DueKey) {
        if self.leads() {
            self.noted().push(key);
            self.has_noted.notify_one();
        }
    }

    pub(crate) fn backlogs(&self) -> Vec<Backlog> {
        let backlog = |(cell, target): (&CellName, &Arc<Target>)| {
            let queue = target.queue();
            let stalled = queue.stalled_since().map_or(Duration::ZERO, |since| since.elapsed());
            Backlog { cell: Some(cell.clone()), waiting: queue.len(), stalled }
        };
        let mut backlogs: Vec<_> = self.targets().iter().map(backlog).collect();
        if let Some((since, by_slice)) = &*self.ownerless() {
            backlogs.push(Backlog {
                cell: None,
                waiting: by_slice.values().map(BTreeSet::len).sum(),
                stalled: since.elapsed(),
            });
        }
        backlogs
    }

    pub(super) fn leads(&self) -> bool {
        self.caller.replica.status().borrow().role == Role::Leader && !self.caller.is_halted()
    }

    fn noted(&self) -> MutexGuard<'_, Vec<DueKey>> {
        self.noted.lock().expect("no panic happens under this lock")
    }

    fn targets(&self) -> MutexGuard<'_, BTreeMap<CellName, Arc<Target>>> {
        self.targets.lock().expect("no panic happens under this lock")
    }

    fn ownerless(&self) -> MutexGuard<'_, Option<Ownerless>> {
        self.ownerless.lock().expect("no panic happens under this lock")
    }

    /// Deliveries, forwarded acks and queries about blocks share one connection to each cell.
    pub(super) fn line(&self, cell: CellName) -> Line {
        self.lines.line(&self.caller, cell)
    }

    fn moved(&self) -> MutexGuard<'_, Vec<KeyRange>> {
        self.moved.lock().expect("no panic happens under this lock")
    }

    fn note_moved(&self, ranges: &[KeyRange]) {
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
    pub(super) fn take_routed_to(&self, recipients: &[KeyRange]) -> (Vec<Arc<Target>>, Vec<DueKey>) {
        let (targets, mut unrouted) = (self.targets(), Vec::new());
        let slices = || recipients.iter().map(|range| range.start().slice()..=range.last().slice());
        if let Some((_, by_slice)) = &mut *self.ownerless() {
            slices().for_each(|slices| {
                unrouted.extend(by_slice.extract_if(slices, |_, _| true).flat_map(|(_, keys)| keys))
            });
        }
        let is_affected = |target: &&Arc<Target>| slices().any(|slices| target.slices().range(slices).next().is_some());
        (targets.values().filter(is_affected).cloned().collect(), unrouted)
    }

    pub(super) fn forget_ownerless_if_empty(&self) {
        self.ownerless().take_if(|(_, by_slice)| by_slice.is_empty());
    }

    pub(super) fn forget_all(&self) {
        self.targets().values().for_each(|target| target.queue().clear());
        *self.ownerless() = None;
    }

    /// Puts each key into the queue of its recipient's home cell.
    async fn sort(self: Arc<Self>) {
        loop {
            self.has_noted.notified().await;
            let keys = std::mem::take(&mut *self.noted());
            keys.chunks(LOOK_MAX).for_each(|keys| self.queue_due(keys));
        }
    }

    /// Queues those of the keys that have a backlog, by their recipients' current home cells. It does nothing unless
    /// this replica is the leader.
    pub(super) fn queue_due(self: &Arc<Self>, keys: &[DueKey]) {
        if !self.leads() {
            return;
        }
        keys.iter().filter_map(DueKey::group).for_each(|group| self.heads.note(group));
        let homes = |state: &State| keys.iter().map(|key| state.due_home(key)).collect::<Result<Vec<_>, _>>();
        for (key, home) in keys.iter().zip(self.caller.replica.query(homes).unwrap_or_default()) {
            if let Some(home) = home {
                self.queue(key.clone(), home);
            }
        }
    }

    fn queue(self: &Arc<Self>, key: DueKey, home: PlacementKey) {
        let mut targets = self.targets();
        let Some(cell) = self.caller.board.owner(home) else { return self.note_ownerless(key, home) };
        let target = targets.entry(cell.clone()).or_insert_with(|| {
            let target = Arc::new(Target::default());
            for _ in 0..CARRIERS {
                vital::spawn(self.clone().carry(cell.clone(), target.clone()));
            }
            vital::spawn(self.clone().carry_refused(cell.clone(), target.clone()));
            target
        });
        target.slices().insert(home.slice());
        target.push(key);
    }

    /// The key is routed again when its recipient's range has a known owner.
    fn note_ownerless(&self, key: DueKey, home: PlacementKey) {
        let mut ownerless = self.ownerless();
        if self.leads() {
            let (_, by_slice) = ownerless.get_or_insert_with(|| (Instant::now(), BTreeMap::new()));
            by_slice.entry(home.slice()).or_default().insert(key);
        }
    }

    async fn carry(self: Arc<Self>, cell: CellName, target: Arc<Target>) {
        let mut line = self.line(cell.clone());
        let (mut pause, mut parcels_max) = (RETRY.first, PARCELS_MAX);
        loop {
            let keys = target.queue().take(parcels_max);
            if keys.is_empty() {
                let is_idle = timeout(IDLE_MAX, target.has_more.notified()).await.is_err();
                if is_idle && self.remove_if_empty(&cell, &target) {
                    return;
                }
                continue;
            }
            let brought = self.attempt(&mut line, (&cell, &target), keys, Lane::Fresh).await;
            target.queue().ends();
            match brought {
                None => yield_now().await,
                Some(Brought::Some | Brought::Nothing) => (pause, parcels_max) = (RETRY.first, PARCELS_MAX),
                Some(Brought::NoAnswer) => {
                    sleep(pause).await;
                    (pause, parcels_max) = (RETRY.after(pause), PARCELS_TO_PROBE);
                }
            }
        }
    }

    /// Adds a worker under overload. A delivery queues in both cells and a send in only one, so the regular workers
    /// alone would deliver less than the cell acknowledges.
    fn call_for_help(self: &Arc<Self>, cell: &CellName, target: &Arc<Target>) {
        if target.queue().hire() {
            vital::spawn(self.clone().help(cell.clone(), target.clone()));
        }
    }

    /// An extra worker, which runs for as long as commands are full and the other cell accepts them.
    async fn help(self: Arc<Self>, cell: CellName, target: Arc<Target>) {
        let mut line = self.line(cell.clone());
        tracing::debug!(%cell, "started an extra cross-cell delivery worker");
        loop {
            let keys = target.queue().take_if_behind();
            if keys.is_empty() {
                break;
            }
            let brought = self.attempt(&mut line, (&cell, &target), keys, Lane::Fresh).await;
            target.queue().ends();
            if brought != Some(Brought::Some) {
                break;
            }
        }
        target.queue().dismiss();
        tracing::debug!(%cell, "stopped an extra cross-cell delivery worker");
        // Keys that arrived meanwhile may have been waiting for this command to complete.
        target.call_a_carrier();
    }

    /// Retries the keys that a responsive cell has refused. That can last as long as a range stays frozen for a third
    /// cell that is down. It exits after the other workers.
    async fn carry_refused(self: Arc<Self>, cell: CellName, target: Arc<Target>) {
        let mut line = self.line(cell.clone());
        while self.is_current(&cell, &target) {
            if timeout(IDLE_MAX, target.has_refused.notified()).await.is_err() {
                continue;
            }
            let mut pause = RETRY.first;
            loop {
                sleep(pause).await;
                let keys = target.queue().take_refused(PARCELS_MAX);
                if keys.is_empty() {
                    break;
                }
                pause = match self.attempt(&mut line, (&cell, &target), keys, Lane::Refused).await {
                    None | Some(Brought::Some) => RETRY.first,
                    // Backs off slowly: most refusals are due to a cutover, and only the next attempt detects its end.
                    Some(Brought::Nothing | Brought::NoAnswer) => (pause + pause / 4).min(RETRY.max),
                };
                target.call_a_carrier();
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
        line: &mut Line,
        (cell, target): (&CellName, &Arc<Target>),
        keys: Vec<DueKey>,
        lane: Lane,
    ) -> Option<Brought> {
        let (keys, take) = self.pack(cell, target, keys, lane).into_parts();
        // More keys may be waiting than fit into one command.
        target.call_a_carrier();
        self.call_for_help(cell, target);
        if keys.is_empty() {
            return None;
        }
        let (brought, refused, back) = match self.bring(line, &keys, take).await {
            None => (Brought::NoAnswer, Vec::new(), keys),
            Some(receipts) => {
                // A receipt for a conversation that the mailbox does not know yet has to wait for that conversation.
                let mut receipts = receipts.into_iter();
                let is_refused = |_: &DueKey| !matches!(receipts.next(), Some(Receipt::Upto(1..)));
                let (refused, taken): (Vec<_>, Vec<_>) = keys.into_iter().partition(is_refused);
                (if taken.is_empty() { Brought::Nothing } else { Brought::Some }, refused, taken)
            }
        };
        target.queue().note_taken(brought == Brought::Some, Instant::now());
        if !refused.is_empty() {
            refused.into_iter().for_each(|key| target.queue().refuse(key, lane));
            target.has_refused.notify_one();
        }
        back.iter().for_each(|key| target.queue().back(key.clone(), false));
        self.queue_due(&back);
        Some(brought)
    }

    /// Builds the command for these keys, which is empty if all were settled meanwhile. Keys for users who have moved
    /// are put into their new cell's queue, because [`Self::rescan`] may take seconds to reach them.
    fn pack(self: &Arc<Self>, cell: &CellName, target: &Target, keys: Vec<DueKey>, lane: Lane) -> Pack {
        let mut pack = Pack::default();
        let mut room = Room::new(keys.len());
        let mut found = Vec::with_capacity(keys.len());
        for keys in keys.chunks(PARCELS_PER_LOOK) {
            let looked = self.caller.replica.query(|state| {
                let mut look = DueLook::default();
                for key in keys {
                    // Keys that do not fit are left for the next command.
                    let Some(bytes_max) = room.for_parcel(|| key.is_direct_outbox()) else {
                        found.push(Err(()));
                        continue;
                    };
                    let due = state.due(key, bytes_max, &mut look)?;
                    room.take(due.as_ref().map_or(0, Due::weight));
                    if look.has_read_enough() {
                        room.close();
                    }
                    found.push(Ok(due));
                }
                Ok(())
            });
            if looked.is_none() {
                break;
            }
        }
        let (mut found, mut left_out) = (found.into_iter(), Vec::new());
        for key in keys {
            match found.next() {
                Some(Ok(Some(due))) if self.caller.board.owns(cell, due.to.placement()) => pack.add(key, due),
                Some(Ok(Some(due))) => {
                    target.queue().back(key.clone(), false);
                    self.queue(key, due.to.placement());
                }
                Some(Ok(None)) | None => target.queue().back(key, false),
                Some(Err(())) => left_out.push(key),
            }
        }
        target.queue().leave_out(left_out, lane);
        pack
    }

    /// The cell's receipt for each key, if it responds.
    async fn bring(&self, line: &mut Line, keys: &[DueKey], take: TakeParcels) -> Option<Vec<Receipt>> {
        if is_planted(Planted::DeliveredWhenSent) {
            let taken = keys.iter().map(|key| (key.clone(), u64::MAX)).collect();
            self.caller.replica.submit(Command::SettleParcels(SettleParcels { taken }), |_| {});
        }
        let receipts = match line.call(vec![Command::TakeParcels(take)]).await.map(|mut told| told.pop()) {
            Ok(Some(Told::Taken(receipts))) => receipts,
            other => {
                tracing::debug!(?other, "another cell did not accept a cross-cell delivery");
                return None;
            }
        };
        let taken: Vec<_> = keys
            .iter()
            .zip(&receipts)
            .filter_map(|(key, receipt)| match receipt {
                Receipt::Upto(upto) => Some((key.clone(), *upto)),
                Receipt::Elsewhere => None,
            })
            .collect();
        if !taken.is_empty() {
            // The outcome can be ignored: the next read of these keys shows whether they were settled.
            drop(self.caller.replica.propose(Command::SettleParcels(SettleParcels { taken })).await);
        }
        Some(receipts)
    }
}
