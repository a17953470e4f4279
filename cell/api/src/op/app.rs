//! The operations for applications and their moderators.

use cell_protocol::Transient;
use cell_types::{Attributes, Body, ConversationId, Cseq, Eseq, FileId, PushChoice, Timestamp, UserId, UserKey};
use serde::{Deserialize, Serialize};

use super::NewMessage;

/// On one conversation. The comment on each variant names its response type in [`crate::model`], unless the response is `{}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppOp {
    /// `Created`.
    OpenDirect {
        users: (UserId, UserId),
        key: Option<String>,
        data: Option<Body>,
        attributes: Attributes,
    },
    /// `Sent`.
    Send {
        message: NewMessage,
        files: Vec<FileId>,
        is_stream: bool,
        push: PushChoice,
    },
    /// `Streamed`.
    Delta {
        cseq: Cseq,
        at: usize,
        text: String,
    },
    Signal {
        from: UserId,
        data: Body,
    },
    /// `Revision`.
    Annotate {
        cseq: Cseq,
        meta: Option<Body>,
        revision: Option<u32>,
    },
    /// A time in the past lifts the silence.
    Silence {
        user: UserId,
        until: Timestamp,
    },
    Resolve {
        report: Eseq,
        note: Option<String>,
    },
    /// Between replicas: the [`cell_types::FileInfo`] of a report's file.
    Evidence {
        report: Eseq,
        file: FileId,
    },
    /// Between replicas, for a push notification: the stored message, packed.
    Stored(Cseq),
}

/// On no single user or conversation.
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
