//! A group at its home, with its past and present members, and the view of it that each member's home stores.

use cell_store::codec::{FIRST_FORMAT, Row, read_postcard, write_postcard};
use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{
    Body, ConversationId, Cseq, Eseq, GroupHistory, MemberChange, MemberRole, MessageId, Timestamp, Useq, UserId,
    UserKey,
};
use serde::{Deserialize, Serialize};

use crate::state::derived::Derived;
use crate::state::key::{ChatEntity, RowKey, conversation_key, member_key, per_member_key};

/// The number of requests that are kept for deduplication by `mid`. A change takes up to three (its first part, its
/// newest part and its time of acceptance), so this covers at least 256 commands.
const CHANGES_KEPT: usize = 768;

/// One row per group, beside that of its conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Group {
    pub(crate) name: String,
    pub(crate) history: GroupHistory,
    /// The hash of the arguments with which the group was created.
    pub(crate) creation_hash: u64,
    /// Set permanently once the group exceeds the inline limit. Its members then receive heads instead of events.
    pub(crate) is_large: bool,
    /// The present members, and the past ones who have no [`FormerKey`], sorted by key.
    pub(crate) members: Vec<GroupMember>,
    /// The recent requests by `mid`, oldest first.
    changes: Vec<(MessageId, RequestRecord)>,
    /// Derived from `members` when it is first needed, and then kept up to date.
    #[serde(skip)]
    present_count: Derived<usize>,
    /// The first event that members got as a head. Zero until `members` ceases to show it.
    #[serde(skip)]
    pub(crate) large_since: Eseq,
    /// The last event at which the history was open, if it has been closed since.
    #[serde(skip)]
    pub(crate) closed_at: Eseq,
}

postcard_row!(Group, "group", items: members, added: [large_since in 2, closed_at in 3]);

/// A former member for whom the group's row has no more room.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct FormerKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}

per_member_key!(FormerKey, kind: 52, is_due: false);
postcard_row!(GroupMember, "former member");

/// A group's record of a request. It is stored as one number, whose highest bit selects the variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "u64", into = "u64")]
pub(crate) enum RequestRecord {
    /// A part with this 63-bit hash of its arguments was applied.
    Done(u64),
    /// The change was accepted at this time, and has outstanding parts.
    Accepted(Timestamp),
}

impl RequestRecord {
    const DONE: u64 = 1 << 63;

    pub(crate) fn done(hash: u64) -> Self {
        Self::Done(hash & !Self::DONE)
    }
}

impl From<u64> for RequestRecord {
    fn from(stored: u64) -> Self {
        if stored & Self::DONE == 0 { Self::Accepted(Timestamp::from_millis(stored)) } else { Self::done(stored) }
    }
}

impl From<RequestRecord> for u64 {
    fn from(remembered: RequestRecord) -> Self {
        match remembered {
            RequestRecord::Done(hash) => hash | RequestRecord::DONE,
            RequestRecord::Accepted(at) => at.as_millis(),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupMember {
    pub(crate) key: UserKey,
    pub(crate) user: UserId,
    pub(crate) role: MemberRole,
    /// The last message before the user joined. Messages up to it are hidden if the group's history setting requires
    /// that. An erasure raises it.
    pub(crate) since: Cseq,
    /// The membership periods, each from the event of joining to that of leaving, both included. The last one is open
    /// while the user is a member.
    pub(crate) periods: Vec<(Eseq, Option<Eseq>)>,
}

impl Group {
    pub(crate) fn new(name: String, history: GroupHistory, creation_hash: u64) -> Self {
        Self {
            name,
            history,
            creation_hash,
            is_large: false,
            members: Vec::new(),
            changes: Vec::new(),
            present_count: Derived::default(),
            large_since: Eseq::ZERO,
            closed_at: Eseq::ZERO,
        }
    }

    fn position(&self, key: UserKey) -> Result<usize, usize> {
        self.members.binary_search_by_key(&key, |member| member.key)
    }

    /// Finds a past or present member.
    pub(crate) fn known(&self, key: UserKey) -> Option<&GroupMember> {
        self.position(key).ok().map(|index| &self.members[index])
    }

    pub(crate) fn member(&self, key: UserKey) -> Option<&GroupMember> {
        self.known(key).filter(|member| member.is_present())
    }

    pub(crate) fn member_mut(&mut self, key: UserKey) -> Option<&mut GroupMember> {
        self.known_mut(key).filter(|member| member.is_present())
    }

    pub(crate) fn known_mut(&mut self, key: UserKey) -> Option<&mut GroupMember> {
        let index = self.position(key).ok()?;
        Some(&mut self.members[index])
    }

    /// The number of members at this event.
    pub(crate) fn count_at(&self, eseq: Eseq) -> u32 {
        let was_in = |member: &&GroupMember| member.period_at(eseq).is_some();
        u32::try_from(self.members.iter().filter(was_in).count()).unwrap_or(u32::MAX)
    }

    pub(crate) fn present(&self) -> impl Iterator<Item = &GroupMember> {
        self.members.iter().filter(|member| member.is_present())
    }

    pub(crate) fn present_count(&self) -> usize {
        *self.present_count.get_or_init(|| self.present().count())
    }

    pub(crate) fn owner(&self) -> Option<&UserId> {
        self.present().find(|member| member.role == MemberRole::Owner).map(|member| &member.user)
    }

    /// Ends every membership with an event. Former members get a period of that event alone, so that it reaches their
    /// mailboxes too.
    pub(crate) fn dissolve(&mut self, eseq: Eseq) {
        for member in &mut self.members {
            match member.periods.last_mut() {
                Some((_, left @ None)) => *left = Some(eseq),
                _ => member.periods.push((eseq, Some(eseq))),
            }
        }
        // The later parts of an accepted change would add members again.
        self.changes.clear();
        self.present_count.update(|count| *count = 0);
    }

    /// Ends a membership with an event.
    pub(crate) fn leave(&mut self, key: UserKey, eseq: Eseq) {
        if let Some((_, left)) = self.member_mut(key).and_then(|member| member.periods.last_mut()) {
            *left = Some(eseq);
            self.present_count.update(|count| *count -= 1);
        }
    }

    /// Adds a member with an event. Returns false if the user is already a member.
    pub(crate) fn add(&mut self, user: &UserId, role: MemberRole, (eseq, since): (Eseq, Cseq)) -> bool {
        let key = user.key();
        match self.position(key) {
            Ok(index) if self.members[index].is_present() => return false,
            Ok(index) => {
                let member = &mut self.members[index];
                (member.role, member.since) = (role, since);
                member.periods.push((eseq, None));
            }
            Err(index) => {
                let periods = vec![(eseq, None)];
                self.members.insert(index, GroupMember { key, user: user.clone(), role, since, periods });
            }
        }
        self.present_count.update(|count| *count += 1);
        true
    }

    /// The earlier request with this `mid`.
    pub(crate) fn change(&self, mid: MessageId) -> Option<RequestRecord> {
        self.changes.iter().find(|(known, _)| *known == mid).map(|(_, request)| *request)
    }

    pub(crate) fn remembered(&self) -> impl Iterator<Item = RequestRecord> {
        self.changes.iter().map(|(_, request)| *request)
    }

    pub(crate) fn forget(&mut self, mid: MessageId) {
        self.changes.retain(|(known, _)| *known != mid);
    }

    pub(crate) fn remember(&mut self, mid: MessageId, request: RequestRecord) {
        if self.changes.len() == CHANGES_KEPT {
            self.changes.remove(0);
        }
        self.changes.push((mid, request));
    }
}

impl GroupMember {
    pub(crate) fn is_present(&self) -> bool {
        self.periods.last().is_some_and(|(_, left)| left.is_none())
    }

    /// The event that began the current membership period. `None` for a former member.
    pub(crate) fn joined_at(&self) -> Option<Eseq> {
        self.periods.last().filter(|(_, left)| left.is_none()).map(|(joined, _)| *joined)
    }

    /// The index of the membership period that includes an event.
    pub(crate) fn period_at(&self, eseq: Eseq) -> Option<usize> {
        self.periods.iter().position(|(from, upto)| *from <= eseq && upto.is_none_or(|upto| eseq <= upto))
    }

    /// This member's next event after `after`, if there is one up to `newest`.
    pub(crate) fn next_event(&self, after: Eseq, newest: Eseq) -> Option<Eseq> {
        let next = |(from, upto): &(Eseq, Option<Eseq>)| {
            let next = after.next().max(*from);
            (next <= upto.unwrap_or(newest)).then_some(next)
        };
        self.periods.iter().find_map(next)
    }

    /// This member's event before `event`, which is the last one that the mailbox has accepted.
    pub(crate) fn previous_event(&self, event: Eseq) -> Eseq {
        let before = |(from, upto): &(Eseq, Option<Eseq>)| {
            let last = upto.unwrap_or(Eseq::new(u64::MAX)).min(Eseq::new(event.get().saturating_sub(1)));
            (last >= *from).then_some(last)
        };
        self.periods.iter().rev().find_map(before).unwrap_or(Eseq::ZERO)
    }
}

/// The key of a group's row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupKey(pub(crate) ConversationId);
conversation_key!(GroupKey, kind: 22, is_due: false);

/// A membership change: a user joined, left, or got another role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberEvent {
    pub(crate) user: UserId,
    pub(crate) change: MemberChange,
    pub(crate) role: Option<MemberRole>,
    pub(crate) by: UserId,
    pub(crate) ts: Timestamp,
}
postcard_row!(MemberEvent, "change");

/// A change's position in the conversation's event log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ChangeKey {
    pub(crate) conversation: ConversationId,
    pub(crate) eseq: Eseq,
}

impl RowKey for ChangeKey {
    const KIND: u8 = 23;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.eseq.get().to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let eseq = Eseq::new(u64::from_be_bytes(numbers.try_into().ok()?));
        Some(Self { conversation: entity.as_conversation()?, eseq })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, eseq| Self { conversation, eseq };
        entity.as_conversation().map(|id| (key(id, Eseq::ZERO), key(id, Eseq::new(u64::MAX))))
    }
}

/// The view of a group at a member's home. It is removed when the user leaves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupView {
    pub(crate) name: String,
    pub(crate) members: u32,
    /// Mailbox entries up to this one belong to earlier membership periods. Zero during the first period.
    pub(crate) rejoined_after: Useq,
    /// The first head that replaced events, if no event has arrived since. The mailbox then receives no changes to its
    /// messages.
    pub(crate) first_head: Option<(Cseq, Eseq)>,
    pub(crate) data: Option<Body>,
}

impl GroupView {
    pub(crate) fn new(name: String, members: u32) -> Self {
        Self { name, members, rejoined_after: Useq::ZERO, first_head: None, data: None }
    }
}

/// The first format omits `rejoined_after` and `first_head` if both have their default value. The second has all
/// fields.
impl Row for GroupView {
    const NAME: &'static str = "group view";
    const FORMAT_MAX: u8 = 2;

    fn format(&self) -> u8 {
        if self.data.is_some() { Self::FORMAT_MAX } else { FIRST_FORMAT }
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_postcard(&(&self.name, self.members), out);
        if self.rejoined_after != Useq::ZERO || self.first_head.is_some() || self.data.is_some() {
            write_postcard(&(self.rejoined_after, self.first_head), out);
        }
        if let Some(data) = &self.data {
            write_postcard(data, out);
        }
    }

    fn read(format: u8, payload: &[u8]) -> Option<Self> {
        let ((name, members), rest) = postcard::take_from_bytes(payload).ok()?;
        let ((rejoined_after, first_head), data) = match format {
            FIRST_FORMAT if rest.is_empty() => ((Useq::ZERO, None), None),
            FIRST_FORMAT => (read_postcard(rest)?, None),
            _ => read_postcard(rest).map(|(middle, data)| (middle, Some(data)))?,
        };
        Some(Self { name, members, rejoined_after, first_head, data })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupViewKey {
    pub(crate) user: UserKey,
    pub(crate) conversation: ConversationId,
}

member_key!(GroupViewKey, kind: 6, is_due: false);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_is_never_read_back_as_a_time() {
        let accepted = RequestRecord::Accepted(Timestamp::from_millis(9));
        for (remembered, stored) in
            [(RequestRecord::done(9), 1 << 63 | 9), (RequestRecord::done(u64::MAX), u64::MAX), (accepted, 9)]
        {
            assert_eq!((u64::from(remembered), RequestRecord::from(stored)), (stored, remembered));
        }
    }
}
