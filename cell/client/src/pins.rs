//! Pinned messages.

use cell_protocol::{Answer, Command};
use cell_types::{ConversationId, Cseq};

use crate::client::Client;
use crate::error::Error;

/// These need the [feature](Client::features) `pins`. All are idempotent.
impl Client {
    /// Pins a message. Both users of a direct conversation may pin; in a group, the admins and the owner may. A
    /// conversation has at most 50 pins.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn pin(&self, conversation: ConversationId, cseq: Cseq) -> Result<(), Error> {
        self.execute(Command::Pin { mid: None, conversation: Ok(conversation), cseq, on: true }).await
    }

    /// Removes a pin.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn unpin(&self, conversation: ConversationId, cseq: Cseq) -> Result<(), Error> {
        self.execute(Command::Pin { mid: None, conversation: Ok(conversation), cseq, on: false }).await
    }

    /// The pinned messages that this user can see, in ascending order. A message that is deleted, hidden or expired
    /// leaves the list without a [`Notice`](crate::Notice).
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn pins(&self, conversation: ConversationId) -> Result<Vec<Cseq>, Error> {
        match self.query(Command::Pins { conversation: Ok(conversation) }).await? {
            Answer::Pins { pins, .. } => Ok(pins),
            _ => Err(Error::UnexpectedAnswer),
        }
    }
}
