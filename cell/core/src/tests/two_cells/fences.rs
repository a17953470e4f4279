//! What a cell must not do with a range that is frozen, installed, or kept after an aborted move.

use super::*;

fn freeze(cell: &mut TestCell, key: PlacementKey) {
    let range = cell.state.ranges().iter().find(|(range, _)| range.contains(key)).unwrap().0;
    let attempt = cell.start_move(&range.to_string(), "c9");
    assert_eq!(cell.apply(FreezeRange { attempt }), Reply::Done);
}

#[test]
fn a_range_that_was_installed_is_never_refused() {
    let (mut two, [lower, _]) = (TwoCells::new(), halves());
    let (source, range) = ("c0".parse().unwrap(), lower.parse().unwrap());
    let refuse = RefuseRange { source, attempt: Attempt::new(2), range, epoch: Epoch::new(1) };
    for from in [0, 1] {
        assert_eq!(two.move_range(&lower, from, |_| {}), Reply::Installed);
        two.forget_all(from);
        assert_eq!(two.cells[1].apply(refuse.clone()), Reply::Installed, "moved from {from}");
    }
}

#[test]
fn a_frozen_mailbox_accepts_no_remote_or_local_delivery() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let [here, there] = [near, far].map(|name| user(name).placement());
    two.send(near, far, "one");
    let (_, batch) = pending_batch(&two.home(here).state);
    freeze(two.home(there), there);
    assert_eq!(two.home(there).apply(batch), Reply::Delivered(vec![DeliveryAck::NotOwner]));

    let mut cell = TestCell::new();
    cell.apply(SplitRange { at: here.max(there) });
    freeze(&mut cell, there);
    assert_eq!(sent(1), cell.send(near, far, "one"));
    assert_eq!(cell.state.backlog_len(), 1);
}

#[test]
fn a_range_does_not_come_back_before_it_is_released() {
    let mut cell = TestCell::new();
    freeze(&mut cell, key(0));
    let (source, attempt) = ("c9".parse().unwrap(), Attempt::new(9));
    let back = OfferRange { source, attempt, range: KeyRange::ALL, epoch: Epoch::new(2), term: 1 };
    assert_eq!(cell.apply(back), rejected(Rejection::RangeBusy));
}

#[test]
fn a_frozen_group_accepts_no_change_broadcast_or_acknowledgement() {
    let mut two = TwoCells::new();
    let cell = two.home(ConversationId::group(&user("alice"), MessageId::from_u128(1)).home());
    let conversation = cell.group_of(300);
    cell.apply(BroadcastHead { conversation });
    let keys = cell.state.backlog_keys(None, usize::MAX);
    assert!(!keys.is_empty());
    freeze(cell, conversation.home());
    let remove = members("alice", conversation, MemberChange::Remove, &["u1"]);
    assert_eq!(cell.apply(remove), rejected(Rejection::NotOwner));
    assert_eq!(cell.apply(BroadcastHead { conversation }), rejected(Rejection::NotOwner));
    assert!(pending_batch(&cell.state).0.is_empty());
    cell.apply(AckDeliveries { acked: keys.iter().map(|key| (key.clone(), u64::MAX)).collect() });
    assert_eq!(cell.state.backlog_len(), keys.len());
}

#[test]
fn only_the_range_of_an_aborted_move_gets_a_new_epoch_and_keeps_it_in_a_merge() {
    let mut cell = TestCell::new();
    cell.apply(SplitRange { at: key(100) });
    let attempt = cell.start_move("64-10000000000000000", "c1");
    cell.apply(AbortMove { attempt, is_refused: false });
    assert_eq!(cell.state.ranges()[0].1, Epoch::new(1));
    cell.apply(MergeRanges { at: key(100) });
    assert_eq!(cell.ranges(), ["0000000000000000-10000000000000000 2"]);
}
