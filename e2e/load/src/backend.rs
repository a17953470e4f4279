//! Load on the server API, and an endpoint that answers webhooks and the hook at once. Both cost little CPU, because they share the
//! machine with the servers that they measure.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::net::http::{Http, invalid_data, post};

const ALLOW: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 18\r\n\r\n{\"action\":\"allow\"}";

/// The delay after a 429 or a 503.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// POST requests to one route, with one in flight on each connection.
#[derive(Debug, Clone)]
pub struct Posts {
    /// Connections are assigned to them round-robin.
    pub replicas: Vec<SocketAddr>,
    pub key: String,
    pub path: &'static str,
    pub connections: usize,
    /// The run ends with the first of these two limits.
    pub duration: Duration,
    pub requests_per_connection: u64,
}

/// Returns the request body for a connection's index and a request's number.
pub type Bodies = Arc<dyn Fn(usize, u64) -> String + Send + Sync>;

impl Posts {
    /// Returns successful requests per second. A temporary error is retried, and any other fails the run.
    pub async fn run(&self, bodies: Bodies) -> io::Result<f64> {
        let (began, mut connections) = (Instant::now(), JoinSet::new());
        for connection in 0..self.connections {
            connections.spawn(self.clone().post_until(connection, began + self.duration, bodies.clone()));
        }
        let requests: u64 = connections.join_all().await.into_iter().sum::<io::Result<_>>()?;
        Ok(requests as f64 / began.elapsed().as_secs_f64())
    }

    async fn post_until(self, connection: usize, end: Instant, bodies: Bodies) -> io::Result<u64> {
        let address = self.replicas[connection % self.replicas.len()];
        let (mut http, headers, mut done) = (Http::new(address), format!("Authorization: Bearer {}\r\n", self.key), 0);
        while done < self.requests_per_connection && Instant::now() < end {
            http.send(post(self.path, address, &headers, &bodies(connection, done)));
            let response = poll_fn(|cx| http.poll_response(cx)).await?;
            match response.status {
                200 => done += 1,
                429 | 503 => sleep(RETRY_PAUSE).await,
                _ => return Err(invalid_data(&String::from_utf8_lossy(&response.body))),
            }
        }
        Ok(done)
    }
}

/// Answers every request with 200 and `{"action":"allow"}`, and counts the requests. Returns only if it cannot accept connections.
pub async fn allow_all(listener: TcpListener, requests: Arc<AtomicU64>) -> io::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        // A connection ends with an error when its replica stops.
        tokio::spawn(allow(stream, requests.clone()));
    }
}

async fn allow(mut stream: TcpStream, requests: Arc<AtomicU64>) -> io::Result<()> {
    let mut received = Vec::with_capacity(64 << 10);
    while stream.read_buf(&mut received).await? > 0 {
        while let Some(len) = request_len(&received)?.filter(|len| *len <= received.len()) {
            received.drain(..len);
            requests.fetch_add(1, Ordering::Relaxed);
            stream.write_all(ALLOW).await?;
        }
    }
    Ok(())
}

/// `None` until the head is complete.
fn request_len(received: &[u8]) -> io::Result<Option<usize>> {
    let mut headers = [httparse::EMPTY_HEADER; 32];
    let mut request = httparse::Request::new(&mut headers);
    let httparse::Status::Complete(head_len) = request.parse(received).map_err(io::Error::other)? else {
        return Ok(None);
    };
    let length = request.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"));
    let body_len = length.and_then(|header| str::from_utf8(header.value).ok()?.parse::<usize>().ok());
    Ok(Some(head_len + body_len.ok_or_else(|| invalid_data("a request without a length"))?))
}
