//! A connection with no request in progress. It waits for a request, reads it, and dispatches it.

use std::cell::Cell;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite};

use super::{Connection, HANDSHAKE_MS, Stage, closing};
use crate::counters::{Refusal, count, discount};
use crate::home::SessionId;
use crate::session::{Call, Now, Reply};
use crate::transport::calls::Manners;
use crate::transport::http::{self, Next, Offer, REQUEST_LEN_MAX};
use crate::transport::talk::{Talk, poll_read};

/// A request earns a millisecond of extra time for this many bytes, so 32 kbit/s are enough for any request. The time
/// cannot be accumulated.
const REQUEST_BYTES_PER_MS: u64 = 4;

/// The retry interval for a request that arrived before this replica had its keys.
const LOOK_AGAIN_MS: u64 = 50;

/// How long a request waits for the keys at a replica that is joining. It cannot be shorter, because a late initial
/// member briefly appears to be joining.
const JOINING_WAIT_MS: u64 = 500;

/// How long a poll's session waits for the next poll. The connection may stay open for longer.
pub(super) const REST_MS: u64 = 5_000;

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    /// Waits for the next request, after everything has been answered.
    pub(super) fn idle(&mut self, cx: &mut Context<'_>, now: Now) -> bool {
        let Stage::Idle { since_ms, .. } = self.stage else { return false };
        let mut received = Vec::new();
        match poll_read(cx, &mut self.stream, |bytes| received.extend_from_slice(bytes)) {
            Poll::Ready(Ok(read @ 1..)) => {
                count(&self.shared.counters().bytes_in, read as u64);
                self.stage = next_request(received, now);
                return self.shake_hands(cx, now);
            }
            Poll::Pending if now.monotonic_ms < since_ms + self.shared.idle_timeout_ms() => {}
            _ => return self.done(),
        }
        self.tend_rest(cx, now);
        if now.monotonic_ms >= since_ms + REST_MS {
            self.end_rest(cx, now);
        }
        // A suspended session counts as open, so its connection is not evicted.
        if let (Stage::Idle { entry: entry @ None, .. }, None) = (&mut self.stage, &self.resting) {
            self.shared.trim_idle();
            *entry = Some(self.shared.idle.enter(&self.mailbox));
        }
        false
    }

    /// Delivers messages and timers to the session that is waiting for the next request.
    fn tend_rest(&mut self, cx: &mut Context<'_>, now: Now) {
        let Some(talk) = &mut self.resting else { return };
        talk.hear(self.mailbox.take(), &self.shared, now);
        talk.wake(&self.shared, now);
        talk.tell_homes(&self.shared);
        if talk.session.is_closed() {
            self.end_rest(cx, now);
        }
    }

    pub(super) fn shake_hands(&mut self, cx: &mut Context<'_>, now: Now) -> bool {
        self.tend_rest(cx, now);
        let Stage::Handshake { received, deadline_ms, looks_again_ms, is_first } = &mut self.stage else {
            return false;
        };
        let is_late = *deadline_ms <= now.monotonic_ms;
        // This runs even if everything is written, because TLS may still buffer the end of it.
        if !*is_first {
            let mut written = 0;
            let result = self.outgoing.poll_write(cx, &mut self.stream, &mut Vec::new(), &mut written);
            count(&self.shared.counters().bytes_out, written as u64);
            if written > 0 {
                *deadline_ms = now.monotonic_ms + HANDSHAKE_MS + self.outgoing.excused_ms(&result);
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
        let looks_again = looks_again_ms.is_some_and(|at| at <= now.monotonic_ms);
        let read = if looks_again || received.len() > REQUEST_LEN_MAX {
            Poll::Pending
        } else {
            poll_read(cx, &mut self.stream, |bytes| received.extend_from_slice(bytes))
        };
        match read {
            Poll::Pending if looks_again => {}
            // Data that arrived in time is accepted, even if this process has stalled since.
            Poll::Pending if !is_late => return false,
            Poll::Ready(Ok(read)) if read > 0 => {
                count(&self.shared.counters().bytes_in, read as u64);
                let earned_ms = read as u64 / REQUEST_BYTES_PER_MS;
                *deadline_ms = (*deadline_ms + earned_ms).min(now.monotonic_ms + HANDSHAKE_MS);
            }
            Poll::Pending => return self.refused(Refusal::TimedOut),
            Poll::Ready(_) => return self.refused(Refusal::Gone),
        }
        let (shared, charged) = (&*self.shared, Cell::new(None));
        let charge = |client| {
            let result = shared.charge(client);
            charged.set(Some(result.map(|()| client)));
            result
        };
        let offer =
            Offer { options: shared.options(), peer: self.peer, readiness: &|| shared.readiness(), charge: &charge };
        let Some(reply) = http::answer(received, offer, || self.shared.admits()) else {
            *looks_again_ms = None;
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
            *looks_again_ms = Some((now.monotonic_ms + LOOK_AGAIN_MS).min(*deadline_ms));
            self.shared.refund(charged);
            return true;
        }
        self.outgoing.push_raw(&reply.bytes);
        let rest = received.split_off(reply.len);
        if !matches!(reply.next, Next::Call(..)) {
            self.end_rest(cx, now);
        }
        let is_reused = std::mem::replace(&mut self.has_served, true);
        match reply.next {
            Next::WebSocket => {
                let id = self.enter();
                self.stage = Stage::Open(Box::new(Talk::new(id, now, &rest)));
            }
            Next::Call(call, manners) => {
                // Without a proxy, a signed-in client would send these over the connection that it has.
                let continues = match &*call {
                    Call::Commands { .. } => true,
                    Call::Poll(poll) => poll.hello.resume.is_some(),
                    Call::Listen(_) => false,
                };
                self.take_call(cx, *call, manners, &rest, now);
                let is_refused = |talk: &Talk| talk.outputs.reply.as_ref().is_some_and(|reply| reply.status != 200);
                if is_reused && continues && matches!(&self.stage, Stage::Open(talk) if !is_refused(talk)) {
                    self.shared.refund(charged);
                }
            }
            Next::Transfer(handover) => self.stage = Stage::Transfer { received: rest, handover },
            Next::Request => self.stage = next_request(rest, now),
            Next::Served => self.stage = closing(now),
            Next::Refused(refusal) => {
                self.refused(refusal);
                self.stage = closing(now);
            }
        }
        true
    }

    fn enter(&mut self) -> SessionId {
        let id = self.shared.enter(&self.mailbox);
        self.session = Some(id);
        let counters = self.shared.counters();
        discount(&counters.handshakes);
        count(&counters.connections, 1);
        count(&counters.accepted, 1);
        tracing::debug!(session = id.0, peer = ?self.peer, "session started");
        id
    }

    fn take_call(&mut self, cx: &mut Context<'_>, mut call: Call, manners: Manners, rest: &[u8], now: Now) {
        if let Some(mut talk) = self.resting.take() {
            match talk.goes_on(call, &manners, rest, &self.shared, now) {
                Ok(()) => {
                    self.stage = Stage::Open(talk);
                    return;
                }
                Err(other) => call = other,
            }
            self.resting = Some(talk);
            self.end_rest(cx, now);
        }
        let stream_head = matches!(call, Call::Listen(_)).then(|| (manners.write_stream_head(), manners.framing));
        let id = self.enter();
        let talk = Talk::called(id, call, manners, rest, &self.shared, now);
        if let Some((head, framing)) = stream_head.filter(|_| talk.outputs.reply.is_none()) {
            self.outgoing.push_raw(&head);
            self.outgoing.framing = framing;
        }
        self.stage = Stage::Open(Box::new(talk));
    }

    /// Writes the response to the session's request. Another request may follow, and a poll's session waits for it.
    pub(super) fn answered(&mut self, cx: &mut Context<'_>, now: Now, reply: &Reply) -> bool {
        let Stage::Open(talk) = &mut self.stage else { return false };
        talk.tell_homes(&self.shared);
        if talk.outputs.close.is_some() {
            self.shared.counters().close(talk.outputs.close);
        }
        let Some((manners, early)) = talk.take_request() else { return self.done() };
        self.outgoing.push_raw(&manners.write(reply));
        let next = if manners.keeps_alive { next_request(early, now) } else { closing(now) };
        if let Stage::Open(talk) = std::mem::replace(&mut self.stage, next) {
            self.resting = Some(talk);
        }
        if !manners.keeps_alive || self.resting.as_ref().is_some_and(|talk| talk.session.is_closed()) {
            self.end_rest(cx, now);
        }
        true
    }

    /// Ends the session that was waiting for another request.
    pub(super) fn end_rest(&mut self, cx: &mut Context<'_>, now: Now) {
        let Some(mut talk) = self.resting.take() else { return };
        talk.leave(&self.shared, now);
        if let Some(id) = self.session.take() {
            self.shared.leave(id);
            let counters = self.shared.counters();
            discount(&counters.connections);
            count(&counters.handshakes, 1);
        }
        // Late messages for that session must not reach the next one.
        (self.mailbox, self.armed_ms) = (Arc::default(), u64::MAX);
        self.mailbox.register(cx.waker());
    }
}

fn next_request(received: Vec<u8>, now: Now) -> Stage {
    let looks_again_ms = (!received.is_empty()).then_some(now.monotonic_ms);
    Stage::Handshake { received, deadline_ms: now.monotonic_ms + HANDSHAKE_MS, looks_again_ms, is_first: false }
}
