//! The sending side of a client without a WebSocket. It keeps the `hello`, and posts the queued commands in batches.

use std::io;
use std::net::SocketAddr;
use std::task::{Context, Poll, ready};

use cell_protocol::limits::{COMMANDS_PATH, INFLIGHT_MAX};
use cell_protocol::{ClientMessage, Hello, parse_client};

use super::http::{Http, Response, invalid_data, post};

#[derive(Debug)]
pub(super) struct Commands {
    http: Http,
    hello: Option<Hello>,
    waiting: Vec<Box<str>>,
    /// A batch is in flight. The next one waits for its response, so that commands keep their order.
    in_flight: bool,
}

impl Commands {
    pub(super) fn new(address: SocketAddr) -> Self {
        Self { http: Http::new(address), hello: None, waiting: Vec::new(), in_flight: false }
    }

    pub(super) fn queue(&mut self, line: &str) -> io::Result<()> {
        if self.hello.is_some() {
            self.waiting.push(line.into());
            return Ok(());
        }
        let Ok(ClientMessage::Hello(hello)) = parse_client(line).map(|frame| frame.message) else {
            return Err(invalid_data("the first line is no hello"));
        };
        self.hello = Some(hello);
        Ok(())
    }

    pub(super) fn hello(&self) -> Option<&Hello> {
        self.hello.as_ref()
    }

    /// Sends the queued commands, and reads the response.
    pub(super) fn poll_response(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Response>> {
        if !self.in_flight {
            let Some(hello) = self.hello.as_ref().filter(|_| !self.waiting.is_empty()) else { return Poll::Pending };
            let count = self.waiting.len().min(INFLIGHT_MAX);
            let commands: Vec<_> = self.waiting.drain(..count).collect();
            let path = format!("{COMMANDS_PATH}?dev={}", hello.device);
            let token = format!("Authorization: Bearer {}\r\n", hello.token);
            let body = format!("{{\"cmds\":[{}]}}", commands.join(","));
            self.http.send(post(&path, self.http.address(), &token, &body));
            self.in_flight = true;
        }
        let response = ready!(self.http.poll_response(cx));
        self.in_flight = false;
        response.into()
    }
}
