//! The replicated state machine of a cell: `apply(record) -> replies and effects` over tables in memory and redb.
//!
//! No tokio, clock, randomness, files or configuration: it reads the record and its tables, nothing else. Followers run
//! the same `apply` and drop the effects. A rejection is an outcome that every replica reaches; an `Err` means that
//! this replica is broken.

mod backlog;
mod cell;
pub mod cold;
mod command;
pub mod content;
mod dedupe;
mod digest;
pub mod effect;
mod expiry_index;
mod fences;
mod files;
#[doc(hidden)]
pub mod fuzzing;
mod hidden;
mod long_bodies;
mod prefetch;
mod query;
pub mod record;
pub mod reply;
mod restore;
mod row;
pub mod snapshot;
pub mod state;
mod store;
pub mod stored;
mod subscriptions;
mod sweep_scan;
mod tables;
#[cfg(test)]
mod tests;
pub mod transfer;
pub mod view;
mod work;

pub use backlog::BacklogKey;
pub use cell_store::Error;
pub use command::{ACCEPTED_FOR_MS, INLINE_MEMBERS_MAX, Screening};
pub use effect::Effect;
pub use fences::FENCE_LIFETIME;
pub use hidden::HiddenMessages;
pub use prefetch::{Fetched, Prefetch, Reads, Subject};
pub use query::{
    Admission, Attachment, AttachmentPage, BacklogReader, BatchLimits, BlockedUsers, CatalogPage, CatalogPosition,
    ConversationOverview, ConversationScan, DirectoryPage, ErasureState, EventRun, NumberedEvent, PENDING_PAGE_LEN,
    Page, PendingDelivery, PendingKind, PendingPage, ReadUpto, ReportView, Room, RoomChanges, SentMessages,
    UserOverview, scan,
};
pub use record::{Batch, Command};
pub use reply::{Erased, Rejection, Reply};
pub use restore::{BacklogMark, NewEra};
pub use snapshot::{Chunk, SnapshotHeader, SnapshotReader, SnapshotWriter};
pub use state::{Checkpoint, LogPosition, ReadAhead, Rewrite, RewrittenFile, State, StateFile, WrittenCheckpoint};
pub use sweep_scan::{Scanned, SweepScan};
