//! What the leader knows about its cell's objects in the store, and when that calls for a new base. It performs no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_backup::{ClusterSettings, Code, Holder, State};
use cell_types::OwnedRange;
use cell_types::restore::{BackupProblem, BackupProgress, BackupStatus, Verification};
use cell_types::{Level, ReplicaName, Timestamp};
use tokio::time::Instant;

const BASE_AGE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// A shorter log is replayed quickly, however small the state is.
const LOG_BYTES_MIN: u64 = 64 << 20;

/// An entry, and a log time at which it was the last one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) index: u64,
    pub(super) time: Timestamp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Base {
    pub(super) at: Position,
    pub(super) level: Level,
}

/// Each task reports and clears its own problem. The status shows the first in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Task {
    Session,
    Log,
    Base,
    Survey,
    Settings,
    Copies,
}

/// A defect of the newest chain. A new base fixes each kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Defect {
    /// The stored log does not continue a base. Nothing has been restorable since this instant.
    Unchained(Instant),
    /// An object cannot be read.
    Broken(String),
    /// A piece is damaged, but its object can be rebuilt.
    DamagedPiece(String),
    /// The pieces should be on other volumes.
    Misplaced(&'static str),
}

/// The result of checking a chain's pieces.
#[derive(Debug, Clone)]
pub(super) struct Placement {
    /// The states of the holders during the check.
    pub(super) holders: Vec<Holder>,
    pub(super) replicas: BTreeSet<ReplicaName>,
}

/// The cell's current state, as far as it determines whether a base is due.
#[derive(Debug, Clone, Copy)]
pub(super) struct CellSummary {
    pub(super) time: Timestamp,
    pub(super) level: Level,
    pub(super) state_bytes: u64,
}

/// The latest requests of an administrator.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Requests {
    /// A base after this entry satisfies `backup now`.
    pub(super) base_after: Option<u64>,
    /// The number of the latest `backup verify`, or zero.
    pub(super) verification: u64,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The newest complete base of this era.
    base: Option<Base>,
    /// The end of the stored log, whether or not a chain reaches it.
    log: Position,
    /// The size of the log since the newest base.
    log_bytes: u64,
    /// How far the newest chain reached when it was last intact.
    end: Option<Position>,
    /// The index of the last stored entry, and the ranges that the cell owned after it.
    ranges: (u64, Vec<OwnedRange>),
    /// Each defect has the applied index at which it was detected. Only a base after that entry fixes it.
    defects: Vec<(u64, Defect)>,
    problems: BTreeMap<Task, (BackupProblem, String)>,
    /// A lower bound on the time at which any entry missing from the stored log was applied.
    pub(super) unsent_since: Option<Instant>,
    pub(super) bytes: u64,
    /// The settings that this leader has stored, or has read from the store.
    pub(super) settings: Option<ClusterSettings>,
    /// Set while the attachments are compared with their copies.
    pub(super) comparing_since: Option<Instant>,
    pub(super) restorable_from: Option<Timestamp>,
    pub(super) code: Option<Code>,
    pub(super) placement: Option<Placement>,
    pub(super) requests: Requests,
    pub(super) verification: Option<Verification>,
    pub(super) last_verified: Option<Timestamp>,
    pub(super) base_progress: Option<BackupProgress>,
    pub(super) verify_progress: Option<BackupProgress>,
}

impl Ledger {
    /// Forgets what an earlier session knew about the chain.
    pub(super) fn restart(&mut self) {
        let Self { unsent_since, requests, verification, last_verified, problems, .. } = std::mem::take(self);
        *self = Self { unsent_since, requests, verification, last_verified, problems, ..Self::default() };
    }

    /// Adopts the chain that an earlier leader wrote.
    pub(super) fn adopt(&mut self, base: Base, end: Position, log_bytes: u64) {
        (self.base, self.log, self.end, self.log_bytes) = (Some(base), end, Some(end), log_bytes);
    }

    /// Continues the log after this entry, without the entries before it.
    pub(super) fn skip_to(&mut self, position: Position, now: Instant) {
        self.log = position;
        self.add_defect(position.index, Defect::Unchained(self.unsent_since.unwrap_or(now)));
    }

    pub(super) fn add_log(&mut self, end: Position, bytes: u64) {
        self.log = Position { index: end.index, time: end.time.max(self.log.time) };
        self.log_bytes += bytes;
        self.advance();
    }

    pub(super) fn add_base(&mut self, base: Base) {
        (self.base, self.log_bytes, self.placement) = (Some(base), 0, None);
        self.restorable_from.get_or_insert(base.at.time);
        self.defects.retain(|(detected_at, _)| *detected_at >= base.at.index);
        self.advance();
    }

    /// Keeps one defect of each kind. A repeated break keeps the start time of the first.
    pub(super) fn add_defect(&mut self, applied: u64, defect: Defect) {
        let same_kind = |known: &Defect| std::mem::discriminant(known) == std::mem::discriminant(&defect);
        match self.defects.iter_mut().find(|(_, known)| same_kind(known)) {
            Some((detected_at, _)) => *detected_at = applied,
            None => self.defects.push((applied, defect)),
        }
    }

    /// Records the ranges that a stored object lists.
    pub(super) fn add_ranges(&mut self, index: u64, state: &State) {
        if index >= self.ranges.0 {
            self.ranges = (index, state.ranges.iter().map(|owned| (owned.range, owned.epoch)).collect());
        }
    }

    /// The ranges that a restore would bring back.
    pub(super) fn restorable_ranges(&self) -> Vec<OwnedRange> {
        self.intact_end().map(|_| self.ranges.1.clone()).unwrap_or_default()
    }

    pub(super) fn base(&self) -> Option<Base> {
        self.base
    }

    pub(super) fn log(&self) -> Position {
        self.log
    }

    /// The end of the newest chain, unless the chain is broken.
    pub(super) fn intact_end(&self) -> Option<Position> {
        self.end.filter(|_| !self.is_broken())
    }

    /// Returns whether this changes the task's problem.
    pub(super) fn set_problem(&mut self, task: Task, problem: Option<(BackupProblem, String)>) -> bool {
        let reason = problem.as_ref().map(|(reason, _)| *reason);
        let before = match problem {
            Some(problem) => self.problems.insert(task, problem),
            None => self.problems.remove(&task),
        };
        before.map(|(reason, _)| reason) != reason
    }

    pub(super) fn problem(&self) -> Option<(BackupProblem, String)> {
        let damage = self.defects.iter().find_map(|(_, defect)| match defect {
            Defect::Broken(why) | Defect::DamagedPiece(why) => Some((BackupProblem::Damaged, why.clone())),
            Defect::Unchained(_) | Defect::Misplaced(_) => None,
        });
        self.problems.values().next().cloned().or(damage)
    }

    /// Why a new base is due, if it is.
    pub(super) fn base_occasion(&self, current: CellSummary) -> Option<&str> {
        let Some(base) = self.base else { return Some("the store has no base of this era") };
        match self.defects.first() {
            Some((_, Defect::Unchained(_))) => Some("the stored log does not reach the present"),
            Some((_, Defect::Broken(why) | Defect::DamagedPiece(why))) => Some(why),
            Some((_, Defect::Misplaced(why))) => Some(why),
            None if self.requests.base_after >= Some(base.at.index) => Some("it was requested"),
            None if current.level > base.level => Some("the feature level was raised"),
            None if current.time.since(base.at.time) >= BASE_AGE_MAX => Some("the base is a day old"),
            None if self.log_bytes > LOG_BYTES_MIN.max(current.state_bytes / 2) => {
                Some("the log has outgrown the base")
            }
            None => None,
        }
    }

    pub(super) fn status(&self, now: Instant) -> BackupStatus {
        let unchained = self.defects.iter().filter_map(|(_, defect)| match defect {
            Defect::Unchained(since) => Some(*since),
            _ => None,
        });
        let lag = unchained.chain(self.unsent_since).min().map_or(Duration::ZERO, |since| now.duration_since(since));
        BackupStatus {
            stored_until: self.end.map(|end| end.time),
            lag_ms: u64::try_from(lag.as_millis()).unwrap_or(u64::MAX),
            base_at: self.base.map(|base| base.at.time),
            restorable_from: self.restorable_from,
            bytes: self.bytes,
            code: self.code.map(|code| code.to_string()),
            last_verified: self.last_verified,
            base_index: self.base.map_or(0, |base| base.at.index),
            verification: self.verification.clone(),
            holders: BTreeSet::new(),
            problem: self.problem(),
            progress: self.base_progress.or(self.verify_progress),
        }
    }

    fn is_broken(&self) -> bool {
        self.defects.iter().any(|(_, defect)| matches!(defect, Defect::Unchained(_) | Defect::Broken(_)))
    }

    fn advance(&mut self) {
        if let Some(base) = self.base.filter(|_| !self.is_broken()) {
            self.end = Some(if self.log.index >= base.at.index { self.log } else { base.at });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CURRENT: CellSummary =
        CellSummary { time: Timestamp::from_millis(99_000), level: Level::OLDEST, state_bytes: 0 };

    fn at(index: u64) -> Position {
        Position { index, time: Timestamp::from_millis(index * 1_000) }
    }

    fn base(index: u64) -> Base {
        Base { at: at(index), level: Level::OLDEST }
    }

    fn intact() -> Ledger {
        let mut ledger = Ledger::default();
        ledger.adopt(base(10), at(20), 0);
        ledger
    }

    #[test]
    fn after_a_break_nothing_counts_as_stored_until_a_later_base_is_complete() {
        let (mut ledger, start) = (intact(), Instant::now());
        ledger.skip_to(at(30), start);
        ledger.add_log(at(40), 1);
        ledger.add_base(base(25));

        let status = ledger.status(start + Duration::from_secs(7));
        assert_eq!((status.stored_until, status.lag_ms, ledger.intact_end()), (Some(at(20).time), 7_000, None));
        assert!(ledger.base_occasion(CURRENT).is_some());

        ledger.add_base(base(35));
        assert_eq!((ledger.intact_end(), ledger.base_occasion(CURRENT)), (Some(at(40)), None));
        assert_eq!(ledger.status(start + Duration::from_secs(8)).lag_ms, 0);
    }

    #[test]
    fn a_damaged_piece_is_reported_and_needs_a_base_but_the_chain_continues() {
        let mut ledger = intact();
        ledger.add_defect(20, Defect::DamagedPiece("a piece".into()));
        ledger.add_log(at(21), 1);
        assert_eq!(ledger.problem(), Some((BackupProblem::Damaged, "a piece".into())));
        assert_eq!((ledger.intact_end(), ledger.base_occasion(CURRENT)), (Some(at(21)), Some("a piece")));

        ledger.add_base(base(22));
        assert_eq!((ledger.intact_end(), ledger.problem()), (Some(at(22)), None));
    }

    #[test]
    fn a_base_that_began_before_a_request_does_not_satisfy_it() {
        let mut ledger = intact();
        ledger.requests.base_after = Some(30);
        ledger.add_base(base(30));
        assert_eq!(ledger.base_occasion(CURRENT), Some("it was requested"));
        ledger.add_base(base(31));
        assert_eq!(ledger.base_occasion(CURRENT), None);
    }

    #[test]
    fn a_base_is_due_daily_after_an_upgrade_and_when_the_log_outgrows_half_the_state() {
        let mut ledger = intact();
        assert_eq!(ledger.base_occasion(CURRENT), None);
        assert!(ledger.base_occasion(CellSummary { time: at(10).time.plus(BASE_AGE_MAX), ..CURRENT }).is_some());

        ledger.add_log(at(21), LOG_BYTES_MIN + 1);
        assert!(ledger.base_occasion(CURRENT).is_some());
        assert_eq!(ledger.base_occasion(CellSummary { state_bytes: 3 * LOG_BYTES_MIN, ..CURRENT }), None);

        ledger.add_base(Base { level: Level::default(), ..base(22) });
        assert_eq!(ledger.base_occasion(CURRENT), Some("the feature level was raised"));
    }
}
