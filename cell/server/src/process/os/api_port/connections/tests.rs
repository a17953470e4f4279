//! The API on real sockets, in front of a backend that answers at once.

use std::net::SocketAddr;

use bytes::Bytes;
use cell_api::op::Request;
use cell_api::{Api, Backend, Json, Keys, Outcome, Parts};
use cell_protocol::Failure;
use cell_types::backend::{ApiKey, KeySet, Scope};
use cell_types::{Timestamp, UserId};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use tokio::io::AsyncReadExt;

use super::*;

const READ: &str = "GET /v1/users/a/unread HTTP/1.1\r\nAuthorization: Bearer k\r\n\r\n";

struct Immediate;

impl Backend for Immediate {
    fn evidence(
        &self,
        _: cell_api::model::ReportId,
        _: cell_types::FileId,
    ) -> BoxFuture<'_, Result<axum::response::Response, Failure>> {
        unreachable!("no test here has a report")
    }

    fn call(&self, _: Request) -> BoxFuture<'_, Outcome> {
        Box::pin(async { Ok(Json::EMPTY) })
    }

    fn export(&self, _: UserId) -> BoxStream<'static, Result<Bytes, Failure>> {
        stream::iter([Ok(Bytes::from("{}\n")), Err(Failure::misrouted("a cell is down"))]).boxed()
    }
}

async fn port(slots_max: u32) -> (SocketAddr, Arc<Connections>) {
    let (keys, scopes) = (Keys::default(), Scope::ALL.to_vec());
    let key = ApiKey { name: "test".into(), sha256: ApiKey::hash(b"k"), scopes, created: Timestamp::default() };
    keys.replace(KeySet { keys: vec![key] });
    let (backend, random, observe) = (Arc::new(Immediate), Box::new(|_: &mut [u8]| ()), Box::new(|_| ()));
    let connections =
        Connections::new(Api::new(Parts { backend, keys, rate: None, random, observe }).router(), slots_max);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    spawn(connections.clone().accept(listener, None));
    (address, connections)
}

async fn send(address: SocketAddr, text: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    stream
}

/// Reads one response whose body is a flat JSON object.
async fn status(stream: &mut TcpStream) -> String {
    let mut response = Vec::new();
    while response.last() != Some(&b'}') {
        response.push(timeout(LINGER_TIMEOUT, stream.read_u8()).await.expect("no response").unwrap());
    }
    String::from_utf8_lossy(&response[9..12]).into_owned()
}

async fn rest(stream: &mut TcpStream) -> String {
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    text
}

#[tokio::test]
async fn peers_without_a_key_are_evicted_for_the_backend() {
    let (address, connections) = port(4).await;
    let mut backend = send(address, READ).await;
    assert_eq!(status(&mut backend).await, "200");
    let mut crowd = Vec::new();
    for _ in 0..20 {
        let mut anonymous = send(address, &READ.replace("Bearer k", "Bearer x")).await;
        assert_eq!(status(&mut anonymous).await, "401");
        crowd.extend([anonymous, send(address, "").await]);
    }
    assert_eq!(status(&mut send(address, READ).await).await, "200");
    backend.write_all(READ.as_bytes()).await.unwrap();
    assert_eq!(status(&mut backend).await, "200");
    assert_eq!(rest(&mut crowd[0]).await, "");
    assert!(connections.open() <= 4);
}

#[tokio::test]
async fn a_silent_connection_is_closed_sooner_than_an_idle_one() {
    let (address, _) = port(4).await;
    let (mut silent, mut idle) = (send(address, "GET /v1").await, send(address, READ).await);
    assert_eq!(status(&mut idle).await, "200");
    tokio::time::pause();
    sleep(FIRST_HEAD_TIMEOUT * 2).await;
    tokio::time::resume();
    assert_eq!(timeout(LINGER_TIMEOUT, rest(&mut silent)).await.unwrap(), "");
    idle.write_all(READ.as_bytes()).await.unwrap();
    assert_eq!(status(&mut idle).await, "200");
    tokio::time::pause();
    sleep(IDLE_TIMEOUT * 2).await;
    tokio::time::resume();
    assert_eq!(timeout(LINGER_TIMEOUT, rest(&mut idle)).await.unwrap(), "");
}

#[tokio::test]
async fn a_caller_that_sends_all_of_a_huge_body_can_read_the_413() {
    let (address, _) = port(4).await;
    let head = "POST /v1/messages HTTP/1.1\r\nAuthorization: Bearer k\r\nContent-Length: 16000000\r\n\r\n";
    let mut stream = send(address, &(head.to_owned() + &" ".repeat(16_000_000))).await;
    assert_eq!(status(&mut stream).await, "413");
}

#[tokio::test]
async fn an_export_that_fails_late_has_no_final_chunk_and_ends_in_a_marker() {
    let (address, _) = port(4).await;
    let response = rest(&mut send(address, &READ.replace("unread", "export")).await).await;
    assert!(response.starts_with("HTTP/1.1 200") && response.contains("chunked"), "{response}");
    assert!(response.ends_with("INCOMPLETE EXPORT: a cell is down\n\r\n"), "{response}");
}

#[tokio::test]
async fn a_running_request_is_answered_after_the_port_closes() {
    let (address, connections) = port(4).await;
    let head = "PUT /v1/users/a/ban HTTP/1.1\r\nAuthorization: Bearer k\r\nContent-Length: 2\r\n\r\n{";
    let (mut running, mut idle) = (send(address, head).await, send(address, READ).await);
    assert_eq!(status(&mut idle).await, "200");
    tokio::join!(connections.close(), async {
        assert_eq!(rest(&mut idle).await, "");
        running.write_all(b"}").await.unwrap();
        assert_eq!(status(&mut running).await, "200");
    });
    assert!(TcpStream::connect(address).await.is_err());
}
