//! Clients' commands with the leader's verdict on them, and clients' reports. They run at the conversation's home.

use cell_types::{Body, ConversationId, Cseq, FileId, ReportReason, UserId};
use serde::{Deserialize, Serialize};

use super::{Amend, ChangeMembers, MakeGroup, SendMessage};
use crate::Rejection;

/// `apply` cannot read permissions or call the before-send hook, so the leader puts their result into the command. A repeat gets its
/// first answer whatever the verdict is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moderated {
    pub command: Screened,
    pub verdict: Verdict,
    /// If false, a message to a direct conversation that does not exist is denied.
    pub may_start_direct: bool,
}

/// A command that is subject to permissions and the hook. The lists name the users to leave out, because they block its sender.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Screened {
    Send(SendMessage),
    Edit(Amend),
    MakeGroup(MakeGroup, Vec<UserId>),
    Add(ChangeMembers, Vec<UserId>),
    /// A send that attaches these files.
    SendFiles(SendMessage, Vec<FileId>),
}

/// What the leader has decided about a command that is no repeat.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    #[default]
    Allow,
    /// This body is stored. Repeats are compared with the original.
    Replace(Body),
    /// The command gets [`Rejection::Vetoed`], unless it is refused for another reason.
    Refuse,
}

/// What `apply` would do with a command now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Screening {
    /// It was accepted before, or changes nothing.
    Repeat,
    Refused(Rejection),
    Permitted {
        /// The members of a direct conversation, sorted.
        users: Option<Vec<UserId>>,
    },
}

/// Reports a message to the backend. No client is notified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub by: UserId,
    pub conversation: ConversationId,
    pub cseq: Cseq,
    pub reason: ReportReason,
}

impl Screened {
    pub fn conversation(&self) -> ConversationId {
        match self {
            Self::Send(send) | Self::SendFiles(send, _) => send.conversation(),
            Self::Edit(edit) => edit.conversation,
            Self::MakeGroup(make, _) => ConversationId::group(&make.creator, make.mid),
            Self::Add(add, _) => add.conversation,
        }
    }
}
