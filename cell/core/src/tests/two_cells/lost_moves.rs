//! Cells are restored to states that do not know how a move has ended, or that there was one.

use super::*;
use crate::record::*;

const NAMES: [&str; 4] = ["alice", "bob", "carol", "dave"];

/// Every user has written to every other, and the lower half has moved to c1.
fn moved() -> TwoCells {
    let mut two = TwoCells::new();
    two.activate();
    send_all(&mut two, "before");
    assert_eq!(two.move_range(&halves()[0], 0, |_| {}), Reply::Installed);
    two
}

/// The lengths of both logs before the move, and when the range is being copied, frozen, installed and released.
fn stages(two: &TwoCells) -> [[usize; 2]; 5] {
    let [source, target] = two.cells.each_ref().map(|cell| cell.log.len());
    let offer =
        two.cells[1].log.iter().position(|(_, batch)| matches!(batch.commands[0], Command::OfferRange(_))).unwrap();
    // The install is in the log twice.
    [[source - 3, offer], [source - 2, offer + 2], [source - 1, target - 2], [source - 1, target], [source, target]]
}

fn pairs() -> impl Iterator<Item = (&'static str, &'static str)> {
    NAMES.into_iter().flat_map(|from| NAMES.map(|to| (from, to))).filter(|(from, to)| from < to)
}

fn send_all(two: &mut TwoCells, text: &str) {
    for (from, to) in pairs() {
        let (home, mid) = (two.home(direct(from, to).home()), MessageId::from_u128(text.len() as u128));
        let send = Sending { mid, ..home.message(from, to, text) };
        assert!(matches!(home.apply(Command::from(send)), Reply::Sent { again: false, .. }));
    }
    two.deliver(0);
}

fn times_received(two: &mut TwoCells, name: &str, text: &str) -> usize {
    two.home(user(name).placement()).mailbox(name).iter().filter(|entry| entry.ends_with(text)).count()
}

/// Finishes the restore, and moves the lower half to the other cell. Returns the cell and the era that it had in between.
fn finish_and_move(two: &mut TwoCells) -> (usize, Era) {
    two.finish_restore();
    let conversations: Vec<_> = pairs().map(|(one, other)| direct(one, other)).collect();
    NAMES.into_iter().for_each(|name| two.assert_list_agrees(name, &conversations));
    let owners: Vec<_> = (0..2).filter(|cell| two.cells[*cell].state.owns(key(0))).collect();
    let [owner] = owners[..] else { panic!("the owners are {owners:?}") };
    let (era, eps) = (Era::of_epoch(two.cells[owner].state.ranges()[0].1), NAMES.map(|name| two.ep(name)));
    (0..2).for_each(|cell| two.forget_all(cell));
    assert_eq!(two.move_range(&halves()[0], owner, |_| {}), Reply::Installed);
    assert_eq!(NAMES.map(|name| two.ep(name)), eps, "the era moves with the range");
    send_all(two, "after");
    assert_eq!(NAMES.map(|name| times_received(two, name, "after")), [3; 4]);
    (owner, era)
}

#[test]
fn a_loss_at_any_stage_of_a_move_leaves_one_owner_with_all_messages() {
    let stages = stages(&moved());
    for (stage, lengths) in stages.into_iter().enumerate() {
        // A lost cell's backup is from before the move, or up to date.
        let backups = |cell: usize| [None, Some(stages[0][cell]), Some(lengths[cell])];
        for lost in backups(0).into_iter().flat_map(|source| backups(1).map(|target| [source, target])).skip(1) {
            let mut two = moved();
            (0..2).for_each(|cell| two.cells[cell].roll_back_to(lengths[cell]));
            two.start_restores(lost);
            let (owner, era) = finish_and_move(&mut two);
            let is_installed = lost[1].unwrap_or(lengths[1]) == stages[4][1];
            let is_untouched = if is_installed { lost[1].is_none() } else { lost[0].is_none() && stage < 2 };
            assert_eq!((owner, era == Era::ZERO), (usize::from(is_installed), is_untouched), "{stage} {lost:?}");
            assert_eq!(NAMES.map(|name| times_received(&mut two, name, "before")), [3; 4], "{stage} {lost:?}");
        }
    }
}

#[test]
fn a_range_without_a_complete_copy_starts_empty() {
    for stage in 0..3 {
        let mut two = moved();
        let entries = stages(&two)[stage][1];
        two.forget_all(0);
        two.start_restores([None, Some(entries)]);
        two.cells[1].checkpoint();
        let (rows, _) = two.cells[1].state.range_reader().rows(halves()[0].parse().unwrap(), &[], usize::MAX).unwrap();
        assert_eq!(rows, [], "{stage}");
        assert_eq!(finish_and_move(&mut two).0, 1);
    }
}

#[test]
fn during_a_restore_no_move_begins_and_no_complete_copy_is_removed() {
    let (mut two, busy) = (moved(), rejected(Rejection::RangeBusy));
    two.start_restores([None, Some(usize::MAX)]);
    let (range, epoch, c0) = (halves()[0].parse().unwrap(), Epoch::new(1), "c0".parse().unwrap());
    assert_eq!(two.cells[0].apply(ForgetRows { range, epoch, rows_max: 7 }), busy);
    assert_eq!(two.cells[1].apply(StartMove { range, to: c0 }), busy);
    let (source, range) = ("c9".parse().unwrap(), halves()[1].parse().unwrap());
    assert_eq!(two.cells[0].apply(OfferRange { source, attempt: Attempt::new(9), range, epoch, term: 1 }), busy);
}

#[test]
fn ranges_of_different_eras_are_not_merged() {
    let mut two = moved();
    let before = stages(&two)[0][1];
    two.start_restores([None, Some(before)]);
    two.finish_restore();
    assert_eq!(two.move_range(&halves()[0], 0, |_| {}), Reply::Installed);
    let merge = MergeRanges { at: halves()[1].parse::<KeyRange>().unwrap().start() };
    assert_eq!(two.cells[1].apply(merge.clone()), Reply::Done, "both halves entered the same era");

    let mut two = TwoCells::new();
    two.start_restores([Some(1), None]);
    two.finish_restore();
    assert_eq!(two.move_range(&halves()[0], 0, |_| {}), Reply::Installed);
    assert_eq!(two.cells[1].apply(merge), rejected(Rejection::NoSuchRange));
}

#[test]
fn removing_leftovers_spares_the_next_range_and_one_that_has_returned() {
    let (mut two, [lower, _]) = (moved(), halves());
    two.forget_all(0);
    assert_eq!(two.move_range(&lower, 1, |_| {}), Reply::Installed);
    two.forget_all(1);
    two.cells[0].apply(ForgetRows { range: lower.parse().unwrap(), epoch: Epoch::new(1), rows_max: 2_000 });
    assert_eq!(NAMES.map(|name| times_received(&mut two, name, "before")), [3; 4]);
}
