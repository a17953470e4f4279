//! The proposer: packs waiting commands into log entries and hands out their replies.
//!
//! A lone command goes at once; while an entry is in flight, what arrives waits and shares the next, which does not wait
//! for the first one's end if it carries enough, or what cannot wait. On a busy machine small entries keep a [`Pace`].
//! Commands are applied in the order of their submission, but deliveries overtake a crowd (ADR 0039).

use std::collections::VecDeque;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use cell_core::{Batch, Command, Reply};
use cell_types::Timestamp;
use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use openraft::errors::{ClientWriteError, ForwardReason};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use crate::machine::Machine;
use crate::pace::Pace;
use crate::pending::{ENTRY_BYTES_MAX, ENTRY_EFFORT_MAX, Pending};
use crate::replica::Unavailable;
use crate::types::{Record, TypeConfig};

/// Entries in flight: enough to keep disk and network busy at once, few enough that load makes larger entries.
const ENTRIES_IN_FLIGHT_MAX: usize = 2;

/// Commands that wait: a quarter of a second at full load. More are refused at once.
const WAITING_MAX: usize = 32_768;

/// Bytes of commands that wait or are in flight.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// The same of deliveries that overtake: what the couriers of five cells bring at most. More wait like all others.
const OVERTAKING_ROOM: usize = 16 << 20;

/// So many bytes are a crowd, however few commands they are: twice what a move brings at once.
const CROWD_BYTES: usize = 8 * ENTRY_BYTES_MAX as usize;

/// A leader whose lease has just expired usually has it back after the next heartbeats.
const LEASE_RETRY_MAX: Duration = Duration::from_secs(1);
const LEASE_RETRY_PAUSE: Duration = Duration::from_millis(20);

type Answer = Result<Reply, Unavailable>;
type Written = ClientWriteResult<TypeConfig>;

/// Whoever waits for an answer; is told exactly once, also when the proposer ends before it knows.
struct Asker(Option<Box<dyn FnOnce(Answer) + Send>>);

impl Asker {
    fn tell(mut self, answer: Answer) {
        self.0.take().expect("told only here, once")(answer);
    }
}

impl Drop for Asker {
    fn drop(&mut self) {
        if let Some(tell) = self.0.take() {
            tell(Err(Unavailable::Unknown));
        }
    }
}

/// Who waits for a command, and the room that it takes until then.
type Ticket = (Asker, OwnedSemaphorePermit);

/// A queue of commands, bounded in count and bytes.
#[derive(Clone)]
struct Lane {
    queue: mpsc::Sender<(Command, Ticket)>,
    room: Arc<Semaphore>,
}

impl Lane {
    fn new(bytes_max: usize) -> (Self, mpsc::Receiver<(Command, Ticket)>) {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        (Self { queue, room: Arc::new(Semaphore::new(bytes_max)) }, waiting)
    }

    fn submit(&self, command: Command, asker: Asker) {
        let weight = u32::try_from(command.weight()).unwrap_or(u32::MAX);
        let Ok(room) = self.room.clone().try_acquire_many_owned(weight) else {
            return asker.tell(Err(Unavailable::Overloaded));
        };
        match self.queue.try_send((command, (asker, room))) {
            Ok(()) => {}
            Err(TrySendError::Full((_, (asker, _)))) => asker.tell(Err(Unavailable::Overloaded)),
            Err(TrySendError::Closed((_, (asker, _)))) => asker.tell(Err(Unavailable::NotLeader { leader: None })),
        }
    }
}

/// Where commands are put in.
#[derive(Clone)]
pub(crate) struct Proposals {
    usual: Lane,
    /// Deliveries, while the usual one is crowded.
    overtaking: Lane,
}

impl Proposals {
    pub(crate) fn new() -> (Self, Waiting) {
        let (usual, in_usual) = Lane::new(WAITING_BYTES_MAX);
        let (overtaking, in_overtaking) = Lane::new(OVERTAKING_ROOM);
        (Self { usual, overtaking }, Waiting { usual: in_usual, overtaking: in_overtaking })
    }

    /// Puts a command into the queue, or refuses it at once; `tell` is called once, in either case.
    pub(crate) fn submit(&self, command: Command, tell: impl FnOnce(Answer) + Send + 'static) {
        let fits = || self.overtaking.room.available_permits() as u64 >= command.weight();
        let lane = if command.is_delivery() && self.is_crowded() && fits() { &self.overtaking } else { &self.usual };
        lane.submit(command, Asker(Some(Box::new(tell))));
    }

    /// More commands wait than the next entries have room for.
    fn is_crowded(&self) -> bool {
        let Lane { queue, room } = &self.usual;
        WAITING_MAX - queue.capacity() > ENTRY_EFFORT_MAX || WAITING_BYTES_MAX - room.available_permits() > CROWD_BYTES
    }

    /// As [`Self::submit`], with a channel for the answer.
    pub(crate) fn ask(&self, command: Command) -> oneshot::Receiver<Answer> {
        let (answer, waiting) = oneshot::channel();
        // Whoever asked may have given up.
        self.submit(command, move |told| drop(answer.send(told)));
        waiting
    }
}

/// Where they come out.
pub(crate) struct Waiting {
    usual: mpsc::Receiver<(Command, Ticket)>,
    overtaking: mpsc::Receiver<(Command, Ticket)>,
}

/// An entry that was handed to openraft, or is about to be again.
struct Entry {
    record: Record,
    askers: Vec<Ticket>,
    first_try: Instant,
    /// Some command [`Command::is_bulk`].
    is_bulk: bool,
}

/// Runs until it is dropped; `stamp` is the log time stamp for an entry made now. While there is none, commands are refused.
pub(crate) async fn run(
    waiting: Waiting,
    raft: openraft::Raft<TypeConfig, Machine>,
    stamp: impl Fn() -> Option<Timestamp>,
) {
    let Waiting { mut usual, mut overtaking } = waiting;
    let mut arrived = Vec::new();
    let mut pending = Pending::new();
    let mut is_urgent = false;
    let (mut pace, mut next_at) = (Pace::new(), Instant::now());
    let mut bulk_ended = Instant::now();
    let mut in_flight = FuturesOrdered::new();
    // Entries that openraft refused for want of a lease, in order; they go before everything else.
    let mut refused: VecDeque<Entry> = VecDeque::new();
    loop {
        // Refused ones wait for those behind them: if one of these was taken, order forbids to try again.
        if !refused.is_empty() && in_flight.is_empty() {
            tokio::time::sleep(LEASE_RETRY_PAUSE).await;
            for entry in refused.drain(..) {
                in_flight.push_back(write(&raft, entry).await);
            }
        }
        let may_propose =
            refused.is_empty() && !pending.is_empty() && (is_urgent || may_go(in_flight.len(), &pending, next_at));
        tokio::select! {
            // Outcomes come first: after a stall one of them may be a refusal, which a new entry would overtake.
            biased;
            Some((entry, written)) = in_flight.next(), if !in_flight.is_empty() => {
                let took = entry.first_try.elapsed();
                let met_bulk = entry.is_bulk || entry.first_try < bulk_ended;
                if entry.is_bulk {
                    bulk_ended = Instant::now();
                }
                let is_accepted = settle(entry, written, &mut refused);
                if is_accepted {
                    if met_bulk { pace.note_bulk(took) } else { pace.note(took) }
                    refused.drain(..).for_each(|entry| answer_all(entry, &Unavailable::NotLeader { leader: None }));
                }
            }
            () = ready(()), if may_propose => {
                if let Some(stamp) = stamp() {
                    let entry = pack(&mut pending, stamp);
                    next_at = entry.first_try + pace.interval(entry.askers.len());
                    in_flight.push_back(write(&raft, entry).await);
                } else {
                    pending.take_all().for_each(|(asker, _)| asker.tell(Err(Unavailable::NotLeader { leader: None })));
                }
                is_urgent &= !pending.is_empty();
            }
            taken = usual.recv_many(&mut arrived, ENTRY_EFFORT_MAX), if pending.has_room() => {
                if taken == 0 {
                    return;
                }
                is_urgent |= arrived.iter().any(|(command, _): &(Command, _)| command.is_urgent());
                pending.extend(arrived.drain(..));
            }
            Some(delivery) = overtaking.recv(), if pending.may_be_overtaken() => pending.overtake(delivery),
            () = sleep_until(next_at), if in_flight.is_empty() && !pending.is_empty() => {}
        }
    }
}

/// Whether the next entry may go with what waits.
fn may_go(in_flight: usize, pending: &Pending<Ticket>, next_at: Instant) -> bool {
    (in_flight == 0 && next_at <= Instant::now()) || (in_flight < ENTRIES_IN_FLIGHT_MAX && pending.is_worth_an_entry())
}

fn pack(pending: &mut Pending<Ticket>, stamp: Timestamp) -> Entry {
    let (commands, askers) = pending.pack();
    let is_bulk = commands.iter().any(Command::is_bulk);
    Entry { record: Record::proposed(Batch { stamp, commands }), askers, first_try: Instant::now(), is_bulk }
}

/// Hands the entry to openraft now, in order; the future is its outcome.
async fn write(
    raft: &openraft::Raft<TypeConfig, Machine>,
    entry: Entry,
) -> impl Future<Output = (Entry, Option<Written>)> + use<> {
    let (responder, outcome) = ProgressResponder::complete_only();
    // If openraft has stopped, the responder is dropped, and the outcome says so.
    let handed = raft.client_write_ff(entry.record.clone(), Some(responder)).await;
    async move {
        match handed {
            Ok(()) => (entry, outcome.await.ok()),
            Err(_) => (entry, None),
        }
    }
}

/// Answers everybody in the entry, or puts it aside for another try; whether openraft took it.
fn settle(entry: Entry, written: Option<Written>, refused: &mut VecDeque<Entry>) -> bool {
    match written {
        Some(Ok(response)) => {
            debug_assert_eq!(response.data.0.len(), entry.askers.len(), "one reply per command");
            for ((asker, room), reply) in entry.askers.into_iter().zip(response.data.0) {
                asker.tell(Ok(reply));
                drop(room);
            }
            true
        }
        Some(Err(ClientWriteError::ForwardToLeader(forward))) => {
            let may_retry =
                forward.reason == ForwardReason::LeaseExpired && entry.first_try.elapsed() < LEASE_RETRY_MAX;
            if may_retry {
                refused.push_back(entry);
            } else {
                answer_all(entry, &Unavailable::NotLeader { leader: forward.leader_node.map(|node| node.replica) });
            }
            false
        }
        Some(Err(_)) | None => {
            answer_all(entry, &Unavailable::Unknown);
            true
        }
    }
}

fn answer_all(entry: Entry, error: &Unavailable) {
    for (asker, room) in entry.askers {
        asker.tell(Err(error.clone()));
        drop(room);
    }
}
