//! Checks that every direct message reaches both mailboxes exactly once and in order. Groups have [their own
//! checker](super::groups_complete).

use std::collections::BTreeMap;

use cell_core::mailboxes::MailboxKind;
use cell_types::{ConversationId, ConversationKind, Cseq, UserId};

use super::truth::{Conversation, Mailbox};
use super::{Check, Truth, Violation, name};

#[derive(Default)]
pub(super) struct MailboxComplete;

impl Check for MailboxComplete {
    fn name(&self) -> &'static str {
        "mailbox complete"
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, mailbox) in &truth.mailboxes {
            let last = in_order(user, mailbox)?;
            let is_theirs = |(id, known): &(&ConversationId, &Conversation)| {
                id.kind() == ConversationKind::Direct && known.members.contains(user)
            };
            for (id, known) in truth.conversations.iter().filter(is_theirs) {
                let (head, got) = (known.messages.len() as u64, last.get(id).map_or(0, |cseq| cseq.get()));
                // In a trimmed mailbox, even the last message may be missing.
                if got != head && !(got == 0 && mailbox.floor.get() > 0) {
                    return Err(format!("{}'s mailbox ends with {got} of {head} of {:?}", name(user), known.members));
                }
            }
        }
        Ok(())
    }
}

/// Returns the last `cseq` of each direct conversation, or an error if messages are out of order or missing.
fn in_order(user: &UserId, mailbox: &Mailbox) -> Result<BTreeMap<ConversationId, Cseq>, Violation> {
    let mut last = BTreeMap::new();
    for ((useq, entry), position) in mailbox.entries.iter().zip(mailbox.floor.get() + 1..) {
        if useq.get() != position {
            return Err(format!("{}'s mailbox has entry {useq} in place {position}", name(user)));
        }
        let MailboxKind::Message { conversation, message } = &entry.kind else { continue };
        if conversation.kind() == ConversationKind::Group {
            continue;
        }
        let before = last.insert(*conversation, message.cseq);
        let expected = match before {
            Some(before) => Some(before.next()),
            // The first message must have `cseq` 1, unless earlier ones were trimmed.
            None => (mailbox.floor.get() == 0).then_some(Cseq::new(1)),
        };
        if expected.is_some_and(|expected| expected != message.cseq) {
            let (user, got) = (name(user), message.cseq);
            return Err(format!("{user}'s entry {useq} is message {got}, and {expected:?} is next: {conversation:?}"));
        }
    }
    Ok(last)
}
