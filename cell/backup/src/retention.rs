//! Selects the objects to delete. Deleting them in the order returned is safe to interrupt at any point.

use std::collections::BTreeSet;
use std::time::Duration;

use cell_types::{CellName, Timestamp};

use crate::catalog::{Base, Catalog, CellObjects};
use crate::name::{LogName, NoteName};

const DAY: Duration = Duration::from_secs(24 * 3_600);

/// A deposed leader has stopped writing its base this long after its successor began one.
const DEPOSED_AFTER: Duration = Duration::from_secs(600);

/// A note's time and the time of the base that needs it come from different cells' clocks.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    pub now: Timestamp,
    pub keep_days: u32,
    pub keep: Keep,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keep {
    /// Everything that a restore to any moment of the last `keep_days` needs.
    EveryMoment,
    /// For the store `cells`. `keep_days` still applies to notes and decommissioned cells.
    NewestChain,
}

impl Retention {
    fn horizon(self) -> Timestamp {
        self.now.minus(DAY * self.keep_days)
    }
}

impl Catalog {
    /// The cell's own objects that its leader must delete. The newest complete chain is always kept.
    pub fn expired(&self, cell: &CellName, retention: Retention) -> Vec<String> {
        self.cells.get(cell).map(|objects| objects.expired(retention)).unwrap_or_default()
    }

    /// The objects that the lowest-numbered cell deletes: the expired objects of decommissioned cells, and the notes
    /// that no stored base precedes. The catalog must list the whole store, and `active` must include lost cells that
    /// await a restore.
    pub fn expired_shared(&self, active: &BTreeSet<CellName>, retention: Retention) -> Vec<String> {
        let mut expired = Vec::new();
        for (_, objects) in self.cells.iter().filter(|(cell, _)| !active.contains(cell)) {
            if objects.times().all(|time| time < retention.horizon()) {
                expired.extend(objects.bases.iter().flat_map(Base::names));
                expired.extend(objects.logs.iter().map(|log| log.name.to_string()));
            } else {
                expired.extend(objects.expired(retention));
            }
        }
        let bases = self.cells.values().flat_map(CellObjects::done_bases);
        let needed_from = bases.map(|base| base.name.time).fold(retention.horizon(), Timestamp::min);
        let notes = self.notes.iter().take_while(|note| note.time < needed_from.minus(CLOCK_SKEW_MAX));
        expired.extend(notes.map(NoteName::to_string));
        expired
    }
}

impl CellObjects {
    fn expired(&self, retention: Retention) -> Vec<String> {
        let oldest = self.oldest_needed(retention);
        let bases = self.bases.iter().enumerate().filter(|&(position, base)| {
            oldest.is_some_and(|oldest| position < oldest)
                || is_abandoned(base, &self.bases[position + 1..], retention.now)
        });
        let logs = self.logs.iter().filter(|log| oldest.is_some_and(|oldest| precedes(&log.name, &self.bases[oldest])));
        bases.flat_map(|(_, base)| base.names()).chain(logs.map(|log| log.name.to_string())).collect()
    }

    /// The position of the base before which nothing is needed.
    fn oldest_needed(&self, retention: Retention) -> Option<usize> {
        let horizon = match retention.keep {
            Keep::EveryMoment => retention.horizon(),
            Keep::NewestChain => Timestamp::MAX,
        };
        let complete = || self.bases.iter().enumerate().filter(|(_, base)| base.is_complete());
        let Some((position, base)) = complete().rfind(|(_, base)| base.name.time <= horizon) else {
            // Without a base before the horizon, even the oldest base is needed, but not the log before it.
            return self.bases.iter().position(|base| base.is_done).filter(|&first| self.bases[first].is_complete());
        };
        let reaches_horizon = self.walk(base, horizon).chain.stored_until >= horizon;
        let next = complete().map(|(later, _)| later).find(|&later| later > position);
        Some(next.filter(|_| !reaches_horizon).unwrap_or(position))
    }

    fn times(&self) -> impl Iterator<Item = Timestamp> {
        self.bases.iter().map(|base| base.name.time).chain(self.logs.iter().map(|log| log.name.until))
    }
}

/// Whether no chain from `base` or a later one uses the object.
fn precedes(log: &LogName, base: &Base) -> bool {
    (log.writer.era, log.last, log.until) <= (base.name.writer.era, base.name.index, base.name.time)
}

/// A writer works on one base at a time, so the newest incomplete base may be in progress.
fn is_abandoned(base: &Base, later: &[Base], now: Timestamp) -> bool {
    let supersedes = |later: &Base| {
        later.is_done || later.name.writer == base.name.writer || now.since(later.name.time) > DEPOSED_AFTER
    };
    !base.is_done && later.iter().any(supersedes)
}
