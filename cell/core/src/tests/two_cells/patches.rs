//! Rows that change while their range is copied.

use super::*;

#[test]
fn what_was_copied_of_a_row_is_not_sent_again_when_the_row_grows() {
    let (mut two, long) = (TwoCells::new(), "x".repeat(5_000));
    let [moves, moves_too] = super::copies::lower_users();
    two.send(moves, moves_too, &long);
    let mut copied = 0;
    let moved = two.move_range(&halves()[0], 0, |two| {
        copied = two.cells[1].log.len();
        two.send(moves, moves_too, "short");
    });
    assert_eq!(moved, Reply::Installed);
    let frozen: u64 =
        two.cells[1].log[copied..].iter().flat_map(|(_, batch)| &batch.commands).map(Command::weight).sum();
    assert!(frozen < 5_000, "{frozen} bytes went while people waited");
    assert_eq!(two.cells[1].messages(moves, moves_too), [format!("1 {long}"), "2 short".to_owned()]);
}

#[test]
fn a_row_evicted_from_the_cache_is_sent_whole_once_and_counts_as_before() {
    let two = TwoCells::new();
    let begin = || RunningDigest::of(two.cells[0].state.range_reader(), cell_types::KeyRange::ALL).unwrap();
    let row = |key: u8, len| (Bytes::from(vec![key; 16]), Some(Bytes::from(vec![7; len])));
    let others: Vec<_> = (1..=40).map(|key| row(key, 1 << 20)).collect();
    let is_sent_whole =
        |digest: &mut RunningDigest, len| digest.change(&[row(0, len)]).unwrap().pop().unwrap() == row(0, len);

    let mut running = begin();
    assert_eq!([5_000, 5_001].map(|len| is_sent_whole(&mut running, len)), [true, false]);
    running.change(&others).unwrap();
    assert_eq!([5_002, 5_003].map(|len| is_sent_whole(&mut running, len)), [true, false]);

    let mut at_once = begin();
    at_once.change(&[others, vec![row(0, 5_003)]].concat()).unwrap();
    assert_eq!(running.digest(), at_once.digest());
}
