//! Finds the users and conversations that a sweep would change, so that only those pass through the log (ADR 0064).
//!
//! It sweeps a private copy of the last checkpoint, and discards the changes. So no rule of the sweep is repeated here.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_store::{Disk, Entity, Error};
use cell_types::{KeyRange, PlacementKey, Timestamp};

use crate::removal::command::sweep::{next_entity, would_sweep};
use crate::state::State;
use crate::state::tables::Tables;

/// A round through the cell's keys takes at least this long, and at most that long. The data that it removes is days old.
const ROUND_MIN: Duration = Duration::from_mins(10);
const ROUND_MAX: Duration = Duration::from_hours(24);

/// The rate between those limits, so that an idle cell costs the same with 120,000 entities as with 17 million.
const ENTITIES_PER_S: u128 = 200;

/// One step of the scan. It keeps a checkpoint open.
pub struct SweepScan(Arc<Disk>);

/// The result of a step.
#[derive(Debug, PartialEq, Eq)]
pub struct Scanned {
    /// For [`crate::record::Command::SweepDue`].
    pub due: Vec<Bytes>,
    /// Where the next step begins. `None` at the end of a round.
    pub next: Option<PlacementKey>,
}

impl State {
    pub fn sweep_scan(&self) -> SweepScan {
        SweepScan(Arc::clone(self.tables.disk()))
    }

    /// Whether a [`crate::record::Command::SweepDue`] without entities may have work.
    pub fn has_sweep_marks(&self) -> bool {
        self.tables.sweep_index.len() > 0 || self.has_fences()
    }

    /// Where a new leader's scan begins. It follows the clock, so that frequent failovers starve no key.
    pub fn sweep_start(&self, now: Timestamp) -> PlacementKey {
        let mut rest = share(owned(&self.tables), u128::from(now.as_millis()) % ROUND_MAX.as_millis(), ROUND_MAX);
        for (range, _) in self.ranges() {
            match rest.checked_sub(range.len()) {
                Some(more) => rest = more,
                None => return advanced(*range, rest),
            }
        }
        PlacementKey::new(0)
    }
}

impl SweepScan {
    /// Scans the part of a round that falls to this `time`. Blocks.
    pub fn run(self, from: PlacementKey, now: Timestamp, time: Duration) -> Result<Scanned, Error> {
        let mut tables = Tables::without_indexes(self.0)?;
        tables.position.log_time = now.max(tables.position.log_time);
        let [keys_min, keys_max] =
            [ROUND_MAX, ROUND_MIN].map(|round| share(owned(&tables), time.as_millis(), round).max(1));
        let (mut entities_left, mut keys, mut due) = (ENTITIES_PER_S * time.as_millis() / 1_000, 0, Vec::new());
        let rest = KeyRange::new(from, KeyRange::ALL.end()).expect("it has its first key");
        let ranges: Vec<_> = tables.cell.ranges.iter().filter_map(|(range, _)| range.intersection(rest)).collect();
        for range in ranges {
            let end = (range.len() > keys_max - keys).then(|| advanced(range, keys_max - keys));
            let mut last = Entity::before(range.start());
            while tables.owns(range.start())
                && let Some(entity) = next_entity(&tables, last, range)?
                && end.is_none_or(|end| entity.placement() < end)
            {
                let passed = keys + u128::from(entity.placement().get() - range.start().get());
                if entities_left == 0 && passed >= keys_min && entity.placement() > last.placement() {
                    return Ok(Scanned { due, next: Some(entity.placement()) });
                }
                due.extend(would_sweep(&mut tables, entity)?.then(|| Bytes::copy_from_slice(entity.as_bytes())));
                (last, entities_left) = (entity, entities_left.saturating_sub(1));
            }
            if end.is_some() {
                return Ok(Scanned { due, next: end });
            }
            keys += range.len();
        }
        Ok(Scanned { due, next: None })
    }
}

fn owned(tables: &Tables) -> u128 {
    tables.cell.ranges.iter().map(|(range, _)| range.len()).sum()
}

fn share(keys: u128, millis: u128, of: Duration) -> u128 {
    (keys * millis).div_ceil(of.as_millis())
}

/// `keys` must be below the range's length.
fn advanced(range: KeyRange, keys: u128) -> PlacementKey {
    PlacementKey::new(range.start().get() + keys as u64)
}

#[cfg(test)]
mod tests {
    use cell_types::Cseq;

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;
    use crate::{Command, Reply};

    /// The due entities of one round, and its steps.
    fn round(cell: &mut TestCell, now: Timestamp, step: Duration) -> (Vec<Bytes>, usize) {
        cell.checkpoint();
        let (mut from, mut due, mut steps) = (Some(PlacementKey::new(0)), Vec::new(), 0);
        while let Some(at) = from {
            let scanned = cell.state.sweep_scan().run(at, now, step).unwrap();
            due.extend(scanned.due);
            (from, steps) = (scanned.next, steps + 1);
        }
        (due, steps)
    }

    fn sweep_due(cell: &mut TestCell, mut found: Vec<Bytes>) {
        while cell.apply(Command::SweepDue(std::mem::take(&mut found))) == Reply::InProgress {}
    }

    fn chatting() -> TestCell {
        let mut cell = TestCell::at_newest_level();
        (0..100).for_each(|n| cell.send_many(&format!("u{n}"), &format!("u{}", n + 1), 20));
        cell
    }

    #[test]
    fn only_what_is_due_is_found_and_sweeping_it_leaves_nothing_for_a_full_sweep() {
        let (mut cell, step) = (chatting(), Duration::from_secs(5));
        assert_eq!(round(&mut cell, START.plus(DAY), step), (Vec::new(), 120));
        cell.wait(40 * DAY);
        cell.send("alice", "bob", "new");
        let (due, _) = round(&mut cell, START.plus(40 * DAY), step);
        assert_eq!(due.len(), 201, "the old users and conversations");
        sweep_due(&mut cell, due);
        assert_eq!(round(&mut cell, START.plus(40 * DAY), step).0, Vec::<Bytes>::new());
        let bytes = cell.state.total_bytes();
        cell.sweep();
        cell.checkpoint();
        assert!(cell.state.total_bytes() >= bytes);
    }

    #[test]
    fn a_step_ends_after_its_entities_and_the_round_still_visits_each_once() {
        let mut cell = chatting();
        cell.checkpoint();
        let scan = |from| cell.state.sweep_scan().run(from, START.plus(40 * DAY), Duration::from_millis(5)).unwrap();
        let first = next_entity(&cell.state.tables, Entity::CLUSTER, KeyRange::ALL).unwrap().unwrap().placement();
        let Scanned { due, next } = scan(first);
        assert!(!due.is_empty() && due.iter().all(|key| Entity::of_key(key).unwrap().placement() == first));
        assert!(scan(next.unwrap()).due.iter().all(|key| !due.contains(key)));
        assert!(cell.state.sweep_start(START) < cell.state.sweep_start(START.plus(Duration::from_mins(1))));
    }

    #[test]
    fn a_deleted_body_leaves_the_mailboxes_without_a_scan_also_after_a_restart() {
        let mut cell = chatting();
        assert!(!cell.state.has_sweep_marks());
        cell.apply(client(user("u1"), Amend::new(direct("u1", "u2"), Cseq::new(1), AmendKind::Delete)));
        cell.replace_by_snapshot();
        let is_scrubbed =
            |cell: &TestCell| cell.state.tables.users.get(&user("u2").key()).unwrap().unwrap().withdrawn.is_empty();
        assert!(cell.state.has_sweep_marks() && !is_scrubbed(&cell));
        sweep_due(&mut cell, Vec::new());
        assert!(!cell.state.has_sweep_marks() && is_scrubbed(&cell));
    }
}
