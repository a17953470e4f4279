//! Checks that user settings and message timers are the same on each of a user's devices and in the home cell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_core::mailboxes::MailboxKind;
use cell_protocol::{Conversation, Event, EventKind, OwnView};
use cell_types::{ConversationId, DeviceId, UserId};

use super::truth::MemberSettings;
use super::{Check, ClientInfo, Observation, Truth, Violation, name};

type Device = (UserId, DeviceId);

#[derive(Default)]
pub(super) struct SettingsArrive {
    /// The settings that each device shows for each conversation. Connected devices must be up to date at the end.
    devices: BTreeMap<Device, BTreeMap<ConversationId, MemberSettings>>,
    connected: BTreeMap<u64, Device>,
}

fn settings_of(view: &Conversation) -> MemberSettings {
    let OwnView { blocked, mute_until, archived } = view.own;
    MemberSettings { blocked, mute_until, archived, ttl: view.ttl }
}

fn apply_event(user: &UserId, shown: &mut BTreeMap<ConversationId, MemberSettings>, event: &Event) {
    match &event.kind {
        EventKind::Conversation(view) => drop(shown.insert(view.id, settings_of(view))),
        EventKind::Blocked { user: other, on } => {
            if let Some(shown) = shown.get_mut(&ConversationId::direct(user, other)) {
                shown.blocked = *on;
            }
        }
        EventKind::Arranged { conversation, mute_until, archived, .. } => {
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

impl Check for SettingsArrive {
    fn name(&self) -> &'static str {
        "decisions arrive"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        let device = (client.user.clone(), client.device.clone());
        match observation {
            Observation::Welcome(_) => drop(self.connected.insert(client.connection, device)),
            Observation::Closed { .. } => drop(self.connected.remove(&client.connection)),
            Observation::Snapshot(snapshot) => {
                let shown = snapshot.conversations.iter().map(|view| (view.id, settings_of(view)));
                self.devices.insert(device, shown.collect());
            }
            Observation::Event(event) => apply_event(&client.user, self.devices.entry(device).or_default(), event),
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let large = large_groups(truth);
        for device @ (user, id) in self.connected.values().collect::<BTreeSet<_>>() {
            let Some(stored) = truth.settings.get(user) else { continue };
            for (conversation, shown) in self.devices.get(device).into_iter().flatten() {
                let Some(stored) = stored.get(conversation) else { continue };
                // A large group sends no event for a timer change.
                let shown =
                    if large.contains(conversation) { &MemberSettings { ttl: stored.ttl, ..*shown } } else { shown };
                if shown != stored {
                    let user = name(user);
                    return Err(format!("{user}'s {id} shows {shown:?} in {conversation}, and it is {stored:?}"));
                }
            }
        }
        Ok(())
    }
}

/// The large groups, whose members receive `head` entries instead of every event.
fn large_groups(truth: &Truth) -> BTreeSet<ConversationId> {
    let entries = truth.mailboxes.values().flat_map(|mailbox| &mailbox.entries);
    let head =
        |kind: &MailboxKind| if let MailboxKind::Head { conversation, .. } = kind { Some(*conversation) } else { None };
    entries.filter_map(|(_, entry)| head(&entry.kind)).collect()
}
