//! Responses about reports, bans and cells.

use std::fmt;
use std::str::FromStr;

use cell_types::{CellName, ConversationId, Cseq, Eseq, FileId, FileName, MediaType, ReportReason, Timestamp, UserId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Message, schema};

/// A conversation, and the event of the report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReportId(pub ConversationId, pub Eseq);

impl fmt::Display for ReportId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0, self.1.get())
    }
}

impl FromStr for ReportId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let parse = |(id, eseq): (&str, &str)| Some(Self(id.parse().ok()?, Eseq::new(eseq.parse().ok()?)));
        text.rsplit_once('-').and_then(parse).ok_or(())
    }
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Report {
    pub id: String,
    #[schema(value_type = schema::ConversationId)]
    pub conv: ConversationId,
    #[schema(value_type = u64)]
    pub cseq: Cseq,
    #[schema(value_type = schema::UserId)]
    pub by: UserId,
    #[schema(value_type = String, pattern = "^(spam|abuse|other)$")]
    pub reason: ReportReason,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    #[schema(value_type = u64)]
    pub ts: Timestamp,
    pub state: ReportState,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The message as it was when it was reported, without its reactions.
    #[schema(value_type = schema::Message)]
    pub msg: Message,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<ReportedFile>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ReportState {
    Open,
    Resolved,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ReportedFile {
    #[schema(value_type = schema::FileId)]
    pub file: FileId,
    #[schema(value_type = schema::FileName)]
    pub name: FileName,
    pub size: u64,
    #[schema(value_type = String)]
    pub r#type: MediaType,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Reports {
    pub reports: Vec<Report>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct BannedUser {
    #[schema(value_type = schema::UserId)]
    pub user: UserId,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub until: Option<Timestamp>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Bans {
    pub bans: Vec<BannedUser>,
    /// The `cursor` of the next page, or `null` after the last one.
    #[schema(required)]
    pub next: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Cells {
    pub cells: Vec<Cell>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Cell {
    #[schema(value_type = String)]
    pub cell: CellName,
    /// Absent if the cell's leader did not answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<CellLoad>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct CellLoad {
    /// Its part of all users, from 0 to 1.
    pub share: f64,
    pub sessions: u64,
    /// Messages that were delivered to its users' mailboxes, per second.
    pub rate: f64,
    /// Of the leader's volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_bytes: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_bytes: Option<u64>,
}
