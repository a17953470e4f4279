//! Checks that every member of a group, and each of their devices, learns the group's latest `cseq`: from the messages,
//! or in a large group from a `head`, after which the client fetches them. A former member learns the latest `cseq` at
//! the time of leaving.

use std::collections::BTreeMap;

use cell_core::stored::MailboxKind;
use cell_types::{ConversationId, Cseq, MemberChange, Timestamp, UserId};

use super::truth::{Conversation, Mailbox};
use super::{Check, Truth, Violation, name};
use crate::reached::{Reached, reach};

#[derive(Default)]
pub(super) struct HeadsArrive;

/// A group's latest state according to one mailbox.
#[derive(Default)]
struct Told {
    /// The `cseq` of the newest message or head.
    upto: Cseq,
    /// Whether the user is a member, and since when. `None` if that entry was trimmed.
    is_in: Option<(bool, Timestamp)>,
    /// The start of the membership period that ended last.
    came: Option<Timestamp>,
}

impl Told {
    fn since(&self) -> Timestamp {
        self.is_in.map_or(Timestamp::from_millis(0), |(_, since)| since)
    }
}

impl Check for HeadsArrive {
    fn name(&self) -> &'static str {
        "heads arrive"
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        let told = truth.mailboxes.iter().map(|(user, mailbox)| Ok((user, last_told(user, mailbox)?)));
        let told: BTreeMap<_, _> = told.collect::<Result<_, Violation>>()?;
        for (user, told) in &told {
            let is_trimmed = truth.mailboxes[*user].floor.get() > 0;
            for (id, told) in told {
                let Some(known) = truth.conversations.get(id) else { continue };
                let is_in = known.members.contains(user);
                if told.is_in.is_some_and(|(told, _)| told != is_in) {
                    return Err(format!("{}'s mailbox is wrong about being in {id}, which is {is_in}", name(user)));
                }
                if let (Some(came), Some((false, went)), false) = (told.came, told.is_in, is_trimmed)
                    && let Some(last) = known.messages.iter().rfind(|message| came < message.ts && message.ts < went)
                    && told.upto < last.cseq
                {
                    return Err(format!(
                        "{} went from {id} after {}, and was told of {}",
                        name(user),
                        last.cseq,
                        told.upto
                    ));
                }
                let newest = newest_since(known, told.since());
                if is_in && told.upto < newest && !(told.upto == Cseq::ZERO && is_trimmed) {
                    return Err(format!("{} was told of {} in {id}, which has {newest}", name(user), told.upto));
                }
            }
        }
        for (user, shown) in &truth.shown {
            for (id, upto) in shown {
                let Some(known) = truth.conversations.get(id).filter(|known| known.members.contains(user)) else {
                    continue;
                };
                let told = told.get(user).and_then(|told| told.get(id));
                let newest = newest_since(known, told.map_or(Timestamp::from_millis(0), Told::since));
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

fn last_told(user: &UserId, mailbox: &Mailbox) -> Result<BTreeMap<ConversationId, Told>, Violation> {
    let mut groups: BTreeMap<_, Told> = BTreeMap::new();
    for (useq, entry) in &mailbox.entries {
        let (id, upto) = match &entry.kind {
            MailboxKind::Message { conversation, message } => (conversation, message.cseq),
            MailboxKind::Head { conversation, cseq, .. } => {
                reach(Reached::HeadTold);
                (conversation, *cseq)
            }
            MailboxKind::Group { conversation, .. } => {
                groups.entry(*conversation).or_default().is_in = Some((true, Timestamp::from_millis(0)));
                continue;
            }
            MailboxKind::Member { conversation, user: whose, change, ts, .. } if whose == user => {
                let told = groups.entry(*conversation).or_default();
                match change {
                    MemberChange::Add => told.is_in = Some((true, *ts)),
                    MemberChange::Remove | MemberChange::Leave => {
                        told.came = told.is_in.replace((false, *ts)).map(|(_, came)| came);
                    }
                    MemberChange::Role => {}
                }
                continue;
            }
            _ => continue,
        };
        let told = groups.entry(*id).or_default();
        if upto < told.upto {
            return Err(format!("{}'s entry {useq} says {upto} of {id} after {}", name(user), told.upto));
        }
        told.upto = upto;
    }
    Ok(groups)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use cell_core::stored::{MailboxEntry, Message};
    use cell_types::{Eseq, MessageId, Useq};

    use super::*;

    #[test]
    fn a_member_who_was_not_told_is_found() {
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
        let made =
            || MailboxKind::Group { conversation: id, name: "trip".into(), members: 2, head: Cseq::ZERO, ttl: None };
        let ends = |members: &[&UserId], kinds: Vec<MailboxKind>, shows| {
            let entry =
                |(useq, kind)| (Useq::new(useq), Arc::new(MailboxEntry { at: Timestamp::from_millis(1), kind }));
            let mailbox = Mailbox { floor: Useq::ZERO, entries: (1..).zip(kinds).map(entry).collect() };
            let members = members.iter().map(|user| (*user).clone()).collect::<BTreeSet<_>>();
            let mut truth = Truth::default();
            truth.conversations.insert(id, Conversation { members, messages: vec![message(1), message(2)] });
            truth.mailboxes.insert(bob.clone(), mailbox);
            truth.shown.push((bob.clone(), BTreeMap::from([(id, Cseq::new(shows))])));
            HeadsArrive.end(&truth).is_ok()
        };
        assert!(ends(&[&alice, &bob], vec![made(), head(1), head(2)], 2));
        assert!(!ends(&[&alice, &bob], vec![made(), head(1)], 2), "the last head is missing");
        assert!(!ends(&[&alice, &bob], vec![made(), head(2), head(1)], 2), "heads go back");
        assert!(!ends(&[&alice], vec![made(), head(2)], 2), "bob was not told that he is out");
        assert!(!ends(&[&alice, &bob], vec![made(), head(2)], 1), "the device did not ask for the messages");
        let (user, by, ts) = (bob.clone(), alice.clone(), Timestamp::from_millis(3));
        let goes = MailboxKind::Member { conversation: id, user, change: MemberChange::Remove, role: None, by, ts };
        assert!(ends(&[&alice], vec![made(), head(2), goes.clone()], 2));
        assert!(!ends(&[&alice], vec![made(), head(1), goes], 2), "bob went without hearing of a message of his time");
    }
}
