//! Serves the admin calls `inspect`, `load` and `restore_step`, and runs the load in the background.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_backup::settings::Attachments;
use cell_backup::store::Call;
use cell_core::{Command, Reply, State};
use cell_raft::load::Loader;
use cell_raft::runtime::run_blocking;
use cell_raft::{Options, Replica, Unavailable};
use cell_types::restore::{CellRestore, Load, LoadSource, LoadState, Loaded, RestoreStep};
use cell_types::{Era, Level, Timestamp, VolumeId};
use tokio::task::AbortHandle;

use super::notes::add_notes;
use super::plan::{Plan, plan_member, plan_single};
use super::replay::{File, replay};
use super::source::{Reader, retry};
use super::{
    Error, OpenSource, SourceKind, Sources, StoreContents, attachments, check_store, missing_segments, resync,
};
use crate::cluster::calls::records_all;
use crate::common::application::Subscription;
use crate::common::vital;
use crate::common::workers::Workers;
use crate::durability::pieces::Pieces;

/// A load fails when the store has been unreachable for this long.
const LOAD_RETRY_FOR: Duration = Duration::from_secs(60);

/// A load that needs the store only for its notes reports after this long that it lacks them.
const NOTES_RETRY_FOR: Duration = Duration::from_secs(10);

pub struct Restorer {
    replica: Replica,
    sources: Sources,
    pieces: Arc<Pieces>,
    subscriptions: Vec<Subscription>,
    current: Mutex<Option<Current>>,
}

/// The newest load since the process started.
struct Current {
    load: Load,
    volume: VolumeId,
    task: AbortHandle,
}

impl Restorer {
    /// Also adds the worker that drives the resync.
    pub fn start(
        replica: Replica,
        sources: Sources,
        pieces: Arc<Pieces>,
        subscriptions: Vec<Subscription>,
        workers: &Workers,
    ) -> Arc<Self> {
        workers.add(resync::worker(&replica));
        Arc::new(Self { replica, sources, pieces, subscriptions, current: Mutex::new(None) })
    }

    /// What a load would find, without the contents of the notes. It changes nothing.
    pub async fn inspect(&self, source: LoadSource) -> Result<Loaded, Error> {
        let loaded = match source {
            LoadSource::Replica => self.replica.try_own_log().await.map_err(Error::OwnLog)?,
            LoadSource::Nothing => Loaded::default(),
            _ => {
                return Ok(self.plan(source, Duration::ZERO).await?.map(|(_, plan)| plan.expected).unwrap_or_default());
            }
        };
        let loaded = self.complete(source, loaded, Duration::ZERO).await;
        Ok(Loaded { revocations: Vec::new(), erasures: Vec::new(), erased_at: Default::default(), ..loaded })
    }

    /// The cells in the store of `spec.restore`.
    pub async fn check_other_store(&self, at: Option<Timestamp>) -> Result<StoreContents, Error> {
        let reader = self.open(&self.sources.other, Duration::ZERO).await?;
        check_store(&reader.ok_or(Error::NotConfigured("spec.restore"))?.source, at).await
    }

    /// Starts to stage the state for an era, unless that has begun. It cancels the load of an earlier era.
    pub fn load(self: &Arc<Self>, era: Era, source: LoadSource) -> Result<(), Error> {
        let (volume, mut current) = (self.volume().ok_or(Error::NotOpen)?, self.current());
        let started = Era::of_incarnation(self.replica.options().incarnation);
        let known = current.as_ref().map_or(started, |current| current.load.era);
        if era < known || era == started {
            return Err(Error::OutOfDate { era, known });
        }
        if current.as_ref().is_some_and(|current| (current.load.era, current.volume) == (era, volume)) {
            return Ok(());
        }
        if let Some(replaced) = current.take() {
            replaced.task.abort();
        }
        tracing::info!(%era, ?source, "loading the state for a restore");
        let task = vital::spawn(self.clone().run(era, volume, source)).abort_handle();
        let load = Load { era, state: LoadState::Running { bytes_done: 0, bytes_total: 0 } };
        *current = Some(Current { load, volume, task });
        Ok(())
    }

    /// `None` again if the volume was quarantined since, because the staged state belongs to one volume ID.
    pub fn load_status(&self) -> Option<Load> {
        let volume = self.volume()?;
        self.current().as_ref().filter(|current| current.volume == volume).map(|current| current.load.clone())
    }

    pub fn restore_status(&self) -> Option<CellRestore> {
        self.replica.read(State::restore).flatten()
    }

    pub async fn step(&self, era: Era, step: RestoreStep) -> Result<Reply, Unavailable> {
        // A loaded state can lack a subscription, which would miss the first events of the era. The leader adds it within moments.
        let is_behind = |state: &State| state.level() < Level::OLDEST || !records_all(state, &self.subscriptions);
        if self.replica.read(is_behind) == Some(true) {
            return Err(Unavailable::Overloaded);
        }
        self.replica.propose(Command::Restore(era, step)).await
    }

    async fn run(self: Arc<Self>, era: Era, volume: VolumeId, source: LoadSource) {
        let file = File::new(self.replica.loader(era, volume));
        let staged = self.stage(era, volume, source, &file).await;
        file.discard().await;
        let state = match staged {
            Ok(loaded) => {
                tracing::info!(%era, "loaded the state for a restore");
                LoadState::Loaded(loaded)
            }
            Err(error) => {
                tracing::error!(%era, %error, "failed to load the state for a restore");
                LoadState::Failed(error.to_string())
            }
        };
        self.report(era, state);
    }

    async fn stage(&self, era: Era, volume: VolumeId, source: LoadSource, file: &File) -> Result<Loaded, Error> {
        let plan = self.plan(source, LOAD_RETRY_FOR).await?;
        let Some((reader, Plan { chain, expected })) = plan else {
            let loaded = match source {
                LoadSource::Replica => self.replica.stage_own_log(era, volume).await.map_err(Error::OwnLog)?,
                _ => file.with(Loader::stage).await.map_err(Error::Volume)?,
            };
            let is_own = matches!(source, LoadSource::Replica | LoadSource::Nothing);
            return Ok(if is_own { self.complete(source, loaded, NOTES_RETRY_FOR).await } else { loaded });
        };
        let stored = match reader.settings().await {
            // The settings only locate the attachments, and a cell must not stay lost because of them.
            Err(Error::Seal(error)) if matches!(source, LoadSource::Backup { .. }) => {
                tracing::warn!(%error, "restoring without the stored settings");
                self.sources.files.as_ref().map(|files| files.attachments())
            }
            settings => settings?.and_then(|settings| settings.attachments),
        };
        let progress = |bytes_done, bytes_total| self.report(era, LoadState::Running { bytes_done, bytes_total });
        replay(&reader, &chain, file, &progress).await?;
        if matches!(source, LoadSource::OtherStore { .. }) {
            file.with(Loader::forget_signing_keys).await.map_err(Error::Volume)?;
            // A folder of attachments is no other cluster's.
            if let Some(folder) = self.sources.files.as_ref().filter(|files| files.bucket.is_none())
                && let Some(own) = folder.lifecycle.cluster()
            {
                retry(LOAD_RETRY_FOR, || own.take_over(folder.store.records())).await?;
            }
        }
        if let (Some(files), Some(Attachments::Copied)) = (&self.sources.files, &stored) {
            attachments::restore_files(&reader, file, files).await?;
        }
        let (backup, cold) = (&*reader.source.store, self.sources.cold.as_deref());
        let warning = if matches!(reader.source.kind, SourceKind::Cells) {
            None
        } else {
            missing_segments(file, backup, cold).await?
        };
        let staged = file.with(Loader::stage).await.map_err(Error::Volume)?;
        let mut loaded = Loaded {
            copies: staged.copies,
            highest_era: staged.highest_era.max(expected.highest_era),
            warning,
            ..expected
        };
        add_notes(&reader, &mut loaded).await?;
        Ok(loaded)
    }

    /// `None` if nothing is loaded from a store.
    async fn plan(&self, source: LoadSource, retry_for: Duration) -> Result<Option<(Reader, Plan)>, Error> {
        let Options { cell, level_supported, .. } = self.replica.options();
        match source {
            LoadSource::Backup { at } => {
                let reader = self.open(&self.sources.backup, retry_for).await?;
                let reader = reader.ok_or(Error::NotConfigured("spec.backup"))?;
                let plan = plan_single(&reader, cell, at, *level_supported).await?;
                Ok(Some((reader, plan)))
            }
            LoadSource::OtherStore { at } => {
                let reader = self.open(&self.sources.other, retry_for).await?;
                let reader = reader.ok_or(Error::NotConfigured("spec.restore"))?;
                let plan = plan_member(&reader, cell, at, *level_supported).await?;
                Ok(plan.map(|plan| (reader, plan)))
            }
            LoadSource::Replica | LoadSource::Nothing => Ok(None),
        }
    }

    /// Completes a state that does not come from a store with the store's notes and the other cells' knowledge.
    async fn complete(&self, source: LoadSource, mut loaded: Loaded, retry_for: Duration) -> Loaded {
        loaded.notes_error = self.add_own_notes(&mut loaded, retry_for).await.err().map(|error| error.to_string());
        if source == LoadSource::Nothing {
            loaded.last_owned = self.pieces.ranges_of_own_cell();
        }
        loaded
    }

    async fn add_own_notes(&self, loaded: &mut Loaded, retry_for: Duration) -> Result<(), Error> {
        let Some(reader) = self.open(&self.sources.backup, retry_for).await? else { return Ok(()) };
        match reader.check_cluster().await {
            // The erasures of the store's owner are not those of a guest or of a copy.
            Err(Error::Cluster(cell_backup::cluster::Error::StoreInUse(_))) if self.is_guest_or_copy() => return Ok(()),
            checked => checked?,
        }
        add_notes(&reader, loaded).await
    }

    fn is_guest_or_copy(&self) -> bool {
        self.sources.standing.is_guest() || self.replica.status().borrow().provenance == cell_raft::Provenance::Copy
    }

    async fn open(&self, open: &OpenSource, retry_for: Duration) -> Result<Option<Reader>, Error> {
        let open = open.clone();
        let Some(source) = run_blocking(move || open()).await.map_err(Error::Configuration)? else { return Ok(None) };
        if matches!(source.kind, SourceKind::Cells) {
            let discover = || async { self.pieces.discover().await.map_err(|cause| Call::List.failed("", cause)) };
            retry(retry_for, discover).await?;
        }
        Ok(Some(Reader { source, retry_for }))
    }

    fn report(&self, era: Era, state: LoadState) {
        if let Some(current) = self.current().as_mut().filter(|current| current.load.era == era) {
            current.load.state = state;
        }
    }

    fn volume(&self) -> Option<VolumeId> {
        self.replica.status().borrow().volume
    }

    fn current(&self) -> MutexGuard<'_, Option<Current>> {
        self.current.lock().expect("no panic under this lock")
    }
}
