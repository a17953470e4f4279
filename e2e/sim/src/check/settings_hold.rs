//! Checks that a setting applies from its acknowledgement until it is changed: a blocked user cannot write to the
//! blocker, a conversation stays muted or archived, and the latest message timer is in effect.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command, ErrorCode, Target};
use cell_types::{ConversationId, ConversationKind, Timestamp, Ttl, UserId};

use super::register::{Register, Response};
use super::{Check, ClientInfo, Observation, Truth, Violation, name};
use crate::trace;

#[derive(Default)]
pub(super) struct SettingsHold {
    /// Whether the first user blocks the second.
    blocks: BTreeMap<(UserId, UserId), Register<bool>>,
    muted: BTreeMap<(UserId, ConversationId), Register<Timestamp>>,
    archived: BTreeMap<(UserId, ConversationId), Register<bool>>,
    timers: BTreeMap<ConversationId, Register<Option<Ttl>>>,
}

impl SettingsHold {
    /// Records the settings that a command writes.
    fn record_command(&mut self, client: &ClientInfo, command: &Command, response: Response<'_>, now: Duration) {
        match command {
            Command::Block { user, on, .. } => {
                self.blocks.entry((client.user.clone(), user.clone())).or_default().record(*on, response, now);
            }
            Command::Arrange { conversation: Ok(id), mute_until, archived, .. } => {
                let key = (client.user.clone(), *id);
                if let Some(until) = mute_until {
                    self.muted.entry(key.clone()).or_default().record(*until, response, now);
                }
                if let Some(archived) = archived {
                    self.archived.entry(key).or_default().record(*archived, response, now);
                }
            }
            Command::SetTimer { conversation: Ok(id), ttl, .. } => {
                self.timers.entry(*id).or_default().record(*ttl, response, now);
            }
            _ => {}
        }
    }

    fn is_blocked(&self, by: &UserId, user: &UserId, when: (Duration, Duration)) -> (bool, bool) {
        let Some(register) = self.blocks.get(&(by.clone(), user.clone())) else { return (false, true) };
        (register.may_be(&true, when), register.may_be(&false, when))
    }
}

impl Check for SettingsHold {
    fn name(&self) -> &'static str {
        "decisions hold"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Request { command } => self.record_command(client, command, None, now),
            Observation::Response { command: Command::Send { to: Target::User(other), mid, .. }, sent_at, answer } => {
                let (may_be, may_not_be) = self.is_blocked(other, &client.user, (sent_at, now));
                let (user, other) = (name(&client.user), name(other));
                match answer {
                    Ok(Answer::Sent { again: false, .. }) if !may_not_be => {
                        return Err(format!("{user}'s {mid} was taken, and {other} blocks {user}"));
                    }
                    Err(error) if error.code == ErrorCode::Blocked && !may_be => {
                        return Err(format!("{user}'s {mid} was refused, and {other} does not block {user}"));
                    }
                    _ => {}
                }
            }
            Observation::Response { command, sent_at, answer } => {
                self.record_command(client, command, Some((sent_at, answer)), now)
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, truth: &Truth) -> Result<(), Violation> {
        let now = (trace::now(), trace::now());
        for (user, settings) in &truth.settings {
            // Groups are skipped, because the commands of a user who was temporarily not a member may have been
            // rejected.
            for (id, settings) in settings.iter().filter(|(id, _)| id.kind() == ConversationKind::Direct) {
                let key = (user.clone(), *id);
                let peer = truth.conversations.get(id).into_iter().flat_map(|known| &known.members);
                let peer = peer.into_iter().find(|member| *member != user).cloned();
                let blocks = peer.and_then(|peer| self.blocks.get(&(user.clone(), peer)));
                let matches = blocks.is_none_or(|register| register.may_be(&settings.blocked, now))
                    && self.muted.get(&key).is_none_or(|register| register.may_be(&settings.mute_until, now))
                    && self.archived.get(&key).is_none_or(|register| register.may_be(&settings.archived, now))
                    && self.timers.get(id).is_none_or(|register| register.may_be(&settings.ttl, now));
                if !matches {
                    return Err(format!("{} decided otherwise in {id}, where it is {settings:?} now", name(user)));
                }
            }
        }
        Ok(())
    }
}
