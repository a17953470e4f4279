//! Checks that no delivery or read receipt is shown before one of the recipient's devices has acknowledged or read the
//! message.
//!
//! A device without a cursor receives a snapshot, which counts as acknowledged when it is sent
//! (docs/reference/protocol.md). Every message that existed when such a device connected may therefore be reported as
//! delivered. The same applies to a cursor below the mailbox's floor, which can happen when two app instances share a
//! device ID.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::mailboxes::MailboxBounds;
use cell_core::mailboxes::MailboxKind;
use cell_protocol::{Command, EventKind};
use cell_types::{ConversationId, ConversationKind, Cseq, Epoch, MessageId, Useq, UserId};

use super::{Applied, Check, ClientInfo, Observation, Truth, Violation, name};
use crate::trace;

/// A delivery receipt, and what the recipient's devices had acknowledged when it was shown.
struct Delivered {
    conversation: ConversationId,
    recipient: UserId,
    upto: Cseq,
    acked: Useq,
    /// When one of those devices last requested a snapshot.
    snapshot_at: Option<Duration>,
}

/// The longest time from a `hello` to its snapshot. A gateway waits 10 s for the home cell, and its cancellation takes
/// time to arrive.
const SNAPSHOT_WITHIN: Duration = Duration::from_secs(12);

#[derive(Default)]
pub(super) struct ReceiptsAreTrue {
    acked: BTreeMap<UserId, Useq>,
    snapshot_at: BTreeMap<UserId, Duration>,
    /// The cursor and time of each unanswered `hello`. A `hello` may reach the home cell after a later one.
    hellos: BTreeMap<UserId, BTreeMap<u64, (Useq, Duration)>>,
    /// The floor of each mailbox.
    floors: BTreeMap<UserId, Useq>,
    /// When each message was first sent.
    sent: BTreeMap<(UserId, MessageId), Duration>,
    read: BTreeMap<(UserId, ConversationId), Cseq>,
    /// Read receipts without a `read` command. Sending to a large group implicitly marks it as read up to that message.
    implicit_reads: Vec<(UserId, ConversationId, Cseq)>,
    delivered: Vec<Delivered>,
}

impl ReceiptsAreTrue {
    fn record_ack(&mut self, user: &UserId, upto: Useq) {
        let acked = self.acked.entry(user.clone()).or_default();
        *acked = upto.max(*acked);
    }

    /// Counts a pending `hello` as a snapshot request if its cursor is below the floor, on arrival or after a later
    /// trim.
    fn note_stale_cursors(&mut self, user: &UserId, now: Duration) {
        let floor = self.floors.get(user).copied().unwrap_or_default();
        let Some(hellos) = self.hellos.get_mut(user) else { return };
        hellos.retain(|_, (_, hello_at)| now <= *hello_at + SNAPSHOT_WITHIN);
        if let Some(hello_at) = hellos.values().filter(|(at, _)| *at < floor).map(|(_, hello_at)| *hello_at).max() {
            let snapshot_at = self.snapshot_at.entry(user.clone()).or_default();
            *snapshot_at = hello_at.max(*snapshot_at);
        }
    }
}

impl Check for ReceiptsAreTrue {
    fn name(&self) -> &'static str {
        "receipts are true"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Hello { resume: Some(resume) } => {
                self.record_ack(&client.user, resume.useq);
                self.hellos.entry(client.user.clone()).or_default().insert(client.connection, (resume.useq, now));
                self.note_stale_cursors(&client.user, now);
            }
            Observation::Welcome(_) => {
                if let Some(hellos) = self.hellos.get_mut(&client.user) {
                    hellos.remove(&client.connection);
                }
            }
            Observation::Hello { resume: None } => drop(self.snapshot_at.insert(client.user.clone(), now)),
            Observation::Snapshot(snapshot) => self.record_ack(&client.user, snapshot.at),
            Observation::Acked(upto) => self.record_ack(&client.user, upto),
            Observation::Request { command: Command::Send { mid, .. } } => {
                self.sent.entry((client.user.clone(), *mid)).or_insert(now);
            }
            Observation::Request { command: Command::Read { conversation: Ok(conversation), upto } } => {
                let read = self.read.entry((client.user.clone(), *conversation)).or_default();
                *read = (*upto).max(*read);
            }
            Observation::Event(event) => match &event.kind {
                EventKind::Delivered { conversation, user, upto } => {
                    let acked = self.acked.get(user).copied().unwrap_or_default();
                    let (conversation, recipient, upto) = (*conversation, user.clone(), *upto);
                    let snapshot_at = self.snapshot_at.get(user).copied();
                    self.delivered.push(Delivered { conversation, recipient, upto, acked, snapshot_at });
                }
                EventKind::Read { conversation, user, upto } => {
                    let requested = self.read.get(&(user.clone(), *conversation)).copied().unwrap_or_default();
                    if *upto > requested && conversation.kind() == ConversationKind::Group {
                        self.implicit_reads.push((user.clone(), *conversation, *upto));
                    } else if *upto > requested {
                        let (client, user) = (name(&client.user), name(user));
                        return Err(format!("{client} is told that {user} read up to {upto}, who said {requested}"));
                    }
                }
                _ => {}
            },
            _ => {}
        }
        Ok(())
    }

    fn on_mailbox(&mut self, _: Applied, _: Epoch, user: &UserId, now: &MailboxBounds) -> Result<(), Violation> {
        let floor = self.floors.entry(user.clone()).or_default();
        if now.floor > *floor {
            *floor = now.floor;
            self.note_stale_cursors(user, trace::now());
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for (user, conversation, upto) in &self.implicit_reads {
            let messages = truth.conversations.get(conversation).map(|known| &*known.messages).unwrap_or_default();
            if !messages.iter().any(|message| message.cseq == *upto && message.sender == *user) {
                return Err(format!(
                    "{} read up to {upto} in {conversation}, and neither said so nor wrote it",
                    name(user)
                ));
            }
        }
        // The `useq` of each message in its recipient's mailbox.
        let mut positions = BTreeMap::new();
        for (user, mailbox) in &truth.mailboxes {
            for (useq, entry) in &mailbox.entries {
                if let MailboxKind::Message { conversation, message } = &entry.kind {
                    let sent = message.mid.and_then(|mid| self.sent.get(&(message.sender.clone(), mid)));
                    positions.insert((user, *conversation, message.cseq), (*useq, sent));
                }
            }
        }
        for Delivered { conversation, recipient, upto, acked, snapshot_at } in &self.delivered {
            let Some((position, sent)) = positions.get(&(recipient, *conversation, *upto)) else { continue };
            let in_snapshot =
                snapshot_at.zip(sent.copied()).is_some_and(|(snapshot_at, sent)| sent <= snapshot_at + SNAPSHOT_WITHIN);
            if position > acked && !in_snapshot {
                let recipient = name(recipient);
                return Err(format!(
                    "{upto}, sent at {sent:?}, was called delivered: entry {position} of {recipient}, who had acked {acked} and asked \
                     for a snapshot at {snapshot_at:?}"
                ));
            }
        }
        Ok(())
    }
}
