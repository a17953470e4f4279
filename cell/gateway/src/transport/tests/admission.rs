//! Which connections become WebSockets, and how the others are refused.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_tungstenite::tungstenite::Error;

use super::*;

async fn refused_status(fixture: &Fixture) -> u16 {
    match tokio_tungstenite::client_async(request(), fixture.dial(4096)).await {
        Err(Error::Http(response)) => response.status().as_u16(),
        other => panic!("expected an HTTP error, got {other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn the_upgrade_names_the_subprotocol() {
    let fixture = Fixture::new();
    let (_, response) = tokio_tungstenite::client_async(request(), fixture.dial(4096)).await.unwrap();
    assert_eq!(response.headers()["sec-websocket-protocol"], "chat.v1.json");
}

#[tokio::test(start_paused = true)]
async fn plain_http_is_answered_and_closed() {
    let fixture = Fixture::new();
    let mut client = fixture.dial(64);
    client.write_all(b"POST /v1/else HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}").await.unwrap();
    let mut response = String::new();
    client.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 404 Not Found\r\n"), "{response}");
    drop(client);
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(fixture.gateway.counters().handshakes, 0);
}

#[tokio::test(start_paused = true)]
async fn above_the_connection_limit_handshakes_are_answered_503() {
    let fixture = Fixture::with(Options { connections_max: 1, ..Options::default() }, keyring(), 0);
    let alice = fixture.alice().await;
    assert_eq!(refused_status(&fixture).await, 503);
    assert!(fixture.gateway.is_ready(), "it serves those that it has");
    drop(alice);
    fixture.gateway.wait_until_empty().await;
    fixture.alice().await;
}

#[tokio::test(start_paused = true)]
async fn sessions_and_handshakes_share_the_open_files() {
    let fixture = Fixture::with(Options { sockets_max: 2, ..Options::default() }, keyring(), 0);
    let _open = (fixture.alice().await, fixture.dial(64));
    let _third = fixture.dial(64);
    assert!(fixture.gateway.counters().refusals.contains(&("handshakes_max", 1)));
}

#[tokio::test(start_paused = true)]
async fn above_the_handshake_limit_connections_are_dropped() {
    let fixture = Fixture::with(Options { handshakes_max: 2, ..Options::default() }, keyring(), 0);
    let _waiting = (fixture.dial(64), fixture.dial(64));
    assert_eq!(fixture.dial(64).read(&mut [0; 10]).await.unwrap(), 0);
    assert!(fixture.gateway.counters().refusals.contains(&("handshakes_max", 1)));
    tokio::time::sleep(Duration::from_secs(6)).await;
    fixture.alice().await;
}

#[tokio::test(start_paused = true)]
async fn without_a_signing_key_the_gateway_is_not_ready() {
    let keys = Keyring::new();
    let fixture = Fixture::with(Options::default(), keys, 0);
    assert!(!fixture.gateway.is_ready());
    assert_eq!(refused_status(&fixture).await, 503);
    assert!(fixture.gateway.counters().refusals.contains(&("not_ready", 1)));
}

#[tokio::test(start_paused = true)]
async fn a_client_that_comes_before_the_signing_key_waits_for_it() {
    let keys = Keyring::new();
    let fixture = Fixture::with(Options::default(), keys.clone(), 0);
    let begun = tokio::time::Instant::now();
    let key_comes = async {
        tokio::time::sleep(Duration::from_secs(3)).await;
        crate::test_support::install_key(&keys);
    };
    tokio::join!(fixture.alice(), key_comes);
    assert!(begun.elapsed() < Duration::from_millis(3_200), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_replica_that_is_joining_refuses_clients_after_a_moment() {
    let fixture = Fixture::with(Options::default(), Keyring::new(), 0);
    fixture.is_joining.store(true, Ordering::Relaxed);
    let begun = tokio::time::Instant::now();
    assert_eq!(refused_status(&fixture).await, 503);
    assert!((500..700).contains(&begun.elapsed().as_millis()), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_draining_gateway_takes_no_new_connection() {
    let fixture = Fixture::new();
    fixture.gateway.drain(Duration::ZERO);
    assert_eq!(refused_status(&fixture).await, 503);
}
