//! Operations on one conversation. Its home cell executes them.

use cell_types::{
    Attributes, Body, Cseq, Eseq, GroupHistory, MemberChange, MemberRole, MessageId, Reaction, Tag, UserId,
};
use serde::{Deserialize, Serialize};

use super::{Search, SearchStep};

/// The comment on each variant names its response type in [`crate::model`], unless the response is `{}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConversationOp {
    /// `Sent`.
    Send(NewMessage),
    /// `Created`.
    OpenDirect(UserId, UserId),
    /// `Created`.
    CreateGroup(NewGroup),
    /// `Conversation`.
    Describe,
    /// Absent fields are kept. `data` with the body `null` removes the data.
    Update {
        mid: MessageId,
        name: Option<String>,
        data: Option<Body>,
    },
    /// Random for each request, so that a repeat of this operation succeeds while a second request does not.
    Delete(MessageId),
    /// `Members`. The cursor is the caller's text, not yet checked.
    Members {
        cursor: Option<String>,
        limit: u32,
    },
    ChangeMembers {
        mid: MessageId,
        change: MemberChange,
        users: Vec<UserId>,
        role: Option<MemberRole>,
    },
    /// `MessagePage`.
    History {
        page: HistoryPage,
        limit: u32,
    },
    /// `Message`.
    Message(Cseq),
    /// `Revision`.
    Edit {
        cseq: Cseq,
        mid: MessageId,
        body: Body,
    },
    /// `Revision`.
    DeleteMessage(Cseq),
    /// `Revision`.
    React {
        cseq: Cseq,
        user: UserId,
        reaction: Reaction,
        on: bool,
    },
    Pin {
        cseq: Cseq,
        on: bool,
    },
    /// `Pins`.
    Pins,
    Read {
        user: UserId,
        upto: Cseq,
    },
    Restrict {
        frozen: bool,
        silenced: Vec<UserId>,
    },
    /// `Found`.
    Search(Search),
    /// Between replicas.
    SearchAs(SearchStep),
    /// `Created`.
    CreateGroupWith(NewGroup, Attributes),
    /// [`Self::Update`] with attributes.
    UpdateWith {
        mid: MessageId,
        name: Option<String>,
        data: Option<Body>,
        attributes: Attributes,
    },
    /// `Receipts`. The cursor is the caller's text, not yet checked.
    Receipts {
        cseq: Cseq,
        cursor: Option<String>,
        limit: u32,
    },
    /// `Conversations` from this one on, which need not exist, and at most to the end of its range.
    List {
        tag: Option<Tag>,
        limit: u32,
    },
    App(super::AppOp),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewMessage {
    pub from: UserId,
    /// Set if the request named a user, in which case the direct conversation need not exist yet.
    pub to_user: Option<UserId>,
    pub mid: MessageId,
    pub body: Body,
    pub re: Option<Cseq>,
    pub system: bool,
}

/// Its ID is `ConversationId::group_with_key`, or else `group` of the owner, or else `group_without_owner`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewGroup {
    pub mid: MessageId,
    pub name: String,
    pub users: Vec<UserId>,
    pub owner: Option<UserId>,
    pub key: Option<String>,
    pub data: Option<Body>,
    pub history: GroupHistory,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryPage {
    Newest,
    Before(Cseq),
    After(Cseq),
    Around(Cseq),
    Since(Eseq),
}
