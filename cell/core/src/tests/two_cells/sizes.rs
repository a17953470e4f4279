//! The reported sizes of ranges during a move.

use super::*;

#[test]
fn a_range_has_its_size_in_its_new_cell_and_none_in_its_old_one() {
    let mut two = TwoCells::new();
    two.send("alice", "bob", &"x".repeat(5_000));
    two.send("carol", "dave", "short");
    two.deliver(0);
    let [lower, upper] = halves().map(|half| half.parse::<KeyRange>().unwrap());
    two.cells.iter_mut().for_each(TestCell::checkpoint);
    let before = [two.cells[0].state.bytes(lower), two.cells[1].state.bytes(upper)];
    assert!(before[0] != before[1] && before.iter().all(|bytes| *bytes > 100), "{before:?}");

    assert_eq!(two.move_range(&halves()[0], 0, |_| {}), Reply::Installed);
    two.forget_all(0);
    two.cells.iter_mut().for_each(TestCell::checkpoint);
    two.cells[1].crash_and_replay();
    let [old, new] = two.cells.each_ref().map(|cell| &cell.state);
    assert_eq!((old.bytes(KeyRange::ALL), new.bytes(KeyRange::ALL)), (0, before[0] + before[1]));
    // The two meet at a user's key, whose slice they share now.
    assert!(new.bytes(lower) >= before[0] && new.bytes(upper) > 0);
}
