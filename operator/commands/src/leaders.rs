//! Makes the calls of an export or an erasure on the admin port.

use cell_admin::users::{BackupNote, ErasedConversation, ErasedPart, Leaders, Page, Undelivered, UserDetails};
use cell_types::{ConversationId, Cseq, PlacementKey, UserId};

use crate::homes::{Cells, Homes};
use crate::note::NoteOutcome;

impl<C: Cells> Leaders for Homes<C> {
    type Error = anyhow::Error;

    fn malformed(what: &'static str, error: serde_json::Error) -> anyhow::Error {
        anyhow::Error::new(error).context(format!("{what} is malformed"))
    }

    async fn revoke_tokens(&mut self, user: &UserId) -> anyhow::Result<BackupNote> {
        let revoked = self.call(user.placement(), async |home| NoteOutcome::of(home.revoke_tokens(user, None).await));
        Ok(revoked.await?.note())
    }

    async fn describe_user(&mut self, user: &UserId, after: Option<ConversationId>) -> anyhow::Result<UserDetails> {
        self.call(user.placement(), async |home| home.describe_user(user, after).await).await
    }

    async fn list_undelivered(&mut self, user: &UserId, from: PlacementKey) -> anyhow::Result<Undelivered> {
        self.call(from, async |owner| owner.list_undelivered(user, from).await).await
    }

    async fn list_messages(
        &mut self,
        user: &UserId,
        conversation: ConversationId,
        after: Option<u64>,
    ) -> anyhow::Result<Page> {
        self.call(conversation.home(), async |home| home.list_messages(user, conversation, after).await).await
    }

    async fn list_members(
        &mut self,
        user: &UserId,
        conversation: ConversationId,
        after: Option<u64>,
    ) -> anyhow::Result<Page> {
        self.call(conversation.home(), async |home| home.list_members(user, conversation, after).await).await
    }

    async fn erase_conversations(
        &mut self,
        user: &UserId,
        parts: &[(ConversationId, Cseq)],
    ) -> anyhow::Result<Vec<ErasedPart>> {
        let before = self.erased_at;
        self.call_each(
            parts,
            |(conversation, _)| conversation.home(),
            async |home, (conversation, after)| home.erase_conversation(user, *conversation, *after, before).await,
        )
        .await
    }

    async fn erase_user(&mut self, user: &UserId, conversations: &[ErasedConversation]) -> anyhow::Result<BackupNote> {
        let before = self.erased_at;
        let erased = self
            .call(user.placement(), async |home| NoteOutcome::of(home.erase_user(user, conversations, before).await));
        Ok(erased.await?.note())
    }
}
