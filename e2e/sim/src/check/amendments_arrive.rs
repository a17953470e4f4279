//! Checks that edits, deletions and reactions are never lost, and reach every device that shows the message. No replay
//! contains a deleted body.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_protocol::{Answer, Command, Event, EventKind, Message};
use cell_types::{ConversationId, ConversationKind, Cseq, DeviceId, Reaction, UserId};

use super::{Check, ClientInfo, Observation, Truth, Violation, name};

type MessageKey = (ConversationId, Cseq);

/// Identifies an app instance. Two instances with the same device ID each have their own cursor and their own view.
type App = (UserId, DeviceId, u32);

/// A message as a device shows it.
#[derive(Debug, Default, PartialEq, Eq)]
struct ShownMessage {
    rev: u32,
    is_deleted: bool,
    /// Whether this user has hidden the message. If so, the other fields are unknown.
    is_hidden: bool,
    reactions: BTreeSet<(UserId, Reaction)>,
}

#[derive(Default)]
pub(super) struct AmendmentsArrive {
    /// The direct messages that each device shows. Connected devices must be up to date at the end.
    devices: BTreeMap<App, BTreeMap<MessageKey, ShownMessage>>,
    connected: BTreeMap<u64, App>,
    /// The highest acknowledged revision of each message, and whether a deletion was acknowledged.
    acked: BTreeMap<MessageKey, (u32, bool)>,
}

impl ShownMessage {
    fn of(message: &Message) -> Self {
        let reactions = message.reactions.iter().cloned().collect();
        Self { rev: message.rev, is_deleted: message.deleted, is_hidden: message.hidden, reactions }
    }
}

fn apply_event(shown: &mut BTreeMap<MessageKey, ShownMessage>, event: &Event) {
    match &event.kind {
        EventKind::Message(message) => {
            shown.insert((message.conversation, message.cseq), ShownMessage::of(message));
        }
        EventKind::Edited { conversation, cseq, rev, .. } => {
            if let Some(message) = shown.get_mut(&(*conversation, *cseq)) {
                message.rev = message.rev.max(*rev);
            }
        }
        EventKind::Deleted { conversation, cseq, rev, .. } => {
            if let Some(message) = shown.get_mut(&(*conversation, *cseq)) {
                (message.rev, message.is_deleted) = (message.rev.max(*rev), true);
                message.reactions.clear();
            }
        }
        EventKind::Hidden { conversation, cseq } => {
            if let Some(message) = shown.get_mut(&(*conversation, *cseq)) {
                message.is_hidden = true;
            }
        }
        EventKind::Reacted { conversation, cseq, user, reaction, on } => {
            let Some(message) = shown.get_mut(&(*conversation, *cseq)).filter(|message| !message.is_deleted) else {
                return;
            };
            let of = (user.clone(), reaction.clone());
            if *on {
                message.reactions.insert(of)
            } else {
                message.reactions.remove(&of)
            };
        }
        _ => {}
    }
}

impl Check for AmendmentsArrive {
    fn name(&self) -> &'static str {
        "amendments arrive"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, _: Duration) -> Result<(), Violation> {
        let device = (client.user.clone(), client.device.clone(), client.app);
        match observation {
            Observation::Welcome(_) => drop(self.connected.insert(client.connection, device)),
            Observation::Closed { .. } => drop(self.connected.remove(&client.connection)),
            Observation::Snapshot(snapshot) => {
                let last = snapshot.conversations.iter().flat_map(|conversation| &conversation.last);
                let shown = last.map(|message| ((message.conversation, message.cseq), ShownMessage::of(message)));
                self.devices.insert(device, shown.collect());
            }
            Observation::Event(event) => apply_event(self.devices.entry(device).or_default(), event),
            Observation::Response { command, answer: Ok(Answer::Amended { rev }), .. } => {
                let (key, is_deleted) = match command {
                    Command::Edit { conversation: Ok(conversation), cseq, .. } => ((*conversation, *cseq), false),
                    Command::Delete { conversation: Ok(conversation), cseq } => ((*conversation, *cseq), true),
                    _ => return Ok(()),
                };
                let acked = self.acked.entry(key).or_default();
                *acked = (acked.0.max(*rev), acked.1 || is_deleted);
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let stored = |(conversation, cseq): &MessageKey| {
            let messages = &truth.conversations.get(conversation)?.messages;
            messages.get(usize::try_from(cseq.get()).ok()?.checked_sub(1)?)
        };
        for (key, (rev, is_deleted)) in &self.acked {
            if !stored(key).is_some_and(|stored| stored.revision >= *rev && (stored.body.is_none() || !is_deleted)) {
                let now = stored(key);
                return Err(format!("message {} was amended to revision {rev} and is {now:?} now", key.1));
            }
        }
        for (user, conversation, cseq) in &truth.bodies {
            // Each cell expires messages by its own clock.
            if stored(&(*conversation, *cseq)).is_some_and(|stored| stored.body.is_none() && stored.exp.is_none()) {
                return Err(format!("a replay shows {} the deleted message {cseq} of {conversation}", name(user)));
            }
        }
        let connected: BTreeSet<_> = self.connected.values().collect();
        for (device, shown) in self.devices.iter().filter(|(device, _)| connected.contains(device)) {
            // Large groups only announce that something changed, and former members receive nothing.
            for (key, shown) in shown.iter().filter(|(key, _)| key.0.kind() == ConversationKind::Direct) {
                let is_hidden = truth.hidden.contains(&(device.0.clone(), key.0, key.1));
                let now = stored(key).map(|stored| ShownMessage {
                    rev: stored.revision,
                    is_deleted: stored.body.is_none(),
                    is_hidden,
                    reactions: stored.reactions.iter().cloned().collect(),
                });
                // No event announces that a message has expired.
                let expires = stored(key).is_some_and(|stored| stored.exp.is_some());
                let matches = now.as_ref().is_some_and(|now| match (now.is_hidden || shown.is_hidden, expires) {
                    (true, _) => now.is_hidden && shown.is_hidden,
                    (false, true) => now.rev == shown.rev,
                    (false, false) => now == shown,
                });
                if !matches {
                    let (user, device) = (name(&device.0), &device.1);
                    return Err(format!("{user}'s {device} shows message {} as {shown:?}, and it is {now:?}", key.1));
                }
            }
        }
        Ok(())
    }
}
