//! Merges old log objects. A busy cell writes one per second, and listings and restores pay for each.
//!
//! A merged object is an ordinary log object with more entries. Its originals are deleted once it is stored.

use std::time::Duration;

use cell_types::{CellName, Timestamp};

use crate::catalog::StoredLog;
use crate::{Catalog, Log, LogName, State};

/// The objects of one such period of log time are merged once the next period has passed too, or a base follows them.
const PERIOD: Duration = Duration::from_secs(600);

/// The maximum size of the sealed objects in one run.
const RUN_BYTES_MAX: u64 = 8 << 20;

/// The maximum size of the entries in one merged object.
const ENTRY_BYTES_MAX: usize = 32 << 20;

impl Catalog {
    /// Runs of at least two consecutive log objects. No run crosses a base, so that retention can delete whole objects.
    pub fn mergeable(&self, cell: &CellName, now: Timestamp) -> Vec<Vec<LogName>> {
        let Some(objects) = self.cells.get(cell) else { return Vec::new() };
        let bases: Vec<_> = objects.done_bases().map(|base| (base.name.writer.era, base.name.index)).collect();
        let period = |time: Timestamp| u128::from(time.as_millis()) / PERIOD.as_millis();
        let group =
            |log: &LogName| (bases.partition_point(|base| *base < (log.writer.era, log.last)), period(log.until));
        let is_old = |log: &LogName| group(log).0 < bases.len() || group(log).1 + 1 < period(now);

        let (mut runs, mut bytes) = (Vec::<Vec<LogName>>::new(), 0);
        let needed = coverage(&objects.logs).filter(|(_, is_covered)| !is_covered).map(|(log, _)| log);
        for StoredLog { name, len } in needed.filter(|log| !log.name.is_heartbeat() && is_old(&log.name)) {
            let continues = |last: &LogName| {
                (last.writer.era, last.last + 1, group(last)) == (name.writer.era, name.first, group(name))
            };
            match runs.last_mut().filter(|run| run.last().is_some_and(continues) && bytes + len <= RUN_BYTES_MAX) {
                Some(run) => run.push(name.clone()),
                None => {
                    runs.push(vec![name.clone()]);
                    bytes = 0;
                }
            }
            bytes += len;
        }
        runs.retain(|run| run.len() > 1);
        runs
    }

    /// The log objects whose entries another one has too, and the heartbeats that a later object makes redundant.
    pub fn superseded(&self, cell: &CellName) -> Vec<String> {
        let logs = self.cells.get(cell).map_or(&[][..], |objects| &objects.logs);
        coverage(logs).filter(|(_, is_covered)| *is_covered).map(|(log, _)| log.name.to_string()).collect()
    }
}

/// Pairs each object with whether it is redundant for every chain.
fn coverage(logs: &[StoredLog]) -> impl Iterator<Item = (&StoredLog, bool)> {
    let mut reached = (0, 0);
    logs.iter().enumerate().map(move |(position, log)| {
        let LogName { writer, first, last, .. } = &log.name;
        if log.name.is_heartbeat() {
            let next = logs.get(position + 1).map(|next| (next.name.writer.era, next.name.first));
            return (log, next == Some((writer.era, *first)) || reached >= (writer.era, *first));
        }
        let is_covered = reached >= (writer.era, *last);
        reached = reached.max((writer.era, *last));
        (log, is_covered)
    })
}

/// Joins the opened objects of a run, in order.
#[derive(Default)]
pub struct Merger {
    open: Option<Merged>,
    bytes: usize,
}

/// The content of a new object.
pub struct Merged {
    pub first: u64,
    pub log: Log,
    pub originals: Vec<LogName>,
}

impl Merger {
    /// Adds an object. If it does not fit into the current merged object, that one is finished and returned.
    ///
    /// A restore to a moment inside an object takes the ranges and the level from its predecessor. An object in which
    /// they change is therefore not merged.
    pub fn push(&mut self, name: LogName, log: Log) -> Option<Merged> {
        let bytes = log.entries.iter().map(|entry| entry.len()).sum();
        let is_same_state =
            |State { level, ranges, .. }: &State| (level, ranges) == (&log.state.level, &log.state.ranges);
        let has_changed = self.open.as_ref().is_some_and(|open| !is_same_state(&open.log.state));
        if let Some(open) = self.open.as_mut().filter(|_| !has_changed && self.bytes + bytes <= ENTRY_BYTES_MAX) {
            open.log.entries.extend(log.entries);
            open.log.state = log.state;
            open.originals.push(name);
            self.bytes += bytes;
            return None;
        }
        let finished = self.finish();
        self.open = Some(Merged { first: name.first, log, originals: vec![name] });
        self.bytes = if has_changed { ENTRY_BYTES_MAX } else { bytes };
        finished
    }

    pub fn finish(&mut self) -> Option<Merged> {
        self.open.take().filter(|open| open.originals.len() > 1)
    }
}
