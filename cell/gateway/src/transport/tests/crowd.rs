//! Many quiet clients, and homes that change.

use std::sync::atomic::AtomicUsize;

use tokio::time::sleep;

use super::*;
use crate::line::{PAUSE, WOKEN_TOGETHER};
use crate::session::limits::{QUIET_AFTER_MS, REOPENED_MAX_MS};
use crate::test_support::send;

const CROWD: usize = 3 * WOKEN_TOGETHER;

/// Long enough for all woken tasks to run, but too short for the next batch.
const MOMENT: Duration = Duration::from_millis(1);

async fn quiet_crowd(world: &World) -> Vec<Client> {
    let mut crowd = Vec::new();
    for _ in 0..CROWD {
        crowd.push(world.alice().await);
    }
    sleep(Duration::from_millis(QUIET_AFTER_MS)).await;
    crowd
}

/// Resets all sessions. Returns a function that counts those that have seen the reset.
fn reset(world: &World) -> impl Fn() -> usize + use<> {
    let asked = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&asked);
    world.gateway.reset(move |_| {
        counted.fetch_add(1, Ordering::Relaxed);
        true
    });
    move || asked.load(Ordering::Relaxed)
}

fn reopened(world: &World, session: Option<SessionId>) -> usize {
    let is_meant = |open: &Open| open.attempt > 1 && session.is_none_or(|session| session == open.session);
    world.home.heard(|message| matches!(message, ToHome::Open(open) if is_meant(open)))
}

#[tokio::test(start_paused = true)]
async fn whoever_writes_hears_of_a_new_home_at_once_and_the_quiet_ones_in_turn() {
    let world = World::new();
    let _crowd = quiet_crowd(&world).await;
    let _writer = world.alice().await;
    let writer = world.session();
    let have_heard = reset(&world);
    sleep(MOMENT).await;
    assert_eq!((have_heard(), reopened(&world, Some(writer))), (WOKEN_TOGETHER + 1, 1));
    sleep(3 * PAUSE).await;
    assert_eq!(have_heard(), CROWD + 1);
    sleep(Duration::from_millis(REOPENED_MAX_MS)).await;
    assert_eq!(reopened(&world, None), CROWD + 1);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_speaks_before_its_turn_subscribes_first() {
    let world = World::new();
    let mut crowd = quiet_crowd(&world).await;
    let (last, session, began) = (crowd.last_mut().unwrap(), world.session(), Instant::now());
    let _have_heard = reset(&world);
    last.say(&send(7, "bob")).await;
    assert_eq!(last.hear().await[0]["id"], 7);
    assert_eq!((reopened(&world, Some(session)), began.elapsed()), (1, Duration::ZERO));
}

#[tokio::test(start_paused = true)]
async fn those_whom_a_former_home_sends_away_hear_it_in_turn() {
    let world = World::new();
    let _crowd = quiet_crowd(&world).await;
    let asked = Arc::new(AtomicUsize::new(0));
    for session in (1..=CROWD as u64).map(SessionId) {
        let counted = Arc::clone(&asked);
        world.gateway.send_away(session, move |_| counted.fetch_add(1, Ordering::Relaxed) == usize::MAX);
    }
    sleep(MOMENT).await;
    assert_eq!(asked.load(Ordering::Relaxed), WOKEN_TOGETHER);
    sleep(3 * PAUSE).await;
    assert_eq!(asked.load(Ordering::Relaxed), CROWD);
}

/// This uses a real clock, because the work itself takes the time, and the scheduler of a replica on two cores.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn others_run_while_a_crowd_shows_forged_tokens_and_each_is_answered() {
    use base64::Engine;

    const FORGERS: u64 = 200;
    let world = Arc::new(World::new());
    let mut crowd = Vec::new();
    for _ in 0..FORGERS {
        crowd.push(world.connect().await);
    }
    let header = format!(r#"{{"alg":"HS256","x":[{}0]}}"#, "0,".repeat(4_000));
    let forged = hello(&format!("{}.e30.AAAA", base64::prelude::BASE64_URL_SAFE_NO_PAD.encode(header)), None);
    let seen = Arc::clone(&world);
    let at_once = tokio::spawn(tokio::task::unconstrained(async move {
        for client in &mut crowd {
            client.say(&forged).await;
        }
        let behind_them = tokio::spawn(async move { seen.gateway.counters().frames_in });
        // The task that is spawned last runs first.
        tokio::spawn(async {});
        (crowd, behind_them)
    }));
    let (mut crowd, behind_them) = at_once.await.unwrap();
    assert!(behind_them.await.unwrap() < FORGERS, "another task has waited for all of them");
    for client in &mut crowd {
        assert!(tokio::time::timeout(Duration::from_secs(60), client.closed()).await.unwrap().1.is_some());
    }
    assert_eq!(world.gateway.counters().frames_in, FORGERS);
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
        let (world, mut crowd) = (Arc::new(World::new()), Vec::new());
        for _ in 0..SENDERS {
            crowd.push(world.alice().await);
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
        let seen = Arc::clone(&world);
        let at_once = tokio::spawn(tokio::task::unconstrained(async move {
            for client in &mut crowd {
                client.socket.send(rest.clone()).await.unwrap();
            }
            let behind_them = tokio::spawn(async move { seen.gateway.counters().frames_in });
            tokio::spawn(async {});
            (crowd, behind_them)
        }));
        let (mut crowd, behind_them) = at_once.await.unwrap();
        assert!(behind_them.await.unwrap() < SENDERS * LINES / 2, "another task has waited for most of them");
        for client in &mut crowd {
            assert_eq!(tokio::time::timeout(Duration::from_secs(60), client.hear()).await.unwrap()[0]["id"], 7);
        }
        assert_eq!(world.gateway.counters().frames_in, SENDERS * (LINES + 2));
        // The home is notified of the disconnects, so it must outlive them.
        drop(crowd);
        while world.gateway.counters().connections > 0 {
            sleep(MOMENT).await;
        }
    }
}
