//! What the members of a conversation may do.

use serde::{Deserialize, Serialize};

use crate::{GroupHistory, MemberRole};

/// The longest pause that [`Rules::slow_ms`] can demand: one hour.
pub const SLOW_MS_MAX: u32 = 3_600_000;

/// The lowest role that may do something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LeastRole {
    Member,
    Admin,
}

/// Whose clients may add members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Adders {
    Admin,
    Member,
    Nobody,
}

/// How a user becomes a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Joining {
    Invited,
    /// Any user may join, or view the group if its history is open too.
    Open,
}

macro_rules! rules {
    ($($(#[$doc:meta])* $field:ident: $type:ty = $default:expr,)+) => {
        /// The rules of a conversation. They bind clients, and not the application's backend.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default)]
        #[non_exhaustive]
        pub struct Rules {
            $($(#[$doc])* pub $field: $type,)+
        }

        impl Default for Rules {
            fn default() -> Self {
                Self { $($field: $default,)+ }
            }
        }

        /// New values for some [`Rules`].
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub struct RulesChange {
            $(pub $field: Option<$type>,)+
        }

        impl Rules {
            #[must_use]
            pub fn changed(self, change: RulesChange) -> Self {
                Self { $($field: change.$field.unwrap_or(self.$field),)+ }
            }
        }
    };
}

rules! {
    /// Who may send messages. Every member may react.
    send: LeastRole = LeastRole::Member,
    add: Adders = Adders::Admin,
    leave: bool = true,
    /// Who may list members and receipts, and learns who joins and leaves.
    members: LeastRole = LeastRole::Member,
    history: GroupHistory = GroupHistory::Join,
    join: Joining = Joining::Invited,
    /// The least time between two messages of an ordinary member. It is the only rule of a direct conversation.
    slow_ms: u32 = 0,
}

impl Rules {
    /// `None` if every rule has its default, and is therefore not shown.
    pub fn shown(self) -> Option<Self> {
        Some(self).filter(|rules| *rules != Self::default())
    }
}

impl LeastRole {
    pub fn admits(self, role: MemberRole) -> bool {
        self == Self::Member || role >= MemberRole::Admin
    }
}
