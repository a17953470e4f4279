//! What one cell records for its subscriptions, and what they read.

use std::collections::BTreeSet;

use cell_types::backend::EventType;
use cell_types::*;
use proptest::prelude::*;

use crate::record::*;
use crate::tests::test_cell::*;
use crate::{BatchLimits, Command, EventRun, PENDING_PAGE_LEN, Rejection, Reply};

pub(super) fn subscribed(name: &str) -> Subscribed {
    Subscribed { name: name.parse().unwrap(), types: EventTypes::ALL }
}

fn key_of(name: &str) -> SubscriptionKey {
    SubscriptionKey::of(&name.parse().unwrap())
}

impl TestCell {
    pub(super) fn subscribe(&mut self, list: Vec<Subscribed>) {
        self.apply(Activate { level: Level::SERVER_API });
        assert_eq!(self.apply(Command::Subscription(SubscriptionCommand::Set(list))), Reply::Done);
    }

    pub(super) fn backlog(&self, name: &str) -> Vec<ConversationId> {
        let (mut all, mut next) = (Vec::new(), Some(ConversationId::FIRST));
        while let Some(after) = next {
            let page = self.state.pending(key_of(name), after).unwrap();
            assert!(page.conversations.len() <= 3 * PENDING_PAGE_LEN);
            all.extend(page.conversations);
            next = page.next;
        }
        all
    }

    pub(super) fn next_events(&self, name: &str, id: ConversationId, limit: usize) -> Option<EventRun> {
        let subscribed = self.state.subscriptions().iter().find(|it| it.name.as_str() == name).unwrap();
        self.state.pending_events(subscribed, id, &mut BatchLimits::new(limit, 1 << 20)).unwrap()
    }

    pub(super) fn acknowledge(&mut self, name: &str, run: &EventRun) -> Reply {
        self.apply(Command::Subscription(SubscriptionCommand::Acknowledge(key_of(name), vec![run.position])))
    }
}

/// The `eseq` and type of each event.
pub(super) fn listed(run: &EventRun) -> Vec<String> {
    run.events.iter().map(|event| format!("{} {}", event.eseq.get(), event.event_type().unwrap().name())).collect()
}

fn cell_with(names: &[&str]) -> TestCell {
    let mut cell = TestCell::new();
    cell.subscribe(names.iter().map(|name| subscribed(name)).collect());
    cell
}

#[test]
fn a_subscription_gets_the_events_after_it_was_added_until_it_acknowledges_them() {
    let (mut cell, id) = (cell_with(&[]), direct("alice", "bob"));
    cell.send("alice", "bob", "before");
    cell.subscribe(vec![subscribed("crm"), subscribed("slow")]);
    assert_eq!(cell.backlog("crm"), []);
    cell.send_many("alice", "bob", 3);

    let first = cell.next_events("crm", id, 2).unwrap();
    assert_eq!((listed(&first), first.has_more), (vec!["2 message.created".into(), "3 message.created".into()], true));
    assert_eq!(first.users, Some(vec![user("alice"), user("bob")]));
    assert_eq!(cell.acknowledge("crm", &first), Reply::Acknowledged { again: Vec::new() });
    cell.crash_and_replay();
    let second = cell.next_events("crm", id, 2).unwrap();
    assert_eq!(listed(&second), ["4 message.created"]);
    cell.acknowledge("crm", &second);
    assert_eq!((cell.backlog("crm"), cell.backlog("slow")), (vec![], vec![id]));

    cell.send("bob", "alice", "later");
    cell.acknowledge("crm", &first);
    cell.acknowledge("crm", &second);
    assert_eq!(listed(&cell.next_events("crm", id, 9).unwrap()), ["5 message.created"]);
}

#[test]
fn other_types_start_no_backlog_and_are_skipped() {
    let (mut cell, conversation) = (TestCell::new(), direct("alice", "bob"));
    cell.subscribe(vec![Subscribed { types: EventTypes::of(&[EventType::PinChanged]), ..subscribed("pins") }]);
    cell.send("alice", "bob", "hello");
    assert_eq!(cell.backlog("pins"), []);
    cell.apply(client(user("bob"), Pin::new(conversation, Cseq::new(1), true)));
    cell.send("alice", "bob", "again");
    let run = cell.next_events("pins", conversation, 9).unwrap();
    assert_eq!(listed(&run), ["2 pin.changed"]);
    cell.acknowledge("pins", &run);
    assert_eq!(cell.backlog("pins"), []);
}

#[test]
fn the_age_of_a_backlog_is_that_of_its_oldest_unacknowledged_event() {
    let mut cell = cell_with(&["crm"]);
    let oldest = |cell: &TestCell| cell.state.pending(key_of("crm"), ConversationId::FIRST).unwrap().oldest;
    cell.send("alice", "bob", "first");
    cell.wait(DAY);
    cell.send("alice", "bob", "second");
    assert_eq!(oldest(&cell), Some(START));
    let run = cell.next_events("crm", direct("alice", "bob"), 9).unwrap();
    cell.send("alice", "bob", "meanwhile");
    cell.acknowledge("crm", &run);
    assert_eq!(oldest(&cell), Some(START.plus(DAY)));
}

#[test]
fn what_retention_removes_becomes_one_trimmed_event() {
    let (mut cell, id) = (cell_with(&["crm"]), direct("alice", "bob"));
    cell.send_many("alice", "bob", 80);
    cell.wait(DAY * 1_900);
    cell.sweep();
    cell.send("alice", "bob", "new");
    cell.apply(client(user("alice"), Amend::new(id, Cseq::new(81), AmendKind::Delete)));
    let run = cell.next_events("crm", id, 9).unwrap();
    assert_eq!(listed(&run), ["80 conversation.trimmed", "81 message.created", "82 message.updated"]);
    let replayed = cell.state.replay_events(id, Eseq::ZERO, &mut BatchLimits::new(9, 1 << 20)).unwrap();
    assert_eq!(replayed.unwrap().events, run.events);
}

#[test]
fn a_batch_ends_before_its_byte_limit_but_has_at_least_one_event() {
    let (mut cell, text) = (cell_with(&["crm"]), "x".repeat(60_000));
    (0..20).for_each(|_| drop(cell.send("alice", "bob", &text)));
    for (bytes, events) in [(1 << 20, 16), (1, 1)] {
        let mut limits = BatchLimits::new(100, bytes);
        let run = cell.state.pending_events(&subscribed("crm"), direct("alice", "bob"), &mut limits).unwrap().unwrap();
        assert_eq!((run.events.len() as u64, run.position.eseq.get(), limits.is_spent()), (events, events, true));
    }
}

#[test]
fn only_the_backlog_of_a_removed_subscription_is_discarded() {
    let (mut cell, id) = (cell_with(&["crm", "old"]), direct("alice", "bob"));
    cell.send("alice", "bob", "hello");
    cell.subscribe(vec![subscribed("crm")]);
    assert_eq!(cell.state.subscriptions_with_rows().unwrap(), [key_of("crm"), key_of("old")].into());
    let discard = |name| Command::Subscription(SubscriptionCommand::Discard(key_of(name), vec![id]));
    assert!(matches!(cell.apply(discard("crm")), Reply::Rejected(Rejection::Conflict(_))));
    assert_eq!(cell.apply(discard("old")), Reply::Done);
    assert_eq!((cell.backlog("crm"), cell.backlog("old")), (vec![id], vec![]));
}

#[test]
fn a_large_backlog_is_read_in_pages_from_the_disk_and_from_a_snapshot() {
    let mut cell = cell_with(&["crm"]);
    let peers: Vec<_> = (0..3 * PENDING_PAGE_LEN).map(|number| format!("u{number}")).collect();
    let mut expected: BTreeSet<_> = peers.iter().map(|peer| direct("alice", peer)).collect();
    peers.iter().for_each(|peer| drop(cell.send("alice", peer, "hello")));
    cell.checkpoint();
    for id in expected.clone().into_iter().take(PENDING_PAGE_LEN + 7) {
        cell.acknowledge("crm", &cell.next_events("crm", id, 9).unwrap());
        expected.remove(&id);
    }
    assert_eq!(cell.backlog("crm"), Vec::from_iter(expected.clone()));
    cell.checkpoint();
    cell.replace_by_snapshot();
    assert_eq!(cell.backlog("crm"), Vec::from_iter(expected));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn the_index_and_the_rows_agree_whenever_checkpoints_are_written(
        steps in proptest::collection::vec((0..6_u8, 0..4_u8), 1..60),
    ) {
        let (mut cell, mut model, mut checkpoint) = (cell_with(&["crm"]), BTreeSet::new(), None);
        for (step, peer) in steps {
            let peer = format!("u{peer}");
            let id = direct("alice", &peer);
            match step {
                0 | 1 => {
                    cell.send("alice", &peer, "hello");
                    model.insert(id);
                }
                2 | 3 => if let Some(run) = cell.next_events("crm", id, 1) {
                    cell.acknowledge("crm", &run);
                    model.retain(|pending| *pending != id || run.has_more);
                },
                _ => match checkpoint.take() {
                    None => checkpoint = cell.state.begin_checkpoint(),
                    Some(begun) => cell.state.end_checkpoint(begun.write().unwrap()),
                },
            }
            prop_assert_eq!(cell.backlog("crm"), Vec::from_iter(model.clone()));
            let (tables, key) = (&cell.state.tables, crate::subscriptions::row::PendingKey { conversation: id, subscription: key_of("crm") });
            prop_assert_eq!(tables.pending.get(&key).unwrap().as_deref().copied(), tables.pending_row(key).unwrap());
        }
    }
}

/// An existing line never changes.
#[test]
fn stored_formats_match_their_golden_vectors() {
    let (mut cell, conversation) = (cell_with(&["crm"]), direct("alice", "bob"));
    let position = EventPosition { conversation, eseq: Eseq::new(3), incarnation: 4, at: START };
    let types = EventTypes::of(&[EventType::MessageCreated, EventType::TimerChanged]);
    let commands = [
        SubscriptionCommand::Set(vec![Subscribed { types, ..subscribed("crm") }]),
        SubscriptionCommand::Acknowledge(key_of("crm"), vec![position]),
        SubscriptionCommand::Discard(key_of("crm"), vec![conversation]),
    ];
    let hex = cell_store::key::hex;
    let record = |command| {
        let batch = crate::Batch { stamp: START, commands: vec![Command::Subscription(command)] };
        assert_eq!(batch.commands[0].level(), Level::SERVER_API);
        format!("record: {}", hex(&batch.encode(cell_types::Level::OLDEST)))
    };
    let mut lines = Vec::from(commands.map(record));
    lines.push(format!("types: {}", EventType::ALL.iter().take(11).map(|of| of.name()).collect::<Vec<_>>().join(" ")));
    cell.send("alice", "bob", "hello");
    let is_new =
        |key: &[u8]| key == b"\0cell" || key.starts_with(b"\0pending/") || (key[0], key.get(26)) == (1, Some(&34));
    let rows = cell.dump().into_iter().filter(|(key, _)| is_new(key));
    lines.extend(rows.map(|(key, value)| format!("row {}: {}", hex(&key), hex(&value))));
    let expected: Vec<_> = include_str!("golden_subscriptions.txt").lines().collect();
    assert!(lines == expected, "stored formats changed:\n{}", lines.join("\n"));
}
