//! Requests through proxies, and connections that stay open between requests.

use std::num::NonZeroU32;

use serde_json::json;
use tokio::time::sleep;

use super::http::Browser;
use super::*;
use crate::rates::BURST_S;

const PREFLIGHT: &str = "OPTIONS /v1/cmd HTTP/1.1\r\n";

/// Allows one connection per second and address. [`Fixture::dial`] connects from 192.0.2.1.
fn limited(trusted: &str) -> Fixture {
    let trusted_proxies = trusted.parse().unwrap();
    let options =
        Options { trusted_proxies, proxy_protocol: true, address_rate: NonZeroU32::new(1), ..Options::default() };
    Fixture::with(options, keyring(), 0)
}

async fn status(browser: &mut Browser, request: &str) -> u16 {
    browser.write(request).await;
    let head = browser.until("\r\n\r\n").await;
    if head.contains("application/json") {
        browser.until("}").await;
    }
    head[9..12].parse().unwrap()
}

fn preflight_for(client: &str) -> String {
    format!("{PREFLIGHT}X-Forwarded-For: {client}\r\n\r\n")
}

async fn idle(fixture: &Fixture) -> Browser {
    let mut browser = Browser::new(fixture);
    assert_eq!(status(&mut browser, &format!("{PREFLIGHT}\r\n")).await, 204);
    browser
}

fn rate_refusals(fixture: &Fixture) -> u64 {
    fixture.gateway.counters().refusals.iter().find(|(reason, _)| *reason == "address_rate").unwrap().1
}

#[tokio::test(start_paused = true)]
async fn clients_that_share_a_proxy_s_connection_are_limited_separately() {
    let fixture = limited("192.0.2.1");
    let mut proxy = Browser::new(&fixture);
    for _ in 0..BURST_S {
        assert_eq!(status(&mut proxy, &preflight_for("198.51.100.1")).await, 204);
    }
    assert_eq!(status(&mut proxy, &preflight_for("203.0.113.9, 198.51.100.1")).await, 429);
    assert_eq!(status(&mut proxy, &preflight_for("198.51.100.2")).await, 204);
    assert_eq!(rate_refusals(&fixture), 1);
}

#[tokio::test(start_paused = true)]
async fn commands_on_a_reused_connection_count_only_if_their_token_is_refused() {
    let fixture = limited("192.0.2.1");
    let mut proxy = Browser::new(&fixture);
    for _ in 0..3 * BURST_S {
        assert_eq!(proxy.post("/v1/cmd?dev=phone", &json!({"cmds": []})).await.0, 200);
    }
    for _ in 1..BURST_S {
        assert_eq!(
            status(&mut proxy, "POST /v1/cmd?dev=a HTTP/1.1\r\nAuthorization: Bearer x\r\nContent-Length: 2\r\n\r\n{}")
                .await,
            401
        );
    }
    let (code, error) = proxy.post("/v1/cmd?dev=phone", &json!({"cmds": []})).await;
    assert_eq!((code, &error["name"], &error["retry_ms"]), (429, &"slow_down".into(), &1_000.into()));
}

#[tokio::test(start_paused = true)]
async fn an_untrusted_peer_cannot_name_another_address() {
    let fixture = limited("10.0.0.0/8");
    let header = "PROXY TCP4 198.51.100.1 10.0.0.1 1 2\r\n";
    assert_eq!(status(&mut Browser::new(&fixture), &format!("{header}{PREFLIGHT}\r\n")).await, 400);
    for client in 1..BURST_S {
        assert_eq!(status(&mut Browser::new(&fixture), &preflight_for(&format!("198.51.100.{client}"))).await, 204);
    }
    assert!(Browser::new(&fixture).is_hung_up().await);
    assert_eq!(rate_refusals(&fixture), 1);
}

#[tokio::test(start_paused = true)]
async fn the_proxy_protocol_names_the_client_of_a_connection() {
    let fixture = limited("192.0.2.1");
    let from = |client: &str| format!("PROXY TCP4 {client} 10.0.0.1 1 2\r\n{}", preflight_for("203.0.113.9"));
    for _ in 0..BURST_S {
        assert_eq!(status(&mut Browser::new(&fixture), &from("198.51.100.1")).await, 204);
    }
    let mut refused = Browser::new(&fixture);
    refused.write(&from("198.51.100.1")).await;
    assert!(refused.is_hung_up().await);
    assert_eq!(status(&mut Browser::new(&fixture), &from("198.51.100.2")).await, 204);
}

#[tokio::test(start_paused = true)]
async fn health_checks_of_a_proxy_are_not_limited() {
    let fixture = limited("192.0.2.1");
    for _ in 0..2 * BURST_S {
        let check = "\r\n\r\n\0\r\nQUIT\n\x20\0\0\0GET /readyz HTTP/1.0\r\n\r\n";
        assert_eq!(status(&mut Browser::new(&fixture), check).await, 200);
    }
}

#[tokio::test(start_paused = true)]
async fn a_proxy_that_stalls_in_its_header_is_counted_and_dropped() {
    let fixture = limited("192.0.2.1");
    let mut proxy = Browser::new(&fixture);
    proxy.write("PROXY TCP4 ").await;
    assert_eq!(fixture.gateway.counters().handshakes, 1);
    assert!(proxy.is_hung_up().await);
    assert_eq!(fixture.gateway.counters().handshakes, 0);
}

#[tokio::test(start_paused = true)]
async fn readyz_reports_why_the_replica_is_not_ready() {
    let fixture = Fixture::new();
    fixture.gateway.set_readiness(|| Err("catching up".to_owned()));
    let mut browser = Browser::new(&fixture);
    assert_eq!(status(&mut browser, "GET /readyz HTTP/1.1\r\n\r\n").await, 503);
    assert_eq!(browser.until("\n").await, "catching up\n");
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_outlasts_ten_minutes_but_its_session_does_not() {
    let fixture = Fixture::new();
    let mut browser = Browser::new(&fixture);
    let poll = json!({"tok": valid_jwt("alice"), "dev": "phone"});
    browser.post("/v1/poll", &poll).await;
    sleep(Duration::from_secs(6)).await;
    assert_eq!(fixture.gateway.sessions(), 0);
    sleep(Duration::from_secs(600)).await;
    assert_eq!(browser.post("/v1/poll", &poll).await.0, 200);
}

#[tokio::test(start_paused = true)]
async fn the_idle_timeout_is_a_setting() {
    for seconds in [2, 55] {
        let fixture =
            Fixture::with(Options { idle_timeout: Duration::from_secs(seconds), ..Options::default() }, keyring(), 0);
        let (mut browser, began) = (Browser::new(&fixture), Instant::now());
        browser.write(&format!("{PREFLIGHT}\r\n")).await;
        assert!(browser.until("\r\n\r\n").await.contains(&format!("Keep-Alive: timeout={}\r\n", seconds - 1)));
        assert!(browser.is_hung_up().await);
        assert_eq!(began.elapsed().as_secs(), seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn the_oldest_idle_connection_is_evicted_at_every_limit() {
    for options in [
        Options { sockets_max: 2, ..Options::default() },
        Options { handshakes_max: 2, ..Options::default() },
        Options { connections_max: 2, ..Options::default() },
    ] {
        let fixture = Fixture::with(options, keyring(), 0);
        let (mut older, mut newer) = (idle(&fixture).await, idle(&fixture).await);
        let _alice = fixture.alice().await;
        assert!(older.is_hung_up().await);
        assert_eq!(status(&mut newer, &format!("{PREFLIGHT}\r\n")).await, 204);
    }
}

#[tokio::test(start_paused = true)]
async fn a_drain_closes_idle_connections() {
    let fixture = Fixture::new();
    let mut browser = idle(&fixture).await;
    fixture.gateway.drain(Duration::ZERO);
    assert!(browser.is_hung_up().await);
}

#[tokio::test(start_paused = true)]
async fn a_chunked_request_may_await_continue_and_be_followed_by_another() {
    let fixture = Fixture::new();
    let mut browser = idle(&fixture).await;
    let headers = format!(
        "Authorization: Bearer {}\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n",
        valid_jwt("alice")
    );
    assert_eq!(status(&mut browser, &format!("POST /v1/cmd?dev=phone HTTP/1.1\r\n{headers}\r\n")).await, 100);
    for part in r#"{"cmds":[{"t":"ping","id":3}]}"#.split_inclusive(':') {
        browser.write(&format!("{:x}\r\n{part}\r\n", part.len())).await;
        sleep(Duration::from_millis(100)).await;
    }
    browser.write(&format!("0\r\n\r\n{PREFLIGHT}\r\n")).await;
    assert_eq!(browser.response().await.1["frames"][0]["t"], "pong");
    assert!(browser.until("\r\n\r\n").await.starts_with("HTTP/1.1 204 "));
}

#[tokio::test(start_paused = true)]
async fn nothing_is_served_after_a_body_of_ambiguous_length() {
    let fixture = Fixture::new();
    let mut browser = Browser::new(&fixture);
    let head = "POST /v1/poll HTTP/1.1\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n";
    assert_eq!(status(&mut browser, &format!("{head}0\r\n\r\n{PREFLIGHT}\r\n")).await, 400);
    assert!(browser.is_hung_up().await && browser.received.is_empty());
}
