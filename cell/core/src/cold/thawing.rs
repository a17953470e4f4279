//! Decides whether a command whose reply was [`Reply::Sealed`] is worth a thaw. It reads the sealed block, which `apply` cannot.

use cell_store::Error;
use cell_types::UserId;

use crate::mailboxes::stored::Amendment;
use crate::messages::actions::Pin;
use crate::messages::command::{amend, pin};
use crate::messages::row::message::MessageBlockKey;
use crate::record::Command;
use crate::record::change::{Action, Change, Verdict};
use crate::record::reply::{Rejection, Reply};
use crate::state::State;
use crate::state::tables::Tables;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Thawing {
    /// The command changes nothing, and this is its reply.
    Needless(Reply),
    Needed {
        /// The client's user, who is charged for the thawed bytes.
        payer: Option<UserId>,
        /// It removes data, so it may use the volume's reserve.
        deletes: bool,
    },
}

impl State {
    pub fn thawing(&self, command: &Command) -> Result<Thawing, Error> {
        let Command::Change(change) = command else { return Ok(Thawing::Needed { payer: None, deletes: false }) };
        if let Some(Err(rejection)) = change.home().map(|key| self.tables.check_owner(key)) {
            return Ok(Thawing::Needless(Reply::Rejected(rejection)));
        }
        let payer = change.actor.client().cloned();
        Ok(deletes(&self.tables, change)?.map_or_else(Thawing::Needless, |deletes| Thawing::Needed { payer, deletes }))
    }

    /// The bytes that a report of this message stores as evidence. A sealed one counts as `sealed_len`.
    pub fn evidence_len(
        &self,
        id: cell_types::ConversationId,
        cseq: cell_types::Cseq,
        sealed_len: usize,
    ) -> Result<usize, Error> {
        let Some(block) = self.tables.messages.get(&MessageBlockKey::of(id, cseq))? else { return Ok(sealed_len) };
        let body_len =
            |message: &crate::mailboxes::stored::Message| message.body.as_ref().map_or(0, |body| body.as_bytes().len());
        Ok(block.get(cseq).map_or(0, |message| body_len(message) + message.flags.extras_len()))
    }
}

/// Whether the change removes data, or its reply if it changes nothing.
fn deletes(tables: &Tables, change: &Change) -> Result<Result<bool, Reply>, Error> {
    Ok(match &change.action {
        Action::Amend(request) => {
            match amend::decide(tables, &change.actor, &amend::replaced(request, change.stored_body()))? {
                Ok(_) if change.verdict == Verdict::Refuse => Err(Reply::Rejected(Rejection::Vetoed)),
                decided => decided.map(|amendment| amendment == Amendment::Deleted),
            }
        }
        Action::Pin(request) if is_sealed(tables, request)? => {
            pin::decide(tables, request, tables.named(&change.actor, request.conversation)?.as_ref())?.map(|_| false)
        }
        action => Ok(matches!(action, Action::EraseConversation(_))),
    })
}

/// Retention may have removed the message since the command was applied.
fn is_sealed(tables: &Tables, pin: &Pin) -> Result<bool, Error> {
    let block = MessageBlockKey::of(pin.conversation, pin.cseq).block;
    Ok(tables.conversations.get(&pin.conversation)?.is_some_and(|conversation| conversation.is_sealed(block)))
}
