//! The extensible event: one type that carries new kinds of events from the state machine, through mailboxes, to clients.

use serde::{Deserialize, Serialize};

use crate::{ConversationId, Cseq, Level, Timestamp, UserId};

/// An event that was added after release 0.1.0. Later releases add variants.
///
/// This declaration is both the stored form and the JSON: a variant's name is the event's `k`, and its fields are the event's
/// fields. Variants are therefore only appended, and their fields never change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Notice {
    /// A message was pinned or unpinned.
    Pin { conv: ConversationId, cseq: Cseq, on: bool, by: Option<UserId> },
    /// A group has a new name. In a large group, `by` is absent and `ts` is the time of delivery.
    Rename { conv: ConversationId, name: String, by: Option<UserId>, ts: Timestamp },
    /// The user has hidden all messages up to this one.
    Clear { conv: ConversationId, upto: Cseq },
}

/// Why a user reports a message. It is stored, so variants are only appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReportReason {
    Spam,
    Abuse,
    Other,
}

impl Notice {
    pub const fn conversation(&self) -> ConversationId {
        match self {
            Self::Pin { conv, .. } | Self::Rename { conv, .. } | Self::Clear { conv, .. } => *conv,
        }
    }

    /// The message that it is about. Members who cannot see that message do not receive the event.
    pub const fn message(&self) -> Option<Cseq> {
        match self {
            Self::Pin { cseq, .. } => Some(*cseq),
            Self::Rename { .. } | Self::Clear { .. } => None,
        }
    }

    /// The level that a cell needs to store it.
    pub const fn level(&self) -> Level {
        match self {
            Self::Pin { .. } | Self::Rename { .. } | Self::Clear { .. } => Level::PINS,
        }
    }

    /// Bytes of the text in it, for limits on queues and frames.
    pub fn text_len(&self) -> usize {
        let len = |user: &Option<UserId>| user.as_ref().map_or(0, |user| user.as_str().len());
        match self {
            Self::Pin { by, .. } => len(by),
            Self::Rename { name, by, .. } => name.len() + len(by),
            Self::Clear { .. } => 0,
        }
    }
}
