//! A session's timers.

use std::num::NonZeroU64;
use std::time::Duration;

use cell_protocol::{CloseCode, ServerFrame};

use super::limits::{HEARTBEAT_MS, IDLE_MS};
use super::transport::Transport;
use super::{Now, Phase, Session, Turn};

impl Session {
    /// Handles all timers that are due. It may be called earlier than [`Self::next_wake_ms`] requested.
    pub fn wake(&mut self, turn: &mut Turn<'_>) {
        let now = turn.ms();
        if self.is_closed() {
            return;
        }
        if self.goaway_at_ms.is_some_and(|at| at.get() <= now.max(1)) {
            return self.close(turn, CloseCode::GoAway);
        }
        if self.peer.as_ref().is_some_and(|peer| peer.bearer.ends_at <= turn.now.wall) {
            return self.close(turn, CloseCode::TokenExpired);
        }
        match &self.phase {
            Phase::Hello { deadline_ms } if *deadline_ms <= now => return self.close(turn, CloseCode::NoHello),
            Phase::Opening(opening) if opening.deadline_ms <= now => return self.unavailable(turn),
            Phase::Open(_) if self.idle_at_ms() <= now => return self.close(turn, CloseCode::Idle),
            _ => {}
        }
        if self.open_at_ms.is_some_and(|at| at <= now) {
            self.open(turn);
        }
        self.expire_commands(turn);
        self.refuse_stranded(turn);
        self.wake_watching(turn);
        self.dispatch(turn);
        self.pending.shrink();
        if self.heartbeat_at_ms().is_some_and(|at| at <= now) {
            if turn.out.frames.is_empty() {
                self.send_frame(turn, ServerFrame::KeepAlive);
            } else {
                // The client still has output to read, so a keep-alive would not reach it sooner.
                self.last_sent_ms = now;
            }
        }
        self.reply_if_ready(turn);
    }

    /// The idle deadline. It applies to a WebSocket, and to a stream whose ack may be lost.
    fn idle_at_ms(&self) -> u64 {
        match (&self.transport, &self.phase) {
            (Transport::WebSocket, _) => self.last_received_ms + IDLE_MS,
            (_, Phase::Open(at)) => at.stuck_at_ms().unwrap_or(u64::MAX),
            _ => u64::MAX,
        }
    }

    fn heartbeat_at_ms(&self) -> Option<u64> {
        let needs_heartbeat = matches!(self.phase, Phase::Open(_)) && !matches!(self.transport, Transport::Http(_));
        needs_heartbeat.then_some(self.last_sent_ms + HEARTBEAT_MS)
    }

    /// When to call [`Self::wake`], on the monotonic clock; `None` when the session is over.
    pub fn next_wake_ms(&self, now: Now) -> Option<u64> {
        let phase = match &self.phase {
            Phase::Hello { deadline_ms } => *deadline_ms,
            Phase::Opening(opening) => opening.deadline_ms,
            Phase::Open(_) => self.idle_at_ms(),
            // Each of its commands has a deadline.
            Phase::CommandsOnly => u64::MAX,
            Phase::Closed => return None,
        };
        let token_end = self.peer.as_ref().map(|peer| {
            let left = peer.bearer.ends_at.since(now.wall);
            now.monotonic_ms.saturating_add(u64::try_from(left.as_millis()).unwrap_or(u64::MAX))
        });
        let others = [
            token_end,
            self.heartbeat_at_ms(),
            self.open_at_ms,
            self.goaway_at_ms.map(NonZeroU64::get),
            self.pending.next_wake_ms(self.transport.stranded_max()),
            self.watch_deadline_ms(),
            self.poll_deadline_ms(),
        ];
        Some(others.into_iter().flatten().fold(phase, u64::min))
    }

    /// Closes the session within this time, unless the key that admitted it is still valid.
    pub fn check_key(&mut self, turn: &mut Turn<'_>, within: Duration) {
        if self.peer.as_ref().is_some_and(|peer| !turn.environment.verifier.honours(&peer.bearer)) {
            self.drain(turn, within, "move");
        }
    }

    /// Announces a planned close, and closes at a random moment within `within`, so that clients do not all reconnect
    /// at once.
    pub fn drain(&mut self, turn: &mut Turn<'_>, within: Duration, why: &'static str) {
        if self.is_closed() || self.goaway_at_ms.is_some() {
            return;
        }
        let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
        let after_ms = turn.random() % within_ms.saturating_add(1).max(1);
        self.goaway_at_ms = NonZeroU64::new((turn.ms() + after_ms).max(1));
        if matches!(self.phase, Phase::Open(_)) {
            self.send_frame(turn, ServerFrame::GoAway { after_ms, url: None, why: Some(why.to_owned()) });
        }
    }
}
