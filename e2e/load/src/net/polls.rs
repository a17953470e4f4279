//! A session over long polling. Each poll carries the client's cursor, and waits at the server for new events. Commands
//! are sent by POST.

use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll, ready};

use cell_protocol::limits::{POLL_PATH, POLL_WAIT_MS_MAX};
use cell_protocol::{ClientMessage, Resume, ServerFrame, parse_client, parse_server, split_lines};
use cell_types::Useq;
use serde_json::Value;

use super::commands::Commands;
use super::connection::Inbound;
use super::http::{Http, Response, post, read_frames};
use crate::scan::{Line, scan};

/// A device that polls.
#[derive(Debug)]
pub struct Polls {
    events: Http,
    in_flight: bool,
    commands: Commands,
    /// The position up to which the client has all events. The next poll sends it.
    cursor: Option<Resume>,
    /// Events have arrived that the client has not acked.
    owes_ack: bool,
    /// The first `live` has arrived. Later ones only mean that there is nothing new.
    is_live: bool,
    closed: Option<u16>,
}

impl Polls {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self {
            events: Http::new(address),
            in_flight: false,
            commands: Commands::new(address),
            cursor: None,
            owes_ack: false,
            is_live: false,
            closed: None,
        }
    }

    pub(super) fn queue(&mut self, lines: &str) -> io::Result<()> {
        for line in split_lines(lines) {
            let Some(useq) = parse_ack(line) else {
                self.commands.queue(line)?;
                continue;
            };
            self.owes_ack = false;
            if let Some(cursor) = &mut self.cursor {
                cursor.useq = useq;
            }
        }
        Ok(())
    }

    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Inbound>> {
        if let Some(code) = self.closed {
            return Ok(Inbound::Closed(code)).into();
        }
        while let Poll::Ready(response) = self.commands.poll_response(cx) {
            if let Some(inbound) = self.on_response(&response?)? {
                return Ok(inbound).into();
            }
        }
        loop {
            if !self.in_flight {
                let Some(request) = self.request().filter(|_| !self.owes_ack) else { return Poll::Pending };
                self.events.send(request);
                self.in_flight = true;
            }
            let response = ready!(self.events.poll_response(cx))?;
            self.in_flight = false;
            if let Some(inbound) = self.on_response(&response)? {
                return Ok(inbound).into();
            }
        }
    }

    fn request(&mut self) -> Option<Vec<u8>> {
        let hello = self.commands.hello()?;
        if self.cursor.is_none() {
            self.cursor.clone_from(&hello.resume);
        }
        let write = |Resume { ep, useq }: &Resume| format!("{{\"ep\":{},\"useq\":{useq}}}", Value::from(ep.as_str()));
        let resume = self.cursor.as_ref().map_or("null".to_owned(), write);
        let wait_ms = if self.is_live { POLL_WAIT_MS_MAX } else { 0 };
        let (token, device) = (&hello.token, &hello.device);
        let body = format!("{{\"tok\":\"{token}\",\"dev\":\"{device}\",\"resume\":{resume},\"wait_ms\":{wait_ms}}}");
        Some(post(POLL_PATH, self.events.address(), "", &body))
    }

    /// The frames of a response, or `None` if it has nothing to pass on.
    fn on_response(&mut self, response: &Response) -> io::Result<Option<Inbound>> {
        let (lines, closed) = read_frames(response)?;
        self.closed = closed;
        let mut frames = Vec::new();
        for line in split_lines(&lines) {
            match scan(line.as_bytes()) {
                Ok(Line::Other) => match parse_server(line) {
                    Ok(ServerFrame::Welcome(welcome)) => {
                        self.cursor = Some(Resume { ep: welcome.ep, useq: Useq::ZERO });
                    }
                    Ok(ServerFrame::Snapshot(snapshot)) => {
                        if let Some(cursor) = &mut self.cursor {
                            cursor.useq = snapshot.at;
                        }
                    }
                    Ok(ServerFrame::Live { .. }) if std::mem::replace(&mut self.is_live, true) => continue,
                    _ => {}
                },
                Ok(Line::Sent { .. } | Line::Page { .. }) | Err(_) => {}
                Ok(_) => self.owes_ack = true,
            }
            frames.push(line);
        }
        Ok((!frames.is_empty()).then(|| Inbound::Lines(frames.join("\n").into())))
    }
}

fn parse_ack(line: &str) -> Option<Useq> {
    // Checks the prefix first, because sends are frequent and long.
    if !line.starts_with("{\"t\":\"ack\"") {
        return None;
    }
    parse_client(line).ok().filter(|frame| frame.message == ClientMessage::Ack).and_then(|frame| frame.ack)
}
