//! Wipes the state file in place, for a volume that has no room for a copy.
//!
//! The file is read once while checkpoints continue. Its free pages are then zeroed in slices, between two checkpoints each.

use std::io;
use std::time::Duration;

use cell_core::State;
use cell_types::Space;
use tokio::time::{Instant, sleep};

use super::Machine;
use crate::runtime::run_blocking;
use crate::volume::{STATE_FILE, UsedPages, core_error};

/// Checkpoints wait for one slice of 64 MiB.
const SLICE_BLOCKS: usize = 16_384;

/// Enough for the fold to pass every key.
const FOLDING_CHECKPOINTS: usize = 64;

/// A snapshot for a follower or for the backup keeps the pages of an old checkpoint for about this long at most.
const READERS_TIMEOUT: Duration = Duration::from_hours(6);
const PAUSE: Duration = Duration::from_millis(20);

/// The pages between two checks of the volume's space.
const PAGES_PER_CHECK: u32 = 4_096;

impl Machine {
    /// Removes the bytes of everything that was deleted before the call.
    pub(crate) async fn wipe_in_place(&self) -> io::Result<()> {
        self.checkpoint().await?;
        // A deletion in a run leaves the row in the tree.
        for _ in 0..FOLDING_CHECKPOINTS {
            if self.read(State::runs) > 0 {
                self.checkpoint().await?;
            }
        }
        let (generation, volume) = (self.slot().generation, self.shared.volume.clone());
        let mut pages = UsedPages::new(run_blocking(move || volume.open(STATE_FILE)).await?);
        let (mut next, deadline) = (Some(0), Instant::now() + READERS_TIMEOUT);
        while let Some(start) = next {
            pages = self.mark_newest(pages, generation).await?;
            sleep(PAUSE).await;
            let no_checkpoint = self.lock_file(generation).await?;
            let file = self.read(State::state_file);
            if file.has_older_readers() {
                if Instant::now() > deadline {
                    return Err(io::Error::other("a snapshot still reads an old checkpoint"));
                }
                continue;
            }
            // The thread keeps the lock, because it continues if this task is dropped.
            let zero = move || {
                let next = pages.zero_unused((start, SLICE_BLOCKS), &|| file.commit_nothing().map_err(core_error));
                drop(no_checkpoint);
                next.map(|next| (pages, next))
            };
            (pages, next) = run_blocking(zero).await?;
        }
        Ok(())
    }

    /// Does most of the marking while checkpoints continue.
    async fn mark_newest(&self, mut pages: UsedPages, generation: u64) -> io::Result<UsedPages> {
        let (no_checkpoint, volume) = (self.lock_file(generation).await?, self.shared.volume.clone());
        let reader = self.read(State::state_file);
        run_blocking(move || {
            let (commit, seen) = (pages.newest_commit()?, std::cell::Cell::new(0_u32));
            drop(no_checkpoint);
            // The reader keeps checkpoints from reusing pages.
            let go_on = || {
                let is_due = seen.replace(seen.get() + 1) % PAGES_PER_CHECK == PAGES_PER_CHECK - 1;
                let is_exhausted = is_due && volume.space().is_some_and(Space::is_exhausted);
                if is_exhausted { Err(io::Error::other("the volume is full")) } else { Ok(()) }
            };
            pages.mark_tables(&commit, &go_on)?;
            drop(reader);
            Ok(pages)
        })
        .await
    }

    async fn lock_file(&self, generation: u64) -> io::Result<tokio::sync::OwnedMutexGuard<()>> {
        let no_checkpoint = self.shared.writing.clone().lock_owned().await;
        if self.slot().generation != generation || self.shared.faults.first().is_some() {
            return Err(io::Error::other("the state was replaced, or the replica is stopping"));
        }
        Ok(no_checkpoint)
    }
}
