//! Commands for groups. They run at the group's home.

use cell_types::{ConversationId, GroupHistory, MemberChange, MemberRole, MessageId, UserId};
use serde::{Deserialize, Serialize};

/// Creates the group that this user and `mid` identify. A repeat with the same arguments changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MakeGroup {
    pub creator: UserId,
    pub mid: MessageId,
    pub name: String,
    pub history: GroupHistory,
    pub users: Vec<UserId>,
}

/// Adds or removes members, leaves the group, or assigns a role. Every member receives an event per user, so a change
/// of many users is split into parts. The first part is refused or accepted on behalf of all.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeMembers {
    pub by: UserId,
    pub conversation: ConversationId,
    /// The idempotency key of the change.
    pub mid: Option<MessageId>,
    pub change: MemberChange,
    /// The users of all parts.
    pub users: Vec<UserId>,
    /// The number of this part, from 0.
    pub part: u32,
    /// The new role, for a change of roles.
    pub role: Option<MemberRole>,
}

/// Users per part.
const PART_LEN: usize = 16;

impl ChangeMembers {
    /// The users whom this part is about.
    pub fn part_users(&self) -> &[UserId] {
        self.users.chunks(PART_LEN).nth(self.part as usize).unwrap_or_default()
    }

    /// How many parts the whole change has: one at least.
    pub(crate) fn parts(&self) -> u32 {
        u32::try_from(self.users.len().div_ceil(PART_LEN).max(1)).unwrap_or(u32::MAX)
    }

    /// The command for the next part, if there is one.
    pub fn next_part(self) -> Option<Self> {
        let next = Self { part: self.part + 1, ..self };
        (!next.part_users().is_empty()).then_some(next)
    }
}

/// Broadcasts a large group's head to the next part of its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BroadcastHead {
    pub conversation: ConversationId,
}
