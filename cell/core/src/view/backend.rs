//! What only the application's backend sees of a conversation.

use cell_types::{Body, Cseq, Eseq, MemberChange, MemberRole, Reaction, ReportReason, Tag, Timestamp, Ttl, UserId};

use crate::stored::Message;

/// A conversation as a whole.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    pub head: Cseq,
    pub eseq: Eseq,
    pub ttl: Option<Ttl>,
    /// The members of a direct conversation.
    pub users: Option<Vec<UserId>>,
    /// A group's name, key, data and number of members.
    pub name: Option<String>,
    pub key: Option<String>,
    pub data: Option<Body>,
    pub members: Option<u32>,
    pub tags: Vec<Tag>,
    pub rules: cell_types::Rules,
    pub frozen: bool,
    pub silenced: Vec<UserId>,
}

/// An event of a conversation's log. Messages are as they are now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoggedEvent {
    MessageCreated(Message),
    MessageUpdated(Message),
    /// An imported message, which subscriptions do not receive.
    Imported,
    /// It only carries the conversation's details to its members.
    Refreshed,
    Reported {
        cseq: Cseq,
        by: UserId,
        reason: ReportReason,
    },
    Reacted {
        cseq: Cseq,
        user: UserId,
        reaction: Reaction,
        on: bool,
    },
    Pinned {
        cseq: Cseq,
        on: bool,
        by: Option<UserId>,
    },
    GroupCreated {
        name: String,
        users: Vec<UserId>,
        key: Option<String>,
    },
    GroupUpdated {
        name: String,
        data: Option<Body>,
    },
    GroupDeleted,
    /// With a group's name, and the labels as they are now.
    Relabelled(Option<String>, crate::stored::Labels),
    MemberChanged {
        user: UserId,
        change: MemberChange,
        role: Option<MemberRole>,
        by: UserId,
        ts: Timestamp,
    },
    TimerChanged {
        ttl: Option<Ttl>,
        by: UserId,
        ts: Timestamp,
    },
}
