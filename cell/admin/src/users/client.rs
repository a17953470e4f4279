//! An administrator's side.

use cell_types::{ConversationId, Cseq, DeviceId, PlacementKey, Timestamp, UserId};

use super::model::{DeadPush, ErasedConversation, ErasedPart, Found, Page, Person, Undelivered};
use crate::client::{CHANGE_TIMEOUT, Client, Error, call};
use crate::field;
use crate::wire;

fn page(answer: Result<wire::PageResponse, Error>) -> Result<Page, Error> {
    let wire::PageResponse { frame, next } = answer?;
    Ok(Page { frame, next })
}

fn malformed(error: field::Error) -> Error {
    Error::Malformed(error.to_string())
}

/// Each is for the leader of the cell that owns the user's key, or the conversation's.
impl Client {
    /// Refuses the tokens that a user was given so far, and ends the sessions that they opened; with a device, only where that shows
    /// them. Tokens are taken again that were issued from the time on that is returned.
    pub async fn revoke_tokens(&self, user: &UserId, device: Option<&DeviceId>) -> Result<Timestamp, Error> {
        let (fence, device) = (Some((&self.fence).into()), device.map(ToString::to_string));
        let message = wire::RevokeTokensRequest { fence, user: user.to_string(), device };
        let answer = call!(self.users.revoke_tokens(message), CHANGE_TIMEOUT).await;
        answer.map(|answer| Timestamp::from_millis(answer.before))
    }

    /// Devices, and conversations after one of them.
    pub async fn describe_user(&self, user: &UserId, after: Option<ConversationId>) -> Result<Person, Error> {
        let (fence, after) = (Some((&self.fence).into()), after.map(|after| after.to_string()));
        let message = wire::DescribeUserRequest { fence, user: user.to_string(), after };
        let answer = call!(self.users.describe_user(message), CHANGE_TIMEOUT).await;
        answer?.try_into().map_err(malformed)
    }

    /// Conversations with events that the user's home has not taken, from a key on, within its range. For the owner of that key.
    pub async fn list_undelivered(&self, user: &UserId, from: PlacementKey) -> Result<Undelivered, Error> {
        let (fence, user) = (Some((&self.fence).into()), user.to_string());
        let message = wire::ListUndeliveredRequest { fence, user, from: from.get() };
        let answer = call!(self.users.list_undelivered(message), CHANGE_TIMEOUT).await;
        answer?.try_into().map_err(malformed)
    }

    /// The user's conversations among some of one range, from an id on. For the owner of that id's home.
    pub async fn search_conversations(&self, user: &UserId, from: ConversationId) -> Result<Found, Error> {
        let (fence, user) = (Some((&self.fence).into()), user.to_string());
        let message = wire::SearchConversationsRequest { fence, user, from: from.to_string() };
        let answer = call!(self.users.search_conversations(message), CHANGE_TIMEOUT).await;
        answer?.try_into().map_err(malformed)
    }

    /// What a user can read in a conversation; of a group that the user has left, what the user said there.
    pub async fn list_messages(&self, user: &UserId, of: ConversationId, after: Option<u64>) -> Result<Page, Error> {
        let message = self.page_request(user, of, after);
        page(call!(self.users.list_messages(message), CHANGE_TIMEOUT).await)
    }

    /// Who is in a group; nobody if the user is not.
    pub async fn list_members(&self, user: &UserId, of: ConversationId, after: Option<u64>) -> Result<Page, Error> {
        let message = self.page_request(user, of, after);
        page(call!(self.users.list_members(message), CHANGE_TIMEOUT).await)
    }

    fn page_request(&self, user: &UserId, of: ConversationId, after: Option<u64>) -> wire::PageRequest {
        let (user, conversation) = (user.to_string(), of.to_string());
        wire::PageRequest { fence: Some((&self.fence).into()), user, conversation, after }
    }

    /// Takes some of what a user said and of the reactions out of a conversation, and at the end the user.
    pub async fn erase_conversation(
        &self,
        user: &UserId,
        of: ConversationId,
        after: Cseq,
        before: Option<Timestamp>,
    ) -> Result<ErasedPart, Error> {
        let (user, conversation, after) = (user.to_string(), of.to_string(), after.get());
        let message = wire::EraseConversationRequest {
            fence: Some((&self.fence).into()),
            user,
            conversation,
            after,
            before: before.map(Timestamp::as_millis),
        };
        let answer = call!(self.users.erase_conversation(message), CHANGE_TIMEOUT).await;
        answer?.try_into().map_err(malformed)
    }

    /// Takes conversations of which nothing is left, the mailbox and the devices out of the user's own rows.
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
        let answer = call!(self.users.erase_user(message), CHANGE_TIMEOUT).await;
        answer.map(drop)
    }

    /// Push notifications that were given up, oldest first.
    pub async fn dead_pushes(&self, user: &UserId) -> Result<Vec<DeadPush>, Error> {
        let message = wire::ListDeadPushesRequest { fence: Some((&self.fence).into()), user: user.to_string() };
        let answer = call!(self.users.list_dead_pushes(message), CHANGE_TIMEOUT).await;
        let pushes = answer?.pushes.into_iter();
        pushes.map(|push| push.try_into().map_err(malformed)).collect()
    }

    /// Tries those again.
    pub async fn replay_pushes(&self, user: &UserId) -> Result<(), Error> {
        let message = wire::ReplayPushesRequest { fence: Some((&self.fence).into()), user: user.to_string() };
        let answer = call!(self.users.replay_pushes(message), CHANGE_TIMEOUT).await;
        answer.map(drop)
    }
}
