//! The part of the NATS client protocol that the workloads need. Sans-I/O.

use std::fmt::Display;
use std::io::Write as _;

use anyhow::{Context, bail, ensure};

const IN_MEMORY: &str = "writing to memory does not fail";

pub(super) const CONNECT: &[u8] = b"CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n";
pub(super) const PING: &[u8] = b"PING\r\n";
pub(super) const PONG: &[u8] = b"PONG\r\n";

/// What a server sends.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Operation<'a> {
    Message(Message<'a>),
    Ping,
    Pong,
    Info,
}

/// A message without its headers.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Message<'a> {
    pub(super) subject: &'a str,
    pub(super) reply_to: Option<&'a str>,
    pub(super) payload: &'a [u8],
}

/// The first operation and its length, or `None` if it is incomplete: WebSocket frames may end anywhere.
pub(super) fn parse(bytes: &[u8]) -> anyhow::Result<Option<(Operation<'_>, usize)>> {
    let Some(end) = memchr::memchr(b'\n', bytes) else { return Ok(None) };
    let line = std::str::from_utf8(&bytes[..end]).context("NATS sent a line that is not UTF-8")?;
    let mut words = line.split_ascii_whitespace();
    let has_headers = match words.next() {
        Some("MSG") => false,
        Some("HMSG") => true,
        Some("PING") => return Ok(Some((Operation::Ping, end + 1))),
        Some("PONG") => return Ok(Some((Operation::Pong, end + 1))),
        Some("INFO") => return Ok(Some((Operation::Info, end + 1))),
        _ => bail!("NATS sent {line:?}"),
    };
    let malformed = || format!("NATS sent the malformed line {line:?}");
    let subject = words.next().with_context(malformed)?;
    words.next().with_context(malformed)?;
    let mut last_number = || words.next_back().and_then(|word| word.parse::<u32>().ok()).with_context(malformed);
    let total_len = last_number()? as usize;
    let headers_len = if has_headers { last_number()? as usize } else { 0 };
    ensure!(headers_len <= total_len, malformed());
    let len = end + 1 + total_len + 2;
    Ok((bytes.len() >= len).then(|| {
        (
            Operation::Message(Message {
                subject,
                reply_to: words.next_back(),
                payload: &bytes[end + 1 + headers_len..len - 2],
            }),
            len,
        )
    }))
}

/// A connection has one subscription.
pub(super) fn subscribe(subject: &str, out: &mut Vec<u8>) {
    write!(out, "SUB {subject} 1\r\n").expect(IN_MEMORY);
}

pub(super) fn publish(subject: &str, reply_to: &str, payload: &str, out: &mut Vec<u8>) {
    write!(out, "PUB {subject} {reply_to} {}\r\n{payload}\r\n", payload.len()).expect(IN_MEMORY);
}

/// Publishes with the header by which JetStream recognizes a retry.
pub(super) fn publish_once(subject: &str, reply_to: impl Display, id: &[u8], payload: &[u8], out: &mut Vec<u8>) {
    let headers: [&[u8]; 3] = [b"NATS/1.0\r\nNats-Msg-Id: ", id, b"\r\n\r\n"];
    let headers_len: usize = headers.iter().map(|part| part.len()).sum();
    write!(out, "HPUB {subject} {reply_to} {headers_len} {}\r\n", headers_len + payload.len()).expect(IN_MEMORY);
    for part in headers.into_iter().chain([payload, b"\r\n"]) {
        out.extend_from_slice(part);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_parsed_only_when_all_of_it_has_arrived() {
        let plain = &b"MSG a.b 1 4\r\nx\r\ny\r\n"[..];
        let with_headers = &b"HMSG a.b 1 reply 12 16\r\nNATS/1.0\r\n\r\nx\r\ny\r\n"[..];
        for (bytes, reply_to) in [(plain, None), (with_headers, Some("reply"))] {
            assert!((0..bytes.len()).all(|len| parse(&bytes[..len]).unwrap().is_none()));
            let message = Operation::Message(Message { subject: "a.b", reply_to, payload: b"x\r\ny" });
            assert_eq!(parse(&[bytes, PING].concat()).unwrap(), Some((message, bytes.len())));
        }
    }

    #[test]
    fn an_error_of_the_server_is_quoted() {
        assert!(parse(b"-ERR 'Slow Consumer'\r\n").unwrap_err().to_string().contains("Slow Consumer"));
        assert!(parse(b"HMSG a 1 9 3\r\nabc\r\n").unwrap_err().to_string().contains("malformed"));
    }

    #[test]
    fn the_lengths_of_a_publication_count_its_headers() {
        let mut out = Vec::new();
        publish_once("a", "b", b"7", b"hi", &mut out);
        assert_eq!(out, b"HPUB a b 28 30\r\nNATS/1.0\r\nNats-Msg-Id: 7\r\n\r\nhi\r\n");
    }
}
