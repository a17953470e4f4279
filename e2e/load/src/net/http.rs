//! A persistent HTTP/1.1 connection with one request at a time. It implements only as much of HTTP as the protocol's
//! responses need.

use std::fmt;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::connect;

/// The size of one read.
const READ_LEN: usize = 16 << 10;

type Connecting = Pin<Box<dyn Future<Output = io::Result<TcpStream>> + Send>>;

pub(crate) struct Http {
    address: SocketAddr,
    socket: Socket,
    out: Vec<u8>,
    /// Bytes that were received and not consumed yet.
    pub(super) received: Vec<u8>,
}

enum Socket {
    Connecting(Connecting),
    Open(TcpStream),
}

/// The status line and headers of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) status: u16,
    /// The head's length, including the empty line.
    pub(super) len: usize,
    /// `None` if the body lasts until the connection closes.
    pub(super) body_len: Option<usize>,
}

/// A complete response.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) body: Vec<u8>,
}

impl Http {
    pub(crate) fn new(address: SocketAddr) -> Self {
        let socket = Socket::Connecting(Box::pin(connect::tcp(address)));
        Self { address, socket, out: Vec::new(), received: Vec::new() }
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Queues a request. It reconnects first if the server has closed the connection, as it may between two requests.
    pub(crate) fn send(&mut self, request: Vec<u8>) {
        if let Socket::Open(stream) = &self.socket
            && !matches!(stream.try_read(&mut [0]), Err(error) if error.kind() == ErrorKind::WouldBlock)
        {
            *self = Self::new(self.address);
        }
        self.out = request;
    }

    /// Polls until the response is complete.
    pub(crate) fn poll_response(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Response>> {
        loop {
            if let Some(head) = read_head(&self.received)? {
                let Some(len) = head.body_len else { return Err(invalid_data("an answer without a length")).into() };
                if self.received.len() >= head.len + len {
                    let body = self.received[head.len..head.len + len].to_vec();
                    self.received.drain(..head.len + len);
                    return Ok(Response { status: head.status, body }).into();
                }
            }
            ready!(self.poll_more(cx))?;
        }
    }

    /// Writes the pending output, and then reads once.
    pub(super) fn poll_more(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let Socket::Connecting(connecting) = &mut self.socket {
            self.socket = Socket::Open(ready!(connecting.as_mut().poll(cx))?);
        }
        let Socket::Open(stream) = &mut self.socket else { return Poll::Pending };
        while !self.out.is_empty() {
            let written = ready!(Pin::new(&mut *stream).poll_write(cx, &self.out))?;
            self.out.drain(..written);
        }
        let mut bytes = [0; READ_LEN];
        let mut buffer = ReadBuf::new(&mut bytes);
        ready!(Pin::new(stream).poll_read(cx, &mut buffer))?;
        if buffer.filled().is_empty() {
            return Err(ErrorKind::UnexpectedEof.into()).into();
        }
        self.received.extend_from_slice(buffer.filled());
        Ok(()).into()
    }
}

impl fmt::Debug for Http {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Http").field("address", &self.address).finish_non_exhaustive()
    }
}

/// Returns `None` while the head is incomplete.
pub(super) fn read_head(received: &[u8]) -> io::Result<Option<Head>> {
    let Some(len) = received.windows(4).position(|bytes| bytes == b"\r\n\r\n").map(|at| at + 4) else {
        return Ok(None);
    };
    let head = str::from_utf8(&received[..len]).map_err(|_| invalid_data("a head that is no text"))?;
    let mut lines = head.lines();
    let status = lines.next().and_then(|line| line.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok());
    let status = status.ok_or_else(|| invalid_data("no status line of HTTP/1.1"))?;
    let (mut body_len, mut is_chunked) = (None, false);
    for (name, value) in lines.filter_map(|line| line.split_once(':')) {
        if name.eq_ignore_ascii_case("content-length") {
            body_len = Some(value.trim().parse().map_err(|_| invalid_data("a length that is no number"))?);
        }
        is_chunked |= name.eq_ignore_ascii_case("transfer-encoding");
    }
    // Only a stream is chunked, and it has no length.
    if is_chunked && body_len.is_some() {
        return Err(invalid_data("a body in pieces"));
    }
    Ok(Some(Head { status, len, body_len }))
}

/// The frames of a response, one per line. For a refusal, its `err` frame and its close code.
pub(super) fn read_frames(response: &Response) -> io::Result<(Utf8Bytes, Option<u16>)> {
    #[derive(Deserialize)]
    struct Frames<'a> {
        #[serde(borrow)]
        frames: Vec<&'a RawValue>,
    }
    #[derive(Deserialize)]
    struct Refusal {
        close: Option<u16>,
    }
    if response.status == 200 {
        let Frames { frames } = serde_json::from_slice(&response.body)?;
        let lines: Vec<&str> = frames.into_iter().map(RawValue::get).collect();
        return Ok((lines.join("\n").into(), None));
    }
    let Refusal { close } = serde_json::from_slice(&response.body)?;
    let frame = String::from_utf8(response.body.clone()).map_err(|_| invalid_data("a refusal that is no text"))?;
    // A refusal without a close code is treated like a broken connection.
    Ok((frame.into(), Some(close.unwrap_or(1006))))
}

/// A request with a JSON body.
pub(crate) fn post(path: &str, address: SocketAddr, headers: &str, body: &str) -> Vec<u8> {
    let len = body.len();
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: {address}\r\n{headers}Content-Type: application/json\r\nContent-Length: {len}\r\n\r\n"
    );
    (head + body).into_bytes()
}

pub(crate) fn invalid_data(what: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_gives_the_length_of_the_body() {
        let head = b"HTTP/1.1 200 OK\r\ncontent-length: 12\r\nX: y\r\n\r\n{}";
        assert_eq!(read_head(head).unwrap(), Some(Head { status: 200, len: head.len() - 2, body_len: Some(12) }));
        assert_eq!(read_head(&head[..20]).unwrap(), None);
        let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nContent-Length: 2\r\n\r\n";
        for invalid in ["HTTP/1.0 200 OK\r\n\r\n", chunked, "HTTP/1.1 200 OK\r\nContent-Length: some\r\n\r\n"] {
            assert!(read_head(invalid.as_bytes()).is_err(), "{invalid}");
        }
    }

    #[test]
    fn frames_are_lines_and_a_refusal_closes() {
        let read = |status, body: &str| read_frames(&Response { status, body: body.into() }).unwrap();
        assert_eq!(read(200, r#"{"frames":[{"t":"a"},{"b": [1]}]}"#), ("{\"t\":\"a\"}\n{\"b\": [1]}".into(), None));
        let refusal = r#"{"t":"err","code":401,"close":4201}"#;
        assert_eq!(read(401, refusal), (refusal.into(), Some(4201)));
    }
}
