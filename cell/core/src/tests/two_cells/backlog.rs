//! The limit of the cross-cell delivery backlog.

use super::*;
use crate::record::*;

/// Users whose keys begin with one of these sixteenths of the key space.
fn users_in(sixteenths: std::ops::Range<u64>) -> impl Iterator<Item = String> {
    (0..).map(|n| format!("u{n}")).filter(move |id| sixteenths.contains(&(user(id).placement().get() >> 60)))
}

#[test]
fn a_backlog_is_searched_for_a_user_in_parts() {
    let mut cell = TestCell::named("c0", &["0-8000000000000000"]);
    let remote = users_in(8..16).next().unwrap();
    let senders = users_in(0..8).filter(|from| direct(from, &remote).home() == user(from).placement());
    let mut all: Vec<_> = senders
        .take(100)
        .inspect(|from| drop(cell.send(from, &remote, "hi")))
        .map(|from| direct(&from, &remote))
        .collect();
    all.sort();
    let (mut parts, mut from) = (Vec::new(), PlacementKey::new(0));
    while cell.state.owns(from) {
        let (part, next) = cell.state.undelivered(&user(&remote), from).unwrap().unwrap();
        parts.push(part);
        from = next.unwrap();
    }
    assert_eq!((parts.concat(), from.get()), (all, 1 << 63));
    assert!(parts.len() > 10, "{} parts", parts.len());
}

#[test]
fn a_cell_that_is_down_fills_the_backlog_for_its_own_users_only() {
    let mut cell = TestCell::named("c0", &["0-1000000000000000"]);
    let sender = users_in(0..1).next().unwrap();
    let is_homed_here = |to: &String| direct(&sender, to).home() == user(&sender).placement();
    let mut down = users_in(8..16).filter(is_homed_here);
    let first = down.next().unwrap();
    cell.send(&sender, &first, "hi");
    let refused = down.by_ref().take(40_000).find(|to| cell.send(&sender, to, "hi") == rejected(Rejection::Backlog));
    let refused = refused.expect("there is a cap");

    let mids = (1..).map(MessageId::from_u128);
    let mut mids = mids.filter(|mid| cell.state.owns(ConversationId::group(&user(&sender), *mid).home()));
    let (mid, history) = (mids.next().unwrap(), GroupHistory::Join);
    let make = |users| client(user(&sender), MakeGroup::new(mid, "trip".to_owned(), history, users));
    assert_eq!(cell.apply(make(vec![user(&refused)])), rejected(Rejection::Backlog));
    let Reply::Created { conversation } = cell.apply(make(Vec::new())) else { panic!("not made") };
    assert_eq!(
        cell.apply(members(&sender, conversation, MemberChange::Add, &[&refused])),
        rejected(Rejection::Backlog)
    );
    let maker = user(&refused);
    let mid = (1..).map(MessageId::from_u128).find(|mid| cell.state.owns(ConversationId::group(&maker, *mid).home()));
    let alone = client(maker, MakeGroup::new(mid.unwrap(), "alone".into(), GroupHistory::All, Vec::new()));
    assert_eq!(cell.apply(alone), rejected(Rejection::Backlog), "a maker gets the news, too");

    for is_restarted in [false, true] {
        assert!(cell.state.is_backlog_full());
        assert_eq!(cell.send(&sender, &refused, "hi"), rejected(Rejection::Backlog), "restarted: {is_restarted}");
        assert!(matches!(cell.send(&sender, &first, "more"), Reply::Sent { .. }), "that needs no new row");
        for healthy in users_in(1..8).filter(is_homed_here).skip(20 * usize::from(is_restarted)).take(20) {
            assert_eq!(sent(1), cell.send(&sender, &healthy, "hi"));
        }
        cell.checkpoint();
        cell.crash_and_replay();
    }
}

#[test]
fn added_and_removed_backlog_rows_hold_memory_until_a_checkpoint() {
    let mut cell = TestCell::named("c0", &["0-8000000000000000"]);
    let maker = user(&users_in(0..8).next().unwrap());
    let mid = (1..).map(MessageId::from_u128).find(|mid| cell.state.owns(ConversationId::group(&maker, *mid).home()));
    let users = users_in(8..16).take(240).map(|id| user(&id)).collect();
    cell.checkpoint();
    cell.apply(client(maker, MakeGroup::new(mid.unwrap(), "trip".to_owned(), GroupHistory::Join, users)));
    let rows_and_kb_each = |cell: &TestCell| (cell.state.backlog_len(), cell.state.memory_changed() / 240_000);
    assert_eq!(rows_and_kb_each(&cell), (240, 1));

    cell.checkpoint();
    let acked = cell.state.backlog_keys(None, usize::MAX).into_iter().map(|key| (key, 1)).collect();
    cell.apply(AckDeliveries { acked });
    assert_eq!(rows_and_kb_each(&cell), (0, 1));
}

#[test]
fn the_weight_of_a_delayed_delivery_includes_its_later_reactions() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let conversation = direct(near, far);
    two.send(near, far, "hello");
    for number in 0..32 {
        let change = AmendKind::React { reaction: format!("{number:064}").parse().unwrap(), on: true };
        two.home(conversation.home()).apply(client(user(near), Amend::new(conversation, Cseq::new(1), change)));
    }
    let command = Command::from(pending_batch(&two.home(conversation.home()).state).1);
    let (weight, bytes) = (command.weight(), postcard::to_vec(&command).unwrap().len() as u64);
    assert!(bytes > 2_000 && weight > bytes / 2, "{bytes} bytes weigh {weight}: many make an entry that no peer takes");
}

#[test]
fn a_shared_reader_yields_the_same_deliveries_as_fresh_ones() {
    for others in [0, 300] {
        let mut cell = TestCell::named("c0", &["0-8000000000000000"]);
        let far: Vec<_> = users_in(8..16).take(2).collect();
        let is_here = |mid: &MessageId| cell.state.owns(ConversationId::group(&user("alice"), *mid).home());
        let mids: Vec<_> = (1..).map(MessageId::from_u128).filter(is_here).take(2).collect();
        for (mid, name) in mids.into_iter().zip(["one", "other"]) {
            let (maker, users) = (user("alice"), (0..others).map(|n| user(&format!("m{n}"))).collect());
            let id = ConversationId::group(&maker, mid);
            cell.apply(client(maker, MakeGroup::new(mid, name.to_owned(), GroupHistory::Join, users)));
            for who in &far {
                for change in [MemberChange::Add, MemberChange::Role] {
                    assert_eq!(cell.apply(members("alice", id, change, &[who.as_str()])), Reply::Done);
                    cell.send_to_group(id, "alice", "hi");
                }
            }
        }
        let keys = cell.state.backlog_keys(None, usize::MAX);
        let read = |key: &BacklogKey, reader: &mut BacklogReader| {
            cell.state.pending_delivery(key, usize::MAX, reader).unwrap()
        };
        for order in [keys.clone(), keys.into_iter().rev().collect()] {
            let mut reader = BacklogReader::default();
            for key in &order {
                assert_eq!(read(key, &mut reader), read(key, &mut BacklogReader::default()));
            }
        }
    }
}
