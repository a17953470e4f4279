//! The volume's files, and how they are created, opened, checked and quarantined.
//!
//! `log.entries` holds the entries of the Raft log. `log.redb` holds the rest of the Raft state and the replica's
//! metadata. `state.redb` belongs to the core. A database that exists is complete, because it is created under a
//! temporary name and then renamed.

mod binding;
mod database;
mod entries;
mod format_1;
mod open;
mod pages;
mod quarantine;
mod recover;
pub(crate) mod staged;
mod store;

pub(crate) use binding::Binding;
pub use database::open_database;
pub(crate) use database::{CHECK_ON_OPEN_LEN_MAX, guarded, storage_error};
pub(crate) use open::{Opened, core_error, open};
pub(crate) use pages::UsedPages;
pub(crate) use quarantine::{quarantine, reclaim_space, remove_if_exists, remove_quarantined, write_marker};
pub(crate) use store::{KnownBoot, Store};

use cell_types::{Incarnation, VolumeId};

use crate::codec::is_damage;
use crate::seams::Volume;

pub(crate) const LOG_FILE: &str = "log.redb";
pub(crate) const ENTRIES_FILE: &str = "log.entries";
pub(crate) const STATE_FILE: &str = "state.redb";
/// A snapshot that is being received.
pub(crate) const INCOMING_FILE: &str = "incoming.redb";
/// The copy of the state file that a compaction is writing.
pub(crate) const COMPACTING_FILE: &str = "compacting.redb";
/// Written when damage is detected at run time, so that the next start does not trust the files.
pub(crate) const CORRUPT_MARKER: &str = "corrupt.marker";
/// Written when the digest differed. An administrator decides which replica is right.
pub(crate) const DIVERGED_MARKER: &str = "diverged.marker";
/// Written when a process aborts.
const CHECK_MARKER: &str = "check.marker";
/// Replaces [`CHECK_MARKER`] at the next start, until a scrub has read the whole state file. Another abort before then
/// is probably caused by damage, so the start after it verifies the file first, however large it is.
pub(crate) const SUSPECT_MARKER: &str = "suspect.marker";

/// The version of the rows and tables described in `docs/dev/storage-format.md`.
pub(crate) const FORMAT: u32 = 2;

/// Why a volume cannot be used as it is.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("the volume is corrupt: {0}")]
    Corrupt(String),
    #[error("the volume belongs to {found}, but this process is {expected}")]
    Foreign { found: String, expected: String },
    #[error("the volume has format {found}, but this binary supports only up to {FORMAT}: run the newer version")]
    Newer { found: u32 },
    #[error(transparent)]
    NewerState(cell_core::Error),
    #[error(
        "the volume belongs to incarnation {found} of its cell, but this replica was started with incarnation {ours}: start it with --incarnation {found}"
    )]
    Later { found: Incarnation, ours: Incarnation },
    #[error("cannot recover the cell from this volume: {0}. Empty the volume, and order the restore again")]
    NotRecoverable(String),
    #[error(
        "a recovery from this volume was interrupted: start the replica with --incarnation {found} --recover {volume}"
    )]
    HalfRecovered { found: Incarnation, volume: VolumeId },
    #[error(
        "this replica's state diverged from its cell ({0}); compare it with the others, then empty the volume to rebuild it"
    )]
    Diverged(String),
    #[error("failed to access the volume")]
    Io(#[from] std::io::Error),
}

impl Error {
    /// I/O errors that mean damage become [`Error::Corrupt`].
    pub(crate) fn from_io(what: &str, error: std::io::Error) -> Self {
        if is_damage(&error) { Self::Corrupt(format!("{what}: {error}")) } else { Self::Io(error) }
    }
}

/// Marks the volume for a check, before the process aborts. redb aborts if its own page lists are damaged, and would do
/// so again after every start.
///
/// # Errors
///
/// Fails if no file can be created on the volume.
pub fn check_at_next_start(volume: &dyn Volume) -> std::io::Result<()> {
    volume.open(CHECK_MARKER).map(drop)
}

/// Creates a file atomically. Only a rename makes a name durable.
fn create_file(volume: &dyn Volume, name: &str, content: &[u8]) -> std::io::Result<()> {
    let fresh = format!("new.{name}");
    let file = volume.open(&fresh)?;
    file.set_len(content.len() as u64)?;
    file.write(0, content)?;
    file.sync_data()?;
    drop(file);
    volume.rename(&fresh, name)
}
