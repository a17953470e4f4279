//! Many quiet clients, and homes that change.

use std::sync::atomic::AtomicUsize;

use tokio::time::sleep;

use super::*;
use crate::session::limits::{QUIET_AFTER_MS, REOPENED_MAX_MS};
use crate::test_support::send;
use crate::wake_queue::{BATCH_LEN, PAUSE};

const CROWD: usize = 3 * BATCH_LEN;

/// Long enough for all woken tasks to run, but too short for the next batch.
const MOMENT: Duration = Duration::from_millis(1);

async fn quiet_crowd(fixture: &Fixture) -> Vec<Client> {
    let mut crowd = Vec::new();
    for _ in 0..CROWD {
        crowd.push(fixture.alice().await);
    }
    sleep(Duration::from_millis(QUIET_AFTER_MS)).await;
    crowd
}

/// Resets all sessions. Returns a function that counts those that have seen the reset.
fn reset(fixture: &Fixture) -> impl Fn() -> usize + use<> {
    let notified = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&notified);
    fixture.gateway.reset(move |_| {
        counted.fetch_add(1, Ordering::Relaxed);
        true
    });
    move || notified.load(Ordering::Relaxed)
}

fn reopened(fixture: &Fixture, session: Option<SessionId>) -> usize {
    let is_meant = |open: &Open| open.attempt > 1 && session.is_none_or(|session| session == open.session);
    fixture.home.received(|message| matches!(message, ToHome::Open(open) if is_meant(open)))
}

#[tokio::test(start_paused = true)]
async fn active_sessions_see_a_reset_at_once_and_quiet_ones_in_batches() {
    let fixture = Fixture::new();
    let _crowd = quiet_crowd(&fixture).await;
    let _writer = fixture.alice().await;
    let writer = fixture.session();
    let notified_count = reset(&fixture);
    sleep(MOMENT).await;
    assert_eq!((notified_count(), reopened(&fixture, Some(writer))), (BATCH_LEN + 1, 1));
    sleep(3 * PAUSE).await;
    assert_eq!(notified_count(), CROWD + 1);
    sleep(Duration::from_millis(REOPENED_MAX_MS)).await;
    assert_eq!(reopened(&fixture, None), CROWD + 1);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_sends_before_its_turn_subscribes_first() {
    let fixture = Fixture::new();
    let mut crowd = quiet_crowd(&fixture).await;
    let (last, session, began) = (crowd.last_mut().unwrap(), fixture.session(), Instant::now());
    let _notified_count = reset(&fixture);
    last.send_text(&send(7, "bob")).await;
    assert_eq!(last.receive().await[0]["id"], 7);
    assert_eq!((reopened(&fixture, Some(session)), began.elapsed()), (1, Duration::ZERO));
}

#[tokio::test(start_paused = true)]
async fn sessions_dropped_by_a_former_home_are_woken_in_batches() {
    let fixture = Fixture::new();
    let _crowd = quiet_crowd(&fixture).await;
    let notified = Arc::new(AtomicUsize::new(0));
    for session in (1..=CROWD as u64).map(SessionId) {
        let counted = Arc::clone(&notified);
        fixture.gateway.drop_subscription(session, move |_| counted.fetch_add(1, Ordering::Relaxed) == usize::MAX);
    }
    sleep(MOMENT).await;
    assert_eq!(notified.load(Ordering::Relaxed), BATCH_LEN);
    sleep(3 * PAUSE).await;
    assert_eq!(notified.load(Ordering::Relaxed), CROWD);
}

/// This uses a real clock, because the work itself takes the time, and the scheduler of a replica on two cores.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn others_run_while_a_crowd_shows_forged_tokens_and_each_is_answered() {
    use base64::Engine;

    const FORGERS: u64 = 200;
    let fixture = Arc::new(Fixture::new());
    let mut crowd = Vec::new();
    for _ in 0..FORGERS {
        crowd.push(fixture.connect().await);
    }
    let header = format!(r#"{{"alg":"HS256","x":[{}0]}}"#, "0,".repeat(4_000));
    let forged = hello(&format!("{}.e30.AAAA", base64::prelude::BASE64_URL_SAFE_NO_PAD.encode(header)), None);
    let observer = Arc::clone(&fixture);
    let burst = tokio::spawn(tokio::task::unconstrained(async move {
        for client in &mut crowd {
            client.send_text(&forged).await;
        }
        let probe = tokio::spawn(async move { observer.gateway.counters().frames_in });
        // The task that is spawned last runs first.
        tokio::spawn(async {});
        (crowd, probe)
    }));
    let (mut crowd, probe) = burst.await.unwrap();
    assert!(probe.await.unwrap() < FORGERS, "another task has waited for all of them");
    for client in &mut crowd {
        assert!(tokio::time::timeout(Duration::from_secs(60), client.closed()).await.unwrap().1.is_some());
    }
    assert_eq!(fixture.gateway.counters().frames_in, FORGERS);
}

/// The setup is that of the previous test. In the second round, the last few bytes of each message arrive separately.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn others_run_while_a_signed_in_crowd_sends_thousands_of_lines_and_each_is_answered() {
    use tokio_tungstenite::tungstenite::protocol::frame::Frame;
    use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};

    const SENDERS: u64 = 100;
    const LINES: u64 = 4_000;
    let (lines, last) = ("{}\n".repeat(LINES as usize), r#"{"t":"ping","id":7}"#);
    let part = |text: &str, data, is_last| Message::Frame(Frame::message(text.to_owned(), OpCode::Data(data), is_last));
    for begins_early in [false, true] {
        let (fixture, mut crowd) = (Arc::new(Fixture::new()), Vec::new());
        for _ in 0..SENDERS {
            crowd.push(fixture.alice().await);
        }
        let mut rest = part(&format!("{lines}{last}"), Data::Text, true);
        if begins_early {
            for client in &mut crowd {
                client.socket.send(part(&lines, Data::Text, false)).await.unwrap();
                // The pong shows that everything has been read.
                client.socket.send(Message::Ping(Vec::new().into())).await.unwrap();
                assert!(client.socket.next().await.unwrap().unwrap().is_pong());
            }
            rest = part(last, Data::Continue, true);
        }
        let observer = Arc::clone(&fixture);
        let burst = tokio::spawn(tokio::task::unconstrained(async move {
            for client in &mut crowd {
                client.socket.send(rest.clone()).await.unwrap();
            }
            let probe = tokio::spawn(async move { observer.gateway.counters().frames_in });
            tokio::spawn(async {});
            (crowd, probe)
        }));
        let (mut crowd, probe) = burst.await.unwrap();
        assert!(probe.await.unwrap() < SENDERS * LINES / 2, "another task has waited for most of them");
        for client in &mut crowd {
            assert_eq!(tokio::time::timeout(Duration::from_secs(60), client.receive()).await.unwrap()[0]["id"], 7);
        }
        assert_eq!(fixture.gateway.counters().frames_in, SENDERS * (LINES + 2));
        // The home is notified of the disconnects, so it must outlive them.
        drop(crowd);
        while fixture.gateway.counters().connections > 0 {
            sleep(MOMENT).await;
        }
    }
}
