//! Checks that user settings and message timers are the same on each of a user's devices and in the home cell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_core::stored::MailboxKind;
use cell_protocol::{Conversation, Event, EventKind, OwnView};
use cell_types::{ConversationId, DeviceId, UserId};

use super::truth::Own;
use super::{Check, Seen, Truth, Violation, Who, name};

type Device = (UserId, DeviceId);

#[derive(Default)]
pub(super) struct DecisionsArrive {
    /// The settings that each device shows for each conversation. Connected devices must be up to date at the end.
    devices: BTreeMap<Device, BTreeMap<ConversationId, Own>>,
    connected: BTreeMap<u64, Device>,
}

fn own(view: &Conversation) -> Own {
    let OwnView { blocked, mute_until, archived } = view.own;
    Own { blocked, mute_until, archived, ttl: view.ttl }
}

fn hear(user: &UserId, shown: &mut BTreeMap<ConversationId, Own>, event: &Event) {
    match &event.kind {
        EventKind::Conversation(view) => drop(shown.insert(view.id, own(view))),
        EventKind::Blocked { user: other, on } => {
            if let Some(shown) = shown.get_mut(&ConversationId::direct(user, other)) {
                shown.blocked = *on;
            }
        }
        EventKind::Arranged { conversation, mute_until, archived } => {
            if let Some(shown) = shown.get_mut(conversation) {
                (shown.mute_until, shown.archived) = (*mute_until, *archived);
            }
        }
        EventKind::Timer { conversation, ttl, .. } => {
            if let Some(shown) = shown.get_mut(conversation) {
                shown.ttl = *ttl;
            }
        }
        _ => {}
    }
}

impl Check for DecisionsArrive {
    fn name(&self) -> &'static str {
        "decisions arrive"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, _: Duration) -> Result<(), Violation> {
        let device = (who.user.clone(), who.device.clone());
        match seen {
            Seen::Welcome(_) => drop(self.connected.insert(who.connection, device)),
            Seen::Closed { .. } => drop(self.connected.remove(&who.connection)),
            Seen::Snapshot(snapshot) => {
                let shown = snapshot.conversations.iter().map(|view| (view.id, own(view)));
                self.devices.insert(device, shown.collect());
            }
            Seen::Event(event) => hear(&who.user, self.devices.entry(device).or_default(), event),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        let big = told_by_heads(truth);
        for device @ (user, id) in self.connected.values().collect::<BTreeSet<_>>() {
            let Some(held) = truth.own.get(user) else { continue };
            for (conversation, shown) in self.devices.get(device).into_iter().flatten() {
                let Some(held) = held.get(conversation) else { continue };
                // A large group sends no event for a timer change.
                let shown = if big.contains(conversation) { &Own { ttl: held.ttl, ..*shown } } else { shown };
                if shown != held {
                    let user = name(user);
                    return Err(format!("{user}'s {id} shows {shown:?} in {conversation}, and it is {held:?}"));
                }
            }
        }
        Ok(())
    }
}

/// The large groups, whose members receive `head` entries instead of every event.
fn told_by_heads(truth: &Truth) -> BTreeSet<ConversationId> {
    let entries = truth.mailboxes.values().flat_map(|mailbox| &mailbox.entries);
    let head =
        |kind: &MailboxKind| if let MailboxKind::Head { conversation, .. } = kind { Some(*conversation) } else { None };
    entries.filter_map(|(_, entry)| head(&entry.kind)).collect()
}
