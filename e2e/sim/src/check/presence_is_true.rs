//! Checks that no recently connected user is reported offline, and that every watcher knows who is online once the
//! cluster is idle.
//!
//! A home cell reports a user offline at least 30 s after the user's last connection. Messages to the user and to the
//! watcher may both be delayed. That leaves a period in which the user must not have received anything from the home
//! cell.
//!
//! A user always appears offline to watchers who may not see the user's presence.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cell_protocol::{Answer, Command, PresenceView};
use cell_types::{Audience, UserId};

use super::register::{Register, Response};
use super::{Check, ClientInfo, Observation, Truth, Violation, name};
use crate::reached::{Reached, reach};
use crate::trace;

/// From this long until [`SILENT_TO`] before a user is reported offline, the user must have received nothing from the
/// home cell.
const SILENT_FROM: Duration = Duration::from_secs(17);
const SILENT_TO: Duration = Duration::from_secs(13);

/// A user who has been connected for this long must be reported online.
const KNOWN_WITHIN: Duration = Duration::from_secs(2);

/// The interval at which frequent presence changes are batched (`docs/reference/protocol.md`, `watch`).
const UPDATE_INTERVAL: Duration = Duration::from_secs(5);

/// A visibility setting or block of this age must be in effect everywhere.
const SETTING_APPLIES_WITHIN: Duration = Duration::from_secs(10);

/// An open connection.
struct Connection {
    user: UserId,
    /// When the session became live.
    live: Option<Duration>,
    /// The last reported presence of each watched user. `None` if the connection watches no user.
    reported: Option<BTreeMap<UserId, bool>>,
    /// When the connection last received a presence update.
    updated_at: Option<Duration>,
}

impl Connection {
    /// The deadline for reporting a user who connected at `online_at`. A recent update may delay the next batch.
    fn deadline(&self, online_at: Duration) -> Duration {
        let held_until = self
            .updated_at
            .filter(|updated_at| *updated_at < online_at + KNOWN_WITHIN)
            .map(|updated_at| updated_at + UPDATE_INTERVAL);
        online_at.max(held_until.unwrap_or_default()) + KNOWN_WITHIN
    }
}

#[derive(Default)]
pub(super) struct PresenceIsTrue {
    connections: BTreeMap<u64, Connection>,
    /// The recent times at which each user received something from the home cell.
    activity: BTreeMap<UserId, VecDeque<Duration>>,
    /// Who may see each user's presence.
    audience: BTreeMap<UserId, Register<Audience>>,
    /// Whether the first user blocks the second.
    blocks: BTreeMap<(UserId, UserId), Register<bool>>,
}

/// The presence that a watcher may be shown for a connected user.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Visibility {
    Online,
    Away,
    Either,
}

impl PresenceIsTrue {
    fn record_command(&mut self, client: &ClientInfo, command: &Command, response: Response<'_>, now: Duration) {
        match command {
            Command::ShowPresence { to, .. } => {
                self.audience.entry(client.user.clone()).or_default().record(*to, response, now);
            }
            Command::Block { user, on, .. } => {
                self.blocks.entry((client.user.clone(), user.clone())).or_default().record(*on, response, now);
            }
            _ => {}
        }
    }

    /// The presence of `of` that `by` may be shown at any moment within `times`.
    fn visibility(&self, of: &UserId, by: &UserId, times: (Duration, Duration)) -> Visibility {
        let audience =
            |to| self.audience.get(of).map_or(to == Audience::Everybody, |audience| audience.may_be(&to, times));
        let pair = (of.clone(), by.clone());
        let blocks = |on: bool| self.blocks.get(&pair).map_or(!on, |blocks| blocks.may_be(&on, times));
        // This checker does not track contacts, so `Contacts` allows both outcomes.
        let may_see = of == by || (blocks(false) && (audience(Audience::Everybody) || audience(Audience::Contacts)));
        let may_not = of != by && (blocks(true) || audience(Audience::Nobody) || audience(Audience::Contacts));
        match (may_see, may_not) {
            (true, false) => Visibility::Online,
            (false, true) => Visibility::Away,
            _ => Visibility::Either,
        }
    }

    fn record_activity(&mut self, user: &UserId, now: Duration) {
        let activity = self.activity.entry(user.clone()).or_default();
        while activity.front().is_some_and(|at| *at + SILENT_FROM < now) {
            activity.pop_front();
        }
        if activity.back() != Some(&now) {
            activity.push_back(now);
        }
    }

    fn check_report(&mut self, client: &ClientInfo, users: &[PresenceView], now: Duration) -> Result<(), Violation> {
        if let Some(connection) = self.connections.get_mut(&client.connection) {
            let reported = users.iter().map(|view| (view.user.clone(), view.online));
            connection.reported.get_or_insert_default().extend(reported);
        }
        for view in users {
            if !view.online {
                // A home cell may learn of an unblock late.
                if self.visibility(&view.user, &client.user, (Duration::ZERO, now)) != Visibility::Online {
                    reach(Reached::PresenceHidden);
                    continue;
                }
                reach(Reached::OfflineReported);
                let mut activity = self.activity.get(&view.user).into_iter().flatten();
                let was_active =
                    |at: &&Duration| (now.saturating_sub(SILENT_FROM)..now.saturating_sub(SILENT_TO)).contains(*at);
                if let Some(at) = activity.find(was_active) {
                    let (user, other) = (name(&client.user), name(&view.user));
                    return Err(format!("{user} is told that {other} went, who was there at {at:?}"));
                }
            }
        }
        Ok(())
    }
}

impl Check for PresenceIsTrue {
    fn name(&self) -> &'static str {
        "presence is true"
    }

    fn on_client(&mut self, client: &ClientInfo, observation: Observation<'_>, now: Duration) -> Result<(), Violation> {
        match observation {
            Observation::Welcome(_) => {
                let connection = Connection { user: client.user.clone(), live: None, reported: None, updated_at: None };
                self.connections.insert(client.connection, connection);
            }
            Observation::Closed { .. } => drop(self.connections.remove(&client.connection)),
            Observation::Live => {
                self.record_activity(&client.user, now);
                if let Some(connection) = self.connections.get_mut(&client.connection) {
                    connection.live = Some(now);
                }
            }
            Observation::Event(_) => self.record_activity(&client.user, now),
            Observation::Request { command } => self.record_command(client, command, None, now),
            Observation::Response {
                command: command @ (Command::Block { .. } | Command::ShowPresence { .. }),
                sent_at,
                answer,
            } => {
                self.record_command(client, command, Some((sent_at, answer)), now);
            }
            Observation::Presence(users) => {
                trace::log(|| {
                    let updates: Vec<_> = users.iter().map(|view| (name(&view.user), view.online)).collect();
                    format!(
                        "{} is told who is online, on connection {}: {updates:?}",
                        name(&client.user),
                        client.connection
                    )
                });
                if let Some(connection) = self.connections.get_mut(&client.connection) {
                    connection.updated_at = Some(now);
                }
                return self.check_report(client, users, now);
            }
            Observation::Response { answer: Ok(Answer::Presence { users }), .. } => {
                return self.check_report(client, users, now);
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self, _: &Truth) -> Result<(), Violation> {
        for watcher in self.connections.values() {
            let Some(reported) = &watcher.reported else { continue };
            let is_online = |other: &&Connection| other.live.is_some_and(|live| watcher.deadline(live) < trace::now());
            for other in self.connections.values().filter(is_online) {
                let (reported, now) = (reported.get(&other.user), trace::now());
                let visibility =
                    self.visibility(&other.user, &watcher.user, (now.saturating_sub(SETTING_APPLIES_WITHIN), now));
                let (watcher, user) = (name(&watcher.user), name(&other.user));
                match visibility {
                    Visibility::Online if reported != Some(&true) => {
                        return Err(format!("{watcher} does not know that {user} is online: {reported:?}"));
                    }
                    Visibility::Away if reported == Some(&true) => {
                        return Err(format!("{watcher} is told that {user} is online, and may not know"));
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    fn after_departure(&mut self, departed: &UserId) -> Result<(), Violation> {
        let watchers =
            self.connections.values().filter_map(|watcher| Some((&watcher.user, watcher.reported.as_ref()?)));
        for (watcher, reported) in watchers {
            if reported.get(departed) != Some(&false) {
                return Err(format!("{} does not know that {} went: {reported:?}", name(watcher), name(departed)));
            }
        }
        Ok(())
    }
}
