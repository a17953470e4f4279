//! Checks that delivered and read watermarks never decrease, in events, snapshots and conversation lists.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::stored::MailboxKind;
use cell_protocol::{Answer, Command, Conversation, Event, EventKind};
use cell_types::{ConversationId, Cseq, UserId};

use super::{Check, Seen, Truth, Violation, Who, name};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    Delivered,
    Read,
}

#[derive(Default)]
pub(super) struct WatermarksNeverBack {
    /// The read watermarks that were confirmed to each user, with their times.
    read: BTreeMap<(UserId, ConversationId), Vec<(Duration, Cseq)>>,
}

impl WatermarksNeverBack {
    /// A response must reflect every watermark that was confirmed before its request.
    fn shows(&self, who: &Who, asked: Duration, views: &[Conversation]) -> Result<(), Violation> {
        for view in views {
            let confirmed = self.read.get(&(who.user.clone(), view.id)).into_iter().flatten();
            let confirmed = confirmed.filter(|(at, _)| *at < asked).map(|(_, upto)| *upto).max();
            if let Some(confirmed) = confirmed.filter(|confirmed| view.read < *confirmed) {
                let (user, now) = (name(&who.user), view.read);
                return Err(format!("{user} had read up to {confirmed}, and is shown {now} of {:?}", view.with));
            }
        }
        Ok(())
    }
}

impl Check for WatermarksNeverBack {
    fn name(&self) -> &'static str {
        "watermarks never back"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        let mut tells = |conversation: ConversationId, upto: Cseq| {
            self.read.entry((who.user.clone(), conversation)).or_default().push((now, upto));
        };
        match seen {
            Seen::Event(Event { kind: EventKind::Read { conversation, user, upto }, .. }) if *user == who.user => {
                tells(*conversation, *upto);
            }
            // A watermark past the head is clamped, so only existing messages are known to be read. If the conversation
            // and its reader have different home cells, the watermark may still be in transit.
            Seen::Answered {
                command: Command::Read { conversation: Ok(conversation), upto },
                answer: Ok(Answer::Done),
                ..
            } if conversation.home() == who.user.placement() => tells(*conversation, *upto),
            Seen::Answered { asked, answer: Ok(Answer::Conversations { conversations, .. }), .. } => {
                self.shows(who, asked, conversations)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, mailbox) in &truth.mailboxes {
            let mut marks = BTreeMap::new();
            for (useq, entry) in &mailbox.entries {
                let (mark, conversation, whose, upto) = match &entry.kind {
                    MailboxKind::Delivered { conversation, user, upto } => (Mark::Delivered, conversation, user, upto),
                    MailboxKind::Read { conversation, user, upto } => (Mark::Read, conversation, user, upto),
                    _ => continue,
                };
                let before = marks.insert((mark, conversation, whose), upto);
                if before.is_some_and(|before| before >= upto) {
                    let (user, whose) = (name(user), name(whose));
                    return Err(format!("{user}'s entry {useq} puts {whose}'s {mark:?} from {before:?} to {upto}"));
                }
            }
        }
        Ok(())
    }
}
