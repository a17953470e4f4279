//! Checks that a device receives each mailbox entry exactly once across any reconnects, and has the whole mailbox at
//! the end. No message appears in two entries.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_core::stored::MailboxKind;
use cell_protocol::{Event, EventKind};
use cell_types::{Audience, ConversationId, Cseq, DeviceId, MemberChange, Notice, Timestamp, Useq, UserId};

use super::{Check, Seen, Truth, Violation, Who, name};

/// The immutable part of an event.
#[derive(Debug, Clone, PartialEq, Eq)]
enum What {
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
}

impl What {
    /// Entries from before a group became large read as a `Head` for as long as the user is a member.
    fn is(&self, other: &Self) -> bool {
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
struct Place {
    user: UserId,
    device: DeviceId,
    /// The last entry received, or the initial cursor. After a fresh start, it is `None` until the snapshot arrives.
    at: Option<Useq>,
}

#[derive(Default)]
pub(super) struct SeenOnce {
    /// The positions of the open connections.
    places: BTreeMap<u64, Place>,
    entries: BTreeMap<(UserId, Useq), What>,
    /// The entry that delivered each message. The mailbox history may have missed the first of two duplicates.
    messages: BTreeMap<(UserId, ConversationId, Cseq), Useq>,
    /// The cursor of each connection's `hello`.
    resumes: BTreeMap<u64, Useq>,
    /// Entries that a device did not receive because a later event covered them.
    skipped: BTreeSet<(UserId, u64)>,
}

impl SeenOnce {
    fn event(&mut self, who: &Who, event: &Event) -> Result<(), Violation> {
        let (user, useq) = (name(&who.user), event.useq);
        let at = self.places.get_mut(&who.connection).and_then(|place| place.at.as_mut());
        let Some(at) = at else { return Err(format!("{user} got entry {useq} before a place to begin from")) };
        if at.get() + event.covers != useq.get() {
            return Err(format!(
                "{user}'s {} had entry {at} and got {useq} next (covers {})",
                who.device, event.covers
            ));
        }
        self.skipped.extend((at.get() + 1..useq.get()).map(|skipped| (who.user.clone(), skipped)));
        *at = useq;
        let what = what(&event.kind);
        let first = self.entries.entry((who.user.clone(), useq)).or_insert_with(|| what.clone());
        if !first.is(&what) {
            return Err(format!("{user}'s entry {useq} was {first:?} and is {what:?}"));
        }
        if let What::Message(conversation, cseq) = what
            && let Some(other) = self.messages.insert((who.user.clone(), conversation, cseq), useq)
            && other != useq
        {
            return Err(format!("{user}'s entries {other} and {useq} are both {what:?}"));
        }
        Ok(())
    }
}

impl Check for SeenOnce {
    fn name(&self) -> &'static str {
        "seen once"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, _: Duration) -> Result<(), Violation> {
        let mut begin = |at| {
            let place = Place { user: who.user.clone(), device: who.device.clone(), at };
            self.places.insert(who.connection, place);
        };
        match seen {
            Seen::Hello { resume: Some(resume) } => {
                self.resumes.insert(who.connection, resume.useq);
            }
            Seen::Welcome(welcome) if welcome.fresh.is_none() => {
                begin(self.resumes.remove(&who.connection));
            }
            Seen::Welcome(_) => begin(None),
            Seen::Snapshot(snapshot) => begin(Some(snapshot.at)),
            Seen::Event(event) => return self.event(who, event),
            Seen::Closed { .. } => drop(self.places.remove(&who.connection)),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        for Place { user, device, at } in self.places.values() {
            let mailbox = truth.mailboxes.get(user).ok_or_else(|| format!("{} has no mailbox", name(user)))?;
            if *at != Some(mailbox.head()) {
                let head = mailbox.head();
                return Err(format!("{}'s {device} ends at {at:?}, the mailbox at {head}", name(user)));
            }
        }
        for (user, mailbox) in &truth.mailboxes {
            let mut later_heads = BTreeSet::new();
            for (useq, entry) in mailbox.entries.iter().rev() {
                let held = held(&entry.kind);
                let is_replaced = matches!(&held, What::Head(of, _) | What::Message(of, _) | What::Amended(of, _) if later_heads.contains(of));
                if !is_replaced && self.skipped.contains(&(user.clone(), useq.get())) {
                    return Err(format!("{}'s entry {useq} was skipped, and no head replaces {held:?}", name(user)));
                }
                if let What::Head(group, _) = held {
                    later_heads.insert(group);
                }
                if let Some(shown) = self.entries.get(&(user.clone(), *useq)).filter(|shown| !shown.is(&held)) {
                    return Err(format!("{}'s entry {useq} was shown as {shown:?} and is {held:?}", name(user)));
                }
            }
        }
        Ok(())
    }
}

fn what(kind: &EventKind) -> What {
    match kind {
        EventKind::Message(message) => What::Message(message.conversation, message.cseq),
        EventKind::Read { conversation, user, upto } => What::Read(*conversation, user.clone(), *upto),
        EventKind::Delivered { conversation, user, upto } => What::Delivered(*conversation, user.clone(), *upto),
        EventKind::Conversation(conversation) => What::Conversation(conversation.id),
        EventKind::Member { conversation, user, change, .. } => What::Member(*conversation, user.clone(), *change),
        EventKind::Head { conversation, cseq, .. } | EventKind::InlineHead { conversation, cseq, .. } => {
            What::Head(*conversation, *cseq)
        }
        EventKind::Edited { conversation, cseq, .. }
        | EventKind::Deleted { conversation, cseq, .. }
        | EventKind::Reacted { conversation, cseq, .. }
        | EventKind::Hidden { conversation, cseq } => What::Amended(*conversation, *cseq),
        EventKind::Blocked { user, on } => What::Blocked(user.clone(), *on),
        EventKind::Arranged { conversation, mute_until, archived } => {
            What::Arranged(*conversation, *mute_until, *archived)
        }
        EventKind::Unknown => What::Unknown,
        EventKind::Timer { conversation, ts, .. } => What::Timer(*conversation, *ts),
        EventKind::Shown { to } => What::Shown(*to),
        EventKind::Notice(notice) => What::Notice(notice.clone()),
    }
}

fn held(kind: &MailboxKind) -> What {
    match kind {
        MailboxKind::Message { conversation, message } => What::Message(*conversation, message.cseq),
        MailboxKind::Read { conversation, user, upto } => What::Read(*conversation, user.clone(), *upto),
        MailboxKind::Delivered { conversation, user, upto } => What::Delivered(*conversation, user.clone(), *upto),
        MailboxKind::Conversation { conversation, .. } | MailboxKind::Group { conversation, .. } => {
            What::Conversation(*conversation)
        }
        MailboxKind::Member { conversation, user, change, .. } => What::Member(*conversation, user.clone(), *change),
        MailboxKind::Head { conversation, cseq, .. } => What::Head(*conversation, *cseq),
        MailboxKind::Amended { conversation, cseq, .. } | MailboxKind::Hidden { conversation, cseq } => {
            What::Amended(*conversation, *cseq)
        }
        MailboxKind::Blocked { user, on } => What::Blocked(user.clone(), *on),
        MailboxKind::Arranged { conversation, mute_until, archived } => {
            What::Arranged(*conversation, *mute_until, *archived)
        }
        MailboxKind::Timer { conversation, ts, .. } => What::Timer(*conversation, *ts),
        MailboxKind::Shown { to } => What::Shown(*to),
        MailboxKind::Notice(notice) => What::Notice(notice.clone()),
        MailboxKind::WithData { group, .. } => held(group),
        MailboxKind::GroupDeleted { .. } => unreachable!("a mailbox never stores it"),
    }
}
