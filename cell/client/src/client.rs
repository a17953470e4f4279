//! The application's handle: sends and queries.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use cell_protocol::{Answer, Command, Conversation, Page, PresenceView};
use cell_types::{Body, ConversationId, Cseq, DeviceId, ListFilter, MessageId, Tag, Timestamp, UserId};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};

use crate::body::to_body;
use crate::builder::Builder;
use crate::error::{Error, StopReason};
use crate::session::Sent;
use crate::shell::Request;
use crate::target::SendTarget;
use crate::view::{ConversationList, MessageList};

/// A connection to a cluster that reconnects automatically. Clones share it, and it closes when the last one is
/// dropped.
#[derive(Debug, Clone)]
pub struct Client {
    requests: mpsc::Sender<Request>,
}

impl Client {
    /// Returns a builder for a client on this device. A device has one connection at a time: a second one replaces the
    /// first.
    pub fn builder(device: DeviceId) -> Builder {
        Builder::new(device)
    }

    pub(crate) fn new(requests: mpsc::Sender<Request>) -> Self {
        Self { requests }
    }

    /// Puts a message into the outbox, and returns once it is durable there. The handle resolves when the server
    /// responds, which may take any number of reconnections. Messages are sent only once the session is live, so keep
    /// reading [`Updates`](crate::Updates) meanwhile.
    ///
    /// # Errors
    /// [`Error::Body`], [`Error::OutboxFull`], [`Error::Stopped`].
    pub async fn send<T: Serialize + ?Sized>(&self, to: impl Into<SendTarget>, body: &T) -> Result<SendHandle, Error> {
        self.send_body(to.into(), to_body(body)?).await
    }

    /// Like [`Self::send`], as a reply to the message `re` of the same conversation.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn reply<T: Serialize + ?Sized>(
        &self,
        to: impl Into<SendTarget>,
        re: Cseq,
        body: &T,
    ) -> Result<SendHandle, Error> {
        self.enqueue(to.into(), to_body(body)?, Some(re)).await
    }

    /// Like [`Self::send`] for a body that [`to_body`] made.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn send_body(&self, to: SendTarget, body: Body) -> Result<SendHandle, Error> {
        self.enqueue(to, body, None).await
    }

    pub(crate) async fn enqueue(&self, to: SendTarget, body: Body, re: Option<Cseq>) -> Result<SendHandle, Error> {
        let (accepted, in_outbox) = oneshot::channel();
        let (reply, response) = oneshot::channel();
        self.request(Request::Send { to, body, re, accepted, reply }).await?;
        let mid = in_outbox.await.map_err(|_| closed())??;
        Ok(SendHandle { mid, response })
    }

    /// Returns a page of a conversation's messages. `limit` is 50 by default, and at most 100.
    ///
    /// # Errors
    /// [`Error::Refused`], [`Error::Busy`], [`Error::TimedOut`], [`Error::Stopped`].
    pub async fn list_messages(
        &self,
        conversation: ConversationId,
        page: Page,
        limit: Option<u64>,
    ) -> Result<MessageList, Error> {
        match self.query(Command::History { conversation: Ok(conversation), page, limit }).await? {
            Answer::Page { messages, more, notices, .. } => Ok(MessageList { messages, more, notices }),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Returns a page of the user's conversations, most recently active first. `limit` is 20 by default, and at most
    /// 100.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn list_conversations(
        &self,
        cursor: Option<String>,
        limit: Option<u64>,
    ) -> Result<ConversationList, Error> {
        self.find_conversations(ListFilter::default(), cursor, limit).await
    }

    /// The same for the conversations that match a filter. Needs the [feature](Self::features) `views`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn find_conversations(
        &self,
        filter: ListFilter,
        cursor: Option<String>,
        limit: Option<u64>,
    ) -> Result<ConversationList, Error> {
        match self.query(Command::Conversations { cursor, limit, filter }).await? {
            Answer::Conversations { conversations, next, unread } => {
                Ok(ConversationList { conversations, next, unread: unread.unwrap_or_default() })
            }
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Returns one conversation, or `None` if it is not in the user's list. Needs the [feature](Self::features) `views`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn conversation(&self, id: ConversationId) -> Result<Option<Conversation>, Error> {
        let filter = ListFilter { conversation: Some(id), ..ListFilter::default() };
        Ok(self.find_conversations(filter, None, None).await?.conversations.pop())
    }

    /// Marks all messages up to and including `upto` as read. The read watermark never decreases.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn mark_read(&self, conversation: ConversationId, upto: Cseq) -> Result<(), Error> {
        self.execute(Command::Read { conversation: Ok(conversation), upto }).await
    }

    /// Marks all conversations as read, or those with a tag. Needs the [feature](Self::features) `views`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn mark_all_read(&self, tag: Option<Tag>) -> Result<(), Error> {
        self.execute(Command::ReadAll { mid: None, tag }).await
    }

    /// Replaces the set of users whose presence is watched (at most 200), and returns their current presence. Changes
    /// arrive as [`Update::Presence`](crate::Update::Presence). A new connection watches no users, so call this again
    /// after [`Update::Live`](crate::Update::Live).
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn watch(&self, users: Vec<UserId>) -> Result<Vec<PresenceView>, Error> {
        match self.query(Command::Watch { users }).await? {
            Answer::Presence { users } => Ok(users),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Notifies the other members that the user is typing. Call it every few seconds while the user types. Without a
    /// connection it does nothing.
    pub async fn typing(&self, conversation: ConversationId) {
        // A client that has stopped has no connection.
        self.request(Request::Typing { conversation }).await.unwrap_or_default();
    }

    /// Makes a round trip to the server, and returns the server's time.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn ping(&self) -> Result<Timestamp, Error> {
        match self.query(Command::Ping).await? {
            Answer::Pong { now } => Ok(now),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// The optional features that the server announced on the current connection, such as `pins`. Waits for a connection.
    ///
    /// While an upgrade of the cluster is not finalized, the server rejects a call that needs a missing feature with
    /// `unavailable` and the reason. The client does not retry the call.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn features(&self) -> Result<Vec<String>, Error> {
        // The welcome precedes every response.
        self.ping().await?;
        let (reply, features) = oneshot::channel();
        self.request(Request::Features { reply }).await?;
        features.await.map_err(|_| closed())
    }

    /// Stops the client for all clones, and acknowledges the updates that the application has consumed. Unacknowledged
    /// sends stay in the outbox.
    pub async fn close(&self) {
        let (done, closed) = oneshot::channel();
        if self.requests.send(Request::Close { done }).await.is_ok() {
            // An error means that the client's task has already exited.
            closed.await.unwrap_or_default();
        }
    }

    /// Runs a write whose response is a plain `ok`.
    pub(crate) async fn execute(&self, command: Command) -> Result<(), Error> {
        match self.write(command).await? {
            Answer::Done => Ok(()),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Puts a write into the outbox, and waits for its response.
    pub(crate) async fn write(&self, command: Command) -> Result<Answer, Error> {
        let (reply, response) = oneshot::channel();
        self.request(Request::Write { command, reply }).await?;
        response.await.map_err(|_| closed())?
    }

    pub(crate) async fn query(&self, command: Command) -> Result<Answer, Error> {
        let (reply, response) = oneshot::channel();
        self.request(Request::Query { command, reply }).await?;
        response.await.map_err(|_| closed())?
    }

    pub(crate) async fn request(&self, request: Request) -> Result<(), Error> {
        self.requests.send(request).await.map_err(|_| closed())
    }
}

pub(crate) fn closed() -> Error {
    Error::Stopped(StopReason::Closed)
}

/// A message in the outbox. Awaiting the handle yields the server's response. Dropping it does not cancel the send.
#[derive(Debug)]
#[must_use = "await the handle for the result, or drop it explicitly; the message is sent either way"]
pub struct SendHandle {
    mid: MessageId,
    response: oneshot::Receiver<Result<Sent, Error>>,
}

impl SendHandle {
    /// The ID that identifies the message in events.
    pub fn mid(&self) -> MessageId {
        self.mid
    }
}

impl Future for SendHandle {
    type Output = Result<Sent, Error>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.response).poll(cx).map(|response| response.unwrap_or_else(|_| Err(closed())))
    }
}
