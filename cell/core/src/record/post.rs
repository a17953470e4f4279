//! The one log record for a send, whoever sends it. Led by the conversation's home.

use cell_types::{FileId, tagged};
use serde::{Deserialize, Serialize};

use super::{Command, Screened, SendMessage, Verdict};

/// A message with everything that its sender and the leader chose. A new option is a new tagged field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Post {
    pub message: SendMessage,
    pub author: Author,
    /// The uploaded files that it attaches.
    pub files: Vec<FileId>,
    /// The leader's decision on a client's message.
    pub verdict: Verdict,
    /// Whether a client's message is denied if it would start a direct conversation.
    pub must_exist: bool,
    /// The backend will write its text piece by piece.
    pub is_stream: bool,
    pub push: cell_types::PushChoice,
}

tagged!(Post { message; 1 author, 2 files, 3 verdict, 4 must_exist, 5 is_stream, 6 push });

/// Who sends a message in its sender's name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Author {
    #[default]
    Client,
    Backend,
    /// The backend, with a system message.
    System,
}

impl Post {
    /// A client's message without any option.
    pub fn new(message: SendMessage) -> Self {
        Self {
            message,
            author: Author::Client,
            files: Vec::new(),
            verdict: Verdict::Allow,
            must_exist: false,
            is_stream: false,
            push: cell_types::PushChoice::Usual,
        }
    }

    /// What permissions and the before-send hook see of it.
    pub fn screened(&self) -> Screened {
        let message = self.message.clone();
        if self.files.is_empty() { Screened::Send(message) } else { Screened::SendFiles(message, self.files.clone()) }
    }
}

impl From<Post> for Command {
    fn from(post: Post) -> Self {
        Self::Post(Box::new(post))
    }
}
