//! Adds to a change what only other cells know: who blocks the user who adds them, and whose imported data was erased.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cell_api::op::RecordOp;
use cell_core::Reply;
use cell_core::record::{Action, Change, ChangeMembers, ImportedMessage, Verdict};
use cell_protocol::{ErrorCode, Failure};
use cell_types::{ConversationKind, FileId, MemberChange, Timestamp, UserId};
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::chat::delivery::Dispatcher;
use crate::chat::home::leader::Leader;
use crate::chat::home::refusal::{blocks_unknown, electing};

const QUERIES_AT_ONCE: usize = 64;

pub(super) struct Lookups {
    pub(super) leader: Arc<Leader>,
    pub(super) dispatcher: Arc<Dispatcher>,
}

pub(super) fn are_needed(change: &Change) -> bool {
    match &change.action {
        Action::MakeGroup(_) => change.verdict != Verdict::Refuse,
        // Also a refused one, which may be the repeat of an accepted change that has parts left.
        Action::ChangeMembers(_) => adds_members(&change.action) || !change.actor.is_client(),
        Action::Import(_) => true,
        _ => false,
    }
}

pub(super) const fn adds_members(action: &Action) -> bool {
    matches!(action, Action::MakeGroup(_) | Action::ChangeMembers(ChangeMembers { change: MemberChange::Add, .. }))
}

impl Lookups {
    /// Returns the reply if the change needs no log entry.
    pub(super) async fn complete(&self, Change { actor, action, .. }: &mut Change) -> Result<Option<Reply>, Failure> {
        match (action, actor.client()) {
            (Action::MakeGroup(make), _) => make.left_out = self.blockers(actor.user(), &make.users).await?,
            (Action::ChangeMembers(add), Some(user)) => add.left_out = self.blockers(Some(user), &add.users).await?,
            // The backend adds in the owner's name.
            (Action::ChangeMembers(members), None) => {
                let id = members.conversation;
                let owner = self.leader.read_confirmed(|state| state.group_owner(id)).await?;
                if id.kind() == ConversationKind::Direct {
                    return Err(Failure::new(
                        ErrorCode::BadRequest,
                        "the members of a direct conversation cannot change",
                    ));
                }
                if members.users.is_empty() {
                    return Ok(Some(Reply::Done));
                }
                let adder = owner.as_ref().filter(|_| members.change == MemberChange::Add);
                members.left_out = self.blockers(adder, &members.users).await?;
            }
            (Action::Import(import), _) => {
                let erased_before = self.erased_before(&import.messages).await?;
                import.erased = strip_erased(&erased_before, &mut import.messages, &mut import.files);
            }
            _ => {}
        }
        Ok(None)
    }

    /// The users in `among` who block `user`.
    async fn blockers(&self, user: Option<&UserId>, among: &[UserId]) -> Result<Vec<UserId>, Failure> {
        let Some(user) = user else { return Ok(Vec::new()) };
        let found = if self.leader.is_leader() { self.dispatcher.blockers(user, among).await } else { None };
        found.ok_or_else(|| if self.leader.is_leader() { blocks_unknown() } else { electing() })
    }

    /// Queries the home cells of all users who sent a message or a reaction.
    async fn erased_before(&self, messages: &[ImportedMessage]) -> Result<BTreeMap<UserId, Timestamp>, Failure> {
        let users: BTreeSet<UserId> =
            messages.iter().flat_map(|it| it.reactions.iter().map(|(by, _)| by).chain([&it.sender])).cloned().collect();
        let query = |user: UserId| async move {
            let before = self.leader.router.call_record(&user, RecordOp::ErasedBefore).await;
            before.map(|before| (user, before))
        };
        stream::iter(users).map(query).buffer_unordered(QUERIES_AT_ONCE).try_collect().await
    }
}

/// Removes erased content, so that it never enters the log. Returns the indexes of the messages that have lost their
/// body.
fn strip_erased(
    erased_before: &BTreeMap<UserId, Timestamp>,
    messages: &mut [ImportedMessage],
    files: &mut [Vec<FileId>],
) -> Vec<usize> {
    let mut erased = Vec::new();
    for (index, message) in messages.iter_mut().enumerate() {
        let is_erased = |user: &UserId| erased_before.get(user).is_some_and(|before| message.ts < *before);
        message.reactions.retain(|(by, _)| !is_erased(by));
        if is_erased(&message.sender) {
            message.body = cell_types::Body::from_checked("0".into());
            files.get_mut(index).into_iter().for_each(Vec::clear);
            erased.push(index);
        }
    }
    erased
}
