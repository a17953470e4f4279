//! The client and the service for administrative calls about one user.
//!
//! [`Export`] and [`Erasure`] combine these calls across cells. The command-line tools and the server API share them,
//! each with its own [`Leaders`].

mod client;
mod erase;
mod export;
mod leaders;
pub mod lines;
mod model;

use std::future::Future;

use cell_types::{CellIdentity, ConversationId, Cseq, DeviceId, PlacementKey, Timestamp, UserId};
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Response, Status as Rpc};

use crate::field::{Error, parse};
use crate::files::{CheckedFiles, Orphans};
use crate::model::Fence;
use crate::service::{TokenCheck, check_identity, malformed};
use crate::wire::users_server::{Users as WireUsers, UsersServer};
use crate::{Refusal, SharedToken, wire};

pub use erase::{Erased, Erasure, ErasureOutcome, LOCKOUT_DURATION};
pub use export::{Export, Output};
pub use leaders::{BackupNote, Leaders};
pub use model::{
    Counterpart, DeadPush, ErasedConversation, ErasedPart, Page, Remainder, SearchResults, Undelivered,
    UserConversation, UserDetails,
};

/// The user calls that a replica implements. The token and identity are checked first. Every call is safe to retry.
pub trait Users: Send + Sync + 'static {
    /// The cell that this process was started for. It never changes.
    fn identity(&self) -> CellIdentity;

    /// Revokes the tokens of this user, or of one device, that were issued before the returned time.
    fn revoke_tokens(
        &self,
        user: UserId,
        device: Option<DeviceId>,
    ) -> impl Future<Output = Result<Timestamp, Refusal>> + Send;

    /// Returns the user's devices and a page of the conversations, starting after `after`.
    fn describe_user(
        &self,
        user: UserId,
        after: Option<ConversationId>,
    ) -> impl Future<Output = Result<UserDetails, Refusal>> + Send;

    /// Lists conversations that the user's home cell may not know, from the key `from` to the end of its range. If the
    /// user's tokens were revoked recently, the cell refuses their writes from now on, and removes deleted bodies from
    /// its mailboxes.
    fn list_undelivered(
        &self,
        user: UserId,
        from: PlacementKey,
    ) -> impl Future<Output = Result<Undelivered, Refusal>> + Send;

    /// Scans part of one range for the user's conversations, starting at `from`.
    fn search_conversations(
        &self,
        user: UserId,
        from: ConversationId,
    ) -> impl Future<Output = Result<SearchResults, Refusal>> + Send;

    /// Lists the messages that the user can read in a conversation. In a group that the user has left, these are the
    /// user's own.
    fn list_messages(
        &self,
        user: UserId,
        conversation: ConversationId,
        after: Option<u64>,
    ) -> impl Future<Output = Result<Page, Refusal>> + Send;

    /// Lists the members of a group. The list is empty if the user is not a member.
    fn list_members(
        &self,
        user: UserId,
        conversation: ConversationId,
        after: Option<u64>,
    ) -> impl Future<Output = Result<Page, Refusal>> + Send;

    /// Erases a batch of the user's messages and reactions from a conversation, and finally the membership. With
    /// `before`, it repeats an erasure that ended at that time, and keeps newer data.
    fn erase_conversation(
        &self,
        user: UserId,
        conversation: ConversationId,
        after: Cseq,
        before: Option<Timestamp>,
    ) -> impl Future<Output = Result<ErasedPart, Refusal>> + Send;

    /// Removes the fully erased conversations, the mailbox and the devices from the user's own rows.
    fn erase_user(
        &self,
        user: UserId,
        conversations: Vec<ErasedConversation>,
        before: Option<Timestamp>,
    ) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Lists the push notifications that failed permanently, oldest first.
    fn dead_pushes(&self, user: UserId) -> impl Future<Output = Result<Vec<DeadPush>, Refusal>> + Send;

    /// Retries those push notifications.
    fn replay_pushes(&self, user: UserId) -> impl Future<Output = Result<(), Refusal>> + Send;

    /// Compares a page of the attachment store with the records of all cells.
    fn check_file_store(
        &self,
        cursor: Option<String>,
        orphans: Orphans,
    ) -> impl Future<Output = Result<CheckedFiles, Refusal>> + Send;
}

/// The tower service of a replica, for [`tonic::transport::Server::add_service`].
pub type UsersService<U> = InterceptedService<UsersServer<Checked<U>>, TokenCheck>;

/// Serves `users` to callers that present `token`.
pub fn users_service<U: Users>(users: U, token: SharedToken) -> UsersService<U> {
    InterceptedService::new(UsersServer::new(Checked(users)), TokenCheck { token })
}

/// Adds the check of the cell's identity. Planners do not make these calls, so there is no term to check.
#[derive(Debug)]
pub struct Checked<U>(U);

impl<U: Users> Checked<U> {
    fn check(&self, fence: Option<wire::Fence>) -> Result<(), Rpc> {
        let fence = Fence::try_from(fence).map_err(|error| malformed(&error))?;
        check_identity(&fence, &self.0.identity()).map_err(Refusal::into_rpc)
    }

    fn parse_page_request(&self, request: wire::PageRequest) -> Result<(UserId, ConversationId, Option<u64>), Rpc> {
        let wire::PageRequest { fence, user, conversation, after } = request;
        self.check(fence)?;
        Ok((typed(parse("user", &user))?, typed(parse("conversation", &conversation))?, after))
    }
}

fn typed<T>(value: Result<T, Error>) -> Result<T, Rpc> {
    value.map_err(|error| malformed(&error))
}

fn respond<T, W: From<T>>(result: Result<T, Refusal>) -> Result<Response<W>, Rpc> {
    result.map(|value| Response::new(value.into())).map_err(Refusal::into_rpc)
}

#[tonic::async_trait]
impl<U: Users> WireUsers for Checked<U> {
    async fn revoke_tokens(
        &self,
        request: Request<wire::RevokeTokensRequest>,
    ) -> Result<Response<wire::RevokeTokensResponse>, Rpc> {
        let wire::RevokeTokensRequest { fence, user, device } = request.into_inner();
        self.check(fence)?;
        let device = typed(device.map(|device| parse("device", &device)).transpose())?;
        let before = self.0.revoke_tokens(typed(parse("user", &user))?, device).await.map_err(Refusal::into_rpc)?;
        Ok(Response::new(wire::RevokeTokensResponse { before: before.as_millis() }))
    }

    async fn describe_user(
        &self,
        request: Request<wire::DescribeUserRequest>,
    ) -> Result<Response<wire::DescribeUserResponse>, Rpc> {
        let wire::DescribeUserRequest { fence, user, after } = request.into_inner();
        self.check(fence)?;
        let after = typed(after.map(|after| parse("after", &after)).transpose())?;
        respond(self.0.describe_user(typed(parse("user", &user))?, after).await)
    }

    async fn list_undelivered(
        &self,
        request: Request<wire::ListUndeliveredRequest>,
    ) -> Result<Response<wire::ListUndeliveredResponse>, Rpc> {
        let wire::ListUndeliveredRequest { fence, user, from } = request.into_inner();
        self.check(fence)?;
        respond(self.0.list_undelivered(typed(parse("user", &user))?, PlacementKey::new(from)).await)
    }

    async fn search_conversations(
        &self,
        request: Request<wire::SearchConversationsRequest>,
    ) -> Result<Response<wire::SearchConversationsResponse>, Rpc> {
        let wire::SearchConversationsRequest { fence, user, from } = request.into_inner();
        self.check(fence)?;
        respond(self.0.search_conversations(typed(parse("user", &user))?, typed(parse("from", &from))?).await)
    }

    async fn list_messages(&self, request: Request<wire::PageRequest>) -> Result<Response<wire::PageResponse>, Rpc> {
        let (user, conversation, after) = self.parse_page_request(request.into_inner())?;
        respond(self.0.list_messages(user, conversation, after).await)
    }

    async fn list_members(&self, request: Request<wire::PageRequest>) -> Result<Response<wire::PageResponse>, Rpc> {
        let (user, conversation, after) = self.parse_page_request(request.into_inner())?;
        respond(self.0.list_members(user, conversation, after).await)
    }

    async fn erase_conversation(
        &self,
        request: Request<wire::EraseConversationRequest>,
    ) -> Result<Response<wire::EraseConversationResponse>, Rpc> {
        let wire::EraseConversationRequest { fence, user, conversation, after, before } = request.into_inner();
        self.check(fence)?;
        let (user, conversation) = (typed(parse("user", &user))?, typed(parse("conversation", &conversation))?);
        respond(
            self.0.erase_conversation(user, conversation, Cseq::new(after), before.map(Timestamp::from_millis)).await,
        )
    }

    async fn erase_user(&self, request: Request<wire::EraseUserRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::EraseUserRequest { fence, user, conversations, before } = request.into_inner();
        self.check(fence)?;
        let conversations = typed(conversations.into_iter().map(TryInto::try_into).collect())?;
        self.0
            .erase_user(typed(parse("user", &user))?, conversations, before.map(Timestamp::from_millis))
            .await
            .map_err(Refusal::into_rpc)?;
        Ok(Response::new(wire::Empty {}))
    }

    async fn check_file_store(
        &self,
        request: Request<wire::CheckFileStoreRequest>,
    ) -> Result<Response<wire::CheckFileStoreResponse>, Rpc> {
        let wire::CheckFileStoreRequest { fence, cursor, delete, adopt } = request.into_inner();
        self.check(fence)?;
        let orphans = match (adopt, delete) {
            (true, _) => Orphans::Adopt,
            (false, true) => Orphans::Delete,
            (false, false) => Orphans::Report,
        };
        respond(self.0.check_file_store(cursor, orphans).await)
    }

    async fn list_dead_pushes(
        &self,
        request: Request<wire::ListDeadPushesRequest>,
    ) -> Result<Response<wire::ListDeadPushesResponse>, Rpc> {
        let wire::ListDeadPushesRequest { fence, user } = request.into_inner();
        self.check(fence)?;
        let pushes = self.0.dead_pushes(typed(parse("user", &user))?).await.map_err(Refusal::into_rpc)?;
        Ok(Response::new(wire::ListDeadPushesResponse { pushes: pushes.into_iter().map(Into::into).collect() }))
    }

    async fn replay_pushes(&self, request: Request<wire::ReplayPushesRequest>) -> Result<Response<wire::Empty>, Rpc> {
        let wire::ReplayPushesRequest { fence, user } = request.into_inner();
        self.check(fence)?;
        self.0.replay_pushes(typed(parse("user", &user))?).await.map_err(Refusal::into_rpc)?;
        Ok(Response::new(wire::Empty {}))
    }
}
