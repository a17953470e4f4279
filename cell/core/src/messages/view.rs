//! Results of reads at a conversation's home. Unlike stored types, they may change freely.

use cell_types::{Body, Cseq, Eseq, MemberChange, MemberRole, Reaction, ReportReason, Tag, Timestamp, Ttl, UserId};

use crate::mailboxes::stored::{MailboxKind, Message};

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
    Relabelled(Option<String>, crate::mailboxes::summary::Labels),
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

/// Which page of history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HistoryPage {
    Newest,
    Before(Cseq),
    After(Cseq),
    Around(Cseq),
    Since(Eseq),
}

/// A page of history, ascending.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    pub messages: Vec<Message>,
    /// Older ones than the first exist.
    pub more_before: bool,
    /// Newer ones than the last exist (for `Since`: more changes).
    pub more_after: bool,
    /// For `Since`: the event number from which to continue.
    pub eseq: Eseq,
    pub replies: ReplyCounts,
    /// Ascending.
    pub notices: Vec<HistoryNotice>,
}

/// The number of replies to each message that has any.
pub type ReplyCounts = std::collections::BTreeMap<Cseq, u32>;

/// A change of members, name or timer, with its place in history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistoryNotice {
    /// The last message before it.
    pub after: Cseq,
    pub eseq: Eseq,
    pub event: MailboxKind,
}
