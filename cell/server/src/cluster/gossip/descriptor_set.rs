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

use super::descriptor::{Descriptor, PublicKey, Version};
use super::index::{Buckets, Hash, Index};
use super::marks::{CommitMark, CommitMarks};

/// A new leader sends its descriptor on every link once it has applied its predecessor's entries, which takes a second
/// on a busy machine.
pub(super) const ANNOUNCED_WITHIN: Duration = Duration::from_secs(3);

/// Called with the ranges whose owner has changed, as soon as that is known. It must not block.
type Listener = Arc<dyn Fn(&[KeyRange]) + Send + Sync>;

/// The descriptors by cell, and the directory that follows from their claims. A stale entry is harmless, because cells
/// check ownership.
#[derive(Default)]
pub struct DescriptorSet {
    inner: RwLock<Inner>,
    pub(super) marks: CommitMarks,
    listeners: Mutex<Vec<Listener>>,
    changes: watch::Sender<u64>,
    moves: watch::Sender<u64>,
    epoch_bumps: watch::Sender<u64>,
    /// Increments whenever a cell has a newer leader.
    elections: watch::Sender<u64>,
    /// Increments whenever a cell's keys change.
    pub(super) key_changes: watch::Sender<u64>,
    level: AtomicU32,
    expected: watch::Sender<Option<CellName>>,
}

#[derive(Default)]
struct Inner {
    descriptors: BTreeMap<CellName, Descriptor>,
    index: Index,
    directory: Directory,
    /// Cells that have gained a range and have no descriptor. They may have lost the range since.
    undiscovered: BTreeSet<CellName>,
}

impl Inner {
    /// Whether this claim keeps the range's owner and raises its epoch.
    fn is_epoch_bump(&self, claim: &Claim) -> bool {
        self.directory.owner(claim.range.start()).is_some_and(|(cell, at)| *cell == claim.cell && at < claim.epoch)
    }
}

/// A replica that a caller presumes to be the leader of its cell.
#[derive(Debug)]
pub(crate) struct PresumedLeader {
    cell: CellName,
    replica: ReplicaName,
    /// The leadership version of the cell's descriptor at that time, which may name an earlier leader.
    leadership: Version,
}

impl DescriptorSet {
    /// The owner of a key, as far as it is known.
    pub fn owner(&self, key: PlacementKey) -> Option<CellName> {
        self.inner().directory.owner(key).map(|(cell, _)| cell.clone())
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
        self.inner().directory.owner(key).is_some_and(|(owner, _)| owner == cell)
    }

    pub fn ranges_of(&self, cell: &CellName) -> Vec<KeyRange> {
        self.inner().directory.ranges_of(cell).collect()
    }

    /// The cells that own all or part of a range at a later epoch than this claim. The claim's own cell may be among
    /// them.
    pub fn successors(&self, claim: &Claim) -> BTreeSet<CellName> {
        self.later(claim).into_iter().map(|other| other.cell).collect()
    }

    /// The claims of other cells that supersede this claim.
    pub fn superseding_claims(&self, claim: &Claim) -> Vec<Claim> {
        self.later(claim).into_iter().filter(|other| other.cell != claim.cell).collect()
    }

    /// Whether another cell's claim supersedes this claim.
    pub fn is_superseded(&self, claim: &Claim) -> bool {
        !self.superseding_claims(claim).is_empty()
    }

    fn later(&self, claim: &Claim) -> Vec<Claim> {
        let inner = self.inner();
        // The fast path: usually there is no later claim.
        if inner.directory.highest_epoch(claim.range) <= Some(claim.epoch) {
            return Vec::new();
        }
        inner.directory.overlapping(claim.range).filter(|other| other.epoch > claim.epoch).collect()
    }

    /// The replica of a cell to contact, and the cell's incarnation. The last known leader comes first, then the others
    /// in turn.
    pub fn replica(&self, cell: &CellName, attempt: usize) -> Option<(ReplicaName, Incarnation)> {
        let inner = self.inner();
        let descriptor = inner.descriptors.get(cell)?;
        let others =
            descriptor.replicas.iter().map(|(replica, _)| replica).filter(|replica| **replica != descriptor.leader);
        let mut all = std::iter::once(&descriptor.leader).chain(others);
        let index = attempt % descriptor.replicas.len().max(1);
        Some((all.nth(index)?.clone(), descriptor.incarnation))
    }

    /// Starts to presume that this replica is its cell's leader.
    pub(crate) fn presume_leader(&self, cell: &CellName, replica: &ReplicaName) -> PresumedLeader {
        let leadership = self
            .inner()
            .descriptors
            .get(cell)
            .map_or_else(Version::default, |descriptor| descriptor.version.leadership());
        PresumedLeader { cell: cell.clone(), replica: replica.clone(), leadership }
    }

    /// Whether another leader has become known since.
    pub(crate) fn is_replaced(&self, presumed: &PresumedLeader) -> bool {
        let is_from_later_leader = |descriptor: &Descriptor| {
            descriptor.version.leadership() > presumed.leadership && descriptor.leader != presumed.replica
        };
        self.inner().descriptors.get(&presumed.cell).is_some_and(is_from_later_leader)
    }

    /// Waits until another leader is known. A leader that hangs or loses its machine closes no connection, so this is
    /// faster than any timeout.
    pub(crate) async fn replaced(&self, presumed: &PresumedLeader) {
        let mut changes = self.elections.subscribe();
        while !self.is_replaced(presumed) {
            changes.changed().await.expect("the board outlives this call");
        }
    }

    /// Waits until it is certain that a replica that was contacted instead of the known leader is not a newer leader,
    /// which would have sent its descriptor by then. A leader that was deposed during a partition claims to lead for as
    /// long as the partition lasts.
    pub(crate) async fn proven_stale(&self, presumed: &PresumedLeader) {
        let is_another = || {
            self.inner().descriptors.get(&presumed.cell).is_some_and(|descriptor| descriptor.leader != presumed.replica)
        };
        if is_another() {
            sleep(ANNOUNCED_WITHIN).await;
            if is_another() {
                return;
            }
        }
        pending().await
    }

    /// Waits until a newer leadership is known, even one of the same replica.
    pub(crate) async fn next_leadership(&self, presumed: &PresumedLeader) {
        let mut changes = self.elections.subscribe();
        while self.presume_leader(&presumed.cell, &presumed.replica).leadership <= presumed.leadership {
            changes.changed().await.expect("the board outlives this call");
        }
    }

    /// Whether the cell is decommissioned. It then owns nothing, and only reports where its ranges have moved.
    pub fn is_decommissioned(&self, cell: &CellName) -> bool {
        self.inner().descriptors.get(cell).is_some_and(|descriptor| descriptor.is_retired)
    }

    /// Whether a descriptor of the cell is known, including that of a decommissioned cell.
    pub fn knows(&self, cell: &CellName) -> bool {
        self.inner().descriptors.contains_key(cell)
    }

    /// Cells that own a range but have no descriptor. After a start, the replicated state names cells before their
    /// descriptors arrive.
    pub fn undiscovered_owners(&self) -> BTreeSet<CellName> {
        let inner = self.inner();
        inner.undiscovered.iter().filter(|cell| inner.directory.ranges_of(cell).next().is_some()).cloned().collect()
    }

    /// Waits until the cell has a descriptor, or owns no range.
    pub async fn discovered(&self, cell: &CellName) {
        let mut changes = self.changes();
        while !self.knows(cell) && !self.ranges_of(cell).is_empty() {
            changes.changed().await.expect("the board outlives this call");
        }
    }

    pub fn cells(&self) -> Vec<CellName> {
        self.inner()
            .descriptors
            .values()
            .filter(|descriptor| !descriptor.is_retired)
            .map(|descriptor| descriptor.cell.clone())
            .collect()
    }

    /// The public keys of all cells except one.
    pub fn keys(&self, except: &CellName) -> Vec<PublicKey> {
        let inner = self.inner();
        let descriptors = inner.descriptors.values().filter(|descriptor| descriptor.cell != *except);
        descriptors.flat_map(|descriptor| descriptor.keys.iter().copied()).collect()
    }

    /// The number of known cells, including decommissioned ones.
    pub fn count(&self) -> usize {
        self.inner().descriptors.len()
    }

    /// Every replica of every known cell, and whether its cell is decommissioned.
    pub(crate) fn replicas(&self) -> Vec<(CellName, ReplicaName, bool)> {
        let of = |descriptor: &Descriptor| -> Vec<_> {
            descriptor
                .replicas
                .iter()
                .map(|(replica, _)| (descriptor.cell.clone(), replica.clone(), descriptor.is_retired))
                .collect()
        };
        self.inner().descriptors.values().flat_map(of).collect()
    }

    pub fn get(&self, cell: &CellName) -> Option<Descriptor> {
        self.inner().descriptors.get(cell).cloned()
    }

    pub fn versions(&self) -> Vec<(CellName, Version)> {
        self.inner().descriptors.iter().map(|(cell, descriptor)| (cell.clone(), descriptor.version)).collect()
    }

    /// The descriptors that a process with these versions lacks, with decommissioned cells last.
    pub fn newer_than(&self, versions: &[(CellName, Version)]) -> Vec<Descriptor> {
        newer(self.inner().descriptors.values(), versions)
    }

    /// Like [`Self::newer_than`], within some buckets.
    pub(super) fn newer_in(&self, buckets: Buckets, versions: &[(CellName, Version)]) -> Vec<Descriptor> {
        let inner = self.inner();
        newer(inner.index.versions(buckets).map(|(cell, _)| &inner.descriptors[cell]), versions)
    }

    /// The cells for which this set lacks the listed version.
    pub(super) fn older_than(&self, versions: Vec<(CellName, Version)>) -> Vec<CellName> {
        let inner = self.inner();
        let is_lacking = |(cell, version): &(_, _)| {
            inner.descriptors.get(cell).is_none_or(|descriptor| descriptor.version < *version)
        };
        versions.into_iter().filter(is_lacking).map(|(cell, _)| cell).collect()
    }

    /// The descriptors that have changed since the last call with this counter, which starts at zero. Decommissioned
    /// cells come last.
    pub fn changed_since(&self, seen: &mut u64) -> Vec<Descriptor> {
        let inner = self.inner();
        let changed = inner.index.changed_after(std::mem::replace(seen, inner.index.last_change()));
        newer(changed.collect::<BTreeSet<_>>().into_iter().map(|cell| &inner.descriptors[cell]), &[])
    }

    /// Equal for two sets that have the same versions of all descriptors.
    pub fn digest(&self) -> u64 {
        self.inner().index.digest()
    }

    pub(super) fn hashes(&self) -> Vec<Hash> {
        self.inner().index.hashes()
    }

    /// The buckets in which another set's [`Self::hashes`] differ, and this set's versions in them.
    pub(super) fn differences(&self, theirs: &[Hash]) -> (Buckets, Vec<(CellName, Version)>) {
        let inner = self.inner();
        let buckets = inner.index.differing(theirs);
        (buckets, inner.index.versions(buckets).map(|(cell, version)| (cell.clone(), version)).collect())
    }

    /// The number of cells that are not decommissioned.
    pub(super) fn active_count(&self) -> usize {
        self.inner().index.active_count()
    }

    /// The number of cells other than `own` that are not decommissioned.
    pub(super) fn others(&self, own: &CellName) -> usize {
        self.inner().index.others(own)
    }

    /// The `nth` of the other active cells, in an order that differs from cell to cell and changes little when cells
    /// are added or removed.
    pub(super) fn other(&self, own: &CellName, nth: usize) -> Option<CellName> {
        self.inner().index.successor(own, nth).cloned()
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
    pub fn raise_level(&self, level: Level) {
        self.level.fetch_max(level.get(), Ordering::Relaxed);
    }

    /// How far a cell's log is known to be committed.
    pub fn mark(&self, cell: &CellName) -> Option<CommitMark> {
        self.marks.of(cell)
    }

    /// Publishes the mark of a cell's leader, which has `checked` the known mark against its log. It has no effect
    /// until the marks of other cells have been received.
    pub fn publish_mark(&self, cell: &CellName, checked: Option<CommitMark>, mark: CommitMark) {
        self.marks.publish(cell, checked, mark);
    }

    /// The owners of these ranges, in as many claims as necessary.
    pub fn claims(&self, ranges: &[KeyRange]) -> Vec<Claim> {
        let inner = self.inner();
        let inside = |range: KeyRange| {
            let cut = move |claim: Claim| Some(Claim { range: claim.range.intersection(range)?, ..claim });
            inner.directory.overlapping(range).filter_map(cut)
        };
        let mut claims: Vec<_> = ranges.iter().copied().flat_map(inside).collect();
        claims.sort_by_key(|claim| claim.range.start());
        claims
    }

    /// The owners of these keys: one claim for each whole range that contains any.
    pub(crate) fn claims_of(&self, keys: impl Iterator<Item = PlacementKey>) -> Vec<Claim> {
        let inner = self.inner();
        let by_start = keys.filter_map(|key| inner.directory.claim(key)).map(|claim| (claim.range.start(), claim));
        by_start.collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Merges descriptors into the set. Returns those that were new.
    pub fn merge_descriptors(&self, descriptors: Vec<Descriptor>) -> Vec<Descriptor> {
        let (mut added, mut moved) = (Vec::new(), Vec::new());
        let (mut has_election, mut has_other_keys) = (false, false);
        {
            let mut inner = self.inner.write().expect("no panic happens under this lock");
            for descriptor in descriptors {
                if inner.descriptors.get(&descriptor.cell).is_some_and(|before| before.version >= descriptor.version) {
                    continue;
                }
                moved.extend(descriptor.claims.iter().flat_map(|claim| self.merge(&mut inner, claim)));
                inner.index.insert(&descriptor);
                inner.undiscovered.remove(&descriptor.cell);
                let before = inner.descriptors.insert(descriptor.cell.clone(), descriptor.clone());
                has_election |= before.as_ref().is_none_or(|before| {
                    before.version.leadership() != descriptor.version.leadership() || before.leader != descriptor.leader
                });
                has_other_keys |= before.map(|before| before.keys).unwrap_or_default() != descriptor.keys;
                added.push(descriptor);
            }
        }
        if !added.is_empty() {
            self.notify(&moved);
        }
        if has_election {
            self.elections.send_modify(|count| *count += 1);
        }
        if has_other_keys {
            self.key_changes.send_modify(|count| *count += 1);
        }
        added
    }

    /// Merges claims from any source. Returns true if they change the owner of a range.
    pub fn merge_claims(&self, claims: &[Claim]) -> bool {
        let moved: Vec<_> = {
            let mut inner = self.inner.write().expect("no panic happens under this lock");
            claims.iter().flat_map(|claim| self.merge(&mut inner, claim)).collect()
        };
        if !moved.is_empty() {
            self.notify(&moved);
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
    pub fn epoch_bumps(&self) -> watch::Receiver<u64> {
        self.epoch_bumps.subscribe()
    }

    /// Returns the ranges whose owner this claim changes.
    fn merge(&self, inner: &mut Inner, claim: &Claim) -> Vec<KeyRange> {
        if inner.is_epoch_bump(claim) {
            self.epoch_bumps.send_modify(|epoch_bumps| *epoch_bumps += 1);
        }
        let moved = if is_planted(Planted::DirectoryTakesLowerEpoch) {
            inner.directory.overwrite(claim)
        } else {
            inner.directory.merge(claim)
        };
        if !moved.is_empty() && !inner.descriptors.contains_key(&claim.cell) {
            inner.undiscovered.insert(claim.cell.clone());
        }
        moved
    }

    fn notify(&self, moved: &[KeyRange]) {
        let listeners = self.listeners.lock().expect("no panic happens under this lock").clone();
        if !moved.is_empty() {
            listeners.iter().for_each(|listener| listener(moved));
            self.moves.send_modify(|moves| *moves += 1);
        }
        self.changes.send_modify(|changes| *changes += 1);
    }

    fn inner(&self) -> RwLockReadGuard<'_, Inner> {
        self.inner.read().expect("no panic happens under this lock")
    }
}

/// The descriptors that a process with these versions lacks, with decommissioned cells last.
fn newer<'a>(descriptors: impl Iterator<Item = &'a Descriptor>, versions: &[(CellName, Version)]) -> Vec<Descriptor> {
    let theirs: BTreeMap<_, _> = versions.iter().map(|(cell, version)| (cell, *version)).collect();
    let is_newer =
        |descriptor: &&Descriptor| theirs.get(&descriptor.cell).is_none_or(|version| *version < descriptor.version);
    let mut descriptors: Vec<Descriptor> = descriptors.filter(is_newer).cloned().collect();
    descriptors.sort_by_key(|descriptor| descriptor.is_retired);
    descriptors
}
