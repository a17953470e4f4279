//! Decides whether a command whose reply was [`Reply::Sealed`] is worth a thaw. It reads the sealed block, which `apply` cannot.

use cell_types::UserId;

use super::conversation::backend::Actor;
use super::conversation::{amend, pin};
use crate::record::{Amend, AmendKind, BackendCommand, ConversationCommand, Moderated, Screened, Verdict, Write};
use crate::row::MessageBlockKey;
use crate::stored::Amendment;
use crate::tables::Tables;
use crate::{Command, Error, Reply, State};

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
        let tables = &self.tables;
        match command {
            Command::Amend(amend) => of_amendment(tables, amend, Actor::Client),
            Command::Identified(identified) => match &identified.write {
                Write::React(react) => of_amendment(tables, react, Actor::Client),
                Write::Pin(pin) if self.owns(pin.conversation.home()) && is_sealed(tables, pin)? => {
                    let decided = pin::decide(tables, (pin.conversation, pin.cseq), pin.on, Some(&pin.by))?;
                    Ok(decided.map_or_else(Thawing::Needless, |_| needed(Some(&pin.by))))
                }
                write => Ok(needed(Some(write.user()))),
            },
            Command::Conversation(command) => of_conversation_command(tables, command),
            Command::Post(post) => Ok(needed(Some(&post.message.sender))),
            Command::EraseConversation(_) | Command::Erasure(_) => Ok(Thawing::Needed { payer: None, deletes: true }),
            _ => Ok(needed(None)),
        }
    }

    /// The bytes that a report of this message stores as evidence. A sealed one counts as `sealed_len`.
    pub fn evidence_len(
        &self,
        id: cell_types::ConversationId,
        cseq: cell_types::Cseq,
        sealed_len: usize,
    ) -> Result<usize, Error> {
        let Some(block) = self.tables.messages.get(&MessageBlockKey::of(id, cseq))? else { return Ok(sealed_len) };
        let body_len = |message: &crate::stored::Message| message.body.as_ref().map_or(0, |body| body.as_bytes().len());
        Ok(block.get(cseq).map_or(0, |message| body_len(message) + message.flags.extras_len()))
    }
}

fn of_conversation_command(tables: &Tables, command: &ConversationCommand) -> Result<Thawing, Error> {
    match command {
        ConversationCommand::Moderated(Moderated { command: Screened::Edit(edit), verdict, .. }) => {
            let change = match (&edit.change, verdict) {
                (AmendKind::Edit { mid, .. }, Verdict::Replace(body)) => {
                    AmendKind::Edit { mid: *mid, body: body.clone() }
                }
                (change, _) => change.clone(),
            };
            Ok(match of_amendment(tables, &Amend { change, ..edit.clone() }, Actor::Client)? {
                Thawing::Needed { .. } if *verdict == Verdict::Refuse => {
                    Thawing::Needless(Reply::Rejected(crate::Rejection::Vetoed))
                }
                thawing => thawing,
            })
        }
        ConversationCommand::Report(report) | ConversationCommand::Commented(report, _) => Ok(needed(Some(&report.by))),
        ConversationCommand::Backend(BackendCommand::Amend { conversation, cseq, user, change }) => {
            let known = tables.conversations.get(conversation)?.filter(|_| tables.owns(conversation.home()));
            let message =
                known.map(|known| tables.retained_message(*conversation, &known, *cseq)).transpose()?.flatten();
            let Some(by) = user.clone().or(message.map(|message| message.sender.clone())) else {
                return Ok(needed(None));
            };
            of_amendment(
                tables,
                &Amend { by, conversation: *conversation, cseq: *cseq, change: change.clone() },
                Actor::Backend,
            )
        }
        ConversationCommand::Moderated(_) | ConversationCommand::Backend(_) => Ok(needed(None)),
    }
}

fn of_amendment(tables: &Tables, amend: &Amend, actor: Actor) -> Result<Thawing, Error> {
    if let Err(rejection) = tables.check_owner(amend.conversation.home()) {
        return Ok(Thawing::Needless(Reply::Rejected(rejection)));
    }
    let payer = (actor == Actor::Client).then(|| amend.by.clone());
    let needed = |amendment| Thawing::Needed { payer, deletes: amendment == Amendment::Deleted };
    Ok(amend::decide(tables, amend, actor)?.map_or_else(Thawing::Needless, needed))
}

/// Retention may have removed the message since the command was applied.
fn is_sealed(tables: &Tables, pin: &crate::record::Pin) -> Result<bool, Error> {
    let block = MessageBlockKey::of(pin.conversation, pin.cseq).block;
    Ok(tables.conversations.get(&pin.conversation)?.is_some_and(|conversation| conversation.is_sealed(block)))
}

fn needed(payer: Option<&UserId>) -> Thawing {
    Thawing::Needed { payer: payer.cloned(), deletes: false }
}
