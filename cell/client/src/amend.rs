//! Changes to existing messages: edits, deletions and reactions, and the expiry timer.

use cell_protocol::{Answer, Command};
use cell_types::{ConversationId, Cseq, MessageId, Reaction, Ttl};
use serde::Serialize;

use crate::body::to_body;
use crate::client::Client;
use crate::error::Error;

/// These are [writes](crate#other-writes).
impl Client {
    /// Replaces the body of one of the user's own messages, and returns the message's revision. Create `mid` with
    /// [`Self::new_mid`], and reuse it when you retry the edit.
    ///
    /// # Errors
    /// [`Error::Body`], and as for [`Self::list_messages`].
    pub async fn edit<T: Serialize + ?Sized>(
        &self,
        mid: MessageId,
        conversation: ConversationId,
        cseq: Cseq,
        body: &T,
    ) -> Result<u32, Error> {
        self.amend(Command::Edit { mid, conversation: Ok(conversation), cseq, body: to_body(body)? }).await
    }

    /// Deletes a message for all members, and returns the message's revision. Users can delete their own messages, and
    /// a group's admins can delete any.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn delete(&self, conversation: ConversationId, cseq: Cseq) -> Result<u32, Error> {
        self.amend(Command::Delete { conversation: Ok(conversation), cseq }).await
    }

    /// Adds a reaction to a message, or removes it.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn react(
        &self,
        conversation: ConversationId,
        cseq: Cseq,
        reaction: Reaction,
        on: bool,
    ) -> Result<(), Error> {
        self.amend(Command::React { mid: None, conversation: Ok(conversation), cseq, reaction, on }).await.map(|_| ())
    }

    /// Sets the time after which future messages in the conversation expire. `None` turns expiry off. In a group, this
    /// requires an admin.
    ///
    /// The call waits for earlier sends to the conversation, and later sends wait for it. If it is refused, they fail.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn set_timer(&self, conversation: ConversationId, ttl: Option<Ttl>) -> Result<(), Error> {
        self.execute(Command::SetTimer { mid: None, conversation: Ok(conversation), ttl }).await
    }

    async fn amend(&self, command: Command) -> Result<u32, Error> {
        match self.write(command).await? {
            Answer::Amended { rev } => Ok(rev),
            _ => Err(Error::UnexpectedAnswer),
        }
    }
}
