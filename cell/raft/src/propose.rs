//! The proposer: packs queued commands into log entries and delivers their replies.
//!
//! In a quiet cell, a lone send is proposed immediately. Commands that arrive while an entry is in flight share the
//! next one, which is proposed concurrently if it is large enough or urgent. A [`Gatherer`] spaces out the entries
//! that no program waits for, and on a busy machine a [`Pacer`] spaces out all small ones.
//!
//! Commands are applied in submission order, except that cross-cell deliveries and the steps of a move bypass a long
//! queue. A delivery is queued twice (in the target, then in the source to settle it) and a send only once, so an
//! overloaded cell would otherwise acknowledge faster than it delivers. In one overload test the backlog reached
//! 86,000; this priority, together with more concurrent delivery commands in the server, kept it at 9,000. Neither was
//! enough alone.
//!
//! The reordering is safe: a mailbox accepts events only in sequence, and ownership is checked in `apply`. The steps of
//! a move keep their order among themselves.

use std::collections::VecDeque;
use std::future::ready;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::{Batch, Command, Reply};
use cell_types::{Level, Timestamp};
use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use openraft::errors::{ClientWriteError, ForwardReason};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, sleep_until};

use crate::error::Unavailable;
use crate::gather::Gatherer;
use crate::machine::Machine;
use crate::pace::Pacer;
use crate::pending::{ENTRY_BYTES_MAX, ENTRY_EFFORT_MAX, Pending};
use crate::types::{EncodedBatch, TypeConfig};

/// Entries in flight: enough to keep disk and network busy at once, few enough that load makes larger entries.
const ENTRIES_IN_FLIGHT_MAX: usize = 2;

/// The most queued commands: one to three seconds at full load. More are refused immediately.
const WAITING_MAX: usize = 32_768;

/// The most bytes of commands that are queued or in flight.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// A command that has been queued for this long is refused. Otherwise a long queue would keep the cell busy with
/// replies whose callers have timed out: [`crate::Replica::propose`] does after 5 s, and a gateway after 10 s (ADR
/// 0041).
const WAIT_MAX: Duration = Duration::from_secs(4);

/// The most bytes of overtaking deliveries, which is the most that five cells send at once. Further ones use the normal
/// queue.
const OVERTAKING_QUEUE_BYTES: usize = 16 << 20;

/// The most bytes of move steps in each of their two lanes: four of the largest frames between processes.
const STEPS_QUEUE_BYTES: usize = 32 << 20;

/// The [`Command::effort`] limit of an entry after [`crate::Replica::shrink_entries`], and how long it applies.
///
/// A saturated process spends about 100 ms on each full entry, and a move advances one step per entry. It then copied
/// about 6,000 rows per second, no faster than they changed, and never converged. As in QEMU's auto-converge, writers
/// yield to the copy. The limit is temporary because a cell with a distant quorum needs large entries, and a move may
/// take days.
const SMALL_ENTRY_EFFORT: usize = 256;
const SMALL_ENTRY_PERIOD: Duration = Duration::from_secs(3);

/// A queue of this many bytes is congested, however few commands it holds.
const CONGESTED_BYTES: usize = 8 * ENTRY_BYTES_MAX as usize;

/// A leader whose lease has just expired usually has it back after the next heartbeats.
const LEASE_RETRY_MAX: Duration = Duration::from_secs(1);
const LEASE_RETRY_PAUSE: Duration = Duration::from_millis(20);

type Outcome = Result<Reply, Unavailable>;
type Written = ClientWriteResult<TypeConfig>;

/// The callback for a command's outcome. It is called exactly once, even if the proposer stops before the outcome is
/// known.
struct Callback(Option<Box<dyn FnOnce(Outcome) + Send>>);

impl Callback {
    fn reply(mut self, outcome: Outcome) {
        self.0.take().expect("told only here, once")(outcome);
    }
}

impl Drop for Callback {
    fn drop(&mut self) {
        if let Some(reply) = self.0.take() {
            reply(Err(Unavailable::Unknown));
        }
    }
}

/// A queued command's callback, submission time and byte permit.
struct Ticket {
    callback: Callback,
    since: Instant,
    _permit: OwnedSemaphorePermit,
}

impl Ticket {
    fn reply(self, outcome: Outcome) {
        self.callback.reply(outcome);
    }
}

/// A queue of commands, bounded in count and bytes.
#[derive(Clone)]
struct Lane {
    queue: mpsc::Sender<(Command, Ticket)>,
    permits: Arc<Semaphore>,
    bytes_max: usize,
}

impl Lane {
    fn new(bytes_max: usize) -> (Self, mpsc::Receiver<(Command, Ticket)>) {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        (Self { queue, permits: Arc::new(Semaphore::new(bytes_max)), bytes_max }, waiting)
    }

    /// Creates a lane that shares this queue but has its own byte limit.
    fn sibling(&self, bytes_max: usize) -> Self {
        Self { queue: self.queue.clone(), permits: Arc::new(Semaphore::new(bytes_max)), bytes_max }
    }

    /// The bytes of this lane's commands that are queued or in flight. Each command counts at least one.
    fn bytes(&self) -> usize {
        self.bytes_max - self.permits.available_permits()
    }

    fn submit(&self, command: Command, callback: Callback) {
        let weight = u32::try_from(command.weight().max(1)).unwrap_or(u32::MAX);
        let Ok(permit) = self.permits.clone().try_acquire_many_owned(weight) else {
            return callback.reply(Err(Unavailable::Overloaded));
        };
        match self.queue.try_send((command, Ticket { callback, since: Instant::now(), _permit: permit })) {
            Ok(()) => {}
            Err(TrySendError::Full((_, ticket))) => ticket.reply(Err(Unavailable::Overloaded)),
            Err(TrySendError::Closed((_, ticket))) => ticket.reply(Err(Unavailable::NotLeader { leader: None })),
        }
    }
}

/// The sending side of the proposer's queues.
#[derive(Clone)]
pub(crate) struct Proposals {
    normal: Lane,
    /// The lane for deliveries while the normal one is congested.
    overtaking: Lane,
    /// The same two lanes for the steps of moves.
    normal_steps: Lane,
    overtaking_steps: Lane,
    effort_limit: EffortLimit,
}

/// The time until which entries are kept small.
#[derive(Clone)]
struct EffortLimit(Arc<Mutex<Instant>>);

impl EffortLimit {
    fn until(&self) -> MutexGuard<'_, Instant> {
        self.0.lock().expect("no panic happens under this lock")
    }

    fn effort_max(&self) -> usize {
        if Instant::now() < *self.until() { SMALL_ENTRY_EFFORT } else { ENTRY_EFFORT_MAX }
    }
}

impl Proposals {
    pub(crate) fn new() -> (Self, Queues) {
        let (normal, normal_queue) = Lane::new(WAITING_BYTES_MAX);
        let (overtaking, overtaking_queue) = Lane::new(OVERTAKING_QUEUE_BYTES);
        let (normal_steps, overtaking_steps) =
            (normal.sibling(STEPS_QUEUE_BYTES), overtaking.sibling(STEPS_QUEUE_BYTES));
        let effort_limit = EffortLimit(Arc::new(Mutex::new(Instant::now())));
        let waiting = Queues { normal: normal_queue, overtaking: overtaking_queue, effort_limit: effort_limit.clone() };
        (Self { normal, overtaking, normal_steps, overtaking_steps, effort_limit }, waiting)
    }

    /// Queues a command, or refuses it immediately. `reply` is called once in either case.
    pub(crate) fn submit(&self, command: Command, reply: impl FnOnce(Outcome) + Send + 'static) {
        self.lane_of(&command).submit(command, Callback(Some(Box::new(reply))));
    }

    fn lane_of(&self, command: &Command) -> &Lane {
        if command.is_step_of_move() {
            // A step uses the same lane as the pending steps before it, so that it cannot pass them.
            let overtakes =
                self.overtaking_steps.bytes() > 0 || (self.normal_steps.bytes() == 0 && self.is_congested());
            return if overtakes { &self.overtaking_steps } else { &self.normal_steps };
        }
        let fits = || self.overtaking.permits.available_permits() as u64 >= command.weight();
        if command.is_delivery() && self.is_congested() && fits() { &self.overtaking } else { &self.normal }
    }

    /// As [`crate::Replica::shrink_entries`].
    pub(crate) fn shrink_entries(&self) {
        *self.effort_limit.until() = Instant::now() + SMALL_ENTRY_PERIOD;
    }

    /// Whether more commands are queued than fit into the next entries.
    fn is_congested(&self) -> bool {
        WAITING_MAX - self.normal.queue.capacity() > ENTRY_EFFORT_MAX || self.normal.bytes() > CONGESTED_BYTES
    }
}

/// The receiving side of the proposer's queues.
pub(crate) struct Queues {
    normal: mpsc::Receiver<(Command, Ticket)>,
    overtaking: mpsc::Receiver<(Command, Ticket)>,
    effort_limit: EffortLimit,
}

/// An entry that was submitted to openraft, or awaits a retry.
struct Entry {
    encoded: EncodedBatch,
    tickets: Vec<Ticket>,
    first_try: Instant,
    /// Whether any of its commands [`Command::is_bulk`].
    is_bulk: bool,
}

/// Runs until it is dropped. `stamp` returns the log time and the feature level for a new entry. While it returns `None`, commands are
/// refused.
pub(crate) async fn run(
    waiting: Queues,
    raft: openraft::Raft<TypeConfig, Machine>,
    machine: Machine,
    stamp: impl Fn() -> Option<(Timestamp, Level)>,
) {
    let Queues { mut normal, mut overtaking, effort_limit } = waiting;
    let mut arrived = Vec::new();
    let mut pending = Pending::new();
    let mut is_urgent = false;
    let (mut pacer, mut next_at) = (Pacer::new(), Instant::now());
    let (mut gatherer, mut is_hurried) = (Gatherer::new(Instant::now()), false);
    let mut bulk_ended = Instant::now();
    let mut in_flight = FuturesOrdered::new();
    // Entries that openraft refused because the lease had expired, in order. They are retried before anything else.
    let mut refused: VecDeque<Entry> = VecDeque::new();
    loop {
        // Refused entries wait for the later ones in flight: if one of those was accepted, a retry would break the
        // order.
        if !refused.is_empty() && in_flight.is_empty() {
            tokio::time::sleep(LEASE_RETRY_PAUSE).await;
            for entry in refused.drain(..) {
                in_flight.push_back(write(&raft, entry).await);
            }
        }
        is_hurried &= !pending.is_empty();
        let due = if is_hurried { next_at } else { next_at.max(gatherer.due()) };
        let may_propose = refused.is_empty()
            && !pending.is_empty()
            && (is_urgent || is_ready_to_propose(in_flight.len(), &pending, due));
        tokio::select! {
            // Outcomes come first: after a stall one of them may be a refusal, which a new entry would overtake.
            biased;
            Some((entry, written)) = in_flight.next(), if !in_flight.is_empty() => {
                let latency = entry.first_try.elapsed();
                let met_bulk = entry.is_bulk || entry.first_try < bulk_ended;
                if entry.is_bulk {
                    bulk_ended = Instant::now();
                }
                let is_accepted = settle(entry, written, &mut refused);
                if is_accepted {
                    if met_bulk { pacer.record_bulk(latency) } else { pacer.record(latency) }
                    refused.drain(..).for_each(|entry| fail_all(entry, &Unavailable::NotLeader { leader: None }));
                }
            }
            () = ready(()), if may_propose => {
                let Some(stamp) = stamp() else {
                    pending.take_all().for_each(|ticket| ticket.reply(Err(Unavailable::NotLeader { leader: None })));
                    is_urgent = false;
                    continue;
                };
                refuse_stale(&mut pending);
                if !pending.is_empty() {
                    let entry = pack(&mut pending, effort_limit.effort_max(), stamp);
                    gatherer.record_entry(entry.first_try);
                    // What did not fit has waited long enough.
                    is_hurried = true;
                    next_at = entry.first_try + pacer.interval(entry.tickets.len());
                    in_flight.push_back(write(&raft, entry).await);
                }
                is_urgent &= !pending.is_empty();
            }
            taken = normal.recv_many(&mut arrived, ENTRY_EFFORT_MAX), if pending.has_room() => {
                if taken == 0 {
                    return;
                }
                is_urgent |= arrived.iter().any(|(command, _): &(Command, _)| command.is_urgent());
                let now = Instant::now();
                arrived.iter().for_each(|(command, _)| is_hurried |= gatherer.is_hurried(command, now));
                if arrived.iter().any(|(command, _)| command.skips_pacing()) {
                    next_at = next_at.min(now);
                }
                pending.extend(arrived.drain(..));
            }
            Some(arrived) = overtaking.recv(), if pending.may_be_overtaken() => {
                is_urgent |= arrived.0.is_urgent();
                pending.overtake(arrived);
            }
            () = sleep_until(due), if in_flight.is_empty() && !pending.is_empty() => {}
            // The replies then reach a sender's connection before it writes the sender's own event, and both share one write.
            () = machine.before_effects(), if !in_flight.is_empty() => {}
        }
    }
}

/// Whether the pending commands may be proposed now.
fn is_ready_to_propose(in_flight: usize, pending: &Pending<Ticket>, next_at: Instant) -> bool {
    (in_flight == 0 && next_at <= Instant::now()) || (in_flight < ENTRIES_IN_FLIGHT_MAX && pending.is_worth_an_entry())
}

fn refuse_stale(pending: &mut Pending<Ticket>) {
    let now = Instant::now();
    let stale = pending.take_stale(|ticket| now - ticket.since > WAIT_MAX);
    stale.for_each(|ticket| ticket.reply(Err(Unavailable::Overloaded)));
}

fn pack(pending: &mut Pending<Ticket>, effort_max: usize, (stamp, level): (Timestamp, Level)) -> Entry {
    let (commands, tickets) = pending.pack(effort_max);
    let is_bulk = commands.iter().any(Command::is_bulk);
    Entry {
        encoded: EncodedBatch::proposed(Batch { stamp, commands }, level),
        tickets,
        first_try: Instant::now(),
        is_bulk,
    }
}

/// Submits the entry to openraft immediately, to keep the order. The returned future yields its outcome.
async fn write(
    raft: &openraft::Raft<TypeConfig, Machine>,
    entry: Entry,
) -> impl Future<Output = (Entry, Option<Written>)> + use<> {
    let (responder, outcome) = ProgressResponder::complete_only();
    // If openraft has stopped, the responder is dropped, and the outcome is `None`.
    let submitted = raft.client_write_ff(entry.encoded.clone(), Some(responder)).await;
    async move {
        match submitted {
            Ok(()) => (entry, outcome.await.ok()),
            Err(_) => (entry, None),
        }
    }
}

/// Replies to every command of the entry, or queues the entry for a retry. Returns whether openraft accepted it.
fn settle(entry: Entry, written: Option<Written>, refused: &mut VecDeque<Entry>) -> bool {
    match written {
        Some(Ok(response)) => {
            debug_assert_eq!(response.data.0.len(), entry.tickets.len(), "one reply per command");
            for (ticket, reply) in entry.tickets.into_iter().zip(response.data.0) {
                ticket.reply(Ok(reply));
            }
            true
        }
        Some(Err(ClientWriteError::ForwardToLeader(forward))) => {
            let may_retry =
                forward.reason == ForwardReason::LeaseExpired && entry.first_try.elapsed() < LEASE_RETRY_MAX;
            if may_retry {
                refused.push_back(entry);
            } else {
                fail_all(entry, &Unavailable::NotLeader { leader: forward.leader_node.map(|node| node.replica) });
            }
            false
        }
        Some(Err(_)) | None => {
            fail_all(entry, &Unavailable::Unknown);
            true
        }
    }
}

fn fail_all(entry: Entry, error: &Unavailable) {
    for ticket in entry.tickets {
        ticket.reply(Err(error.clone()));
    }
}

#[cfg(test)]
mod tests {
    use cell_core::ranges::CopyProgress;
    use cell_core::record::StageRows;
    use cell_types::Attempt;

    use super::*;

    /// A move step without rows, and therefore without weight.
    fn step() -> Command {
        let (source, progress) = ("c0".parse().unwrap(), CopyProgress::default());
        Command::StageRows(StageRows { source, attempt: Attempt::new(1), term: 1, rows: Vec::new(), progress })
    }

    fn congest(proposals: &Proposals) {
        (0..=ENTRY_EFFORT_MAX).for_each(|_| proposals.submit(Command::RemoveExpired, drop));
    }

    fn drain(queue: &mut mpsc::Receiver<(Command, Ticket)>) {
        while queue.try_recv().is_ok() {}
    }

    #[test]
    fn a_step_of_a_move_overtakes_a_congested_queue_but_never_another_step() {
        let (proposals, mut waiting) = Proposals::new();
        let overtakes = |waiting: &Queues| {
            let before = waiting.overtaking.len();
            proposals.submit(step(), drop);
            waiting.overtaking.len() > before
        };
        assert!(!overtakes(&waiting));
        congest(&proposals);
        assert!(!overtakes(&waiting), "one is in the crowd");
        drain(&mut waiting.normal);
        congest(&proposals);
        assert!(overtakes(&waiting));
        drain(&mut waiting.normal);
        assert!(overtakes(&waiting), "one may still wait for its turn there");
        drain(&mut waiting.overtaking);
        assert!(!overtakes(&waiting));
    }
}
