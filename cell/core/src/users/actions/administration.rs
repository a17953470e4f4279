//! An administrator's actions on one user.

use cell_types::{ConversationId, Cseq, DeviceId, Eseq, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::record::action::action;

action! {
    /// Revokes the tokens that were issued to a user so far, and closes their sessions. Runs at the user's home. A repeat
    /// also revokes the tokens that were issued in between.
    pub struct RevokeTokens {
        user: UserId,
        /// If set, the tokens are refused only on this device.
        device: Option<DeviceId>,
        /// The number of milliseconds by which the token issuer's clock may be ahead. Tokens that are issued within that
        /// time are also revoked.
        skew_millis: u64;
    }
}

action! {
    /// For every cell: its leader refuses writes of this user whose token was issued before this time.
    pub struct FenceUser {
        user: UserId,
        before: Timestamp;
    }
}

action! {
    /// Erases a batch of a user's messages and reactions from a conversation. The last batch removes the user from a group,
    /// or hides a direct conversation's history from the user. Runs at the conversation's home.
    pub struct EraseConversation {
        user: UserId,
        conversation: ConversationId,
        /// The position that the earlier batches have reached.
        after: Cseq;
        /// Repeats an erasure that ended at this time. What is newer belongs to the ID's next owner, and stays.
        1 before: Option<Timestamp>,
        /// Hides the data in sealed blocks instead of reading them, and discards the user's files there.
        2 hides_sealed: bool,
    }
}

/// A conversation's position at the time when a user was erased from it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ErasedUpto {
    pub incarnation: u32,
    /// The user's mailbox must ignore the events up to this one.
    pub eseq: Eseq,
    pub cseq: Cseq,
}

action! {
    /// Follows [`EraseConversation`], and removes the conversation's data from the user's home, where it runs.
    pub struct ForgetConversation {
        user: UserId,
        conversation: ConversationId,
        upto: ErasedUpto;
    }
}

action! {
    /// Empties a user's mailbox in batches, and forgets the devices. Runs at the user's home.
    pub struct EraseUser {
        user: UserId;
        /// As in [`EraseConversation`].
        1 before: Option<Timestamp>,
    }
}
