//! Observes both directions of a connection and reports its frames to the checkers.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{ClientMessage, Command, ServerFrame, parse_client, parse_server, split_lines};

use crate::check::{Checks, Seen, Who};
use crate::reached::{Reached, reach};
use crate::story;

/// The observer of one connection.
pub(super) struct Tap {
    pub(super) who: Who,
    checks: Checks,
    asked: BTreeMap<u32, (Duration, Command)>,
}

impl Tap {
    pub(super) fn new(who: Who, checks: Checks) -> Self {
        Self { who, checks, asked: BTreeMap::new() }
    }

    /// Observes text that the client sends.
    pub(super) fn sends(&mut self, text: &str) {
        story::mark("client", text.as_bytes());
        tracing::trace!(user = %self.who.user, device = %self.who.device, "sends {text}");
        for line in split_lines(text) {
            let frame = match parse_client(line) {
                Ok(frame) => frame,
                Err(error) => return self.checks.found("well-formed", format!("our client said {line}: {error:?}")),
            };
            if let Some(upto) = frame.ack {
                self.checks.client(&self.who, Seen::Acked(upto));
            }
            match frame.message {
                ClientMessage::Hello(hello) => {
                    self.checks.client(&self.who, Seen::Hello { resume: hello.resume.as_ref() });
                }
                ClientMessage::Command { id, command } => {
                    self.checks.client(&self.who, Seen::Asked { command: &command });
                    self.asked.insert(id, (story::now(), command));
                }
                ClientMessage::KeepAlive | ClientMessage::Ack | ClientMessage::Typing { .. } => {}
            }
        }
    }

    /// Observes text that the server sends.
    pub(super) fn hears(&mut self, text: &str) {
        story::mark("server", text.as_bytes());
        tracing::trace!(user = %self.who.user, device = %self.who.device, "hears {text}");
        for line in split_lines(text) {
            match parse_server(line) {
                Ok(frame) => self.frame(&frame),
                Err(error) => self.checks.found("well-formed", format!("a server said {line}: {error}")),
            }
        }
    }

    /// Observes that the connection has closed.
    pub(super) fn closes(&mut self, code: Option<u16>) {
        code.and_then(Reached::closed).into_iter().for_each(reach);
        self.checks.client(&self.who, Seen::Closed { code });
    }

    fn frame(&mut self, frame: &ServerFrame) {
        let seen = match frame {
            ServerFrame::Welcome(welcome) => {
                reach(Reached::opened(welcome.fresh));
                Seen::Welcome(welcome)
            }
            ServerFrame::Snapshot(snapshot) => Seen::Snapshot(snapshot),
            ServerFrame::Event(event) => {
                self.checks.note_event();
                Seen::Event(event)
            }
            ServerFrame::Live { .. } => {
                // The device's acks from this point on produce receipts.
                self.checks.note_event();
                Seen::Live
            }
            ServerFrame::Presence { users } => Seen::Presence(users),
            ServerFrame::Answer { id, answer } => return self.answered(*id, Ok(answer)),
            ServerFrame::Error(error) => {
                if let Some(id) = error.id {
                    self.answered(id, Err(error));
                }
                return;
            }
            ServerFrame::KeepAlive | ServerFrame::GoAway { .. } | ServerFrame::Typing { .. } | ServerFrame::Unknown => {
                return;
            }
        };
        self.checks.client(&self.who, seen);
    }

    fn answered(&mut self, id: u32, answer: Result<&cell_protocol::Answer, &cell_protocol::ErrorFrame>) {
        let Some((asked, command)) = self.asked.remove(&id) else {
            return self.checks.found("one answer", format!("{} got an answer to nothing: {id}", self.who.user));
        };
        match answer {
            Ok(cell_protocol::Answer::Sent { again: true, .. }) => reach(Reached::SendRepeated),
            Err(error) => Reached::refused(error.code).into_iter().for_each(reach),
            Ok(_) => Reached::done(&command).into_iter().for_each(reach),
        }
        self.checks.client(&self.who, Seen::Answered { command: &command, asked, answer });
    }
}
