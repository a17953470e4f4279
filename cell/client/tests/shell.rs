//! Tests the client against a loopback server that drops connections at random frames.
#![expect(clippy::unwrap_used, reason = "tests")]

mod content;
mod fake;
mod features;
mod tls;

use std::time::Duration;

use cell_client::store::{Durability, Record, Saved, Store};
use cell_client::{Client, Cseq, Error, ErrorCode, GroupHistory, StopReason, Update, Updates};
use fake::{Fake, Faults, user};
use tokio::time::timeout;

const NO_FAULTS: Faults = Faults { drops: 0, refuse_one_in: 0, repeat_one_in: 0, bob_replies_one_in: 0 };

/// The timeout of every wait in these tests.
const TIME_MAX: Duration = Duration::from_secs(60);

async fn connect(fake: &Fake) -> (Client, Updates) {
    Client::builder("phone".parse().unwrap()).url(&fake.url).token("jwt").start().await.unwrap()
}

async fn next(events: &mut Updates) -> Update {
    timeout(TIME_MAX, events.next()).await.expect("an event comes").expect("the client lives")
}

/// The bodies of the next `count` messages.
async fn messages(events: &mut Updates, count: usize) -> Vec<String> {
    let mut bodies = Vec::new();
    while bodies.len() < count {
        match next(events).await {
            Update::Message(message) => bodies.push(message.body_as().unwrap()),
            Update::SendFailed { why, .. } => panic!("{why}"),
            _ => {}
        }
    }
    bodies
}

/// One run with every fault that the protocol allows a server.
async fn run_through_faults(seed: u64) {
    const SENDS: usize = 200;
    const FROM_BOB: usize = 100;
    let faults = Faults { drops: 15, refuse_one_in: 15, repeat_one_in: 7, bob_replies_one_in: 2 };
    let fake = Fake::start(seed, faults).await;
    let (client, mut events) = connect(&fake).await;
    let sending = tokio::spawn(async move {
        let mut handles = Vec::new();
        for n in 0..SENDS {
            handles.push(client.send(user("bob"), &format!("alice {n}")).await.unwrap());
        }
        let mut answers = Vec::new();
        for handle in handles {
            answers.push(handle.await.unwrap().cseq.get());
        }
        (client, answers)
    });
    let received = timeout(TIME_MAX, messages(&mut events, SENDS + FROM_BOB)).await;
    let received = received.unwrap_or_else(|_| panic!("seed {seed}: all messages come: {:?}", fake.state()));
    let (client, answers) = timeout(TIME_MAX, sending).await.unwrap().unwrap();

    let state = fake.state();
    let stored: Vec<String> = state.messages.iter().map(|message| message.body_as().unwrap()).collect();
    assert_eq!(received, stored, "seed {seed}: every event once, in the mailbox's order");
    let from_alice: Vec<_> = stored.iter().filter(|body| body.starts_with("alice")).cloned().collect();
    let expected: Vec<_> = (0..SENDS).map(|n| format!("alice {n}")).collect();
    assert_eq!(from_alice, expected, "seed {seed}: every send once, in the order of the sends");
    let answered: Vec<_> = answers.iter().map(|cseq| stored[usize::try_from(*cseq).unwrap() - 1].clone()).collect();
    assert_eq!(answered, expected, "seed {seed}: every answer names its message");
    assert_eq!(state.violations, Vec::<String>::new(), "seed {seed}");
    assert!(state.hellos > 5, "seed {seed}: the faults happened");
    drop(client);
}

#[tokio::test]
async fn nothing_is_lost_duplicated_or_reordered_while_connections_drop_at_any_frame() {
    let runs: Vec<_> = (0..8).map(|seed| tokio::spawn(run_through_faults(seed))).collect();
    for run in runs {
        run.await.unwrap();
    }
}

#[tokio::test]
async fn offline_sends_arrive_in_order_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let outbox = folder.path().join("outbox");
    let builder = || Client::builder("phone".parse().unwrap()).token("jwt").outbox(&outbox).keep_cursor();
    let (client, events) = builder().url("ws://127.0.0.1:1/v1/ws").start().await.unwrap();
    for n in 0..3 {
        // The handle is dropped, because the response does not arrive in this run.
        drop(client.send(user("bob"), &format!("alice {n}")).await.unwrap());
    }
    client.close().await;
    drop((client, events));

    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, mut events) = builder().url(&fake.url).start().await.unwrap();
    assert_eq!(messages(&mut events, 3).await, ["alice 0", "alice 1", "alice 2"]);
    client.close().await;
    fake.until(|state| state.acked.get() == 3).await;

    fake.send_from_bob("while you were away");
    let (_client, mut events) = builder().url(&fake.url).start().await.unwrap();
    assert_eq!(messages(&mut events, 1).await, ["while you were away"], "the cursor was kept");
    assert_eq!(fake.state().messages.len(), 4);
}

#[tokio::test]
async fn a_group_is_created_once_although_connections_drop() {
    const GROUPS: usize = 40;
    let fake = Fake::start(1, Faults { drops: 8, ..NO_FAULTS }).await;
    let (client, _events) = connect(&fake).await;
    for n in 0..GROUPS {
        let mid = client.new_mid().await.unwrap();
        let make = || client.make_group(mid, format!("team {n}"), vec![user("bob")], GroupHistory::Join);
        assert_eq!(make().await.unwrap(), make().await.unwrap());
    }
    let state = fake.state();
    assert_eq!(state.groups.0.len(), GROUPS);
    assert!(state.hellos > 2, "the faults happened");
}

#[tokio::test]
async fn group_members_can_be_added_and_removed() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, _events) = connect(&fake).await;
    let mid = async || client.new_mid().await.unwrap();
    let group = client.make_group(mid().await, "team", vec![user("bob")], GroupHistory::All).await.unwrap();
    client.add_members(mid().await, group, vec![user("carol"), user("dave")]).await.unwrap();
    client.remove_members(mid().await, group, vec![user("bob")]).await.unwrap();
    let first = client.members(group, None).await.unwrap();
    let rest = client.members(group, first.next).await.unwrap();
    let members: Vec<_> = first.members.into_iter().chain(rest.members).map(|member| member.user).collect();
    assert_eq!((members, rest.next), (vec![user("alice"), user("carol"), user("dave")], None));
    assert_eq!(client.receipts(group, Cseq::new(4), None).await.unwrap().receipts[2].read, Cseq::new(4));

    client.leave(mid().await, group).await.unwrap();
    client.leave(mid().await, group).await.expect("who has left is not refused");
    let refused = client.members(group, None).await.unwrap_err();
    assert!(matches!(&refused, Error::Refused(frame) if frame.code == ErrorCode::NotFound) && !refused.is_temporary());
}

#[tokio::test]
async fn a_client_that_takes_no_events_acks_none_and_can_still_send() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, mut events) = connect(&fake).await;
    while next(&mut events).await != Update::Live {}
    for n in 0..300 {
        fake.send_from_bob(&format!("bob {n}"));
    }
    let sent = client.send(user("bob"), "hello").await.unwrap();
    timeout(TIME_MAX, sent).await.unwrap().unwrap();
    assert_eq!(fake.state().acked.get(), 0, "nothing was taken, so nothing is acked");
    assert_eq!(messages(&mut events, 301).await.len(), 301);
    fake.until(|state| state.acked.get() == 301).await;
}

#[tokio::test]
async fn a_client_without_a_stream_keeps_sending_and_misses_nothing_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let fake = Fake::start(1, NO_FAULTS).await;
    let builder = || Client::builder("phone".parse().unwrap()).url(&fake.url).token("jwt");
    let builder = || builder().outbox(folder.path().join("outbox")).keep_cursor();
    let (client, mut events) = builder().start().await.unwrap();
    fake.send_from_bob("taken");
    messages(&mut events, 1).await;
    drop(events);
    for n in 0..200 {
        timeout(TIME_MAX, client.send(user("bob"), &n.to_string()).await.unwrap()).await.unwrap().unwrap();
    }
    client.close().await;

    let (_client, mut events) = builder().start().await.unwrap();
    assert_eq!(messages(&mut events, 200).await[0], "0");
}

#[tokio::test]
async fn a_replaced_client_reports_it_and_stops() {
    let fake = Fake::start(1, NO_FAULTS).await;
    fake.state().close_live_with = Some(4105);
    let (client, mut events) = connect(&fake).await;
    while next(&mut events).await != Update::Replaced {}
    assert_eq!(timeout(TIME_MAX, events.next()).await.unwrap(), None);
    let refused = client.send(user("bob"), "hello").await;
    assert!(matches!(refused, Err(Error::Stopped(StopReason::Replaced))));
    assert!(matches!(client.ping().await, Err(Error::Stopped(StopReason::Replaced))));
    assert_eq!(fake.state().hellos, 1);
}

#[tokio::test]
async fn queries_are_answered_through_reconnections() {
    let fake = Fake::start(1, Faults { drops: 3, ..NO_FAULTS }).await;
    let (client, _events) = connect(&fake).await;
    for _ in 0..150 {
        timeout(TIME_MAX, client.ping()).await.unwrap().unwrap();
    }
    assert!(fake.state().hellos >= 3);
}

#[tokio::test]
async fn a_client_that_is_closed_acks_what_was_taken_and_answers_waiting_sends() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let (client, mut events) = connect(&fake).await;
    fake.send_from_bob("hello");
    messages(&mut events, 1).await;
    client.close().await;
    fake.until(|state| state.acked.get() == 1).await;
    assert!(matches!(client.ping().await, Err(Error::Stopped(StopReason::Closed))));
}

/// A store that accepts only some kinds of records, and reports a full disk for the others.
struct FullDisk(fn(&Record) -> bool);

impl Store for FullDisk {
    fn load(&self) -> Saved {
        Saved::default()
    }

    fn append(&mut self, records: &[Record], _: Durability) -> Result<(), cell_client::store::Error> {
        if records.iter().all(self.0) {
            return Ok(());
        }
        let source = std::io::ErrorKind::StorageFull.into();
        Err(cell_client::store::Error::Io { path: "outbox".into(), source })
    }
}

#[tokio::test]
async fn a_send_that_cannot_be_persisted_is_never_transmitted() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let store = FullDisk(|record| matches!(record, Record::User(_)));
    let builder = Client::builder("phone".parse().unwrap()).url(&fake.url).token("jwt").store(store);
    let (client, mut events) = builder.start().await.unwrap();
    while next(&mut events).await != Update::Live {}
    let refused = client.send(user("bob"), "hello").await;
    assert!(matches!(refused, Err(Error::Stopped(StopReason::Store { .. }))), "{refused:?}");
    assert!(matches!(next(&mut events).await, Update::Stopped { why: StopReason::Store { .. }, .. }));
    assert_eq!(fake.state().messages.len(), 0);
}

#[tokio::test]
async fn a_send_completes_even_if_its_completion_cannot_be_persisted() {
    let fake = Fake::start(1, NO_FAULTS).await;
    let store = FullDisk(|record| !matches!(record, Record::Done(_)));
    let builder = Client::builder("phone".parse().unwrap()).url(&fake.url).token("jwt").store(store);
    let (client, _events) = builder.start().await.unwrap();
    let handle = client.send(user("bob"), "hello").await.unwrap();
    assert_eq!(timeout(TIME_MAX, handle).await.expect("it is answered").unwrap().cseq.get(), 1);
}

#[tokio::test]
async fn a_client_without_a_server_reports_its_reconnection_attempts() {
    let builder = Client::builder("phone".parse().unwrap()).urls(["ws://127.0.0.1:1/v1/ws", "no url"]).token("jwt");
    let (_client, mut events) = builder.start().await.unwrap();
    for _ in 0..4 {
        assert!(matches!(next(&mut events).await, Update::Reconnecting { .. }));
    }
    let nowhere = Client::builder("phone".parse().unwrap()).token("jwt").start().await;
    assert!(matches!(nowhere, Err(Error::NoUrl)));
}
