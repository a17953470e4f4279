//! A replica's part in a restore. The planner calls it through the admin API. See `docs/dev/restore.md`.
//!
//! ```text
//! inspect      plan: selects a chain and checks it; changes nothing
//! load         plan, replay into a staged file, read the notes; the next start takes that file (cell_raft::load)
//! step         enters the log; resync: the leader then drives the walks through the cell's rows
//! ```

mod attachments;
mod error;
mod notes;
mod plan;
mod replay;
mod resync;
mod sealed;
mod service;
mod source;
#[cfg(test)]
mod tests;

pub(crate) use attachments::Uploads;
pub use error::Error;
pub use plan::{StoreContents, check_store};
pub(crate) use replay::{File, load_chain, read_chain};
pub(crate) use sealed::missing_segments;
pub use service::Restorer;
pub use source::{OpenSource, Source, SourceKind, Sources};
