//! Deletes the segments that no cell refers to, and has those repacked that are mostly garbage.
//!
//! **Invariant:** a segment is deleted only after two counts without a reference, which cover all its keys at the same ownership
//! epochs, began after it stopped taking references, and lie [`super::Settings::keep`] apart. A cell gives no count for a range that is
//! moving, during a restore, or while its backup is far behind.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::State;
use cell_core::cold::{Live, Segment, SegmentId, Unreferenced, Usage};
use cell_core::record::ColdCommand;
use cell_types::planted::{Planted, is_planted};
use cell_types::restore::RestoreStage;
use cell_types::{KeyRange, OwnedRange, PlacementKey, Timestamp};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::leader::Leader;
use super::{Error, Op};

/// The segments of one request and one command.
const BATCH_LEN: usize = 1_024;

/// A backup that is further behind may need segments for longer than they are kept.
const BACKUP_LAG_MAX: Duration = Duration::from_hours(24);

/// The references in one range, at this log time or later.
pub(super) struct Census {
    pub(super) owned: OwnedRange,
    pub(super) time: Timestamp,
    pub(super) live: BTreeMap<SegmentId, Live>,
}

/// A census as far as it concerns the segments of a request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Count {
    owned: OwnedRange,
    /// `None`: the range has no census that can be relied on.
    time: Option<Timestamp>,
    live: BTreeMap<SegmentId, Live>,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Unknown,
    Keep(Usage),
    Delete,
}

/// Runs at the leader of the key's owner, after a confirmation of its leadership.
pub(super) fn answer(
    leader: &Leader,
    key: PlacementKey,
    segments: &[SegmentId],
    repack: Vec<SegmentId>,
) -> Result<Count, Error> {
    let find = |state: &State| {
        let owned = *state.ranges().iter().find(|(range, _)| range.contains(key))?;
        let is_moving = state.transfers().outgoing.iter().any(|leaving| leaving.range.overlaps(owned.0));
        let is_restoring = state.restore_stage().is_some_and(|(_, stage)| stage != RestoreStage::Done);
        Some((owned, state.owns(key) && !is_moving && !is_restoring))
    };
    let found = leader.cold.query(|state| Ok(find(state)))?;
    let (owned, is_settled) = found.ok_or(Error::Rejected(cell_core::Rejection::NotOwner))?;
    let is_backed_up = (leader.cold.parts.is_backup_within)(BACKUP_LAG_MAX.min(leader.cold.settings.keep));
    let mut ledger = leader.ledger();
    ledger.repack.extend(repack);
    let census = ledger.census.iter().find(|census| census.owned == owned && is_settled && is_backed_up);
    let live = segments.iter().filter_map(|id| Some((*id, *census?.live.get(id)?))).collect();
    Ok(Count { owned, time: census.map(|census| census.time), live })
}

/// Only the store's owner may call it.
pub(super) async fn collect(leader: &Leader) -> Result<(), Error> {
    let cold = &leader.cold;
    for batch in leader.inventory().await?.chunks(BATCH_LEN) {
        // An orphan has no checksum.
        let is_wasteful = |segment: &Segment| 2 * segment.usage.live.bytes < segment.len.into() || !segment.is_stored;
        let repack = batch.iter().filter(|(_, segment)| segment.usage.live.bytes > 0 && is_wasteful(segment));
        let (segments, repack): (Vec<_>, Vec<_>) =
            (batch.iter().map(|(id, _)| *id).collect(), repack.map(|(id, _)| *id).collect());
        let last = batch.iter().map(|(_, segment)| segment.last).max().expect("a batch is not empty");
        let mut counts = count(leader, (batch[0].0.home, last), &segments, &repack).await;
        if is_planted(Planted::GarbageIgnoresOtherCells) {
            let ranges = cold.query(|state| Ok(state.ranges().to_vec()))?;
            counts.iter_mut().filter(|count| !ranges.contains(&count.owned)).for_each(|count| count.live.clear());
        }
        let mut changes = Vec::new();
        for (id, segment) in batch {
            match judge(*id, segment, &counts, cold.parts.replica.time(), cold.settings.keep) {
                Verdict::Keep(usage) if usage != segment.usage => changes.push((*id, usage)),
                Verdict::Keep(_) | Verdict::Unknown => {}
                Verdict::Delete => delete(leader, *id).await?,
            }
        }
        if !changes.is_empty() {
            cold.commit(ColdCommand::SetUsage(changes)).await?;
        }
    }
    leader.inventory().await.map(drop)
}

/// Asks the owners of these keys, in order and until one fails. Their next walks move their extents out of `repack`.
pub(super) async fn count(
    leader: &Leader,
    (first, last): (PlacementKey, PlacementKey),
    segments: &[SegmentId],
    repack: &[SegmentId],
) -> Vec<Count> {
    let (mut counts, mut next) = (Vec::new(), Some(first));
    while let Some(key) = next {
        let request = Op::Count { key, segments: segments.to_vec(), repack: repack.to_vec() };
        let count: Count = match leader.cold.call(key, &request).await {
            Ok(count) => count,
            Err(error) => {
                tracing::debug!(%error, "failed to count the references to segments; they are kept");
                break;
            }
        };
        next = u64::try_from(count.owned.0.end()).ok().map(PlacementKey::new).filter(|next| *next <= last);
        counts.push(count);
    }
    counts
}

async fn delete(leader: &Leader, id: SegmentId) -> Result<(), Error> {
    let (cold, _changing) = (&leader.cold, leader.changing.lock().await);
    cold.parts.replica.read_index().await?;
    let Some(segment) = cold.query(|state| state.segment(id))?.filter(|it| it.usage.unreferenced.is_some()) else {
        return Ok(());
    };
    // A walk can take hours, and the cluster may have lost the store since its start.
    if !cold.is_owner(false).await? {
        return Err(Error::Guest);
    }
    cold.delete(id, &segment).await?;
    tracing::info!(segment = %id, bytes = segment.len, "deleted a segment that has no references");
    cold.commit(ColdCommand::Forget(id)).await.map(drop)
}

/// `counts` ascend. Pure.
fn judge(id: SegmentId, segment: &Segment, counts: &[Count], now: Timestamp, keep: Duration) -> Verdict {
    let keys = KeyRange::new(id.home, u128::from(segment.last.get()) + 1).expect("a segment's keys ascend");
    let (mut covered, mut live, mut epochs, mut times) = (u128::from(id.home.get()), Live::default(), 0, Vec::new());
    for Count { owned: (range, epoch), time, live: found } in counts.iter().filter(|count| count.owned.0.overlaps(keys))
    {
        // A census from before the segment cannot have seen it.
        let Some(time) = time.filter(|time| *time > segment.opened && u128::from(range.start().get()) <= covered)
        else {
            return Verdict::Unknown;
        };
        (covered, epochs) = (range.end(), xxh3_64_with_seed(&epoch.get().to_le_bytes(), epochs));
        live += found.get(&id).copied().unwrap_or_default();
        times.push(time);
    }
    let (Some(&oldest), Some(&newest), true) = (times.iter().min(), times.iter().max(), covered >= keys.end()) else {
        return Verdict::Unknown;
    };
    if live.bytes > 0 || oldest < segment.opened.plus(segment.open_for) {
        return Verdict::Keep(Usage { live, unreferenced: None });
    }
    match segment.usage.unreferenced.filter(|first| first.epochs == epochs) {
        Some(first) if oldest >= first.since.plus(keep) => Verdict::Delete,
        first => {
            Verdict::Keep(Usage { live, unreferenced: first.or(Some(Unreferenced { since: now.max(newest), epochs })) })
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_types::Epoch;

    use super::*;

    const KEEP: Duration = Duration::from_hours(9 * 24);
    const ID: SegmentId = SegmentId { home: PlacementKey::new(0x10 << 56), random: 1 };

    fn hour(hours: u64) -> Timestamp {
        Timestamp::default().plus(Duration::from_hours(hours))
    }

    /// Its keys lie in both halves of the key space.
    fn segment(usage: Usage) -> Segment {
        let (last, store) = (PlacementKey::new(0x90 << 56), String::new());
        Segment {
            last,
            len: 9,
            checksum: 0,
            store,
            guest: None,
            opened: hour(1),
            open_for: Duration::from_hours(1),
            is_stored: true,
            usage,
            pieces: Vec::new(),
        }
    }

    fn counts(at: u64, epoch: u64, live_in_second: u64) -> Vec<Count> {
        let (low, high) = KeyRange::ALL.split(PlacementKey::new(0x80 << 56)).unwrap();
        let count = |range, bytes| Count {
            owned: (range, Epoch::new(epoch)),
            time: Some(hour(at)),
            live: [(ID, Live { bytes, messages: 0 })].into(),
        };
        vec![count(low, 0), count(high, live_in_second)]
    }

    fn marked() -> Segment {
        let Verdict::Keep(usage) = judge(ID, &segment(Usage::default()), &counts(3, 1, 0), hour(3), KEEP) else {
            panic!("it is kept")
        };
        segment(usage)
    }

    #[test]
    fn a_segment_is_deleted_after_two_counts_without_a_reference_that_lie_far_enough_apart() {
        assert_eq!(judge(ID, &marked(), &counts(218, 1, 0), hour(900), KEEP), Verdict::Keep(marked().usage));
        assert_eq!(judge(ID, &marked(), &counts(219, 1, 0), hour(219), KEEP), Verdict::Delete);
    }

    #[test]
    fn a_reference_in_another_cell_or_a_new_epoch_restarts_the_wait() {
        let kept = |counts: &[Count]| match judge(ID, &marked(), counts, hour(300), KEEP) {
            Verdict::Keep(usage) => usage.unreferenced.map(|first| first.since),
            other => panic!("{other:?}"),
        };

        assert_eq!([kept(&counts(300, 1, 5)), kept(&counts(300, 2, 0))], [None, Some(hour(300))]);
    }

    #[test]
    fn counts_that_miss_a_key_or_precede_the_last_reference_prove_nothing() {
        let mut unsettled = counts(300, 1, 0);
        unsettled[1].time = None;

        for partial in [&unsettled[..], &counts(300, 1, 0)[..1], &counts(300, 1, 0)[1..], &counts(1, 1, 0)[..]] {
            assert_eq!(judge(ID, &marked(), partial, hour(300), KEEP), Verdict::Unknown);
        }
        let early = Segment { opened: hour(2).plus(Duration::from_secs(1)), ..segment(Usage::default()) };
        assert_eq!(judge(ID, &early, &counts(3, 1, 0), hour(3), KEEP), Verdict::Keep(Usage::default()));
    }
}
