//! WebSocket clients that follow the protocol.

use super::*;
use crate::test_support::send;

#[tokio::test(start_paused = true)]
async fn a_client_opens_a_session_sends_receives_and_disconnects() {
    let fixture = Fixture::new();
    let mut alice = fixture.alice().await;
    alice.send_text(&send(7, "bob")).await;
    assert_eq!(alice.receive().await[0]["id"], 7);

    fixture.gateway.deliver(FromHome::Events { session: fixture.session(), events: vec![event(1, 10)] });
    assert_eq!(alice.receive().await[0]["u"], 1);
    alice.send_text("{\"t\":\"ack\",\"u\":1}").await;

    alice.socket.close(None).await.unwrap();
    assert_eq!(alice.closed().await, (vec![], None));
    fixture.gateway.wait_until_empty().await;
    let session = fixture.session();
    let acked = ToHome::Acknowledge { session, upto: Useq::new(1) };
    assert_eq!(fixture.home.received(|message| *message == acked), 1);
    assert_eq!(fixture.home.received(|message| *message == ToHome::Close { session }), 1);
    let counters = fixture.gateway.counters();
    assert_eq!((counters.connections, counters.handshakes, counters.accepted, counters.fresh), (0, 0, 1, 1));
    assert_eq!((counters.frames_in, counters.frames_out), (3, 5));
}

#[tokio::test(start_paused = true)]
async fn frames_that_are_ready_together_come_in_one_message() {
    let fixture = Fixture::new();
    let mut alice = fixture.alice().await;
    for useq in 1..=100 {
        fixture.gateway.deliver(FromHome::Events { session: fixture.session(), events: vec![event(useq, 100)] });
    }
    assert_eq!(alice.receive().await.len(), 100);
}

#[tokio::test(start_paused = true)]
async fn messages_stay_below_64_kib_and_a_longer_frame_comes_alone() {
    let fixture = Fixture::with(Options::default(), keyring(), 900_000);
    let mut alice = fixture.alice().await;
    let events = (1..=100).map(|useq| event(useq, 1000)).collect();
    fixture.gateway.deliver(FromHome::Events { session: fixture.session(), events });
    assert_eq!(alice.receive().await.len() + alice.receive().await.len(), 100);

    let conv = conversation();
    alice.send_text(&format!("{{\"t\":\"hist\",\"id\":1,\"conv\":\"{conv}\"}}\n{{\"t\":\"ping\",\"id\":2}}")).await;
    assert_eq!(alice.receive().await[0]["t"], "pong");
    let page = alice.receive().await;
    assert_eq!((page.len(), &page[0]["t"]), (1, &"page".into()));
}

#[tokio::test(start_paused = true)]
async fn frames_right_after_the_hello_are_not_lost() {
    let fixture = Fixture::new();
    let mut alice = fixture.connect().await;
    alice.socket.feed(Message::text(hello(&valid_jwt("alice"), None))).await.unwrap();
    alice.socket.feed(Message::text("{\"t\":\"ping\",\"id\":1}")).await.unwrap();
    alice.socket.feed(Message::text("{\"t\":\"ping\",\"id\":2}")).await.unwrap();
    alice.socket.flush().await.unwrap();
    assert_eq!(alice.kinds(5).await, ["welcome", "snap", "live", "pong", "pong"]);
}

#[tokio::test(start_paused = true)]
async fn a_hello_that_came_in_time_counts_though_the_process_slept_meanwhile() {
    let fixture = Fixture::new();
    let mut alice = fixture.connect().await;
    alice.send_text(&hello(&valid_jwt("alice"), None)).await;
    tokio::time::advance(Duration::from_secs(60)).await;
    assert_eq!(alice.kinds(3).await, ["welcome", "snap", "live"]);
}

#[tokio::test(start_paused = true)]
async fn the_hello_of_a_disconnected_client_reaches_no_home() {
    let fixture = Fixture::new();
    let mut alice = fixture.connect().await;
    alice.send_text(&hello(&valid_jwt("alice"), None)).await;
    drop(alice);
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(fixture.home.received(|message| matches!(message, ToHome::Open(_))), 0);
}

#[tokio::test(start_paused = true)]
async fn websocket_pings_are_answered() {
    let fixture = Fixture::new();
    let mut alice = fixture.alice().await;
    alice.socket.send(Message::Ping("x".into())).await.unwrap();
    assert_eq!(alice.socket.next().await.unwrap().unwrap(), Message::Pong("x".into()));
}

#[tokio::test(start_paused = true)]
async fn pings_and_pongs_are_no_sign_of_life_but_an_empty_object_is() {
    let fixture = Fixture::new();
    let mut alice = fixture.alice().await;
    let start = Instant::now();
    tokio::time::sleep(Duration::from_secs(40)).await;
    alice.send_text("{}").await;
    tokio::time::sleep(Duration::from_secs(40)).await;
    alice.socket.send(Message::Pong("x".into())).await.unwrap();
    let (frames, code) = alice.closed().await;
    assert_eq!((frames, code), (vec!["{}".to_owned(); 3], Some(4000)));
    let closed_after = start.elapsed().as_millis();
    assert!((90_000..=90_200).contains(&closed_after), "{closed_after}");
}

#[tokio::test(start_paused = true)]
async fn a_reset_is_not_noticed_by_the_client() {
    let fixture = Fixture::new();
    let mut alice = fixture.alice().await;
    fixture.gateway.deliver(FromHome::Events { session: fixture.session(), events: vec![event(1, 10)] });
    assert_eq!(alice.kinds(1).await, ["ev"]);
    fixture
        .gateway
        .reset_ranges(vec![cell_types::KeyRange::of_slice(cell_types::PlacementKey::of_user("alice").slice())]);
    fixture.gateway.deliver(FromHome::Events { session: fixture.session(), events: vec![event(1, 10), event(2, 10)] });
    assert_eq!(alice.receive().await[0]["u"], 2);
    assert_eq!(fixture.home.received(|message| matches!(message, ToHome::Open(_))), 2);
}

#[tokio::test(start_paused = true)]
async fn a_drain_disconnects_each_client_and_accepts_no_new_one() {
    let fixture = Fixture::new();
    let mut alice = fixture.alice().await;
    fixture.gateway.drain(Duration::from_secs(5));
    assert!(!fixture.gateway.is_ready());
    assert_eq!(alice.closed().await, (vec!["goaway".to_owned()], Some(4001)));
    drop(alice);
    fixture.gateway.wait_until_empty().await;
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_closes_at_once_and_waits_for_clients_no_longer_than_three_seconds() {
    let fixture = Fixture::new();
    let mut reads = fixture.alice().await;
    let _ignores = fixture.alice().await;
    let start = Instant::now();
    fixture.gateway.shutdown();
    assert_eq!(reads.closed().await, (vec![], Some(4001)));
    fixture.gateway.wait_until_empty().await;
    assert!(start.elapsed() <= Duration::from_millis(3_200));
}
