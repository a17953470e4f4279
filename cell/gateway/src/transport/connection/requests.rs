//! A connection with no request in progress. It waits for a request, reads it, and dispatches it.

use std::cell::Cell;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite};

use super::{Connection, HANDSHAKE_MS, Stage, closing};
use crate::counters::{Refusal, count, decrement};
use crate::home::SessionId;
use crate::session::{Call, Now, Reply};
use crate::transport::calls::Responder;
use crate::transport::driver::{Driver, poll_read};
use crate::transport::http::{self, HttpContext, Next, REQUEST_LEN_MAX};

/// A request earns a millisecond of extra time for this many bytes, so 32 kbit/s are enough for any request. The time
/// cannot be accumulated.
const REQUEST_BYTES_PER_MS: u64 = 4;

/// The retry interval for a request that arrived before this replica had its keys.
const NOT_READY_RETRY_MS: u64 = 50;

/// How long a request waits for the keys at a replica that is joining. It cannot be shorter, because a late initial
/// member briefly appears to be joining.
const JOINING_WAIT_MS: u64 = 500;

/// How long a poll's session waits for the next poll. The connection may stay open for longer.
pub(super) const SUSPEND_MS: u64 = 5_000;

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Waits for the next request, after everything has been answered.
    pub(super) fn idle(&mut self, cx: &mut Context<'_>, now: Now) -> bool {
        let Stage::Idle { since_ms, .. } = self.stage else { return false };
        let mut received = Vec::new();
        match poll_read(cx, &mut self.stream, |bytes| received.extend_from_slice(bytes)) {
            Poll::Ready(Ok(read @ 1..)) => {
                count(&self.shared.counters().bytes_in, read as u64);
                self.stage = next_request(received, now);
                return self.handshake(cx, now);
            }
            Poll::Pending if now.monotonic_ms < since_ms + self.shared.idle_timeout_ms() => {}
            _ => return self.done(),
        }
        self.drive_suspended(cx, now);
        if now.monotonic_ms >= since_ms + SUSPEND_MS {
            self.end_suspended(cx, now);
        }
        // A suspended session counts as open, so its connection is not evicted.
        if let (Stage::Idle { entry: entry @ None, .. }, None) = (&mut self.stage, &self.suspended) {
            self.shared.trim_idle();
            *entry = Some(self.shared.idle.insert(&self.inbox));
        }
        false
    }

    /// Delivers messages and timers to the session that is waiting for the next request.
    fn drive_suspended(&mut self, cx: &mut Context<'_>, now: Now) {
        let Some(driver) = &mut self.suspended else { return };
        driver.handle_signals(self.inbox.take(), &self.shared, now);
        driver.wake(&self.shared, now);
        driver.flush_to_homes(&self.shared);
        if driver.session.is_closed() {
            self.end_suspended(cx, now);
        }
    }

    pub(super) fn handshake(&mut self, cx: &mut Context<'_>, now: Now) -> bool {
        self.drive_suspended(cx, now);
        let Stage::Handshake { received, deadline_ms, retry_at_ms, is_first } = &mut self.stage else {
            return false;
        };
        let is_late = *deadline_ms <= now.monotonic_ms;
        // This runs even if everything is written, because TLS may still buffer the end of it.
        if !*is_first {
            let mut written = 0;
            let result = self.outgoing.poll_write(cx, &mut self.stream, &mut Vec::new(), &mut written);
            count(&self.shared.counters().bytes_out, written as u64);
            if written > 0 {
                *deadline_ms = now.monotonic_ms + HANDSHAKE_MS + self.outgoing.grace_ms(&result);
            }
            match result {
                Poll::Ready(Ok(())) if received.is_empty() => {
                    self.stage = Stage::Idle { since_ms: now.monotonic_ms, entry: None };
                    return true;
                }
                Poll::Ready(Ok(())) => {}
                Poll::Pending if written > 0 || !is_late => return false,
                Poll::Pending | Poll::Ready(Err(_)) => return self.done(),
            }
        }
        // Buffered requests are answered before more are read.
        let is_retry_due = retry_at_ms.is_some_and(|at| at <= now.monotonic_ms);
        let read = if is_retry_due || received.len() > REQUEST_LEN_MAX {
            Poll::Pending
        } else {
            poll_read(cx, &mut self.stream, |bytes| received.extend_from_slice(bytes))
        };
        match read {
            Poll::Pending if is_retry_due => {}
            // Data that arrived in time is accepted, even if this process has stalled since.
            Poll::Pending if !is_late => return false,
            Poll::Ready(Ok(read)) if read > 0 => {
                count(&self.shared.counters().bytes_in, read as u64);
                let earned_ms = read as u64 / REQUEST_BYTES_PER_MS;
                *deadline_ms = (*deadline_ms + earned_ms).min(now.monotonic_ms + HANDSHAKE_MS);
            }
            Poll::Pending => return self.refuse(Refusal::TimedOut),
            Poll::Ready(_) => return self.refuse(Refusal::Gone),
        }
        let (shared, charged) = (&*self.shared, Cell::new(None));
        let charge = |client| {
            let result = shared.charge(client);
            charged.set(Some(result.map(|()| client)));
            result
        };
        let context = HttpContext {
            options: shared.options(),
            peer: self.peer,
            readiness: &|| shared.readiness(),
            charge: &charge,
        };
        let Some(reply) = http::answer(received, context, || self.shared.admits()) else {
            *retry_at_ms = None;
            if http::awaits_continue(received) {
                self.outgoing.push_raw(http::CONTINUE);
                *is_first = false;
            }
            return true;
        };
        // Other refusals are counted when they close the connection.
        if matches!((charged.get(), &reply.next), (Some(Err(_)), Next::Request | Next::Served)) {
            shared.counters().refusal(Refusal::AddressRate);
        }
        let charged = charged.get().and_then(Result::ok);
        // A newly bootstrapped cell delays the request instead of refusing it, because the client may have no other
        // replica to go to.
        let waited_ms = (now.monotonic_ms + HANDSHAKE_MS).saturating_sub(*deadline_ms);
        let is_worth_waiting = || !is_late && (waited_ms < JOINING_WAIT_MS || !(self.shared.is_joining)());
        if reply.next == Next::Refused(Refusal::NotReady) && is_worth_waiting() {
            *retry_at_ms = Some((now.monotonic_ms + NOT_READY_RETRY_MS).min(*deadline_ms));
            self.shared.refund(charged);
            return true;
        }
        self.outgoing.push_raw(&reply.bytes);
        let rest = received.split_off(reply.len);
        if !matches!(reply.next, Next::Call(..)) {
            self.end_suspended(cx, now);
        }
        let is_reused = std::mem::replace(&mut self.has_served, true);
        match reply.next {
            Next::WebSocket => {
                let id = self.register_session();
                self.stage = Stage::Open(Box::new(Driver::new(id, now, &rest)));
            }
            Next::Call(call, responder) => {
                // Without a proxy, a signed-in client would send these over the connection that it has.
                let continues = match &*call {
                    Call::Commands { .. } => true,
                    Call::Poll(poll) => poll.hello.resume.is_some(),
                    Call::Listen(_) => false,
                };
                self.start_call(cx, *call, responder, &rest, now);
                let is_refused =
                    |driver: &Driver| driver.outputs.reply.as_ref().is_some_and(|reply| reply.status != 200);
                if is_reused && continues && matches!(&self.stage, Stage::Open(driver) if !is_refused(driver)) {
                    self.shared.refund(charged);
                }
            }
            Next::Transfer(transfer) => self.stage = Stage::Transfer { received: rest, transfer },
            Next::Request => self.stage = next_request(rest, now),
            Next::Served => self.stage = closing(now),
            Next::Refused(refusal) => {
                self.refuse(refusal);
                self.stage = closing(now);
            }
        }
        true
    }

    fn register_session(&mut self) -> SessionId {
        let id = self.shared.register(&self.inbox);
        self.session = Some(id);
        let counters = self.shared.counters();
        decrement(&counters.handshakes);
        count(&counters.connections, 1);
        count(&counters.accepted, 1);
        tracing::debug!(session = id.0, peer = ?self.peer, "session started");
        id
    }

    fn start_call(&mut self, cx: &mut Context<'_>, mut call: Call, responder: Responder, rest: &[u8], now: Now) {
        if let Some(mut driver) = self.suspended.take() {
            match driver.resume(call, &responder, rest, &self.shared, now) {
                Ok(()) => {
                    self.stage = Stage::Open(driver);
                    return;
                }
                Err(other) => call = other,
            }
            self.suspended = Some(driver);
            self.end_suspended(cx, now);
        }
        let stream_head = matches!(call, Call::Listen(_)).then(|| (responder.write_stream_head(), responder.framing));
        let id = self.register_session();
        let driver = Driver::from_call(id, call, responder, rest, &self.shared, now);
        if let Some((head, framing)) = stream_head.filter(|_| driver.outputs.reply.is_none()) {
            self.outgoing.push_raw(&head);
            self.outgoing.framing = framing;
        }
        self.stage = Stage::Open(Box::new(driver));
    }

    /// Writes the response to the session's request. Another request may follow, and a poll's session waits for it.
    pub(super) fn respond(&mut self, cx: &mut Context<'_>, now: Now, reply: &Reply) -> bool {
        let Stage::Open(driver) = &mut self.stage else { return false };
        driver.flush_to_homes(&self.shared);
        if driver.outputs.close.is_some() {
            self.shared.counters().close(driver.outputs.close);
        }
        let Some((responder, early)) = driver.take_request() else { return self.done() };
        self.outgoing.push_raw(&responder.write(reply));
        let next = if responder.keeps_alive { next_request(early, now) } else { closing(now) };
        if let Stage::Open(driver) = std::mem::replace(&mut self.stage, next) {
            self.suspended = Some(driver);
        }
        if !responder.keeps_alive || self.suspended.as_ref().is_some_and(|driver| driver.session.is_closed()) {
            self.end_suspended(cx, now);
        }
        true
    }

    /// Ends the session that was waiting for another request.
    pub(super) fn end_suspended(&mut self, cx: &mut Context<'_>, now: Now) {
        let Some(mut driver) = self.suspended.take() else { return };
        driver.close(&self.shared, now);
        if let Some(id) = self.session.take() {
            self.shared.unregister(id);
            let counters = self.shared.counters();
            decrement(&counters.connections);
            count(&counters.handshakes, 1);
        }
        // Late messages for that session must not reach the next one.
        (self.inbox, self.armed_ms) = (Arc::default(), u64::MAX);
        self.inbox.register(cx.waker());
    }
}

fn next_request(received: Vec<u8>, now: Now) -> Stage {
    let retry_at_ms = (!received.is_empty()).then_some(now.monotonic_ms);
    Stage::Handshake { received, deadline_ms: now.monotonic_ms + HANDSHAKE_MS, retry_at_ms, is_first: false }
}
