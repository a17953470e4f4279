//! Decides when the rounds of changes end and the range is frozen. It performs no I/O.
//!
//! The cutover is one more round, for which users wait, and a round takes about as long as the previous one.

use std::time::Duration;

/// This many changed rows are transferred within milliseconds.
const FEW_ROWS: usize = 100;

/// Rounds have converged when one has more than this fraction of the previous round's rows.
const CONVERGED_RATIO: f64 = 0.7;

/// If more rows change during every round, this many rounds show the minimum that is reached when both cells are fast.
const ROUNDS_TO_LEARN: usize = 10;

/// A round with up to this multiple of the smallest round's rows is near that minimum.
const NEAR_MINIMUM_RATIO: f64 = 1.2;

/// After a longer round, the cutover would take too long.
const FAST_ROUND: Duration = Duration::from_millis(25);

/// After this time, any of the faster rounds is good enough, and after twice this time any round is. An administrator
/// may be waiting for the move.
const DEADLINE: Duration = Duration::from_secs(5);

/// One in this many rounds counts as one of the faster rounds.
const FAST_FRACTION: usize = 4;

/// The changes during a longer round are too many to read while users wait, if that can be avoided.
pub(super) const LONG_ROUND: Duration = Duration::from_millis(250);

/// The deadline is deferred for up to this many long rounds that took twice or half as long as the previous one. Those
/// are a stall and the recovery from it.
const DEFERRALS_MAX: u32 = 8;

/// The purpose of the rounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// Run until few rows change during a round, or the rounds stop getting shorter.
    CatchUp,
    /// Run until a round is among the shortest and both cells are fast.
    Freeze,
}

/// The rounds so far.
pub(super) struct Rounds {
    goal: Goal,
    /// The rows of the last round, and of the smallest round that had any.
    last: usize,
    smallest: usize,
    /// The duration of each round, fastest first.
    times: Vec<Duration>,
    last_took: Duration,
    deferrals: u32,
}

impl Rounds {
    pub(super) fn new(goal: Goal) -> Self {
        Self {
            goal,
            last: usize::MAX,
            smallest: usize::MAX,
            times: Vec::new(),
            last_took: Duration::ZERO,
            deferrals: 0,
        }
    }

    /// Records a round of `rows` rows that `took` this long and ended `elapsed` after the first began. Returns whether
    /// it is the last one.
    pub(super) fn end_with(&mut self, rows: usize, took: Duration, elapsed: Duration) -> bool {
        let has_learnt = self.times.len() >= ROUNDS_TO_LEARN;
        let is_small = rows <= FEW_ROWS;
        let is_good = match (rows, self.goal) {
            // No change may mean that no user writes, or that this cell is stuck. The entry between two rounds
            // distinguishes the two.
            (0, _) => self.last == 0,
            (_, Goal::CatchUp) => is_small || rows as f64 > CONVERGED_RATIO * self.last as f64,
            (_, Goal::Freeze) => {
                took <= FAST_ROUND
                    && (is_small || (has_learnt && rows as f64 <= NEAR_MINIMUM_RATIO * self.smallest as f64))
            }
        };
        let index = self.times.partition_point(|other| *other < took);
        let is_acceptable = self.goal == Goal::CatchUp || index <= self.times.len() / FAST_FRACTION;
        let deadline = if is_acceptable { DEADLINE } else { 2 * DEADLINE };
        self.times.insert(index, took);
        self.last = rows;
        if rows > 0 {
            self.smallest = self.smallest.min(rows);
        }
        let before = std::mem::replace(&mut self.last_took, took);
        is_good || (has_learnt && elapsed > deadline && !self.defer_deadline(took, before))
    }

    fn defer_deadline(&mut self, took: Duration, before: Duration) -> bool {
        let is_transient = took > LONG_ROUND && (took > 2 * before || 2 * took < before);
        self.deferrals += u32::from(is_transient);
        is_transient && self.deferrals <= DEFERRALS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The milliseconds after which the rounds end. Each run is a number of rounds with their rows and milliseconds.
    fn end(goal: Goal, runs: &[(usize, usize, u64)]) -> Option<u128> {
        let (mut rounds, mut elapsed) = (Rounds::new(goal), Duration::ZERO);
        let mut all = runs.iter().flat_map(|(count, rows, ms)| vec![(*rows, Duration::from_millis(*ms)); *count]);
        all.find_map(|(rows, took)| {
            elapsed += took;
            rounds.end_with(rows, took, elapsed).then_some(elapsed.as_millis())
        })
    }

    #[test]
    fn catching_up_ends_when_rounds_get_no_shorter() {
        assert_eq!(end(Goal::CatchUp, &[(1, 9_000, 900), (1, 2_000, 200), (5, 1_900, 190)]), Some(1_290));
    }

    #[test]
    fn a_quiet_range_is_frozen_after_two_empty_rounds() {
        assert_eq!(end(Goal::Freeze, &[(9, 0, 1)]), Some(2));
    }

    #[test]
    fn a_busy_range_waits_for_a_round_that_is_small_and_fast() {
        assert_eq!(end(Goal::Freeze, &[(10, 300, 20), (2, 300, 60), (2, 900, 20), (5, 350, 20)]), Some(380));
    }

    #[test]
    fn changes_from_a_long_stall_are_sent_before_the_freeze() {
        let stall = [(20, 400, 60), (1, 400, 20_000), (1, 90_000, 2_000), (1, 9_000, 300), (5, 1_500, 80)];
        assert_eq!(end(Goal::Freeze, &stall), Some(23_580));
        assert!(end(Goal::Freeze, &[(1, 900, 300), (1, 900, 900)].repeat(20)).is_some(), "rounds that stay uneven");
    }

    #[test]
    fn the_deadline_does_not_expire_in_a_stall_unless_that_lasts() {
        assert_eq!(end(Goal::Freeze, &[(80, 400, 60), (3, 700, 400), (5, 400, 60)]), Some(6_060));
        assert_eq!(end(Goal::Freeze, &[(80, 400, 60), (99, 700, 400)]), Some(10_400));
    }
}
