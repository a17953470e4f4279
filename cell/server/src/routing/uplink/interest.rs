//! Decides which updates about ranges and cells the gateway of one session link receives: only those that concern the
//! keys that it uses.
//!
//! **Invariant:** once a link has used a key, it learns every owner of that key that this process learns. A use is
//! recorded before the directory is read, and the directory changes before the uses are read, so no move falls between
//! the two.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use cell_gateway::home::ToHome;
use cell_types::{CellName, Claim, KeyRange, PlacementKey};

use super::downstream::Downstream;
use super::queue::Queue;
use crate::cluster::gossip::{Descriptor, DescriptorSet, Version, batches};

/// The most batches of descriptors at one time: an eighth of what may be queued on a link.
const BATCHES_MAX: usize = 16;

/// The accepting side of one link.
pub(super) struct LinkInterest {
    queue: Arc<Queue<Downstream>>,
    /// The peer is a replica of this cell. It receives every update, because it has no faster source.
    pub(super) is_follower: bool,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    /// The slices of the keys that the link has used since it opened. All 65,536 take about 200 KB.
    slices: BTreeSet<u16>,
    /// The descriptors that were sent along with a range.
    introduced: BTreeMap<CellName, Version>,
}

impl LinkInterest {
    pub(super) fn new(queue: Arc<Queue<Downstream>>, is_follower: bool) -> Self {
        Self { queue, is_follower, inner: Mutex::default() }
    }

    /// Records the key of a message. Returns its slice if the link has not used that before.
    pub(super) fn record_use(&self, message: &ToHome) -> Option<KeyRange> {
        let slice = key_of(message)?.slice();
        self.inner().slices.insert(slice).then(|| KeyRange::of_slice(slice))
    }

    pub(super) fn uses(&self, range: KeyRange) -> bool {
        self.inner().slices.range(range.start().slice()..=range.last().slice()).next().is_some()
    }

    /// Sends those of these new owners that concern the link, and their descriptors.
    pub(super) fn notify_moved(&self, claims: &[Claim], descriptors: &DescriptorSet) {
        let claims: Vec<_> =
            claims.iter().filter(|claim| self.is_follower || self.uses(claim.range)).cloned().collect();
        if claims.is_empty() {
            return;
        }
        let owners: BTreeSet<_> = claims.iter().map(|claim| claim.cell.clone()).collect();
        self.queue.push(Downstream::Moved(claims));
        self.introduce(owners.iter(), descriptors);
    }

    /// Makes the gateway open its link to the target of a move, if it uses the range.
    pub(super) fn notify_expected(&self, range: KeyRange, target: &CellName, descriptors: &DescriptorSet) {
        if self.uses(range) {
            self.introduce(std::iter::once(target), descriptors);
            self.queue.push(Downstream::Expect(target.clone()));
        }
    }

    /// Descriptors beyond the link's capacity are left to gossip.
    pub(super) fn send_descriptors(&self, descriptors: &[Descriptor]) {
        batches(descriptors)
            .take(BATCHES_MAX)
            .for_each(|batch| self.queue.push(Downstream::Descriptors(batch.to_vec())));
    }

    fn introduce<'a>(&self, cells: impl Iterator<Item = &'a CellName>, descriptors: &DescriptorSet) {
        if !self.is_follower {
            let is_new = |descriptor: &Descriptor| {
                self.inner().introduced.insert(descriptor.cell.clone(), descriptor.version) != Some(descriptor.version)
            };
            self.send_descriptors(&cells.filter_map(|cell| descriptors.get(cell)).filter(is_new).collect::<Vec<_>>());
        }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }
}

/// The key by which the gateway has routed a message. `None` for those that follow an `Open`.
fn key_of(message: &ToHome) -> Option<PlacementKey> {
    match message {
        ToHome::Open(open) => Some(open.user.placement()),
        ToHome::Command { user, command, .. } => Some(command.placement(user)),
        ToHome::Watch { user, .. } | ToHome::NotifyTyping { to: user, .. } => Some(user.placement()),

        ToHome::Typing { conversation, .. }
        | ToHome::Signal { conversation, .. }
        | ToHome::Viewers { conversation, .. } => Some(conversation.home()),
        ToHome::Acknowledge { .. } | ToHome::Close { .. } | ToHome::Inline { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::SessionId;
    use cell_types::{Epoch, UserId};
    use futures_util::FutureExt;

    use super::*;

    fn queued(interest: &LinkInterest) -> Vec<Downstream> {
        interest.queue.take().now_or_never().flatten().unwrap_or_default()
    }

    #[tokio::test(start_paused = true)]
    async fn a_move_is_announced_to_the_users_of_its_range_and_its_outcome_also_to_followers() {
        let (descriptors, descriptor, user) =
            (DescriptorSet::default(), Descriptor::example(1), "alice".parse::<UserId>().unwrap());
        descriptors.merge_descriptors(vec![descriptor.clone()]);
        let range = KeyRange::of_slice(user.placement().slice());
        let claims = vec![Claim { range, cell: descriptor.cell.clone(), epoch: Epoch::new(2) }];
        let [using, other, follower] =
            [false, false, true].map(|is_follower| LinkInterest::new(Arc::default(), is_follower));
        let watch = |user: UserId| ToHome::Watch { session: SessionId(1), user: user.clone(), by: Some(user) };
        assert_eq!([(); 2].map(|()| using.record_use(&watch(user.clone()))), [Some(range), None]);
        other.record_use(&watch("bob".parse().unwrap()));

        for interest in [&using, &other, &follower] {
            interest.notify_expected(range, &descriptor.cell, &descriptors);
            interest.notify_moved(&claims, &descriptors);
        }
        let (expect, moved) = (Downstream::Expect(descriptor.cell.clone()), Downstream::Moved(claims));
        assert_eq!(queued(&using), [Downstream::Descriptors(vec![descriptor]), expect, moved.clone()]);
        assert_eq!((queued(&other), queued(&follower)), (Vec::new(), vec![moved]));
    }

    #[tokio::test(start_paused = true)]
    async fn more_descriptors_than_a_link_may_hold_do_not_close_it() {
        let interest = LinkInterest::new(Arc::default(), true);
        interest.send_descriptors(&vec![Descriptor::example(0); 200_000]);
        assert_eq!(queued(&interest).len(), BATCHES_MAX);
    }
}
