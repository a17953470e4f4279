//! Checks that a setting applies from its acknowledgement until it is changed: a blocked user cannot write to the
//! blocker, a conversation stays muted or archived, and the latest message timer is in effect.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Answer, Command, ErrorCode, Target};
use cell_types::{ConversationId, ConversationKind, Timestamp, Ttl, UserId};

use super::register::{Answered, Register};
use super::{Check, Seen, Truth, Violation, Who, name};
use crate::story;

#[derive(Default)]
pub(super) struct DecisionsHold {
    /// Whether the first user blocks the second.
    blocks: BTreeMap<(UserId, UserId), Register<bool>>,
    muted: BTreeMap<(UserId, ConversationId), Register<Timestamp>>,
    archived: BTreeMap<(UserId, ConversationId), Register<bool>>,
    timers: BTreeMap<ConversationId, Register<Option<Ttl>>>,
}

impl DecisionsHold {
    /// Records the settings that a command writes.
    fn decides(&mut self, who: &Who, command: &Command, answered: Answered<'_>, now: Duration) {
        match command {
            Command::Block { user, on } => {
                self.blocks.entry((who.user.clone(), user.clone())).or_default().told(*on, answered, now);
            }
            Command::Arrange { conversation: Ok(id), mute_until, archived } => {
                let place = (who.user.clone(), *id);
                if let Some(until) = mute_until {
                    self.muted.entry(place.clone()).or_default().told(*until, answered, now);
                }
                if let Some(archived) = archived {
                    self.archived.entry(place).or_default().told(*archived, answered, now);
                }
            }
            Command::SetTimer { conversation: Ok(id), ttl } => {
                self.timers.entry(*id).or_default().told(*ttl, answered, now);
            }
            _ => {}
        }
    }

    fn is_blocked(&self, by: &UserId, user: &UserId, when: (Duration, Duration)) -> (bool, bool) {
        let Some(register) = self.blocks.get(&(by.clone(), user.clone())) else { return (false, true) };
        (register.may_be(&true, when), register.may_be(&false, when))
    }
}

impl Check for DecisionsHold {
    fn name(&self) -> &'static str {
        "decisions hold"
    }

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        match seen {
            Seen::Asked { command } => self.decides(who, command, None, now),
            Seen::Answered { command: Command::Send { to: Target::User(other), mid, .. }, asked, answer } => {
                let (may_be, may_not_be) = self.is_blocked(other, &who.user, (asked, now));
                let (user, other) = (name(&who.user), name(other));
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
            Seen::Answered { command, asked, answer } => self.decides(who, command, Some((asked, answer)), now),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, truth: &Truth) -> Result<(), Violation> {
        let now = (story::now(), story::now());
        for (user, own) in &truth.own {
            // Groups are skipped, because the commands of a user who was temporarily not a member may have been
            // rejected.
            for (id, own) in own.iter().filter(|(id, _)| id.kind() == ConversationKind::Direct) {
                let place = (user.clone(), *id);
                let with = truth.conversations.get(id).into_iter().flat_map(|known| &known.members);
                let with = with.into_iter().find(|member| *member != user).cloned();
                let blocks = with.and_then(|with| self.blocks.get(&(user.clone(), with)));
                let is_so = blocks.is_none_or(|register| register.may_be(&own.blocked, now))
                    && self.muted.get(&place).is_none_or(|register| register.may_be(&own.mute_until, now))
                    && self.archived.get(&place).is_none_or(|register| register.may_be(&own.archived, now))
                    && self.timers.get(id).is_none_or(|register| register.may_be(&own.ttl, now));
                if !is_so {
                    return Err(format!("{} decided otherwise in {id}, where it is {own:?} now", name(user)));
                }
            }
        }
        Ok(())
    }
}
