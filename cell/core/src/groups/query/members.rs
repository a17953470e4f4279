//! Pages of a group's members and of their read positions.

use std::collections::HashMap;

use cell_store::Error;
use cell_types::policy::Deed;
use cell_types::{ConversationId, Cseq, Eseq, GroupHistory, MemberRole, UserId};

use crate::groups::row::group::{Group, GroupKey};
use crate::messages::row::conversation::Conversation;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::tables::expect_row;

/// Members in a page.
const PAGE_LEN: usize = 200;

/// The largest conversation in which typing indicators are sent.
const SIGNAL_RECIPIENTS_MAX: usize = 64;

/// A page of a list, and the position from which to continue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<T> {
    pub items: Vec<T>,
    pub next: Option<u64>,
}

/// How far a member has read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadUpto {
    pub user: UserId,
    pub read: Cseq,
}

impl State {
    /// The members after a position, or from the start if there is none.
    pub fn members(
        &self,
        requester: &UserId,
        id: ConversationId,
        after: Option<u64>,
    ) -> Result<Result<Page<(UserId, MemberRole)>, Rejection>, Error> {
        Ok(self.listed_group(requester, id)?.map(|group| roles(&group, after, PAGE_LEN)))
    }

    /// The same for an export. Of a large group, or one that hides its members, it lists only the user.
    pub fn exported_members(
        &self,
        user: &UserId,
        id: ConversationId,
        after: Option<u64>,
    ) -> Result<Result<Page<(UserId, MemberRole)>, Rejection>, Error> {
        let is_listed = self.listed_group(user, id)?.is_ok();
        Ok(self.group(user, id)?.map(|group| match group.member(user.key()).filter(|_| group.is_large || !is_listed) {
            Some(own) => Page { items: vec![(own.user.clone(), own.role)], next: None },
            None => roles(&group, after, PAGE_LEN),
        }))
    }

    /// The same for the backend, about `limit` of them. The users of a direct conversation are ordinary members.
    pub fn all_members(
        &self,
        id: ConversationId,
        after: Option<u64>,
        limit: usize,
    ) -> Result<Result<Page<(UserId, MemberRole)>, Rejection>, Error> {
        self.tables
            .with_existing(id, |conversation| Ok(Ok(roles(&*self.as_group(id, &conversation)?, after, limit.max(1)))))
    }

    /// [`Self::receipts`] for the backend.
    pub fn all_receipts(
        &self,
        id: ConversationId,
        cseq: Cseq,
        after: Option<u64>,
        limit: usize,
    ) -> Result<Result<Page<ReadUpto>, Rejection>, Error> {
        self.tables.with_existing(id, |conversation| {
            Ok(Ok(readers(&conversation, &*self.as_group(id, &conversation)?, cseq, after, limit.max(1))))
        })
    }

    fn as_group(&self, id: ConversationId, conversation: &Conversation) -> Result<std::sync::Arc<Group>, Error> {
        Ok(self.tables.group(id)?.unwrap_or_else(|| {
            let mut both = Group::new(String::new(), GroupHistory::All, 0);
            for participant in &conversation.participants {
                both.add(&participant.user, MemberRole::Member, (Eseq::ZERO, Cseq::ZERO));
            }
            both.into()
        }))
    }

    /// The members who have read a message, with their read positions.
    pub fn receipts(
        &self,
        requester: &UserId,
        id: ConversationId,
        cseq: Cseq,
        after: Option<u64>,
    ) -> Result<Result<Page<ReadUpto>, Rejection>, Error> {
        let group = match self.listed_group(requester, id)? {
            Ok(group) => group,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let conversation = expect_row(self.tables.conversations.get(&id)?, "conversation")?;
        Ok(Ok(readers(&conversation, &group, cseq, after, PAGE_LEN)))
    }

    /// The other members of a conversation, who receive ephemeral signals such as typing. Empty if there are too many,
    /// or if the user may not send them.
    pub fn signal_recipients(&self, user: &UserId, id: ConversationId) -> Result<Vec<UserId>, Error> {
        if self.tables.check_owner(id.home()).is_err()
            || self.tables.visible(user, id)?.is_none()
            || self.tables.forbids(user, id, Deed::Typing)?.is_some()
        {
            return Ok(Vec::new());
        }
        let others: Vec<UserId> = match self.tables.group(id)? {
            Some(group) => group.present().take(SIGNAL_RECIPIENTS_MAX + 1).map(|member| member.user.clone()).collect(),
            None => {
                let conversation = expect_row(self.tables.conversations.get(&id)?, "conversation")?;
                // A block stops signals in both directions.
                let blocks = self
                    .tables
                    .pair_of(id, &conversation)?
                    .as_ref()
                    .unwrap_or(&conversation)
                    .participants
                    .iter()
                    .any(|participant| participant.blocks);
                let others = conversation.participants.iter().filter(|_| !blocks);
                others.map(|participant| participant.user.clone()).collect()
            }
        };
        let others = if others.len() > SIGNAL_RECIPIENTS_MAX { Vec::new() } else { others };
        Ok(others.into_iter().filter(|other| other != user).collect())
    }

    /// The group, if the requester may list its members.
    fn listed_group(
        &self,
        requester: &UserId,
        id: ConversationId,
    ) -> Result<Result<std::sync::Arc<Group>, Rejection>, Error> {
        let group = self.group(requester, id)?;
        Ok(if group.is_ok() { self.tables.forbids(requester, id, Deed::List)?.map_or(group, Err) } else { group })
    }

    fn group(&self, requester: &UserId, id: ConversationId) -> Result<Result<std::sync::Arc<Group>, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let group = self.tables.groups.get(&GroupKey(id))?;
        Ok(group.filter(|group| group.member(requester.key()).is_some()).ok_or(Rejection::NoSuchConversation))
    }
}

fn readers(conversation: &Conversation, group: &Group, cseq: Cseq, after: Option<u64>, len: usize) -> Page<ReadUpto> {
    let have_read = conversation.participants.iter().filter(|participant| participant.read >= cseq);
    let have_read: HashMap<&UserId, Cseq> = have_read.map(|one| (&one.user, one.read)).collect();
    page(group, after, len, |member| {
        // Every member counts as having read the imported messages.
        let imported = Some(conversation.imported).filter(|upto| *upto >= cseq.max(Cseq::new(1)));
        let read = have_read.get(&member.user).copied().or(imported)?;
        Some(ReadUpto { user: member.user.clone(), read })
    })
}

fn roles(group: &Group, after: Option<u64>, len: usize) -> Page<(UserId, MemberRole)> {
    page(group, after, len, |member| Some((member.user.clone(), member.role)))
}

/// Positions are the members' placement keys, so a page continues where the last one ended even if members joined or
/// left. Members with the same key are on one page.
fn page<T>(
    group: &Group,
    after: Option<u64>,
    len: usize,
    show: impl Fn(&crate::groups::row::group::GroupMember) -> Option<T>,
) -> Page<T> {
    let from = group.members.partition_point(|member| Some(member.key.placement.get()) <= after);
    let (mut items, mut last) = (Vec::new(), None);
    for member in &group.members[from..] {
        let position = Some(member.key.placement.get());
        if items.len() >= len && position != last {
            return Page { items, next: last };
        }
        items.extend(Some(member).filter(|member| member.is_present()).and_then(&show));
        last = position;
    }
    Page { items, next: None }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

    #[test]
    fn readers_are_paged_and_each_appears_once() {
        let mut cell = TestCell::new();
        let (id, upto) = (cell.group_of(PAGE_LEN + 50), Cseq::new(1));
        cell.send_to_group(id, "alice", "hello");
        let readers: BTreeSet<_> = (1..=PAGE_LEN + 20).map(|number| user(&format!("u{number}"))).collect();
        for reader in &readers {
            cell.apply(client(reader.clone(), MarkRead::new(id, upto)));
        }
        let page = |after| cell.state.receipts(&user("alice"), id, upto, after).unwrap().unwrap();
        let first = page(None);
        let second = page(first.next);
        assert_eq!((first.items.len(), second.next), (PAGE_LEN, None));
        let mut shown: Vec<_> = first.items.into_iter().chain(second.items).map(|one| one.user).collect();
        shown.retain(|one| *one != user("alice"));
        shown.sort();
        assert_eq!(shown, Vec::from_iter(readers));
    }
}
