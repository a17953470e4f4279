//! Clients' commands with the leader's verdict on them, and clients' reports. They run at the conversation's home.

use super::{Join, Rename, ReserveFile};
use cell_types::backend::HookType;
use cell_types::{Body, ConversationId, Cseq, FileId, ReportReason, UserId};
use cell_types::{MessageId, PushChoice};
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
    // The following ones are only screened. The leader submits them as they are, and only if they are allowed or a repeat.
    React(Option<MessageId>, Amend),
    Rename(Rename),
    Upload(ReserveFile),
    Join(Option<MessageId>, Join),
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
    /// Allows a send, perhaps with another body, and chooses its notifications. The leader [splits](Self::split) it before the log.
    Push(Option<Body>, PushChoice),
}

impl Verdict {
    pub fn split(self) -> (Self, PushChoice) {
        match self {
            Self::Push(body, push) => (body.map_or(Self::Allow, Self::Replace), push),
            other => (other, PushChoice::Usual),
        }
    }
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
    pub const fn hook_type(&self) -> HookType {
        match self {
            Self::Send(_) | Self::SendFiles(..) => HookType::Send,
            Self::Edit(_) => HookType::Edit,
            Self::MakeGroup(..) => HookType::Mk,
            Self::Add(..) => HookType::Add,
            Self::React(..) => HookType::React,
            Self::Rename(_) => HookType::Rename,
            Self::Upload(_) => HookType::Upload,
            Self::Join(..) => HookType::Join,
        }
    }

    pub fn conversation(&self) -> ConversationId {
        match self {
            Self::Send(send) | Self::SendFiles(send, _) => send.conversation(),
            Self::Edit(amend) | Self::React(_, amend) => amend.conversation,
            Self::Rename(rename) => rename.conversation,
            Self::Upload(reserve) => reserve.conversation(),
            Self::Join(_, join) => join.conversation,
            Self::MakeGroup(make, _) => ConversationId::group(&make.creator, make.mid),
            Self::Add(add, _) => add.conversation,
        }
    }
}
