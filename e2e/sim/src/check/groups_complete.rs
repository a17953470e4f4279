//! Checks that each member of a group receives every event between joining and leaving, in order and exactly once.
//!
//! The creator of a group never leaves it in a simulation, so the creator's mailbox is the reference. Members of large
//! groups do not receive every event: see [`super::heads_arrive`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_core::stored::MailboxKind;
use cell_protocol::{Command, ErrorCode, Target};
use cell_types::{ConversationId, Cseq, MemberChange, Timestamp, UserId};

use super::truth::{Group, Mailbox};
use super::{Check, Seen, Truth, Violation, Who, name};

/// A group's event as it appears in a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum What<'a> {
    /// The entry that announces the group to a new member.
    Introduced,
    Message(Cseq),
    Member(&'a UserId, MemberChange, Timestamp),
}

#[derive(Default)]
pub(super) struct GroupsComplete {
    /// The users whose send to a group was rejected because they were not members.
    refused: BTreeSet<(ConversationId, UserId)>,
    /// Every block that was ever requested, as (blocker, blocked). A group that the blocked user creates may omit the
    /// blocker.
    blocks: BTreeSet<(UserId, UserId)>,
}

impl Check for GroupsComplete {
    fn name(&self) -> &'static str {
        "groups complete"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, _: Duration) -> Result<(), Violation> {
        if let Seen::Answered { command: Command::Send { to, .. }, answer: Err(error), .. } = seen
            && let Target::Conversation(Ok(group)) = to
            && error.code == ErrorCode::NotFound
        {
            self.refused.insert((*group, who.user.clone()));
        }
        if let Seen::Asked { command: Command::Block { user, on: true } } = seen {
            self.blocks.insert((who.user.clone(), user.clone()));
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        let mailboxes: BTreeMap<_, _> =
            truth.mailboxes.iter().map(|(user, mailbox)| (user, by_group(mailbox))).collect();
        for (id, group) in &truth.groups {
            let (whole, known) = (&truth.mailboxes[&group.maker], &mailboxes[&group.maker]);
            let events = known.get(id).map(Vec::as_slice).unwrap_or_default();
            let is_big = |mailbox: &Mailbox| {
                let is_head =
                    |kind: &MailboxKind| matches!(kind, MailboxKind::Head { conversation, .. } if conversation == id);
                mailbox.entries.iter().any(|(_, entry)| is_head(&entry.kind))
            };
            if whole.floor.get() > 0 || truth.mailboxes.values().any(is_big) {
                continue;
            }
            let messages: Vec<_> = events.iter().filter_map(|what| what.as_message()).collect();
            let head = truth.conversations.get(id).map_or(0, |known| known.messages.len() as u64);
            if !messages.iter().copied().eq((1..=head).map(Cseq::new)) {
                return Err(format!("{} made a group with {head} messages and got {messages:?}", name(&group.maker)));
            }
            for (user, mailbox) in &truth.mailboxes {
                let got = mailboxes[user].get(id).map(Vec::as_slice).unwrap_or_default();
                let expected = of_member(user, group, events);
                let is_complete = |expected: &[What<'_>]| {
                    if mailbox.floor.get() > 0 { expected.ends_with(got) } else { got == expected }
                };
                let left_out = Group { maker: group.maker.clone(), users: Vec::new() };
                if self.blocks.contains(&(user.clone(), group.maker.clone()))
                    && is_complete(&of_member(user, &left_out, events))
                {
                    continue;
                }
                if !is_complete(&expected) {
                    let user = name(user);
                    return Err(format!("{user} got {got:?} of a group, and was to get {expected:?}: {group:?}"));
                }
                let goes = |what: &What<'_>| matches!(what, What::Member(whose, MemberChange::Remove | MemberChange::Leave, _) if *whose == user);
                let is_always_in = expected == events && !events.is_empty() && !events.iter().any(goes);
                if is_always_in && self.refused.contains(&(*id, user.clone())) {
                    return Err(format!("{} was always in a group, and was told not to be: {group:?}", name(user)));
                }
            }
        }
        Ok(())
    }
}

impl What<'_> {
    fn as_message(&self) -> Option<Cseq> {
        if let Self::Message(cseq) = self { Some(*cseq) } else { None }
    }
}

/// A mailbox's events for each group, in order.
fn by_group(mailbox: &Mailbox) -> BTreeMap<ConversationId, Vec<What<'_>>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (_, entry) in &mailbox.entries {
        let (id, what) = match &entry.kind {
            MailboxKind::Group { conversation, .. } => (conversation, What::Introduced),
            MailboxKind::Message { conversation, message } => (conversation, What::Message(message.cseq)),
            MailboxKind::Member { conversation, user, change, ts, .. } => {
                (conversation, What::Member(user, *change, *ts))
            }
            _ => continue,
        };
        groups.entry(*id).or_default().push(what);
    }
    groups
}

/// The events of a group that this user must receive.
fn of_member<'a>(user: &UserId, group: &Group, events: &[What<'a>]) -> Vec<What<'a>> {
    let mut is_in = group.maker == *user || group.users.contains(user);
    let mut theirs = Vec::new();
    for what in events {
        let own_change =
            if let What::Member(whose, change, _) = what { Some(change).filter(|_| *whose == user) } else { None };
        if own_change == Some(&MemberChange::Add) {
            theirs.push(What::Introduced);
            is_in = true;
        }
        if is_in {
            theirs.push(*what);
        }
        if matches!(own_change, Some(MemberChange::Remove | MemberChange::Leave)) {
            is_in = false;
        }
    }
    theirs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_gets_what_happens_between_coming_and_going() {
        let [alice, bob, carol]: [UserId; 3] = ["alice", "bob", "carol"].map(|name| name.parse().unwrap());
        let group = Group { maker: alice.clone(), users: vec![bob.clone()] };
        let at = |user, change| What::Member(user, change, Timestamp::from_millis(1));
        let message = |cseq| What::Message(Cseq::new(cseq));
        let (comes, goes) = (at(&carol, MemberChange::Add), at(&carol, MemberChange::Leave));
        let events = [What::Introduced, message(1), comes, message(2), goes, message(3)];
        assert_eq!(of_member(&alice, &group, &events), events);
        assert_eq!(of_member(&bob, &group, &events), events);
        assert_eq!(of_member(&carol, &group, &events), [What::Introduced, comes, message(2), goes]);
    }
}
