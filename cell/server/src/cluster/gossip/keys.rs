//! The keys that verify the resume tokens of other cells. The descriptors are scanned only when a key is added, is
//! removed or expires.

use std::sync::Arc;

use cell_types::{CellName, Timestamp};
use tokio::sync::watch;

use super::{DescriptorSet, PublicKey};

/// One reader's view of the keys in the descriptor set.
pub struct OtherKeys {
    descriptors: Arc<DescriptorSet>,
    except: CellName,
    changes: watch::Receiver<u64>,
    keys: Vec<PublicKey>,
    scan: Option<Scan>,
}

/// The conditions under which the last scan is still valid.
struct Scan {
    changes: u64,
    /// The latest expiry among the expired keys, which become valid again if the clock is set back.
    after: Option<Timestamp>,
    /// The earliest expiry among the valid keys.
    until: Option<Timestamp>,
}

impl OtherKeys {
    /// The keys of all cells except this process's own, if it has one. It is empty until the first [`Self::refresh`].
    pub fn new(descriptors: Arc<DescriptorSet>, except: Option<CellName>) -> Self {
        let except = except.unwrap_or_else(CellName::gateways);
        Self { changes: descriptors.key_changes.subscribe(), descriptors, except, keys: Vec::new(), scan: None }
    }

    /// Returns whether [`Self::keys`] has changed. A decommissioned cell retires no keys, so expired ones are left out here.
    pub fn refresh(&mut self, now: Timestamp) -> bool {
        let changes = *self.changes.borrow_and_update();
        let holds = |scan: &Scan| {
            scan.changes == changes && scan.after < Some(now) && scan.until.is_none_or(|until| now <= until)
        };
        if self.scan.as_ref().is_some_and(holds) {
            return false;
        }
        let all = self.descriptors.keys(&self.except);
        let (keys, expired): (Vec<_>, Vec<_>) = all.into_iter().partition(|key| now <= key.until);
        let (after, until) = (expired.iter().map(|key| key.until).max(), keys.iter().map(|key| key.until).min());
        self.scan = Some(Scan { changes, after, until });
        std::mem::replace(&mut self.keys, keys) != self.keys
    }

    pub fn keys(&self) -> &[PublicKey] {
        &self.keys
    }

    /// Waits until a cell's keys change. Cancel-safe.
    pub async fn changed(&mut self) {
        self.changes.changed().await.expect("this view keeps the board alive");
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::cluster::gossip::{Descriptor, Version};

    #[test]
    fn the_keys_follow_the_descriptors_and_the_time() {
        let descriptors = Arc::new(DescriptorSet::default());
        let mut others = OtherKeys::new(descriptors.clone(), Some(Descriptor::example(0).cell));
        let publish = |number, count, id| {
            let keys = vec![PublicKey { id, public: [0; 32], until: Timestamp::from_millis(100) }];
            descriptors.merge_descriptors(vec![Descriptor {
                version: Version(1, count),
                keys,
                ..Descriptor::example(number)
            }]);
        };
        let refresh = |others: &mut OtherKeys, millis| {
            (others.refresh(Timestamp::from_millis(millis)), others.keys().iter().map(|key| key.id).collect::<Vec<_>>())
        };
        publish(0, 1, 6);
        publish(1, 1, 7);
        assert_eq!(refresh(&mut others, 1), (true, vec![7]));
        publish(1, 2, 7);
        assert!(others.changed().now_or_never().is_none());
        publish(1, 3, 8);
        assert!(others.changed().now_or_never().is_some());
        let observed = [2, 100, 101, 102, 100].map(|millis| refresh(&mut others, millis));
        assert_eq!(observed, [(true, vec![8]), (false, vec![8]), (true, vec![]), (false, vec![]), (true, vec![8])]);
    }
}
