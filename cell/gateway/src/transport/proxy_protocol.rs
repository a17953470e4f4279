//! The PROXY protocol header, versions 1 and 2, with which a TCP proxy reports its client's address before any TLS.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use ppp::{PartialResult, v1, v2};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::timeout;

use super::driver::poll_read;
use crate::counters::Refusal;

/// Version 2 allows 64 KiB of extensions. Proxies send a few hundred bytes.
pub(super) const HEADER_LEN_MAX: usize = 4 << 10;

/// A proxy sends the header as soon as it has connected.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

const V1_PREFIX: &[u8] = b"PROXY ";

/// The longest line that version 1 allows.
const V1_LEN_MAX: usize = 107;

/// What the first bytes of a connection are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Parsed {
    Incomplete,
    Invalid,
    /// The stream continues after `len` bytes, which is zero without a header. A health check names no client.
    Complete {
        len: usize,
        client: Option<SocketAddr>,
    },
}

/// Neither signature can begin an HTTP request that the gateway serves, or a TLS handshake.
pub(super) fn parse(input: &[u8]) -> Parsed {
    let begins_like = |prefix: &[u8]| input.starts_with(prefix) || prefix.starts_with(input);
    if begins_like(v2::PROTOCOL_PREFIX) {
        parse_v2(&input[..input.len().min(HEADER_LEN_MAX)])
    } else if begins_like(V1_PREFIX) {
        parse_v1(&input[..input.len().min(V1_LEN_MAX)])
    } else {
        Parsed::Complete { len: 0, client: None }
    }
}

fn parse_v1(input: &[u8]) -> Parsed {
    // The library reports some partial lines as invalid.
    let Some(end) = input.iter().position(|byte| *byte == b'\n') else {
        return if input.len() < V1_LEN_MAX { Parsed::Incomplete } else { Parsed::Invalid };
    };
    let line = &input[..=end];
    let client = match v1::Header::try_from(line).map(|header| header.addresses) {
        Ok(v1::Addresses::Tcp4(tcp)) => Some((tcp.source_address, tcp.source_port).into()),
        Ok(v1::Addresses::Tcp6(tcp)) => Some((tcp.source_address, tcp.source_port).into()),
        Ok(v1::Addresses::Unknown) => None,
        Err(_) => return Parsed::Invalid,
    };
    Parsed::Complete { len: line.len(), client }
}

fn parse_v2(input: &[u8]) -> Parsed {
    let header = match v2::Header::try_from(input) {
        Ok(header) => header,
        Err(error) if error.is_incomplete() && input.len() < HEADER_LEN_MAX => return Parsed::Incomplete,
        Err(_) => return Parsed::Invalid,
    };
    let client = match (header.command, header.addresses) {
        (v2::Command::Proxy, v2::Addresses::IPv4(tcp)) => Some((tcp.source_address, tcp.source_port).into()),
        (v2::Command::Proxy, v2::Addresses::IPv6(tcp)) => Some((tcp.source_address, tcp.source_port).into()),
        _ => None,
    };
    Parsed::Complete { len: header.len(), client }
}

/// Reads the header, if the connection has one, and returns the client that it names.
pub(crate) async fn read<S: AsyncRead + Unpin>(mut stream: S) -> Result<(Rewound<S>, Option<SocketAddr>), Refusal> {
    let reading = async move {
        let mut received = Vec::new();
        loop {
            let read = poll_fn(|cx| poll_read(cx, &mut stream, |bytes| received.extend_from_slice(bytes))).await;
            if !matches!(read, Ok(1..)) {
                return Err(Refusal::Gone);
            }
            match parse(&received) {
                Parsed::Incomplete => {}
                Parsed::Invalid => return Err(Refusal::BadRequest),
                Parsed::Complete { len, client } => {
                    return Ok((Rewound { unread: received[len..].into(), stream }, client));
                }
            }
        }
    };
    timeout(HEADER_TIMEOUT, reading).await.unwrap_or(Err(Refusal::TimedOut))
}

/// A connection after its PROXY protocol header. It first returns the bytes that were read along with the header.
#[derive(Debug)]
pub struct Rewound<S> {
    unread: Box<[u8]>,
    stream: S,
}

impl<S> Rewound<S> {
    pub(super) fn with(unread: Vec<u8>, stream: S) -> Self {
        Self { unread: unread.into(), stream }
    }
}

impl<S> From<S> for Rewound<S> {
    fn from(stream: S) -> Self {
        Self { unread: Box::default(), stream }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Rewound<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            return Pin::new(&mut self.stream).poll_read(cx, buffer);
        }
        let (now, later) = self.unread.split_at(self.unread.len().min(buffer.remaining()));
        buffer.put_slice(now);
        self.unread = later.into();
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Rewound<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binary(rest: &[u8]) -> Vec<u8> {
        [v2::PROTOCOL_PREFIX, rest].concat()
    }

    #[test]
    fn a_header_names_its_client_once_it_is_complete() {
        for (header, client) in [
            (b"PROXY TCP4 192.0.2.1 10.0.0.1 5000 443\r\n".to_vec(), Some("192.0.2.1:5000")),
            (b"PROXY TCP6 2001:db8::1 ::1 5000 443\r\n".to_vec(), Some("[2001:db8::1]:5000")),
            (b"PROXY UNKNOWN\r\n".to_vec(), None),
            // With a padding extension.
            (binary(&[0x21, 0x11, 0, 16, 192, 0, 2, 1, 10, 0, 0, 1, 0, 80, 1, 187, 4, 0, 1, 0]), Some("192.0.2.1:80")),
            // LOCAL, whose addresses mean nothing.
            (binary(&[0x20, 0x00, 0, 0]), None),
            (binary(&[0x20, 0x11, 0, 12, 192, 0, 2, 1, 10, 0, 0, 1, 0, 80, 1, 187]), None),
        ] {
            assert!((0..header.len()).all(|cut| parse(&header[..cut]) == Parsed::Incomplete), "{header:?}");
            let expected = Parsed::Complete { len: header.len(), client: client.map(|client| client.parse().unwrap()) };
            assert_eq!(parse(&[&header[..], b"GET /\r\n"].concat()), expected);
        }
    }

    #[test]
    fn http_and_tls_pass_untouched() {
        for input in [&b"POST / HTTP/1.1"[..], b"\x16\x03\x01"] {
            assert_eq!(parse(input), Parsed::Complete { len: 0, client: None });
        }
    }

    #[test]
    fn malformed_and_oversized_headers_are_invalid() {
        for input in [
            b"PROXY TCP4 nonsense\r\n".to_vec(),
            [V1_PREFIX, &[b'x'; V1_LEN_MAX]].concat(),
            binary(&[0x31, 0x11, 0, 0]),
            binary(&[&[0x20, 0x00, 0xff, 0xff][..], &[0; HEADER_LEN_MAX]].concat()),
        ] {
            assert_eq!(parse(&input), Parsed::Invalid, "{input:?}");
        }
    }
}
