//! A conversation at its home: its sequence numbers and its participants.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, ConversationKind, Cseq, Era, Eseq, Timestamp, Ttl, UserId, UserKey};
use serde::{Deserialize, Serialize};

use super::details::Publication;
use crate::mailboxes::stored::Lineage;
use crate::state::derived::Derived;
use crate::state::key::{ChatEntity, RowKey};

/// A mailbox that knows only an older lineage receives the conversation again from its start.
const FORKS_MAX: usize = 8;

/// Beyond this size of its participants, a group takes no new user. That leaves room for 10,000 members who have yet to read.
const PARTICIPANTS_LEN_MAX: usize = 6 << 20;

/// One row per conversation. The first message, the backend or the first block creates it, and it is never deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Conversation {
    pub(crate) lineage: Lineage,
    /// The newest message.
    pub(crate) head: Cseq,
    /// The newest event.
    pub(crate) eseq: Eseq,
    /// The number of buckets in the deduplication table. It never decreases.
    pub(crate) buckets: u32,
    /// Entries of the dedupe table.
    pub(crate) entries: u64,
    /// In the order in which they were added. An index is never reused.
    pub(crate) participants: Vec<Participant>,
    /// The time to live of new messages.
    pub(crate) ttl: Option<Ttl>,
    pub(crate) floor: Floor,
    /// Ascending. May include messages that have expired or that retention has removed since.
    #[serde(skip)]
    pub(crate) pins: Vec<Pinned>,
    /// The lineages before the present one, oldest first. Each says where it branched off the one before.
    #[serde(skip)]
    pub(crate) forks: Vec<Lineage>,
    /// Messages up to and including this one were imported.
    #[serde(skip)]
    pub(crate) imported: Cseq,
    /// The backend has opened this direct conversation without a message.
    #[serde(skip)]
    pub(crate) is_opened: bool,
    /// It has a [`super::restrictions::Restrictions`] row.
    #[serde(skip)]
    pub(crate) is_restricted: bool,
    #[serde(skip)]
    pub(crate) is_deleted: bool,
    /// The event that last set or removed the group's data; zero if it never had any.
    #[serde(skip)]
    pub(crate) data_changed: Eseq,
    /// The sweep has removed the `mid` and the body hash of the messages up to and including this one.
    #[serde(skip)]
    pub(crate) mids_removed: Cseq,
    /// The replies and mentions among the messages up to this one are indexed. It is below the head only while the sweep has not
    /// reached a conversation from before level 7.
    #[serde(skip)]
    pub(crate) indexed: Cseq,
    /// It may have [`super::replies::Replies`] rows.
    #[serde(skip)]
    pub(crate) has_replies: bool,
    #[serde(skip)]
    pub(crate) publication: Publication,
    #[serde(skip)]
    pub(crate) timed: Timed,
    /// The messages from the floor up to this one are in [`crate::cold::row::extent::Extent`]s.
    #[serde(skip)]
    pub(crate) sealed: Cseq,
    #[serde(skip)]
    pub(crate) uses: Uses,
    /// One for each user whose erasure has passed over sealed blocks.
    #[serde(skip)]
    pub(crate) erasing: Vec<Erasing>,
}
postcard_row!(Conversation, "conversation", items: participants, added: [
    pins in 2, forks in 3, imported in 4, is_opened in 4, is_restricted in 4, is_deleted in 4, data_changed in 4,
    mids_removed in 5, indexed in 6, has_replies in 6, publication in 6, timed in 6, sealed in 6, uses in 7,
    erasing in 8
]);

/// Readers see nothing of this user in sealed blocks, and a block that is thawed is erased at once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasing {
    pub(crate) user: UserId,
    /// Later messages belong to the ID's next owner.
    pub(crate) upto: Cseq,
}

/// The rows that a conversation may have. Most have none of them, and need no lookup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Uses {
    /// [`crate::groups::row::group_details::GroupDetails::rules`].
    pub(crate) rules: bool,
    /// A [`super::restrictions::Conduct`] with a silence.
    pub(crate) silences: bool,
    /// [`super::unlisted::Unlisted`].
    pub(crate) unlisted: bool,
    /// [`super::report::StoredReport`].
    pub(crate) reports: bool,
}

/// The part of the deduplication table that is ordered by the time in message IDs, in seconds since 2020.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Timed {
    /// Those of [`Conversation::entries`] that are in this part.
    pub(crate) entries: u64,
    /// Where the newest bucket begins.
    pub(crate) start: u32,
    /// No entry has a later time.
    pub(crate) latest: u32,
}

/// A pinned message. Its expiry is kept here, so that listing pins reads no message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pinned {
    pub(crate) cseq: Cseq,
    pub(crate) exp: Option<Timestamp>,
}

/// The position up to which retention has removed data.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Floor {
    /// Messages up to and including this one are removed.
    pub(crate) cseq: Cseq,
    /// Events up to and including this one are removed, except for membership changes.
    pub(crate) eseq: Eseq,
    /// Every remaining block's newest message is at least this recent. No block needs to be read until this time is
    /// past retention.
    pub(crate) oldest: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Participant {
    pub(crate) user: UserId,
    /// How far this member has read.
    pub(crate) read: Cseq,
    /// This member's entries of the dedupe table.
    pub(crate) entries: u64,
    /// This member's messages up to and including this one have left the dedupe table.
    pub(crate) forgotten: Cseq,
    /// Whether this member has blocked the other user of a direct conversation.
    pub(crate) blocks: bool,
    /// In a direct conversation, the head at the time of this member's erasure. Messages up to it are not shown to the
    /// member.
    pub(crate) since: Cseq,
    /// Computing it takes a SHA-256.
    #[serde(skip)]
    key: Derived<UserKey>,
}

impl Conversation {
    /// A direct conversation's participants are its members. Deduplication counts system messages from other IDs under
    /// this participant.
    pub(crate) const OUTSIDER_INDEX: usize = 0;

    /// The conversation of two users, or of one with oneself.
    pub(crate) fn direct(one: &UserId, other: &UserId, lineage: Lineage) -> Self {
        let (low, high) = if one <= other { (one, other) } else { (other, one) };
        let mut participants = vec![Participant::new(low)];
        if high != low {
            participants.push(Participant::new(high));
        }
        Self { participants, ..Self::of_group(lineage) }
    }

    /// A group's conversation. Members become participants when they first send or read.
    pub(crate) fn of_group(lineage: Lineage) -> Self {
        Self {
            lineage,
            head: Cseq::ZERO,
            eseq: Eseq::ZERO,
            buckets: 1,
            entries: 0,
            participants: Vec::new(),
            ttl: None,
            floor: Floor::default(),
            pins: Vec::new(),
            forks: Vec::new(),
            imported: Cseq::ZERO,
            is_opened: false,
            is_restricted: false,
            is_deleted: false,
            data_changed: Eseq::ZERO,
            mids_removed: Cseq::ZERO,
            indexed: Cseq::ZERO,
            has_replies: false,
            publication: Publication::default(),
            timed: Timed::default(),
            sealed: Cseq::ZERO,
            uses: Uses::default(),
            erasing: Vec::new(),
        }
    }

    /// Continues in a later era. The numbers after the current ones may have been assigned before.
    pub(crate) fn fork(&mut self, era: Era) {
        if self.forks.len() == FORKS_MAX {
            self.forks.remove(0);
        }
        let forked = Lineage { incarnation: era.get(), eseq: self.eseq, cseq: self.head };
        self.forks.push(std::mem::replace(&mut self.lineage, forked));
    }

    /// The pins whose messages still exist at this log time.
    pub(crate) fn current_pins(&self, now: Timestamp) -> impl Iterator<Item = Pinned> {
        let exists = move |pinned: &Pinned| pinned.cseq > self.floor.cseq && pinned.exp.is_none_or(|exp| exp > now);
        self.pins.iter().copied().filter(exists)
    }

    /// Whether the conversation has an event. Before that, the row only records blocks, and is invisible.
    pub(crate) fn has_begun(&self) -> bool {
        self.eseq > Eseq::ZERO
    }

    /// Whether commands and queries find it.
    pub(crate) fn exists(&self) -> bool {
        (self.has_begun() || self.is_opened) && !self.is_deleted
    }

    /// The members of a direct conversation, sorted; `None` for a group.
    pub(crate) fn direct_users(&self, id: ConversationId) -> Option<Vec<UserId>> {
        let users = || self.participants.iter().map(|participant| participant.user.clone()).collect();
        (id.kind() == ConversationKind::Direct).then(users)
    }

    /// A member's participant index. Adds a participant if there is none.
    pub(crate) fn index_or_insert(&mut self, user: &UserId) -> usize {
        self.index_of(user).unwrap_or_else(|| {
            // None of the earlier messages is from this user.
            self.participants.push(Participant { forgotten: self.head, read: self.imported, ..Participant::new(user) });
            self.participants.len() - 1
        })
    }

    /// A member's participant index.
    pub(crate) fn index_of(&self, user: &UserId) -> Option<usize> {
        self.participants.iter().position(|participant| participant.user == *user)
    }

    /// Whether another participant could make the row too long for the one log entry in which it moves.
    pub(crate) fn is_crowded(&self) -> bool {
        self.participants.iter().map(|participant| participant.user.as_str().len() + 12).sum::<usize>()
            > PARTICIPANTS_LEN_MAX
    }

    /// Whether the other member has blocked this one.
    pub(crate) fn is_blocked(&self, index: usize) -> bool {
        // Only the two members of a direct conversation can block.
        self.participants.iter().take(2).enumerate().any(|(other, participant)| other != index && participant.blocks)
    }

    /// The same by user ID. False if the user is not a participant.
    pub(crate) fn is_user_blocked(&self, user: &UserId) -> bool {
        self.index_of(user).is_some_and(|index| self.is_blocked(index))
    }

    /// The other member of a direct conversation.
    pub(crate) fn peer_of(&self, index: usize) -> &UserId {
        let others = self.participants.iter().enumerate().find(|(other, _)| *other != index);
        &others.map_or(&self.participants[index], |(_, participant)| participant).user
    }
}

impl Participant {
    fn new(user: &UserId) -> Self {
        Self {
            user: user.clone(),
            read: Cseq::ZERO,
            entries: 0,
            forgotten: Cseq::ZERO,
            blocks: false,
            since: Cseq::ZERO,
            key: Derived::default(),
        }
    }

    pub(crate) fn key(&self) -> UserKey {
        *self.key.get_or_init(|| self.user.key())
    }
}

impl RowKey for ConversationId {
    const KIND: u8 = 16;

    fn entity(&self) -> Entity {
        Entity::conversation(*self)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head()
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        entity.as_conversation().filter(|_| numbers.is_empty())
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_conversation().map(|conversation| (conversation, conversation))
    }
}
