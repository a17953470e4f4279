//! The calls that exports and erasures need, independent of the transport to the leaders.

use std::future::Future;

use cell_types::{ConversationId, Cseq, PlacementKey, UserId};

use super::{ErasedConversation, ErasedPart, Page, Undelivered, UserDetails};

/// Makes the [`super::Users`] call of the same name at the leader that owns its user, conversation or key, and repeats it through
/// failovers and range moves. The command-line tools use the admin port, and replicas their peer connections.
pub trait Leaders {
    type Error;

    /// The error for a response that cannot be read.
    fn malformed(what: &'static str, error: serde_json::Error) -> Self::Error;

    /// Revokes the tokens of all devices.
    fn revoke_tokens(&mut self, user: &UserId) -> impl Future<Output = Result<BackupNote, Self::Error>>;

    fn describe_user(
        &mut self,
        user: &UserId,
        after: Option<ConversationId>,
    ) -> impl Future<Output = Result<UserDetails, Self::Error>>;

    fn list_undelivered(
        &mut self,
        user: &UserId,
        from: PlacementKey,
    ) -> impl Future<Output = Result<Undelivered, Self::Error>>;

    fn list_messages(
        &mut self,
        user: &UserId,
        conversation: ConversationId,
        after: Option<u64>,
    ) -> impl Future<Output = Result<Page, Self::Error>>;

    fn list_members(
        &mut self,
        user: &UserId,
        conversation: ConversationId,
        after: Option<u64>,
    ) -> impl Future<Output = Result<Page, Self::Error>>;

    /// Erases the next part of each conversation, after the given message, concurrently.
    fn erase_conversations(
        &mut self,
        user: &UserId,
        parts: &[(ConversationId, Cseq)],
    ) -> impl Future<Output = Result<Vec<ErasedPart>, Self::Error>>;

    /// Without a conversation, this is the last step of an erasure, which stores its note.
    fn erase_user(
        &mut self,
        user: &UserId,
        conversations: &[ErasedConversation],
    ) -> impl Future<Output = Result<BackupNote, Self::Error>>;
}

/// Whether a restore would repeat a change that took effect.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum BackupNote {
    /// The note is stored, or none is needed.
    Stored,
    /// The note is not stored. The text is the leader's explanation.
    Missing(String),
}
