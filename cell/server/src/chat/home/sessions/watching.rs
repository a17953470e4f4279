//! Connects [`crate::chat::home::presence`] to the sessions and the state: who may watch whom, and who has gone offline.

use std::sync::Arc;
use std::time::Duration;

use cell_types::{KeyRange, UserId, UserKey};
use tokio::task::yield_now;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{Inner, Sessions};
use crate::chat::home::leaving::is_within;
use crate::chat::home::presence::Connected;
use crate::chat::home::reply_sink::ReplySink;
use crate::chat::home::table::SessionKey;

/// The interval between checks for users who have been disconnected long enough to count as offline.
const PRESENCE_PERIOD: Duration = Duration::from_secs(1);

impl Sessions {
    pub(in crate::chat::home) fn watch(
        &self,
        session_key: SessionKey,
        sink: &Arc<dyn ReplySink>,
        user: UserId,
        by: &UserId,
    ) {
        let mut inner = self.lock();
        // Registered first: a block that is applied after the query must find this watcher.
        inner.presence.hold((session_key, sink.clone()), user.clone());
        // An entry that is not applied yet may contain a block. The watcher is asked to watch again after the catch-up.
        if !self.leader.is_caught_up() {
            return;
        }
        drop(inner);
        let result = self.leader.replica.query(|state| {
            // A bootstrap that is applied later would not make any watcher watch again.
            let is_here = state.identity().is_none() || state.owns(user.placement());
            Ok((is_here, state.shows_presence(&user, by)?, state.last_seen(&user)?))
        });
        // A former home does not know who may see the user, a home in a cutover may be a former one, and a stopping
        // replica has no result. In each case the watcher will watch again.
        let Some((true, may_see, seen)) = result else { return };
        let now = self.moment();
        let mut inner = self.lock();
        if !may_see {
            return inner.presence.deny((session_key, sink.clone()), user);
        }
        let key = user.key();
        let until = inner.table.disconnected_at(&key).max(inner.ownership.since(key.placement, now.instant));
        let connected =
            if inner.table.has(&key) { Connected::Now } else { until.map_or(Connected::LongAgo, Connected::Until) };
        inner.presence.watch((session_key, sink.clone()), user, (connected, seen), now);
    }

    /// Until a new leader has applied the entries of its predecessors, it does not know who may see whom. Their users may be about to
    /// return, if it `has_predecessor`.
    pub(in crate::chat::home) fn note_caught_up(&self, term: u64, has_predecessor: bool) {
        let mut inner = self.lock();
        self.leader.note_caught_up(term);
        if has_predecessor {
            inner.ownership.begin(KeyRange::ALL, Instant::now());
        }
        inner.presence.redirect(KeyRange::ALL);
    }

    pub(super) async fn publish_presence(self: Arc<Self>) {
        let mut ticks = interval(PRESENCE_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let mut next = Some(UserKey::FIRST);
            while let Some(from) = next {
                next = self.publish_presence_from(from);
                yield_now().await;
            }
        }
    }

    /// Publishes the presence of one batch of users. Returns the first user of the next batch.
    fn publish_presence_from(&self, from: UserKey) -> Option<UserKey> {
        let ranges = self.leader.replica.read(|state| state.ranges().to_vec())?;
        let now = self.moment();
        let mut inner = self.lock();
        let Inner { table, presence, ownership, updates: missed, .. } = &mut *inner;
        if from == UserKey::FIRST {
            table.remove_expired(now.instant);
            ownership.update(&ranges, now.instant);
            missed.remove_expired(now.instant);
        }
        presence.pass(from, |key| is_within(&ranges, key), |user| table.has(user), now)
    }
}
