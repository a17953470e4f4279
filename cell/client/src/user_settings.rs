//! User settings: blocks, hidden messages, mute, archive, presence and push. Other users are not notified of changes.

use cell_protocol::Command;
use cell_types::{Audience, ConversationId, Cseq, PushRegistration, Timestamp, UserId};

use crate::client::Client;
use crate::error::Error;

/// Each call can be retried after a [temporary](Error::is_temporary) error.
impl Client {
    /// Blocks or unblocks `user` in the direct conversation with this user. Groups are not affected.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn block(&self, user: UserId, on: bool) -> Result<(), Error> {
        self.execute(Command::Block { user, on }).await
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
        let conversation = Ok(conversation);
        self.execute(Command::Arrange { conversation, mute_until: Some(until), archived: None }).await
    }

    /// Archives or unarchives a conversation.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn archive(&self, conversation: ConversationId, on: bool) -> Result<(), Error> {
        let conversation = Ok(conversation);
        self.execute(Command::Arrange { conversation, mute_until: None, archived: Some(on) }).await
    }

    /// Sets who may see whether this user is online, and when they were last seen.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn show_presence(&self, to: Audience) -> Result<(), Error> {
        self.execute(Command::ShowPresence { to }).await
    }

    /// Registers this device for push notifications about messages that none of the user's devices receives. It
    /// replaces the device's previous registration.
    ///
    /// # Errors
    /// As for [`Self::list_messages`]. A provider that the cluster has not configured is refused.
    pub async fn register_push(&self, registration: PushRegistration) -> Result<(), Error> {
        self.execute(Command::RegisterPush(registration)).await
    }

    /// Removes this device's push registration. Call it when the user signs out, because another user's registration of
    /// the same token does not remove it.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn unregister_push(&self) -> Result<(), Error> {
        self.execute(Command::UnregisterPush).await
    }
}
