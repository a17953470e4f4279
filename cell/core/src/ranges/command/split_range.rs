//! Splits a range in two. Both halves keep the epoch.

use cell_types::moves::RANGES_MAX;

use crate::ranges::actions::SplitRange;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

pub(crate) fn split_range(tables: &mut Tables, effects: &mut Vec<Effect>, split: &SplitRange) -> Reply {
    let ranges = &mut tables.cell.ranges;
    let Some(index) = ranges.iter().position(|(range, _)| range.contains(split.at)) else {
        return Reply::Rejected(Rejection::NoSuchRange);
    };
    let (range, epoch) = ranges[index];
    let Some((first, second)) = range.split(split.at) else { return Reply::Done };
    if tables.transfers.is_moving_out(range) {
        return Reply::Rejected(Rejection::RangeBusy);
    }
    if ranges.len() >= RANGES_MAX {
        return Reply::Rejected(Rejection::LimitReached("ranges per cell"));
    }
    ranges.splice(index..=index, [(first, epoch), (second, epoch)]);
    effects.push(Effect::CellChanged);
    Reply::Done
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    #[test]
    fn a_split_keeps_the_epoch_and_is_idempotent() {
        let mut cell = TestCell::new();
        assert_eq!(cell.apply(SplitRange { at: key(0x80 << 56) }), Reply::Done);
        let halves = ["0000000000000000-8000000000000000 1", "8000000000000000-10000000000000000 1"];
        assert_eq!(cell.ranges(), halves);
        assert_eq!(cell.apply(SplitRange { at: key(0x80 << 56) }), Reply::Done);
        assert_eq!(cell.ranges(), halves);
        assert_eq!(cell.take_effects(), ["cell changed"]);
    }

    #[test]
    fn a_range_that_is_moving_or_not_owned_is_not_split() {
        let mut cell = TestCell::owning(&["alice"]);
        let elsewhere = SplitRange { at: user("bob").placement() };
        assert_eq!(cell.apply(elsewhere), rejected(Rejection::NoSuchRange));
        let mut cell = TestCell::new();
        cell.start_move("0-10000000000000000", "c1");
        assert_eq!(cell.apply(SplitRange { at: key(7) }), rejected(Rejection::RangeBusy));
    }
}
