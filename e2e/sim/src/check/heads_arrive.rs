//! Checks that every member of a group, and each of their devices, learns the group's latest `cseq`: from the messages,
//! or in a large group from a `head`, after which the client fetches them. A former member learns the latest `cseq` at
//! the time of leaving.

use std::collections::BTreeMap;

use cell_core::mailboxes::MailboxKind;
use cell_types::{ConversationId, ConversationKind, Cseq, MemberChange, Timestamp, UserId};

use super::truth::{Conversation, Mailbox};
use super::{Check, Truth, Violation, name};
use crate::reached::{Reached, reach};

#[derive(Default)]
pub(super) struct HeadsArrive;

/// A group's latest state according to one mailbox.
#[derive(Default)]
struct GroupView {
    /// The `cseq` of the newest message or head.
    upto: Cseq,
    /// Whether the user is a member, and since when. `None` if that entry was trimmed.
    is_member: Option<(bool, Timestamp)>,
    /// The start of the membership period that ended last.
    joined_at: Option<Timestamp>,
}

impl GroupView {
    fn since(&self) -> Timestamp {
        self.is_member.map_or(Timestamp::from_millis(0), |(_, since)| since)
    }
}

impl Check for HeadsArrive {
    fn name(&self) -> &'static str {
        "heads arrive"
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let view = truth.mailboxes.iter().map(|(user, mailbox)| Ok((user, group_views(user, mailbox)?)));
        let view: BTreeMap<_, _> = view.collect::<Result<_, Violation>>()?;
        for (user, view) in &view {
            let is_trimmed = truth.mailboxes[*user].floor.get() > 0;
            for (id, view) in view {
                let Some(known) = truth.conversations.get(id) else { continue };
                let is_member = known.members.contains(user);
                if view.is_member.is_some_and(|(view, _)| view != is_member) {
                    return Err(format!("{}'s mailbox is wrong about being in {id}, which is {is_member}", name(user)));
                }
                if let (Some(joined_at), Some((false, left_at)), false) = (view.joined_at, view.is_member, is_trimmed)
                    && let Some(last) =
                        known.messages.iter().rfind(|message| joined_at < message.ts && message.ts < left_at)
                    && view.upto < last.cseq
                {
                    return Err(format!(
                        "{} went from {id} after {}, and was told of {}",
                        name(user),
                        last.cseq,
                        view.upto
                    ));
                }
                let newest = newest_since(known, view.since());
                if is_member && view.upto < newest && !(view.upto == Cseq::ZERO && is_trimmed) {
                    return Err(format!("{} was told of {} in {id}, which has {newest}", name(user), view.upto));
                }
            }
        }
        for (user, shown) in &truth.newest_shown {
            for (id, upto) in shown {
                let Some(known) = truth.conversations.get(id).filter(|known| known.members.contains(user)) else {
                    continue;
                };
                let view = view.get(user).and_then(|view| view.get(id));
                let newest = newest_since(known, view.map_or(Timestamp::from_millis(0), GroupView::since));
                if *upto < newest {
                    return Err(format!("a device of {} shows {upto} of {id}, which has {newest}", name(user)));
                }
            }
        }
        Ok(())
    }
}

/// The `cseq` of the newest message after `since`, or zero.
fn newest_since(known: &Conversation, since: Timestamp) -> Cseq {
    known.messages.last().filter(|message| message.ts > since).map_or(Cseq::ZERO, |message| message.cseq)
}

fn group_views(user: &UserId, mailbox: &Mailbox) -> Result<BTreeMap<ConversationId, GroupView>, Violation> {
    let mut groups: BTreeMap<_, GroupView> = BTreeMap::new();
    for (useq, entry) in &mailbox.entries {
        let (id, upto) = match &entry.kind {
            MailboxKind::Message { conversation, message } => (conversation, message.cseq),
            MailboxKind::Head { conversation, cseq, .. } => {
                reach(Reached::HeadReceived);
                (conversation, *cseq)
            }
            MailboxKind::Group { conversation, .. } => {
                groups.entry(*conversation).or_default().is_member = Some((true, Timestamp::from_millis(0)));
                continue;
            }
            MailboxKind::Summary { summary, is_new: true } if summary.id.kind() == ConversationKind::Group => {
                groups.entry(summary.id).or_default().is_member = Some((true, Timestamp::from_millis(0)));
                continue;
            }
            MailboxKind::Member { conversation, user: member, change, ts, .. } if member == user => {
                let view = groups.entry(*conversation).or_default();
                match change {
                    MemberChange::Add => view.is_member = Some((true, *ts)),
                    MemberChange::Remove | MemberChange::Leave => {
                        view.joined_at = view.is_member.replace((false, *ts)).map(|(_, joined_at)| joined_at);
                    }
                    MemberChange::Role => {}
                }
                continue;
            }
            _ => continue,
        };
        let view = groups.entry(*id).or_default();
        if upto < view.upto {
            return Err(format!("{}'s entry {useq} says {upto} of {id} after {}", name(user), view.upto));
        }
        view.upto = upto;
    }
    Ok(groups)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use cell_core::mailboxes::{MailboxEntry, Message};
    use cell_types::{Eseq, MessageId, Useq};

    use super::*;

    #[test]
    fn detects_a_member_who_was_not_notified() {
        let [alice, bob]: [UserId; 2] = ["alice", "bob"].map(|name| name.parse().unwrap());
        let id = ConversationId::group(&alice, MessageId::from_u128(1));
        let message = |cseq| Message {
            cseq: Cseq::new(cseq),
            eseq: Eseq::new(cseq + 1),
            sender: alice.clone(),
            mid: None,
            ts: Timestamp::from_millis(cseq),
            body: None,
            revision: 0,
            re: None,
            flags: Default::default(),
            reactions: Vec::new(),
            exp: None,
        };
        let head = |cseq| MailboxKind::Head { conversation: id, cseq: Cseq::new(cseq), eseq: Eseq::new(cseq + 1) };
        let created =
            || MailboxKind::Group { conversation: id, name: "trip".into(), members: 2, head: Cseq::ZERO, ttl: None };
        let passes = |members: &[&UserId], kinds: Vec<MailboxKind>, shows| {
            let entry =
                |(useq, kind)| (Useq::new(useq), Arc::new(MailboxEntry { at: Timestamp::from_millis(1), kind }));
            let mailbox = Mailbox { floor: Useq::ZERO, entries: (1..).zip(kinds).map(entry).collect() };
            let members = members.iter().map(|user| (*user).clone()).collect::<BTreeSet<_>>();
            let mut truth = Truth::default();
            truth.conversations.insert(id, Conversation { members, messages: vec![message(1), message(2)] });
            truth.mailboxes.insert(bob.clone(), mailbox);
            truth.newest_shown.push((bob.clone(), BTreeMap::from([(id, Cseq::new(shows))])));
            HeadsArrive.finish(&truth).is_ok()
        };
        assert!(passes(&[&alice, &bob], vec![created(), head(1), head(2)], 2));
        assert!(!passes(&[&alice, &bob], vec![created(), head(1)], 2), "the last head is missing");
        assert!(!passes(&[&alice, &bob], vec![created(), head(2), head(1)], 2), "heads go back");
        assert!(!passes(&[&alice], vec![created(), head(2)], 2), "bob was not told that he is out");
        assert!(!passes(&[&alice, &bob], vec![created(), head(2)], 1), "the device did not ask for the messages");
        let (user, by, ts) = (bob.clone(), alice.clone(), Timestamp::from_millis(3));
        let removal = MailboxKind::Member { conversation: id, user, change: MemberChange::Remove, role: None, by, ts };
        assert!(passes(&[&alice], vec![created(), head(2), removal.clone()], 2));
        assert!(
            !passes(&[&alice], vec![created(), head(1), removal], 2),
            "bob went without hearing of a message of his time"
        );
    }
}
