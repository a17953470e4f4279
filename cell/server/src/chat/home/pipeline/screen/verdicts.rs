//! Verdicts on sends that were allowed and then failed as out of order.
//!
//! When the hook rejects a message, the sends that were pipelined behind it fail, and their gateway or client repeats them at once.
//! Without this cache, each rejection would cause another call for every one of them.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use tokio::time::Instant;

use super::call::{Id, Ruling};
use super::{WAIT_MAX, WAITING_MAX};

#[derive(Default)]
pub(super) struct Verdicts(Mutex<BTreeMap<Id, (Ruling, Instant)>>);

impl Verdicts {
    /// Does nothing if the cache is full. The hook is then called again.
    pub(super) fn insert(&self, call: Id, verdict: Ruling) {
        let (mut verdicts, now) = (self.lock(), Instant::now());
        verdicts.retain(|_, (_, until)| now < *until);
        if verdicts.len() < WAITING_MAX {
            verdicts.entry(call).or_insert((verdict, now + WAIT_MAX));
        }
    }

    pub(super) fn get(&self, call: Id) -> Option<Ruling> {
        self.lock().get(&call).filter(|(_, until)| Instant::now() < *until).map(|(verdict, _)| verdict.clone())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Id, (Ruling, Instant)>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_verdict_expires_however_often_it_is_used() {
        let verdicts = Verdicts::default();
        for _ in 0..2 {
            verdicts.insert(1, Ruling::default());
            assert_eq!([verdicts.get(1), verdicts.get(2)], [Some(Ruling::default()), None]);
            advance(WAIT_MAX / 2).await;
        }
        assert_eq!(verdicts.get(1), None);
    }
}
