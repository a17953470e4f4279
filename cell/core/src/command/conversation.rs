//! What members do in a conversation: messages, their changes, read positions and timers.

pub(super) mod amend;
pub(super) mod announce;
pub(super) mod import;
pub(super) mod index;
pub(super) mod labels;
pub(super) mod log;
pub(super) mod mark_read;
pub(super) mod pin;
pub(super) mod publish;
mod react;
pub(super) mod report;
pub(super) mod restrict;
pub(super) mod send;
pub(super) mod set_timer;
pub(super) mod stream;
