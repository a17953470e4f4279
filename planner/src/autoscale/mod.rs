//! The autoscaler: chooses the number of cells from the load that [`crate::capacity`] reports. Pure, so the executor stores its
//! [`State`] between calls.
//!
//! In each reconciliation the executor calls [`resume`] with the stored state, then [`decide`], and stores the new state if it differs.
//! A new number counts only once it is stored, so a crash cannot undo a step that has begun.
//!
//! Three rules prevent flapping. A step needs a load that calls for it during a whole waiting period. A scale-down leaves room for the
//! highest load of that period. And that load must then stay below the target by [`SCALE_DOWN_FILL`].

mod hold;
mod settings;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use hold::Hold;
pub use settings::{Autoscaling, Error, Fields, Target};

use crate::capacity::{self, Capacity};
use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::{Desired, Observed, ObservedCell};

/// The part of the target that the remaining cells may reach after a scale-down.
const SCALE_DOWN_FILL: f64 = 0.9;

/// One step multiplies the number of cells by at most this, which bounds the cost of a wrong measurement.
const GROWTH_MAX: u32 = 2;

/// What the executor stores. It changes only with a step, or when the load crosses the threshold of one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct State {
    /// The number of cells that the autoscaler has chosen.
    pub cells: u32,
    pub pending: Option<Pending>,
}

/// A step whose waiting period is running.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Pending {
    /// The most cells that the load has called for in this period.
    pub cells: u32,
    /// The start of the period, in Unix seconds.
    pub since_s: u64,
}

/// The result of [`decide`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// None while autoscaling is off.
    pub state: Option<State>,
    pub outcome: Outcome,
}

/// What the autoscaler does. Only the text of a step contains measurements, so the others can be stored without constant writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Steady,
    LoadUnknown,
    /// The load needs more cells than `maxCells`.
    AtMaximum,
    /// A cell is above the target, but the cells together are not.
    Concentrated,
    Waiting,
    /// The waiting period has passed.
    Held(Hold),
    Step(Step),
}

/// A change of the number of cells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub from: u32,
    pub to: u32,
    pub why: String,
}

/// Makes [`Desired::cells`] the autoscaler's number. Without a stored state, that is the number of cells that exist.
pub fn resume(desired: &mut Desired, observed: &Observed, stored: Option<State>) {
    if desired.autoscaling.is_some() {
        desired.set_autoscaled_cells(chosen(desired, observed, stored));
    }
}

/// The next state. Call [`resume`] first.
pub fn decide(desired: &Desired, observed: &Observed, stored: Option<State>, now_s: u64) -> Decision {
    let cells = desired.cells();
    let Some(settings) = desired.autoscaling else {
        let why = "autoscaling was turned off, so spec.cells applies".to_owned();
        let step =
            stored.filter(|stored| stored.cells != cells).map(|stored| Step { from: stored.cells, to: cells, why });
        return Decision { state: None, outcome: step.map_or(Outcome::Steady, Outcome::Step) };
    };
    // New bounds apply at once, as `spec.cells` does: lowering the maximum is the way out of a step whose pods cannot start.
    let from = desired.autoscaled_cells().unwrap_or(cells);
    if from != cells {
        let bound = if cells > from { "minCells" } else { "maxCells" };
        return Step { from, to: cells, why: format!("spec.autoscaling.{bound} is {cells}") }.into();
    }
    let pending = stored.filter(|stored| stored.cells == cells).and_then(|stored| stored.pending);
    let unchanged = |pending, outcome| Decision { state: Some(State { cells, pending }), outcome };
    let Some(load) = capacity::assess(desired, observed, settings.target()).filter(|load| load.is_complete) else {
        // A failover must not restart a period of a day.
        return unchanged(pending, Outcome::LoadUnknown);
    };
    let wanted = match recommend(settings, desired, observed, &load) {
        Ok(wanted) => wanted,
        Err(outcome) => return unchanged(None, outcome),
    };
    let is_up = wanted > cells;
    let pending = match pending.filter(|pending| (pending.cells > cells) == is_up) {
        // The start is in the future if the clock was set back.
        Some(earlier) => Pending { cells: earlier.cells.max(wanted), since_s: earlier.since_s.min(now_s) },
        None => Pending { cells: wanted, since_s: now_s },
    };
    let (to, period_s) = if is_up {
        (wanted, settings.scale_up_after_s)
    } else {
        (settings.clamp(pending.cells), settings.scale_down_after_s)
    };
    if now_s - pending.since_s < period_s.into() {
        return unchanged(Some(pending), Outcome::Waiting);
    }
    match hold::of(desired, observed, to) {
        Some(hold) => unchanged(Some(pending), Outcome::Held(hold)),
        None => Step { from, to, why: reason(settings, &load, is_up, now_s - pending.since_s) }.into(),
    }
}

/// The number of cells before the bounds apply. A restore can bring more cells than were chosen.
fn chosen(desired: &Desired, observed: &Observed, stored: Option<State>) -> u32 {
    let restored = observed.open_restore().map_or(0, |restore| count(restore.order.cells.keys()));
    let existing = || {
        let cells = Cells::of(desired, observed);
        count(
            cells
                .all
                .iter()
                .filter(|cell| cell.purpose != Purpose::Obsolete && observed.cells.contains_key(&cell.name)),
        )
    };
    let cells = match stored {
        Some(stored) => stored.cells,
        None if observed.cells.values().any(ObservedCell::is_created) => existing(),
        None => desired.cells(),
    };
    cells.max(restored)
}

/// Another number of cells that the current load calls for, or why there is none.
fn recommend(settings: Autoscaling, desired: &Desired, observed: &Observed, load: &Capacity) -> Result<u32, Outcome> {
    let (now, cells) = (desired.cells(), Cells::of(desired, observed));
    let needed = with_offline(&cells, load.cells_needed);
    if needed > now {
        let more = settings.clamp(needed.min(now * GROWTH_MAX));
        return if more > now { Ok(more) } else { Err(Outcome::AtMaximum) };
    }
    let with_headroom = (load.demand / (settings.target() * SCALE_DOWN_FILL)).ceil() as u32;
    match settings.clamp(with_offline(&cells, with_headroom.max(load.cells_needed))) {
        fewer if fewer < now => Ok(fewer),
        _ if load.used > settings.target() => Err(Outcome::Concentrated),
        _ => Err(Outcome::Steady),
    }
}

/// The smallest cluster in which `online` cells take load. Offline cells count towards its size, and the last cells are removed first.
fn with_offline(cells: &Cells<'_>, online: u32) -> u32 {
    let mut missing = online;
    let stays = |cell: &&Cell<'_>| {
        let stays = missing > 0;
        missing = missing.saturating_sub((cell.purpose == Purpose::Serving).into());
        stays
    };
    online.saturating_add(count(cells.all.iter().take_while(stays).filter(|cell| cell.purpose == Purpose::Offline)))
}

fn reason(settings: Autoscaling, load: &Capacity, is_up: bool, waited_s: u64) -> String {
    let (resource, demand, target) = (load.demand_by, load.demand, 100.0 * settings.target());
    let trend = if is_up { "has been above" } else { "would have kept fewer cells clearly below" };
    format!(
        "the load fills {demand:.2} cells (bound by {resource}), and {trend} the target of {target:.0}% for {waited_s} s"
    )
}

fn count(items: impl Iterator) -> u32 {
    u32::try_from(items.count()).unwrap_or(u32::MAX)
}

impl From<Step> for Decision {
    fn from(step: Step) -> Self {
        Self { state: Some(State { cells: step.to, pending: None }), outcome: Outcome::Step(step) }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Steady => f.write_str("the number of cells fits the load"),
            Self::LoadUnknown => f.write_str("waiting for every cell to report its load"),
            Self::AtMaximum => f.write_str("the load needs more cells than spec.autoscaling.maxCells allows"),
            Self::Concentrated => f.write_str("a cell is above the target, but another cell would not help"),
            Self::Waiting => {
                f.write_str("the load calls for another number of cells, and the waiting period is running")
            }
            Self::Held(hold) => write!(f, "a step is due, but {hold}"),
            Self::Step(Step { from, to, why }) => {
                let (direction, unit) =
                    (if to > from { "up" } else { "down" }, if *to == 1 { "cell" } else { "cells" });
                write!(f, "scaling {direction} from {from} to {to} {unit}: {why}")
            }
        }
    }
}
