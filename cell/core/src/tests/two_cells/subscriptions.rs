//! Positions of subscriptions through range moves and restores.

use super::*;
use crate::tests::subscriptions::{listed, subscribed};

/// Two cells that record for `crm`, a conversation, and the number of its cell.
fn subscribed_cells() -> (TwoCells, ConversationId, usize) {
    let (mut two, id) = (TwoCells::new(), direct("alice", "bob"));
    two.cells.iter_mut().for_each(|cell| cell.subscribe(vec![subscribed("crm")]));
    let home = usize::from(two.cells[1].state.owns(id.home()));
    (two, id, home)
}

#[test]
fn a_position_moves_with_its_range_and_leaves_nothing_behind() {
    let (mut two, id, from) = subscribed_cells();
    (0..3).for_each(|_| drop(two.send("alice", "bob", "hello")));
    let [first, second] = [1, 2].map(|limit| two.cells[from].next_events("crm", id, limit).unwrap());
    let moved = two.move_range(&halves()[from], from, |two| {
        two.cells[from].acknowledge("crm", &first);
        assert_eq!(two.cells[1 - from].backlog("crm"), [], "it is only staged");
    });
    assert_eq!(moved, Reply::Installed);
    assert_eq!((two.cells[from].backlog("crm"), two.cells[1 - from].backlog("crm")), (vec![], vec![id]));
    let remaining = |two: &TwoCells| listed(&two.cells[1 - from].next_events("crm", id, 9).unwrap());
    assert_eq!(remaining(&two), ["2 message.created", "3 message.created"]);

    assert_eq!(two.cells[from].acknowledge("crm", &second), Reply::Acknowledged { again: vec![0] });
    two.cells[1 - from].acknowledge("crm", &second);
    assert_eq!(remaining(&two), ["3 message.created"]);
    two.forget_all(from);
    two.cells[from].checkpoint();
    assert_eq!(two.cells[from].state.subscriptions_with_rows().unwrap(), [].into());
}

#[test]
fn a_backlog_that_ends_during_a_move_does_not_arrive() {
    let (mut two, id, from) = subscribed_cells();
    two.send("alice", "bob", "hello");
    let run = two.cells[from].next_events("crm", id, 9).unwrap();
    two.move_range(&halves()[from], from, |two| drop(two.cells[from].acknowledge("crm", &run)));
    assert_eq!((two.cells[1 - from].state.owns(id.home()), two.cells[1 - from].backlog("crm")), (true, vec![]));
}

#[test]
fn an_eseq_that_a_restore_reuses_is_another_event_and_old_acknowledgements_do_not_cover_it() {
    let (mut two, id, home) = subscribed_cells();
    two.send("alice", "bob", "kept");
    let entries = two.cells[home].log.len();
    two.send("alice", "bob", "lost");
    let before = two.cells[home].next_events("crm", id, 9).unwrap();
    two.start_restore(id.home(), entries);
    two.cells[home].acknowledge("crm", &before);
    two.send("alice", "bob", "new");
    two.cells[home].acknowledge("crm", &before);

    let after = two.cells[home].next_events("crm", id, 9).unwrap();
    assert_eq!((listed(&after), &after.events[0]), (listed(&before), &before.events[0]));
    assert_ne!(after.events[1].incarnation, before.events[1].incarnation);
    two.cells[home].acknowledge("crm", &after);
    assert_eq!(two.cells[home].backlog("crm"), []);
}
