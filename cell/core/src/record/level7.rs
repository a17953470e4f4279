//! Writes commands as release 0.3.0 reads them, until an upgrade from it is finalized. The next release deletes this module.

use cell_types::{Level, MemberChange};
use serde::{Serialize, Serializer};

use super::frozen::{
    Author, BackendCommand, ConversationCommand, ErasureCommand, FileCommand, Frozen, Post, Screened, TaggedPost, Write,
};
use crate::messages::actions::AmendKind;
use crate::record::Command;
use crate::record::actor::Actor;
use crate::record::change::{Action, Change, Verdict};

/// Serializes a command in its form at level 7, if it has one.
pub(crate) struct AtLevel7<'a>(pub(crate) &'a Command);

impl Serialize for AtLevel7<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Command::Change(change) => frozen(change),
            Command::CompleteFile(it) => {
                Some(Frozen::File(FileCommand::Complete(it.conversation, it.file, it.content)))
            }
            Command::ForgetFiles(files) => Some(Frozen::File(FileCommand::Forget(files.clone()))),
            _ => None,
        }
        .as_ref()
        .map_or(Form::Current(self.0), Form::Frozen)
        .serialize(serializer)
    }
}

#[derive(Serialize)]
#[serde(untagged)]
enum Form<'a> {
    Current(&'a Command),
    Frozen(&'a Frozen),
}

/// The level that a change needs. An action or a field that this module does not know thus waits for the upgrade.
pub(crate) fn level(change: &Change) -> Level {
    match frozen(change).map(Command::from) {
        Some(Command::Change(read)) if read.action == change.action && !change.action.sets_later_rule() => {
            Level::INITIAL
        }
        _ => Level::ACTORS,
    }
}

fn frozen(change: &Change) -> Option<Frozen> {
    let Change { actor, action, mid, verdict, must_exist } = change.clone();
    let (user, is_client) = (actor.user().cloned(), actor.is_client());
    let backend = |command| Frozen::Conversation(ConversationCommand::Backend(command));
    let moderated = |command| Frozen::Conversation(ConversationCommand::Moderated(command, verdict.clone(), true));
    let identified = |write| Frozen::Identified(mid, write);
    Some(match action {
        Action::Send(it) => {
            let author = match actor {
                Actor::User(_) => Author::Client,
                _ if it.is_system => Author::System,
                _ => Author::Backend,
            };
            let message = (user?, it.to, it.mid, it.body, it.after, it.re);
            let (files, is_stream, push) = (it.files, it.is_stream, it.push);
            Frozen::Post(TaggedPost(Post { message, author, files, verdict, must_exist, is_stream, push }))
        }
        Action::Amend(it) if !is_client => backend(BackendCommand::Amend(it.conversation, it.cseq, user, it.change)),
        Action::Amend(it) => match (user?, it.conversation, it.cseq, it.change) {
            react @ (.., AmendKind::React { .. }) => identified(Write::React(react)),
            edit if verdict != Verdict::Allow => moderated(Screened::Edit(edit)),
            amend => Frozen::Amend(amend),
        },
        Action::Annotate(it) => backend(BackendCommand::Annotate(it.conversation, it.cseq, it.meta, it.revision)),
        Action::EndStream(it) => backend(BackendCommand::EndStream(it.conversation, it.cseq, it.body)),
        Action::MarkRead(it) => Frozen::MarkRead((user?, it.conversation, it.upto)),
        Action::Pin(it) if is_client => identified(Write::Pin((user?, it.conversation, it.cseq, it.on))),
        Action::Pin(it) => backend(BackendCommand::Pin(it.conversation, it.cseq, it.on)),
        Action::SetTimer(it) if is_client => identified(Write::SetTimer((user?, it.conversation, it.ttl))),
        Action::Report(it) => Frozen::Conversation(match ((user?, it.conversation, it.cseq, it.reason), it.comment) {
            (report, Some(comment)) => ConversationCommand::Commented(report, comment),
            (report, None) => ConversationCommand::Report(report),
        }),
        Action::Resolve(it) => backend(BackendCommand::Resolve(it.conversation, it.report, it.note)),
        Action::Restrict(it) => backend(BackendCommand::Restrict(it.conversation, it.frozen, it.silenced)),
        Action::Silence(it) => backend(BackendCommand::Silence(it.conversation, it.user, it.until)),
        Action::OpenDirect(it) => backend(BackendCommand::OpenDirectWith(it.users, it.key, it.data, it.attributes)),
        Action::Update(it) if is_client => Frozen::Rename((user?, it.conversation, it.mid, it.name?)),
        Action::Update(it) => {
            backend(BackendCommand::UpdateWith((it.conversation, it.mid, it.name, it.data), it.attributes))
        }
        Action::Import(it) => Frozen::Erasure(ErasureCommand::Import(
            (it.conversation, it.users, it.after, it.messages),
            it.files,
            it.erased,
        )),
        Action::MakeGroup(it) if is_client => match (user?, it.mid, it.name, it.history, it.users) {
            make if verdict == Verdict::Allow => Frozen::MakeGroupWithout(make, it.left_out),
            make => moderated(Screened::MakeGroup(make, it.left_out)),
        },
        Action::MakeGroup(it) => {
            let create = (it.mid, it.name, it.history, it.users, user, it.key, it.data, it.left_out);
            backend(BackendCommand::CreateGroupWith(create, it.attributes))
        }
        Action::ChangeMembers(it) => {
            let change =
                (it.requester(&actor)?.clone(), it.conversation, it.mid, it.change, it.users, it.part, it.role);
            match (is_client, it.change) {
                (true, MemberChange::Add) if verdict == Verdict::Allow => Frozen::AddWithout(change, it.left_out),
                (true, MemberChange::Add) => moderated(Screened::Add(change, it.left_out)),
                (true, _) => Frozen::ChangeMembers(change),
                (false, MemberChange::Leave) => backend(BackendCommand::Leave(change)),
                (false, _) => backend(BackendCommand::ChangeMembers(change, it.left_out)),
            }
        }
        Action::Join(it) => identified(Write::Join(user?, it.conversation)),
        Action::DeleteGroup(it) => backend(BackendCommand::DeleteGroup(it.conversation, it.mid)),
        Action::ReserveFile(it) => {
            let may_start_direct = is_client.then_some(!must_exist);
            Frozen::File(FileCommand::Reserve(user?, it.to, it.request, it.name, it.size, may_start_direct))
        }
        Action::ReleaseFile(it) => Frozen::File(FileCommand::Release(user?, it.conversation, it.file)),
        Action::Block(it) => identified(Write::Block((user?, it.user, it.on))),
        Action::Hide(it) => Frozen::Hide((user?, it.conversation, it.cseq)),
        Action::Clear(it) => Frozen::Clear((user?, it.conversation, it.upto)),
        Action::Arrange(it) => {
            identified(Write::Arrange((user?, it.conversation, it.mute_until, it.archived), it.marked, it.notify))
        }
        Action::ReadAll(it) => identified(Write::ReadAll(user?, it.tag)),
        Action::ShowPresence(it) => identified(Write::ShowPresence(user?, it.to)),
        Action::RegisterPush(it) => Frozen::RegisterPush((user?, it.device, it.registration)),
        Action::ReplayPushes(it) => Frozen::ReplayPushes(it.user),
        Action::Account(it) => Frozen::Account(it.user, it.change),
        Action::RevokeTokens(it) => Frozen::RevokeTokens((it.user, it.device, it.skew_millis)),
        Action::FenceUser(it) => Frozen::Erasure(ErasureCommand::Fence(it.user, it.before)),
        Action::EraseConversation(it) => match ((it.user, it.conversation, it.after), it.before) {
            (erase, Some(before)) => Frozen::Erasure(ErasureCommand::RepeatInConversation(erase, before)),
            (erase, None) => Frozen::EraseConversation(erase),
        },
        Action::ForgetConversation(it) => Frozen::ForgetConversation((it.user, it.conversation, it.upto)),
        Action::EraseUser(it) => match it.before {
            Some(before) => Frozen::Erasure(ErasureCommand::RepeatAtHome(it.user, before)),
            None => Frozen::EraseUser(it.user),
        },
        _ => return None,
    })
}
