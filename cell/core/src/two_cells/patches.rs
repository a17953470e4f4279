//! Rows that change while their range is copied.

use super::*;

#[test]
fn what_was_copied_of_a_row_is_not_sent_again_when_the_row_grows() {
    let (mut two, long) = (Two::new(), "x".repeat(5_000));
    let mut ids = ["alice", "bob", "carol", "dave"];
    ids.sort_by_key(|id| user(id).placement());
    let [moves, moves_too, ..] = ids;
    two.send(moves, moves_too, &long);
    let mut copied = 0;
    let moved = two.hand_over(&halves()[0], 0, |two| {
        copied = two.cells[1].log.len();
        two.send(moves, moves_too, "short");
    });
    assert_eq!(moved, Reply::Installed);
    let frozen: u64 =
        two.cells[1].log[copied..].iter().flat_map(|(_, batch)| &batch.commands).map(Command::weight).sum();
    assert!(frozen < 5_000, "{frozen} bytes went while people waited");
    assert_eq!(two.cells[1].messages(moves, moves_too), [format!("1 {long}"), "2 short".to_owned()]);
}
