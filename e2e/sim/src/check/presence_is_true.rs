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

use super::register::{Answered, Register};
use super::{Check, Seen, Truth, Violation, Who, name};
use crate::reached::{Reached, reach};
use crate::story;

/// From this long until [`SILENT_TO`] before a user is reported offline, the user must have received nothing from the
/// home cell.
const SILENT_FROM: Duration = Duration::from_secs(17);
const SILENT_TO: Duration = Duration::from_secs(13);

/// A user who has been connected for this long must be reported online.
const KNOWN_WITHIN: Duration = Duration::from_secs(2);

/// The interval at which frequent presence changes are batched (`docs/reference/protocol.md`, `watch`).
const NEWS_EVERY: Duration = Duration::from_secs(5);

/// A visibility setting or block of this age must be in effect everywhere.
const DECIDED_BEFORE: Duration = Duration::from_secs(10);

/// An open connection.
struct Connection {
    user: UserId,
    /// When the session became live.
    live: Option<Duration>,
    /// The last reported presence of each watched user. `None` if the connection watches no user.
    told: Option<BTreeMap<UserId, bool>>,
    /// When the connection last received a presence update.
    news: Option<Duration>,
}

impl Connection {
    /// The deadline for reporting a user who connected at `online_at`. A recent update may delay the next batch.
    fn must_know_at(&self, came: Duration) -> Duration {
        let held_until = self.news.filter(|news| *news < came + KNOWN_WITHIN).map(|news| news + NEWS_EVERY);
        came.max(held_until.unwrap_or_default()) + KNOWN_WITHIN
    }
}

#[derive(Default)]
pub(super) struct PresenceIsTrue {
    connections: BTreeMap<u64, Connection>,
    /// The recent times at which each user received something from the home cell.
    heard: BTreeMap<UserId, VecDeque<Duration>>,
    /// Who may see each user's presence.
    shown: BTreeMap<UserId, Register<Audience>>,
    /// Whether the first user blocks the second.
    blocks: BTreeMap<(UserId, UserId), Register<bool>>,
}

/// The presence that a watcher may be shown for a connected user.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sight {
    Online,
    Away,
    Either,
}

impl PresenceIsTrue {
    fn decides(&mut self, who: &Who, command: &Command, answered: Answered<'_>, now: Duration) {
        match command {
            Command::ShowPresence { to } => {
                self.shown.entry(who.user.clone()).or_default().told(*to, answered, now);
            }
            Command::Block { user, on } => {
                self.blocks.entry((who.user.clone(), user.clone())).or_default().told(*on, answered, now);
            }
            _ => {}
        }
    }

    /// The presence of `of` that `by` may be shown at any moment within `times`.
    fn sight(&self, of: &UserId, by: &UserId, times: (Duration, Duration)) -> Sight {
        let shown = |to| self.shown.get(of).map_or(to == Audience::Everybody, |shown| shown.may_be(&to, times));
        let pair = (of.clone(), by.clone());
        let blocks = |on: bool| self.blocks.get(&pair).map_or(!on, |blocks| blocks.may_be(&on, times));
        // This checker does not track contacts, so `Contacts` allows both outcomes.
        let may_see = of == by || (blocks(false) && (shown(Audience::Everybody) || shown(Audience::Contacts)));
        let may_not = of != by && (blocks(true) || shown(Audience::Nobody) || shown(Audience::Contacts));
        match (may_see, may_not) {
            (true, false) => Sight::Online,
            (false, true) => Sight::Away,
            _ => Sight::Either,
        }
    }

    fn hears(&mut self, user: &UserId, now: Duration) {
        let heard = self.heard.entry(user.clone()).or_default();
        while heard.front().is_some_and(|at| *at + SILENT_FROM < now) {
            heard.pop_front();
        }
        if heard.back() != Some(&now) {
            heard.push_back(now);
        }
    }

    fn is_told(&mut self, who: &Who, users: &[PresenceView], now: Duration) -> Result<(), Violation> {
        if let Some(connection) = self.connections.get_mut(&who.connection) {
            let told = users.iter().map(|view| (view.user.clone(), view.online));
            connection.told.get_or_insert_default().extend(told);
        }
        for view in users {
            if !view.online {
                // A home cell may learn of an unblock late.
                if self.sight(&view.user, &who.user, (Duration::ZERO, now)) != Sight::Online {
                    reach(Reached::PresenceHidden);
                    continue;
                }
                reach(Reached::OfflineTold);
                let mut heard = self.heard.get(&view.user).into_iter().flatten();
                let was_there =
                    |at: &&Duration| (now.saturating_sub(SILENT_FROM)..now.saturating_sub(SILENT_TO)).contains(*at);
                if let Some(at) = heard.find(was_there) {
                    let (user, other) = (name(&who.user), name(&view.user));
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

    fn client(&mut self, who: &Who, seen: Seen<'_>, now: Duration) -> Result<(), Violation> {
        match seen {
            Seen::Welcome(_) => {
                let connection = Connection { user: who.user.clone(), live: None, told: None, news: None };
                self.connections.insert(who.connection, connection);
            }
            Seen::Closed { .. } => drop(self.connections.remove(&who.connection)),
            Seen::Live => {
                self.hears(&who.user, now);
                if let Some(connection) = self.connections.get_mut(&who.connection) {
                    connection.live = Some(now);
                }
            }
            Seen::Event(_) => self.hears(&who.user, now),
            Seen::Asked { command } => self.decides(who, command, None, now),
            Seen::Answered {
                command: command @ (Command::Block { .. } | Command::ShowPresence { .. }),
                asked,
                answer,
            } => {
                self.decides(who, command, Some((asked, answer)), now);
            }
            Seen::Presence(users) => {
                story::tell(|| {
                    let news: Vec<_> = users.iter().map(|view| (name(&view.user), view.online)).collect();
                    format!("{} is told who is online, on connection {}: {news:?}", name(&who.user), who.connection)
                });
                if let Some(connection) = self.connections.get_mut(&who.connection) {
                    connection.news = Some(now);
                }
                return self.is_told(who, users, now);
            }
            Seen::Answered { answer: Ok(Answer::Presence { users }), .. } => return self.is_told(who, users, now),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, _: &Truth) -> Result<(), Violation> {
        for watcher in self.connections.values() {
            let Some(told) = &watcher.told else { continue };
            let is_there =
                |other: &&Connection| other.live.is_some_and(|live| watcher.must_know_at(live) < story::now());
            for other in self.connections.values().filter(is_there) {
                let (told, now) = (told.get(&other.user), story::now());
                let sight = self.sight(&other.user, &watcher.user, (now.saturating_sub(DECIDED_BEFORE), now));
                let (watcher, user) = (name(&watcher.user), name(&other.user));
                match sight {
                    Sight::Online if told != Some(&true) => {
                        return Err(format!("{watcher} does not know that {user} is online: {told:?}"));
                    }
                    Sight::Away if told == Some(&true) => {
                        return Err(format!("{watcher} is told that {user} is online, and may not know"));
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    fn farewell(&mut self, gone: &UserId) -> Result<(), Violation> {
        let watchers = self.connections.values().filter_map(|watcher| Some((&watcher.user, watcher.told.as_ref()?)));
        for (watcher, told) in watchers {
            if told.get(gone) != Some(&false) {
                return Err(format!("{} does not know that {} went: {told:?}", name(watcher), name(gone)));
            }
        }
        Ok(())
    }
}
