//! The state of one connection, from `hello` until it closes.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_protocol::{Limits, Resume, Welcome, WhyFresh};
use cell_types::{ConversationId, MessageId, Timestamp, Useq};

use super::io::Turn;
use super::tokens::Freshness;

/// The time limit from connecting to `welcome`. It exceeds the server's own limit of 5 s for a `hello`.
pub(super) const WELCOME_TIME_MAX: Duration = Duration::from_secs(10);

/// If a send or a pull gets no response for this long on an otherwise live connection, the client reconnects and
/// retries.
pub(super) const RESPONSE_TIME_MAX: Duration = Duration::from_secs(30);

/// If a server is silent for this long after a request, the client pings it, because a machine that loses power does
/// not close its connections.
pub(super) const QUIET_TIME_MAX: Duration = Duration::from_secs(1);

/// The time limit for the pong, which involves no disk and no other machine.
pub(super) const PONG_TIME_MAX: Duration = Duration::from_secs(3);

/// The longest time that an ack is delayed to be batched with other frames.
pub const ACK_DELAY_MAX: Duration = Duration::from_millis(200);

/// This many taken events are acked without delay. It is an eighth of the default window, so that the window is never
/// exhausted.
pub const ACK_BATCH_LEN: u64 = 64;

/// The maximum number of sends in flight: half of the default `inflight` limit, so that queries have room.
pub const SENDS_IN_FLIGHT_MAX: usize = 32;

/// Bounds on the server's heartbeat interval. An extreme value must not make the client spin or miss a dead server.
const HEARTBEAT_MIN: Duration = Duration::from_millis(100);
const HEARTBEAT_MAX: Duration = Duration::from_secs(300);

#[derive(Debug)]
pub(super) struct Link {
    pub(super) phase: Phase,
    /// The cursor that was sent in `hello`.
    pub(super) resume: Option<Resume>,
    pub(super) token: Freshness,
    /// The server's reason for refusing the token.
    pub(super) token_refused: Option<crate::StopReason>,
    /// When a frame was last received. The next field is when one was last sent.
    pub(super) last_received_at: Duration,
    pub(super) last_sent_at: Duration,
    pub(super) heartbeat: Duration,
    pub(super) limits: Limits,
    /// When to reconnect, because the server has announced that it will close the connection.
    pub(super) reconnect_at: Option<Duration>,
    /// The last entry received on this connection. The server would refuse an ack above it.
    pub(super) received: Useq,
    pub(super) acked: Useq,
    pub(super) ack_due: Option<Duration>,
    in_flight: BTreeMap<u32, InFlight>,
    next_id: u32,
    /// When the pending ping was sent. Any frame from the server clears it.
    pinged_at: Option<Duration>,
    pub(super) has_requested_inline: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Phase {
    /// `hello` was sent.
    Opening,
    /// The snapshot is next.
    Resetting {
        ep: String,
        why: WhyFresh,
        /// The server's time at the welcome.
        at: Timestamp,
    },
    Replaying,
    Live,
}

/// The kind of a command that awaits its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PendingCommand {
    Send(MessageId),
    Query(Turn),
    /// A request for a page of a large group.
    Pull(ConversationId),
    /// A question about a message that a restore may have lost.
    Check(ConversationId),
    /// A liveness check.
    Ping,
    /// The request that a large group's `head` carry its messages. If it is refused, pages still work.
    Inline,
}

#[derive(Debug)]
struct InFlight {
    kind: PendingCommand,
    since: Duration,
}

impl Link {
    pub(super) fn new(now: Duration, token: Freshness, resume: Option<Resume>) -> Self {
        Self {
            phase: Phase::Opening,
            token,
            token_refused: None,
            last_received_at: now,
            last_sent_at: now,
            heartbeat: HEARTBEAT_MAX,
            limits: Limits { frame: 0, body: 0, inflight: 0, window: 0 },
            reconnect_at: None,
            received: resume.as_ref().map_or(Useq::ZERO, |cursor| cursor.useq),
            acked: resume.as_ref().map_or(Useq::ZERO, |cursor| cursor.useq),
            ack_due: None,
            resume,
            in_flight: BTreeMap::new(),
            next_id: 1,
            pinged_at: None,
            has_requested_inline: false,
        }
    }

    pub(super) fn welcome(&mut self, welcome: &Welcome) {
        self.heartbeat = Duration::from_millis(welcome.heartbeat_ms).clamp(HEARTBEAT_MIN, HEARTBEAT_MAX);
        self.limits = welcome.limits;
        self.phase = match welcome.fresh {
            Some(why) => Phase::Resetting { ep: welcome.ep.clone(), why, at: welcome.now },
            None => Phase::Replaying,
        };
    }

    pub(super) fn is_welcomed(&self) -> bool {
        self.phase != Phase::Opening
    }

    /// Registers a command that is about to be sent, and returns its ID.
    pub(super) fn register(&mut self, kind: PendingCommand, now: Duration) -> u32 {
        let id = self.next_id;
        self.next_id = self.next_id.wrapping_add(1);
        self.in_flight.insert(id, InFlight { kind, since: now });
        id
    }

    pub(super) fn complete(&mut self, id: u32) -> Option<PendingCommand> {
        self.in_flight.remove(&id).map(|in_flight| in_flight.kind)
    }

    /// Records that the server has sent a frame.
    pub(super) fn record_received(&mut self, now: Duration) {
        (self.last_received_at, self.pinged_at) = (now, None);
    }

    /// When to ping the server.
    pub(super) fn ping_at(&self) -> Option<Duration> {
        if self.pinged_at.is_some() || !self.is_welcomed() || self.capacity() == 0 {
            return None;
        }
        let oldest = self.in_flight.values().map(|in_flight| in_flight.since).min()?;
        Some(self.last_received_at.max(oldest) + QUIET_TIME_MAX)
    }

    /// Registers a ping that is about to be sent, and returns its ID.
    pub(super) fn ping(&mut self, now: Duration) -> u32 {
        self.pinged_at = Some(now);
        self.register(PendingCommand::Ping, now)
    }

    /// How many more commands may be in flight.
    pub(super) fn capacity(&self) -> usize {
        let limit = usize::try_from(self.limits.inflight).unwrap_or(usize::MAX).max(1);
        limit.saturating_sub(self.in_flight.len())
    }

    /// How many more sends may be in flight.
    pub(super) fn send_capacity(&self) -> usize {
        let sends =
            self.in_flight.values().filter(|in_flight| matches!(in_flight.kind, PendingCommand::Send(_))).count();
        self.capacity().min(SENDS_IN_FLIGHT_MAX.saturating_sub(sends))
    }

    /// When the connection counts as dead, unless the server responds before then.
    pub(super) fn dead_at(&self) -> Duration {
        let idle_deadline = match self.phase {
            Phase::Opening => self.last_received_at + WELCOME_TIME_MAX,
            // The server sends a frame in every heartbeat interval, and one may be late.
            _ => self.last_received_at + self.heartbeat * 2,
        };
        let pong_deadline = self.pinged_at.map(|pinged| pinged + PONG_TIME_MAX);
        [Some(idle_deadline), pong_deadline, self.response_deadline()]
            .into_iter()
            .flatten()
            .min()
            .unwrap_or(idle_deadline)
    }

    fn response_deadline(&self) -> Option<Duration> {
        // Queries have their own timeout.
        let timed = self.in_flight.values().filter(|in_flight| {
            matches!(in_flight.kind, PendingCommand::Send(_) | PendingCommand::Pull(_) | PendingCommand::Check(_))
        });
        timed.map(|in_flight| in_flight.since + RESPONSE_TIME_MAX).min()
    }

    /// When the client must send a frame. The server closes the connection after two silent heartbeat intervals.
    pub(super) fn keepalive_at(&self) -> Duration {
        self.last_sent_at + self.heartbeat
    }

    /// Forgets a query that has timed out, so that it does not count against the in-flight limit.
    pub(super) fn forget_query(&mut self, turn: Turn) {
        self.in_flight.retain(|_, in_flight| in_flight.kind != PendingCommand::Query(turn));
    }
}
