//! Cross-cell delivery: the records that one cell sends for users whose home is another cell.

use cell_types::{ConversationId, Cseq, Eseq, PlacementKey, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::mailboxes::backlog::BacklogKey;
use crate::mailboxes::stored::{Lineage, MailboxKind};
use crate::users::actions::settings::SettingsUpdate;

/// Applies deliveries from other cells to local mailboxes, each event once and in order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyDeliveries {
    /// The mailbox entries. Records refer to them by index, because a group's members get the same ones.
    pub contents: Vec<MailboxKind>,
    pub records: Vec<DeliveryRecord>,
}

/// A delivery for one user and one conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryRecord {
    pub conversation: ConversationId,
    pub lineage: Lineage,
    pub to: UserId,
    pub kind: DeliveryKind,
}

/// The content of a delivery record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeliveryKind {
    Events {
        /// The entry that introduces the conversation to a mailbox that does not know it.
        introduction: MailboxKind,
        /// The event before the first of these.
        prev: Eseq,
        /// Each event's number, and its index in the batch's `contents`.
        events: Vec<(Eseq, u32)>,
    },
    Read {
        of: UserId,
        upto: Cseq,
    },
    Delivered {
        of: UserId,
        upto: Cseq,
    },
    /// The user's own settings in this conversation.
    Settings(SettingsUpdate),
    /// Messages that were deleted by events up to `upto`, which the user does not receive.
    Withdrawn {
        messages: Vec<Cseq>,
        upto: Eseq,
    },
    /// [`Self::Events`] of a conversation that was restored, or that a resync skips to its head.
    Forked {
        restored: Box<ForkInfo>,
        introduction: MailboxKind,
        prev: Eseq,
        events: Vec<(Eseq, u32)>,
    },
    /// [`Self::Events`] or [`Self::Forked`] with a head, of a conversation that has imported messages.
    Imported {
        imported: ImportedPrefix,
        restored: Option<Box<ForkInfo>>,
        introduction: MailboxKind,
        prev: Eseq,
        events: Vec<(Eseq, u32)>,
    },
    /// The user's own [`Self::Read`] at this time. If it `unmarks`, it clears an earlier mark.
    OwnRead {
        upto: Cseq,
        at: Timestamp,
        unmarks: bool,
    },
    /// For the conversation's home: the user's home has advanced the user's watermark.
    MarkRead {
        upto: Cseq,
    },
}

impl DeliveryKind {
    /// The key whose owner applies it, given the recipient's.
    pub(crate) fn destination(&self, conversation: ConversationId, to: PlacementKey) -> PlacementKey {
        if matches!(self, Self::MarkRead { .. }) { conversation.home() } else { to }
    }

    /// The oldest kind that can carry these events.
    pub fn events(
        introduction: MailboxKind,
        prev: Eseq,
        events: Vec<(Eseq, u32)>,
        restored: Option<Box<ForkInfo>>,
        imported: Option<ImportedPrefix>,
    ) -> Self {
        match (imported, restored) {
            (Some(imported), restored) => Self::Imported { imported, restored, introduction, prev, events },
            (None, Some(restored)) => Self::Forked { restored, introduction, prev, events },
            (None, None) => Self::Events { introduction, prev, events },
        }
    }
}

/// The data that a mailbox needs to accept the heads of a conversation with imported messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedPrefix {
    /// The messages up to this one were imported, and count as read.
    pub upto: Cseq,
    /// Each head must follow the event before it, like any other event. The heads of a large group may skip events instead.
    pub is_ordered: bool,
}

/// What a mailbox needs to follow a conversation into a later era.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForkInfo {
    /// The conversation's earlier lineages, oldest first.
    pub forks: Vec<Lineage>,
    /// The conversation's newest event. The rest describes the conversation after it.
    pub newest: Eseq,
    pub ttl: Option<cell_types::Ttl>,
    /// How a group is introduced, if the user is a member.
    pub group: Option<Box<MailboxKind>>,
}

impl DeliveryRecord {
    /// The key whose owner applies it.
    pub fn destination(&self) -> PlacementKey {
        self.kind.destination(self.conversation, self.to.placement())
    }

    /// The introductions that the record carries. A restored group has two.
    pub(crate) fn introductions(&self) -> impl Iterator<Item = &MailboxKind> {
        let (introduction, restored) = match &self.kind {
            DeliveryKind::Events { introduction, .. } => (Some(introduction), None),
            DeliveryKind::Forked { introduction, restored, .. } => (Some(introduction), Some(restored)),
            DeliveryKind::Imported { introduction, restored, .. } => (Some(introduction), restored.as_ref()),
            _ => (None, None),
        };
        introduction.into_iter().chain(restored.and_then(|restored| restored.group.as_deref()))
    }

    /// Its approximate size in bytes, without the shared contents.
    pub(crate) fn weight(&self) -> usize {
        let data: usize = self.introductions().map(MailboxKind::data_len).sum();
        96 + data
            + match &self.kind {
                DeliveryKind::Settings(update) => update.hidden.weight(),
                DeliveryKind::Withdrawn { messages, .. } => size_of_val(messages.as_slice()),
                DeliveryKind::Forked { restored, .. } | DeliveryKind::Imported { restored: Some(restored), .. } => {
                    24 * restored.forks.len() + 256 * usize::from(restored.group.is_some())
                }
                _ => 0,
            }
    }
}

/// The receiving cell's answer to a delivery record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DeliveryAck {
    /// The position that the mailbox has reached. Depending on the record's kind, it is the last event, the receipt's
    /// `cseq`, the version of the settings, or the last event whose deletions are applied.
    Upto(u64),
    /// This cell does not serve the user.
    NotOwner,
}

/// At the sender: removes the deliveries that other cells have acknowledged from the backlog.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AckDeliveries {
    /// Each backlog key, with the position from its [`DeliveryAck::Upto`].
    pub acked: Vec<(BacklogKey, u64)>,
}
