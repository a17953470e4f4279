//! The actions on groups, and the broadcast of a large group's head. They run at the group's home.

use cell_types::{Attributes, Body, ConversationId, GroupHistory, MemberChange, MemberRole, MessageId, UserId};
use serde::{Deserialize, Serialize};

use crate::record::action::action;
use crate::record::actor::Actor;

action! {
    /// Creates a group, which the actor's user owns. A repeat with the same arguments changes nothing.
    pub struct MakeGroup {
        mid: MessageId,
        name: String,
        history: GroupHistory,
        users: Vec<UserId>;
        /// Those of `users` who block the owner. A retry may list others.
        1 left_out: Vec<UserId>,
        /// It identifies the group for good, whatever the `mid` is.
        2 key: Option<String>,
        3 data: Option<Body>,
        4 attributes: Attributes,
    }
}

impl MakeGroup {
    pub fn conversation(&self, owner: Option<&UserId>) -> ConversationId {
        match (&self.key, owner) {
            (Some(key), _) => ConversationId::group_with_key(key),
            (None, Some(owner)) => ConversationId::group(owner, self.mid),
            (None, None) => ConversationId::group_without_owner(self.mid),
        }
    }
}

action! {
    /// Adds or removes members, leaves the group, or assigns a role. Every member receives an event per user, so a change
    /// of many users is split into parts. The first part is refused or accepted on behalf of all.
    pub struct ChangeMembers {
        conversation: ConversationId,
        /// The idempotency key of the change.
        mid: Option<MessageId>,
        change: MemberChange,
        /// The users of all parts.
        users: Vec<UserId>;
        /// The number of this part, from 0.
        1 part: u32,
        /// The new role, for a change of roles.
        2 role: Option<MemberRole>,
        /// Those of `users` who block the user who adds them. A retry may list others.
        3 left_out: Vec<UserId>,
    }
}

/// Users per part.
const PART_LEN: usize = 16;

impl ChangeMembers {
    /// The user who leaves, or whose `mid` identifies the change. `None` if it names nobody.
    pub(crate) fn requester<'a>(&'a self, actor: &'a Actor) -> Option<&'a UserId> {
        actor.user().or(self.users.first())
    }

    /// The users whom this part is about.
    pub fn part_users(&self) -> &[UserId] {
        self.users.chunks(PART_LEN).nth(self.part as usize).unwrap_or_default()
    }

    /// How many parts the whole change has: one at least.
    pub(crate) fn parts(&self) -> u32 {
        u32::try_from(self.users.len().div_ceil(PART_LEN).max(1)).unwrap_or(u32::MAX)
    }

    /// The next part, if there is one.
    pub fn next_part(&self) -> Option<Self> {
        (self.part + 1 < self.parts()).then(|| Self { part: self.part + 1, ..self.clone() })
    }
}

action! {
    /// Makes the actor's user a member of an open group.
    pub struct Join {
        conversation: ConversationId;
    }
}

action! {
    /// Only a repeat with the same `mid` succeeds again.
    pub struct DeleteGroup {
        conversation: ConversationId,
        mid: MessageId;
    }
}

/// Broadcasts a large group's head to the next part of its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BroadcastHead {
    pub conversation: ConversationId,
}
