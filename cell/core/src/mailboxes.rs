//! Delivery: users' mailboxes and lists, the backlog for other cells, and acknowledgements.

pub(crate) mod actions;
pub(crate) mod backlog;
pub(crate) mod long_bodies;
pub(crate) mod stored;
pub(crate) mod summary;
pub(crate) mod view;

pub(crate) mod command {
    pub(crate) mod ack_deliveries;
    pub(crate) mod acknowledge;
    pub(crate) mod append;
    pub(crate) mod apply_deliveries;
    pub(crate) mod deliver;
    pub(crate) mod delivery;
    pub(crate) mod details;
    pub(crate) mod fan_out;
    pub(crate) mod imported;
    pub(crate) mod list;
    pub(crate) mod receipts;
    pub(crate) mod rewind;
    pub(crate) mod watermark;
    pub(crate) mod withdrawn;
}

pub(crate) mod query {
    pub(crate) mod backlog;
    pub(crate) mod conversations;
    pub(crate) mod list;
    pub(crate) mod mailbox;
    pub(crate) mod session;
    pub(crate) mod summary;
    pub(crate) mod unread;
}

pub(crate) mod row {
    pub(crate) mod listing;
    pub(crate) mod long_body;
    pub(crate) mod mailbox;
    pub(crate) mod member;
    pub(crate) mod outbox;
    pub(crate) mod receipt;
    pub(crate) mod uncounted;
    pub(crate) mod withdrawal;
}

pub use stored::{Amendment, Lineage, MailboxEntry, MailboxKind, Message};
pub use summary::{ConversationSummary, Counterpart, Details, Labels, OwnSettings, Standing};
pub use view::{ConversationPage, FreshReason, MailboxBounds, MailboxPage, SessionStart};
