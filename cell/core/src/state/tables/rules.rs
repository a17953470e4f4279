//! Looks up a conversation's rules, restrictions and blocks.

use std::sync::Arc;

use cell_store::Error;
use cell_types::rules::LeastRole;
use cell_types::{ConversationId, MemberRole, Rules, UserId};

use super::{Tables, expect_row};
use crate::groups::row::group_details::GroupDetailsKey;
use crate::mailboxes::summary::Labels;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::restrictions::{ConductKey, RestrictionsKey};

impl Tables {
    /// The rules of a conversation that has a row.
    pub(crate) fn rules(&self, id: ConversationId) -> Result<Rules, Error> {
        let has_rules = expect_row(self.conversations.get(&id)?, "conversation")?.uses.rules;
        let details = if has_rules { self.group_details.get(&GroupDetailsKey(id))? } else { None };
        let mut rules = details.map(|details| details.rules).unwrap_or_default();
        rules.history = self.group(id)?.map_or(rules.history, |group| group.history);
        Ok(rules)
    }

    /// The labels at the conversation's home.
    pub(crate) fn home_labels(&self, id: ConversationId) -> Result<Labels, Error> {
        let stored = self.group_details.get(&GroupDetailsKey(id))?.unwrap_or_default();
        Ok(Labels {
            key: stored.key.clone(),
            data: stored.data.clone(),
            tags: stored.tags.clone(),
            rules: self.rules(id)?,
        })
    }

    /// The user's role. Both users of a direct conversation count as ordinary members, and so does an outsider.
    pub(crate) fn role_of(&self, id: ConversationId, user: &UserId) -> Result<MemberRole, Error> {
        let group = self.group(id)?;
        Ok(group.as_ref().and_then(|group| group.member(user.key())).map_or(MemberRole::Member, |member| member.role))
    }

    /// Whether the rules keep the other members from this user.
    pub(crate) fn hides_members_from(&self, id: ConversationId, user: &UserId) -> Result<bool, Error> {
        Ok(self.rules(id)?.members == LeastRole::Admin && self.role_of(id, user)? < MemberRole::Admin)
    }

    /// For a keyed direct conversation, the row of its pair's conversation without a key, which has their blocks.
    pub(crate) fn pair_of(
        &self,
        id: ConversationId,
        conversation: &Conversation,
    ) -> Result<Option<Arc<Conversation>>, Error> {
        if !id.is_keyed_direct() {
            return Ok(None);
        }
        self.conversations.get(&ConversationId::direct(&conversation.participants[0].user, conversation.peer_of(0)))
    }

    /// Whether the other user of a direct conversation has blocked this one.
    pub(crate) fn is_blocked(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        user: &UserId,
    ) -> Result<bool, Error> {
        let is_direct = id.kind() == cell_types::ConversationKind::Direct;
        Ok(is_direct && self.pair_of(id, conversation)?.as_deref().unwrap_or(conversation).is_user_blocked(user))
    }

    /// Whether the conversation is frozen, and whether the user is silenced in it.
    pub(crate) fn restrictions_of(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        user: &UserId,
    ) -> Result<(bool, bool), Error> {
        let (mut frozen, mut silenced) = (false, false);
        if conversation.is_restricted {
            let restrictions = expect_row(self.restrictions.get(&RestrictionsKey(id))?, "restrictions")?;
            (frozen, silenced) = (restrictions.frozen, restrictions.silenced.contains(user));
        }
        if conversation.uses.silences {
            let conduct = self.conduct.get(&ConductKey { conversation: id, member: user.key() })?;
            silenced |= conduct.is_some_and(|conduct| self.position.log_time < conduct.silenced_until);
        }
        Ok((frozen, silenced))
    }

    /// The least time between this user's messages, in milliseconds.
    pub(crate) fn slow_ms(&self, id: ConversationId, user: &UserId) -> Result<u64, Error> {
        Ok(if self.role_of(id, user)? == MemberRole::Member { self.rules(id)?.slow_ms.into() } else { 0 })
    }
}
