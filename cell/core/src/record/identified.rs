//! A client's write whose opposite can follow it, with the `mid` that keeps a late retry from undoing that.

use cell_types::{ConversationId, MessageId, Notify, Tag, UserId};
use serde::{Deserialize, Serialize};

use super::{Amend, Arrange, Block, Command, Pin, SetTimer, ShowPresence};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identified {
    pub mid: Option<MessageId>,
    pub write: Write,
}

/// Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Write {
    React(Amend),
    Pin(Pin),
    SetTimer(SetTimer),
    Block(Block),
    Arrange(Arrange, Marks),
    ShowPresence(ShowPresence),
    ReadAll(ReadAll),
    Join(Join),
}

/// Makes a user a member of an open group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Join {
    pub user: UserId,
    pub conversation: ConversationId,
}

/// The settings of a conversation that [`Arrange`] lacks. `None` leaves one unchanged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    pub marked: Option<bool>,
    pub notify: Option<Notify>,
}

/// Reads a user's conversations, a part in each command. Runs at the user's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadAll {
    pub user: UserId,
    pub tag: Option<Tag>,
}

impl From<Identified> for Command {
    fn from(identified: Identified) -> Self {
        match identified.write {
            _ if identified.mid.is_some() => Self::Identified(Box::new(identified)),
            Write::React(react) => Self::Amend(react),
            Write::Pin(pin) => Self::Pin(pin),
            Write::SetTimer(set) => Self::SetTimer(set),
            Write::Block(block) => Self::Block(block),
            Write::Arrange(arrange, marks) if marks == Marks::default() => Self::Arrange(arrange),
            Write::ShowPresence(show) => Self::ShowPresence(show),
            Write::Arrange(..) | Write::ReadAll(_) | Write::Join(_) => Self::Identified(Box::new(identified)),
        }
    }
}

impl Write {
    pub(crate) fn user(&self) -> &UserId {
        match self {
            Self::React(Amend { by: user, .. })
            | Self::Pin(Pin { by: user, .. })
            | Self::SetTimer(SetTimer { by: user, .. })
            | Self::Block(Block { by: user, .. })
            | Self::Arrange(Arrange { user, .. }, _)
            | Self::ShowPresence(ShowPresence { user, .. })
            | Self::ReadAll(ReadAll { user, .. })
            | Self::Join(Join { user, .. }) => user,
        }
    }

    /// The conversation whose home executes it. `None` if the user's home does.
    pub(crate) fn conversation(&self) -> Option<ConversationId> {
        match self {
            Self::React(Amend { conversation, .. })
            | Self::Pin(Pin { conversation, .. })
            | Self::SetTimer(SetTimer { conversation, .. })
            | Self::Join(Join { conversation, .. }) => Some(*conversation),
            Self::Block(block) => Some(ConversationId::direct(&block.by, &block.user)),
            Self::Arrange(..) | Self::ShowPresence(_) | Self::ReadAll(_) => None,
        }
    }
}
