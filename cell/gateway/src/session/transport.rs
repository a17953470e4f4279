//! A session's transport: a WebSocket, a read-only event stream, or one HTTP request at a time.

use std::io::Write as _;

use cell_protocol::{
    ClientFrame, ClientMessage, CloseCode, ErrorCode, ErrorFrame, ParseError, PostedCommand, ServerFrame, Snapshot,
    write_server,
};
use cell_types::{HistoryEpoch, Useq};

use super::limits::{POLL_BYTES_MAX, POLL_EVENTS_MAX, RESPONSE_BYTES_MAX, STRANDED_MAX, UNAVAILABLE_RETRY_MS};

#[derive(Debug)]
pub(super) enum Transport {
    /// A WebSocket, which carries frames in both directions.
    WebSocket,
    /// Server-sent events. The client's commands arrive as separate HTTP requests.
    EventStream,
    /// One HTTP request. All its frames go into one response.
    Http(Box<HttpExchange>),
}

impl Transport {
    /// The most commands that may wait for a cell that is down. In an HTTP request, one would delay all other answers
    /// and events of the same response.
    pub(super) fn stranded_max(&self) -> usize {
        if matches!(self, Self::Http(_)) { 0 } else { STRANDED_MAX }
    }
}

/// The complete response to an HTTP request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply {
    pub status: u16,
    /// JSON.
    pub body: Vec<u8>,
}

/// An HTTP request whose response is being assembled.
#[derive(Debug, Default)]
pub(super) struct HttpExchange {
    /// Commands that wait for `welcome`.
    pub(super) held: Vec<PostedCommand>,
    /// The request becomes an event stream once its `hello` is accepted.
    pub(super) is_stream: bool,
    /// The time until which the poll waits for new events.
    pub(super) until_ms: u64,
    /// Set between two polls: the position up to which the last response delivered events.
    suspended_at: Option<Useq>,
    welcome: Vec<u8>,
    slots: Vec<AnswerSlot>,
    unanswered: usize,
    /// The encoded `snap`, events and ephemeral frames.
    updates: Vec<u8>,
    /// The offset of each event in `updates`.
    events: Vec<usize>,
    /// The position for the `live` frame, which ends the response.
    live: Option<Useq>,
    /// The execution of its commands has begun.
    has_begun: bool,
    /// The error that fails the whole request.
    error: Option<ErrorFrame>,
    bytes: usize,
}

/// The answer to one command. Within the session, commands are identified by the index of their slot, because the
/// client's IDs may repeat.
#[derive(Debug)]
struct AnswerSlot {
    id: Option<u32>,
    answer: Vec<u8>,
    /// The command gets an answer only if it is refused.
    is_silent: bool,
}

impl HttpExchange {
    pub(super) fn stream() -> Self {
        Self { is_stream: true, ..Self::default() }
    }

    /// A poll that waits until `until_ms` for new events, and executes `held` once the session is open.
    pub(super) fn poll(held: Vec<PostedCommand>, until_ms: u64) -> Self {
        Self { held, until_ms, ..Self::default() }
    }

    /// Resets the exchange after its response. Later frames are collected for the next poll.
    pub(super) fn suspend(&mut self, upto: Useq) {
        *self = Self { suspended_at: Some(upto), live: self.live, ..Self::default() };
    }

    pub(super) fn suspended_at(&self) -> Option<Useq> {
        self.suspended_at
    }

    /// Resumes when the next poll arrives.
    pub(super) fn resume(&mut self, until_ms: u64) {
        (self.suspended_at, self.until_ms) = (None, until_ms);
    }

    /// Registers a command, and replaces its `id` with the index of its slot.
    pub(super) fn add_command(&mut self, posted: PostedCommand) -> PostedCommand {
        self.has_begun = true;
        match posted {
            Ok(ClientFrame { ack, message: ClientMessage::Command { id, command } }) => {
                let id = self.add_slot(Some(id), false);
                Ok(ClientFrame { ack, message: ClientMessage::Command { id, command } })
            }
            Ok(other) => Ok(other),
            Err(error) => Err(ParseError { id: Some(self.add_slot(error.id, false)), ..error }),
        }
    }

    /// Adds a slot for a request that a home must accept but that has no answer for the client, such as an ack.
    pub(super) fn add_silent(&mut self) -> u32 {
        self.add_slot(None, true)
    }

    fn add_slot(&mut self, id: Option<u32>, is_silent: bool) -> u32 {
        self.slots.push(AnswerSlot { id, answer: Vec::new(), is_silent });
        self.unanswered += 1;
        u32::try_from(self.slots.len() - 1).expect("a request has few commands")
    }

    /// Adds a frame to the right part of the response.
    pub(super) fn add_frame(&mut self, frame: ServerFrame) {
        match frame {
            ServerFrame::Welcome(_) => self.bytes += append(&frame, &mut self.welcome),
            ServerFrame::Answer { id, answer } => {
                self.answer(id, |id| ServerFrame::Answer { id: id.unwrap_or_default(), answer });
            }
            ServerFrame::Error(error) => match error.id {
                Some(id) => self.force_answer(id, |id| ServerFrame::Error(ErrorFrame { id, ..error })),
                None if !self.has_begun => self.error = Some(error),
                None => self.bytes += append(&ServerFrame::Error(error), &mut self.updates),
            },
            ServerFrame::Live { head } => self.live = Some(head),
            frame => {
                if let ServerFrame::Event(event) = &frame {
                    self.events.push(self.updates.len());
                    self.live = self.live.map(|_| event.useq);
                }
                self.bytes += append(&frame, &mut self.updates);
            }
        }
    }

    fn answer(&mut self, slot: u32, frame: impl FnOnce(Option<u32>) -> ServerFrame) {
        if self.slots.get(slot as usize).is_some_and(|slot| slot.is_silent) {
            self.unanswered -= 1;
        } else {
            self.force_answer(slot, frame);
        }
    }

    fn force_answer(&mut self, slot: u32, frame: impl FnOnce(Option<u32>) -> ServerFrame) {
        let Some(slot) = self.slots.get_mut(slot as usize).filter(|slot| slot.answer.is_empty()) else { return };
        self.bytes += append(&frame(slot.id), &mut slot.answer);
        self.unanswered -= 1;
    }

    pub(super) fn is_answered(&self) -> bool {
        self.unanswered == 0
    }

    /// Whether the response has all available events, or as many as it may hold.
    pub(super) fn is_up_to_date(&self) -> bool {
        self.live.is_some() || self.is_full()
    }

    pub(super) fn is_full(&self) -> bool {
        self.events.len() >= POLL_EVENTS_MAX || self.bytes >= POLL_BYTES_MAX
    }

    pub(super) fn has_content(&self) -> bool {
        !self.updates.is_empty() || !self.slots.is_empty()
    }

    /// The current size of the response.
    pub(super) fn len(&self) -> usize {
        self.bytes
    }

    /// Fails every command that has no answer yet.
    fn fail_unanswered(&mut self) {
        std::mem::take(&mut self.held).into_iter().for_each(|posted| drop(self.add_command(posted)));
        for slot in self.slots.iter_mut().filter(|slot| slot.answer.is_empty() && !slot.is_silent) {
            let message = "a newer request or the server closed the request before this command was answered; retry it";
            let (code, retry_ms) = (ErrorCode::Unavailable, Some(UNAVAILABLE_RETRY_MS));
            let error = ErrorFrame::new(slot.id, code, retry_ms, message.to_owned());
            append(&ServerFrame::Error(error), &mut slot.answer);
        }
    }

    /// Drops the events that do not fit beside a page or a snapshot. The next poll then starts over from its cursor.
    fn truncate_events(&mut self) {
        let answers_len: usize = self.slots.iter().map(|slot| slot.answer.len()).sum();
        let room = RESPONSE_BYTES_MAX.saturating_sub(self.welcome.len() + answers_len);
        let last_that_fits = self.events.iter().rfind(|begin| **begin <= room);
        if let Some(end) = last_that_fits.or(self.events.first()).filter(|_| self.updates.len() > room) {
            self.updates.truncate(*end);
            self.live = None;
        }
    }

    /// Builds the response, even if the session was closed before it was complete. The client's next request continues
    /// from there.
    pub(super) fn reply(&mut self, close: Option<CloseCode>) -> Reply {
        if let Some(error) = &self.error {
            return refusal(error, close);
        }
        self.fail_unanswered();
        self.truncate_events();
        let mut body = b"{\"frames\":[".to_vec();
        body.append(&mut self.welcome);
        self.slots.iter_mut().for_each(|slot| body.append(&mut slot.answer));
        body.append(&mut self.updates);
        if let Some(head) = self.live {
            append(&ServerFrame::Live { head }, &mut body);
        }
        // Each frame ends with a comma, so the last comma is removed.
        if body.ends_with(b",") {
            body.pop();
        }
        body.extend_from_slice(b"]}");
        Reply { status: 200, body }
    }
}

/// An HTTP response whose body is the `err` frame, with the code that would close a WebSocket.
pub(crate) fn refusal(error: &ErrorFrame, close: Option<CloseCode>) -> Reply {
    let mut body = Vec::new();
    write_server(&ServerFrame::Error(error.clone()), &mut body);
    if let Some(close) = close {
        body.pop();
        write!(body, ",\"close\":{}}}", close.code()).expect("writing to memory does not fail");
    }
    Reply { status: error.code.code(), body }
}

fn append(frame: &ServerFrame, to: &mut Vec<u8>) -> usize {
    let before = to.len();
    write_server(frame, to);
    to.push(b',');
    to.len() - before
}

/// Appends a frame as a server-sent event. Its `id` is the cursor of a client that has read this far.
pub(super) fn write_event(frame: &ServerFrame, ep: Option<HistoryEpoch>, out: &mut Vec<u8>) {
    let upto = match frame {
        ServerFrame::Event(event) => Some(event.useq),
        ServerFrame::Snapshot(Snapshot { at, .. }) => Some(*at),
        ServerFrame::Live { head } => Some(*head),
        _ => None,
    };
    if let (Some(ep), Some(upto)) = (ep, upto) {
        writeln!(out, "id: {ep}:{upto}").expect("writing to memory does not fail");
    }
    out.extend_from_slice(b"data: ");
    write_server(frame, out);
    out.extend_from_slice(b"\n\n");
}

/// Appends the close code and reason that a WebSocket's close frame would carry.
pub(super) fn write_close(code: CloseCode, out: &mut Vec<u8>) {
    write!(out, "event: close\ndata: {{\"code\":{},\"reason\":\"{}\"}}\n\n", code.code(), code.reason())
        .expect("writing to memory does not fail");
}
