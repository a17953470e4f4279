//! A report, with the message as it was when it was reported.

use std::time::Duration;

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, Eseq, FileId, ReportReason, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::mailboxes::stored::Message;
use crate::state::key::{ChatEntity, RowKey};

const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredReport {
    pub by: UserId,
    pub reason: ReportReason,
    pub comment: Option<String>,
    pub ts: Timestamp,
    pub message: Message,
    /// Each of them counts this report in its [`crate::files::row::Evidence`].
    pub(crate) files: Vec<FileId>,
    pub resolved_at: Option<Timestamp>,
    pub note: Option<String>,
}

postcard_row!(StoredReport, "report");

impl StoredReport {
    /// When it is removed.
    pub(crate) fn expiry(&self) -> Timestamp {
        self.resolved_at.map_or(Timestamp::MAX, |at| at.plus(30 * DAY)).min(self.ts.plus(180 * DAY))
    }
}

/// A conversation, and the event of the report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ReportKey(pub(crate) ConversationId, pub(crate) Eseq);

impl RowKey for ReportKey {
    const KIND: u8 = 49;

    fn entity(&self) -> Entity {
        Entity::conversation(self.0)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.1.get().to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self(entity.as_conversation()?, Eseq::new(u64::from_be_bytes(numbers.try_into().ok()?))))
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_conversation().map(|id| (Self(id, Eseq::ZERO), Self(id, Eseq::new(u64::MAX))))
    }
}
