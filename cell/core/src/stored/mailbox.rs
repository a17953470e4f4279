//! Messages and mailbox entries, as they are stored and sent between cells.

use cell_types::{
    Audience, Body, ConversationId, Cseq, Eseq, Level, MemberChange, MemberRole, MessageId, Notice, Reaction,
    Timestamp, Ttl, UserId,
};
use serde::{Deserialize, Serialize};

/// A message as stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    pub cseq: Cseq,
    /// The event that made it.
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
    /// In the order in which they came.
    pub reactions: Vec<(UserId, Reaction)>,
    /// From here on, by log time, its body is gone.
    pub exp: Option<Timestamp>,
}

/// Stored as one byte. Before feature level 5 that was the boolean `hidden`, which is its lowest bit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "u8", into = "u8")]
pub struct MessageFlags {
    /// Its reader does not want to see it.
    pub hidden: bool,
    /// The backend sent it as a system message. Its sender need not be a member.
    pub system: bool,
}

impl From<MessageFlags> for u8 {
    fn from(flags: MessageFlags) -> Self {
        Self::from(flags.hidden) | Self::from(flags.system) << 1
    }
}

impl TryFrom<u8> for MessageFlags {
    type Error = &'static str;

    fn try_from(bits: u8) -> Result<Self, Self::Error> {
        (bits < 4).then_some(Self { hidden: bits & 1 != 0, system: bits & 2 != 0 }).ok_or("unknown message flag")
    }
}

/// What became of a message after it was sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Amendment {
    /// It says something else.
    Edited(Body),
    /// For everybody, and for ever.
    Deleted,
    /// Somebody put a reaction on it, or took it back.
    Reacted { user: UserId, reaction: Reaction, on: bool },
}

impl Message {
    /// What is left for a reader who does not want to see it.
    pub(crate) fn hide(&mut self) {
        (self.flags.hidden, self.body) = (true, None);
        self.reactions.clear();
    }

    /// When its body ends by itself, if there is one and it does.
    pub(crate) fn end(&self) -> Option<Timestamp> {
        self.exp.filter(|_| self.body.is_some())
    }

    /// The timer under which it was sent.
    pub(crate) fn ttl(&self) -> Option<Ttl> {
        Ttl::try_from(self.exp?.as_millis().saturating_sub(self.ts.as_millis())).ok()
    }

    /// Whether its body is one that nobody may see any more.
    pub(crate) fn has_ended(&self, now: Timestamp) -> bool {
        self.end().is_some_and(|end| end <= now)
    }

    /// As it is shown at this log time.
    pub(crate) fn shown(mut self, now: Timestamp) -> Self {
        if self.has_ended(now) {
            self.amend(self.revision, &Amendment::Deleted);
        }
        self
    }

    /// Takes an amendment in. A copy may know it already, and later ones too.
    pub(crate) fn amend(&mut self, revision: u32, amendment: &Amendment) {
        match amendment {
            Amendment::Deleted => {
                (self.revision, self.body) = (self.revision.max(revision), None);
                self.reactions.clear();
            }
            _ if self.body.is_none() => {}
            Amendment::Edited(body) if revision > self.revision => {
                (self.revision, self.body) = (revision, Some(body.clone()));
            }
            Amendment::Edited(_) => {}
            Amendment::Reacted { user, reaction, on } => {
                self.reactions.retain(|(by, known)| (by, known) != (user, reaction));
                if *on {
                    self.reactions.push((user.clone(), reaction.clone()));
                }
            }
        }
    }
}

/// Which of a conversation's numbers still mean what they meant: a cell that was restored may give some of them a second time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The era, if its range was ever restored. Otherwise the lower number that release 0.1.0 gave: in the upper half how often its
    /// cell had been recovered when it began, and in the lower how often it was recovered itself since.
    pub incarnation: u32,
    /// Up to here it has the same events and messages as the lineage before.
    pub eseq: Eseq,
    pub cseq: Cseq,
}

impl Lineage {
    /// Nothing was ever lost.
    pub const FIRST: Self = Self { incarnation: 0, eseq: Eseq::ZERO, cseq: Cseq::ZERO };

    /// Of a conversation that begins in a cell that was recovered so often. One of them may have lost an earlier one of the same id.
    pub(crate) fn after(recoveries: u16) -> Self {
        Self { incarnation: u32::from(recoveries) << u16::BITS, ..Self::FIRST }
    }

    /// As it counts for whoever knows an earlier incarnation: with one of a conversation that was lost whole it has nothing in common.
    pub(crate) fn seen_from(self, earlier: u32) -> Self {
        let is_the_same = earlier >> u16::BITS == self.incarnation >> u16::BITS;
        if is_the_same { self } else { Self { incarnation: self.incarnation, ..Self::FIRST } }
    }

    /// The same for a conversation with these earlier lineages: the lowest fork after the known one, or nothing if that is none of them.
    pub(crate) fn shared_with(self, known: u32, forks: &[Self]) -> Self {
        let Some(place) = forks.iter().position(|fork| fork.incarnation == known) else {
            return Self { incarnation: self.incarnation, ..Self::FIRST };
        };
        let lower =
            |all: Self, fork: &Self| Self { eseq: all.eseq.min(fork.eseq), cseq: all.cseq.min(fork.cseq), ..all };
        forks[place + 1..].iter().fold(self, lower)
    }
}

/// One entry of a user's mailbox; its `useq` is its place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailboxEntry {
    /// Log time when it was appended.
    pub at: Timestamp,
    pub kind: MailboxKind,
}

/// What changed in the user's view.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MailboxKind {
    /// The user is in a conversation that was not there before; precedes its first message.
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
    /// The user is in a group that was not there before; precedes everything else of it.
    Group {
        conversation: ConversationId,
        name: String,
        members: u32,
        /// The last message from before the user came: what follows is news.
        head: Cseq,
        /// How long its messages stay.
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
    /// A big group has got so far: its messages are asked for.
    Head {
        conversation: ConversationId,
        cseq: Cseq,
        eseq: Eseq,
    },
    /// A message is not what it was.
    Amended {
        conversation: ConversationId,
        cseq: Cseq,
        /// The message's, with this.
        revision: u32,
        ts: Timestamp,
        amendment: Amendment,
        /// The message's.
        exp: Option<Timestamp>,
    },
    /// This user, in the direct conversation with the mailbox's owner, may not write to them any more, or may again.
    Blocked {
        user: UserId,
        on: bool,
    },
    /// The mailbox's owner does not want to see a message. On the way to a mailbox it stands for an event about a message that
    /// they may not see, and becomes no entry.
    Hidden {
        conversation: ConversationId,
        cseq: Cseq,
    },
    /// The mailbox's owner has muted or archived a conversation, or ended that.
    Arranged {
        conversation: ConversationId,
        mute_until: Timestamp,
        archived: bool,
    },
    /// Messages that are sent from now on stay for so long; without a time, until they are deleted.
    Timer {
        conversation: ConversationId,
        ttl: Option<Ttl>,
        by: UserId,
        ts: Timestamp,
    },
    /// These may see from now on when the mailbox's owner is online.
    Shown {
        to: Audience,
    },
    /// Every later kind of event.
    Notice(Notice),
    /// A [`Self::Group`] with the group's data. As an introduction, `None` says that the data was removed.
    WithData {
        group: Box<MailboxKind>,
        data: Option<Body>,
    },
    /// On the way to a mailbox only: the user gets their own removal, by the owner if there was one.
    GroupDeleted {
        conversation: ConversationId,
        by: Option<UserId>,
        ts: Timestamp,
    },
}

impl MailboxKind {
    /// The variant index of [`Self::Message`], which is the first byte of its stored form.
    pub(crate) const MESSAGE_TAG: u8 = 1;

    /// Stands for an event that members do not get: a mailbox takes its number, and makes no entry.
    pub(crate) const fn blank(conversation: ConversationId) -> Self {
        Self::Hidden { conversation, cseq: Cseq::ZERO }
    }

    /// The introduction inside [`Self::WithData`], or else itself.
    pub fn without_data(&self) -> &Self {
        if let Self::WithData { group, .. } = self { group } else { self }
    }

    /// The group's data in an introduction.
    pub fn data(&self) -> Option<&Body> {
        if let Self::WithData { data, .. } = self { data.as_ref() } else { None }
    }

    /// The level that a cell needs to take it.
    pub(crate) fn level(&self) -> Level {
        match self {
            Self::Message { message, .. } if message.flags.system => Level::FIFTH,
            Self::WithData { .. } | Self::GroupDeleted { .. } => Level::FIFTH,
            other => other.notice().map_or(Level::FIRST, Notice::level),
        }
    }

    /// Bytes of a group's data in it.
    pub(crate) fn data_len(&self) -> usize {
        self.data().map_or(0, |data| data.as_bytes().len())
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

    /// Those that a message bears.
    pub(crate) fn reactions(&self) -> &[(UserId, Reaction)] {
        if let Self::Message { message, .. } = self { &message.reactions } else { &[] }
    }

    /// Whether it says what somebody wrote.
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

    /// When the body in it ends by itself, if there is one and it does.
    pub(crate) fn end(&self) -> Option<Timestamp> {
        match self {
            Self::Message { message, .. } => message.end(),
            Self::Amended { amendment: Amendment::Edited(_), exp, .. } => *exp,
            _ => None,
        }
    }

    /// Whether the body in it is one that nobody may see any more.
    pub(crate) fn has_ended(&self, now: Timestamp) -> bool {
        self.end().is_some_and(|end| end <= now)
    }
}
