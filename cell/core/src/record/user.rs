//! Administrative commands for one user.

use cell_types::{ConversationId, Cseq, DeviceId, Eseq, UserId};
use serde::{Deserialize, Serialize};

/// Revokes the tokens that were issued to a user so far, and closes their sessions. Runs at the user's home. A repeat
/// also revokes the tokens that were issued in between.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeTokens {
    pub user: UserId,
    /// If set, the tokens are refused only on this device.
    pub device: Option<DeviceId>,
    /// The number of milliseconds by which the token issuer's clock may be ahead. Tokens that are issued within that
    /// time are also revoked.
    pub skew_millis: u64,
}

/// Erases a batch of a user's messages and reactions from a conversation. The last batch removes the user from a group,
/// or hides a direct conversation's history from the user. Runs at the conversation's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EraseConversation {
    pub user: UserId,
    pub conversation: ConversationId,
    /// The position that the earlier batches have reached.
    pub after: Cseq,
}

/// A conversation's position at the time when a user was erased from it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ErasedUpto {
    pub incarnation: u32,
    /// The user's mailbox must ignore the events up to this one.
    pub eseq: Eseq,
    pub cseq: Cseq,
}

/// Follows [`EraseConversation`], and removes the conversation's data from the user's home, where it runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForgetConversation {
    pub user: UserId,
    pub conversation: ConversationId,
    pub upto: ErasedUpto,
}

/// Empties a user's mailbox in batches, and forgets the devices. Runs at the user's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EraseUser {
    pub user: UserId,
}
