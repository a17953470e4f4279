//! Cell names (`c0`, `c1` and so on) come from a counter. Slots are named `c0-0`, `c0-1` and so on.

use cell_types::CellName;

/// The lowest number above those of all these cells.
pub fn number_after<'a>(cells: impl IntoIterator<Item = &'a CellName>) -> u32 {
    cells.into_iter().filter_map(number_of).max().map_or(0, |last| last.saturating_add(1))
}

/// None for a name that did not come from the counter.
pub fn number_of(cell: &CellName) -> Option<u32> {
    cell.as_str().strip_prefix('c').and_then(|number| number.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_cell_is_above_all_others_whatever_is_missing_between() {
        let cells: Vec<CellName> = ["c0", "c10", "c2", "other"].map(|name| name.parse().unwrap()).to_vec();
        assert_eq!(number_after(&cells), 11);
        assert_eq!(number_after(&[]), 0);
    }
}
