//! Backups in the status table.

use operator_terminal::table::align;
use planner::view;

use crate::local::view::View;

/// Empty while backups are off.
pub(crate) fn table(cluster: &View) -> Vec<String> {
    if cluster.desired.backup.is_none() {
        return Vec::new();
    }
    let rows = cluster.observed.cells.iter().map(|(cell, observed_cell)| {
        let columns = view::cell_backup(observed_cell)
            .map(|backup| [backup.stored_until, Some(format!("{} s", backup.lag_s)), backup.base_at, backup.code]);
        let [until, lag, base, code] = columns.unwrap_or_default().map(|text| text.unwrap_or_else(|| "-".to_owned()));
        [cell.to_string(), until, lag, base, code]
    });
    let headers = ["CELL", "STORED UNTIL", "LAG", "BASE", "CODE"].map(str::to_owned);
    align(&[headers].into_iter().chain(rows).collect::<Vec<_>>())
}
