//! The set of cell descriptors that this process knows, and the directory that follows from them.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, RwLock, RwLockReadGuard};
use std::time::Duration;

use cell_types::planted::{Planted, is_planted};
use cell_types::{CellName, Claim, Directory, Incarnation, KeyRange, Level, PlacementKey, ReplicaName};
use tokio::sync::watch;
use tokio::time::sleep;

use super::card::{Card, PublicKey, Version};
use super::index::{Buckets, Hash, Index};
use super::marks::{Mark, Marks};

/// A new leader sends its descriptor on every link once it has applied its predecessor's entries, which takes a second
/// on a busy machine.
pub(super) const TOLD_WITHIN: Duration = Duration::from_secs(3);

/// Called with the ranges whose owner has changed, as soon as that is known. It must not block.
type Listener = Arc<dyn Fn(&[KeyRange]) + Send + Sync>;

/// The descriptors by cell, and the directory that follows from their claims. A stale entry is harmless, because cells
/// check ownership.
#[derive(Default)]
pub struct Board {
    known: RwLock<Known>,
    pub(super) marks: Marks,
    listeners: Mutex<Vec<Listener>>,
    changes: watch::Sender<u64>,
    moves: watch::Sender<u64>,
    stays: watch::Sender<u64>,
    /// Increments whenever a cell has a newer leader.
    elections: watch::Sender<u64>,
    /// Increments whenever a cell's keys change.
    pub(super) key_changes: watch::Sender<u64>,
    level: AtomicU32,
    expected: watch::Sender<Option<CellName>>,
}

#[derive(Default)]
struct Known {
    cards: BTreeMap<CellName, Card>,
    index: Index,
    directory: Directory,
    /// Cells that have gained a range and have no descriptor. They may have lost the range since.
    unheard: BTreeSet<CellName>,
}

impl Known {
    /// Whether this claim keeps the range's owner and raises its epoch.
    fn stays_by(&self, claim: &Claim) -> bool {
        self.directory.owner(claim.range.start()).is_some_and(|(cell, at)| *cell == claim.cell && at < claim.epoch)
    }
}

/// A replica that a caller presumes to be the leader of its cell.
#[derive(Debug)]
pub(crate) struct Lead {
    cell: CellName,
    replica: ReplicaName,
    /// The leadership version of the cell's descriptor at that time, which may name an earlier leader.
    leadership: Version,
}

impl Board {
    /// The owner of a key, as far as it is known.
    pub fn owner(&self, key: PlacementKey) -> Option<CellName> {
        self.known().directory.owner(key).map(|(cell, _)| cell.clone())
    }

    /// Announces that a range of this cell is about to move to `cell`.
    pub fn expect(&self, cell: &CellName) {
        self.expected.send_replace(Some(cell.clone()));
    }

    /// The last cell passed to [`Self::expect`]. It is only a hint: a receiver that misses it learns the route once the
    /// range has moved.
    pub fn expected(&self) -> watch::Receiver<Option<CellName>> {
        self.expected.subscribe()
    }

    pub fn owns(&self, cell: &CellName, key: PlacementKey) -> bool {
        self.known().directory.owner(key).is_some_and(|(owner, _)| owner == cell)
    }

    pub fn ranges_of(&self, cell: &CellName) -> Vec<KeyRange> {
        self.known().directory.ranges_of(cell).collect()
    }

    /// The cells that own all or part of a range at a later epoch than this claim. The claim's own cell may be among
    /// them.
    pub fn successors(&self, claim: &Claim) -> BTreeSet<CellName> {
        self.later(claim).into_iter().map(|other| other.cell).collect()
    }

    /// The claims of other cells that supersede this claim.
    pub fn rivals(&self, claim: &Claim) -> Vec<Claim> {
        self.later(claim).into_iter().filter(|other| other.cell != claim.cell).collect()
    }

    /// Whether another cell's claim supersedes this claim.
    pub fn contests(&self, claim: &Claim) -> bool {
        !self.rivals(claim).is_empty()
    }

    fn later(&self, claim: &Claim) -> Vec<Claim> {
        let known = self.known();
        // The fast path: usually there is no later claim.
        if known.directory.highest_epoch(claim.range) <= Some(claim.epoch) {
            return Vec::new();
        }
        known.directory.overlapping(claim.range).filter(|other| other.epoch > claim.epoch).collect()
    }

    /// The replica of a cell to contact, and the cell's incarnation. The last known leader comes first, then the others
    /// in turn.
    pub fn replica(&self, cell: &CellName, attempt: usize) -> Option<(ReplicaName, Incarnation)> {
        let known = self.known();
        let card = known.cards.get(cell)?;
        let others = card.replicas.iter().map(|(replica, _)| replica).filter(|replica| **replica != card.leader);
        let mut all = std::iter::once(&card.leader).chain(others);
        let place = attempt % card.replicas.len().max(1);
        Some((all.nth(place)?.clone(), card.incarnation))
    }

    /// Starts to presume that this replica is its cell's leader.
    pub(crate) fn lead(&self, cell: &CellName, replica: &ReplicaName) -> Lead {
        let leadership = self.known().cards.get(cell).map_or_else(Version::default, |card| card.version.leadership());
        Lead { cell: cell.clone(), replica: replica.clone(), leadership }
    }

    /// Whether another leader has become known since.
    pub(crate) fn is_replaced(&self, lead: &Lead) -> bool {
        let is_of_later = |card: &Card| card.version.leadership() > lead.leadership && card.leader != lead.replica;
        self.known().cards.get(&lead.cell).is_some_and(is_of_later)
    }

    /// Waits until another leader is known. A leader that hangs or loses its machine closes no connection, so this is
    /// faster than any timeout.
    pub(crate) async fn replaced(&self, lead: &Lead) {
        let mut changes = self.elections.subscribe();
        while !self.is_replaced(lead) {
            changes.changed().await.expect("the board outlives this call");
        }
    }

    /// Waits until it is certain that a replica that was contacted instead of the known leader is not a newer leader,
    /// which would have sent its descriptor by then. A leader that was deposed during a partition claims to lead for as
    /// long as the partition lasts.
    pub(crate) async fn disowned(&self, lead: &Lead) {
        let is_another = || self.known().cards.get(&lead.cell).is_some_and(|card| card.leader != lead.replica);
        if is_another() {
            sleep(TOLD_WITHIN).await;
            if is_another() {
                return;
            }
        }
        pending().await
    }

    /// Waits until a newer leadership is known, even one of the same replica.
    pub(crate) async fn led_anew(&self, lead: &Lead) {
        let mut changes = self.elections.subscribe();
        while self.lead(&lead.cell, &lead.replica).leadership <= lead.leadership {
            changes.changed().await.expect("the board outlives this call");
        }
    }

    /// Whether the cell is decommissioned. It then owns nothing, and only reports where its ranges have moved.
    pub fn has_ended(&self, cell: &CellName) -> bool {
        self.known().cards.get(cell).is_some_and(|card| card.is_retired)
    }

    /// Whether a descriptor of the cell is known, including that of a decommissioned cell.
    pub fn knows(&self, cell: &CellName) -> bool {
        self.known().cards.contains_key(cell)
    }

    /// Cells that own a range but have no descriptor. After a start, the replicated state names cells before their
    /// descriptors arrive.
    pub fn unheard_owners(&self) -> BTreeSet<CellName> {
        let known = self.known();
        known.unheard.iter().filter(|cell| known.directory.ranges_of(cell).next().is_some()).cloned().collect()
    }

    /// Waits until the cell has a descriptor, or owns no range.
    pub async fn hears_of(&self, cell: &CellName) {
        let mut changes = self.changes();
        while !self.knows(cell) && !self.ranges_of(cell).is_empty() {
            changes.changed().await.expect("the board outlives this call");
        }
    }

    pub fn cells(&self) -> Vec<CellName> {
        self.known().cards.values().filter(|card| !card.is_retired).map(|card| card.cell.clone()).collect()
    }

    /// The public keys of all cells except one.
    pub fn keys(&self, but: &CellName) -> Vec<PublicKey> {
        let known = self.known();
        let cards = known.cards.values().filter(|card| card.cell != *but);
        cards.flat_map(|card| card.keys.iter().copied()).collect()
    }

    /// The number of known cells, including decommissioned ones.
    pub fn count(&self) -> usize {
        self.known().cards.len()
    }

    /// Every replica of every known cell, and whether its cell is decommissioned.
    pub(crate) fn replicas(&self) -> Vec<(CellName, ReplicaName, bool)> {
        let of = |card: &Card| -> Vec<_> {
            card.replicas.iter().map(|(replica, _)| (card.cell.clone(), replica.clone(), card.is_retired)).collect()
        };
        self.known().cards.values().flat_map(of).collect()
    }

    pub fn card(&self, cell: &CellName) -> Option<Card> {
        self.known().cards.get(cell).cloned()
    }

    pub fn versions(&self) -> Vec<(CellName, Version)> {
        self.known().cards.iter().map(|(cell, card)| (cell.clone(), card.version)).collect()
    }

    /// The descriptors that a process with these versions lacks, with decommissioned cells last.
    pub fn newer_than(&self, versions: &[(CellName, Version)]) -> Vec<Card> {
        newer(self.known().cards.values(), versions)
    }

    /// Like [`Self::newer_than`], within some buckets.
    pub(super) fn newer_in(&self, buckets: Buckets, versions: &[(CellName, Version)]) -> Vec<Card> {
        let known = self.known();
        newer(known.index.versions(buckets).map(|(cell, _)| &known.cards[cell]), versions)
    }

    /// The cells for which this set lacks the listed version.
    pub(super) fn older_than(&self, versions: Vec<(CellName, Version)>) -> Vec<CellName> {
        let known = self.known();
        let is_lacking = |(cell, version): &(_, _)| known.cards.get(cell).is_none_or(|card| card.version < *version);
        versions.into_iter().filter(is_lacking).map(|(cell, _)| cell).collect()
    }

    /// The descriptors that have changed since the last call with this counter, which starts at zero. Decommissioned
    /// cells come last.
    pub fn news_since(&self, seen: &mut u64) -> Vec<Card> {
        let known = self.known();
        let changed = known.index.changed_after(std::mem::replace(seen, known.index.last_change()));
        newer(changed.collect::<BTreeSet<_>>().into_iter().map(|cell| &known.cards[cell]), &[])
    }

    /// Equal for two sets that have the same versions of all descriptors.
    pub fn digest(&self) -> u64 {
        self.known().index.digest()
    }

    pub(super) fn hashes(&self) -> Vec<Hash> {
        self.known().index.hashes()
    }

    /// The buckets in which another set's [`Self::hashes`] differ, and this set's versions in them.
    pub(super) fn differences(&self, theirs: &[Hash]) -> (Buckets, Vec<(CellName, Version)>) {
        let known = self.known();
        let buckets = known.index.differing(theirs);
        (buckets, known.index.versions(buckets).map(|(cell, version)| (cell.clone(), version)).collect())
    }

    /// The number of cells that are not decommissioned.
    pub(super) fn living(&self) -> usize {
        self.known().index.living()
    }

    /// The number of cells other than `own` that are not decommissioned.
    pub(super) fn others(&self, own: &CellName) -> usize {
        self.known().index.others(own)
    }

    /// The `nth` of the other active cells, in an order that differs from cell to cell and changes little when cells
    /// are added or removed.
    pub(super) fn other(&self, own: &CellName, nth: usize) -> Option<CellName> {
        self.known().index.successor(own, nth).cloned()
    }

    /// The first `count` of the other active cells, or all if there are fewer.
    pub(super) fn next_cells(&self, own: &CellName, count: usize) -> Vec<CellName> {
        (0..count.min(self.others(own))).filter_map(|nth| self.other(own, nth)).collect()
    }

    /// On a replica, its cell's feature level. On a gateway, the highest level that a cell has reported.
    pub fn level(&self) -> Level {
        Level::new(self.level.load(Ordering::Relaxed)).max(Level::OLDEST)
    }

    /// The level only rises.
    pub fn note_level(&self, level: Level) {
        self.level.fetch_max(level.get(), Ordering::Relaxed);
    }

    /// How far a cell's log is known to be committed.
    pub fn mark(&self, cell: &CellName) -> Option<Mark> {
        self.marks.of(cell)
    }

    /// Publishes the mark of a cell's leader, which has `checked` the known mark against its log. It has no effect
    /// until the marks of other cells have been received.
    pub fn publish_mark(&self, cell: &CellName, checked: Option<Mark>, mark: Mark) {
        self.marks.publish(cell, checked, mark);
    }

    /// The owners of these ranges, in as many claims as necessary.
    pub fn claims(&self, ranges: &[KeyRange]) -> Vec<Claim> {
        let known = self.known();
        let inside = |range: KeyRange| {
            let cut = move |claim: Claim| Some(Claim { range: claim.range.intersection(range)?, ..claim });
            known.directory.overlapping(range).filter_map(cut)
        };
        let mut claims: Vec<_> = ranges.iter().copied().flat_map(inside).collect();
        claims.sort_by_key(|claim| claim.range.start());
        claims
    }

    /// The owners of these keys: one claim for each whole range that contains any.
    pub(crate) fn claims_of(&self, keys: impl Iterator<Item = PlacementKey>) -> Vec<Claim> {
        let known = self.known();
        let by_start = keys.filter_map(|key| known.directory.claim(key)).map(|claim| (claim.range.start(), claim));
        by_start.collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Merges descriptors into the set. Returns those that were new.
    pub fn take_cards(&self, cards: Vec<Card>) -> Vec<Card> {
        let (mut news, mut moved) = (Vec::new(), Vec::new());
        let (mut has_election, mut has_other_keys) = (false, false);
        {
            let mut known = self.known.write().expect("no panic happens under this lock");
            for card in cards {
                if known.cards.get(&card.cell).is_some_and(|before| before.version >= card.version) {
                    continue;
                }
                moved.extend(card.claims.iter().flat_map(|claim| self.merge(&mut known, claim)));
                known.index.insert(&card);
                known.unheard.remove(&card.cell);
                let before = known.cards.insert(card.cell.clone(), card.clone());
                has_election |= before.as_ref().is_none_or(|before| {
                    before.version.leadership() != card.version.leadership() || before.leader != card.leader
                });
                has_other_keys |= before.map(|before| before.keys).unwrap_or_default() != card.keys;
                news.push(card);
            }
        }
        if !news.is_empty() {
            self.tell(&moved);
        }
        if has_election {
            self.elections.send_modify(|count| *count += 1);
        }
        if has_other_keys {
            self.key_changes.send_modify(|count| *count += 1);
        }
        news
    }

    /// Merges claims from any source. Returns true if they change the owner of a range.
    pub fn take_claims(&self, claims: &[Claim]) -> bool {
        let moved: Vec<_> = {
            let mut known = self.known.write().expect("no panic happens under this lock");
            claims.iter().flat_map(|claim| self.merge(&mut known, claim)).collect()
        };
        if !moved.is_empty() {
            self.tell(&moved);
        }
        !moved.is_empty()
    }

    pub fn listen(&self, listener: impl Fn(&[KeyRange]) + Send + Sync + 'static) {
        self.listeners.lock().expect("no panic happens under this lock").push(Arc::new(listener));
    }

    /// Increments on every change.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Increments whenever the owner of a range changes.
    pub fn moves(&self) -> watch::Receiver<u64> {
        self.moves.subscribe()
    }

    /// Increments whenever a range keeps its owner at a later epoch, after an aborted move or a merge.
    pub fn stays(&self) -> watch::Receiver<u64> {
        self.stays.subscribe()
    }

    /// Returns the ranges whose owner this claim changes.
    fn merge(&self, known: &mut Known, claim: &Claim) -> Vec<KeyRange> {
        if known.stays_by(claim) {
            self.stays.send_modify(|stays| *stays += 1);
        }
        let moved = if is_planted(Planted::DirectoryTakesLowerEpoch) {
            known.directory.overwrite(claim)
        } else {
            known.directory.merge(claim)
        };
        if !moved.is_empty() && !known.cards.contains_key(&claim.cell) {
            known.unheard.insert(claim.cell.clone());
        }
        moved
    }

    fn tell(&self, moved: &[KeyRange]) {
        let listeners = self.listeners.lock().expect("no panic happens under this lock").clone();
        if !moved.is_empty() {
            listeners.iter().for_each(|listener| listener(moved));
            self.moves.send_modify(|moves| *moves += 1);
        }
        self.changes.send_modify(|changes| *changes += 1);
    }

    fn known(&self) -> RwLockReadGuard<'_, Known> {
        self.known.read().expect("no panic happens under this lock")
    }
}

/// The descriptors that a process with these versions lacks, with decommissioned cells last.
fn newer<'a>(cards: impl Iterator<Item = &'a Card>, versions: &[(CellName, Version)]) -> Vec<Card> {
    let theirs: BTreeMap<_, _> = versions.iter().map(|(cell, version)| (cell, *version)).collect();
    let is_newer = |card: &&Card| theirs.get(&card.cell).is_none_or(|version| *version < card.version);
    let mut cards: Vec<Card> = cards.filter(is_newer).cloned().collect();
    cards.sort_by_key(|card| card.is_retired);
    cards
}
