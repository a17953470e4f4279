//! One client's connection. It reads, feeds the session, and writes everything that is ready at once.
//!
//! This is a hand-written future. It holds nothing across a wait except the session and partly read or written data, so
//! an idle connection takes about a kilobyte. Bytes are read into one buffer per thread.

mod requests;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite};

use self::requests::SUSPEND_MS;
use super::driver::{Driver, Input, UNPACED_MAX, poll_read};
use super::idle;
use super::outgoing::Outgoing;
use super::peer::Peer;
use super::proxy_protocol::Rewound;
use crate::counters::{Refusal, count, decrement};
use crate::gateway::Shared;
use crate::home::SessionId;
use crate::inbox::Inbox;
use crate::pacer::{self, WaitState};
use crate::session::{Now, Turn};
use crate::transfers::{Stream, TransferContext};

/// The time allowed for a request: from the TCP connection for the first one, and from the first byte for a later one.
const HANDSHAKE_MS: u64 = 5_000;

/// The time allowed for closing, in which the last bytes are written and the client's own close arrives. Closing a
/// socket with unread bytes would discard data that is still in flight to the client.
const CLOSING_MS: u64 = 3_000;

/// The most bytes that are read and discarded while closing. They are the few messages that a client sent before it saw
/// the close.
const DISCARDED_MAX: usize = 4 * cell_protocol::limits::FRAME_LEN_MAX;

/// A response of up to this size is kept regardless of the global limit. [`crate::Options::handshakes_max`] of them are
/// 160 MiB.
const SHORT_RESPONSE_MAX: usize = 16 << 10;

/// The most consecutive reads before the task yields to other connections.
const READS_MAX: u32 = 8;

/// RFC 6455: protocol error.
const PROTOCOL_ERROR: (u16, &str) = (1002, "protocol error");

/// A connection's task.
pub(crate) struct Connection<S> {
    stream: S,
    peer: Peer,
    /// At least one request was served on it.
    has_served: bool,
    stage: Stage,
    outgoing: Outgoing,
    shared: Arc<Shared>,
    inbox: Arc<Inbox>,
    /// Set while there is a session. Without one, the connection counts as a handshake.
    session: Option<SessionId>,
    /// The session of a polling client, between two requests.
    suspended: Option<Box<Driver>>,
    /// When the wheel wakes this task, or `u64::MAX` if no timer is armed.
    armed_ms: u64,
    /// This connection's share of [`crate::Options::unread_bytes_max`].
    unread: usize,
    pacing: WaitState,
}

enum Stage {
    /// The bytes of the request so far.
    Handshake {
        received: Vec<u8>,
        deadline_ms: u64,
        /// Set while a valid request waits until this replica can serve it.
        retry_at_ms: Option<u64>,
        /// Nothing has been answered on this connection yet. After the first request, there may be no further one.
        is_first: bool,
    },
    /// Between requests, with nothing left to write.
    Idle {
        since_ms: u64,
        /// Set once it has no session, and may be evicted.
        entry: Option<idle::Entry>,
    },
    Open(Box<Driver>),
    /// The contents of `outgoing` are written, and input is discarded.
    Closing {
        deadline_ms: u64,
        is_shut: bool,
        discarded: usize,
    },
    /// [`Connection::serve`] passes the connection on, with the bytes of its request so far.
    Transfer {
        received: Vec<u8>,
        transfer: TransferContext,
    },
    Done,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    pub(crate) fn new(stream: S, peer: Peer, shared: Arc<Shared>) -> Self {
        count(&shared.counters().handshakes, 1);
        let deadline_ms = shared.now().monotonic_ms + HANDSHAKE_MS;
        Self {
            stream,
            peer,
            has_served: false,
            stage: Stage::Handshake { received: Vec::new(), deadline_ms, retry_at_ms: None, is_first: true },
            outgoing: Outgoing::default(),
            shared,
            inbox: Arc::default(),
            session: None,
            suspended: None,
            armed_ms: u64::MAX,
            unread: 0,
            pacing: WaitState::default(),
        }
    }

    /// Runs until the connection ends. During a transfer it still counts as a handshake, and so against the limit on sockets.
    pub(crate) async fn serve(&mut self)
    where
        S: Send,
    {
        (&mut *self).await;
        if let (Stage::Transfer { received, transfer }, Some(transfers)) =
            (&mut self.stage, &self.shared.options().transfers)
        {
            let stream: &mut dyn Stream = &mut self.stream;
            transfers.serve(Rewound::with(std::mem::take(received), stream), *transfer).await;
        }
    }

    /// The size of the client's current burst, or `None` if it is not authenticated.
    fn authenticated_burst(&self) -> Option<usize> {
        match &self.stage {
            Stage::Handshake { received, .. } if self.suspended.is_some() => Some(received.len()),
            Stage::Idle { .. } if self.suspended.is_some() => Some(0),
            Stage::Open(driver) if driver.session.is_authenticated() => Some(driver.burst_len),
            _ => None,
        }
    }

    fn poll_turn(&mut self, cx: &mut Context<'_>) -> Poll<Option<pacer::Turn>> {
        let pacer = match self.authenticated_burst() {
            Some(..=UNPACED_MAX) => return Poll::Ready(None),
            Some(_) => &self.shared.bulk_pacer,
            None => &self.shared.anonymous_pacer,
        };
        let turn = ready!(pacer.poll_turn(cx, &mut self.pacing));
        // The time in the pacer's queue is not the client's fault, and TLS has not even begun before the first turn.
        if let Stage::Handshake { deadline_ms, retry_at_ms: None, .. } = &mut self.stage {
            *deadline_ms += turn.credit.as_millis() as u64;
        }
        Poll::Ready(Some(turn))
    }

    /// One pass over all possible events. Returns true if there is more to do immediately.
    fn step(&mut self, cx: &mut Context<'_>, now: Now, has_turn: bool) -> bool {
        match &self.stage {
            Stage::Handshake { .. } => self.handshake(cx, now),
            Stage::Idle { .. } => self.idle(cx, now),
            Stage::Open(_) => self.drive_session(cx, now, has_turn),
            Stage::Closing { .. } => self.finish(cx, now),
            Stage::Transfer { .. } | Stage::Done => false,
        }
    }

    /// Drops the connection if its large response exceeds the global limit. An open session bounds its own backlog.
    fn count_unread(&mut self) {
        let has_session = matches!(self.stage, Stage::Open(_) | Stage::Closing { .. } if self.session.is_some());
        let unread = if has_session { 0 } else { self.outgoing.held() };
        let before = std::mem::replace(&mut self.unread, unread);
        if unread != before && !self.shared.track_unread(before, unread) && unread > before.max(SHORT_RESPONSE_MAX) {
            self.refuse(Refusal::Unread);
        }
    }

    fn done(&mut self) -> bool {
        self.stage = Stage::Done;
        false
    }

    /// Refuses the connection without starting a session.
    fn refuse(&mut self, refusal: Refusal) -> bool {
        self.shared.counters().refusal(refusal);
        tracing::debug!(peer = ?self.peer, ?refusal, "handshake refused");
        self.stage = Stage::Done;
        false
    }

    fn drive_session(&mut self, cx: &mut Context<'_>, now: Now, has_turn: bool) -> bool {
        let Stage::Open(driver) = &mut self.stage else { return false };
        let shared = &*self.shared;
        driver.handle_signals(self.inbox.take(), shared, now);
        let (input, wanted) = driver.read(cx, &mut self.stream, &mut self.outgoing, shared, now, has_turn);
        driver.flush_to_homes(shared);
        match input {
            Input::Broken => return self.end_session(now, None, false),
            Input::Closed => return self.end_session(now, None, true),
            Input::Violated => return self.end_session(now, Some(PROTOCOL_ERROR), true),
            Input::Deferred => return true,
            Input::Some | Input::None => {}
        }
        driver.wake(shared, now);
        driver.flush_to_homes(shared);
        if let Some(reply) = driver.outputs.reply.take() {
            return self.respond(cx, now, &reply);
        }
        if let Some(code) = driver.outputs.close {
            return self.end_session(now, Some((code.code(), code.reason())), true);
        }
        if !driver.write(cx, &mut self.stream, &mut self.outgoing, shared, now) {
            return self.end_session(now, None, false);
        }
        driver.flush_to_homes(shared);
        // There may be more to read, perhaps because the write has reduced the backlog.
        matches!(input, Input::Some) || (!wanted && driver.session.wants_input(driver.backlog(&self.outgoing)))
    }

    /// Ends the session, and sends a close frame if the client is still reachable.
    fn end_session(&mut self, now: Now, code: Option<(u16, &str)>, is_reachable: bool) -> bool {
        let Stage::Open(driver) = &mut self.stage else { return false };
        let turn = &mut Turn { now, environment: &self.shared.environment, out: &mut driver.outputs };
        driver.session.disconnected(turn);
        driver.flush_to_homes(&self.shared);
        let mut lines = std::mem::take(&mut driver.outputs.frames);
        self.shared.counters().close(driver.outputs.close);
        tracing::debug!(session = ?self.session, code = code.map(|(code, _)| code), "connection closed");
        self.stage = Stage::Done;
        if is_reachable {
            self.outgoing.push_close(&mut lines, code);
            self.stage = closing(now);
        }
        is_reachable
    }

    fn finish(&mut self, cx: &mut Context<'_>, now: Now) -> bool {
        let Stage::Closing { deadline_ms, is_shut, discarded } = &mut self.stage else { return false };
        drop(self.inbox.take());
        let mut is_over = false;
        if !*is_shut {
            let mut written = 0;
            let result = self.outgoing.poll_write(cx, &mut self.stream, &mut Vec::new(), &mut written);
            // A partial HTTP response is useless, so progress extends the deadline. A session's client can resume
            // instead.
            if written > 0 && self.session.is_none() {
                *deadline_ms = now.monotonic_ms + CLOSING_MS + self.outgoing.grace_ms(&result);
            }
            match result {
                Poll::Pending => {}
                Poll::Ready(Err(_)) => is_over = true,
                Poll::Ready(Ok(())) => match Pin::new(&mut self.stream).poll_shutdown(cx) {
                    Poll::Pending => {}
                    Poll::Ready(Ok(())) => *is_shut = true,
                    Poll::Ready(Err(_)) => is_over = true,
                },
            }
            count(&self.shared.counters().bytes_out, written as u64);
        }
        is_over |= *deadline_ms <= now.monotonic_ms;
        let mut has_more = false;
        if *discarded < DISCARDED_MAX {
            match poll_read(cx, &mut self.stream, |_| {}) {
                Poll::Pending => {}
                Poll::Ready(Ok(read)) if read > 0 => {
                    *discarded += read;
                    has_more = true;
                }
                Poll::Ready(_) => is_over = true,
            }
        } else {
            is_over |= *is_shut;
        }
        if is_over {
            self.stage = Stage::Done;
        }
        has_more && !is_over
    }

    /// Arms the timer for the task's next deadline, and records from when the session is quiet.
    fn arm(&mut self, now: Now) {
        let wakes_at = self.suspended.as_ref().and_then(|driver| driver.session.next_wake_ms(now)).unwrap_or(u64::MAX);
        let next = match &self.stage {
            Stage::Handshake { deadline_ms, retry_at_ms, .. } => {
                Some(retry_at_ms.unwrap_or(*deadline_ms).min(wakes_at))
            }
            Stage::Idle { since_ms, .. } => {
                // This applies even without a session: the wheel keeps each entry until it fires, and busy connections
                // arm many.
                let suspend_ends = Some(since_ms + SUSPEND_MS).filter(|at| *at > now.monotonic_ms).unwrap_or(u64::MAX);
                Some((since_ms + self.shared.idle_timeout_ms()).min(suspend_ends).min(wakes_at))
            }
            Stage::Closing { deadline_ms, .. } => Some(*deadline_ms),
            Stage::Open(driver) => driver.session.next_wake_ms(now),
            Stage::Transfer { .. } | Stage::Done => None,
        };
        if let Stage::Open(driver) = &self.stage
            && let Some(at_ms) = driver.session.quiet_from_ms()
        {
            self.inbox.set_quiet_from(at_ms);
        }
        if self.armed_ms <= now.monotonic_ms {
            self.armed_ms = u64::MAX;
        }
        if let Some(next) = next.filter(|next| *next < self.armed_ms) {
            self.armed_ms = self.shared.wheel.arm(next, &self.inbox);
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Future for Connection<S> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        self.inbox.register(cx.waker());
        // This is checked before waiting for a turn, because a new connection has already taken this one's place.
        if matches!(&self.stage, Stage::Idle { entry: Some(entry), .. } if entry.is_evicted()) {
            return Poll::Ready(());
        }
        let mut turn = ready!(self.poll_turn(cx));
        let now = self.shared.now();
        let mut steps = 0;
        while self.step(cx, now, turn.is_some()) {
            steps += 1;
            if steps == READS_MAX {
                cx.waker().wake_by_ref();
                break;
            }
            if turn.is_none() && self.authenticated_burst().is_some() {
                let Poll::Ready(taken) = self.poll_turn(cx) else { break };
                turn = taken;
            }
        }
        if let Some(turn) = turn {
            turn.end();
        }
        self.count_unread();
        if matches!(self.stage, Stage::Transfer { .. } | Stage::Done) {
            self.end_suspended(cx, now);
            return Poll::Ready(());
        }
        self.arm(now);
        Poll::Pending
    }
}

impl<S> Drop for Connection<S> {
    fn drop(&mut self) {
        self.shared.track_unread(self.unread, 0);
        let counters = self.shared.counters();
        match self.session {
            None => decrement(&counters.handshakes),
            Some(id) => {
                decrement(&counters.connections);
                self.shared.unregister(id);
            }
        }
    }
}

fn closing(now: Now) -> Stage {
    Stage::Closing { deadline_ms: now.monotonic_ms + CLOSING_MS, is_shut: false, discarded: 0 }
}
