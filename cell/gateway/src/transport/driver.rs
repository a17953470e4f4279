//! Drives an open session: converts between its messages and the bytes of its socket.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::calls::Responder;
use super::frame::{Decoder, Incoming, Violation};
use super::http::HEAD_LEN_MAX;
use super::outgoing::Outgoing;
use crate::counters::count;
use crate::gateway::Shared;
use crate::home::SessionId;
use crate::inbox::Signal;
use crate::session::{Call, Now, Outputs, Session, Turn};

/// Bytes read at a time, per thread.
const SCRATCH_LEN: usize = 16 << 10;

/// Up to this many bytes of an authenticated client are processed without pacing: a few short frames, or 0.2 ms of the
/// most expensive input (ADR 0054).
pub(super) const UNPACED_MAX: usize = 1 << 10;

thread_local! {
    static SCRATCH: RefCell<Box<[u8]>> = RefCell::new(vec![0; SCRATCH_LEN].into());
}

/// A session with the incoming side of its connection.
pub(super) struct Driver {
    pub(super) session: Session,
    incoming: Source,
    pub(super) outputs: Outputs,
    /// The WebSocket bytes received since the socket was last empty, including those of a message that was incomplete
    /// then.
    pub(super) burst_len: usize,
}

enum Source {
    WebSocket(Decoder),
    /// An HTTP request is in progress. The bytes of the next one are buffered.
    Http(Responder, Vec<u8>),
    /// The last request was answered.
    Suspended,
}

/// The result of a read.
#[derive(Debug, Clone, Copy)]
pub(super) enum Input {
    /// There is nothing to read, or the session wants no input.
    None,
    Some,
    /// The input exceeds [`UNPACED_MAX`], and is left for the next step, which has a turn.
    Deferred,
    /// The connection broke.
    Broken,
    /// The client closed the WebSocket.
    Closed,
    Violated,
}

impl Driver {
    /// `early` holds the bytes that directly followed the handshake.
    pub(super) fn new(id: SessionId, now: Now, early: &[u8]) -> Self {
        let mut decoder = Decoder::default();
        decoder.push(early);
        let (incoming, outputs) = (Source::WebSocket(decoder), Outputs::default());
        Self { session: Session::new(id, now), incoming, outputs, burst_len: early.len() }
    }

    /// Creates the driver for an HTTP request. `early` holds the bytes that directly followed it.
    pub(super) fn from_call(
        id: SessionId,
        call: Call,
        responder: Responder,
        early: &[u8],
        shared: &Shared,
        now: Now,
    ) -> Self {
        let mut outputs = Outputs::default();
        let session =
            Session::from_call(id, &mut Turn { now, environment: &shared.environment, out: &mut outputs }, call);
        Self { session, incoming: Source::Http(responder, early.to_vec()), outputs, burst_len: 0 }
    }

    /// Takes the current request's responder, and the bytes that followed the request.
    pub(super) fn take_request(&mut self) -> Option<(Responder, Vec<u8>)> {
        match std::mem::replace(&mut self.incoming, Source::Suspended) {
            Source::Http(responder, early) => Some((responder, early)),
            Source::WebSocket(_) | Source::Suspended => None,
        }
    }

    /// Accepts the next request, if it continues this suspended session.
    pub(super) fn resume(
        &mut self,
        call: Call,
        responder: &Responder,
        early: &[u8],
        shared: &Shared,
        now: Now,
    ) -> Result<(), Call> {
        let Call::Poll(poll) = call else { return Err(call) };
        let turn = &mut Turn { now, environment: &shared.environment, out: &mut self.outputs };
        self.session.continue_poll(turn, poll).map_err(Call::Poll)?;
        self.incoming = Source::Http(responder.clone(), early.to_vec());
        Ok(())
    }

    /// Ends the session, because the client will not continue it.
    pub(super) fn close(&mut self, shared: &Shared, now: Now) {
        self.session.disconnected(&mut Turn { now, environment: &shared.environment, out: &mut self.outputs });
        self.flush_to_homes(shared);
    }

    /// Delivers the signals from the inbox to the session.
    pub(super) fn handle_signals(&mut self, signals: VecDeque<Signal>, shared: &Shared, now: Now) {
        let Self { session, outputs, .. } = self;
        let turn = &mut Turn { now, environment: &shared.environment, out: outputs };
        for signal in signals {
            match signal {
                Signal::Home(message) => session.from_home(turn, message),
                Signal::Reset(affected) => session.reset(turn, &*affected),
                Signal::SubscriptionDropped(is_affected) => session.subscription_dropped(turn, &*is_affected),
                Signal::Room(conversation, event) => session.room_event(turn, conversation, &event),
                Signal::RetryMisrouted => session.retry_misrouted(turn),
                Signal::KeyWithdrawn(within) => session.check_key(turn, within),
                Signal::Drain { within, why } => session.drain(turn, within, why),
                Signal::Close(code) => session.close(turn, code),
            }
        }
    }

    /// Runs the session's timers. This is called after reading, so that a client that sent in time is not penalized if
    /// this process has stalled.
    pub(super) fn wake(&mut self, shared: &Shared, now: Now) {
        if self.session.next_wake_ms(now).is_some_and(|at| at <= now.monotonic_ms) {
            let turn = &mut Turn { now, environment: &shared.environment, out: &mut self.outputs };
            self.session.wake(turn);
        }
    }

    /// Sends the session's pending messages to their homes.
    pub(super) fn flush_to_homes(&mut self, shared: &Shared) {
        // The vector is taken, so that an idle connection keeps no allocation.
        for (key, message) in std::mem::take(&mut self.outputs.to_home) {
            shared.send_home(self.session.id(), key, message);
        }
    }

    /// Reads once, if the session wants input, and feeds it. Also returns whether it wanted input.
    pub(super) fn read<S: AsyncRead + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        stream: &mut S,
        outgoing: &mut Outgoing,
        shared: &Shared,
        now: Now,
        has_turn: bool,
    ) -> (Input, bool) {
        if let Source::Http(_, early) = &mut self.incoming {
            if early.len() > HEAD_LEN_MAX {
                return (Input::None, true);
            }
            return match poll_read(cx, stream, |bytes| early.extend_from_slice(bytes)) {
                Poll::Pending => (Input::None, true),
                Poll::Ready(Ok(read)) if read > 0 => (Input::Some, true),
                Poll::Ready(_) => (Input::Broken, true),
            };
        }
        // Earlier input may be buffered until the session wants it.
        let before = self.feed(outgoing, shared, now);
        if !matches!(before, Input::None) {
            return (before, true);
        }
        if !self.session.wants_input(self.backlog(outgoing)) {
            return (Input::None, false);
        }
        let read = match self.fill(cx, stream) {
            Poll::Pending => {
                self.burst_len = if let Source::WebSocket(decoder) = &self.incoming { decoder.held() } else { 0 };
                return (Input::None, true);
            }
            Poll::Ready(Ok(read)) if read > 0 => read,
            Poll::Ready(_) => return (Input::Broken, true),
        };
        count(&shared.counters().bytes_in, read as u64);
        if self.burst_len > UNPACED_MAX && !has_turn && self.session.is_authenticated() {
            return (Input::Deferred, true);
        }
        let input = self.feed(outgoing, shared, now);
        if self.session.is_opening() && self.is_disconnected(cx, stream) {
            // The `Open` is not sent, because another connection of this device may be open at the home.
            self.outputs.to_home.clear();
            return (Input::Broken, true);
        }
        (if matches!(input, Input::None) { Input::Some } else { input }, true)
    }

    /// Whether a client that has just sent `hello` has already disconnected. It may have timed out while this process
    /// was stalled.
    fn is_disconnected<S: AsyncRead + Unpin>(&mut self, cx: &mut Context<'_>, stream: &mut S) -> bool {
        matches!(self.fill(cx, stream), Poll::Ready(Ok(0) | Err(_)))
    }

    fn fill<S: AsyncRead + Unpin>(&mut self, cx: &mut Context<'_>, stream: &mut S) -> Poll<io::Result<usize>> {
        poll_read(cx, stream, |bytes| match &mut self.incoming {
            Source::WebSocket(decoder) => {
                self.burst_len = self.burst_len.saturating_add(bytes.len());
                decoder.push(bytes);
            }
            Source::Http(_, early) => early.extend_from_slice(bytes),
            Source::Suspended => {}
        })
    }

    /// Feeds complete messages to the session for as long as it wants them.
    fn feed(&mut self, outgoing: &mut Outgoing, shared: &Shared, now: Now) -> Input {
        let mut input = Input::None;
        let Source::WebSocket(decoder) = &mut self.incoming else { return input };
        while self.session.wants_input(self.outputs.frames.len() + outgoing.len()) {
            let turn = &mut Turn { now, environment: &shared.environment, out: &mut self.outputs };
            match decoder.next() {
                Ok(None) => break,
                Ok(Some(Incoming::Text(text))) => self.session.text(turn, &text),
                Ok(Some(Incoming::Binary)) => self.session.binary(turn),
                Ok(Some(Incoming::Ping(payload))) => outgoing.set_pong(payload),
                Ok(Some(Incoming::Pong)) => {}
                Ok(Some(Incoming::Close)) => return Input::Closed,
                Err(Violation::TooLarge) => self.session.oversize(turn),
                Err(Violation::NotUtf8) => self.session.not_utf8(turn),
                Err(Violation::Protocol) => return Input::Violated,
            }
            input = Input::Some;
        }
        input
    }

    /// Writes as much as possible. Returns false if the connection broke.
    pub(super) fn write<S: AsyncWrite + Unpin>(
        &mut self,
        cx: &mut Context<'_>,
        stream: &mut S,
        outgoing: &mut Outgoing,
        shared: &Shared,
        now: Now,
    ) -> bool {
        let mut written = 0;
        let result = outgoing.poll_write(cx, stream, &mut self.outputs.frames, &mut written);
        if written > 0 {
            count(&shared.counters().bytes_out, written as u64);
            let backlog = self.backlog(outgoing);
            let turn = &mut Turn { now, environment: &shared.environment, out: &mut self.outputs };
            self.session.wrote(turn, backlog);
        }
        !matches!(result, Poll::Ready(Err(_)))
    }

    /// Bytes that wait for the client.
    pub(super) fn backlog(&self, outgoing: &Outgoing) -> usize {
        self.outputs.frames.len() + outgoing.len()
    }
}

/// Reads once into this thread's buffer.
pub(super) fn poll_read<S: AsyncRead + Unpin>(
    cx: &mut Context<'_>,
    stream: &mut S,
    take: impl FnOnce(&[u8]),
) -> Poll<io::Result<usize>> {
    SCRATCH.with_borrow_mut(|scratch| {
        let mut buffer = ReadBuf::new(scratch);
        Pin::new(stream).poll_read(cx, &mut buffer).map_ok(|()| {
            take(buffer.filled());
            buffer.filled().len()
        })
    })
}
