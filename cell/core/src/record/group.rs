//! Commands about groups. Led by the group's home.

use cell_types::{ConversationId, GroupHistory, MemberChange, MemberRole, MessageId, UserId};
use serde::{Deserialize, Serialize};

/// Makes the group of this user and `mid`. Repeated with the same arguments, it changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MakeGroup {
    pub maker: UserId,
    pub mid: MessageId,
    pub name: String,
    pub history: GroupHistory,
    pub users: Vec<UserId>,
}

/// Adds, removes, leaves or gives a role. Every member hears of each, so a change of many users comes in parts: the first is refused
/// or accepted for all of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeMembers {
    pub by: UserId,
    pub conversation: ConversationId,
    /// Names a change that may be repeated.
    pub mid: Option<MessageId>,
    pub change: MemberChange,
    /// Of all parts.
    pub users: Vec<UserId>,
    /// From 0.
    pub part: u32,
    /// The new one, for a change of roles.
    pub role: Option<MemberRole>,
}

/// Users of one part.
const PART_LEN: usize = 16;

impl ChangeMembers {
    /// The users whom this part is about.
    pub fn of_part(&self) -> &[UserId] {
        self.users.chunks(PART_LEN).nth(self.part as usize).unwrap_or_default()
    }

    /// How many parts the whole change has: one at least.
    pub(crate) fn parts(&self) -> u32 {
        u32::try_from(self.users.len().div_ceil(PART_LEN).max(1)).unwrap_or(u32::MAX)
    }

    /// What is to follow when this part is done.
    pub fn next_part(self) -> Option<Self> {
        let next = Self { part: self.part + 1, ..self };
        (!next.of_part().is_empty()).then_some(next)
    }
}

/// Tells the members of a big group how far it has got.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TellHead {
    pub conversation: ConversationId,
}
