//! The profiles of senders, fetched from their home cells. A notification is sent without a profile rather than wait
//! for a slow cell.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_api::model::Profile;
use cell_api::op::{Request, UserOp};
use cell_push::Sender;
use cell_types::{CellName, UserId};
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout};

use crate::cluster::rpc::Router;

/// Shorter than [`super::plan::GRACE`], so a notification shows every change from before its message. It is long enough for the members
/// of a group to share one lookup.
const CACHED_FOR: Duration = Duration::from_secs(3);

/// The most cached profiles, at up to 2 KiB each.
const CACHED_MAX: usize = 4_096;

/// The longest that a notification waits for a profile.
const LOOKUP_WITHIN: Duration = Duration::from_millis(500);

/// A cell that failed a lookup is not queried for this long, because each wait occupies one of a provider's permits.
const SKIPPED_FOR: Duration = Duration::from_secs(5);

pub(super) struct Senders {
    router: Arc<Router>,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// All lookups began after this.
    since: Option<Instant>,
    lookups: BTreeMap<UserId, Arc<OnceCell<Option<Sender>>>>,
    skipped_until: BTreeMap<Option<CellName>, Instant>,
}

impl Senders {
    pub(super) fn new(router: Arc<Router>) -> Self {
        Self { router, cache: Mutex::default() }
    }

    /// `None` if the user's home cell does not respond in time.
    pub(super) async fn get(&self, user: &UserId) -> Option<Sender> {
        let cell = self.router.owner(user.placement());
        let lookup = self.lock().lookup(user, &cell, Instant::now())?;
        lookup.get_or_init(|| self.fetch(user, cell)).await.clone()
    }

    async fn fetch(&self, user: &UserId, cell: Option<CellName>) -> Option<Sender> {
        let request =
            async { self.router.call(user.placement(), Request::User(user.clone(), UserOp::Profile)).await?.parse() };
        match timeout(LOOKUP_WITHIN, request).await {
            Ok(Ok(Profile { name, avatar, .. })) => Some(Sender { user: user.to_string(), name, avatar }),
            failed => {
                tracing::debug!(?failed, "failed to fetch a sender's profile; notifications show the user ID");
                self.lock().skipped_until.insert(cell, Instant::now() + SKIPPED_FOR);
                None
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().expect("no panic happens under this lock")
    }
}

impl Cache {
    /// The lookup to share or to start; `None` while the user's cell is skipped.
    fn lookup(
        &mut self,
        user: &UserId,
        cell: &Option<CellName>,
        now: Instant,
    ) -> Option<Arc<OnceCell<Option<Sender>>>> {
        if self.since.is_none_or(|since| now >= since + CACHED_FOR) || self.lookups.len() >= CACHED_MAX {
            self.since = Some(now);
            self.lookups.clear();
            self.skipped_until.retain(|_, until| now < *until);
        }
        let is_skipped = self.skipped_until.get(cell).is_some_and(|until| now < *until);
        (!is_skipped).then(|| self.lookups.entry(user.clone()).or_default().clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lookup_is_shared_until_it_is_old_and_the_cache_is_bounded() {
        let (mut cache, now) = (Cache::default(), Instant::now());
        let mut lookup = |user: &str, at| cache.lookup(&user.parse().unwrap(), &None, at).unwrap();
        let first = lookup("alice", now);
        assert!(Arc::ptr_eq(&first, &lookup("alice", now + CACHED_FOR / 2)));
        assert!(!Arc::ptr_eq(&first, &lookup("alice", now + CACHED_FOR)));
        (0..2 * CACHED_MAX).for_each(|n| drop(lookup(&format!("user{n}"), now + CACHED_FOR)));
        assert!(cache.lookups.len() <= CACHED_MAX);
    }

    #[test]
    fn a_cell_that_failed_is_skipped_for_a_while_and_others_are_not() {
        let (mut cache, now, alice) = (Cache::default(), Instant::now(), "alice".parse().unwrap());
        let [slow, other] = ["c0", "c1"].map(|name| Some(name.parse::<CellName>().unwrap()));
        cache.skipped_until.insert(slow.clone(), now + SKIPPED_FOR);
        assert!(cache.lookup(&alice, &slow, now).is_none() && cache.lookup(&alice, &other, now).is_some());
        assert!(cache.lookup(&alice, &slow, now + SKIPPED_FOR).is_some());
    }
}
