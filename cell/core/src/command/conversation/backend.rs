//! Dispatches the commands of the application's backend, which is no member of any conversation.

use super::amend::annotate;
use super::labels::{open_direct, update_direct};
use super::post::{of_old_entry, post};
use super::report::resolve;
use super::restrict::silence;
use super::stream::end_stream;
use crate::command::group::change_members::change_members;
use crate::record::OpenDirect;
use crate::row::ReportKey;
use cell_types::{Attributes, ConversationKind};

use super::amend::amend_as;
use super::pin::set_pin;
use super::restrict::restrict;
use super::send::Author;
use crate::command::group::change_members::change_members_as;
use crate::command::group::delete::{delete_group, was_deleted_by};
use crate::command::group::make_group::create_group;
use crate::command::group::update::update_group;
use crate::record::{Amend, BackendCommand, UpdateGroup};
use crate::tables::Tables;
use crate::{Effect, Error, Rejection, Reply};

/// The party whose permissions apply to a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::command) enum Actor {
    Client,
    Backend,
}

pub(super) fn run(tables: &mut Tables, effects: &mut Vec<Effect>, command: &BackendCommand) -> Result<Reply, Error> {
    let id = command.conversation();
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Reply::Rejected(rejection));
    }
    let existing = tables.conversations.get(&id)?.filter(|conversation| conversation.exists());
    let floor = existing.map(|conversation| conversation.floor.cseq);
    match (command, floor) {
        (BackendCommand::OpenDirect(one, other), _) => {
            let users = (one.clone(), other.clone());
            open_direct(tables, &OpenDirect { users, key: None, data: None, attributes: Attributes::default() })
        }
        (BackendCommand::OpenDirectWith(open), _) => open_direct(tables, open),
        (BackendCommand::Resolve { report, note, .. }, _) => resolve(tables, ReportKey(id, *report), note.as_ref()),
        (BackendCommand::EndStream { cseq, body, .. }, _) => end_stream(tables, effects, (id, *cseq), body.as_ref()),
        (BackendCommand::CreateGroup(create), _) => create_group(tables, effects, create, &Attributes::default()),
        (BackendCommand::CreateGroupWith(create, attributes), _) => create_group(tables, effects, create, attributes),
        (BackendCommand::Send(send), _) => post(tables, effects, &of_old_entry(send, Author::Backend, &[])),
        (BackendCommand::SendFiles(send, files), _) => {
            post(tables, effects, &of_old_entry(send, Author::Backend, files))
        }
        (BackendCommand::SendSystem(send), _) => post(tables, effects, &of_old_entry(send, Author::System, &[])),
        (BackendCommand::SendSystemFiles(send, files), _) => {
            post(tables, effects, &of_old_entry(send, Author::System, files))
        }
        (BackendCommand::DeleteGroup { mid, .. }, None) if was_deleted_by(tables, id, *mid)? => Ok(Reply::Done),
        (_, None) => Ok(Reply::Rejected(Rejection::NoSuchConversation)),
        (BackendCommand::UpdateWith(update @ UpdateGroup { name: None, .. }, attributes), _)
            if id.kind() == ConversationKind::Direct =>
        {
            update_direct(tables, effects, update, attributes)
        }
        (
            BackendCommand::UpdateGroup(_)
            | BackendCommand::UpdateWith(..)
            | BackendCommand::DeleteGroup { .. }
            | BackendCommand::ChangeMembers(..),
            _,
        ) if id.kind() == ConversationKind::Direct => {
            Ok(Reply::Rejected(Rejection::Invalid("this is a direct conversation, and the request needs a group")))
        }
        (BackendCommand::UpdateGroup(update), _) => update_group(tables, effects, update, &Attributes::default()),
        (BackendCommand::UpdateWith(update, attributes), _) => update_group(tables, effects, update, attributes),
        (BackendCommand::DeleteGroup { mid, .. }, _) => delete_group(tables, effects, id, *mid),
        (BackendCommand::ChangeMembers(change, left_out), _) => {
            change_members_as(tables, effects, change, left_out, Actor::Backend)
        }
        (BackendCommand::Amend { cseq, user, change, .. }, _) => {
            let sender = || {
                let message = tables.with_existing(id, |known| {
                    Ok(tables.retained_message(id, &known, *cseq)?.ok_or(Rejection::NoSuchMessage))
                });
                message.map(|message| message.map(|message| message.sender.clone()))
            };
            match user.clone().map_or_else(sender, |user| Ok(Ok(user)))? {
                Ok(by) => {
                    let amend = Amend { by, conversation: id, cseq: *cseq, change: change.clone() };
                    amend_as(tables, effects, &amend, Actor::Backend)
                }
                Err(rejection) => Ok(Reply::Rejected(rejection)),
            }
        }
        (BackendCommand::Leave(change), _) => change_members(tables, effects, change, &[]),
        (BackendCommand::Silence { user, until, .. }, _) => silence(tables, effects, id, user, *until),
        (BackendCommand::Annotate { cseq, meta, revision, .. }, _) => {
            annotate(tables, effects, (id, *cseq), meta.as_ref(), *revision)
        }
        (BackendCommand::Pin { cseq, .. }, Some(floor)) if *cseq <= floor => {
            Ok(Reply::Rejected(Rejection::NoSuchMessage))
        }
        (BackendCommand::Pin { cseq, on, .. }, _) => {
            let owner = tables.owner_of(id)?;
            set_pin(tables, effects, (id, *cseq), *on, owner.as_ref())
        }
        (BackendCommand::Restrict { frozen, silenced, .. }, _) => restrict(tables, effects, id, *frozen, silenced),
    }
}
