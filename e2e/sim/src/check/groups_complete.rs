//! Checks that each member of a group receives every event between joining and leaving, in order and exactly once.
//!
//! The creator of a group never leaves it in a simulation, so the creator's mailbox is the reference. Members of large
//! groups do not receive every event: see [`super::heads_arrive`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_core::mailboxes::MailboxKind;
use cell_protocol::{Command, ErrorCode, Target};
use cell_types::{ConversationId, Cseq, MemberChange, Timestamp, UserId};

use super::truth::{Group, Mailbox};
use super::{Check, ClientInfo, Observation, Truth, Violation, name};

/// A group's event as it appears in a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GroupEvent<'a> {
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

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        if let Observation::Response { command: Command::Send { to, .. }, answer: Err(error), .. } = observation
            && let Target::Conversation(Ok(group)) = to
            && error.code == ErrorCode::NotFound
        {
            self.refused.insert((*group, client.user.clone()));
        }
        if let Observation::Request { command: Command::Block { user, on: true, .. } } = observation {
            self.blocks.insert((client.user.clone(), user.clone()));
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let mailboxes: BTreeMap<_, _> =
            truth.mailboxes.iter().map(|(user, mailbox)| (user, by_group(mailbox))).collect();
        for (id, group) in &truth.groups {
            let (reference, known) = (&truth.mailboxes[&group.creator], &mailboxes[&group.creator]);
            let events = known.get(id).map(Vec::as_slice).unwrap_or_default();
            let is_large = |mailbox: &Mailbox| {
                let is_head =
                    |kind: &MailboxKind| matches!(kind, MailboxKind::Head { conversation, .. } if conversation == id);
                mailbox.entries.iter().any(|(_, entry)| is_head(&entry.kind))
            };
            if reference.floor.get() > 0 || truth.mailboxes.values().any(is_large) {
                continue;
            }
            let messages: Vec<_> = events.iter().filter_map(|event| event.as_message()).collect();
            let head = truth.conversations.get(id).map_or(0, |known| known.messages.len() as u64);
            if !messages.iter().copied().eq((1..=head).map(Cseq::new)) {
                return Err(format!("{} made a group with {head} messages and got {messages:?}", name(&group.creator)));
            }
            for (user, mailbox) in &truth.mailboxes {
                let got = mailboxes[user].get(id).map(Vec::as_slice).unwrap_or_default();
                let expected = events_for(user, group, events);
                let is_complete = |expected: &[GroupEvent<'_>]| {
                    if mailbox.floor.get() > 0 { expected.ends_with(got) } else { got == expected }
                };
                let left_out = Group { creator: group.creator.clone(), users: Vec::new() };
                if self.blocks.contains(&(user.clone(), group.creator.clone()))
                    && is_complete(&events_for(user, &left_out, events))
                {
                    continue;
                }
                if !is_complete(&expected) {
                    let user = name(user);
                    return Err(format!("{user} got {got:?} of a group, and was to get {expected:?}: {group:?}"));
                }
                let leaves = |event: &GroupEvent<'_>| matches!(event, GroupEvent::Member(member, MemberChange::Remove | MemberChange::Leave, _) if *member == user);
                let is_always_member = expected == events && !events.is_empty() && !events.iter().any(leaves);
                if is_always_member && self.refused.contains(&(*id, user.clone())) {
                    return Err(format!("{} was always in a group, and was told not to be: {group:?}", name(user)));
                }
            }
        }
        Ok(())
    }
}

impl GroupEvent<'_> {
    fn as_message(&self) -> Option<Cseq> {
        if let Self::Message(cseq) = self { Some(*cseq) } else { None }
    }
}

/// A mailbox's events for each group, in order.
fn by_group(mailbox: &Mailbox) -> BTreeMap<ConversationId, Vec<GroupEvent<'_>>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (_, entry) in &mailbox.entries {
        let (id, event) = match &entry.kind {
            MailboxKind::Group { conversation, .. } => (conversation, GroupEvent::Introduced),
            MailboxKind::Summary { summary, is_new: true } => (&summary.id, GroupEvent::Introduced),
            MailboxKind::Message { conversation, message } => (conversation, GroupEvent::Message(message.cseq)),
            MailboxKind::Member { conversation, user, change, ts, .. } => {
                (conversation, GroupEvent::Member(user, *change, *ts))
            }
            _ => continue,
        };
        groups.entry(*id).or_default().push(event);
    }
    groups
}

/// The events of a group that this user must receive.
fn events_for<'a>(user: &UserId, group: &Group, events: &[GroupEvent<'a>]) -> Vec<GroupEvent<'a>> {
    let mut is_member = group.creator == *user || group.users.contains(user);
    let mut theirs = Vec::new();
    for event in events {
        let own_change =
            if let GroupEvent::Member(member, change, _) = event { (*member == user).then_some(change) } else { None };
        if own_change == Some(&MemberChange::Add) {
            theirs.push(GroupEvent::Introduced);
            is_member = true;
        }
        if is_member {
            theirs.push(*event);
        }
        if matches!(own_change, Some(MemberChange::Remove | MemberChange::Leave)) {
            is_member = false;
        }
    }
    theirs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_receives_the_events_between_joining_and_leaving() {
        let [alice, bob, carol]: [UserId; 3] = ["alice", "bob", "carol"].map(|name| name.parse().unwrap());
        let group = Group { creator: alice.clone(), users: vec![bob.clone()] };
        let at = |user, change| GroupEvent::Member(user, change, Timestamp::from_millis(1));
        let message = |cseq| GroupEvent::Message(Cseq::new(cseq));
        let (joins, leaves) = (at(&carol, MemberChange::Add), at(&carol, MemberChange::Leave));
        let events = [GroupEvent::Introduced, message(1), joins, message(2), leaves, message(3)];
        assert_eq!(events_for(&alice, &group, &events), events);
        assert_eq!(events_for(&bob, &group, &events), events);
        assert_eq!(events_for(&carol, &group, &events), [GroupEvent::Introduced, joins, message(2), leaves]);
    }
}
