//! Backups and the newest restore in the status table.

use operator_terminal::table::align;
use planner::view;

use crate::local::view::View;

/// A line for the store, if backups are on, and lines for the newest restore, if there was one.
pub(crate) fn summary(cluster: &View) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(backup) = view::backup(&cluster.desired, &cluster.observed) {
        let from = backup.restorable_from.map(|time| format!(", restorable from {time}")).unwrap_or_default();
        let verified = backup.last_verified.map(|time| format!(", last verified {time}")).unwrap_or_default();
        lines.push(format!("backup store {}{from}{verified}", backup.store));
    }
    if let Some(restore) = view::restore(&cluster.observed) {
        let (cells, message) = (restore.cells.join(", "), restore.message);
        let message = if message.is_empty() { message } else { format!(" ({message})") };
        lines.push(format!("restore of {cells} in era {}: {}{message}", restore.era, restore.phase));
        lines.extend(restore.empty_ranges.iter().map(|range| format!("  {range} had no copy")));
    }
    lines
}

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
