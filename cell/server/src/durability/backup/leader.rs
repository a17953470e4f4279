//! One term of leadership: opens the store, runs the backup's tasks on it, and opens it again after it was lost.

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_backup::Writer;
use cell_core::State;
use cell_raft::archive::Unsent;
use cell_types::restore::RestoreStage;
use cell_types::{Era, Level, NodeId};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::error::Error;
use super::ledger::{Ledger, Task};
use super::session::Session;
use super::{Backups, Parts, Settings, base, copies, log, resume, settings, survey, verify};
use crate::common::workers::{Term, Worker};

/// How often a task checks whether it has work.
pub(super) const TICK: Duration = Duration::from_millis(200);

/// The pause after a failed call. The stores retry on their own before they fail.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(1);

const UNSENT_BYTES_MAX: u64 = 1 << 30;

/// A cell refuses messages when only a tenth of its volume is free, so unsent log takes at most a third of that.
const UNSENT_VOLUME_PARTS: u64 = 32;

/// The backup's state for one term of leadership.
pub(super) struct Leader {
    pub(super) parts: Parts,
    pub(super) settings: Settings,
    pub(super) elected_at: Instant,

    ledger: Mutex<Ledger>,
    session: watch::Sender<Option<Arc<Session>>>,
}

pub(super) fn worker(backups: &Arc<Backups>, settings: Settings) -> Worker {
    let run = async |(backups, settings, has_claimed): (Arc<Backups>, Settings, Arc<AtomicBool>), term: Term| {
        if backups.parts.replica.status().wait_for(|status| status.bootstrapped).await.is_ok() {
            let leader = Arc::new(Leader::new(backups.parts.clone(), settings));
            backups.set_leader(Some(leader.clone()));
            match Box::pin(leader.lead_until_halted(term.number, term.node, &has_claimed)).await {}
        }
    };
    Worker::for_term("backup", &(backups.clone(), settings, Arc::default()), run).cleaned_up_by(backups, |backups| {
        backups.set_leader(None).inspect(|leader| leader.close());
    })
}

impl Leader {
    fn new(parts: Parts, settings: Settings) -> Self {
        Self {
            parts,
            settings,
            elected_at: Instant::now(),

            ledger: Mutex::default(),
            session: watch::Sender::new(None),
        }
    }

    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().expect("no panic under this lock")
    }

    /// Waits until this leader may write to the store.
    pub(super) async fn session(&self) -> Arc<Session> {
        let mut sessions = self.session.subscribe();
        let open = sessions.wait_for(Option::is_some).await.ok().and_then(|session| session.clone());
        open.expect("the leader owns the sender")
    }

    /// Shows a task's failure in the status, or clears it. Logs only changes.
    pub(super) fn report(&self, task: Task, error: Option<&Error>) {
        let problem = error.and_then(Error::problem);
        let is_problem = problem.is_some();
        let has_changed = self.ledger().set_problem(task, problem);
        match error {
            Some(error) if is_problem && has_changed => tracing::warn!(?task, %error, "the backup failed; will retry"),
            Some(error) => tracing::debug!(?task, %error, "the backup failed; will retry"),
            None if has_changed => tracing::info!(?task, "the backup has recovered"),
            None => {}
        }
    }

    pub(super) fn keep_log_after(&self, after: u64) {
        let replica = &self.parts.replica;
        let share = replica.space().map_or(u64::MAX, |space| space.size_bytes / UNSENT_VOLUME_PARTS);
        replica.keep_unsent(Some(Unsent { after, bytes_max: share.min(UNSENT_BYTES_MAX) }));
    }

    /// A cell that is rolled back or fenced writes nothing more.
    async fn lead_until_halted(&self, term: u64, node: NodeId, has_claimed: &AtomicBool) -> Infallible {
        let halted = async {
            while self.parts.fencing.why_halted().is_none() {
                sleep(TICK).await;
            }
        };
        tokio::select! {
            biased;
            () = halted => {}
            why = self.presumed(term, node, has_claimed) => self.parts.fencing.roll_back(why),
        }
        self.close();
        std::future::pending().await
    }

    /// Also releases the log: the store may stay closed, and a long log would then refuse incoming ranges indefinitely.
    fn close(&self) {
        self.session.send_replace(None);
        self.parts.replica.keep_unsent(None);
        self.parts.pieces.set_stored(Vec::new());
    }

    /// Returns only when it detects a rollback, with the evidence.
    async fn presumed(&self, term: u64, node: NodeId, has_claimed: &AtomicBool) -> String {
        let era = loop {
            match self.parts.replica.read(era_if_ready).flatten() {
                Some(era) => break era,
                None => sleep(TICK).await,
            }
        };
        let writer = Writer { cell: self.parts.cell.clone(), era: era.get().into(), term, node };

        self.keep_log_after(0);
        loop {
            self.ledger().unsent_since.get_or_insert_with(Instant::now);
            let Err(error) = self.work(&writer, has_claimed).await;
            self.close();
            self.report(Task::Session, Some(&error));
            if let Error::RolledBack(why) = error {
                return why;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn work(&self, writer: &Writer, has_claimed: &AtomicBool) -> Result<Infallible, Error> {
        let session = &Arc::new(Session::new(&self.parts, &self.settings, writer.clone())?);
        session.claim(has_claimed.load(Ordering::Relaxed)).await?;
        has_claimed.store(true, Ordering::Relaxed);
        settings::check_key(session).await?;
        resume::resume(self, session).await?;

        settings::store_if_changed(self, session).await?;
        [Task::Session, Task::Log, Task::Base, Task::Survey, Task::Settings, Task::Copies]
            .into_iter()
            .for_each(|task| self.report(task, None));
        self.session.send_replace(Some(session.clone()));
        tokio::select! {
                    biased;
                    result = Box::pin(log::run(self, session)) => result,
                    result = Box::pin(survey::run(self, session)) => result,
                    result = self.watch_key(session) => result,
        never = Box::pin(settings::run(self, session)) => match never {},
        never = Box::pin(copies::run(self, session)) => match never {},
        never = Box::pin(base::run(self, session)) => match never {},
                    never = Box::pin(verify::run(self, session)) => match never {},
                    never = self.publish_ranges() => match never {},
                }
    }

    /// Ends the session when the key changes. The next session checks whether the store accepts the new key.
    async fn watch_key(&self, session: &Session) -> Result<Infallible, Error> {
        while self.settings.key.borrow().as_ref() == Ok(&session.source.key) {
            sleep(TICK).await;
        }
        Err(Error::KeyReplaced)
    }

    /// Publishes the restorable ranges. The source of a move keeps its copy until the range is among them.
    async fn publish_ranges(&self) -> Infallible {
        loop {
            let ranges = self.ledger().restorable_ranges();
            self.parts.pieces.set_stored(ranges);
            sleep(TICK).await;
        }
    }
}

/// A restored cell waits until it has repeated the revocations. A base without them would be later than their notes, so
/// the next restore would not repeat them.
pub(super) fn era_if_ready(state: &State) -> Option<Era> {
    let era = Era::of_incarnation(state.identity()?.incarnation);
    let is_starting =
        state.restore().is_some_and(|restore| restore.era == era && restore.stage == RestoreStage::Fenced);
    (state.level() >= Level::OLDEST && !is_starting).then_some(era)
}
