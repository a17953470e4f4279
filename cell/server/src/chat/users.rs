//! Serves the admin port's calls about one user, and the check of the attachment store.

use std::sync::Arc;

use cell_admin::files::{CheckedFiles, Orphans};
use cell_admin::users::{DeadPush, ErasedConversation, ErasedPart, Page, SearchResults, Undelivered, UserDetails};
use cell_admin::{Refusal, Users};
use cell_core::Rejection;
use cell_types::{CellIdentity, ConversationId, Cseq, DeviceId, PlacementKey, Timestamp, UserId};

use crate::chat::accounts::data::{Error, UserData};
use crate::chat::home::Home;
use crate::process::admin::unavailable;
use crate::process::assembly::Assembly;

/// Serves administrators' requests.
pub struct ReplicaUsers {
    identity: CellIdentity,
    data: UserData,
    home: Arc<Home>,
}

impl ReplicaUsers {
    /// Creates the service for the replica that `assembly` runs.
    pub fn new(identity: CellIdentity, assembly: &Assembly) -> Self {
        let data = UserData::new(assembly.home.clone(), assembly.backups.clone());
        Self { identity, data, home: assembly.home.clone() }
    }
}

impl Users for ReplicaUsers {
    fn identity(&self) -> CellIdentity {
        self.identity.clone()
    }

    async fn revoke_tokens(&self, user: UserId, device: Option<DeviceId>) -> Result<Timestamp, Refusal> {
        self.data.revoke_tokens(user, device).await.map_err(refusal)
    }

    async fn describe_user(&self, user: UserId, after: Option<ConversationId>) -> Result<UserDetails, Refusal> {
        self.data.describe_user(user, after).await.map_err(refusal)
    }

    async fn list_undelivered(&self, user: UserId, from: PlacementKey) -> Result<Undelivered, Refusal> {
        self.data.list_undelivered(user, from).await.map_err(refusal)
    }

    async fn search_conversations(&self, user: UserId, from: ConversationId) -> Result<SearchResults, Refusal> {
        self.data.search_conversations(user, from).await.map_err(refusal)
    }

    async fn list_messages(&self, user: UserId, of: ConversationId, after: Option<u64>) -> Result<Page, Refusal> {
        self.data.list_messages(user, of, after).await.map_err(refusal)
    }

    async fn list_members(&self, user: UserId, of: ConversationId, after: Option<u64>) -> Result<Page, Refusal> {
        self.data.list_members(user, of, after).await.map_err(refusal)
    }

    async fn erase_conversation(
        &self,
        user: UserId,
        of: ConversationId,
        after: Cseq,
        before: Option<Timestamp>,
    ) -> Result<ErasedPart, Refusal> {
        self.data.erase_conversation(user, of, after, before).await.map_err(refusal)
    }

    async fn erase_user(
        &self,
        user: UserId,
        conversations: Vec<ErasedConversation>,
        before: Option<Timestamp>,
    ) -> Result<(), Refusal> {
        self.data.erase_user(user, conversations, before).await.map_err(refusal)
    }

    async fn dead_pushes(&self, user: UserId) -> Result<Vec<DeadPush>, Refusal> {
        self.data.dead_pushes(user).await.map_err(refusal)
    }

    async fn check_file_store(&self, cursor: Option<String>, orphans: Orphans) -> Result<CheckedFiles, Refusal> {
        // The router has already retried for as long as a failover takes.
        let checked = self.home.check_file_store(cursor.as_deref(), orphans).await;
        checked.map_err(|error| Refusal::Conflict(error.to_string()))
    }

    async fn replay_pushes(&self, user: UserId) -> Result<(), Refusal> {
        self.data.replay_pushes(user).await.map_err(refusal)
    }
}

/// After `Unavailable`, the caller finds the key's current owner, and retries there.
fn refusal(error: Error) -> Refusal {
    match &error {
        Error::Unavailable(error) => unavailable(error),
        Error::Cold(_)
        | Error::Home(_)
        | Error::Rejected(Rejection::NotOwner | Rejection::NotBootstrapped | Rejection::Backlog) => {
            Refusal::Unavailable(error.to_string())
        }
        Error::NoteMissing(_) => Refusal::Conflict(format!("{error}; run the command again")),
        Error::Rejected(_) | Error::Unexpected(_) => Refusal::Conflict(error.to_string()),
    }
}
