//! Checks that no delivery or read receipt is shown before one of the recipient's devices has acknowledged or read the
//! message.
//!
//! A device without a cursor receives a snapshot, which counts as acknowledged when it is sent
//! (docs/reference/protocol.md). Every message that existed when such a device connected may therefore be reported as
//! delivered. The same applies to a cursor below the mailbox's floor, which can happen when two app instances share a
//! device ID.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::stored::MailboxKind;
use cell_core::view::MailboxBounds;
use cell_protocol::{Command, EventKind};
use cell_types::{ConversationId, ConversationKind, Cseq, Epoch, MessageId, Useq, UserId};

use super::{Applied, Check, Seen, Truth, Violation, Who, name};
use crate::story;

/// A delivery receipt, and what the recipient's devices had acknowledged when it was shown.
struct Delivered {
    conversation: ConversationId,
    recipient: UserId,
    upto: Cseq,
    acked: Useq,
    /// When one of those devices last requested a snapshot.
    asked: Option<Duration>,
}

/// The longest time from a `hello` to its snapshot. A gateway waits 10 s for the home cell, and its cancellation takes
/// time to arrive.
const SNAPSHOT_WITHIN: Duration = Duration::from_secs(12);

#[derive(Default)]
pub(super) struct ReceiptsAreTrue {
    acked: BTreeMap<UserId, Useq>,
    asked: BTreeMap<UserId, Duration>,
    /// The cursor and time of each unanswered `hello`. A `hello` may reach the home cell after a later one.
    came: BTreeMap<UserId, BTreeMap<u64, (Useq, Duration)>>,
    /// The floor of each mailbox.
    floors: BTreeMap<UserId, Useq>,
    /// When each message was first sent.
    sent: BTreeMap<(UserId, MessageId), Duration>,
    read: BTreeMap<(UserId, ConversationId), Cseq>,
    /// Read receipts without a `read` command. Sending to a large group implicitly marks it as read up to that message.
    by_writing: Vec<(UserId, ConversationId, Cseq)>,
    delivered: Vec<Delivered>,
}

impl ReceiptsAreTrue {
    fn acks(&mut self, user: &UserId, upto: Useq) {
        let acked = self.acked.entry(user.clone()).or_default();
        *acked = upto.max(*acked);
    }

    /// Counts a pending `hello` as a snapshot request if its cursor is below the floor, on arrival or after a later
    /// trim.
    fn compare(&mut self, user: &UserId, now: Duration) {
        let floor = self.floors.get(user).copied().unwrap_or_default();
        let Some(hellos) = self.came.get_mut(user) else { return };
        hellos.retain(|_, (_, came)| now <= *came + SNAPSHOT_WITHIN);
        if let Some(came) = hellos.values().filter(|(at, _)| *at < floor).map(|(_, came)| *came).max() {
            let asked = self.asked.entry(user.clone()).or_default();
            *asked = came.max(*asked);
        }
    }
}

impl Check for ReceiptsAreTrue {
    fn name(&self) -> &'static str {
        "receipts are true"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        match seen {
            Seen::Hello { resume: Some(resume) } => {
                self.acks(&who.user, resume.useq);
                self.came.entry(who.user.clone()).or_default().insert(who.connection, (resume.useq, now));
                self.compare(&who.user, now);
            }
            Seen::Welcome(_) => drop(self.came.get_mut(&who.user).map(|hellos| hellos.remove(&who.connection))),
            Seen::Hello { resume: None } => drop(self.asked.insert(who.user.clone(), now)),
            Seen::Snapshot(snapshot) => self.acks(&who.user, snapshot.at),
            Seen::Acked(upto) => self.acks(&who.user, upto),
            Seen::Asked { command: Command::Send { mid, .. } } => {
                self.sent.entry((who.user.clone(), *mid)).or_insert(now);
            }
            Seen::Asked { command: Command::Read { conversation: Ok(conversation), upto } } => {
                let read = self.read.entry((who.user.clone(), *conversation)).or_default();
                *read = (*upto).max(*read);
            }
            Seen::Event(event) => match &event.kind {
                EventKind::Delivered { conversation, user, upto } => {
                    let acked = self.acked.get(user).copied().unwrap_or_default();
                    let (conversation, recipient, upto) = (*conversation, user.clone(), *upto);
                    let asked = self.asked.get(user).copied();
                    self.delivered.push(Delivered { conversation, recipient, upto, acked, asked });
                }
                EventKind::Read { conversation, user, upto } => {
                    let said = self.read.get(&(user.clone(), *conversation)).copied().unwrap_or_default();
                    if *upto > said && conversation.kind() == ConversationKind::Group {
                        self.by_writing.push((user.clone(), *conversation, *upto));
                    } else if *upto > said {
                        let (who, user) = (name(&who.user), name(user));
                        return Err(format!("{who} is told that {user} read up to {upto}, who said {said}"));
                    }
                }
                _ => {}
            },
            _ => {}
        }
        Ok(())
    }

    fn mailbox(&mut self, _: Applied, _: Epoch, user: &UserId, now: &MailboxBounds) -> Result<(), Violation> {
        let floor = self.floors.entry(user.clone()).or_default();
        if now.floor > *floor {
            *floor = now.floor;
            self.compare(user, story::now());
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, conversation, upto) in &self.by_writing {
            let messages = truth.conversations.get(conversation).map(|known| &*known.messages).unwrap_or_default();
            if !messages.iter().any(|message| message.cseq == *upto && message.sender == *user) {
                return Err(format!(
                    "{} read up to {upto} in {conversation}, and neither said so nor wrote it",
                    name(user)
                ));
            }
        }
        // The `useq` of each message in its recipient's mailbox.
        let mut places = BTreeMap::new();
        for (user, mailbox) in &truth.mailboxes {
            for (useq, entry) in &mailbox.entries {
                if let MailboxKind::Message { conversation, message } = &entry.kind {
                    let sent = message.mid.and_then(|mid| self.sent.get(&(message.sender.clone(), mid)));
                    places.insert((user, *conversation, message.cseq), (*useq, sent));
                }
            }
        }
        for Delivered { conversation, recipient, upto, acked, asked } in &self.delivered {
            let Some((place, sent)) = places.get(&(recipient, *conversation, *upto)) else { continue };
            let in_snapshot = asked.zip(sent.copied()).is_some_and(|(asked, sent)| sent <= asked + SNAPSHOT_WITHIN);
            if place > acked && !in_snapshot {
                let recipient = name(recipient);
                return Err(format!(
                    "{upto}, sent at {sent:?}, was called delivered: entry {place} of {recipient}, who had acked {acked} and asked \
                     for a snapshot at {asked:?}"
                ));
            }
        }
        Ok(())
    }
}
