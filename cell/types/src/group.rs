//! Roles, membership changes and history visibility in groups.

use serde::{Deserialize, Serialize};

/// A member's permissions. Each role includes those of the lower ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberRole {
    Member,
    /// Adds and removes members, and deletes others' messages.
    Admin,
    /// Also assigns roles. A group has one owner, whom no other member can remove or demote.
    Owner,
}

/// How a group's membership changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberChange {
    Add,
    Remove,
    Leave,
    Role,
}

/// The messages that a new member can see.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GroupHistory {
    /// Only messages that were sent after joining.
    #[default]
    Join,
    /// All retained messages.
    All,
}
