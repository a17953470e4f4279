//! User settings: blocks, hidden messages, mute, archive, presence and push. Other users are not notified of changes.

use cell_protocol::{Answer, Command};
use cell_types::{Audience, ConversationId, Cseq, Notify, PushRegistration, Timestamp, UserId};

use crate::client::Client;
use crate::error::Error;
use crate::view::BlockList;

/// The settings of a conversation that change.
#[derive(Default)]
struct Arrangement {
    mute_until: Option<Timestamp>,
    archived: Option<bool>,
    marked: Option<bool>,
    notify: Option<Notify>,
}

/// The changes are [writes](crate#other-writes), except for those of the push registration.
impl Client {
    /// Blocks or unblocks `user` in the direct conversation with this user. Groups are not affected.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn block(&self, user: UserId, on: bool) -> Result<(), Error> {
        self.execute(Command::Block { mid: None, user, on }).await
    }

    /// Returns a page of the users whom this user has blocked. Needs the [feature](Self::features) `views`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn blocked_users(&self, cursor: Option<String>) -> Result<BlockList, Error> {
        match self.query(Command::Blocks { cursor }).await? {
            Answer::Blocks { users, next } => Ok(BlockList { users, next }),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Hides a message for this user only. It keeps its position, without its body. A conversation can have a few
    /// thousand separate hidden messages, and any number of consecutive ones.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn hide(&self, conversation: ConversationId, cseq: Cseq) -> Result<(), Error> {
        self.execute(Command::Hide { conversation: Ok(conversation), cseq }).await
    }

    /// Hides all messages up to and including `upto`, for this user only. It cannot be undone. Needs the
    /// [feature](Self::features) `clear`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn clear(&self, conversation: ConversationId, upto: Cseq) -> Result<(), Error> {
        self.execute(Command::Clear { conversation: Ok(conversation), upto }).await
    }

    /// Mutes a conversation until the given time. A time in the past unmutes it.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn mute(&self, conversation: ConversationId, until: Timestamp) -> Result<(), Error> {
        self.arrange(conversation, Arrangement { mute_until: Some(until), ..Arrangement::default() }).await
    }

    /// Archives or unarchives a conversation.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn archive(&self, conversation: ConversationId, on: bool) -> Result<(), Error> {
        self.arrange(conversation, Arrangement { archived: Some(on), ..Arrangement::default() }).await
    }

    /// Marks a conversation as unread until its next [`Self::mark_read`], or removes the mark. Needs the [feature](Self::features) `views`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn mark_unread(&self, conversation: ConversationId, on: bool) -> Result<(), Error> {
        self.arrange(conversation, Arrangement { marked: Some(on), ..Arrangement::default() }).await
    }

    /// Sets which messages of a conversation cause a push notification. Needs the [feature](Self::features) `views`.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn set_notify(&self, conversation: ConversationId, notify: Notify) -> Result<(), Error> {
        self.arrange(conversation, Arrangement { notify: Some(notify), ..Arrangement::default() }).await
    }

    async fn arrange(&self, conversation: ConversationId, change: Arrangement) -> Result<(), Error> {
        let (conversation, Arrangement { mute_until, archived, marked, notify }) = (Ok(conversation), change);
        self.execute(Command::Arrange { mid: None, conversation, mute_until, archived, marked, notify }).await
    }

    /// Sets who may see whether this user is online, and when they were last seen.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn show_presence(&self, to: Audience) -> Result<(), Error> {
        self.execute(Command::ShowPresence { mid: None, to }).await
    }

    /// Registers this device for push notifications about messages that none of the user's devices receives. It
    /// replaces the device's previous registration.
    ///
    /// # Errors
    /// As for [`Self::list_messages`]. A provider that the cluster has not configured is refused.
    pub async fn register_push(&self, registration: PushRegistration) -> Result<(), Error> {
        self.query(Command::RegisterPush(registration)).await.map(drop)
    }

    /// Removes this device's push registration. Call it when the user signs out, because another user's registration of
    /// the same token does not remove it.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn unregister_push(&self) -> Result<(), Error> {
        self.query(Command::UnregisterPush).await.map(drop)
    }
}
