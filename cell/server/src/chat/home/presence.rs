//! Tracks which watched users are online. The leader holds this in memory, and gateways watch again after a failover.
//! It performs no I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use cell_gateway::home::FromHome;
use cell_protocol::PresenceView;
use cell_types::planted::{Planted, is_planted};
use cell_types::{KeyRange, PlacementKey, Timestamp, UserId, UserKey};
use tokio::time::Instant;

use super::reply_sink::{LinkId, ReplySink};
use super::table::SessionKey;

/// The delay from the end of a user's last connection until watchers are notified. Most users reconnect sooner.
const OFFLINE_AFTER: Duration = Duration::from_secs(30);

/// The most extra delay, so that a cell does not send all notifications at once after a failover.
const JITTER_MS: u64 = 10_000;

/// A user who disconnected this long ago is offline.
pub(super) const OFFLINE_AFTER_MAX: Duration = OFFLINE_AFTER.saturating_add(Duration::from_millis(JITTER_MS));

/// The most watchers that are redirected at once. Most have learned of the move by themselves, and all watchers of a
/// range would exceed a link's capacity.
const REDIRECTS_MAX: usize = 5_000;

/// The users and watchers in one batch of a pass: about a millisecond of work, during which no entry is applied.
const PASS_BATCH_LEN: usize = 1_000;

#[derive(Default)]
pub(super) struct Presence {
    watched: BTreeMap<UserKey, Watched>,
    /// Users who are not homed here, and whose watchers have yet to be notified. The latest is last.
    to_redirect: Vec<Watched>,
    /// Links that have closed since this pass began. Notifications to their watchers are wasted until the next pass.
    closed_links: BTreeSet<LinkId>,
    /// Links whose watchers this pass removes.
    swept: BTreeSet<LinkId>,
}

struct Watched {
    user: UserId,
    /// A map, because all users may watch one user, and all watch again after a failover.
    watchers: HashMap<SessionKey, Arc<dyn ReplySink>>,
    /// Watchers who are not, or not yet, allowed to see the user's presence.
    unauthorized: HashMap<SessionKey, Arc<dyn ReplySink>>,
    /// The state that watchers were last sent. `None` while it is unknown.
    is_online: Option<bool>,
    /// When the user was last connected.
    seen: Option<Timestamp>,
    /// While the user is not connected: when to report them as offline.
    offline_at: Option<Instant>,
}

/// The current time on both clocks.
#[derive(Clone, Copy)]
pub(super) struct Moment {
    pub(super) instant: Instant,
    pub(super) wall: Timestamp,
}

/// When a user may last have been connected.
#[derive(Clone, Copy)]
pub(super) enum Connected {
    Now,
    /// A session ended at this instant, or this home took over. A session may still be moving here from a former home.
    Until(Instant),
    LongAgo,
}

impl Watched {
    fn new(user: UserId) -> Self {
        let is_online = is_planted(Planted::OfflineAfterFailover).then_some(false);
        Self { user, watchers: HashMap::new(), unauthorized: HashMap::new(), is_online, seen: None, offline_at: None }
    }

    fn forget(&mut self, session_key: SessionKey) {
        self.watchers.remove(&session_key);
        self.unauthorized.remove(&session_key);
    }

    fn len(&self) -> usize {
        self.watchers.len() + self.unauthorized.len()
    }

    fn notify(&self, sink: &Arc<dyn ReplySink>, session_key: SessionKey) {
        let Some(online) = self.is_online else { return };
        let seen = self.seen.filter(|_| !online);
        let view = PresenceView { user: self.user.clone(), online, seen };
        sink.push(FromHome::Presence { session: session_key.1, view });
    }

    fn notify_all(&self) {
        self.watchers.iter().for_each(|(session_key, sink)| self.notify(sink, *session_key));
    }

    fn request_rewatch(&self) {
        for ((_, session), sink) in self.watchers.iter().chain(&self.unauthorized) {
            sink.push(FromHome::AudienceChanged { session: *session, user: self.user.clone() });
        }
    }

    fn set_online(&mut self, now: Moment) {
        (self.seen, self.offline_at) = (Some(now.wall), None);
        if self.is_online.replace(true) != Some(true) {
            self.notify_all();
        }
    }

    fn update_offline(&mut self, key: &UserKey, now: Moment) {
        if self.is_online != Some(false) && *self.offline_at.get_or_insert(now.instant + delay(key)) <= now.instant {
            self.is_online = Some(false);
            self.notify_all();
        }
    }
}

impl Presence {
    /// Adds a watcher of a user. `seen` is when the user was last connected, as far as that is known.
    pub(super) fn watch(
        &mut self,
        (session_key, sink): (SessionKey, Arc<dyn ReplySink>),
        user: UserId,
        (connected, seen): (Connected, Option<Timestamp>),
        now: Moment,
    ) {
        let key = user.key();
        let watched = self.watched.entry(key).or_insert_with(|| Watched::new(user));
        watched.seen = watched.seen.max(seen);
        watched.forget(session_key);
        let offline_at = match connected {
            Connected::Now => None,
            Connected::Until(then) => Some(then + delay(&key)),
            Connected::LongAgo => Some(now.instant),
        };
        if offline_at.is_none() {
            watched.set_online(now);
        } else if watched.is_online.is_none() {
            watched.offline_at = offline_at;
            watched.update_offline(&key, now);
        }
        watched.notify(&sink, session_key);
        watched.watchers.insert(session_key, sink);
    }

    /// Adds a watcher whose permission is not known yet. It receives nothing except a request to watch again.
    pub(super) fn hold(&mut self, (session_key, sink): (SessionKey, Arc<dyn ReplySink>), user: UserId) {
        let watched = self.watched.entry(user.key()).or_insert_with(|| Watched::new(user));
        watched.forget(session_key);
        watched.unauthorized.insert(session_key, sink);
    }

    /// Adds a watcher who is not allowed to see the user. To that watcher, the user appears offline and never seen.
    pub(super) fn deny(&mut self, (session_key, sink): (SessionKey, Arc<dyn ReplySink>), user: UserId) {
        let view = PresenceView { user: user.clone(), online: false, seen: None };
        sink.push(FromHome::Presence { session: session_key.1, view });
        self.hold((session_key, sink), user);
    }

    /// Makes all watchers of this user watch again, because they may get a different result.
    pub(super) fn audience_changed(&self, user: &UserKey) {
        if let Some(watched) = self.watched.get(user).filter(|_| !is_planted(Planted::WatchersStay)) {
            watched.request_rewatch();
        }
    }

    pub(super) fn forget(&mut self, session_key: SessionKey, user: &UserKey) {
        if let Some(watched) = self.watched.get_mut(user) {
            watched.forget(session_key);
        }
    }

    /// The user was erased, and with them the settings that hid their presence.
    pub(super) fn forget_seen(&mut self, user: &UserKey) {
        if let Some(watched) = self.watched.get_mut(user) {
            watched.seen = None;
        }
    }

    pub(super) fn forget_link(&mut self, link: LinkId) {
        if !self.watched.is_empty() {
            self.closed_links.insert(link);
        }
    }

    /// Records that a session of this user has opened here.
    pub(super) fn set_online(&mut self, user: &UserKey, now: Moment) {
        if let Some(watched) = self.watched.get_mut(user) {
            watched.set_online(now);
        }
    }

    /// The periodic pass: reports users who have been disconnected long enough as offline, drops users without
    /// watchers, and redirects the watchers of users who are not homed here. A former home sees none of their sessions,
    /// and would eventually report them as offline.
    ///
    /// A pass begins at [`UserKey::FIRST`] and runs in batches. Each batch returns where the next one begins.
    pub(super) fn pass(
        &mut self,
        from: UserKey,
        is_here: impl Fn(PlacementKey) -> bool,
        is_connected: impl Fn(&UserKey) -> bool,
        now: Moment,
    ) -> Option<UserKey> {
        if from == UserKey::FIRST {
            self.swept = std::mem::take(&mut self.closed_links);
        }
        let (mut work, mut to_remove, mut next) = (0, Vec::new(), None);
        for (key, watched) in self.watched.range_mut(from..) {
            if work >= PASS_BATCH_LEN {
                next = Some(*key);
                break;
            }
            if !self.swept.is_empty() {
                work += watched.len();
                watched.watchers.retain(|(link, _), _| !self.swept.contains(link));
                watched.unauthorized.retain(|(link, _), _| !self.swept.contains(link));
            }
            let was_online = watched.is_online;
            if watched.len() == 0 || !is_here(key.placement) {
                to_remove.push(*key);
            } else if is_connected(key) {
                watched.set_online(now);
            } else {
                watched.update_offline(key, now);
            }
            work += if watched.is_online == was_online { 1 } else { watched.len() };
        }
        self.to_redirect
            .extend(to_remove.iter().filter_map(|key| self.watched.remove(key)).filter(|watched| watched.len() > 0));
        if next.is_none() {
            self.redirect_batch();
        }
        next
    }

    /// Makes all watchers of this range's users watch again, because this leader had not applied all of the range's
    /// rows yet.
    pub(super) fn redirect(&mut self, range: KeyRange) {
        self.to_redirect.extend(self.watched.extract_if(keys_of(range), |_, _| true).map(|(_, watched)| watched));
        self.redirect_batch();
    }

    /// Handles a range that may have been frozen and has stayed. Watchers that were held meanwhile watch again, and the
    /// range's users get time to reconnect. Other watchers stay, because no row has changed, and it would take minutes
    /// for all of a large range to watch again.
    pub(super) fn unfreeze(&mut self, range: KeyRange) {
        for (_, watched) in self.watched.range_mut(keys_of(range)) {
            watched.offline_at = None;
            if !watched.unauthorized.is_empty() {
                let unauthorized = std::mem::take(&mut watched.unauthorized);
                self.to_redirect.push(Watched { unauthorized, ..Watched::new(watched.user.clone()) });
            }
        }
        self.redirect_batch();
    }

    /// Requests that a batch of watchers watch again. Their gateway may not learn of a move before the range is back.
    fn redirect_batch(&mut self) {
        let mut sent = 0;
        while sent < REDIRECTS_MAX
            && let Some(watched) = self.to_redirect.pop()
        {
            watched.request_rewatch();
            sent += watched.len();
        }
    }
}

pub(super) fn keys_of(range: KeyRange) -> RangeInclusive<UserKey> {
    UserKey { placement: range.start(), ..UserKey::FIRST }..=UserKey { placement: range.last(), ..UserKey::LAST }
}

fn delay(user: &UserKey) -> Duration {
    OFFLINE_AFTER + Duration::from_millis((user.tag % u128::from(JITTER_MS)) as u64)
}

#[cfg(test)]
mod tests;
