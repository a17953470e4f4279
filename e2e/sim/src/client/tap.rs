//! Observes both directions of a connection and reports its frames to the checkers.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_client::session::is_probe;
use cell_protocol::{ClientMessage, Command, ServerFrame, parse_client, parse_server, split_lines};

use crate::check::{Checks, ClientInfo, Observation};
use crate::reached::{Reached, reach};
use crate::trace;

/// The observer of one connection.
pub(super) struct Tap {
    pub(super) client: ClientInfo,
    checks: Checks,
    pending: BTreeMap<u32, (Duration, Command)>,
}

impl Tap {
    pub(super) fn new(client: ClientInfo, checks: Checks) -> Self {
        Self { client, checks, pending: BTreeMap::new() }
    }

    /// Observes text that the client sends.
    pub(super) fn on_sent(&mut self, text: &str) {
        trace::record("client", text.as_bytes());
        tracing::trace!(user = %self.client.user, device = %self.client.device, "sends {text}");
        for line in split_lines(text) {
            let frame = match parse_client(line) {
                Ok(frame) => frame,
                Err(error) => return self.checks.report("well-formed", format!("our client said {line}: {error:?}")),
            };
            if let Some(upto) = frame.ack {
                self.checks.on_client(&self.client, Observation::Acked(upto));
            }
            match frame.message {
                ClientMessage::Hello(hello) => {
                    self.checks.on_client(&self.client, Observation::Hello { resume: hello.resume.as_ref() });
                }
                ClientMessage::Command { id, command } => {
                    // A probe for a lost message is no send, and is always refused.
                    if !is_probe(&command) {
                        self.checks.on_client(&self.client, Observation::Request { command: &command });
                    }
                    self.pending.insert(id, (trace::now(), command));
                }
                ClientMessage::KeepAlive
                | ClientMessage::Ack
                | ClientMessage::Signal { .. }
                | ClientMessage::Typing { .. } => {}
            }
        }
    }

    /// Observes text that the server sends.
    pub(super) fn on_received(&mut self, text: &str) {
        trace::record("server", text.as_bytes());
        tracing::trace!(user = %self.client.user, device = %self.client.device, "hears {text}");
        for line in split_lines(text) {
            match parse_server(line) {
                Ok(frame) => self.frame(&frame),
                Err(error) => self.checks.report("well-formed", format!("a server said {line}: {error}")),
            }
        }
    }

    /// Observes that the connection has closed.
    pub(super) fn on_closed(&mut self, code: Option<u16>) {
        code.and_then(Reached::closed).into_iter().for_each(reach);
        self.checks.on_client(&self.client, Observation::Closed { code });
    }

    fn frame(&mut self, frame: &ServerFrame) {
        let observation = match frame {
            ServerFrame::Welcome(welcome) => {
                reach(Reached::opened(welcome.fresh));
                Observation::Welcome(welcome)
            }
            ServerFrame::Snapshot(snapshot) => Observation::Snapshot(snapshot),
            ServerFrame::Event(event) => {
                self.checks.note_event();
                Observation::Event(event)
            }
            ServerFrame::Live { .. } => {
                // The device's acks from this point on produce receipts.
                self.checks.note_event();
                Observation::Live
            }
            ServerFrame::Presence { users } => Observation::Presence(users),
            ServerFrame::Answer { id, answer } => return self.on_response(*id, Ok(answer)),
            ServerFrame::Error(error) => {
                if let Some(id) = error.id {
                    self.on_response(id, Err(error));
                }
                return;
            }
            ServerFrame::KeepAlive
            | ServerFrame::GoAway { .. }
            | ServerFrame::Typing { .. }
            | ServerFrame::Transient { .. }
            | ServerFrame::Unknown => {
                return;
            }
        };
        self.checks.on_client(&self.client, observation);
    }

    fn on_response(&mut self, id: u32, answer: Result<&cell_protocol::Answer, &cell_protocol::ErrorFrame>) {
        let Some((sent_at, command)) = self.pending.remove(&id) else {
            return self.checks.report("one answer", format!("{} got an answer to nothing: {id}", self.client.user));
        };
        if is_probe(&command) {
            return;
        }
        match answer {
            Ok(cell_protocol::Answer::Sent { again: true, .. }) => reach(Reached::SendRepeated),
            Err(error) => Reached::refused(error.code).into_iter().for_each(reach),
            Ok(_) => Reached::done(&command).into_iter().for_each(reach),
        }
        self.checks.on_client(&self.client, Observation::Response { command: &command, sent_at, answer });
    }
}
