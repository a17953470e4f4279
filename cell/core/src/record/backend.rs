//! The commands that the application's backend sends through the server API. They run at the conversation's home.

use cell_types::{Attributes, Body, ConversationId, Cseq, FileId, GroupHistory, Level, MessageId, UserId};
use cell_types::{Eseq, Timestamp};
use serde::{Deserialize, Serialize};

use super::{AmendKind, ChangeMembers, Command, Moderated, Report, SendMessage};

/// The commands about one conversation that feature level 5 added. Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConversationCommand {
    Moderated(Moderated),
    Report(Report),
    Backend(BackendCommand),
    /// A report with its reporter's comment.
    Commented(Report, String),
}

/// Restrictions do not apply to these commands, but blocks do. Each is idempotent. Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackendCommand {
    /// As the sender, who must be a member.
    Send(SendMessage),
    /// From any ID, into a conversation that exists.
    SendSystem(SendMessage),
    OpenDirect(UserId, UserId),
    CreateGroup(CreateGroup),
    UpdateGroup(UpdateGroup),
    /// Only a repeat with the same `mid` succeeds again.
    DeleteGroup {
        conversation: ConversationId,
        mid: MessageId,
    },
    /// With an owner's rights, leaving out the listed users. `by` only distinguishes requests with the same `mid`.
    ChangeMembers(ChangeMembers, Vec<UserId>),
    /// As `user`, who must be a member; without one, as the message's sender, who need not be.
    Amend {
        conversation: ConversationId,
        cseq: Cseq,
        user: Option<UserId>,
        change: AmendKind,
    },
    Pin {
        conversation: ConversationId,
        cseq: Cseq,
        on: bool,
    },
    /// Replaces the conversation's restrictions.
    Restrict {
        conversation: ConversationId,
        frozen: bool,
        silenced: Vec<UserId>,
    },
    /// [`Self::Send`] with attachments.
    SendFiles(SendMessage, Vec<FileId>),
    /// [`Self::SendSystem`] with attachments.
    SendSystemFiles(SendMessage, Vec<FileId>),
    /// [`Self::CreateGroup`] with attributes.
    CreateGroupWith(CreateGroup, Attributes),
    /// [`Self::UpdateGroup`] with attributes, which a direct conversation can have too.
    UpdateWith(UpdateGroup, Attributes),
    OpenDirectWith(OpenDirect),
    /// Makes a member leave, whatever the rules are.
    Leave(ChangeMembers),
    /// A time in the past lifts the silence.
    Silence {
        conversation: ConversationId,
        user: UserId,
        until: Timestamp,
    },
    /// With a revision, only if the message has that one.
    Annotate {
        conversation: ConversationId,
        cseq: Cseq,
        meta: Option<Body>,
        revision: Option<u32>,
    },
    /// Proposed by the leader: ends a stream that is still open, with this body or else with its placeholder.
    EndStream {
        conversation: ConversationId,
        cseq: Cseq,
        body: Option<Body>,
    },
    Resolve {
        conversation: ConversationId,
        report: Eseq,
        note: Option<String>,
    },
}

/// Opens a direct conversation, unless it exists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenDirect {
    pub users: (UserId, UserId),
    pub key: Option<String>,
    pub data: Option<Body>,
    pub attributes: Attributes,
}

impl OpenDirect {
    pub fn conversation(&self) -> ConversationId {
        let (one, other) = &self.users;
        self.key
            .as_ref()
            .map_or_else(|| ConversationId::direct(one, other), |key| ConversationId::direct_with_key(one, other, key))
    }
}

/// Creates a group, which need not have an owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateGroup {
    pub mid: MessageId,
    pub name: String,
    pub history: GroupHistory,
    pub users: Vec<UserId>,
    pub owner: Option<UserId>,
    pub key: Option<String>,
    pub data: Option<Body>,
    /// Those of `users` who block the owner. A retry may list others.
    pub left_out: Vec<UserId>,
}

/// Changes a group's name, its data or both, once for each `mid`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateGroup {
    pub conversation: ConversationId,
    pub mid: MessageId,
    pub name: Option<String>,
    pub data: DataChange,
}

/// The change to a group's data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataChange {
    Keep,
    Remove,
    Set(Body),
}

impl DataChange {
    pub(crate) fn apply(&self, old: Option<&Body>) -> Option<Body> {
        match self {
            Self::Keep => old.cloned(),
            Self::Remove => None,
            Self::Set(data) => Some(data.clone()),
        }
    }
}

impl CreateGroup {
    pub fn conversation(&self) -> ConversationId {
        match (&self.key, &self.owner) {
            (Some(key), _) => ConversationId::group_with_key(key),
            (None, Some(owner)) => ConversationId::group(owner, self.mid),
            (None, None) => ConversationId::group_without_owner(self.mid),
        }
    }
}

impl ConversationCommand {
    pub fn conversation(&self) -> ConversationId {
        match self {
            Self::Moderated(moderated) => moderated.command.conversation(),
            Self::Report(report) | Self::Commented(report, _) => report.conversation,
            Self::Backend(command) => command.conversation(),
        }
    }

    pub(super) fn level(&self) -> Level {
        match self {
            Self::Moderated(Moderated { command: super::Screened::SendFiles(..), .. })
            | Self::Backend(BackendCommand::SendFiles(..) | BackendCommand::SendSystemFiles(..)) => Level::ATTACHMENTS,
            Self::Backend(BackendCommand::CreateGroupWith(..) | BackendCommand::UpdateWith(..)) => Level::VIEWS,
            Self::Commented(..)
            | Self::Backend(
                BackendCommand::OpenDirectWith(_)
                | BackendCommand::Leave(_)
                | BackendCommand::Silence { .. }
                | BackendCommand::Annotate { .. }
                | BackendCommand::EndStream { .. }
                | BackendCommand::Resolve { .. },
            ) => Level::APPS,
            Self::Moderated(_) | Self::Report(_) | Self::Backend(_) => Level::SERVER_API,
        }
    }

    /// Its size in the log.
    pub(super) fn bytes(&self) -> usize {
        postcard::serialized_size(self).expect("counting bytes cannot fail")
    }

    /// The most events that it creates, or the equivalent amount of work.
    pub(super) fn events(&self) -> usize {
        match self {
            Self::Moderated(Moderated { command: super::Screened::Add(change, _), .. })
            | Self::Backend(BackendCommand::ChangeMembers(change, _)) => change.part_users().len().max(1),
            // It notifies as many members as one head broadcast command does.
            Self::Backend(BackendCommand::DeleteGroup { .. }) => 4,
            Self::Moderated(_) | Self::Report(_) | Self::Commented(..) | Self::Backend(_) => 1,
        }
    }
}

impl BackendCommand {
    pub fn conversation(&self) -> ConversationId {
        match self {
            Self::Send(send) | Self::SendSystem(send) | Self::SendFiles(send, _) | Self::SendSystemFiles(send, _) => {
                send.conversation()
            }
            Self::OpenDirect(one, other) => ConversationId::direct(one, other),
            Self::OpenDirectWith(open) => open.conversation(),
            Self::CreateGroup(create) | Self::CreateGroupWith(create, _) => create.conversation(),
            Self::UpdateGroup(UpdateGroup { conversation, .. })
            | Self::UpdateWith(UpdateGroup { conversation, .. }, _)
            | Self::ChangeMembers(ChangeMembers { conversation, .. }, _)
            | Self::DeleteGroup { conversation, .. }
            | Self::Leave(ChangeMembers { conversation, .. })
            | Self::Silence { conversation, .. }
            | Self::Annotate { conversation, .. }
            | Self::EndStream { conversation, .. }
            | Self::Resolve { conversation, .. }
            | Self::Amend { conversation, .. }
            | Self::Pin { conversation, .. }
            | Self::Restrict { conversation, .. } => *conversation,
        }
    }
}

impl SendMessage {
    pub fn conversation(&self) -> ConversationId {
        self.to.conversation(&self.sender)
    }
}

impl From<BackendCommand> for Command {
    fn from(command: BackendCommand) -> Self {
        Self::Conversation(Box::new(ConversationCommand::Backend(command)))
    }
}

impl From<Moderated> for Command {
    fn from(command: Moderated) -> Self {
        Self::Conversation(Box::new(ConversationCommand::Moderated(command)))
    }
}

impl From<Report> for Command {
    fn from(command: Report) -> Self {
        Self::Conversation(Box::new(ConversationCommand::Report(command)))
    }
}
