//! Checks that a device receives each mailbox entry exactly once across any reconnects, and has the whole mailbox at
//! the end. No message appears in two entries.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_core::mailboxes::MailboxKind;
use cell_protocol::{Event, EventKind};
use cell_types::{Audience, ConversationId, Cseq, DeviceId, MemberChange, Notice, Timestamp, Useq, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

/// The immutable part of an event.
#[derive(Debug, Clone, PartialEq, Eq)]
enum EntryKey {
    Message(ConversationId, Cseq),
    Read(ConversationId, UserId, Cseq),
    Delivered(ConversationId, UserId, Cseq),
    Conversation(ConversationId),
    Member(ConversationId, UserId, MemberChange),
    Head(ConversationId, Cseq),
    /// Also covers `Hidden`, because an edit reads as `Hidden` once the reader has hidden the message.
    Amended(ConversationId, Cseq),
    Blocked(UserId, bool),
    Arranged(ConversationId, Timestamp, bool),
    Unknown,
    Timer(ConversationId, Timestamp),
    Shown(Audience),
    Notice(Notice),
    State(ConversationId),
}

impl EntryKey {
    /// Entries from before a group became large read as a `Head` for as long as the user is a member.
    fn matches(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Head(group, head), Self::Message(of, cseq) | Self::Amended(of, cseq))
            | (Self::Message(of, cseq) | Self::Amended(of, cseq), Self::Head(group, head)) => {
                of == group && cseq <= head
            }
            _ => self == other,
        }
    }
}

/// A connection's position in its user's mailbox.
#[derive(Debug, Clone)]
struct Position {
    user: UserId,
    device: DeviceId,
    /// The last entry received, or the initial cursor. After a fresh start, it is `None` until the snapshot arrives.
    at: Option<Useq>,
}

#[derive(Default)]
pub(super) struct SeenOnce {
    /// The positions of the open connections.
    positions: BTreeMap<u64, Position>,
    entries: BTreeMap<(UserId, Useq), EntryKey>,
    /// The entry that delivered each message. The mailbox history may have missed the first of two duplicates.
    messages: BTreeMap<(UserId, ConversationId, Cseq), Useq>,
    /// The cursor of each connection's `hello`.
    resumes: BTreeMap<u64, Useq>,
    /// Entries that a device did not receive because a later event covered them.
    skipped: BTreeSet<(UserId, u64)>,
}

impl SeenOnce {
    fn event(&mut self, client: &ClientInfo, event: &Event) -> Result<(), Violation> {
        let (user, useq) = (name(&client.user), event.useq);
        let at = self.positions.get_mut(&client.connection).and_then(|position| position.at.as_mut());
        let Some(at) = at else { return Err(format!("{user} got entry {useq} before a place to begin from")) };
        if at.get() + event.covers != useq.get() {
            return Err(format!(
                "{user}'s {} had entry {at} and got {useq} next (covers {})",
                client.device, event.covers
            ));
        }
        self.skipped.extend((at.get() + 1..useq.get()).map(|skipped| (client.user.clone(), skipped)));
        *at = useq;
        let key = key_of_event(&event.kind);
        let first = self.entries.entry((client.user.clone(), useq)).or_insert_with(|| key.clone());
        if !first.matches(&key) {
            return Err(format!("{user}'s entry {useq} was {first:?} and is {key:?}"));
        }
        if let EntryKey::Message(conversation, cseq) = key
            && let Some(other) = self.messages.insert((client.user.clone(), conversation, cseq), useq)
            && other != useq
        {
            return Err(format!("{user}'s entries {other} and {useq} are both {key:?}"));
        }
        Ok(())
    }
}

impl Check for SeenOnce {
    fn name(&self) -> &'static str {
        "seen once"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        let mut begin = |at| {
            let position = Position { user: client.user.clone(), device: client.device.clone(), at };
            self.positions.insert(client.connection, position);
        };
        match observation {
            Observation::Hello { resume: Some(resume) } => {
                self.resumes.insert(client.connection, resume.useq);
            }
            Observation::Welcome(welcome) if welcome.fresh.is_none() => {
                begin(self.resumes.remove(&client.connection));
            }
            Observation::Welcome(_) => begin(None),
            Observation::Snapshot(snapshot) => begin(Some(snapshot.at)),
            Observation::Event(event) => return self.event(client, event),
            Observation::Closed { .. } => drop(self.positions.remove(&client.connection)),
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        for Position { user, device, at } in self.positions.values() {
            let mailbox = truth.mailboxes.get(user).ok_or_else(|| format!("{} has no mailbox", name(user)))?;
            if *at != Some(mailbox.head()) {
                let head = mailbox.head();
                return Err(format!("{}'s {device} ends at {at:?}, the mailbox at {head}", name(user)));
            }
        }
        for (user, mailbox) in &truth.mailboxes {
            let (mut later_heads, mut later_states) = (BTreeSet::new(), BTreeSet::new());
            for (useq, entry) in mailbox.entries.iter().rev() {
                let stored = key_of_entry(&entry.kind);
                let is_replaced = matches!(&stored, EntryKey::Head(of, _) | EntryKey::Message(of, _) | EntryKey::Amended(of, _) if later_heads.contains(of))
                    || matches!(stored, EntryKey::State(of) if !later_states.insert(of));
                if !is_replaced && self.skipped.contains(&(user.clone(), useq.get())) {
                    return Err(format!("{}'s entry {useq} was skipped, and nothing replaces {stored:?}", name(user)));
                }
                if let EntryKey::Head(group, _) = stored {
                    later_heads.insert(group);
                }
                if let Some(shown) = self.entries.get(&(user.clone(), *useq)).filter(|shown| !shown.matches(&stored)) {
                    return Err(format!("{}'s entry {useq} was shown as {shown:?} and is {stored:?}", name(user)));
                }
            }
        }
        Ok(())
    }
}

fn key_of_event(kind: &EventKind) -> EntryKey {
    match kind {
        EventKind::Message(message) => EntryKey::Message(message.conversation, message.cseq),
        EventKind::Read { conversation, user, upto } => EntryKey::Read(*conversation, user.clone(), *upto),
        EventKind::Delivered { conversation, user, upto } => EntryKey::Delivered(*conversation, user.clone(), *upto),
        EventKind::Conversation(conversation) => EntryKey::Conversation(conversation.id),
        EventKind::Member { conversation, user, change, .. } => EntryKey::Member(*conversation, user.clone(), *change),
        EventKind::Head { conversation, cseq, .. } | EventKind::InlineHead { conversation, cseq, .. } => {
            EntryKey::Head(*conversation, *cseq)
        }
        EventKind::Edited { conversation, cseq, .. }
        | EventKind::Deleted { conversation, cseq, .. }
        | EventKind::Reacted { conversation, cseq, .. }
        | EventKind::Hidden { conversation, cseq } => EntryKey::Amended(*conversation, *cseq),
        EventKind::Blocked { user, on } => EntryKey::Blocked(user.clone(), *on),
        EventKind::Arranged { conversation, mute_until, archived, .. } => {
            EntryKey::Arranged(*conversation, *mute_until, *archived)
        }
        EventKind::Annotated { .. } | EventKind::Unknown => EntryKey::Unknown,
        EventKind::State(conversation) => EntryKey::State(conversation.id),
        EventKind::Timer { conversation, ts, .. } => EntryKey::Timer(*conversation, *ts),
        EventKind::Shown { to } => EntryKey::Shown(*to),
        EventKind::Notice(notice) => EntryKey::Notice(notice.clone()),
    }
}

fn key_of_entry(kind: &MailboxKind) -> EntryKey {
    match kind {
        MailboxKind::Message { conversation, message } => EntryKey::Message(*conversation, message.cseq),
        MailboxKind::Read { conversation, user, upto } => EntryKey::Read(*conversation, user.clone(), *upto),
        MailboxKind::Delivered { conversation, user, upto } => EntryKey::Delivered(*conversation, user.clone(), *upto),
        MailboxKind::Conversation { conversation, .. } | MailboxKind::Group { conversation, .. } => {
            EntryKey::Conversation(*conversation)
        }
        MailboxKind::Member { conversation, user, change, .. } => {
            EntryKey::Member(*conversation, user.clone(), *change)
        }
        MailboxKind::Head { conversation, cseq, .. } => EntryKey::Head(*conversation, *cseq),
        MailboxKind::Amended { conversation, cseq, .. } | MailboxKind::Hidden { conversation, cseq } => {
            EntryKey::Amended(*conversation, *cseq)
        }
        MailboxKind::Blocked { user, on } => EntryKey::Blocked(user.clone(), *on),
        MailboxKind::Arranged { conversation, mute_until, archived } => {
            EntryKey::Arranged(*conversation, *mute_until, *archived)
        }
        MailboxKind::Timer { conversation, ts, .. } => EntryKey::Timer(*conversation, *ts),
        MailboxKind::AudienceChanged { to } => EntryKey::Shown(*to),
        MailboxKind::Notice(notice) => EntryKey::Notice(notice.clone()),
        MailboxKind::WithData { group, .. } => key_of_entry(group),
        MailboxKind::Summary { summary, is_new: true } => EntryKey::Conversation(summary.id),
        MailboxKind::Summary { summary, is_new: false } => EntryKey::State(summary.id),
        MailboxKind::Marked { conversation, own } => EntryKey::Arranged(*conversation, own.mute_until, own.archived),
        MailboxKind::GroupDeleted { .. } | MailboxKind::WithDetails { .. } => unreachable!("a mailbox never stores it"),
    }
}
