//! A batch of history from another chat system, and the outcome of its import.

use cell_types::{Body, ConversationId, Cseq, FileId, Reaction, Timestamp, UserId};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::record::action::action;

action! {
    /// Appends all of its messages or none. Runs at the conversation's home.
    pub struct Import {
        conversation: ConversationId,
        /// The users of a direct conversation, which is created if it does not exist.
        users: Option<(UserId, UserId)>,
        /// The messages are numbered from the one after this.
        after: Cseq,
        messages: Vec<ImportedMessage>;
        /// A list for each message, or none at all.
        1 files: Vec<Vec<FileId>>,
        /// The ascending indexes of the messages that are stored as deleted.
        2 erased: Vec<usize>,
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedMessage {
    pub sender: UserId,
    pub ts: Timestamp,
    pub body: Body,
    pub re: Option<Cseq>,
    pub reactions: Vec<(UserId, Reaction)>,
}

impl ImportedMessage {
    /// Covers every field of the message in the request. Later edits and reactions do not change it.
    pub(crate) fn hash(&self, files: &[FileId]) -> crate::messages::row::message::BodyHash {
        let mut bytes = postcard::to_vec(self).expect("writing to memory cannot fail");
        bytes.extend(files.iter().flat_map(|file| file.to_bytes()));
        cell_store::key::take(&Sha256::digest(bytes)[..16])
    }
}

/// The answer to an [`Import`]. Each `head` is the conversation's, after the command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImportOutcome {
    Appended {
        head: Cseq,
    },
    /// These messages were already imported at these positions.
    Repeated {
        head: Cseq,
    },
    /// `after` is not the head.
    Misplaced {
        head: Cseq,
    },
    /// The conversation has a message that was not imported.
    Live {
        head: Cseq,
    },
    /// The message at this index of the batch breaks a rule.
    Invalid {
        index: usize,
        violation: Violation,
    },
}

impl ImportOutcome {
    /// The values that enter the replicas' digest.
    pub(crate) fn digest(self) -> [u64; 2] {
        match self {
            Self::Appended { head } => [0, head.get()],
            Self::Repeated { head } => [1, head.get()],
            Self::Misplaced { head } => [2, head.get()],
            Self::Live { head } => [3, head.get()],
            Self::Invalid { index, .. } => [4, index as u64],
        }
    }
}

/// Why a message cannot be imported. The text starts with the field's name in the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    #[error("ts is earlier than that of the previous message")]
    Decreasing,
    #[error("ts lies in the future")]
    Future,
    /// `chatctl import` reads the time from this text.
    #[error("ts lies beyond the cluster's retention, which starts at {}", .0.as_millis())]
    BeyondRetention(Timestamp),
    #[error("from is not a member of the conversation")]
    Sender,
    #[error("reacts names a user who is not a member of the conversation")]
    Reactor,
    #[error("re does not name an earlier message")]
    Reply,
    #[error("reacts has more than 256 reactions, or more than 32 of one user")]
    TooManyReactions,
}
