//! Checks that a device receives pushes from its registration until it unregisters, whichever cell is its home, and
//! that no other device does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_protocol::{Answer, Command, Target};
use cell_types::{ConversationId, DeviceId, PushRegistration, Timestamp, UserId};

use super::register::Register;
use super::truth::Own;
use super::{Check, Seen, Truth, Violation, Who, name};
use crate::reached::{Reached, reach};
use crate::story;

/// How long a push may still arrive after unregistering. A started push is not cancelled, and the provider or a paused
/// replica can delay it.
const UNDER_WAY_MAX: Duration = Duration::from_secs(15);

#[derive(Default)]
pub(super) struct PushesGoOn {
    registered: BTreeMap<(UserId, DeviceId), Register<bool>>,
    /// The device that each push token belongs to.
    addresses: BTreeMap<Box<str>, (UserId, DeviceId)>,
    /// For each user with push, the conversations that were neither muted nor on a timer when the cluster became idle.
    wanted: BTreeMap<UserId, BTreeSet<ConversationId>>,
    /// The users who have since been sent a message in such a conversation, and those who received a push.
    written_to: BTreeSet<UserId>,
    told: BTreeSet<UserId>,
}

impl PushesGoOn {
    fn is_written_to(&mut self, user: &UserId, conversation: ConversationId) {
        if self.wanted.get(user).is_some_and(|wanted| wanted.contains(&conversation)) {
            self.written_to.insert(user.clone());
        }
    }
}

impl Check for PushesGoOn {
    fn name(&self) -> &'static str {
        "pushes go on"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        let (Seen::Asked { command } | Seen::Answered { command, .. }) = seen else { return Ok(()) };
        if let (
            Command::Send { to: Target::User(to), .. },
            Seen::Answered { answer: Ok(Answer::Sent { conversation, .. }), .. },
        ) = (command, seen)
        {
            self.is_written_to(to, *conversation);
        }
        let device = (who.user.clone(), who.device.clone());
        let wants_it = match command {
            Command::RegisterPush(registration) => {
                self.addresses.entry(registration.token.clone()).or_insert_with(|| device.clone());
                true
            }
            Command::UnregisterPush => false,
            _ => return Ok(()),
        };
        let register = self.registered.entry(device).or_default();
        match seen {
            Seen::Answered { asked, answer, .. } => register.answered(&wants_it, asked, answer, now),
            _ => register.asked(wants_it, now),
        }
        Ok(())
    }

    fn pushed(&mut self, to: &PushRegistration, now: Duration) -> Result<(), Violation> {
        reach(Reached::Pushed);
        let device = self.addresses.get(&to.token);
        self.told.extend(device.map(|(user, _)| user.clone()));
        let register = device.and_then(|device| self.registered.get(device));
        if !register.is_some_and(|register| register.may_be(&true, (now.saturating_sub(UNDER_WAY_MAX), now))) {
            return Err(format!("a push went to {}, which is nobody's who wants any: {device:?}", to.token));
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        let now = (story::now(), story::now());
        for ((user, device), register) in &self.registered {
            if !register.may_be(&false, now) && !truth.pushed.contains(user) {
                return Err(format!("{}'s {device} registered for push, and its home does not know", name(user)));
            }
        }
        self.told.clear();
        let is_wanted = |own: &Own| own.mute_until == Timestamp::default() && own.ttl.is_none();
        for user in &truth.pushed {
            let own = truth.own.get(user).into_iter().flatten();
            let wanted = own.filter(|(_, own)| is_wanted(own)).map(|(id, _)| *id).collect();
            self.wanted.insert(user.clone(), wanted);
        }
        Ok(())
    }

    fn farewell(&mut self, gone: &UserId) -> Result<(), Violation> {
        if self.written_to.contains(gone) && !self.told.contains(gone) {
            return Err(format!("{} went, was written to, and no device was told by push", name(gone)));
        }
        Ok(())
    }
}
