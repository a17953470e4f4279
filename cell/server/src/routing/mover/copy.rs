//! Copies a range while it is being served: first a checkpoint, and then the changes since, until few are left.

mod checkpoint;

use std::iter::Peekable;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use cell_core::ranges::{ChangedRows, CopyProgress, Outgoing, RangeReader, RunningDigest, StagedRow, weigh};
use cell_core::record::{NoteCopied, OfferRange, StageRows};
use cell_core::{Command, State};
use cell_raft::runtime::{run_blocking, spawn};
use cell_types::CellName;
use cell_types::sim_limits::catch_up_period;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use self::checkpoint::{fresh_reader, read};
use super::context::MoverContext;
use super::messages::{CHUNKS_MAX, MESSAGE_BYTES, Parts, messages};
use super::rate::CHUNK_BYTES;
use super::rounds::{Goal, LONG_ROUND, Rounds};
use crate::cluster::calls::{CellClient, CommandResult};

/// Changed rows are read under the lock, this many at a time. As many more are read for each millisecond that this
/// process spent on other tasks since the last read. Otherwise a busy range would change faster than it is read.
const ROWS_PER_READ: usize = 50;
const ROWS_PER_READ_MAX: usize = 500;

/// After a larger round, the next round's keys are sealed first: copying this many locks the state for a millisecond.
const UNSEALED_ROWS_MAX: usize = 10_000;

/// During the initial copy, changes to the copied part are sent this often, or their keys would pile up for hours.
const CATCH_UP_PERIOD: Duration = Duration::from_secs(30);

/// While the digest is computed, the target gets a keepalive at this interval, because it abandons a silent copy.
const KEEPALIVE_PERIOD: Duration = Duration::from_secs(20);

/// The move is aborted if the target does not accept the range within this time.
const TARGET_TIMEOUT: Duration = Duration::from_secs(60);

/// The pause between attempts while the target does not accept the data.
const PAUSE: Duration = Duration::from_millis(100);

/// A copy in progress.
pub(super) struct Copy<'a> {
    context: &'a MoverContext,
    outgoing: &'a Outgoing,
    term: u64,
    source: CellName,
    progress: CopyProgress,
    /// The target has no data from a later entry, except what was in this replica's checkpoints, or under the keys of
    /// an earlier entry.
    horizon: u64,
    /// How long the target took for the last message.
    took: Duration,
    /// When the rate allows the next chunk.
    next_at: Instant,
    /// Rows bypass the rate limit: the sooner they arrive, the less changes meanwhile, which users would wait for.
    is_urgent: bool,
}

/// A copy that lacks only the latest changes.
pub(super) struct Ready {
    pub(super) progress: CopyProgress,
    /// See [`ChangedRows::without_transient_after`].
    pub(super) horizon: u64,
    /// The digest of the range as the target has it.
    pub(super) digest: RunningDigest,
    /// Thousandths of a mailbox entry per second.
    pub(super) load: u64,
}

/// The rows of one message, in chunks, and whether they are the last ones.
type Batch = (Vec<Vec<StagedRow>>, bool);

/// The keys of a round's rows that have not been read yet.
type Keys<'a> = Peekable<Box<dyn Iterator<Item = Bytes> + Send + 'a>>;

/// Why a step did not succeed.
pub(super) enum Stop {
    /// Another actor ended the move, or another replica leads.
    Ended,
    Aborted(&'static str),
}

impl<'a> Copy<'a> {
    pub(super) fn new(context: &'a MoverContext, outgoing: &'a Outgoing, term: u64) -> Self {
        let source = context.caller.mesh.identity().cell.clone();
        Self {
            context,
            outgoing,
            term,
            source,
            progress: CopyProgress::default(),
            horizon: u64::MAX,
            took: Duration::ZERO,
            next_at: Instant::now(),
            is_urgent: false,
        }
    }

    pub(super) async fn run(mut self, client: &mut CellClient) -> Result<Ready, Stop> {
        self.offer(client).await?;
        // Fails early, so that a former leader's copy is not completed if it cannot be used.
        self.known_changes()?;
        self.find_horizon().await;
        // Links to the target take time to open, and a light range is frozen within milliseconds of the hint below.
        self.context.caller.descriptors.expect(&self.outgoing.to);
        self.copy_all(client).await?;
        // Also set if an earlier leader did the initial copy.
        self.context.progress.set(self.outgoing.attempt, 1_000);
        self.follow_changes(client, None).await?;
        let digest = self.digest(client).await?;
        // A quiet range has nothing more to send. Once frozen, it would wait for a target that has failed meanwhile.
        self.keepalive(client).await?;
        // Repeated, because after a long copy those links have closed as idle, and other gateways have sessions here.
        self.context.caller.descriptors.expect(&self.outgoing.to);
        let digest = self.follow_changes(client, Some(digest)).await?.expect("it was given");
        // Measured last: those rounds may take seconds, and a load that rises meanwhile would make the target seem
        // light.
        let load = self.context.home.rate(self.outgoing.range);
        Ok(Ready { progress: self.progress.clone(), horizon: self.horizon, digest, load })
    }

    async fn offer(&mut self, client: &mut CellClient) -> Result<(), Stop> {
        let Outgoing { attempt, range, epoch, .. } = *self.outgoing;
        let offer = OfferRange { source: self.source.clone(), attempt, range, epoch, term: self.term };
        let since = Instant::now();
        loop {
            let results = client.call(vec![Command::OfferRange(offer.clone())]).await;
            match results.map(|mut results| results.pop()) {
                Ok(Some(CommandResult::Copied(progress))) => {
                    self.progress = progress;
                    return Ok(());
                }
                Ok(Some(CommandResult::Rejected(code, _))) if code == "old_offer" => {
                    return Err(Stop::Aborted("the target knows of an owner at a later epoch"));
                }
                Ok(Some(CommandResult::Rejected(code, _))) if code == "cell_retired" => {
                    return Err(Stop::Aborted("the target has been decommissioned"));
                }
                other => {
                    tracing::debug!(?other, "the target has not accepted the move yet");
                    if since.elapsed() > TARGET_TIMEOUT {
                        return Err(Stop::Aborted("timed out waiting for the target to accept the move"));
                    }
                }
            }
            self.check_active()?;
            sleep(PAUSE).await;
        }
    }

    /// Runs after the offer: a former leader may have sent any row committed before. If it fails, no row is omitted.
    async fn find_horizon(&mut self) {
        let replica = &self.context.caller.replica;
        if replica.read_index().await.is_ok() {
            self.horizon = replica.read(State::applied_index).unwrap_or(u64::MAX);
        }
    }

    /// The initial copy: sends every row once, from the newest checkpoint at each moment. The next rows are read while
    /// the previous ones are in flight.
    async fn copy_all(&mut self, client: &mut CellClient) -> Result<(), Stop> {
        let (context, outgoing) = (self.context, self.outgoing);
        if self.progress.is_swept {
            return Ok(());
        }
        let period = catch_up_period(CATCH_UP_PERIOD);
        let mut catch_up_at = Instant::now() + period;
        let mut batch = read(context, outgoing, self.progress.clone(), self.step_bytes(client)).await?;
        loop {
            self.check_active()?;
            let (chunks, is_last) = batch;
            let mut progress = self.progress.clone();
            let mut staged = Vec::with_capacity(chunks.len());
            for rows in chunks {
                progress.next += 1;
                progress.after = rows.last().map_or(progress.after, |(key, _)| key.to_vec());
                staged.push((rows, progress.clone()));
            }
            if let Some((_, last)) = staged.last_mut() {
                last.is_swept = is_last;
            }
            context.progress.set(outgoing.attempt, self.permille(&progress.after));
            if is_last {
                return self.stage(client, staged).await;
            }
            if Instant::now() < catch_up_at {
                let next = read(context, outgoing, progress, self.step_bytes(client));
                let (sent, next) = tokio::join!(self.stage(client, staged), next);
                sent?;
                batch = next?;
                continue;
            }
            // Nothing is read ahead here, because it would be older than what the target is about to have.
            self.stage(client, staged).await?;
            let began = Instant::now();
            self.catch_up(client).await?;
            // Recorded now and not only at the next catch-up, or the keys of three periods would accumulate.
            self.record_copied(None).await;
            // Leaves at least half of the time to the initial copy.
            catch_up_at = Instant::now() + period.max(began.elapsed());
            batch = read(context, outgoing, self.progress.clone(), self.step_bytes(client)).await?;
        }
    }

    /// Brings the copied part up to the newest checkpoint, from which the rest will be read.
    async fn catch_up(&mut self, client: &mut CellClient) -> Result<(), Stop> {
        let as_of = fresh_reader(self.context, self.progress.as_of).await?.index();
        if as_of == self.progress.as_of {
            return Ok(());
        }
        self.record_copied(None).await;
        let ((changed, _), copied) = (self.changed()?, self.progress.after.clone());
        let mut remaining = changed.keys_upto(Some(&copied)).peekable();
        loop {
            let rows = self.read_changed(&mut remaining).await?;
            let is_last = remaining.peek().is_none();
            for message in messages(rows, &self.progress, if is_last { as_of } else { self.progress.as_of }) {
                self.stage(client, message).await?;
            }
            if is_last {
                return Ok(());
            }
        }
    }

    /// Reads the whole range once more, which takes minutes for a large one.
    async fn digest(&mut self, client: &mut CellClient) -> Result<RunningDigest, Stop> {
        let (view, range) = (fresh_reader(self.context, self.progress.as_of).await?, self.outgoing.range);
        let mut digest = pin!(run_blocking(move || RunningDigest::of(view, range)));
        loop {
            if let Ok(digest) = timeout(KEEPALIVE_PERIOD, &mut digest).await {
                return digest.map_err(unreadable);
            }
            self.keepalive(client).await?;
        }
    }

    /// Lets both cells confirm that the other one is still available.
    async fn keepalive(&mut self, client: &mut CellClient) -> Result<(), Stop> {
        let progress = CopyProgress { next: self.progress.next + 1, ..self.progress.clone() };
        self.stage(client, vec![(Vec::new(), progress)]).await
    }

    /// A key's position in the range, in thousandths. Keys are spread evenly.
    fn permille(&self, key: &[u8]) -> u32 {
        let range = self.outgoing.range;
        let Some(at) = key.get(..8).and_then(|start| start.try_into().ok()).map(u64::from_be_bytes) else { return 0 };
        let done = u128::from(at.saturating_sub(range.start().get())) * 1_000 / range.len();
        u32::try_from(done).unwrap_or(1_000)
    }

    /// Sends the changes in rounds. With a digest, the freeze comes next.
    async fn follow_changes(
        &mut self,
        client: &mut CellClient,
        mut digest: Option<RunningDigest>,
    ) -> Result<Option<RunningDigest>, Stop> {
        let goal = if digest.is_some() { Goal::Freeze } else { Goal::CatchUp };
        let (mut rounds, began) = (Rounds::new(goal), Instant::now());
        let mut last_count = None;
        for round in 0.. {
            self.record_copied(last_count).await;
            self.check_active()?;
            let round_began = Instant::now();
            let (changed, as_of) = self.changed()?;
            // The first round with a digest has the changes from while that was computed, which may be many.
            self.is_urgent = digest.is_some() && round > 0;
            let (mut remaining, mut unsent, mut count) = (changed.keys().peekable(), Vec::new(), 0);
            while remaining.peek().is_some() {
                let mut rows = self.read_changed(&mut remaining).await?;
                count += rows.len();
                let is_last = remaining.peek().is_none();
                if let Some(before) = digest.take() {
                    let (after, different) = update_digest(before, rows.clone()).await?;
                    if after.is_full() {
                        free(after);
                        return Err(self.abort_too_large("too many rows changed since the digest was computed"));
                    }
                    digest = Some(after);
                    // The digest began with a checkpoint that is newer than the copy. After one round, they agree.
                    if round > 0 {
                        rows = different;
                    }
                }
                unsent.append(&mut rows);
                // Patches are small, and each message waits for the target's log.
                if !is_last && unsent.iter().map(weigh).sum::<usize>() < CHUNK_BYTES {
                    continue;
                }
                let as_of = if is_last { as_of } else { self.progress.as_of };
                for message in messages(std::mem::take(&mut unsent), &self.progress, as_of) {
                    self.stage(client, message).await?;
                }
            }
            let took = round_began.elapsed();
            if rounds.end_with(count, took, began.elapsed()) {
                break;
            }
            // However few rows a long round had, many may have changed during it.
            last_count = (took < LONG_ROUND).then_some(count);
        }
        Ok(digest)
    }

    /// Makes every replica drop the keys that the target has, and seal the rest. It runs before a round, and
    /// `last_count` is the number of rows in the previous one. Its outcome affects only memory and speed.
    async fn record_copied(&self, last_count: Option<usize>) {
        let note = Command::NoteCopied(NoteCopied { attempt: self.outgoing.attempt, as_of: self.progress.as_of });
        match last_count {
            Some(1..=UNSEALED_ROWS_MAX) => self.context.caller.replica.submit(note, drop),
            // Much may have changed. Or nothing has, and only a committed entry distinguishes that from a stuck cell.
            _ => drop(self.context.caller.replica.propose(note).await),
        }
    }

    /// Reads the rows for one message, behind which the target's own users wait. It consumes their keys.
    async fn read_changed(&self, remaining: &mut Keys<'_>) -> Result<Vec<StagedRow>, Stop> {
        let (mut rows, mut bytes, mut at_once) = (Vec::new(), 0, ROWS_PER_READ);
        // Always whole chunks, even if users notice them. Only the initial copy takes smaller steps.
        let bytes_max = CHUNK_BYTES * chunks_of(self.context.rate.step_bytes(self.took, self.growth(), false));
        while bytes < bytes_max && remaining.peek().is_some() {
            let result = self.context.caller.replica.query(|state| {
                for key in remaining.take(at_once) {
                    let row = state.row(key)?;
                    bytes += weigh(&row);
                    rows.push(row);
                    // One row can have a mebibyte.
                    if bytes >= bytes_max {
                        break;
                    }
                }
                Ok(())
            });
            result.ok_or(Stop::Ended)?;
            let since = Instant::now();
            yield_now().await;
            let busy = since.elapsed();
            self.context.report_wait(busy);
            at_once = rows_per_read(busy);
        }
        Ok(rows)
    }

    /// The keys of the rows that have changed since they were copied, and the index up to which that holds.
    fn known_changes(&self) -> Result<(ChangedRows, u64), Stop> {
        let Self { outgoing, progress, .. } = self;
        let changed = self.context.caller.replica.read(|state| {
            let changed = state.changed_rows(outgoing.attempt, progress.as_of);
            changed
                .map(|changed| (changed, state.applied_index()))
                .ok_or_else(|| state.changes_overflowed(outgoing.attempt))
        });
        changed.ok_or(Stop::Ended)?.map_err(|has_overflowed| match has_overflowed {
            true => self.abort_too_large("too many rows changed"),
            false => Stop::Aborted("change tracking was reset by a restart or a snapshot"),
        })
    }

    /// Like `known_changes`, for a round that sends the rows.
    fn changed(&mut self) -> Result<(ChangedRows, u64), Stop> {
        let (changed, applied) = self.known_changes()?;
        let changed = changed.without_transient_after(self.horizon);
        self.horizon = self.horizon.max(applied);
        Ok((changed, applied))
    }

    /// Aborts the move and reports the range as too large. Half of it takes half as long, and changes half as fast.
    fn abort_too_large(&self, why: &'static str) -> Stop {
        self.context.progress.record_too_slow(self.outgoing.range);
        Stop::Aborted(why)
    }

    /// Sends rows to the target within the rate limit. Each part carries the copy's progress after it.
    async fn stage(&mut self, client: &mut CellClient, parts: Parts) -> Result<(), Stop> {
        let Some((_, last)) = parts.last().cloned() else { return Ok(()) };
        let bytes: usize = parts.iter().flat_map(|(rows, _)| rows).map(weigh).sum();
        if !self.is_urgent {
            sleep(self.next_at.saturating_duration_since(Instant::now())).await;
        }
        let (source, attempt, term) = (&self.source, self.outgoing.attempt, self.term);
        let stage = |(rows, progress)| StageRows { source: source.clone(), attempt, term, rows, progress };
        let commands: Vec<_> = parts.into_iter().map(stage).map(Command::StageRows).collect();
        let since = Instant::now();
        loop {
            let sent = Instant::now();
            match client.call(commands.clone()).await.map(|mut results| results.pop()) {
                Ok(Some(CommandResult::Copied(progress))) if progress == last => {
                    self.took = sent.elapsed();
                    self.next_at = sent + self.context.rate.interval(bytes, self.took, self.growth());
                    self.context.progress.add_bytes(attempt, bytes);
                    self.progress = progress;
                    return Ok(());
                }
                // The target is at a different position, because another leader of this cell has sent rows.
                Ok(Some(CommandResult::Copied(_))) => return Err(Stop::Ended),
                Ok(Some(CommandResult::Rejected(code, _))) if code == "no_such_move" => {
                    return Err(Stop::Aborted("the target aborted the move"));
                }
                _ if client.lacks_space() && since.elapsed() > TARGET_TIMEOUT => {
                    // The same range would fill the volume at every attempt.
                    self.context.progress.record_too_slow(self.outgoing.range);
                    return Err(Stop::Aborted("the target's volume is nearly full"));
                }
                other => {
                    tracing::debug!(?other, "the target has not accepted the rows yet");
                    if since.elapsed() > TARGET_TIMEOUT {
                        return Err(Stop::Aborted("timed out waiting for the target to accept rows"));
                    }
                }
            }
            self.check_active()?;
            sleep(PAUSE).await;
        }
    }

    fn step_bytes(&self, client: &CellClient) -> u64 {
        let affects_users = !(client.is_idle() && self.context.home.is_idle());
        self.context.rate.step_bytes(self.took, self.growth(), affects_users)
    }

    fn growth(&self) -> u64 {
        self.context.home.growth(self.outgoing.range)
    }

    /// Checks that this replica still leads in the same term, that the move has not ended, and that no freeze that was
    /// presumed lost has been committed. In that last case, users would wait until the whole digest is computed again.
    fn check_active(&self) -> Result<(), Stop> {
        let is_served = |outgoing: Outgoing| !outgoing.is_frozen;
        let is_active = self.context.term() == Some(self.term)
            && self.context.outgoing(self.outgoing.attempt).is_some_and(is_served);
        if is_active { Ok(()) } else { Err(Stop::Ended) }
    }
}

fn chunks_of(step_bytes: u64) -> usize {
    (step_bytes / CHUNK_BYTES as u64).clamp(1, CHUNKS_MAX as u64) as usize
}

fn rows_per_read(busy: Duration) -> usize {
    (ROWS_PER_READ as u128 * (1 + busy.as_millis())).min(ROWS_PER_READ_MAX as u128) as usize
}

/// Frees the digest in the background: it holds many recently changed rows, and freeing them may outlast a cutover. It
/// must not be kept while the mover waits for the target, because it prevents the state file from reusing pages.
pub(super) fn free(digest: RunningDigest) {
    spawn(run_blocking(move || drop(digest)));
}

async fn update_digest(
    mut digest: RunningDigest,
    rows: Vec<StagedRow>,
) -> Result<(RunningDigest, Vec<StagedRow>), Stop> {
    run_blocking(move || digest.change(&rows).map(|different| (digest, different))).await.map_err(unreadable)
}

fn unreadable(error: cell_core::Error) -> Stop {
    tracing::error!(%error, "failed to read a range");
    Stop::Aborted("failed to read the range")
}
