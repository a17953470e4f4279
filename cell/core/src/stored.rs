//! Public types whose encoding is part of the storage format. Their fields and the order of their variants never change; a new
//! variant is appended, and needs a feature level. Types that are only shown are in [`crate::view`].

mod cell;
mod extras;
mod mailbox;
mod profile;
mod push;
mod summary;

pub use cell::{Identity, OwnedRange, Registered, Setting, Settings, SigningKey};
pub use extras::{Extras, MessageFlags};
pub use mailbox::{Amendment, Lineage, MailboxEntry, MailboxKind, Message};
pub use profile::{Profile, ProfileFields};
pub use push::{DeadPush, PushDevice};
pub(crate) use summary::GroupCounts;
pub use summary::{ConversationSummary, Counterpart, Details, Labels, OwnSettings, Standing};
