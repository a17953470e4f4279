//! Merges neighbouring ranges in cells that have more ranges than are useful.

use std::collections::BTreeMap;

use cell_types::{Era, KeyRange, PlacementKey};

use crate::balance::WORTH;
use crate::cell::Purpose;
use crate::ledger::{Carrier, Ledger};
use crate::{Action, Policy, Verb, room};

/// With this many ranges, a cell can shed any fraction of its load to within an eighth.
const USEFUL: usize = 8;

/// A cluster's only cell is merged down to one range under either policy.
pub(crate) fn merge(ledger: &Ledger<'_>, balance: Policy) -> Vec<Action> {
    let alone = ledger.cells.all.iter().filter(|cell| cell.purpose == Purpose::Serves).count() == 1;
    if balance == Policy::Manual && !alone {
        return Vec::new();
    }
    let rests = |carrier: &&Carrier<'_>| carrier.cell.purpose == Purpose::Serves && !carrier.changes;
    // To a new leader all ranges seem light.
    let knows = |carrier: &&Carrier<'_>| alone || !carrier.status.measuring;
    // A nearly full cell would split them again, to find a range that fits elsewhere.
    let has_room = |carrier: &&Carrier<'_>| alone || room::excess_bytes(carrier.cell.seen).is_none();
    let merge = |carrier: &Carrier<'_>| {
        // Two ranges that are not worth a move together will not be split again.
        let (useful, limit) = if alone { (1, f64::INFINITY) } else { (USEFUL, WORTH * ledger.share) };
        let at = lightest_pair(carrier, limit).filter(|_| carrier.pieces.len() > useful)?;
        let (cell, leader) = (carrier.cell.name.clone(), carrier.leader.clone());
        let why = match alone {
            true => format!("{cell} is the only active cell, so it needs only one range"),
            false => format!("{cell} has {} ranges, and these two are lightly loaded", carrier.pieces.len()),
        };
        Some(Action { verb: Verb::Merge { cell, leader, at }, why })
    };
    ledger.carriers.iter().filter(rests).filter(knows).filter(has_room).filter_map(merge).collect()
}

/// The boundary between the two neighbours with the lowest combined weight. Pairs that would be split again, at their
/// next peak or for a cutover, are skipped.
fn lightest_pair(carrier: &Carrier<'_>, limit: f64) -> Option<PlacementKey> {
    let may_be_one = |both: KeyRange| limit.is_infinite() || !carrier.status.took_too_long.contains(&both);
    let pairs = carrier.pieces.windows(2).filter(|pair| pair[0].range.join(pair[1].range).is_some_and(may_be_one));
    // A row's era follows from the epoch of its range, so a merge would change it.
    let eras: BTreeMap<_, _> =
        carrier.status.ranges.iter().map(|(range, epoch)| (range, Era::of_epoch(*epoch))).collect();
    let pairs = pairs.filter(|pair| eras.get(&pair[0].range) == eras.get(&pair[1].range));
    let weighed = pairs.map(|pair| ((pair[0].weight + pair[1].weight).at_peak(), pair[1].range.start()));
    let lightest = weighed.min_by(|(a, _), (b, _)| a.total_cmp(b));
    lightest.filter(|(weight, _)| *weight <= limit).map(|(_, at)| at)
}
