//! Operations on no single user or conversation.

use cell_protocol::Transient;
use cell_types::{ConversationId, UserKey};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClusterOp {
    /// `Bans` or `Reports`. The cursor is the caller's text, not yet checked.
    List { of: Listed, cursor: Option<String>, limit: u32 },
    /// `Cells`. Between replicas, one `CellLoad`.
    Cells,
    /// Between replicas: a frame for the sessions of these members. The response is `false` if a delta needs its whole text.
    Relay { conversation: ConversationId, members: Vec<UserKey>, frame: Transient },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Listed {
    Bans,
    OpenReports,
    ResolvedReports,
}
