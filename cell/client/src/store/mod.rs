//! The state that a client persists across restarts: the unanswered writes, copies of the latest sends, their user, and
//! optionally the cursor.
//!
//! A store appends records, and returns the state that results from applying them.

mod file;
mod memory;
mod record;

pub use file::FileStore;
pub use memory::MemoryStore;
pub(crate) use record::Content;
pub use record::{GroupPlace, Record, Saved, SavedSend, SavedWrite};

/// Why a store failed. The client then stops, because it may only send messages that are durable.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to read or write {path}")]
    Io { path: String, source: std::io::Error },
    /// Another client has the file open. If both used it, they would send each other's messages.
    #[error("{path} is in use by another client")]
    InUse { path: String },
}

/// Whether a write must survive a power failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// On disk when the call returns.
    Synced,
    /// May be lost in a power failure. For a removal that is harmless, because it only causes a retry.
    Lazy,
}

/// Persistent storage for a client's state.
pub trait Store: Send {
    /// Returns the current state.
    fn load(&self) -> Saved;

    /// Appends records, in order.
    ///
    /// # Errors
    /// If the records may not have been stored. The client then stops.
    fn append(&mut self, records: &[Record], durability: Durability) -> Result<(), Error>;

    /// Whether [`Self::append`] may block on a disk, and therefore must not run on an async worker thread.
    fn may_block(&self) -> bool {
        true
    }
}
