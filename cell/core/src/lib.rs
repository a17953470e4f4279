//! The replicated state machine of a cell: `apply(record) -> replies and effects` over tables in memory and redb.
//!
//! No tokio, clock, randomness, files or configuration: it reads the record and its tables, nothing else. Followers run
//! the same `apply` and drop the effects. A rejection is an outcome that every replica reaches; an `Err` means that
//! this replica is broken.

pub mod cell;
pub mod cold;
mod files;
mod groups;
pub mod mailboxes;
pub mod messages;
pub mod ranges;
pub mod record;
mod removal;
pub mod state;
mod subscriptions;
#[cfg(test)]
mod tests;
pub mod users;

pub use cell::restore::{BacklogMark, NewEra};
pub use cell_store::Error;
pub use cell_store::{Checkpoint, ReadAhead, Rewrite, RewrittenFile, WrittenCheckpoint};
pub use files::query::{Attachment, AttachmentPage};
pub use groups::command::change_members::ACCEPTED_FOR_MS;
pub use groups::query::members::{Page, ReadUpto};
pub use groups::query::rooms::{Room, RoomChanges};
pub use mailboxes::backlog::BacklogKey;
pub use mailboxes::command::fan_out::INLINE_MEMBERS_MAX;
pub use mailboxes::query::backlog::{BacklogReader, PendingDelivery, PendingKind};
pub use messages::hidden::HiddenMessages;
pub use messages::query::catalog::{CatalogPage, CatalogPosition, ReportView};
pub use messages::query::directory::DirectoryPage;
pub use messages::query::scan;
pub use messages::query::sent::SentMessages;
pub use record::effect::Effect;
pub use record::reply::{Erased, Rejection, Reply};
pub use record::{Batch, Command};
pub use removal::sweep_scan::{Scanned, SweepScan};
pub use state::position::LogPosition;
pub use state::prefetch::{Fetched, Prefetch, Reads, Subject};
pub use state::screen::Screening;
pub use state::snapshot::chunk::Chunk;
pub use state::snapshot::reader::{SnapshotHeader, SnapshotReader};
pub use state::snapshot::writer::SnapshotWriter;
pub use state::{State, StateFile, Stats};
pub use subscriptions::query::{BatchLimits, EventRun, NumberedEvent, PENDING_PAGE_LEN, PendingPage};
pub use users::fences::FENCE_LIFETIME;
pub use users::query::account::ErasureState;
pub use users::query::blocks::BlockedUsers;
pub use users::query::find_conversations::ConversationScan;
pub use users::query::tokens::Admission;
pub use users::query::user_overview::{ConversationOverview, UserOverview};
