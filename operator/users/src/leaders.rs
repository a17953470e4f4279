//! Makes the calls of an export or an erasure on the admin port.

use cell_admin::users::{BackupNote, ErasedConversation, ErasedPart, Leaders, Page, Person, Undelivered};
use cell_types::{ConversationId, Cseq, PlacementKey, UserId};

use crate::homes::{Cells, Homes};
use crate::note::Noted;

impl<C: Cells> Leaders for Homes<C> {
    type Error = anyhow::Error;

    fn malformed(what: &'static str, error: serde_json::Error) -> anyhow::Error {
        anyhow::Error::new(error).context(format!("{what} is malformed"))
    }

    async fn revoke_tokens(&mut self, user: &UserId) -> anyhow::Result<BackupNote> {
        let revoked = self.ask(user.placement(), async |home| Noted::of(home.revoke_tokens(user, None).await));
        Ok(revoked.await?.note())
    }

    async fn describe_user(&mut self, user: &UserId, after: Option<ConversationId>) -> anyhow::Result<Person> {
        self.ask(user.placement(), async |home| home.describe_user(user, after).await).await
    }

    async fn list_undelivered(&mut self, user: &UserId, from: PlacementKey) -> anyhow::Result<Undelivered> {
        self.ask(from, async |owner| owner.list_undelivered(user, from).await).await
    }

    async fn list_messages(&mut self, user: &UserId, of: ConversationId, after: Option<u64>) -> anyhow::Result<Page> {
        self.ask(of.home(), async |home| home.list_messages(user, of, after).await).await
    }

    async fn list_members(&mut self, user: &UserId, of: ConversationId, after: Option<u64>) -> anyhow::Result<Page> {
        self.ask(of.home(), async |home| home.list_members(user, of, after).await).await
    }

    async fn erase_conversations(
        &mut self,
        user: &UserId,
        parts: &[(ConversationId, Cseq)],
    ) -> anyhow::Result<Vec<ErasedPart>> {
        let before = self.erased_at;
        self.ask_each(
            parts,
            |(of, _)| of.home(),
            async |home, (of, after)| home.erase_conversation(user, *of, *after, before).await,
        )
        .await
    }

    async fn erase_user(&mut self, user: &UserId, of: &[ErasedConversation]) -> anyhow::Result<BackupNote> {
        let before = self.erased_at;
        let erased = self.ask(user.placement(), async |home| Noted::of(home.erase_user(user, of, before).await));
        Ok(erased.await?.note())
    }
}
