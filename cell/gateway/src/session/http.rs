//! Sessions of clients without a WebSocket. They begin with an HTTP request instead of a `hello` frame.

use cell_protocol::limits::POLL_WAIT_MS_MAX;
use cell_protocol::{Answer, ErrorCode, Failure, Hello, Poll, PostedCommand, Resume};
use cell_types::{DeviceId, HistoryEpoch};

use super::limits::{COMMAND_TIMEOUT_MS, UNAVAILABLE_RETRY_MS};
use super::pending::NewCommand;
use super::transport::{HttpExchange, Transport};
use super::{Phase, Session, Turn};
use crate::counters::CommandKind;
use crate::home::{HomeCommand, SessionId};
use crate::token::Verdict;

/// What an HTTP request asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Everything that a WebSocket would be sent, as server-sent events.
    Listen(Hello),
    Poll(Poll),
    Commands {
        token: String,
        device: DeviceId,
        commands: Vec<PostedCommand>,
    },
}

impl Session {
    /// Creates a session for an HTTP request. Unless it ends immediately, its [`reply`](super::Outputs::reply) comes
    /// later. An event stream has no reply, and is sent events instead.
    pub fn from_call(id: SessionId, turn: &mut Turn<'_>, call: Call) -> Self {
        let mut session = Self { transport: Transport::Http(Box::default()), ..Self::new(id, turn.now) };
        match call {
            Call::Listen(hello) => {
                session.transport = Transport::Http(Box::new(HttpExchange::stream()));
                session.hello(turn, hello);
                if !session.is_closed() {
                    session.transport = Transport::EventStream;
                }
            }
            Call::Poll(poll) => {
                let until_ms = turn.ms() + wait_ms(&poll);
                session.transport = Transport::Http(Box::new(HttpExchange::poll(poll.commands, until_ms)));
                session.hello(turn, poll.hello);
            }
            Call::Commands { token, device, commands } => {
                session.transport = Transport::Http(Box::new(HttpExchange::poll(commands, turn.ms())));
                if session.authenticate(turn, &token, device) {
                    session.phase = Phase::CommandsOnly;
                    session.request_admission(turn);
                }
            }
        }
        session
    }

    /// Handles the next poll on the same connection. The session continues if the poll resumes where the last response
    /// ended.
    ///
    /// # Errors
    ///
    /// Returns the poll if it needs another session.
    pub fn continue_poll(&mut self, turn: &mut Turn<'_>, poll: Poll) -> Result<(), Poll> {
        let (Transport::Http(exchange), Phase::Open(at), Some(peer)) =
            (&mut self.transport, &self.phase, &mut self.peer)
        else {
            return Err(poll);
        };
        let Hello { version: _, device, token, resume } = &poll.hello;
        let has_all = |resume: &Resume| {
            Some(resume.useq) == exchange.suspended_at() && resume.ep.parse().is_ok_and(|ep: HistoryEpoch| ep == at.ep)
        };
        let Some(resume) = resume.as_ref().filter(|resume| *device == peer.device && has_all(resume)) else {
            return Err(poll);
        };
        match turn.environment.verifier.verify(token, device, turn.now.wall) {
            // The home checks revocation against the session's first token.
            Verdict::Valid(bearer) if bearer.user == peer.bearer.user && bearer.issued_at >= peer.bearer.issued_at => {
                (peer.bearer.ends_at, peer.bearer.key) = (bearer.ends_at, bearer.key);
            }
            _ => return Err(poll),
        }
        exchange.resume(turn.ms() + wait_ms(&poll));
        self.acknowledge(turn, resume.useq);
        self.execute(turn, poll.commands);
        self.reply_if_ready(turn);
        Ok(())
    }

    /// Asks the home whether the token is still valid, which it otherwise checks when a session subscribes. The
    /// commands wait for the response.
    fn request_admission(&mut self, turn: &mut Turn<'_>) {
        let Some(peer) = &self.peer else { return };
        if turn.environment.admitted.covers(peer) {
            self.execute_held(turn);
            return self.reply_if_ready(turn);
        }
        let (device, issued_at) = (peer.device.clone(), peer.bearer.issued_at);
        let admit = NewCommand::internal(0, CommandKind::Other, HomeCommand::Admit { device, issued_at });
        self.pending.push(peer.user(), admit, turn.ms() + COMMAND_TIMEOUT_MS, turn.now.wall);
        self.dispatch(turn);
    }

    pub(super) fn on_admission(&mut self, turn: &mut Turn<'_>, result: Result<Answer, Failure>) {
        match result {
            Ok(_) => self.execute_held(turn),
            Err(Failure { code: ErrorCode::Token, .. }) => self.revoked(turn),
            Err(Failure { code: ErrorCode::Banned, .. }) => self.banned(turn),
            Err(_) => self.unavailable(turn),
        }
    }

    pub(super) fn execute_held(&mut self, turn: &mut Turn<'_>) {
        if let Transport::Http(exchange) = &mut self.transport {
            let commands = std::mem::take(&mut exchange.held);
            self.execute(turn, commands);
        }
    }

    fn execute(&mut self, turn: &mut Turn<'_>, commands: Vec<PostedCommand>) {
        for posted in commands {
            let Transport::Http(exchange) = &mut self.transport else { return };
            match exchange.add_command(posted) {
                Ok(frame) => self.frame(turn, frame),
                Err(error) => self.invalid_line(turn, &error),
            }
        }
    }

    /// Sends a command about the device's other connection, which only the home can locate.
    pub(super) fn send_for_device(
        &mut self,
        turn: &mut Turn<'_>,
        kind: CommandKind,
        command: impl FnOnce(DeviceId) -> HomeCommand,
    ) {
        let (Transport::Http(exchange), Some(peer)) = (&mut self.transport, &self.peer) else { return };
        let (id, command) = (exchange.add_silent(), command(peer.device.clone()));
        self.pending.push(
            peer.user(),
            NewCommand::internal(id, kind, command),
            turn.ms() + COMMAND_TIMEOUT_MS,
            turn.now.wall,
        );
        self.dispatch(turn);
    }

    /// Refuses further pages once the response is large enough.
    pub(super) fn refuse_pages(&mut self, turn: &mut Turn<'_>) {
        if !matches!(self.transport, Transport::Http(_)) {
            return;
        }
        while let Some(page) = self.pending.take_waiting_page() {
            let message = "the response is already too large; request fewer pages at a time".to_owned();
            self.refuse(turn, page.id, page.kind, ErrorCode::SlowDown, Some(UNAVAILABLE_RETRY_MS), message);
        }
    }

    /// Completes an HTTP request once its response has everything that it waits for.
    pub(super) fn reply_if_ready(&mut self, turn: &mut Turn<'_>) {
        let now = turn.ms();
        let is_over = self.poll_deadline_ms().is_some_and(|at| at <= now);
        let Transport::Http(exchange) = &mut self.transport else { return };
        if exchange.suspended_at().is_some() {
            // There is more than one response may hold, so the next poll starts over from its cursor.
            if exchange.is_full() && !self.is_closed() {
                self.end(turn);
            }
            return;
        }
        let is_done = match self.phase {
            Phase::CommandsOnly => self.pending.len() == 0 && exchange.is_answered(),
            Phase::Open(_) => is_over || (exchange.is_answered() && exchange.is_up_to_date() && exchange.has_content()),
            Phase::Hello { .. } | Phase::Opening(_) | Phase::Closed => false,
        };
        if is_done {
            turn.out.reply = Some(exchange.reply(None));
            match &self.phase {
                Phase::Open(at) => exchange.suspend(at.sent),
                _ => self.end(turn),
            }
        }
    }

    /// The time at which a poll is answered with what is available. Its commands have their own deadlines.
    pub(super) fn poll_deadline_ms(&self) -> Option<u64> {
        match (&self.transport, &self.phase) {
            (Transport::Http(exchange), Phase::Open(_)) if exchange.suspended_at().is_some() => None,
            (Transport::Http(exchange), Phase::Open(_)) if exchange.is_answered() => {
                Some(exchange.until_ms + if exchange.is_up_to_date() { 0 } else { COMMAND_TIMEOUT_MS })
            }
            _ => None,
        }
    }
}

/// A poll with commands does not wait for events.
fn wait_ms(poll: &Poll) -> u64 {
    if poll.commands.is_empty() { poll.wait_ms.min(POLL_WAIT_MS_MAX) } else { 0 }
}
