//! Progress lines for range moves.

use cell_types::{CellName, MovePhase, MoveStatus};
use operator_terminal::amount::{bar, percent};

use crate::local::view::View;

/// A line for each move that is in progress, or is requested and waiting.
pub(crate) fn lines(view: &View) -> impl Iterator<Item = String> {
    let waiting = view
        .waiting_moves()
        .into_iter()
        .map(|(from, wanted)| format!("{} {} {from} to {}: waiting {}", bar(0), percent(0), wanted.to, wanted.range));
    let lines = |(from, active)| [Some(line(from, active)), outage(view, active)];
    view.moves().flat_map(lines).flatten().chain(waiting)
}

/// Warns of a frozen range, because its source cell appears healthy meanwhile.
fn outage(view: &View, active: &MoveStatus) -> Option<String> {
    let line = || format!("  frozen: users in this range have no service until {} has a leader again", active.to);
    view.observed.is_stuck(active).then(line)
}

/// A progress line that fits into 80 columns.
pub(crate) fn line(from: &CellName, active: &MoveStatus) -> String {
    format!("{} {} {}", bar(active.permille), percent(active.permille), describe(from, active))
}

/// Describes a move, as in `c0 to c1: copying 0000000000000000-8000000000000000`.
pub(crate) fn describe(from: &CellName, active: &MoveStatus) -> String {
    let MoveStatus { range, to, phase, .. } = active;
    let what = match phase {
        MovePhase::Copying if active.is_catching_up() => "catching up",
        MovePhase::Copying => "copying",
        MovePhase::HandingOver => "cutting over",
        MovePhase::CleaningUp => "cleaning up",
        MovePhase::TakingBack => "rolling back",
    };
    format!("{from} to {to}: {what} {range}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::example::{cell, in_flight, observed, status};

    #[test]
    fn a_move_shows_its_progress_and_target() {
        let copying = in_flight("10-20", "c1", MovePhase::Copying, 400);
        let expected = "[####......] 40 % c0 to c1: copying 0000000000000010-0000000000000020";
        assert_eq!(line(&cell("c0"), &copying), expected);
    }

    #[test]
    fn a_full_bar_explains_why_the_move_continues() {
        let swept = in_flight("10-20", "c1", MovePhase::Copying, 1_000);
        assert!(describe(&cell("c0"), &swept).starts_with("c0 to c1: catching up "));
    }

    #[test]
    fn a_range_that_is_frozen_for_a_cell_that_is_down_is_called_an_outage() {
        let outage_line = |phase, serving| {
            let mut view = View { observed: observed(&[("c0", &["10-20"]), ("c1", &[])]), ..View::example() };
            status(&mut view.observed, "c0").moves = vec![in_flight("10-20", "c1", phase, 1_000)];
            status(&mut view.observed, "c1").serving = serving;
            lines(&view).nth(1)
        };
        let outage = outage_line(MovePhase::HandingOver, false).unwrap();
        assert_eq!(outage, "  frozen: users in this range have no service until c1 has a leader again");
        assert_eq!([outage_line(MovePhase::HandingOver, true), outage_line(MovePhase::Copying, false)], [None, None]);
    }

    #[test]
    fn the_longest_line_fits_in_80_columns() {
        let longest = in_flight("10-10000000000000000", "c10", MovePhase::HandingOver, 1_000);
        assert!(line(&cell("c11"), &longest).len() < 80);
    }
}
