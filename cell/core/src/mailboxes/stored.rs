//! Messages and mailbox entries, as they are stored and sent between cells.

use crate::messages::extras::MessageFlags;
use cell_types::{
    Audience, Body, ConversationId, Cseq, Eseq, Level, MemberChange, MemberRole, MessageId, Notice, Reaction,
    Timestamp, Ttl, UserId,
};
use serde::{Deserialize, Serialize};

use super::summary::{ConversationSummary, Details, OwnSettings};

/// A message as stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub cseq: Cseq,
    /// The event that created the message.
    pub eseq: Eseq,
    pub sender: UserId,
    /// Absent on messages older than the dedupe window.
    pub mid: Option<MessageId>,
    pub ts: Timestamp,
    /// Absent when deleted or hidden.
    pub body: Option<Body>,
    pub flags: MessageFlags,
    /// 0, and 1 more for each edit or deletion.
    pub revision: u32,
    /// The message that this one answers.
    pub re: Option<Cseq>,
    /// In the order in which they were added.
    pub reactions: Vec<(UserId, Reaction)>,
    /// The log time at which the body expires.
    pub exp: Option<Timestamp>,
}

/// A change to a message after it was sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Amendment {
    /// The body was replaced.
    Edited(Body),
    /// The message was permanently deleted for all members.
    Deleted,
    /// A user added or removed a reaction.
    Reacted { user: UserId, reaction: Reaction, on: bool },
    /// The backend set or removed the message's annotation.
    Annotated(Option<Body>),
    /// [`Self::Reacted`] on a message that has had too many reactions to list. `unlisted` is the new count of this reaction.
    Counted { user: UserId, reaction: Reaction, on: bool, is_listed: bool, unlisted: u32 },
}

impl Amendment {
    /// Whether it raises the message's revision.
    pub(crate) const fn is_revision(&self) -> bool {
        matches!(self, Self::Edited(_) | Self::Deleted)
    }
}

impl Message {
    /// Removes the content for a reader who has hidden the message.
    pub(crate) fn hide(&mut self) {
        (self.flags.hidden, self.flags.extras, self.body) = (true, None, None);
        self.reactions.clear();
    }

    /// The expiry time, if the message has a body that expires.
    pub(crate) fn expiry(&self) -> Option<Timestamp> {
        self.exp.filter(|_| self.body.is_some())
    }

    /// The timer under which it was sent.
    pub(crate) fn ttl(&self) -> Option<Ttl> {
        Ttl::try_from(self.exp?.as_millis().saturating_sub(self.ts.as_millis())).ok()
    }

    /// Whether the message still has a body that has expired.
    pub(crate) fn has_expired(&self, now: Timestamp) -> bool {
        self.expiry().is_some_and(|expiry| expiry <= now)
    }

    /// The message as it is shown at this log time.
    pub(crate) fn shown(mut self, now: Timestamp) -> Self {
        if self.has_expired(now) {
            self.amend(self.revision, &Amendment::Deleted);
        }
        self
    }

    /// Applies an amendment. This copy may already include it, and later ones too.
    pub(crate) fn amend(&mut self, revision: u32, amendment: &Amendment) {
        match amendment {
            Amendment::Deleted => {
                (self.revision, self.body, self.flags.extras) = (self.revision.max(revision), None, None);
                self.reactions.clear();
            }
            _ if self.body.is_none() => {}
            Amendment::Edited(body) if revision > self.revision => {
                (self.revision, self.body) = (revision, Some(body.clone()));
                self.flags.change_extras(|extras| {
                    (extras.is_streamed, extras.meta) = (std::mem::take(&mut extras.is_streaming), None);
                });
            }
            Amendment::Edited(_) => {}
            Amendment::Annotated(meta) => self.flags.change_extras(|extras| extras.meta.clone_from(meta)),
            Amendment::Counted { user, reaction, on, is_listed, unlisted } => {
                let (user, on) = (user.clone(), *on && *is_listed);
                self.amend(revision, &Amendment::Reacted { user, reaction: reaction.clone(), on });
                self.flags.change_extras(|extras| extras.set_unlisted(reaction, *unlisted));
            }
            Amendment::Reacted { user, reaction, on } => {
                self.reactions.retain(|(by, known)| (by, known) != (user, reaction));
                if *on {
                    self.reactions.push((user.clone(), reaction.clone()));
                }
            }
        }
    }
}

/// Identifies a version of a conversation's history. A restored cell may reuse sequence numbers, and the lineage shows
/// which ones are still valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The era, if the range was ever restored. Otherwise it is the lower number that release 0.1.0 assigned: the upper
    /// half counts the cell's recoveries before the conversation was created, and the lower half counts the
    /// conversation's own recoveries since.
    pub incarnation: u32,
    /// Up to these numbers, the events and messages equal those of the previous lineage.
    pub eseq: Eseq,
    pub cseq: Cseq,
}

impl Lineage {
    /// Nothing was ever lost.
    pub const FIRST: Self = Self { incarnation: 0, eseq: Eseq::ZERO, cseq: Cseq::ZERO };

    /// The lineage of a conversation that is created in a cell with this many recoveries. One of them may have lost an
    /// earlier conversation with the same ID.
    pub(crate) fn after(recoveries: u16) -> Self {
        Self { incarnation: u32::from(recoveries) << u16::BITS, ..Self::FIRST }
    }

    /// This lineage relative to an earlier incarnation. If that belongs to a conversation that was lost entirely, they
    /// share no events.
    pub(crate) fn seen_from(self, earlier: u32) -> Self {
        let is_the_same = earlier >> u16::BITS == self.incarnation >> u16::BITS;
        if is_the_same { self } else { Self { incarnation: self.incarnation, ..Self::FIRST } }
    }

    /// The same for a conversation with these earlier lineages. The shared history ends at the lowest fork after the
    /// known incarnation, and is empty if that is not among them.
    pub(crate) fn shared_with(self, known: u32, forks: &[Self]) -> Self {
        let Some(index) = forks.iter().position(|fork| fork.incarnation == known) else {
            return Self { incarnation: self.incarnation, ..Self::FIRST };
        };
        let lower =
            |all: Self, fork: &Self| Self { eseq: all.eseq.min(fork.eseq), cseq: all.cseq.min(fork.cseq), ..all };
        forks[index + 1..].iter().fold(self, lower)
    }
}

/// One entry of a user's mailbox. Its position is its `useq`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailboxEntry {
    /// Log time when it was appended.
    pub at: Timestamp,
    pub kind: MailboxKind,
}

/// What changed in the user's view.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MailboxKind {
    /// Introduces a new direct conversation. It precedes the first message.
    Conversation {
        conversation: ConversationId,
        with: UserId,
    },
    Message {
        conversation: ConversationId,
        message: Message,
    },
    Read {
        conversation: ConversationId,
        user: UserId,
        upto: Cseq,
    },
    Delivered {
        conversation: ConversationId,
        user: UserId,
        upto: Cseq,
    },
    /// Introduces a new group. It precedes all other entries of the group.
    Group {
        conversation: ConversationId,
        name: String,
        members: u32,
        /// The last message before the user joined. Later ones are unread.
        head: Cseq,
        /// The time to live of the group's messages.
        ttl: Option<Ttl>,
    },
    Member {
        conversation: ConversationId,
        user: UserId,
        change: MemberChange,
        role: Option<MemberRole>,
        by: UserId,
        ts: Timestamp,
    },
    /// The newest message and event of a large group. The client fetches the messages.
    Head {
        conversation: ConversationId,
        cseq: Cseq,
        eseq: Eseq,
    },
    /// A message was edited or deleted, or its reactions changed.
    Amended {
        conversation: ConversationId,
        cseq: Cseq,
        /// The message's revision after this amendment.
        revision: u32,
        ts: Timestamp,
        amendment: Amendment,
        /// The message's expiry time.
        exp: Option<Timestamp>,
    },
    /// The mailbox's owner has blocked or unblocked this user in their direct conversation.
    Blocked {
        user: UserId,
        on: bool,
    },
    /// The mailbox's owner has hidden a message. In a delivery, it is a placeholder for an event about a message that
    /// they may not see, and creates no entry.
    Hidden {
        conversation: ConversationId,
        cseq: Cseq,
    },
    /// The mailbox's owner has changed the mute or archive setting of a conversation.
    Arranged {
        conversation: ConversationId,
        mute_until: Timestamp,
        archived: bool,
    },
    /// Later messages expire after `ttl`. With `None`, they do not expire.
    Timer {
        conversation: ConversationId,
        ttl: Option<Ttl>,
        by: UserId,
        ts: Timestamp,
    },
    /// The mailbox's owner has changed who may see their presence.
    AudienceChanged {
        to: Audience,
    },
    /// Every later kind of event.
    Notice(Notice),
    /// A [`Self::Group`] with the group's data. In an introduction, `None` means that the data was removed.
    WithData {
        group: Box<MailboxKind>,
        data: Option<Body>,
    },
    /// Used only in deliveries. The user receives it as their own removal, by the owner if there was one.
    GroupDeleted {
        conversation: ConversationId,
        by: Option<UserId>,
        ts: Timestamp,
    },
    /// Used only in deliveries: an introduction for a mailbox that lacks the conversation's details.
    WithDetails {
        introduction: Box<MailboxKind>,
        details: Box<Details>,
    },
    /// The owner's whole view of a conversation. It introduces the conversation if it `is_new`.
    Summary {
        summary: Box<ConversationSummary>,
        is_new: bool,
    },
    /// An [`Self::Arranged`] of a conversation that is marked as unread, or has a notification level.
    Marked {
        conversation: ConversationId,
        own: OwnSettings,
    },
}

impl MailboxKind {
    /// The variant index of [`Self::Message`], which is the first byte of its stored form.
    pub(crate) const MESSAGE_TAG: u8 = 1;

    /// A placeholder for an event that members do not receive. A mailbox advances its position and adds no entry.
    pub(crate) const fn blank(conversation: ConversationId) -> Self {
        Self::Hidden { conversation, cseq: Cseq::ZERO }
    }

    /// The introduction inside [`Self::WithData`] or [`Self::WithDetails`], or else itself.
    pub fn unwrapped(&self) -> &Self {
        match self {
            Self::WithData { group: introduction, .. } | Self::WithDetails { introduction, .. } => introduction,
            _ => self,
        }
    }

    pub(crate) fn details(&self) -> Option<&Details> {
        if let Self::WithDetails { details, .. } = self { Some(details) } else { None }
    }

    /// The group's data in an introduction.
    pub fn data(&self) -> Option<&Body> {
        if let Self::WithData { data, .. } = self { data.as_ref() } else { None }
    }

    /// The feature level that a cell needs to accept it.
    pub(crate) fn level(&self) -> Level {
        match self {
            Self::Message { message, .. } if message.flags.extras.is_some() => Level::APPS,
            Self::Amended { amendment: Amendment::Annotated(_) | Amendment::Counted { .. }, .. } => Level::APPS,
            Self::Message { message, .. } if message.flags.system => Level::SERVER_API,
            Self::WithData { .. } | Self::GroupDeleted { .. } => Level::SERVER_API,
            Self::WithDetails { .. } | Self::Summary { .. } | Self::Marked { .. } => Level::VIEWS,
            other => other.notice().map_or(Level::INITIAL, Notice::level),
        }
    }

    /// Bytes of a group's data or details in it, of an annotation, or of a message's extras.
    pub fn data_len(&self) -> usize {
        match self {
            Self::WithDetails { details, .. } => {
                postcard::serialized_size(details).expect("counting bytes cannot fail")
            }
            Self::Message { message, .. } => message.flags.extras_len(),
            Self::Amended { amendment: Amendment::Annotated(Some(meta)), .. } => meta.as_bytes().len(),
            _ => self.data().map_or(0, |data| data.as_bytes().len()),
        }
    }

    /// The message that it holds or is about.
    pub(crate) fn message(&self) -> Option<(ConversationId, Cseq)> {
        match self {
            Self::Message { conversation, message } => Some((*conversation, message.cseq)),
            other => other.subject(),
        }
    }

    pub(crate) fn notice(&self) -> Option<&Notice> {
        if let Self::Notice(notice) = self { Some(notice) } else { None }
    }

    /// The existing message that this event is about. It is not for members who cannot see that message.
    pub(crate) fn subject(&self) -> Option<(ConversationId, Cseq)> {
        if let Self::Amended { conversation, cseq, .. } = self {
            return Some((*conversation, *cseq));
        }
        self.notice().and_then(|notice| Some((notice.conversation(), notice.message()?)))
    }

    pub(crate) fn is_deletion(&self) -> bool {
        matches!(self, Self::Amended { amendment: Amendment::Deleted, .. })
    }

    /// The reactions, if this is a message.
    pub(crate) fn reactions(&self) -> &[(UserId, Reaction)] {
        if let Self::Message { message, .. } = self { &message.reactions } else { &[] }
    }

    /// Whether it contains a message body.
    pub(crate) fn has_body(&self) -> bool {
        self.body_len().is_some()
    }

    /// Bytes of that body.
    pub(crate) fn body_len(&self) -> Option<usize> {
        match self {
            Self::Message { message, .. } => message.body.as_ref().map(|body| body.as_bytes().len()),
            Self::Amended { amendment: Amendment::Edited(body), .. } => Some(body.as_bytes().len()),
            _ => None,
        }
    }

    /// The expiry time, if it contains a body that expires.
    pub(crate) fn expiry(&self) -> Option<Timestamp> {
        match self {
            Self::Message { message, .. } => message.expiry(),
            Self::Amended { amendment: Amendment::Edited(_) | Amendment::Annotated(Some(_)), exp, .. } => *exp,
            _ => None,
        }
    }

    /// Whether it still contains a body that has expired.
    pub(crate) fn has_expired(&self, now: Timestamp) -> bool {
        self.expiry().is_some_and(|expiry| expiry <= now)
    }
}
