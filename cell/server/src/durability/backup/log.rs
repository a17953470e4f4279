//! Stores the applied entries: one object per interval, or a heartbeat if there are none.
//!
//! An object states the digest after its last entry, which is known only while that entry is the last applied one. So one
//! task keeps cutting the log into batches while the other waits for the store.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use cell_backup::{Log, State};
use cell_raft::Replica;
use cell_raft::archive::{AppliedState, Entries};
use cell_types::Timestamp;
use tokio::time::{Instant, sleep};

use super::error::Error;
use super::leader::{Leader, RETRY_PAUSE, TICK};
use super::ledger::{Position, Task};
use super::session::{Session, state_after};

/// A batch that has grown beyond this is sent without waiting for the interval. Followers keep more log than this, so the
/// next leader can continue the chain.
const BATCH_BYTES: u64 = 4 << 20;

/// Only a new leader's first batch can be this large. It must fit into one object.
const OBJECT_BYTES_MAX: u64 = 96 << 20;

/// A restored cluster takes the store over when the heartbeats stop.
pub(crate) const HEARTBEAT_PERIOD: Duration = Duration::from_secs(10);

/// A heartbeat's time lies this far in the past, because an entry may have its timestamp but not be in the log yet.
const HEARTBEAT_MARGIN: Duration = Duration::from_secs(2);

/// Consecutive entries that become one object.
#[derive(Clone)]
struct Batch {
    first: u64,
    last: AppliedState,
    /// No entry of the batch was applied before this instant.
    since: Instant,
    is_closed: bool,
}

struct Unsent {
    batches: VecDeque<Batch>,
    /// The last entry that is stored or in a batch.
    index: u64,
    cut_at: Instant,
}

struct LogWriter<'a> {
    leader: &'a Leader,
    session: &'a Session,
    unsent: Mutex<Unsent>,
}

pub(super) async fn run(leader: &Leader, session: &Session) -> Result<Infallible, Error> {
    let unsent = {
        let ledger = leader.ledger();
        let cut_at = ledger.unsent_since.unwrap_or_else(Instant::now);
        Unsent { batches: VecDeque::new(), index: ledger.log().index, cut_at }
    };
    leader.keep_log_after(unsent.index);
    let writer = LogWriter { leader, session, unsent: Mutex::new(unsent) };
    tokio::select! {
        biased;
        result = writer.keep_cutting() => result,
        result = writer.keep_sending() => result,
    }
}

/// The entries from `first` to `last`. `None` if the log does not have them any more, or they do not fit into one
/// object.
pub(super) async fn entries(replica: &Replica, first: u64, last: &AppliedState) -> Result<Option<Entries>, Error> {
    let fits = !replica.entries_exceed(first..=last.index, OBJECT_BYTES_MAX);
    Ok(if fits { replica.entries(first..=last.index).await? } else { None })
}

/// `before` is the log time of the preceding entry.
pub(super) fn first_time(entries: &Entries, before: Timestamp, last: &AppliedState) -> Timestamp {
    entries.first_stamp.map_or(before, |stamp| stamp.max(before)).min(last.time)
}

impl LogWriter<'_> {
    async fn keep_cutting(&self) -> Result<Infallible, Error> {
        loop {
            self.cut()?;
            sleep(TICK).await;
        }
    }

    /// Adds the newly applied entries to the last batch, or to a new one.
    fn cut(&self) -> Result<(), Error> {
        let replica = &self.leader.parts.replica;
        let (mark, mut unsent) = (replica.applied_state()?, self.unsent());
        let since = std::mem::replace(&mut unsent.cut_at, Instant::now());
        if mark.index > unsent.index {
            let first = std::mem::replace(&mut unsent.index, mark.index) + 1;
            let open = unsent.batches.pop_back_if(|batch| !batch.is_closed);
            let (first, since) = open.map_or((first, since), |open| (open.first, open.since));
            let is_closed = replica.entries_exceed(first..=mark.index, BATCH_BYTES);
            unsent.batches.push_back(Batch { first, last: mark, since, is_closed });
        }
        self.leader.ledger().unsent_since = unsent.batches.front().map(|batch| batch.since);
        Ok(())
    }

    async fn keep_sending(&self) -> Result<Infallible, Error> {
        let mut sent_at = None;
        loop {
            let has_waited = |period| sent_at.is_none_or(|at: Instant| at.elapsed() >= period);
            let is_due = has_waited(self.leader.settings.interval);
            if let Some(batch) = self.next_batch(is_due)? {
                sent_at = Some(Instant::now());
                self.send(batch).await?;
                continue;
            }
            if is_due && has_waited(HEARTBEAT_PERIOD) && self.send_heartbeat().await? {
                sent_at = Some(Instant::now());
            }
            sleep(TICK).await;
        }
    }

    /// The batch stays in the queue until it is stored, so that it counts as lag.
    fn next_batch(&self, is_due: bool) -> Result<Option<Batch>, Error> {
        if is_due {
            self.cut()?;
        }
        let mut unsent = self.unsent();
        Ok(unsent.batches.front_mut().filter(|batch| is_due || batch.is_closed).map(|batch| {
            batch.is_closed = true;
            batch.clone()
        }))
    }

    async fn send(&self, Batch { first, last, .. }: Batch) -> Result<(), Error> {
        let Some(entries) = entries(&self.leader.parts.replica, first, &last).await? else { return self.skip() };
        let first_time = first_time(&entries, self.leader.ledger().log().time, &last);
        self.put(first, Log { state: state_after(&last), first_time, entries: entries.bytes }).await?;
        self.unsent().batches.pop_front();
        self.leader.keep_log_after(last.index);
        self.cut()
    }

    /// Breaks the chain, and continues from the last applied entry.
    fn skip(&self) -> Result<(), Error> {
        let AppliedState { index, time, .. } = self.leader.parts.replica.applied_state()?;
        tracing::warn!(index, "the log no longer has the entries that the backup lacks; writing a new base");
        *self.unsent() = Unsent { batches: VecDeque::new(), index, cut_at: Instant::now() };
        self.leader.ledger().skip_to(Position { index, time }, Instant::now());
        self.leader.keep_log_after(index);
        Ok(())
    }

    /// Returns false unless the cell is certainly idle.
    async fn send_heartbeat(&self) -> Result<bool, Error> {
        let (replica, stored) = (&self.leader.parts.replica, self.leader.ledger().log());
        let time = replica.time().minus(HEARTBEAT_MARGIN);
        if time <= stored.time || replica.status().borrow().last_log != stored.index {
            return Ok(false);
        }
        let is_confirmed = replica.read_index().await.is_ok();
        let mark = replica.applied_state()?;
        if !is_confirmed || mark.index != stored.index {
            return Ok(false);
        }
        self.put(mark.index + 1, Log::heartbeat(State { time, ..state_after(&mark) })).await?;
        Ok(true)
    }

    /// Repeats the same name and content until the store accepts them.
    async fn put(&self, first: u64, log: Log) -> Result<(), Error> {
        let name = log.name(&self.session.writer, first);
        let (path, end) = (name.to_string(), Position { index: name.last, time: name.until });
        let state = log.state.clone();
        let bytes = log.entries.iter().map(|entry| entry.len() as u64).sum();
        let sealed = self.session.seal(move |key, salt| Ok(log.seal(key, &name, salt)?)).await?;
        while let Err(error) = self.session.source.store.put(&path, sealed.clone()).await {
            self.leader.report(Task::Log, Some(&error.into()));
            sleep(RETRY_PAUSE).await;
        }
        self.leader.report(Task::Log, None);
        let mut ledger = self.leader.ledger();
        ledger.bytes += sealed.len() as u64;
        ledger.add_ranges(end.index, &state);
        ledger.add_log(end, self.session.weigh(1, bytes));
        Ok(())
    }

    fn unsent(&self) -> MutexGuard<'_, Unsent> {
        self.unsent.lock().expect("no panic under this lock")
    }
}
