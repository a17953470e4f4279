//! Merges neighbouring ranges in cells that have more ranges than are useful.

use std::collections::BTreeMap;

use cell_types::{Era, KeyRange, PlacementKey};

use crate::balance::MOVE_MIN;
use crate::cell::Purpose;
use crate::load_map::{CellLoad, LoadMap};
use crate::{Action, Policy, Verb, space};

/// With this many ranges, a cell can shed any fraction of its load to within an eighth.
const USEFUL_RANGES: usize = 8;

/// A cluster's only cell is merged down to one range under either policy.
pub(crate) fn merge(load_map: &LoadMap<'_>, balance: Policy) -> Vec<Action> {
    let alone = load_map.cells.all.iter().filter(|cell| cell.purpose == Purpose::Serving).count() == 1;
    if balance == Policy::Manual && !alone {
        return Vec::new();
    }
    let is_unchanged = |entry: &&CellLoad<'_>| entry.cell.purpose == Purpose::Serving && !entry.is_changing;
    // To a new leader all ranges seem light.
    let is_measured = |entry: &&CellLoad<'_>| alone || !entry.status.measuring;
    // A nearly full cell would split them again, to find a range that fits elsewhere.
    let has_room = |entry: &&CellLoad<'_>| alone || space::excess_bytes(entry.cell.observed).is_none();
    let merge = |entry: &CellLoad<'_>| {
        // Two ranges that are not worth a move together will not be split again.
        let (useful, limit) = if alone { (1, f64::INFINITY) } else { (USEFUL_RANGES, MOVE_MIN * load_map.share) };
        let at = lightest_pair(entry, limit).filter(|_| entry.pieces.len() > useful)?;
        let (cell, leader) = (entry.cell.name.clone(), entry.leader.clone());
        let why = match alone {
            true => format!("{cell} is the only active cell, so it needs only one range"),
            false => format!("{cell} has {} ranges, and these two are lightly loaded", entry.pieces.len()),
        };
        Some(Action { verb: Verb::Merge { cell, leader, at }, why })
    };
    load_map.entries.iter().filter(is_unchanged).filter(is_measured).filter(has_room).filter_map(merge).collect()
}

/// The boundary between the two neighbours with the lowest combined weight. Pairs that would be split again, at their
/// next peak or for a cutover, are skipped.
fn lightest_pair(entry: &CellLoad<'_>, limit: f64) -> Option<PlacementKey> {
    let may_merge = |both: KeyRange| limit.is_infinite() || !entry.status.cutover_timeouts.contains(&both);
    let pairs = entry.pieces.windows(2).filter(|pair| pair[0].range.join(pair[1].range).is_some_and(may_merge));
    // A row's era follows from the epoch of its range, so a merge would change it.
    let eras: BTreeMap<_, _> =
        entry.status.ranges.iter().map(|(range, epoch)| (range, Era::of_epoch(*epoch))).collect();
    let pairs = pairs.filter(|pair| eras.get(&pair[0].range) == eras.get(&pair[1].range));
    let weighed = pairs.map(|pair| ((pair[0].weight + pair[1].weight).at_peak(), pair[1].range.start()));
    let lightest = weighed.min_by(|(a, _), (b, _)| a.total_cmp(b));
    lightest.filter(|(weight, _)| *weight <= limit).map(|(_, at)| at)
}
