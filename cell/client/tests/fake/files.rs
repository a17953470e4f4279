//! The fake server's HTTP side. It has one file, and a test can make it refuse, redirect or truncate a response.

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::Fake;

pub(super) const PATH: &str = "/v1/files/one?sig=abc";

#[derive(Debug, Default)]
pub(crate) struct Files {
    /// The content of the latest complete upload.
    pub bytes: Vec<u8>,
    /// Each replaces the response to one request, the last one first.
    pub responses: Vec<String>,
    /// The request lines so far.
    pub requests: Vec<String>,
    /// Uploads whose connection closed before their last byte.
    pub incomplete: u32,
}

/// Whether this connection is for a file. On loopback the request line arrives in one piece.
pub(super) async fn is_transfer(stream: &TcpStream) -> bool {
    let mut start = [0; 16];
    stream.peek(&mut start).await.is_ok() && !start.starts_with(b"GET /v1/ws")
}

pub(super) async fn serve(fake: Fake, stream: TcpStream) {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).await.unwrap_or(0) == 0 {
            return;
        }
    }
    let len = head.lines().find_map(|line| line.strip_prefix("content-length: ")).map_or(0, |len| len.parse().unwrap());
    let mut body = vec![0; len];
    if stream.read_exact(&mut body).await.is_err() {
        fake.state().files.incomplete += 1;
        fake.changed.send_replace(());
        return;
    }
    let response = fake.state().files.respond(head.lines().next().unwrap(), body);
    stream.write_all(&response).await.unwrap();
}

impl Files {
    fn respond(&mut self, request: &str, body: Vec<u8>) -> Vec<u8> {
        self.requests.push(request.to_owned());
        if let Some(response) = self.responses.pop() {
            return response.into_bytes();
        }
        let content: &[u8] = if request.starts_with("PUT") {
            self.bytes = body;
            br#"{"type":"image/png","sha256":"ab"}"#
        } else {
            &self.bytes
        };
        [format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", content.len()).as_bytes(), content].concat()
    }
}
