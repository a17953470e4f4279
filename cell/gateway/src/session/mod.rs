//! One client's session as a sans-I/O state machine: inputs and outputs are data, and time is an argument.
//!
//! Every input appends frames for the client and messages for homes to [`Outputs`]. A transport feeds the inputs and
//! performs the outputs. [`Session::next_wake_ms`] returns when the session next needs to run.

mod admitted;
mod commands;
mod hello;
mod http;
pub mod limits;
mod pending;
mod subscription;
mod timers;
mod transport;
mod turn;
mod unroutable;
mod viewing;
mod watching;

#[cfg(test)]
mod tests;

use cell_protocol::limits::MALFORMED_IN_A_ROW_MAX;
use cell_protocol::{
    ClientFrame, ClientMessage, CloseCode, ErrorCode, ErrorFrame, ParseError, ParseErrorKind, ServerFrame,
    parse_client, split_lines,
};
use cell_types::{DeviceId, PlacementKey, Timestamp, Useq, UserId};

use crate::counters::{CommandKind, count};
use crate::home::{FromHome, SessionId, ToHome};
use crate::token::Bearer;
pub use admitted::AdmittedDevices;
pub use http::Call;
use limits::{BACKLOG_MAX, HELLO_MS};
use pending::PendingCommands;
use subscription::{Opening, Subscription};
pub use transport::Reply;
pub(crate) use transport::refusal;
use transport::{Transport, write_close, write_event};
pub use turn::{Environment, Now, Outputs, Turn};
use watching::Watching;

/// A session. It is small while idle, because a process may have fifty thousand.
#[derive(Debug)]
pub struct Session {
    id: SessionId,
    phase: Phase,
    transport: Transport,
    /// Set by a valid `hello`.
    peer: Option<Peer>,
    /// The last `Open` sent ([`crate::home::Open::attempt`]).
    attempt: u32,
    /// The last `Open` has no answer yet.
    awaits_opened: bool,
    /// When to send `Open` (again) unless something happens before.
    open_at_ms: Option<u64>,
    /// The session deferred its resubscription after a reset, and has no response yet. Commands wait, because its token
    /// may have been revoked meanwhile.
    is_deferred: bool,
    /// The client has sent `inline`.
    is_inline: bool,
    pending: PendingCommands,
    malformed_in_a_row: u32,
    /// When the client last sent something.
    last_received_ms: u64,
    /// When the last frame was sent to the client.
    last_sent_ms: u64,
    /// When the close that a `goaway` announced is due.
    goaway_at_ms: Option<std::num::NonZeroU64>,
    watching: Option<Box<Watching>>,
    viewing: Option<Box<viewing::Viewing>>,
    /// When the next report of typing is forwarded.
    may_type_at_ms: u64,
}

#[derive(Debug)]
enum Phase {
    /// The session awaits the `hello`.
    Hello {
        deadline_ms: u64,
    },
    /// The token is valid, and the session awaits its home's response.
    Opening(Box<Opening>),
    /// The session is subscribed.
    Open(Subscription),
    /// The session only executes commands, and has no subscription.
    CommandsOnly,
    Closed,
}

/// The authenticated client.
#[derive(Debug)]
struct Peer {
    bearer: Bearer,
    device: DeviceId,
    /// The bearer's placement key: where the session's home is.
    key: PlacementKey,
    hello_at: Timestamp,
    hello_nonce: u64,
}

impl Peer {
    fn user(&self) -> &UserId {
        &self.bearer.user
    }
}

impl Session {
    /// A session whose WebSocket has just been opened.
    pub fn new(id: SessionId, now: Now) -> Self {
        Self {
            id,
            phase: Phase::Hello { deadline_ms: now.monotonic_ms + HELLO_MS },
            transport: Transport::WebSocket,
            peer: None,
            attempt: 0,
            awaits_opened: false,
            open_at_ms: None,
            is_deferred: false,
            is_inline: false,
            pending: PendingCommands::default(),
            malformed_in_a_row: 0,
            last_received_ms: now.monotonic_ms,
            last_sent_ms: now.monotonic_ms,
            goaway_at_ms: None,
            watching: None,
            viewing: None,
            may_type_at_ms: 0,
        }
    }

    /// Whether the transport should read from the client, given how many bytes wait to be written to it.
    ///
    /// It does not read between `hello` and `welcome`, so that `welcome` is the first response, nor while the client is
    /// not reading its responses.
    pub fn wants_input(&self, backlog: usize) -> bool {
        matches!(self.phase, Phase::Hello { .. } | Phase::Open(_)) && backlog <= BACKLOG_MAX
    }

    /// Whether its `hello` was valid and its home has not responded yet.
    pub fn is_opening(&self) -> bool {
        matches!(self.phase, Phase::Opening(_))
    }

    /// False until a valid token is presented, and permanently after an invalid one.
    pub(crate) fn is_authenticated(&self) -> bool {
        self.peer.is_some()
    }

    pub fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closed)
    }

    /// Handles a text message: one or more JSON objects, one per line.
    pub fn text(&mut self, turn: &mut Turn<'_>, message: &str) {
        self.last_received_ms = turn.ms();
        let mut lines = split_lines(message).peekable();
        if lines.peek().is_none() && matches!(self.phase, Phase::Hello { .. }) {
            return self.malformed(turn, "the first message must be a hello");
        }
        self.lines(turn, lines);
    }

    /// Bounds the output of one message, because there is no backpressure between its lines, and an error is much
    /// longer than a bad line.
    fn lines(&mut self, turn: &mut Turn<'_>, lines: impl IntoIterator<Item = impl AsRef<str>>) {
        let len_max = turn.out.frames.len() + limits::BACKLOG_MAX;
        for line in lines {
            if turn.out.frames.len() > len_max && !self.is_closed() {
                return self.close(turn, CloseCode::Overload);
            }
            self.line(turn, line.as_ref());
        }
    }

    /// Handles a binary message, which counts as malformed.
    pub fn binary(&mut self, turn: &mut Turn<'_>) {
        self.last_received_ms = turn.ms();
        self.malformed(turn, "binary messages are not supported: send text");
    }

    /// A text message that is not UTF-8.
    pub fn not_utf8(&mut self, turn: &mut Turn<'_>) {
        self.close(turn, CloseCode::NotUtf8);
    }

    /// Handles a message larger than [`cell_protocol::limits::FRAME_LEN_MAX`].
    pub fn oversize(&mut self, turn: &mut Turn<'_>) {
        self.close(turn, CloseCode::FrameTooLarge);
    }

    /// The client closed the connection, or it broke.
    pub fn disconnected(&mut self, turn: &mut Turn<'_>) {
        if self.is_closed() {
            return;
        }
        let last_ack = self.last_ack();
        self.end(turn);
        if let Some((key, ack)) = last_ack {
            turn.home(key, ack);
        }
    }

    /// The client has read part of its backlog. While reading from it is paused, this counts as activity.
    pub fn wrote(&mut self, turn: &mut Turn<'_>, backlog: usize) {
        if !self.wants_input(backlog) {
            self.last_received_ms = turn.ms();
        }
        self.dispatch(turn);
    }

    pub fn from_home(&mut self, turn: &mut Turn<'_>, message: FromHome) {
        match message {
            FromHome::Opened(opened) => self.opened(turn, opened),
            FromHome::Events { events, .. } => self.events(turn, events),
            FromHome::Response { request, result, .. } => self.on_response(turn, request, result),
            FromHome::Replaced { .. } => self.close(turn, CloseCode::Replaced),
            FromHome::Trimmed { .. } => self.close(turn, CloseCode::CursorTrimmed),
            FromHome::RetryLater { .. } => self.retry_open(turn),
            FromHome::Presence { view, .. } => self.presence(turn, view),
            // The gateway forwards this itself, even for sessions that have ended.
            FromHome::NotifyTyping { .. } => {}
            FromHome::Typing { conversation, from, .. } => self.typing(turn, conversation, from),
            FromHome::Acknowledged { upto, .. } => self.acknowledged(turn, upto),
            FromHome::TooManyConnections { .. } => self.too_many_connections(turn),
            FromHome::Watch { users, .. } => self.set_watched(turn, users, None),
            FromHome::AudienceChanged { user, .. } => self.audience_changed(turn, user),
            FromHome::Revoked { .. } => self.revoked(turn),
            FromHome::Banned { .. } => self.banned(turn),
            FromHome::Transient { conversation, frame, .. } => self.transient(turn, conversation, frame),
            // These concern the link, or the gateway as a whole.
            FromHome::Working { .. } | FromHome::Room { .. } => {}
        }
        self.reply_if_ready(turn);
    }

    /// Closes with this code, unless the session is over already.
    pub fn close(&mut self, turn: &mut Turn<'_>, code: CloseCode) {
        if self.is_closed() {
            return;
        }
        match &mut self.transport {
            Transport::WebSocket => {}
            Transport::EventStream => write_close(code, &mut turn.out.frames),
            // No poll is waiting for a response.
            Transport::Http(exchange) if exchange.suspended_at().is_some() => {}
            Transport::Http(exchange) => turn.out.reply = Some(exchange.reply(Some(code))),
        }
        turn.out.close = Some(code);
        self.end(turn);
    }

    fn end(&mut self, turn: &mut Turn<'_>) {
        if let Some(peer) = &self.peer
            && !matches!(self.phase, Phase::CommandsOnly)
        {
            turn.home(peer.key, ToHome::Close { session: self.id });
            if !matches!(self.transport, Transport::WebSocket) {
                turn.environment.admitted.remove(peer, self.id);
            }
        }
        self.unwatch_all(turn);
        self.end_views(turn);
        self.phase = Phase::Closed;
        self.pending = PendingCommands::default();
    }

    fn line(&mut self, turn: &mut Turn<'_>, line: &str) {
        match &mut self.phase {
            Phase::Closed | Phase::CommandsOnly => {}
            Phase::Opening(opening) => {
                if !opening.hold(line) {
                    self.close(turn, CloseCode::Overload);
                }
            }
            Phase::Hello { .. } => {
                count(&turn.counters().frames_in, 1);
                self.first_line(turn, line);
            }
            Phase::Open(_) => {
                count(&turn.counters().frames_in, 1);
                match parse_client(line) {
                    Ok(frame) => self.frame(turn, frame),
                    Err(error) => self.invalid_line(turn, &error),
                }
            }
        }
    }

    fn frame(&mut self, turn: &mut Turn<'_>, frame: ClientFrame) {
        self.malformed_in_a_row = 0;
        if let Some(upto) = frame.ack
            && !self.acknowledge(turn, upto)
        {
            let id = if let ClientMessage::Command { id, .. } = frame.message { Some(id) } else { None };
            return self.bad_ack(turn, id, upto);
        }
        if self.is_open_deferred() {
            self.open(turn);
        }
        match frame.message {
            ClientMessage::KeepAlive | ClientMessage::Ack => {}
            ClientMessage::Typing { conversation } => self.forward_typing(turn, conversation),
            ClientMessage::Signal { conversation, data } => self.forward_signal(turn, conversation, data),
            ClientMessage::Hello(_) => {
                self.error(turn, None, ErrorCode::BadRequest, "hello was already sent on this connection")
            }
            ClientMessage::Command { id, command } => self.command(turn, id, command),
        }
    }

    /// Answers an invalid line with an error. The session continues.
    fn invalid_line(&mut self, turn: &mut Turn<'_>, error: &ParseError) {
        let is_malformed = error.kind == ParseErrorKind::Malformed;
        if !is_malformed
            && let Some(upto) = error.ack
            && !self.acknowledge(turn, upto)
        {
            self.malformed_in_a_row = 0;
            return self.bad_ack(turn, error.id, upto);
        }
        turn.counters().command(CommandKind::Other, Some(error.kind.code()));
        self.send_frame(turn, ServerFrame::Error(error.to_frame()));
        self.count_malformed(turn, is_malformed);
    }

    fn malformed(&mut self, turn: &mut Turn<'_>, why: &str) {
        match self.phase {
            Phase::Closed | Phase::Opening(_) | Phase::CommandsOnly => {}
            Phase::Hello { .. } => {
                self.error(turn, None, ErrorCode::BadRequest, why);
                self.close(turn, CloseCode::BadProtocol);
            }
            Phase::Open(_) => {
                self.error(turn, None, ErrorCode::BadRequest, why);
                self.count_malformed(turn, true);
            }
        }
    }

    fn count_malformed(&mut self, turn: &mut Turn<'_>, is_malformed: bool) {
        self.malformed_in_a_row = if is_malformed { self.malformed_in_a_row + 1 } else { 0 };
        if self.malformed_in_a_row >= MALFORMED_IN_A_ROW_MAX && matches!(self.transport, Transport::WebSocket) {
            self.close(turn, CloseCode::BadProtocol);
        }
    }

    fn bad_ack(&mut self, turn: &mut Turn<'_>, id: Option<u32>, upto: Useq) {
        turn.counters().command(CommandKind::Other, Some(ErrorCode::BadRequest));
        self.error(turn, id, ErrorCode::BadRequest, &format!("event {upto} was not sent on this connection"));
    }

    fn error(&mut self, turn: &mut Turn<'_>, id: Option<u32>, code: ErrorCode, message: &str) {
        let retry_ms = None;
        self.send_frame(turn, ServerFrame::Error(ErrorFrame::new(id, code, retry_ms, message.to_owned())));
    }

    fn send_frame(&mut self, turn: &mut Turn<'_>, frame: ServerFrame) {
        self.last_sent_ms = turn.ms();
        count(&turn.counters().frames_out, 1);
        match &mut self.transport {
            Transport::WebSocket => turn.frame(&frame),
            Transport::EventStream => {
                let ep = if let Phase::Open(at) = &self.phase { Some(at.ep) } else { None };
                write_event(&frame, ep, &mut turn.out.frames);
            }
            Transport::Http(exchange) => exchange.add_frame(frame),
        }
    }

    /// The bytes that have not been written to the client yet.
    fn backlog(&self, turn: &Turn<'_>) -> usize {
        if let Transport::Http(exchange) = &self.transport { exchange.len() } else { turn.out.frames.len() }
    }
}
