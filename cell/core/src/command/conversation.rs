//! What members do in a conversation: messages, their changes, read positions and timers.

pub(super) mod amend;
pub(super) mod announce;
pub(super) mod backend;
pub(super) mod import;
pub(super) mod index;
pub(super) mod labels;
pub(super) mod log;
pub(super) mod mark_read;
pub(super) mod moderate;
pub(super) mod pin;
pub(super) mod post;
pub(super) mod publish;
mod react;
pub(super) mod report;
pub(super) mod restrict;
pub(super) mod send;
pub(super) mod set_timer;
mod stream;

use crate::record::ConversationCommand;
use crate::tables::Tables;
use crate::{Effect, Error, Reply};

pub(super) fn run(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    command: &ConversationCommand,
) -> Result<Reply, Error> {
    match command {
        ConversationCommand::Moderated(moderated) => moderate::moderate(tables, effects, moderated),
        ConversationCommand::Report(report) => report::report(tables, effects, report, None),
        ConversationCommand::Commented(report, comment) => report::report(tables, effects, report, Some(comment)),
        ConversationCommand::Backend(command) => backend::run(tables, effects, command),
    }
}
