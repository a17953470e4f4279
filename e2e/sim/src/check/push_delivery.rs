//! Checks that a device receives pushes from its registration until it unregisters, whichever cell is its home, and
//! that no other device does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_protocol::{Answer, Command, Target};
use cell_types::{ConversationId, DeviceId, PushRegistration, Timestamp, UserId};

use super::register::Register;
use super::truth::MemberSettings;
use super::{Check, ClientInfo, Observation, Truth, Violation, name};
use crate::reached::{Reached, reach};
use crate::trace;

/// How long a push may still arrive after unregistering. A started push is not cancelled, and the provider or a paused
/// replica can delay it.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct PushDelivery {
    registered: BTreeMap<(UserId, DeviceId), Register<bool>>,
    /// The device that each push token belongs to.
    tokens: BTreeMap<Box<str>, (UserId, DeviceId)>,
    /// For each user with push, the conversations that were neither muted nor on a timer when the cluster became idle.
    wanted: BTreeMap<UserId, BTreeSet<ConversationId>>,
    /// The users who have since been sent a message in such a conversation, and those who received a push.
    written_to: BTreeSet<UserId>,
    notified: BTreeSet<UserId>,
}

impl PushDelivery {
    fn record_send(&mut self, user: &UserId, conversation: ConversationId) {
        if self.wanted.get(user).is_some_and(|wanted| wanted.contains(&conversation)) {
            self.written_to.insert(user.clone());
        }
    }
}

impl Check for PushDelivery {
    fn name(&self) -> &'static str {
        "pushes go on"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        let (Observation::Request { command } | Observation::Response { command, .. }) = observation else {
            return Ok(());
        };
        if let (
            Command::Send { to: Target::User(to), .. },
            Observation::Response { answer: Ok(Answer::Sent { conversation, .. }), .. },
        ) = (command, observation)
        {
            self.record_send(to, *conversation);
        }
        let device = (client.user.clone(), client.device.clone());
        let is_registered = match command {
            Command::RegisterPush(registration) => {
                self.tokens.entry(registration.token.clone()).or_insert_with(|| device.clone());
                true
            }
            Command::UnregisterPush => false,
            _ => return Ok(()),
        };
        let register = self.registered.entry(device).or_default();
        match observation {
            Observation::Response { sent_at, answer, .. } => register.on_response(&is_registered, sent_at, answer, now),
            _ => register.on_request(is_registered, now),
        }
        Ok(())
    }

    fn on_push(&mut self, to: &PushRegistration, now: Duration) -> Result<(), Violation> {
        reach(Reached::Pushed);
        let device = self.tokens.get(&to.token);
        self.notified.extend(device.map(|(user, _)| user.clone()));
        let register = device.and_then(|device| self.registered.get(device));
        if !register.is_some_and(|register| register.may_be(&true, (now.saturating_sub(IN_FLIGHT_MAX), now))) {
            return Err(format!("a push went to {}, which is nobody's who wants any: {device:?}", to.token));
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let now = (trace::now(), trace::now());
        for ((user, device), register) in &self.registered {
            if !register.may_be(&false, now) && !truth.pushed.contains(user) {
                return Err(format!("{}'s {device} registered for push, and its home does not know", name(user)));
            }
        }
        self.notified.clear();
        let is_wanted =
            |settings: &MemberSettings| settings.mute_until == Timestamp::default() && settings.ttl.is_none();
        for user in &truth.pushed {
            let settings = truth.settings.get(user).into_iter().flatten();
            let wanted = settings.filter(|(_, settings)| is_wanted(settings)).map(|(id, _)| *id).collect();
            self.wanted.insert(user.clone(), wanted);
        }
        Ok(())
    }

    fn after_departure(&mut self, departed: &UserId) -> Result<(), Violation> {
        if self.written_to.contains(departed) && !self.notified.contains(departed) {
            return Err(format!("{} went, was written to, and no device was told by push", name(departed)));
        }
        Ok(())
    }
}
