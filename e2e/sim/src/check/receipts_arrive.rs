//! Checks that the sender of every direct message has a delivery receipt once the cluster is idle and all devices have
//! acknowledged.

use std::collections::BTreeMap;

use cell_core::mailboxes::MailboxKind;
use cell_types::{ConversationId, ConversationKind, Cseq, UserId};

use super::truth::Mailbox;
use super::{Check, Truth, Violation, name};

#[derive(Default)]
pub(super) struct ReceiptsArrive;

impl Check for ReceiptsArrive {
    fn name(&self) -> &'static str {
        "receipts arrive"
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, mailbox) in &truth.mailboxes {
            for (conversation, (sent, receipt)) in last_sent(user, mailbox) {
                // Notes to self have no other recipient.
                let is_alone = truth.conversations.get(&conversation).is_none_or(|known| known.members.len() == 1);
                if receipt < sent && !is_alone {
                    let user = name(user);
                    return Err(format!("{user} sent {sent} in {conversation} and is told that {receipt} arrived"));
                }
            }
        }
        Ok(())
    }
}

/// For each conversation, the user's last sent `cseq` and the highest receipt from another user. A receipt follows its
/// message, so it cannot be trimmed while the message remains.
fn last_sent(user: &UserId, mailbox: &Mailbox) -> BTreeMap<ConversationId, (Cseq, Cseq)> {
    let mut last: BTreeMap<_, (Cseq, Cseq)> = BTreeMap::new();
    for (_, entry) in &mailbox.entries {
        match &entry.kind {
            MailboxKind::Message { conversation, message }
                if message.sender == *user && conversation.kind() == ConversationKind::Direct =>
            {
                last.entry(*conversation).or_default().0 = message.cseq;
            }
            MailboxKind::Delivered { conversation, user: other, upto }
            | MailboxKind::Read { conversation, user: other, upto }
                if other != user =>
            {
                let receipt = &mut last.entry(*conversation).or_default().1;
                *receipt = (*receipt).max(*upto);
            }
            _ => {}
        }
    }
    last
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use cell_core::mailboxes::{MailboxEntry, Message};
    use cell_types::{Eseq, Timestamp, Useq};

    use super::*;
    use crate::check::truth::Conversation;

    #[test]
    fn detects_a_missing_receipt() {
        let (alice, bob): (UserId, UserId) = ("alice".parse().unwrap(), "bob".parse().unwrap());
        let (conversation, ts) = (ConversationId::direct(&alice, &bob), Timestamp::from_millis(1));
        let message = |cseq| Message {
            cseq: Cseq::new(cseq),
            eseq: Eseq::new(cseq),
            sender: alice.clone(),
            mid: None,
            ts,
            body: None,
            revision: 0,
            re: None,
            flags: Default::default(),
            reactions: Vec::new(),
            exp: None,
        };
        let delivered = |upto| MailboxKind::Delivered { conversation, user: bob.clone(), upto: Cseq::new(upto) };
        let verdict = |kinds: Vec<MailboxKind>| {
            let entry = |(useq, kind)| (Useq::new(useq), Arc::new(MailboxEntry { at: ts, kind }));
            let mailbox = Mailbox { floor: Useq::ZERO, entries: (1..).zip(kinds).map(entry).collect() };
            let members = BTreeSet::from([alice.clone(), bob.clone()]);
            let known = Conversation { members, messages: vec![message(1), message(2)] };
            let mut truth = Truth::default();
            truth.mailboxes.insert(alice.clone(), mailbox);
            truth.conversations.insert(conversation, known);
            ReceiptsArrive.finish(&truth)
        };
        let sent = |cseq| MailboxKind::Message { conversation, message: message(cseq) };
        assert_eq!(verdict(vec![sent(1), delivered(1), sent(2), delivered(2)]), Ok(()));
        assert_eq!(verdict(vec![delivered(2)]), Ok(()), "the message was trimmed");
        assert!(verdict(vec![sent(1), delivered(1), sent(2)]).is_err());
    }
}
