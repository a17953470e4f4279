//! Reads an entry's rows on other threads before it is applied. `apply` would wait for each read in turn, and block its task's thread.

use std::io;

use cell_core::{Batch, Error, Prefetch, Subject};
use futures_util::future::try_join_all;

use super::Machine;
use crate::runtime::run_blocking;

/// The most concurrent reads. With 0.5 ms for each, that is more than a network volume allows.
pub(super) const READERS_MAX: usize = 32;

/// Waking a thread costs about as much as reading a subject from a local disk.
const SUBJECTS_PER_READER_MIN: usize = 8;

impl Machine {
    pub(super) async fn prefetch(&self, batch: &Batch) -> io::Result<()> {
        let mut subjects =
            self.read(|state| state.cold_subjects(batch)).map_err(|error| self.raise_core_error(error))?;
        while !subjects.is_empty() {
            let readers =
                subjects.chunks(subjects.len().div_ceil(READERS_MAX).max(SUBJECTS_PER_READER_MIN)).map(|part| {
                    let (machine, part) = (self.clone(), part.to_vec());
                    run_blocking(move || machine.read_subjects(&part))
                });
            subjects = try_join_all(readers).await.map_err(|error| self.raise_core_error(error))?.concat();
        }
        Ok(())
    }

    /// Returns the further subjects that these name. Blocks, but not under the lock.
    fn read_subjects(&self, subjects: &[Subject]) -> Result<Vec<Subject>, Error> {
        let mut further = Vec::new();
        for subject in subjects {
            loop {
                let step = self.slot().state.prefetch(*subject)?;
                match step {
                    Prefetch::Read(reads) => {
                        let fetched = reads.run()?;
                        self.slot().state.keep_fetched(fetched);
                    }
                    Prefetch::Done(more) => break further.extend(more),
                }
            }
        }
        Ok(further)
    }
}
