//! Conversations at their home: messages, their changes, the event log, history and search.

pub(crate) mod actions;
pub mod content;
pub(crate) mod dedupe;
pub(crate) mod extras;
pub(crate) mod hidden;
pub(crate) mod import_batch;
pub(crate) mod view;

pub(crate) mod command {
    pub(crate) mod amend;
    pub(crate) mod announce;
    pub(crate) mod import;
    pub(crate) mod index;
    pub(crate) mod labels;
    pub(crate) mod log;
    pub(crate) mod mark_read;
    pub(crate) mod pin;
    pub(crate) mod publish;
    pub(crate) mod react;
    pub(crate) mod report;
    pub(crate) mod restrict;
    pub(crate) mod send;
    pub(crate) mod set_timer;
    pub(crate) mod stream;
}

pub(crate) mod query {
    pub(crate) mod backend;
    pub(crate) mod catalog;
    pub(crate) mod directory;
    pub(crate) mod events;
    pub(crate) mod frame_size;
    pub(crate) mod history;
    pub(crate) mod imported;
    pub(crate) mod notices;
    pub(crate) mod pins;
    pub(crate) mod replies;
    pub mod scan;
    pub(crate) mod sent;
}

pub(crate) mod row {
    pub(crate) mod bucket;
    pub(crate) mod catalog;
    pub(crate) mod conversation;
    pub(crate) mod details;
    pub(crate) mod event;
    pub(crate) mod message;
    pub(crate) mod message_ref;
    pub(crate) mod outsider;
    pub(crate) mod replies;
    pub(crate) mod report;
    pub(crate) mod requests;
    pub(crate) mod restrictions;
    pub(crate) mod tagged;
    pub(crate) mod unlisted;
}

pub use extras::{Extras, MessageFlags};
pub use row::report::StoredReport;
pub use view::{Description, LoggedEvent};
pub use view::{History, HistoryNotice, HistoryPage, ReplyCounts};
