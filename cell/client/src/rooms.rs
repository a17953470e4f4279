//! Open groups, and signals.

use cell_protocol::limits::SIGNAL_LEN_MAX;
use cell_protocol::{Answer, Command};
use cell_types::{ConversationId, Cseq, Eseq};
use serde::Serialize;

use crate::shell::Request;
use crate::{Client, Error, to_body};

/// A room as a new viewer finds it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Room {
    pub name: String,
    pub head: Cseq,
    /// The first [`crate::Transient::Viewed`] follows this event.
    pub eseq: Eseq,
    pub viewers: u64,
}

/// These need the [feature](Client::features) `apps`.
impl Client {
    /// Becomes a member of an open group.
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn join(&self, conversation: ConversationId) -> Result<(), Error> {
        self.execute(Command::Join { mid: None, conversation: Ok(conversation) }).await
    }

    /// Watches an open group without membership. Its changes arrive as [`Update::Transient`](crate::Update::Transient), and
    /// [`Self::list_messages`] fills any gap between them. A new connection views no room, so call this again after
    /// [`Update::Live`](crate::Update::Live).
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn view(&self, conversation: ConversationId) -> Result<Room, Error> {
        match self.query(Command::View { conversation: Ok(conversation), on: true }).await? {
            Answer::Viewing { name, head, eseq, viewers, .. } => Ok(Room { name, head, eseq, viewers }),
            _ => Err(Error::UnexpectedAnswer),
        }
    }

    /// Ends a [view](Self::view).
    ///
    /// # Errors
    /// As for [`Self::list_messages`].
    pub async fn unview(&self, conversation: ConversationId) -> Result<(), Error> {
        self.query(Command::View { conversation: Ok(conversation), on: false }).await.map(drop)
    }

    /// Sends up to 1,024 bytes of JSON to the connected members and viewers, at most five times a second. Without a connection it does
    /// nothing.
    ///
    /// # Errors
    /// [`Error::Body`], [`Error::Stopped`].
    pub async fn signal<T: Serialize + ?Sized>(&self, conversation: ConversationId, data: &T) -> Result<(), Error> {
        let data = to_body(data)?;
        if data.as_bytes().len() > SIGNAL_LEN_MAX {
            return Err(Error::Body { why: format!("a signal has at most {SIGNAL_LEN_MAX} bytes") });
        }
        self.request(Request::Signal { conversation, data }).await
    }
}
