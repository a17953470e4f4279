//! Sessions of clients without a WebSocket. They begin with an HTTP request instead of a `hello` frame.

use cell_protocol::limits::POLL_WAIT_MS_MAX;
use cell_protocol::{Answer, ErrorCode, Hello, Poll, Posted, Resume};
use cell_types::{DeviceId, HistoryEpoch};

use super::limits::{ANSWER_MS, UNAVAILABLE_RETRY_MS};
use super::manner::{Manner, Visit};
use super::pending::Accepted;
use super::{Phase, Session, Turn};
use crate::counters::CommandKind;
use crate::home::{HomeCommand, HomeError, SessionId};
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
        commands: Vec<Posted>,
    },
}

impl Session {
    /// Creates a session for an HTTP request. Unless it ends immediately, its [`reply`](super::Outputs::reply) comes
    /// later. An event stream has no reply, and is sent events instead.
    pub fn called(id: SessionId, turn: &mut Turn<'_>, call: Call) -> Self {
        let mut session = Self { manner: Manner::Visits(Box::default()), ..Self::new(id, turn.now) };
        match call {
            Call::Listen(hello) => {
                session.manner = Manner::Visits(Box::new(Visit::stream()));
                session.hello(turn, hello);
                if !session.is_closed() {
                    session.manner = Manner::Listens;
                }
            }
            Call::Poll(poll) => {
                let until_ms = turn.ms() + wait_ms(&poll);
                session.manner = Manner::Visits(Box::new(Visit::poll(poll.commands, until_ms)));
                session.hello(turn, poll.hello);
            }
            Call::Commands { token, device, commands } => {
                session.manner = Manner::Visits(Box::new(Visit::poll(commands, turn.ms())));
                if session.introduce(turn, &token, device) {
                    session.phase = Phase::Passing;
                    session.ask_to_admit(turn);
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
    pub fn polls_on(&mut self, turn: &mut Turn<'_>, poll: Poll) -> Result<(), Poll> {
        let (Manner::Visits(visit), Phase::Open(at), Some(peer)) = (&mut self.manner, &self.phase, &mut self.peer)
        else {
            return Err(poll);
        };
        let Hello { version: _, device, token, resume } = &poll.hello;
        let has_all = |resume: &Resume| {
            Some(resume.useq) == visit.rests_at() && resume.ep.parse().is_ok_and(|ep: HistoryEpoch| ep == at.ep)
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
        visit.goes_on(turn.ms() + wait_ms(&poll));
        self.acknowledge(turn, resume.useq);
        self.carry_out(turn, poll.commands);
        self.conclude(turn);
        Ok(())
    }

    /// Asks the home whether the token is still valid, which it otherwise checks when a session subscribes. The
    /// commands wait for the response.
    fn ask_to_admit(&mut self, turn: &mut Turn<'_>) {
        let Some(peer) = &self.peer else { return };
        if turn.environment.admitted.has(peer) {
            self.carry_out_held(turn);
            return self.conclude(turn);
        }
        let (device, issued_at) = (peer.device.clone(), peer.bearer.issued_at);
        let admit = Accepted::internal(0, CommandKind::Other, HomeCommand::Admit { device, issued_at });
        self.pending.push(peer.user(), admit, turn.ms() + ANSWER_MS, turn.now.wall);
        self.dispatch(turn);
    }

    pub(super) fn admitted(&mut self, turn: &mut Turn<'_>, result: Result<Answer, HomeError>) {
        match result {
            Ok(_) => self.carry_out_held(turn),
            Err(HomeError { code: ErrorCode::Token, .. }) => self.revoked(turn),
            Err(HomeError { code: ErrorCode::Denied, .. }) => self.banned(turn),
            Err(_) => self.unavailable(turn),
        }
    }

    pub(super) fn carry_out_held(&mut self, turn: &mut Turn<'_>) {
        if let Manner::Visits(visit) = &mut self.manner {
            let commands = std::mem::take(&mut visit.held);
            self.carry_out(turn, commands);
        }
    }

    fn carry_out(&mut self, turn: &mut Turn<'_>, commands: Vec<Posted>) {
        for posted in commands {
            let Manner::Visits(visit) = &mut self.manner else { return };
            match visit.enters(posted) {
                Ok(frame) => self.frame(turn, frame),
                Err(error) => self.refused(turn, &error),
            }
        }
    }

    /// Sends a command about the device's other connection, which only the home can locate.
    pub(super) fn ask_for_connection(
        &mut self,
        turn: &mut Turn<'_>,
        kind: CommandKind,
        command: impl FnOnce(DeviceId) -> HomeCommand,
    ) {
        let (Manner::Visits(visit), Some(peer)) = (&mut self.manner, &self.peer) else { return };
        let (id, command) = (visit.enters_silent(), command(peer.device.clone()));
        self.pending.push(peer.user(), Accepted::internal(id, kind, command), turn.ms() + ANSWER_MS, turn.now.wall);
        self.dispatch(turn);
    }

    /// Refuses further pages once the response is large enough.
    pub(super) fn refuse_pages(&mut self, turn: &mut Turn<'_>) {
        if !matches!(self.manner, Manner::Visits(_)) {
            return;
        }
        while let Some(page) = self.pending.take_waiting_page() {
            let message = "the response is already too large; request fewer pages at a time".to_owned();
            self.refuse(turn, page.id, page.kind, ErrorCode::SlowDown, Some(UNAVAILABLE_RETRY_MS), message);
        }
    }

    /// Completes an HTTP request once its response has everything that it waits for.
    pub(super) fn conclude(&mut self, turn: &mut Turn<'_>) {
        let now = turn.ms();
        let is_over = self.visit_deadline_ms().is_some_and(|at| at <= now);
        let Manner::Visits(visit) = &mut self.manner else { return };
        if visit.rests_at().is_some() {
            // There is more than one response may hold, so the next poll starts over from its cursor.
            if visit.is_full() && !self.is_closed() {
                self.end(turn);
            }
            return;
        }
        let is_done = match self.phase {
            Phase::Passing => self.pending.len() == 0 && visit.is_answered(),
            Phase::Open(_) => is_over || (visit.is_answered() && visit.is_up_to_date() && visit.has_something()),
            Phase::Hello { .. } | Phase::Opening(_) | Phase::Closed => false,
        };
        if is_done {
            turn.out.reply = Some(visit.reply(None));
            match &self.phase {
                Phase::Open(at) => visit.rest(at.sent),
                _ => self.end(turn),
            }
        }
    }

    /// The time at which a poll is answered with what is available. Its commands have their own deadlines.
    pub(super) fn visit_deadline_ms(&self) -> Option<u64> {
        match (&self.manner, &self.phase) {
            (Manner::Visits(visit), Phase::Open(_)) if visit.rests_at().is_some() => None,
            (Manner::Visits(visit), Phase::Open(_)) if visit.is_answered() => {
                Some(visit.until_ms + if visit.is_up_to_date() { 0 } else { ANSWER_MS })
            }
            _ => None,
        }
    }
}

/// A poll with commands does not wait for events.
fn wait_ms(poll: &Poll) -> u64 {
    if poll.commands.is_empty() { poll.wait_ms.min(POLL_WAIT_MS_MAX) } else { 0 }
}
