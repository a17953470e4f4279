//! Compares the cell's segments with the folder or bucket that must hold them. A backup is complete only while it finds all.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

use cell_backup::Store;
use cell_core::cold::{Segment, SegmentId, Usage};
use cell_core::record::ColdCommand;
use cell_types::{KeyRange, PlacementKey, Timestamp};
use tokio::time::sleep;

use super::Error;
use super::leader::{Leader, Source};

/// A check makes at most one request for each segment, and is repeated after this time for each.
const PERIOD_PER_SEGMENT: Duration = Duration::from_secs(15);
const PERIOD_MAX: Duration = Duration::from_hours(24);

/// The pause after a check that has found a problem is at most this long.
const RETRY_MAX: Duration = Duration::from_mins(10);

pub(super) async fn run(leader: &Leader) -> Infallible {
    loop {
        let has_failed = !check(leader).await.is_empty();
        let segments = u32::try_from(leader.segments()).unwrap_or(u32::MAX).max(1);
        sleep((PERIOD_PER_SEGMENT * segments).min(if has_failed { RETRY_MAX } else { PERIOD_MAX })).await;
    }
}

/// Returns what is wrong, and shows it in the status. A backup gets the segments in pieces that it lacks.
pub(super) async fn check(leader: &Leader) -> Vec<Error> {
    let mut errors = Vec::new();
    let outcome = find_missing(leader, &mut errors).await;
    // The probe and the backup report an outage, and notice its end.
    if outcome.is_ok() {
        leader.report(Source::Audit, errors.iter().max_by_key(|error| error.problem()));
    }
    errors.extend(outcome.err());
    errors
}

async fn find_missing(leader: &Leader, errors: &mut Vec<Error>) -> Result<(), Error> {
    let (cold, mut inventory) = (&leader.cold, leader.inventory().await?);
    inventory.retain(|(_, segment)| segment.is_stored && segment.usage.live.bytes > 0);
    if inventory.is_empty() {
        return Ok(());
    }
    let Some(store) = cold.whole_store().await? else { return Ok(()) };
    let listed = list_segments(store, inventory.iter().map(|(id, _)| folder_of(id.home)).collect()).await?;
    for (id, segment) in inventory.iter().filter(|(id, segment)| listed.get(id) != Some(&segment.len.into())) {
        if !cold.is_in_cells() {
            let is_moved = segment.store != cold.settings.name;
            errors.push(if is_moved { Error::OtherStore(segment.store.clone()) } else { Error::Missing(*id) });
            continue;
        }
        match cold.read_whole(*id, segment).await {
            Ok(bytes) => store.put(&id.to_string(), bytes).await?,
            Err(error) => errors.push(error),
        }
    }
    Ok(())
}

/// Gives a row to each object in the cell's ranges that has none, as after a restore to an earlier time. It is then deleted like any
/// segment, once no cell has referred to it for long enough.
pub(super) async fn adopt_orphans(leader: &Leader) -> Result<(), Error> {
    let cold = &leader.cold;
    let Some(store) = cold.whole_store().await? else { return Ok(()) };
    let (ranges, present) = (cold.query(|state| Ok(state.ranges().to_vec()))?, store.folders("segments/").await?);
    let first_bytes = |range: KeyRange| range.start().get() >> 56..=((range.end() - 1) >> 56) as u64;
    let own =
        ranges.iter().flat_map(|(range, _)| first_bytes(*range)).map(|byte| folder_of(PlacementKey::new(byte << 56)));
    let folders = own.filter(|folder| present.contains(folder)).collect();
    for (id, len) in list_segments(store, folders).await? {
        if cold.query(|state| Ok(state.owns(id.home) && state.segment(id)?.is_none()))? {
            let orphan = Segment {
                last: PlacementKey::new(u64::MAX),
                len: u32::try_from(len).unwrap_or(u32::MAX),
                checksum: 0,
                store: cold.settings.name.clone(),
                guest: None,
                opened: Timestamp::default(),
                open_for: Duration::ZERO,
                is_stored: false,
                usage: Usage::default(),
                pieces: Vec::new(),
            };
            cold.commit(ColdCommand::Open(id, orphan)).await?;
        }
    }
    Ok(())
}

pub(crate) fn folder_of(home: PlacementKey) -> String {
    format!("segments/{:02x}/", home.get() >> 56)
}

/// The segments in these folders, each with its length.
pub(crate) async fn list_segments(
    store: &dyn Store,
    folders: BTreeSet<String>,
) -> Result<BTreeMap<SegmentId, u64>, Error> {
    let mut segments = BTreeMap::new();
    for folder in folders {
        let listed = store.list(&folder).await?;
        segments.extend(listed.into_iter().filter_map(|object| Some((object.name.parse().ok()?, object.len))));
    }
    Ok(segments)
}
