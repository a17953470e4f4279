//! Clients that speak the protocol without a WebSocket.

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufWriter};

use super::*;
use crate::test_support::send;

/// A connection that carries consecutive requests.
pub(super) struct Browser {
    socket: DuplexStream,
    pub(super) received: Vec<u8>,
}

impl Browser {
    pub(super) fn new(fixture: &Fixture) -> Self {
        Self { socket: fixture.dial(64 << 10), received: Vec::new() }
    }

    pub(super) async fn write(&mut self, text: &str) {
        self.socket.write_all(text.as_bytes()).await.unwrap();
    }

    pub(super) async fn post(&mut self, path: &str, body: &Value) -> (u16, Value) {
        let body = body.to_string();
        let token = valid_jwt("alice");
        self.write(&format!(
            "POST {path} HTTP/1.1\r\nAuthorization: Bearer {token}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        ))
        .await;
        self.response().await
    }

    /// Consumes and returns everything up to and including this text.
    pub(super) async fn until(&mut self, end: &str) -> String {
        loop {
            let found = self.received.windows(end.len()).position(|bytes| bytes == end.as_bytes());
            if let Some(at) = found {
                let taken = self.received.drain(..at + end.len()).collect();
                return String::from_utf8(taken).unwrap();
            }
            let read = tokio::time::timeout(Duration::from_secs(3600), self.socket.read_buf(&mut self.received)).await;
            assert!(read.unwrap().unwrap() > 0, "the server hung up");
        }
    }

    async fn chunk(&mut self) -> String {
        let len = usize::from_str_radix(self.until("\r\n").await.trim_end(), 16).unwrap();
        let mut chunk = self.until("\r\n").await;
        assert_eq!(chunk.split_off(len), "\r\n");
        chunk
    }

    pub(super) async fn response(&mut self) -> (u16, Value) {
        let head = self.until("\r\n\r\n").await;
        let len: usize = head.split("Content-Length: ").nth(1).unwrap().lines().next().unwrap().parse().unwrap();
        while self.received.len() < len {
            assert!(self.socket.read_buf(&mut self.received).await.unwrap() > 0);
        }
        let body: Vec<u8> = self.received.drain(..len).collect();
        (head[9..12].parse().unwrap(), serde_json::from_slice(&body).unwrap())
    }

    /// Whether the server has closed the connection.
    pub(super) async fn is_hung_up(&mut self) -> bool {
        let read = tokio::time::timeout(Duration::from_secs(60), self.socket.read_buf(&mut self.received)).await;
        read.is_ok_and(|read| read.unwrap() == 0)
    }
}

fn kinds(response: &(u16, Value)) -> Vec<&str> {
    assert_eq!(response.0, 200, "{}", response.1);
    response.1["frames"].as_array().unwrap().iter().map(|frame| frame["t"].as_str().unwrap()).collect()
}

fn poll(commands: &[Value], resume: Option<u64>) -> Value {
    let mut poll = json!({"tok": valid_jwt("alice"), "dev": "phone", "cmds": commands, "wait_ms": 20_000});
    if let Some(useq) = resume {
        poll["resume"] = json!({"ep": "k1", "useq": useq});
    }
    poll
}

#[tokio::test(start_paused = true)]
async fn polls_follow_each_other_on_one_connection() {
    let fixture = Fixture::new();
    let mut browser = Browser::new(&fixture);
    let welcome = browser.post("/v1/poll", &poll(&[], None)).await;
    assert_eq!(kinds(&welcome), ["welcome", "snap", "live"]);
    let sent = browser.post("/v1/poll", &poll(&[serde_json::from_str(&send(7, "bob")).unwrap()], None)).await;
    assert_eq!((kinds(&sent)[1], &sent.1["frames"][1]["id"]), ("ok", &7.into()));

    let counters = fixture.gateway.counters();
    assert_eq!(
        (counters.connections, counters.handshakes, counters.accepted),
        (1, 0, 2),
        "the last one waits for more"
    );
    tokio::time::sleep(Options::default().idle_timeout).await;
    assert!(browser.is_hung_up().await, "nobody asks for anything more");
    assert!(fixture.gateway.counters().refusals.iter().all(|(_, count)| *count == 0));
}

#[tokio::test(start_paused = true)]
async fn a_stream_delivers_events_and_its_commands_are_separate_requests() {
    let fixture = Fixture::new();
    let (mut stream, mut commands) = (Browser::new(&fixture), Browser::new(&fixture));
    let token = valid_jwt("alice");
    stream.write(&format!("GET /v1/sse?dev=phone HTTP/1.1\r\nAuthorization: Bearer {token}\r\n\r\n")).await;
    let head = stream.until("\r\n\r\n").await;
    assert!(head.starts_with("HTTP/1.1 200 ") && head.contains("text/event-stream"), "{head}");
    assert!(head.contains("Transfer-Encoding: chunked"), "{head}");
    assert!(stream.until("\n\n").await.contains("welcome"));
    assert!(stream.until("\n\n").await.contains("\"snap\""));
    assert!(stream.until("\n\n").await.contains("\"live\""));

    fixture.gateway.deliver(FromHome::Events { session: fixture.session(), events: vec![event(1, 10)] });
    stream.until("\r\n").await;
    assert!(stream.chunk().await.starts_with("id: k1:1\ndata: {\"t\":\"ev\""));
    let typing = json!({"t": "typing", "conv": conversation().to_string()});
    let (status, response) =
        commands.post("/v1/cmd?dev=phone", &json!({"cmds": [{"t": "ping", "id": 3}, typing]})).await;
    assert_eq!((status, &response["frames"][0]["t"]), (200, &"pong".into()));
    let is_notification = |message: &ToHome| matches!(message, ToHome::NotifyTyping { to, .. } if to.as_str() == "bob");
    assert_eq!(fixture.home.received(is_notification), 1, "typing is told though its request is over");

    fixture.gateway.shutdown();
    assert!(stream.chunk().await.starts_with("event: close\ndata: {\"code\":4001"));
    assert_eq!(stream.chunk().await, "");
    assert!(stream.is_hung_up().await);
}

#[tokio::test(start_paused = true)]
async fn a_stream_to_an_old_proxy_has_no_chunks() {
    let fixture = Fixture::new();
    let (mut stream, token) = (Browser::new(&fixture), valid_jwt("alice"));
    stream.write(&format!("GET /v1/sse?dev=phone HTTP/1.0\r\nAuthorization: Bearer {token}\r\n\r\n")).await;
    assert!(!stream.until("\r\n\r\n").await.contains("chunked"));
    assert!(stream.until("\n\n").await.starts_with("data: "));
}

#[tokio::test(start_paused = true)]
async fn a_request_may_ask_before_its_body_begin_late_and_come_slowly() {
    let fixture = Fixture::new();
    let mut browser = Browser::new(&fixture);
    let body = format!("{}{}", poll(&[], None), " ".repeat(60_000));
    let head = |more| format!("POST /v1/poll HTTP/1.1\r\n{more}Content-Length: {}\r\n\r\n", body.len());
    browser.write(&head("Expect: 100-continue\r\n")).await;
    assert_eq!(browser.until("\r\n\r\n").await, "HTTP/1.1 100 Continue\r\n\r\n");
    browser.write(&body).await;
    assert_eq!(browser.response().await.0, 200);

    tokio::time::sleep(Duration::from_millis(4_500)).await;
    browser.write(&head("")).await;
    for part in body.as_bytes().chunks(8_000) {
        tokio::time::sleep(Duration::from_secs(2)).await;
        browser.socket.write_all(part).await.unwrap();
    }
    assert_eq!(browser.response().await.0, 200);

    let began = Instant::now();
    browser.write(&(head("") + &body[1..])).await;
    assert!(browser.is_hung_up().await && began.elapsed() < Duration::from_secs(6), "it may not fall silent");
}

#[tokio::test(start_paused = true)]
async fn an_error_is_answered_and_the_connection_stays_open() {
    let fixture = Fixture::new();
    let mut browser = Browser::new(&fixture);
    let (status, error) = browser.post("/v1/poll", &json!({"tok": "nonsense", "dev": "phone"})).await;
    assert_eq!((status, &error["name"]), (401, &"token".into()));
    let (status, error) = browser.post("/v1/poll", &json!({"dev": "phone"})).await;
    assert_eq!((status, &error["name"]), (400, &"bad_request".into()));
    assert_eq!(kinds(&browser.post("/v1/cmd?dev=phone", &json!({"cmds": []})).await), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_disconnects_during_a_poll_leaves_nothing_behind() {
    let fixture = Fixture::new();
    let mut browser = Browser::new(&fixture);
    browser.post("/v1/poll", &poll(&[], None)).await;
    let body = poll(&[], Some(0)).to_string();
    browser.write(&format!("POST /v1/poll HTTP/1.1\r\nContent-Length: {}\r\n\r\n{body}", body.len())).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    drop(browser);
    fixture.gateway.wait_until_empty().await;
    assert_eq!(fixture.home.received(|message| matches!(message, ToHome::Open(_))), 1);
    assert_eq!(fixture.home.received(|message| matches!(message, ToHome::Close { .. })), 1);
}

/// A request for a page of history.
fn page_request(header: &str) -> String {
    let body = json!({"cmds": [{"t": "hist", "id": 1, "conv": conversation().to_string()}]}).to_string();
    let (token, len) = (valid_jwt("alice"), body.len());
    format!(
        "POST /v1/cmd?dev=phone HTTP/1.1\r\n{header}Authorization: Bearer {token}\r\nContent-Length: {len}\r\n\r\n{body}"
    )
}

#[tokio::test(start_paused = true)]
async fn the_end_of_an_answer_does_not_stay_in_a_stream_that_buffers() {
    let fixture = Fixture::with(Options::default(), keyring(), 4_000);
    let (socket, server) = tokio::io::duplex(1_024);
    fixture.gateway.serve(tokio::io::BufWriter::new(server), "192.0.2.1:5000".parse().unwrap());
    let mut browser = Browser { socket, received: Vec::new() };
    browser.write(&page_request("")).await;
    assert_eq!(kinds(&browser.response().await), ["page"]);
}

#[tokio::test(start_paused = true)]
async fn the_last_answer_of_a_connection_takes_as_long_as_it_is_read() {
    let fixture = Fixture::with(Options::default(), keyring(), 20_000);
    let mut browser = Browser { socket: fixture.dial(1_024), received: Vec::new() };
    browser.write(&page_request("Connection: close\r\n")).await;
    while !browser.is_hung_up().await {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(kinds(&browser.response().await), ["page"]);
}

#[tokio::test(start_paused = true)]
async fn the_end_of_an_answer_that_tls_still_holds_is_waited_for_but_not_for_ever() {
    let fixture = Fixture::with(Options::default(), keyring(), 10_000);
    for header in ["", "Connection: close\r\n"] {
        for (pause_s, is_whole) in [(1, true), (30, false)] {
            let (socket, server) = tokio::io::duplex(1_024);
            fixture.gateway.serve(BufWriter::with_capacity(64 << 10, server), "192.0.2.1:5000".parse().unwrap());
            let mut browser = Browser { socket, received: Vec::new() };
            browser.write(&page_request(header)).await;
            while !browser.is_hung_up().await {
                tokio::time::sleep(Duration::from_secs(pause_s)).await;
            }
            assert_eq!(browser.received.ends_with(b"}]}"), is_whole, "{header:?}, {pause_s} s between reads");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn large_unread_responses_do_not_pile_up() {
    let fixture = Fixture::with(Options { unread_bytes_max: 1_000_000, ..Options::default() }, keyring(), 300_000);
    for _ in 0..2 {
        let mut browsers = Vec::new();
        for _ in 0..10 {
            let mut browser = Browser { socket: fixture.dial(1_024), received: Vec::new() };
            browser.write(&page_request("")).await;
            tokio::time::sleep(Duration::from_millis(1)).await;
            browsers.push(browser);
        }
        assert_eq!(fixture.gateway.counters().handshakes, 3);
        let mut other = Browser { socket: fixture.dial(16), received: Vec::new() };
        let (_, response) = other.post("/v1/cmd?dev=phone", &json!({"cmds": [{"t": "ping", "id": 3}]})).await;
        assert_eq!(response["frames"][0]["t"], "pong");
        // One response is read and the other clients disconnect. Both free their share of the limit.
        assert_eq!(kinds(&browsers[0].response().await), ["page"]);
    }
    assert!(fixture.gateway.counters().refusals.contains(&("unread", 14)));
}

#[tokio::test(start_paused = true)]
async fn requests_are_read_no_faster_than_they_are_answered() {
    const REQUEST: &str = "OPTIONS /v1/cmd HTTP/1.1\r\n\r\n";
    let fixture = Fixture::new();
    let mut browser = Browser { socket: fixture.dial(1 << 20), received: Vec::new() };
    browser.write(&REQUEST.repeat(30_000)).await;
    // The pipe fills up after a few thousand responses.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let read = fixture.gateway.counters().bytes_in;
    assert!(read < 400_000, "{read} bytes were read");
    for _ in 0..30_000 {
        assert!(browser.until("\r\n\r\n").await.starts_with("HTTP/1.1 204 "));
    }
}
