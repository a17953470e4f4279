//! The two questions about a user and a conversation: what their clients may do, and what they may see.

use std::sync::Arc;

use cell_store::Error;
use cell_types::policy::{Deed, Denial, Situation};
use cell_types::rules::{Joining, LeastRole};
use cell_types::{ConversationId, Cseq, GroupHistory, Level, MemberChange, UserId};

use super::tables::{Tables, expect_row};
use crate::groups::row::group::{Group, GroupMember};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::restrictions::ConductKey;
use crate::record::reply::Rejection;

/// A conversation, and the message after which a user can see it.
pub(crate) type Seen = (Arc<Conversation>, Cseq);

impl Tables {
    /// Why this member's clients may not do that, if so.
    pub(crate) fn forbids(&self, user: &UserId, id: ConversationId, deed: Deed) -> Result<Option<Rejection>, Error> {
        let conversation = expect_row(self.conversations.get(&id)?, "conversation")?;
        // Nearly every message ends here.
        if deed == Deed::Send && !(conversation.uses.rules || conversation.is_restricted || conversation.uses.silences)
        {
            return Ok(None);
        }
        let (frozen, silenced) = self.restrictions_of(id, &conversation, user)?;
        let role =
            self.group(id)?.map(|group| group.member(user.key()).map_or(cell_types::MemberRole::Member, |it| it.role));
        let situation = Situation { rules: self.rules(id)?, role, frozen, silenced };
        let situation = if self.level() < Level::POLICY { below_policy_level(situation, deed) } else { situation };
        Ok(situation.denial(deed).map(|denial| match denial {
            Denial::Role => Rejection::RoleForbids,
            Denial::Rule(text) => Rejection::Denied(text),
            Denial::Frozen => Rejection::Denied("the conversation is frozen"),
            Denial::Silenced => Rejection::Denied("you are silenced in this conversation"),
        }))
    }

    /// What a member sees. Earlier messages were removed, or precede the member's visible history.
    pub(crate) fn visible(&self, user: &UserId, id: ConversationId) -> Result<Option<Seen>, Error> {
        let known = self.conversations.get(&id)?;
        let Some(conversation) = known.filter(|known| known.exists()) else { return Ok(None) };
        let since = match self.group(id)? {
            Some(group) => group.member(user.key()).map(|member| group.hidden_upto(member)),
            None => conversation.index_of(user).map(|index| conversation.participants[index].since),
        };
        Ok(since.map(|since| since.max(conversation.floor.cseq)).map(|floor| (conversation, floor)))
    }

    /// What a member sees, or anybody who may view an open room.
    pub(crate) fn readable(&self, user: &UserId, id: ConversationId) -> Result<Option<Seen>, Error> {
        if let Some(seen) = self.visible(user, id)? {
            return Ok(Some(seen));
        }
        let Some(conversation) = self.conversations.get(&id)?.filter(|known| known.exists()) else { return Ok(None) };
        let Some(group) = self.group(id)? else { return Ok(None) };
        let is_open = self.is_viewable(id)? && !self.is_barred(id, &group, user)?;
        Ok(is_open.then(|| (Arc::clone(&conversation), conversation.floor.cseq)))
    }

    pub(crate) fn is_viewable(&self, id: ConversationId) -> Result<bool, Error> {
        self.rules(id).map(|rules| rules.join == Joining::Open && rules.history == GroupHistory::All)
    }

    /// Whether a user who is no member may neither join nor view an open room.
    pub(crate) fn is_barred(&self, id: ConversationId, group: &Group, user: &UserId) -> Result<bool, Error> {
        let conduct = self.conduct.get(&ConductKey { conversation: id, member: user.key() })?;
        Ok(conduct.is_some_and(|it| it.is_barred)
            || self.departure(id, group, user.key())? == Some(MemberChange::Remove))
    }
}

impl Group {
    /// The last message that the group's history setting hides from a member.
    pub(crate) fn hidden_upto(&self, member: &GroupMember) -> Cseq {
        match self.history {
            GroupHistory::All => Cseq::ZERO,
            GroupHistory::Join => member.since,
        }
    }

    /// Whether the member's devices may hold messages from before joining, which the history once showed. Those must learn of every
    /// edit and deletion.
    pub(crate) fn has_shown_all_to(&self, member: &GroupMember) -> bool {
        self.history == GroupHistory::All || member.joined_at().is_some_and(|joined| joined <= self.closed_at)
    }
}

/// What the log entries of earlier levels were checked against.
fn below_policy_level(mut situation: Situation, deed: Deed) -> Situation {
    if !matches!(deed, Deed::Send | Deed::Upload | Deed::Edit | Deed::React | Deed::Signal | Deed::Typing) {
        (situation.frozen, situation.silenced) = (false, false);
    }
    if deed == Deed::Edit {
        situation.rules.send = LeastRole::Member;
    }
    situation
}
