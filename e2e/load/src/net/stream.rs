//! A session over server-sent events. The server's frames arrive in one endless response, and commands are sent by
//! POST.

use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll, ready};

use cell_protocol::limits::STREAM_PATH;
use cell_protocol::split_lines;
use serde::Deserialize;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use super::commands::Commands;
use super::connection::Inbound;
use super::http::{Http, Response, invalid_data, read_frames, read_head};

/// An event stream, and the connection for its commands.
#[derive(Debug)]
pub struct EventStream {
    events: Http,
    /// The received event text, after removing the chunk framing.
    text: Vec<u8>,
    stage: Stage,
    commands: Commands,
    closed: Option<u16>,
}

#[derive(Debug, PartialEq, Eq)]
enum Stage {
    Idle,
    Requested,
    Open,
}

impl EventStream {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self {
            events: Http::new(address),
            text: Vec::new(),
            stage: Stage::Idle,
            commands: Commands::new(address),
            closed: None,
        }
    }

    pub(super) fn queue(&mut self, lines: &str) -> io::Result<()> {
        split_lines(lines).try_for_each(|line| self.commands.queue(line))
    }

    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Inbound>> {
        if let Some(code) = self.closed {
            return Ok(Inbound::Closed(code)).into();
        }
        if self.stage == Stage::Idle {
            let Some(request) = self.request() else { return Poll::Pending };
            self.events.send(request);
            self.stage = Stage::Requested;
        }
        while let Poll::Ready(response) = self.commands.poll_response(cx) {
            let inbound = self.on_response(&response?)?;
            // The response to an ack has no frames.
            if inbound != Inbound::Lines(Utf8Bytes::default()) {
                return Ok(inbound).into();
            }
        }
        if self.stage == Stage::Requested {
            let head = loop {
                match read_head(&self.events.received)? {
                    Some(head) => break head,
                    None => ready!(self.events.poll_more(cx))?,
                }
            };
            if head.status != 200 {
                let response = ready!(self.events.poll_response(cx))?;
                return self.on_response(&response).into();
            }
            self.events.received.drain(..head.len);
            self.stage = Stage::Open;
        }
        loop {
            take_chunks(&mut self.events.received, &mut self.text)?;
            let (lines, closed) = take_events(&mut self.text)?;
            self.closed = closed;
            match closed {
                _ if !lines.is_empty() => return Ok(Inbound::Lines(lines.into())).into(),
                Some(code) => return Ok(Inbound::Closed(code)).into(),
                None => ready!(self.events.poll_more(cx))?,
            }
        }
    }

    fn request(&self) -> Option<Vec<u8>> {
        let hello = self.commands.hello()?;
        let resume = hello.resume.as_ref().map(|resume| format!("Last-Event-ID: {}:{}\r\n", resume.ep, resume.useq));
        let request = format!(
            "GET {STREAM_PATH}?dev={} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {}\r\n{}\r\n",
            hello.device,
            self.events.address(),
            hello.token,
            resume.unwrap_or_default()
        );
        Some(request.into_bytes())
    }

    fn on_response(&mut self, response: &Response) -> io::Result<Inbound> {
        let (lines, closed) = read_frames(response)?;
        self.closed = closed;
        Ok(Inbound::Lines(lines))
    }
}

/// Moves the contents of all complete chunks from `received` to `text`.
fn take_chunks(received: &mut Vec<u8>, text: &mut Vec<u8>) -> io::Result<()> {
    let mut rest = received.as_slice();
    while let httparse::Status::Complete((start, len)) =
        httparse::parse_chunk_size(rest).map_err(|_| invalid_data("a stream without chunks"))?
    {
        let whole = usize::try_from(len).ok().and_then(|len| rest[start..].split_at_checked(len));
        let Some((chunk, [_, _, after @ ..])) = whole else { break };
        text.extend_from_slice(chunk);
        rest = after;
    }
    received.drain(..received.len() - rest.len());
    Ok(())
}

/// Takes the frames of all complete events, one per line, and the close code if the last event is a close.
fn take_events(received: &mut Vec<u8>) -> io::Result<(String, Option<u16>)> {
    #[derive(Deserialize)]
    struct Close {
        code: u16,
    }
    let Some(end) = received.windows(2).rposition(|bytes| bytes == b"\n\n").map(|at| at + 2) else {
        return Ok((String::new(), None));
    };
    let text = str::from_utf8(&received[..end]).map_err(|_| invalid_data("events that are no text"))?;
    let (mut lines, mut closed) = (String::new(), None);
    for event in text.split_terminator("\n\n") {
        let data = event.lines().find_map(|line| line.strip_prefix("data: "));
        let data = data.ok_or_else(|| invalid_data("an event without data"))?;
        if event.lines().any(|line| line == "event: close") {
            closed = Some(serde_json::from_str::<Close>(data)?.code);
            break;
        }
        if !lines.is_empty() {
            lines.push('\n');
        }
        lines.push_str(data);
    }
    received.drain(..end);
    Ok((lines, closed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunks_are_taken_when_they_are_complete() {
        let (mut received, mut text) = (Vec::new(), Vec::new());
        for byte in b"3\r\nabc\r\na\r\n0123456789\r\n2\r\nx" {
            received.push(*byte);
            take_chunks(&mut received, &mut text).unwrap();
        }
        assert_eq!((&text[..], &received[..]), (&b"abc0123456789"[..], &b"2\r\nx"[..]));
    }

    #[test]
    fn events_are_taken_when_they_are_complete() {
        let mut received = b"id: k:1\ndata: {\"u\":1}\n\ndata: {}\n\nid: k:2\nda".to_vec();
        assert_eq!(take_events(&mut received).unwrap(), ("{\"u\":1}\n{}".to_owned(), None));
        assert_eq!(received, b"id: k:2\nda");
        received.extend_from_slice(b"ta: 2\n\nevent: close\ndata: {\"code\":4105,\"reason\":\"replaced\"}\n\n");
        assert_eq!(take_events(&mut received).unwrap(), ("2".to_owned(), Some(4105)));
    }
}
