//! Copies the state into a new file while the replica serves, and then continues on that file.
//!
//! The copy replaces the state file by one rename, when both hold the same checkpoint. So a crash at any point leaves a whole state
//! file that the log continues, and a copy that fails is simply deleted.

use std::io;
use std::time::Duration;

use cell_core::Rewrite;
use tokio::time::Instant;

use super::Machine;
use crate::fault::Fault;
use crate::runtime::run_blocking;
use crate::throttle::throttled;
use crate::volume::{COMPACTING_FILE, STATE_FILE, core_error, guarded, open_database, remove_if_exists};

/// The size of the rows in one commit of the copy. Each commit also writes the allocator's state, so small ones waste
/// writes.
const STEP_BYTES: usize = if cfg!(test) { 64 << 10 } else { 8 << 20 };

/// A step is throttled only for this long. It also repeats what checkpoints wrote during the step before, so under heavy load
/// throttled steps would grow longer without end.
const STEP_THROTTLE_MAX: Duration = Duration::from_millis(500);

/// A copy in progress. It must be consumed by [`StateCopy::switch`] or [`StateCopy::close`], because closing its file
/// blocks.
pub(crate) struct StateCopy {
    machine: Machine,
    /// `None` after a step has failed.
    rewrite: Option<Rewrite>,
    /// The generation of the state that is being copied.
    generation: u64,
}

impl Machine {
    /// If the copy fails, the caller removes [`COMPACTING_FILE`].
    pub(crate) async fn begin_copy(&self, cache_bytes: usize) -> io::Result<StateCopy> {
        let volume = self.shared.volume.clone();
        let create = move || {
            remove_if_exists(&*volume, COMPACTING_FILE)?;
            open_database(&*volume, COMPACTING_FILE, cache_bytes, |_| Ok(()))
        };
        let database = run_blocking(create).await?;
        let _no_checkpoint = self.shared.writing.lock().await;
        let slot = self.slot();
        let rewrite = slot.state.begin_rewrite(database).ok_or_else(|| io::Error::other("the state file is busy"))?;
        Ok(StateCopy { machine: self.clone(), rewrite: Some(rewrite), generation: slot.generation })
    }
}

impl StateCopy {
    /// Copies the next rows. Returns true when all rows are copied.
    pub(crate) async fn step(&mut self) -> io::Result<bool> {
        let mut rewrite = self.take()?;
        let until = Instant::now() + STEP_THROTTLE_MAX;
        let step = move || rewrite.step(STEP_BYTES).map(|is_complete| (rewrite, is_complete)).map_err(core_error);
        let (rewrite, is_complete) =
            run_blocking(move || throttled(move || Instant::now() < until, || guarded(step))).await?;
        self.rewrite = Some(rewrite);
        Ok(is_complete)
    }

    /// The progress, out of [`cell_core::State::total_bytes`].
    pub(crate) fn bytes_done(&self) -> u64 {
        self.rewrite.as_ref().map_or(0, Rewrite::bytes_copied)
    }

    /// Makes the complete copy the state file. Cancel-safe: it has its own task, because a checkpoint between the rename and the
    /// switch would be written to a file that has no name any more.
    pub(crate) async fn switch(mut self) -> io::Result<()> {
        let faults = self.machine.shared.faults.clone();
        let switching = faults.spawn(async move {
            let switched = self.replace_file().await;
            self.close().await;
            switched
        });
        switching.await.map_err(io::Error::other)?
    }

    pub(crate) async fn close(self) {
        if let Some(rewrite) = self.rewrite {
            close(rewrite).await;
        }
    }

    async fn replace_file(&mut self) -> io::Result<()> {
        let machine = self.machine.clone();
        // Installing a snapshot takes this lock too. Entries are still applied.
        let no_checkpoint = machine.shared.writing.lock().await;
        let rewrite = self.take()?;
        let finish = move || guarded(|| rewrite.finish().map_err(core_error));
        let file = run_blocking(finish).await?;
        if machine.shared.faults.first().is_some() {
            close(file).await;
            return Err(io::Error::other("the replica is stopping"));
        }
        let volume = machine.shared.volume.clone();
        let renamed = run_blocking(move || volume.rename(COMPACTING_FILE, STATE_FILE)).await;
        match renamed.and_then(|()| machine.slot().state.switch_file(file).map_err(core_error)) {
            Ok(old) => {
                drop(no_checkpoint);
                close(old).await;
                Ok(())
            }
            Err(error) => {
                // Either file may have the name at this point. Both are valid, as long as neither gets another
                // checkpoint.
                std::mem::forget(no_checkpoint);
                machine.shared.faults.raise(Fault::Storage(format!("failed to replace the state file: {error}")));
                Err(error)
            }
        }
    }

    fn take(&mut self) -> io::Result<Rewrite> {
        if self.machine.slot().generation != self.generation {
            return Err(io::Error::other("a snapshot from the leader has replaced the state"));
        }
        self.rewrite.take().ok_or_else(|| io::Error::other("an earlier step has failed"))
    }
}

/// Closes a file that is no longer needed, off the reactor: freeing its blocks takes a while.
async fn close(file: impl Send + 'static) {
    let close = move || {
        drop(file);
        Ok(())
    };
    if let Err(error) = run_blocking(move || guarded(close)).await {
        tracing::warn!(%error, "failed to close a state file that is no longer needed");
    }
}
