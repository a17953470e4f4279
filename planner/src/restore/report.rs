//! Reports on a restore for administrators: the outcome of `--dry-run`, and the progress.

use std::collections::BTreeMap;
use std::fmt;

use cell_types::restore::{LoadState, Loaded};
use cell_types::{CellName, Epoch, KeyRange, MovePhase, ReplicaStatus, Timestamp};
use serde::{Deserialize, Serialize};

use super::copies::{self, Holdings};
use super::{Order, Phase, Restore, list, phases};
use crate::{Observed, backup, range_text, view};

/// What an order would do. It prints as the output of `--dry-run`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Each cell's restore point; none for a cell that starts from nothing.
    pub until: BTreeMap<CellName, Option<Timestamp>>,
    /// The ranges without any copy.
    #[serde(with = "range_text::list")]
    pub empty: Vec<KeyRange>,
    /// The parts of them that the order does not allow to begin empty.
    #[serde(with = "range_text::list")]
    pub refused: Vec<KeyRange>,
}

impl Report {
    /// `inspected` is what the source of each named cell holds.
    pub fn of(restore: &Restore, observed: &Observed, inspected: &BTreeMap<CellName, Loaded>) -> Self {
        let leaders = restore.order.others(observed).filter_map(|(cell, state)| Some((cell, state.leader()?.1)));
        let healthy: Vec<_> = leaders.map(|(cell, status)| expected(restore, cell, status)).collect();
        Self::with_empty(&restore.order, inspected, copies::choose(&healthy, inspected).empty)
    }

    /// `empty` are the ranges without any copy.
    pub fn with_empty(order: &Order, inspected: &BTreeMap<CellName, Loaded>, empty: Vec<KeyRange>) -> Self {
        let until = inspected.iter().map(|(cell, loaded)| (cell.clone(), loaded.until)).collect();
        Self { until, refused: order.not_allowed_empty(&empty, inspected), empty }
    }
}

/// What a cell will hold after the fence. Only the keys matter for a report, so the epochs are arbitrary.
fn expected<'a>(restore: &Restore, cell: &'a CellName, status: &ReplicaStatus) -> Holdings<'a> {
    let is_named = |to| restore.order.cells.contains_key(to);
    let whole = status.moves.iter().filter(|outgoing| {
        !is_named(&outgoing.to) || outgoing.phase != MovePhase::CleaningUp || backup::is_copy_kept(outgoing)
    });
    let mut holding = Holdings::reported(cell, status);
    holding.copies.extend(whole.map(|outgoing| (outgoing.range, Epoch::ZERO)));
    holding
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cells = self.until.iter().map(|(cell, until)| match until {
            Some(until) => format!("{cell} would be restored until {}", view::time(*until)),
            None => format!("{cell} would start without data"),
        });
        let fate = |range: &KeyRange| match self.refused.iter().any(|refused| refused.overlaps(*range)) {
            true => "the restore would fail without --allow-empty",
            false => "it would begin empty",
        };
        let ranges = self.empty.iter().map(|range| format!("range {range} has no copy: {}", fate(range)));
        let complete = self.empty.is_empty().then(|| "every range has a copy".to_owned());
        f.write_str(&cells.chain(ranges).chain(complete).collect::<Vec<_>>().join("\n"))
    }
}

/// The `message` of the status.
pub(crate) fn describe(restore: &Restore, observed: &Observed) -> String {
    let warnings = restore.warnings.iter().map(|warning| format!("; warning: {warning}"));
    progress(restore, observed) + &warnings.collect::<String>()
}

fn progress(restore: &Restore, observed: &Observed) -> String {
    let cells = list(restore.order.cells.keys());
    match restore.phase {
        Phase::Fencing => format!("fencing the earlier incarnations of {cells}"),
        Phase::Loading => {
            let loads = restore.loaders.values().filter_map(|replica| phases::load_state(restore, observed, replica));
            let (done, total) = loads.fold((0, 0), |(done, total), state| match state {
                LoadState::Running { bytes_done, bytes_total } => (done + bytes_done, total + bytes_total),
                LoadState::Loaded(_) | LoadState::Failed(_) => (done, total),
            });
            let progress =
                if total > 0 { format!(": {} of {} MiB", done >> 20, total.div_ceil(1 << 20)) } else { String::new() };
            format!("loading {cells}{progress}")
        }
        Phase::Starting => format!("starting {cells} in era {}", restore.era),
        Phase::Resyncing if restore.erasures.is_empty() => {
            "clients are served while mailboxes resynchronize".to_owned()
        }
        Phase::Resyncing => {
            format!("clients are served while mailboxes resynchronize; erasures to repeat: {}", restore.erasures.len())
        }
        Phase::Done => match &restore.message {
            Some(warning) => format!("restored {cells}; {warning}"),
            None => format!("restored {cells}"),
        },
        Phase::Failed => restore.message.clone().unwrap_or_default(),
    }
}
