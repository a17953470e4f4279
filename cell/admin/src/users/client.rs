//! The client's calls about one user.

use cell_types::{ConversationId, Cseq, DeviceId, PlacementKey, Timestamp, UserId};

use super::model::{DeadPush, ErasedConversation, ErasedPart, Page, SearchResults, Undelivered, UserDetails};
use crate::client::{CHANGE_TIMEOUT, Client, Error, call};
use crate::field;
use crate::wire;

fn page(response: Result<wire::PageResponse, Error>) -> Result<Page, Error> {
    let wire::PageResponse { frame, next } = response?;
    Ok(Page { frame, next })
}

fn malformed(error: field::Error) -> Error {
    Error::Malformed(error.to_string())
}

/// Each call must go to the leader of the cell that owns the key of the user or conversation.
impl Client {
    /// Revokes all tokens issued to a user so far, and closes their sessions. With `device`, only that device is
    /// affected. Tokens issued at or after the returned time are accepted.
    pub async fn revoke_tokens(&self, user: &UserId, device: Option<&DeviceId>) -> Result<Timestamp, Error> {
        let (fence, device) = (Some((&self.fence).into()), device.map(ToString::to_string));
        let message = wire::RevokeTokensRequest { fence, user: user.to_string(), device };
        let response = call!(self.users.revoke_tokens(message), CHANGE_TIMEOUT).await;
        response.map(|response| Timestamp::from_millis(response.before))
    }

    /// Returns the user's devices and a page of the conversations, starting after `after`.
    pub async fn describe_user(&self, user: &UserId, after: Option<ConversationId>) -> Result<UserDetails, Error> {
        let (fence, after) = (Some((&self.fence).into()), after.map(|after| after.to_string()));
        let message = wire::DescribeUserRequest { fence, user: user.to_string(), after };
        let response = call!(self.users.describe_user(message), CHANGE_TIMEOUT).await;
        response?.try_into().map_err(malformed)
    }

    /// Lists conversations with events that the user's home cell has not accepted, from the key `from` to the end of
    /// its range. The call must go to the owner of that key.
    pub async fn list_undelivered(&self, user: &UserId, from: PlacementKey) -> Result<Undelivered, Error> {
        let (fence, user) = (Some((&self.fence).into()), user.to_string());
        let message = wire::ListUndeliveredRequest { fence, user, from: from.get() };
        let response = call!(self.users.list_undelivered(message), CHANGE_TIMEOUT).await;
        response?.try_into().map_err(malformed)
    }

    /// Scans part of one range for the user's conversations, starting at `from`. The call must go to the home cell of
    /// `from`.
    pub async fn search_conversations(&self, user: &UserId, from: ConversationId) -> Result<SearchResults, Error> {
        let (fence, user) = (Some((&self.fence).into()), user.to_string());
        let message = wire::SearchConversationsRequest { fence, user, from: from.to_string() };
        let response = call!(self.users.search_conversations(message), CHANGE_TIMEOUT).await;
        response?.try_into().map_err(malformed)
    }

    /// Lists the messages that the user can read in a conversation. In a group that the user has left, these are the
    /// user's own.
    pub async fn list_messages(&self, user: &UserId, id: ConversationId, after: Option<u64>) -> Result<Page, Error> {
        let message = self.page_request(user, id, after);
        page(call!(self.users.list_messages(message), CHANGE_TIMEOUT).await)
    }

    /// Lists the members of a group. The list is empty if the user is not a member.
    pub async fn list_members(&self, user: &UserId, id: ConversationId, after: Option<u64>) -> Result<Page, Error> {
        let message = self.page_request(user, id, after);
        page(call!(self.users.list_members(message), CHANGE_TIMEOUT).await)
    }

    fn page_request(&self, user: &UserId, id: ConversationId, after: Option<u64>) -> wire::PageRequest {
        let (user, conversation) = (user.to_string(), id.to_string());
        wire::PageRequest { fence: Some((&self.fence).into()), user, conversation, after }
    }

    /// Erases a batch of the user's messages and reactions from a conversation, and finally the membership.
    pub async fn erase_conversation(
        &self,
        user: &UserId,
        id: ConversationId,
        after: Cseq,
        before: Option<Timestamp>,
    ) -> Result<ErasedPart, Error> {
        let (user, conversation, after) = (user.to_string(), id.to_string(), after.get());
        let message = wire::EraseConversationRequest {
            fence: Some((&self.fence).into()),
            user,
            conversation,
            after,
            before: before.map(Timestamp::as_millis),
        };
        let response = call!(self.users.erase_conversation(message), CHANGE_TIMEOUT).await;
        response?.try_into().map_err(malformed)
    }

    /// Removes the fully erased conversations, the mailbox and the devices from the user's own rows.
    pub async fn erase_user(
        &self,
        user: &UserId,
        conversations: &[ErasedConversation],
        before: Option<Timestamp>,
    ) -> Result<(), Error> {
        let (fence, user) = (Some((&self.fence).into()), user.to_string());
        let message = wire::EraseUserRequest {
            fence,
            user,
            conversations: conversations.iter().map(Into::into).collect(),
            before: before.map(Timestamp::as_millis),
        };
        let response = call!(self.users.erase_user(message), CHANGE_TIMEOUT).await;
        response.map(drop)
    }

    /// Lists the push notifications that failed permanently, oldest first.
    pub async fn dead_pushes(&self, user: &UserId) -> Result<Vec<DeadPush>, Error> {
        let message = wire::ListDeadPushesRequest { fence: Some((&self.fence).into()), user: user.to_string() };
        let response = call!(self.users.list_dead_pushes(message), CHANGE_TIMEOUT).await;
        let pushes = response?.pushes.into_iter();
        pushes.map(|push| push.try_into().map_err(malformed)).collect()
    }

    /// Retries those push notifications.
    pub async fn replay_pushes(&self, user: &UserId) -> Result<(), Error> {
        let message = wire::ReplayPushesRequest { fence: Some((&self.fence).into()), user: user.to_string() };
        let response = call!(self.users.replay_pushes(message), CHANGE_TIMEOUT).await;
        response.map(drop)
    }
}
