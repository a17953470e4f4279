//! Finds a user's conversations by scanning every conversation at its home. After a recovery, the user's own home may
//! not know them all.

use cell_store::{Entity, Error};
use cell_types::{ConversationId, Cseq, PlacementKey, UserId};

use super::user_overview::ConversationOverview;
use crate::groups::row::group::Group;
use crate::mailboxes::summary::{Counterpart, OwnSettings};
use crate::messages::hidden::HiddenMessages;
use crate::messages::row::conversation::Conversation;
use crate::record::reply::Rejection;
use crate::removal::command::sweep::next_entity;
use crate::state::State;
use crate::state::key::ChatEntity;
use crate::users::row::member_settings::MemberSettingsKey;

/// Users and conversations that one call scans. No log entry is applied meanwhile.
const SCANNED_MAX: usize = if cfg!(test) { 3 } else { 500 };

/// This many group members take about as long to read as one conversation.
const MEMBERS_PER_STEP: usize = 16;

/// The result of one call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationScan {
    pub conversations: Vec<ConversationOverview>,
    /// The position from which to continue. `None` at the end of the key space.
    pub next: Option<ConversationId>,
}

impl State {
    /// The conversations in which the user can read messages or has settings, and the groups of which the user was ever
    /// a member. The scan starts at `from`, which need not exist, and stops at the end of its range at the latest.
    pub fn find_conversations(
        &self,
        user: &UserId,
        from: ConversationId,
    ) -> Result<Result<ConversationScan, Rejection>, Error> {
        let range = match self.served_range(from.home()) {
            Ok(range) => range,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let (mut conversations, mut scanned, mut next) = (Vec::new(), 0, Some(Entity::conversation(from)));
        while let Some(entity) = next {
            if scanned >= SCANNED_MAX {
                return Ok(Ok(ConversationScan { conversations, next: Some(entity.conversation_at_most()) }));
            }
            scanned += 1;
            if let Some(id) = entity.as_conversation()
                && let Some(conversation) = self.tables.conversations.get(&id)?
            {
                conversations.extend(match self.tables.group(id)? {
                    Some(group) => {
                        scanned += group.members.len() / MEMBERS_PER_STEP;
                        in_group(user, id, &conversation, &group)
                    }
                    None => self.in_direct(user, id, &conversation)?,
                });
            }
            next = next_entity(&self.tables, entity, range)?;
        }
        let end_key = u64::try_from(range.end()).ok().map(PlacementKey::new);
        Ok(Ok(ConversationScan { conversations, next: end_key.map(|key| Entity::before(key).conversation_at_most()) }))
    }

    /// After an erasure, the conversation is omitted until it has a new message.
    fn in_direct(
        &self,
        user: &UserId,
        id: ConversationId,
        conversation: &Conversation,
    ) -> Result<Option<ConversationOverview>, Error> {
        let Some(index) = conversation.index_of(user) else {
            let outsider = self
                .tables
                .outsiders
                .get(&crate::messages::row::outsider::OutsiderKey { conversation: id, member: user.key() })?;
            let (head, read) = (Cseq::ZERO, Cseq::ZERO);
            return Ok(outsider.map(|_| ConversationOverview {
                id,
                with: None,
                head,
                read,
                own: OwnSettings::default(),
            }));
        };
        let (own, head) = (&conversation.participants[index], conversation.head);
        let settings = self.tables.member_settings.get(&MemberSettingsKey { conversation: id, member: user.key() })?;
        let hides = settings.is_some_and(|settings| settings.hidden != HiddenMessages::default());
        Ok((head > own.since || own.blocks || hides).then(|| ConversationOverview {
            id,
            with: Some(Counterpart::User(conversation.peer_of(index).clone())),
            head,
            read: own.read,
            own: OwnSettings { blocked: own.blocks, ..OwnSettings::default() },
        }))
    }
}

/// Includes the group even after an erasure, because only the messages show whether a former member's data remains.
fn in_group(
    user: &UserId,
    id: ConversationId,
    conversation: &Conversation,
    group: &Group,
) -> Option<ConversationOverview> {
    // The sender of a system message is a participant without being a member.
    let is_in = group
        .known(user.key())
        .map(|member| member.is_present())
        .or_else(|| conversation.index_of(user).map(|_| false))?;
    let read = conversation.index_of(user).map_or(Cseq::ZERO, |index| conversation.participants[index].read);
    let members = u32::try_from(group.present().count()).unwrap_or(u32::MAX);
    let with = is_in.then(|| Counterpart::Group { name: group.name.clone(), members });
    // A former member must not learn the group's current head.
    let head = if is_in { conversation.head } else { read };
    Some(ConversationOverview { id, with, head, read, own: OwnSettings::default() })
}
