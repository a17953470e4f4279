//! The steps of an administrator's work on one user: a revocation, an export or an erasure. The server API and the admin port both
//! consist of these.

use serde::{Deserialize, Serialize};

use crate::{ConversationId, Cseq, DeviceId, Eseq, PlacementKey, UserId};

/// One leader executes a step, and every step is safe to retry. The comment on each variant names its JSON response in
/// `cell_admin::users`. Steps travel between replicas as postcard, so variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserStep {
    /// Locks the user out for an erasure, by revoking all tokens. `BackupNote`.
    Revoke,
    /// The user's devices and a page of the conversations. `UserDetails`.
    Describe { after: Option<ConversationId> },
    /// The conversations that the user's home cell may not know, from this key to the end of its range. If the user's tokens were
    /// revoked recently, the cell refuses their writes from now on, and removes deleted bodies from its mailboxes. `Undelivered`.
    Undelivered { from: PlacementKey },
    /// The messages that the user can read. In a group that the user has left, these are the user's own. `Page`.
    Messages { of: ConversationId, after: Option<u64> },
    /// The members of a group, if the user is one. `Page`.
    Members { of: ConversationId, after: Option<u64> },
    /// Erases a batch of the user's messages and reactions, and finally the membership. `ErasedPart`.
    EraseConversation { of: ConversationId, after: Cseq },
    /// Removes a fully erased conversation, the mailbox and the devices from the user's own rows. `BackupNote`.
    Forget { conversation: ConversationId, incarnation: u32, eseq: Eseq, cseq: Cseq },
    /// The last step of an erasure, which stores its note. `BackupNote`.
    EraseUser,
    /// Revokes the tokens of the user, or of one device, that were issued before a time. That time and a `BackupNote`.
    RevokeTokens { device: Option<DeviceId> },
    /// Scans part of one range for the user's conversations, whatever the user's home knows. `SearchResults`.
    Search { from: ConversationId },
    /// The push notifications that failed permanently, oldest first. An array of `DeadPush`.
    DeadPushes,
    /// Retries those push notifications. `null`.
    ReplayPushes,
}

impl UserStep {
    /// The key whose owner executes it.
    pub fn placement(&self, user: &UserId) -> PlacementKey {
        match self {
            Self::Undelivered { from } => *from,
            Self::Messages { of, .. }
            | Self::Members { of, .. }
            | Self::EraseConversation { of, .. }
            | Self::Search { from: of } => of.home(),
            _ => user.placement(),
        }
    }
}
