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

use super::down::Down;
use super::queue::Queue;
use crate::gossip::{Board, Card, Version, batches};

/// The most batches of descriptors at one time: an eighth of what may be queued on a link.
const BATCHES_MAX: usize = 16;

/// The accepting side of one link.
pub(super) struct Audience {
    queue: Arc<Queue<Down>>,
    /// The peer is a replica of this cell. It receives every update, because it has no faster source.
    pub(super) is_follower: bool,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// The slices of the keys that the link has used since it opened. All 65,536 take about 200 KB.
    slices: BTreeSet<u16>,
    /// The descriptors that were sent along with a range.
    introduced: BTreeMap<CellName, Version>,
}

impl Audience {
    pub(super) fn new(queue: Arc<Queue<Down>>, is_follower: bool) -> Self {
        Self { queue, is_follower, known: Mutex::default() }
    }

    /// Records the key of a message. Returns its slice if the link has not used that before.
    pub(super) fn note_use(&self, message: &ToHome) -> Option<KeyRange> {
        let slice = key_of(message)?.slice();
        self.known().slices.insert(slice).then(|| KeyRange::of_slice(slice))
    }

    pub(super) fn uses(&self, range: KeyRange) -> bool {
        self.known().slices.range(range.start().slice()..=range.last().slice()).next().is_some()
    }

    /// Sends those of these new owners that concern the link, and their descriptors.
    pub(super) fn tell_moved(&self, claims: &[Claim], board: &Board) {
        let claims: Vec<_> =
            claims.iter().filter(|claim| self.is_follower || self.uses(claim.range)).cloned().collect();
        if claims.is_empty() {
            return;
        }
        let owners: BTreeSet<_> = claims.iter().map(|claim| claim.cell.clone()).collect();
        self.queue.push(Down::Moved(claims));
        self.introduce(owners.iter(), board);
    }

    /// Makes the gateway open its link to the target of a move, if it uses the range.
    pub(super) fn tell_expected(&self, range: KeyRange, target: &CellName, board: &Board) {
        if self.uses(range) {
            self.introduce(std::iter::once(target), board);
            self.queue.push(Down::Expect(target.clone()));
        }
    }

    /// Descriptors beyond the link's capacity are left to gossip.
    pub(super) fn tell_news(&self, news: &[Card]) {
        batches(news).take(BATCHES_MAX).for_each(|cards| self.queue.push(Down::News(cards.to_vec())));
    }

    fn introduce<'a>(&self, cells: impl Iterator<Item = &'a CellName>, board: &Board) {
        if !self.is_follower {
            let is_new =
                |card: &Card| self.known().introduced.insert(card.cell.clone(), card.version) != Some(card.version);
            self.tell_news(&cells.filter_map(|cell| board.card(cell)).filter(is_new).collect::<Vec<_>>());
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().expect("no panic happens under this lock")
    }
}

/// The key by which the gateway has routed a message. `None` for those that follow an `Open`.
fn key_of(message: &ToHome) -> Option<PlacementKey> {
    match message {
        ToHome::Open(open) => Some(open.user.placement()),
        ToHome::Command { user, command, .. } => Some(command.placement(user)),
        ToHome::Watch { user, .. } | ToHome::TellTyping { to: user, .. } => Some(user.placement()),

        ToHome::Typing { conversation, .. } => Some(conversation.home()),
        ToHome::Acknowledge { .. } | ToHome::Close { .. } | ToHome::Inline { .. } => None,
    }
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::SessionId;
    use cell_types::{Epoch, UserId};
    use futures_util::FutureExt;

    use super::*;

    fn told(audience: &Audience) -> Vec<Down> {
        audience.queue.take().now_or_never().flatten().unwrap_or_default()
    }

    #[tokio::test(start_paused = true)]
    async fn a_move_is_told_to_the_users_of_its_range_and_its_outcome_also_to_followers() {
        let (board, card, user) = (Board::default(), Card::example(1), "alice".parse::<UserId>().unwrap());
        board.take_cards(vec![card.clone()]);
        let range = KeyRange::of_slice(user.placement().slice());
        let claims = vec![Claim { range, cell: card.cell.clone(), epoch: Epoch::new(2) }];
        let [using, other, follower] =
            [false, false, true].map(|is_follower| Audience::new(Arc::default(), is_follower));
        let watch = |user: UserId| ToHome::Watch { session: SessionId(1), user: user.clone(), by: Some(user) };
        assert_eq!([(); 2].map(|()| using.note_use(&watch(user.clone()))), [Some(range), None]);
        other.note_use(&watch("bob".parse().unwrap()));

        for audience in [&using, &other, &follower] {
            audience.tell_expected(range, &card.cell, &board);
            audience.tell_moved(&claims, &board);
        }
        let (expect, moved) = (Down::Expect(card.cell.clone()), Down::Moved(claims));
        assert_eq!(told(&using), [Down::News(vec![card]), expect, moved.clone()]);
        assert_eq!((told(&other), told(&follower)), (Vec::new(), vec![moved]));
    }

    #[tokio::test(start_paused = true)]
    async fn more_cards_than_a_link_may_hold_do_not_end_it() {
        let audience = Audience::new(Arc::default(), true);
        audience.tell_news(&vec![Card::example(0); 200_000]);
        assert_eq!(told(&audience).len(), BATCHES_MAX);
    }
}
