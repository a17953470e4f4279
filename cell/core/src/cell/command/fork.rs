//! A conversation that is older than its range's era forks before anything changes it.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationId, Era};

use crate::messages::row::conversation::Conversation;
use crate::record::Command;
use crate::record::change::{Action, Verdict};
use crate::state::tables::{Tables, expect_row};

/// Forks the conversation that a command is about, if it is older than its range's era.
pub(crate) fn fork_before(tables: &mut Tables, command: &Command) -> Result<(), Error> {
    if tables.cell.ranges.iter().all(|(_, epoch)| Era::of_epoch(*epoch) == Era::ZERO) {
        return Ok(());
    }
    conversation_of(command).map_or(Ok(()), |id| fork(tables, id))
}

pub(crate) fn fork(tables: &mut Tables, id: ConversationId) -> Result<(), Error> {
    let era = tables.cell.era(id.home());
    let is_old = |tables: &Tables| {
        Ok::<_, Error>(tables.conversations.get(&id)?.is_some_and(|it| it.lineage.incarnation < era.get()))
    };
    if era > Era::ZERO && tables.owns(id.home()) && is_old(tables)? {
        expect_row(tables.conversations.get_mut(&id)?, "conversation")?.fork(era);
    }
    Ok(())
}

impl Tables {
    /// The conversation as other cells must see it: forked, even if no command has used it yet. Otherwise the
    /// acknowledgement of a delivery under the old lineage would clear the outbox row that the resync has created.
    pub(crate) fn conversation_in_era(&self, id: ConversationId) -> Result<Arc<Conversation>, Error> {
        let (mut conversation, era) =
            (expect_row(self.conversations.get(&id)?, "conversation")?, self.cell.era(id.home()));
        if conversation.lineage.incarnation < era.get() {
            Arc::make_mut(&mut conversation).fork(era);
        }
        Ok(conversation)
    }
}

fn conversation_of(command: &Command) -> Option<ConversationId> {
    match command {
        // A client's new group has nothing to fork, and its repeat changes nothing.
        Command::Change(change)
            if matches!(change.action, Action::MakeGroup(_))
                && change.actor.is_client()
                && change.verdict == Verdict::Allow =>
        {
            None
        }
        Command::Change(change) => change.conversation(),
        Command::BroadcastHead(broadcast) => Some(broadcast.conversation),
        Command::CompleteFile(complete) => Some(complete.conversation),
        _ => None,
    }
}
