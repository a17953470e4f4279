//! Walks the cell's ranges: seals what is due, and takes the census of references.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_core::cold::{
    Built, Cursor, ErasureStep, Fetch, Job, Loaded, PendingErasure, Rules, Secret, Segment, SegmentBuilder, SegmentId,
    Span, Usage,
};
use cell_core::record::ColdCommand;
use cell_core::{Command, Reply, State};
use cell_raft::Unavailable;
use cell_raft::runtime::run_blocking;
use cell_types::cold::ColdTask;
use cell_types::{Backoff, OwnedRange, Timestamp};
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};
use xxhash_rust::xxh3::xxh3_64;

use super::garbage::{self, Census};
use super::leader::{Leader, Source, TICK};
use super::{Cold, Error, audit, lock};

/// The pause after a walk that has failed. It doubles up to the usual period.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// A requested run walks again until nothing is left, because a sweep or a repack can make more due.
const WALKS_MAX: usize = 5;

/// The conversations of one sweep command.
const SWEPT_MAX: usize = 256;

pub(super) async fn run(leader: &Leader) -> Infallible {
    let settings = &leader.cold.settings;
    let retry = Backoff { first: RETRY_PAUSE, max: settings.walk_period };
    let (mut due_at, mut pause) = (Instant::now() + settings.first_walk_after, retry.first);
    loop {
        let is_requested = leader.begin(ColdTask::Seal, Some(due_at)).await;
        let (mut errors, accepts_loss) = (Vec::new(), std::mem::take(&mut leader.ledger().accepts_loss));
        for _ in 0..if is_requested { WALKS_MAX } else { 1 } {
            let mut walk = Walk { leader, segment: None, errors: Vec::new(), has_changed: false, accepts_loss };
            let outcome = walk.all().await;
            leader.ledger().writing = None;
            errors = walk.errors.into_iter().chain(outcome.err()).collect();
            let is_interrupted = errors.iter().any(|error| error.problem().is_none());
            if !is_interrupted && (!errors.is_empty() || !walk.has_changed) {
                break;
            }
            sleep(if is_interrupted { 5 * TICK } else { Duration::ZERO }).await;
        }
        if accepts_loss && errors.is_empty() {
            *lock(&leader.cold.failed) = None;
            [Source::Read, Source::Verify].into_iter().for_each(|source| leader.report(source, None));
            audit::check(leader).await;
        }
        leader.finish(ColdTask::Seal, Source::Seal, &errors);
        pause = if errors.is_empty() { retry.first } else { retry.after(pause) };
        due_at = Instant::now() + if errors.is_empty() { settings.walk_period } else { pause };
    }
}

struct Walk<'a> {
    leader: &'a Leader,
    /// The segment that is being filled.
    segment: Option<SegmentBuilder>,
    /// Those of single conversations, which do not stop the others.
    errors: Vec<Error>,
    has_changed: bool,
    accepts_loss: bool,
}

impl Walk<'_> {
    async fn all(&mut self) -> Result<(), Error> {
        let (leader, cold) = (self.leader, &self.leader.cold);
        let replica = &cold.parts.replica;
        if !leader.check_store().await? {
            return if self.accepts_loss { Err(Error::Guest) } else { Ok(()) };
        }
        // Nothing is written to a new store before it has every segment, so that the old one stays complete.
        let is_incomplete = |error: &Error| matches!(error, Error::OtherStore(_)) && !self.accepts_loss;
        audit::check(leader).await.into_iter().find(is_incomplete).map_or(Ok(()), Err)?;
        replica.stamp_log().await?;
        let (now, ranges) = cold.query(|state| Ok((state.log_time(), state.ranges().to_vec())))?;
        // The census must see everything up to its time.
        if !replica.checkpoint().await {
            return Err(Error::NOT_LEADER);
        }
        let needs_room = replica.space().is_some_and(cell_types::Space::is_nearly_full);
        let repack = std::mem::take(&mut leader.ledger().repack);
        let rules = Arc::new(Rules { now, after: cold.settings.after, repack, needs_room });
        let (all, mut done) = (ranges.iter().map(|(range, _)| range.len()).sum::<u128>(), 0);
        for owned in &ranges {
            let progress = |keys: u128| {
                leader
                    .update(ColdTask::Seal, |run| run.permille = run.permille.max(((done + keys) * 1_000 / all) as u32))
            };
            match self.range(*owned, &rules, progress).await {
                Ok(census) => {
                    let known = &mut leader.ledger().census;
                    known.retain(|known| !known.owned.0.overlaps(owned.0));
                    known.push(census);
                }
                Err(error @ Error::Moved) => self.errors.push(error),
                Err(error) => return Err(error),
            }
            done += owned.0.len();
        }
        garbage::collect(leader).await?;
        audit::adopt_orphans(leader).await
    }

    async fn range(&mut self, owned: OwnedRange, rules: &Arc<Rules>, progress: impl Fn(u128)) -> Result<Census, Error> {
        let (cold, mut next, mut live) = (&self.leader.cold, Some(Cursor::default()), BTreeMap::new());
        self.segment = None;
        while let Some(cursor) = next {
            let (began, walk, shared) = (Instant::now(), cold.query(|state| Ok(state.cold_walk()))?, rules.clone());
            let step = run_blocking(move || walk.step(owned, cursor, &shared)).await;
            let step = cold.query(|_| step)?.ok_or(Error::Moved)?;
            step.live.into_iter().for_each(|(id, more)| *live.entry(id).or_default() += more);
            self.leader.pause(began).await;
            self.sweep(step.sweeps, rules.now).await?;
            self.add(step.jobs).await?;
            self.finish_erasures(step.erasures).await?;
            next = step.next;
            if let Some(built) =
                self.segment.take_if(|segment| next.is_none() || segment.is_full()).and_then(SegmentBuilder::finish)
            {
                self.store(built).await?;
            }
            progress(next.map_or(owned.0.len(), |next| next.keys_done(owned.0)));
        }
        Ok(Census { owned, time: rules.now, live })
    }

    async fn add(&mut self, jobs: Vec<Job>) -> Result<(), Error> {
        let (cold, mut ready) = (&self.leader.cold, Vec::new());
        for job in jobs {
            match self.load(&job).await {
                Ok(loaded) => ready.extend(loaded.map(|loaded| (job, loaded))),
                Err(error) if error.is_damage() && self.accepts_loss => self.give_up(&job).await?,
                Err(error) if error.is_damage() => self.errors.push(error),
                Err(error) => return Err(error),
            }
        }
        let Some((first, _)) = ready.first() else { return Ok(()) };
        let (began, entropy) = (Instant::now(), cold.parts.entropy.clone());
        let mut segment = self
            .segment
            .take()
            .unwrap_or_else(|| SegmentBuilder::new(SegmentId { home: first.home(), random: entropy.u64() }));
        let (segment, errors) = run_blocking(move || {
            let secret = || {
                let mut secret = Secret([0; 32]);
                entropy.fill(&mut secret.0);
                secret
            };
            let errors: Vec<_> =
                ready.iter().filter_map(|(job, loaded)| segment.add(job, loaded, secret).err()).collect();
            (segment, errors)
        })
        .await;
        self.errors.extend(errors.into_iter().map(|damage| Error::Damaged(segment.id(), damage)));
        self.segment = Some(segment);
        self.leader.pause(began).await;
        Ok(())
    }

    /// `None` if the job is not needed.
    async fn load(&self, job: &Job) -> Result<Option<Vec<Loaded>>, Error> {
        let cold = &self.leader.cold;
        if !job.earlier_versions.is_empty() {
            let earlier = try_join_all(job.earlier_versions.iter().map(|fetch| cold.load(fetch))).await;
            if earlier.is_ok_and(|earlier| !job.removes_data(&earlier)) {
                return Ok(None);
            }
        }
        try_join_all(job.fetches.iter().map(|fetch| cold.load(fetch))).await.map(Some)
    }

    /// Thaws placeholders for the frames of a job that are missing or damaged. The next walk seals them under a new key.
    async fn give_up(&mut self, job: &Job) -> Result<(), Error> {
        let cold = &self.leader.cold;
        for frame in job.fetches.iter().flat_map(Fetch::split).collect::<Vec<_>>() {
            match cold.load(&frame).await {
                Err(error) if error.is_damage() => tracing::warn!(%error, "replacing lost messages with placeholders"),
                loaded => {
                    loaded?;
                    continue;
                }
            }
            while let Some(thaw) = cold.query(|state| state.thaw_lost(&job.span_of(&frame)))? {
                self.commit(thaw).await?;
            }
            self.leader.ledger().repack.insert(frame.segment());
        }
        self.has_changed = true;
        Ok(())
    }

    /// Thaws, and so erases, the blocks over which erasures have passed.
    async fn finish_erasures(&mut self, erasures: Vec<PendingErasure>) -> Result<(), Error> {
        let cold = self.reader();
        for mut pending in erasures {
            let finish = async {
                loop {
                    match cold.query(|state| state.continue_erasure(&mut pending)).await? {
                        ErasureStep::Thaw(span) => cold.thaw(&span).await?,
                        ErasureStep::End(command) => return self.commit(command).await,
                    }
                    tokio::task::yield_now().await;
                }
            };
            match finish.await {
                Err(error) if error.is_damage() => self.errors.push(error),
                Err(error) => return Err(error),
                Ok(_) => self.has_changed = true,
            }
        }
        Ok(())
    }

    fn reader(&self) -> Cold {
        Cold { replica: self.leader.cold.parts.replica.clone(), enabled: Some(self.leader.cold.clone()) }
    }

    /// The row comes first, so that an interrupted write leaves no object without an owner.
    async fn store(&mut self, Built { id, last, bytes, commands, messages }: Built) -> Result<(), Error> {
        let (cold, hashed) = (&self.leader.cold, bytes.clone());
        let segment = Segment {
            last,
            len: u32::try_from(bytes.len()).expect("a segment has some tens of mebibytes"),
            checksum: run_blocking(move || xxh3_64(&hashed)).await,
            store: cold.settings.name.clone(),
            guest: None,
            opened: Timestamp::default(),
            open_for: cold.settings.seal_within,
            is_stored: false,
            usage: Usage::default(),
            pieces: cold.place(id)?,
        };
        self.leader.ledger().writing = Some(id);
        self.commit(ColdCommand::Open(id, segment.clone()).into()).await?;
        self.leader.inventory().await?;
        cold.write(id, &segment, bytes).await?;
        for command in commands {
            self.commit(command).await?;
        }
        self.has_changed = true;
        self.leader.update(ColdTask::Seal, |run| run.count += messages);
        self.leader.inventory().await.map(drop)
    }

    async fn sweep(&mut self, sweeps: Vec<(Bytes, Span)>, now: Timestamp) -> Result<(), Error> {
        let cold = self.reader();
        let (hot, sealed): (Vec<_>, Vec<_>) = sweeps.into_iter().partition(|(_, span)| span.is_empty());
        for entities in hot.chunks(SWEPT_MAX) {
            self.sweep_all(entities.iter().map(|(entity, _)| entity.clone()).collect()).await?;
        }
        for (entity, first) in sealed {
            let mut next = Some(first);
            while let Some(span) = next {
                match cold.thaw(&span).await {
                    Err(error) if error.is_damage() => self.errors.push(error),
                    thawed => thawed?,
                }
                self.sweep_all(vec![entity.clone()]).await?;
                next = self.leader.cold.query(|state| state.next_to_sweep(&span, now))?.filter(|next| *next != span);
            }
        }
        Ok(())
    }

    async fn sweep_all(&mut self, mut entities: Vec<Bytes>) -> Result<(), Error> {
        self.has_changed = true;
        // What one command leaves stays marked, and a command without entities continues with that.
        while self.commit(Command::SweepDue(std::mem::take(&mut entities))).await? == Reply::InProgress
            && self.leader.cold.parts.replica.read(State::has_sweep_marks) == Some(true)
        {}
        Ok(())
    }

    async fn commit(&self, command: Command) -> Result<Reply, Error> {
        loop {
            let began = Instant::now();
            match self.leader.cold.commit(command.clone()).await {
                Err(Error::Unavailable(Unavailable::Overloaded)) => sleep(TICK).await,
                Err(Error::Rejected(cell_core::Rejection::NotOwner)) => return Err(Error::Moved),
                outcome => {
                    self.leader.pause(began).await;
                    return outcome;
                }
            }
        }
    }
}
