//! Checks that delivered and read watermarks never decrease, in events, snapshots and conversation lists.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::mailboxes::MailboxKind;
use cell_protocol::{Answer, Command, Conversation, Event, EventKind};
use cell_types::{ConversationId, Cseq, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Watermark {
    Delivered,
    Read,
}

#[derive(Default)]
pub(super) struct WatermarksNeverDecrease {
    /// The read watermarks that were confirmed to each user, with their times.
    read: BTreeMap<(UserId, ConversationId), Vec<(Duration, Cseq)>>,
}

impl WatermarksNeverDecrease {
    /// A response must reflect every watermark that was confirmed before its request.
    fn check_views(&self, client: &ClientInfo, sent_at: Duration, views: &[Conversation]) -> Result<(), Violation> {
        for view in views {
            let confirmed = self.read.get(&(client.user.clone(), view.id)).into_iter().flatten();
            let confirmed = confirmed.filter(|(at, _)| *at < sent_at).map(|(_, upto)| *upto).max();
            if let Some(confirmed) = confirmed.filter(|confirmed| view.read < *confirmed) {
                let (user, now) = (name(&client.user), view.read);
                return Err(format!("{user} had read up to {confirmed}, and is shown {now} of {:?}", view.with));
            }
        }
        Ok(())
    }
}

impl Check for WatermarksNeverDecrease {
    fn name(&self) -> &'static str {
        "watermarks never back"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        let mut confirm = |conversation: ConversationId, upto: Cseq| {
            self.read.entry((client.user.clone(), conversation)).or_default().push((now, upto));
        };
        match observation {
            Observation::Event(Event { kind: EventKind::Read { conversation, user, upto }, .. })
                if *user == client.user =>
            {
                confirm(*conversation, *upto);
            }
            // A watermark past the head is clamped, so only existing messages are known to be read. If the conversation
            // and its reader have different home cells, the watermark may still be in transit.
            Observation::Response {
                command: Command::Read { conversation: Ok(conversation), upto },
                answer: Ok(Answer::Done),
                ..
            } if conversation.home() == client.user.placement() => confirm(*conversation, *upto),
            Observation::Response { sent_at, answer: Ok(Answer::Conversations { conversations, .. }), .. } => {
                self.check_views(client, sent_at, conversations)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, mailbox) in &truth.mailboxes {
            let mut watermarks = BTreeMap::new();
            for (useq, entry) in &mailbox.entries {
                let (watermark, conversation, member, upto) = match &entry.kind {
                    MailboxKind::Delivered { conversation, user, upto } => {
                        (Watermark::Delivered, conversation, user, upto)
                    }
                    MailboxKind::Read { conversation, user, upto } => (Watermark::Read, conversation, user, upto),
                    _ => continue,
                };
                let before = watermarks.insert((watermark, conversation, member), upto);
                if before.is_some_and(|before| before >= upto) {
                    let (user, member) = (name(user), name(member));
                    return Err(format!(
                        "{user}'s entry {useq} puts {member}'s {watermark:?} from {before:?} to {upto}"
                    ));
                }
            }
        }
        Ok(())
    }
}
