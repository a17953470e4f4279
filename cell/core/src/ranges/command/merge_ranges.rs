//! Merges two adjacent ranges. The result has the higher epoch, so that no key's epoch decreases. Ranges of different
//! eras are not merged.

use cell_types::Era;

use crate::ranges::actions::MergeRanges;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

pub(crate) fn merge_ranges(tables: &mut Tables, effects: &mut Vec<Effect>, merge: &MergeRanges) -> Reply {
    let ranges = &mut tables.cell.ranges;
    let Some(index) = ranges.iter().position(|(range, _)| range.contains(merge.at)) else {
        return Reply::Rejected(Rejection::NoSuchRange);
    };
    let (second, epoch) = ranges[index];
    if second.start() != merge.at {
        return Reply::Done;
    }
    let before = index.checked_sub(1).and_then(|index| ranges.get(index)).copied();
    let Some((joined, first_epoch)) = before.and_then(|(first, epoch)| Some((first.join(second)?, epoch))) else {
        return Reply::Rejected(Rejection::NoSuchRange);
    };
    if Era::of_epoch(epoch) != Era::of_epoch(first_epoch) {
        return Reply::Rejected(Rejection::NoSuchRange);
    }
    if tables.transfers.is_moving_out(joined) {
        return Reply::Rejected(Rejection::RangeBusy);
    }
    ranges.splice(index - 1..=index, [(joined, epoch.max(first_epoch))]);
    effects.push(Effect::CellChanged);
    Reply::Done
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::SplitRange;
    use crate::tests::test_cell::*;

    #[test]
    fn neighbours_become_one_with_the_higher_epoch() {
        let mut cell = TestCell::new();
        cell.apply(SplitRange { at: key(100) });
        // Aborting a move raises the range's epoch.
        let attempt = cell.start_move("0-64", "c1");
        cell.apply(crate::record::AbortMove { attempt, is_refused: false });
        assert_eq!(cell.apply(MergeRanges { at: key(100) }), Reply::Done);
        assert_eq!(cell.ranges(), ["0000000000000000-10000000000000000 2"]);
        assert_eq!(cell.apply(MergeRanges { at: key(100) }), Reply::Done, "asked again");
    }

    #[test]
    fn a_range_that_is_moving_or_has_no_local_neighbour_is_not_merged() {
        let mut cell = TestCell::new();
        assert_eq!(cell.apply(MergeRanges { at: key(0) }), rejected(Rejection::NoSuchRange));
        cell.apply(SplitRange { at: key(100) });
        cell.start_move("0-64", "c1");
        assert_eq!(cell.apply(MergeRanges { at: key(100) }), rejected(Rejection::RangeBusy));
    }
}
