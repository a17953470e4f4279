//! Raising the cell's feature level, at the same entry on every replica.

use cell_store::Error;
use cell_types::Level;

use crate::record::Activate;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::state::tables::Tables;

/// The level is never lowered. A replica that does not support it must stop.
pub(crate) fn activate(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    &Activate { level }: &Activate,
) -> Result<Reply, Error> {
    if level > Level::NEWEST {
        return Err(Error::NewerLevel { level, supported: Level::NEWEST });
    }
    if level > tables.level() {
        tables.cell.settings.level = level;
        effects.push(Effect::CellChanged);
    }
    Ok(Reply::Done)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    #[test]
    fn a_cell_starts_at_the_first_level_and_never_goes_back() {
        let mut cell = TestCell::new();
        assert_eq!(cell.state.level(), Level::INITIAL);
        for level in [Level::NEWEST, Level::INITIAL] {
            assert_eq!(cell.apply(Activate { level }), Reply::Done);
            assert_eq!(cell.state.level(), Level::NEWEST);
        }
        assert_eq!(cell.take_effects(), ["cell changed"]);
    }

    #[test]
    fn a_level_that_this_program_does_not_support_stops_it() {
        let level = Level::new(Level::NEWEST.get() + 1);
        let outcome = TestCell::new().try_apply(vec![Activate { level }.into()]);
        assert!(
            matches!(outcome, Err(Error::NewerLevel { level: actual, supported: Level::NEWEST }) if actual == level)
        );
    }
}
