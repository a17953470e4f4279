//! When the rounds of changes end, and the range is frozen. Pure.
//!
//! The hand-over is one more round, for which people wait, and a round takes about as long as the one before it.

use std::time::Duration;

/// So few changed rows go over within some milliseconds.
const FEW_ROWS: usize = 100;

/// A round in which more than this part of the rows of the last one changed is as short as rounds get.
const SHORTER: f64 = 0.7;

/// Where more changes during every round, so many show how much it is when both cells are quick.
const ROUNDS_TO_LEARN: usize = 10;

/// A round with up to this part of the rows of the smallest one is such a moment.
const NEARLY: f64 = 1.2;

/// After a longer round than this the hand-over would be too long.
const CALM: Duration = Duration::from_millis(25);

/// After so long a round will do that is among the quicker ones, and after twice as long any: somebody waits for the move to end.
const GOOD_MOMENT_WITHIN: Duration = Duration::from_secs(5);

/// The quicker ones are one in so many.
const QUICKER: usize = 4;

/// What changes during a longer round is too much to be looked up while people wait, if that can be helped.
pub(super) const LONG_ROUND: Duration = Duration::from_millis(250);

/// Patience ends with none of so many long rounds that took twice or half as long as the one before: those are a stall, and making
/// up for it.
const REPRIEVES: u32 = 8;

/// What rounds are for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Aim {
    /// Until little changes during one, or they do not get shorter.
    CatchUp,
    /// Until one is among the shortest and both cells are quick.
    Freeze,
}

/// The rounds so far.
pub(super) struct Rounds {
    aim: Aim,
    /// Rows of the last one, and of the smallest that had any.
    last: usize,
    smallest: usize,
    /// What each took, the quickest first.
    times: Vec<Duration>,
    last_took: Duration,
    reprieves: u32,
}

impl Rounds {
    pub(super) fn new(aim: Aim) -> Self {
        Self { aim, last: usize::MAX, smallest: usize::MAX, times: Vec::new(), last_took: Duration::ZERO, reprieves: 0 }
    }

    /// Whether no more follow this one, which had so many rows, took so long, and ended so long after the first began.
    pub(super) fn end_with(&mut self, rows: usize, took: Duration, elapsed: Duration) -> bool {
        let has_learnt = self.times.len() >= ROUNDS_TO_LEARN;
        let is_small = rows <= FEW_ROWS;
        let is_good = match (rows, self.aim) {
            // No change may mean that nobody writes, or that this cell is stuck: the entry between two rounds tells which.
            (0, _) => self.last == 0,
            (_, Aim::CatchUp) => is_small || rows as f64 > SHORTER * self.last as f64,
            (_, Aim::Freeze) => {
                took <= CALM && (is_small || (has_learnt && rows as f64 <= NEARLY * self.smallest as f64))
            }
        };
        let place = self.times.partition_point(|other| *other < took);
        let will_do = self.aim == Aim::CatchUp || place <= self.times.len() / QUICKER;
        let patience = if will_do { GOOD_MOMENT_WITHIN } else { 2 * GOOD_MOMENT_WITHIN };
        self.times.insert(place, took);
        self.last = rows;
        if rows > 0 {
            self.smallest = self.smallest.min(rows);
        }
        let before = std::mem::replace(&mut self.last_took, took);
        is_good || (has_learnt && elapsed > patience && !self.reprieve(took, before))
    }

    fn reprieve(&mut self, took: Duration, before: Duration) -> bool {
        let is_passing = took > LONG_ROUND && (took > 2 * before || 2 * took < before);
        self.reprieves += u32::from(is_passing);
        is_passing && self.reprieves <= REPRIEVES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After how many milliseconds rounds end, of runs of so many with so many rows and milliseconds.
    fn end(aim: Aim, runs: &[(usize, usize, u64)]) -> Option<u128> {
        let (mut rounds, mut elapsed) = (Rounds::new(aim), Duration::ZERO);
        let mut all = runs.iter().flat_map(|(count, rows, ms)| vec![(*rows, Duration::from_millis(*ms)); *count]);
        all.find_map(|(rows, took)| {
            elapsed += took;
            rounds.end_with(rows, took, elapsed).then_some(elapsed.as_millis())
        })
    }

    #[test]
    fn catching_up_ends_when_rounds_get_no_shorter() {
        assert_eq!(end(Aim::CatchUp, &[(1, 9_000, 900), (1, 2_000, 200), (5, 1_900, 190)]), Some(1_290));
    }

    #[test]
    fn a_quiet_range_is_frozen_after_two_empty_rounds() {
        assert_eq!(end(Aim::Freeze, &[(9, 0, 1)]), Some(2));
    }

    #[test]
    fn a_busy_range_waits_for_a_round_that_is_small_and_calm() {
        assert_eq!(end(Aim::Freeze, &[(10, 300, 20), (2, 300, 60), (2, 900, 20), (5, 350, 20)]), Some(380));
    }

    #[test]
    fn what_piled_up_during_a_long_stall_goes_before_the_freeze() {
        let stall = [(20, 400, 60), (1, 400, 20_000), (1, 90_000, 2_000), (1, 9_000, 300), (5, 1_500, 80)];
        assert_eq!(end(Aim::Freeze, &stall), Some(23_580));
        assert!(end(Aim::Freeze, &[(1, 900, 300), (1, 900, 900)].repeat(20)).is_some(), "rounds that stay uneven");
    }

    #[test]
    fn patience_does_not_end_in_a_stall_unless_that_lasts() {
        assert_eq!(end(Aim::Freeze, &[(80, 400, 60), (3, 700, 400), (5, 400, 60)]), Some(6_060));
        assert_eq!(end(Aim::Freeze, &[(80, 400, 60), (99, 700, 400)]), Some(10_400));
    }
}
