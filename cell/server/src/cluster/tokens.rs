//! Supplies the replicated signing keys to this process's gateway.

use std::sync::Arc;
use std::time::Duration;

use cell_core::cell::SigningKey;
use cell_gateway::token::{self, Keyring};
use cell_types::Timestamp;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::cluster::gossip::{OtherKeys, PublicKey};
use crate::common::cell_view::CellView;
use crate::common::vital;

/// The keys are also polled, because a snapshot installs keys without an effect, and a key begins to sign at a set
/// time.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The clocks of one cluster differ by less than this.
const CLOCK_BEHIND_MAX: Duration = Duration::from_secs(1);

/// Gossip reaches every cell sooner. Until then, an unknown key may still be propagating.
const LEARNED_WITHIN: Duration = Duration::from_secs(15);

/// Keeps `keyring` equal to the replicated keys, and those of the other cells, until the process exits.
pub(crate) fn follow(
    view: Arc<dyn CellView>,
    keyring: Keyring,
    mut others: OtherKeys,
    mut changes: watch::Receiver<u64>,
) {
    vital::spawn(async move {
        let (mut current, mut began) = (None, None);
        loop {
            let now = view.time();
            if others.refresh(now) {
                current = None;
            }
            if let Some(own) = view.signing_keys() {
                began.get_or_insert_with(Instant::now);
                let signing = signs_now(&own, now).map(|key| key.id);
                if !current.as_ref().is_some_and(|(keys, signs)| *keys == own && *signs == signing) {
                    replace(&keyring, &own, others.keys(), signing);
                    current = Some((own, signing));
                }
            }
            if began.is_some_and(|began| began.elapsed() >= LEARNED_WITHIN) {
                keyring.complete();
            }
            let is_closed = timeout(POLL_INTERVAL, async {
                tokio::select! {
                    biased;
                    changed = changes.changed() => changed.is_err(),
                    () = others.changed() => false,
                }
            });
            // A timeout is treated like a change.
            if is_closed.await == Ok(true) {
                return;
            }
        }
    });
}

fn signs_now(keys: &[SigningKey], now: Timestamp) -> Option<&SigningKey> {
    let begun = keys.iter().filter(|key| key.from <= now && now < key.until).max_by_key(|key| key.from);
    // A clock that is behind the leader's would leave a new cell without a key.
    begun.or_else(|| keys.iter().min_by_key(|key| key.from).filter(|key| key.from <= now.plus(CLOCK_BEHIND_MAX)))
}

fn replace(keyring: &Keyring, keys: &[SigningKey], others: &[PublicKey], signing: Option<u32>) {
    let own = keys.iter().map(|key| (key.id, key.public, key.until));
    let others = others.iter().map(|key| (key.id, key.public, key.until));
    let verifying = own.chain(others).map(|(id, public, until)| token::VerifyingKey { id, public, until });
    let secret = keys.iter().find(|key| Some(key.id) == signing);
    keyring.replace(verifying, secret.map(|key| token::SigningKey { id: key.id, secret: key.secret }));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(id: u32, from: u64, until: u64) -> SigningKey {
        let (from, until) = (Timestamp::from_millis(from), Timestamp::from_millis(until));
        SigningKey { id, secret: [0; 32], public: [0; 32], from, until }
    }

    #[test]
    fn the_newest_key_that_has_begun_signs() {
        let keys = [key(1, 0, 100), key(2, 50, 150), key(3, 90, 190)];
        let at = |millis| signs_now(&keys, Timestamp::from_millis(millis)).map(|key| key.id);
        assert_eq!((at(10), at(60), at(95)), (Some(1), Some(2), Some(3)));
    }

    #[test]
    fn a_clock_that_is_behind_still_signs_with_the_first_key() {
        assert_eq!(signs_now(&[key(1, 1000, 2000)], Timestamp::from_millis(990)).map(|key| key.id), Some(1));
    }
}
