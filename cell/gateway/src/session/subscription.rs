//! A session's subscription at its home: opening, events, acks, and moving to another home transparently to the client.

use std::iter::repeat_n;

use cell_protocol::limits::{BODY_LEN_MAX, FRAME_LEN_MAX, INFLIGHT_MAX, WINDOW_BYTES_MAX, WINDOW_EVENTS_MAX};
use cell_protocol::{CloseCode, ErrorCode, Event, Limits, ServerFrame, Welcome};
use cell_types::planted::{Planted, is_planted};
use cell_types::{HistoryEpoch, PlacementKey, Useq};

use super::limits::{
    COMMAND_TIMEOUT_MS, HEARTBEAT_MS, HELD_LEN_MAX, HOME_RETRY_MS, QUIET_AFTER_MS, REOPENED_MAX_MS, REOPENED_PER_MS,
    SPREAD_MIN_MS, UNREAD_MAX,
};
use super::transport::Transport;
use super::{Phase, Session, Turn};
use crate::counters::{CommandKind, count, read};
use crate::home::{HomeCommand, Open, OpenFrom, Opened, RequestId, SessionId, SubscriptionKind, ToHome, TraceId};

/// The state that is kept from the `hello` to the `welcome`.
#[derive(Debug)]
pub(super) struct Opening {
    pub(super) from: OpenFrom,
    /// The token of the `hello`.
    token: String,
    pub(super) deadline_ms: u64,
    /// Lines that arrived with the `hello`. They wait, so that `welcome` is the first response.
    held: Vec<Box<str>>,
    held_len: usize,
}

impl Opening {
    pub(super) fn new(from: OpenFrom, token: String, now_ms: u64) -> Self {
        Self { from, token, deadline_ms: now_ms + COMMAND_TIMEOUT_MS, held: Vec::new(), held_len: 0 }
    }

    /// Keeps a line for later. Returns false if there are too many bytes.
    pub(super) fn hold(&mut self, line: &str) -> bool {
        self.held_len += line.len();
        if self.held_len > HELD_LEN_MAX {
            return false;
        }
        self.held.push(line.into());
        true
    }
}

/// An open session's position in its mailbox.
#[derive(Debug)]
pub(super) struct Subscription {
    pub(super) ep: HistoryEpoch,
    /// The client was sent everything up to here on this connection, or has it from before.
    pub(super) sent: Useq,
    /// The client has everything up to here.
    pub(super) acked: Useq,
    /// `None` while everything is acked, so that an idle session holds no memory for it.
    unacked: Option<Box<Window>>,
    /// The last value of `acked` that was reported to the home.
    reported: Useq,
    /// `live` is sent once `sent` reaches this position.
    head: Useq,
    is_live: bool,
}

/// What was sent after the last ack.
#[derive(Debug, Default)]
struct Window {
    /// The frame size of each entry, which a new home needs.
    lens: Vec<u32>,
    /// See [`Subscription::stuck_at_ms`].
    stuck_at_ms: Option<u64>,
}

impl Window {
    fn is_full(&self) -> bool {
        self.lens.iter().filter(|len| **len > 0).count() as u64 >= WINDOW_EVENTS_MAX
            || self.lens.iter().map(|len| *len as usize).sum::<usize>() >= WINDOW_BYTES_MAX
    }
}

impl Subscription {
    /// The time at which a stream with a full window is closed.
    ///
    /// A stream's acks travel separately from its events. An ack that was answered may still be lost with its home, and
    /// with a full window no event would arrive to make the client ack again. If no ack arrives by this time, the
    /// client is made to resume, which conveys the same position.
    pub(super) fn stuck_at_ms(&self) -> Option<u64> {
        self.unacked.as_ref()?.stuck_at_ms
    }

    fn take_ack(&mut self, upto: Useq) {
        let count = usize::try_from(upto.get().saturating_sub(self.acked.get())).unwrap_or(usize::MAX);
        self.acked = self.acked.max(upto);
        self.unacked.take_if(|window| count >= window.lens.len());
        if let Some(window) = &mut self.unacked {
            window.lens.drain(..count);
            window.stuck_at_ms = window.stuck_at_ms.filter(|_| window.is_full());
        }
    }

    /// Records that a frame of `len` bytes was sent, which covers all entries up to `useq`.
    fn record_sent(&mut self, useq: Useq, len: usize) {
        let skipped = usize::try_from(useq.get() - self.sent.get() - 1).expect("a home reads few entries at once");
        self.unacked
            .get_or_insert_default()
            .lens
            .extend(repeat_n(0, skipped).chain([u32::try_from(len).unwrap_or(u32::MAX)]));
        self.sent = useq;
    }
}

impl Session {
    /// Subscribes at the home, from the client's current position.
    pub(super) fn open(&mut self, turn: &mut Turn<'_>) {
        let Some(peer) = &self.peer else { return };
        let (from, unacked) = match &mut self.phase {
            Phase::Opening(opening) => (opening.from, Vec::new()),
            Phase::Open(at) => {
                at.reported = at.acked;
                (
                    OpenFrom::Sent { ep: at.ep, sent: at.sent, acked: at.acked },
                    at.unacked.as_ref().map(|window| window.lens.clone()).unwrap_or_default(),
                )
            }
            Phase::Hello { .. } | Phase::CommandsOnly | Phase::Closed => return,
        };
        self.attempt = self.attempt.wrapping_add(1);
        self.awaits_opened = true;
        // Retries in case the home neither responds nor resets the session.
        self.open_at_ms = Some(turn.ms() + COMMAND_TIMEOUT_MS);
        let open = Open {
            session: self.id,
            user: peer.user().clone(),
            device: peer.device.clone(),
            hello_at: peer.hello_at,
            hello_nonce: peer.hello_nonce,
            attempt: self.attempt,
            kind: match &self.transport {
                Transport::Http(exchange) if !exchange.is_stream => SubscriptionKind::Poll,
                _ => SubscriptionKind::Connection,
            },
            from,
            unacked,
            is_stream: matches!(self.transport, Transport::EventStream),
            issued_at: peer.bearer.issued_at,
        };
        turn.home(peer.key, ToHome::Open(open));
        self.send_inline(turn);
    }

    pub(super) fn send_inline(&self, turn: &mut Turn<'_>) {
        if let Some(peer) = self.peer.as_ref().filter(|_| self.is_inline) {
            turn.home(peer.key, ToHome::Inline { session: self.id });
        }
    }

    /// Resubscribes and resends after the homes of the `affected` keys changed leader or their link broke. Earlier
    /// messages to them may be lost.
    pub fn reset(&mut self, turn: &mut Turn<'_>, affected: &dyn Fn(PlacementKey) -> bool) {
        if self.peer.as_ref().is_some_and(|peer| affected(peer.key)) {
            if matches!(self.phase, Phase::Open(_)) {
                count(&turn.counters().reopened, 1);
            }
            self.open_paced(turn);
        }
        self.rewatch(turn, affected);
        self.pending.forget_sent(affected);
        self.dispatch(turn);
    }

    pub(crate) fn id(&self) -> SessionId {
        self.id
    }

    /// The time from which the session is quiet, unless its client sends something. Only a WebSocket can be quiet,
    /// because the requests of other transports do not go through their session.
    pub fn quiet_from_ms(&self) -> Option<u64> {
        let can_wait = matches!((&self.transport, &self.phase), (Transport::WebSocket, Phase::Open(_)));
        (can_wait && self.pending.len() == 0).then_some(self.last_received_ms + QUIET_AFTER_MS)
    }

    /// Resubscribes immediately, or after a random delay if this is one of many quiet sessions.
    fn open_paced(&mut self, turn: &mut Turn<'_>) {
        let within_ms = (read(&turn.counters().connections) / REOPENED_PER_MS).min(REOPENED_MAX_MS);
        if within_ms < SPREAD_MIN_MS || self.quiet_from_ms().is_none_or(|at| at > turn.ms()) {
            self.open(turn);
        } else if !self.is_open_deferred() {
            (self.is_deferred, self.awaits_opened) = (true, false);
            self.open_at_ms = Some(turn.ms() + turn.random() % within_ms);
        }
    }

    pub(super) fn is_open_deferred(&self) -> bool {
        self.is_deferred && !self.awaits_opened
    }

    /// Schedules a retry because the home has no subscription for this session. An open session retries too: if the
    /// message came from an earlier home, one more `Open` is harmless, whereas ignoring it could leave the session
    /// silent indefinitely.
    pub(super) fn retry_open(&mut self, turn: &mut Turn<'_>) {
        if matches!(self.phase, Phase::Opening(_) | Phase::Open(_)) && !self.is_open_deferred() {
            self.open_at_ms = Some(turn.ms() + HOME_RETRY_MS);
        }
    }

    /// As [`Self::retry_open`], but only if the reporting cell is still the session's home. A source releases a range
    /// shortly after its sessions have subscribed at the new owner, and they would otherwise all subscribe again.
    pub fn subscription_dropped(&mut self, turn: &mut Turn<'_>, is_affected: &dyn Fn(PlacementKey) -> bool) {
        if self.peer.as_ref().is_some_and(|peer| is_affected(peer.key)) {
            self.retry_open(turn);
        }
    }

    pub(super) fn opened(&mut self, turn: &mut Turn<'_>, opened: Opened) {
        if !self.awaits_opened || opened.attempt != self.attempt {
            return;
        }
        self.awaits_opened = false;
        self.open_at_ms = None;
        match &mut self.phase {
            Phase::Opening(_) => self.welcome(turn, opened),
            Phase::Open(at) if opened.fresh.is_some() || opened.ep != at.ep => {
                // The client's history cannot be continued, so it must start from a snapshot.
                self.close(turn, CloseCode::CursorTrimmed);
            }
            Phase::Open(at) => {
                let is_stream = matches!(self.transport, Transport::EventStream);
                if let Some(window) = at.unacked.as_mut().filter(|window| is_stream && window.is_full()) {
                    window.stuck_at_ms.get_or_insert(turn.ms() + HEARTBEAT_MS);
                }
                self.report_acked(turn);
                if std::mem::take(&mut self.is_deferred) {
                    self.dispatch(turn);
                }
            }
            Phase::Hello { .. } | Phase::CommandsOnly | Phase::Closed => {}
        }
    }

    fn welcome(&mut self, turn: &mut Turn<'_>, opened: Opened) {
        // A resuming poll needs nothing from `welcome`, and signing a token takes time.
        let is_resumed_poll = matches!(self.transport, Transport::Http(_)) && opened.fresh.is_none();
        let welcome_frame = if is_resumed_poll { None } else { self.welcome_frame(turn, &opened) };
        if welcome_frame.is_none() && !is_resumed_poll {
            return self.unavailable(turn);
        }
        let (sent, fresh) = match opened.fresh {
            Some((_, snapshot)) => (snapshot.at, Some(snapshot)),
            None => (self.resumed_at(), None),
        };
        if let Some(peer) = self.peer.as_ref().filter(|_| !matches!(self.transport, Transport::WebSocket)) {
            turn.environment.admitted.insert(peer, self.id);
        }
        let Opened { ep, head, .. } = opened;
        let at = Subscription { ep, sent, acked: sent, unacked: None, reported: sent, head, is_live: false };
        let held = match std::mem::replace(&mut self.phase, Phase::Open(at)) {
            Phase::Opening(opening) => opening.held,
            _ => Vec::new(),
        };
        // Nothing was read meanwhile, so the client's silence does not count.
        self.last_received_ms = turn.ms();
        count(if fresh.is_some() { &turn.counters().fresh } else { &turn.counters().resumed }, 1);
        if let Some(welcome) = welcome_frame {
            self.send_frame(turn, ServerFrame::Welcome(welcome));
        }
        if let Some(snapshot) = fresh {
            self.send_frame(turn, ServerFrame::Snapshot(snapshot));
        }
        self.announce_live(turn);
        self.lines(turn, held);
        self.execute_held(turn);
    }

    /// Builds the `welcome`. Returns `None` while there is no key to sign its token with.
    fn welcome_frame(&self, turn: &Turn<'_>, opened: &Opened) -> Option<Welcome> {
        let (Some(peer), Phase::Opening(opening)) = (&self.peer, &self.phase) else { return None };
        let verifier = &turn.environment.verifier;
        Some(Welcome {
            user: peer.user().clone(),
            session: format!("{:016x}{:016x}", turn.random(), turn.random()),
            resume_token: verifier.renew(&opening.token, &peer.bearer, &peer.device, opened.ep)?,
            ep: opened.ep.to_string(),
            head: opened.head,
            fresh: opened.fresh.as_ref().map(|(why, _)| *why),
            heartbeat_ms: HEARTBEAT_MS,
            limits: LIMITS,
            now: turn.now.wall,
            vapid: turn.environment.vapid.clone(),
            vapids: turn.environment.vapids.clone(),
            features: Some(turn.environment.features()),
        })
    }

    /// The position from which a resumed session continues.
    fn resumed_at(&self) -> Useq {
        match &self.phase {
            Phase::Opening(opening) => match opening.from {
                OpenFrom::Cursor(cursor) if is_planted(Planted::ResumeRepeatsOne) => {
                    Useq::new(cursor.useq.get().saturating_sub(1))
                }
                OpenFrom::Cursor(cursor) => cursor.useq,
                OpenFrom::Sent { sent, .. } => sent,
                OpenFrom::Nothing | OpenFrom::ForeignCursor => Useq::ZERO,
            },
            _ => Useq::ZERO,
        }
    }

    /// Forwards events to the client. A home, old or new, may repeat events but never omit one.
    pub(super) fn events(&mut self, turn: &mut Turn<'_>, events: Vec<Event>) {
        for mut event in events {
            let Phase::Open(at) = &mut self.phase else { return };
            if event.useq <= at.sent {
                // A new home ignores acks of events that it has not sent, and the client may have received this one
                // from the old home.
                at.reported = at.reported.min(Useq::new(event.useq.get().saturating_sub(1)));
                continue;
            }
            let next = event.useq.get() - at.sent.get();
            if event.covers < next {
                // Events were lost in transit, so the session subscribes again from `sent`.
                if !self.awaits_opened {
                    self.open_at_ms.get_or_insert(turn.ms() + HOME_RETRY_MS);
                }
                return;
            }
            // The event may cover numbers before `sent`. The numbers in between are void either way.
            event.covers = next;
            let (useq, before) = (event.useq, self.backlog(turn));
            self.send_frame(turn, ServerFrame::Event(event));
            let len = self.backlog(turn) - before;
            if let Phase::Open(at) = &mut self.phase {
                at.record_sent(useq, len);
            }
        }
        self.report_acked(turn);
        self.announce_live(turn);
    }

    fn announce_live(&mut self, turn: &mut Turn<'_>) {
        let Phase::Open(at) = &mut self.phase else { return };
        if !at.is_live && at.sent >= at.head {
            at.is_live = true;
            let head = at.sent;
            self.send_frame(turn, ServerFrame::Live { head });
            // Adds jitter, or clients that reconnect together would get and answer every heartbeat together.
            self.last_sent_ms = self.last_sent_ms.saturating_sub(turn.random() % (HEARTBEAT_MS / 2));
        }
    }

    /// Handles an ack. Returns false if it covers events that were not sent on this connection.
    pub(super) fn acknowledge(&mut self, turn: &mut Turn<'_>, upto: Useq) -> bool {
        if matches!(self.phase, Phase::CommandsOnly) {
            self.send_for_device(turn, CommandKind::Acknowledge, |device| HomeCommand::Acknowledge { device, upto });
            return true;
        }
        let Phase::Open(at) = &mut self.phase else { return false };
        if upto > at.sent {
            return false;
        }
        at.take_ack(upto);
        self.report_acked(turn);
        true
    }

    /// Handles an ack that a home received in another request of this device. That may have been the previous home, so
    /// the ack is still reported to the current one.
    pub(super) fn acknowledged(&mut self, turn: &mut Turn<'_>, upto: Useq) {
        if self.backlog(turn) > UNREAD_MAX {
            return self.close(turn, CloseCode::Overload);
        }
        if let Phase::Open(at) = &mut self.phase {
            at.take_ack(upto.min(at.sent));
        }
        self.report_acked(turn);
    }

    fn report_acked(&mut self, turn: &mut Turn<'_>) {
        let (Phase::Open(at), Some(peer)) = (&mut self.phase, &self.peer) else { return };
        if at.acked > at.reported && !self.awaits_opened {
            at.reported = at.acked;
            turn.home(peer.key, ToHome::Acknowledge { session: self.id, upto: at.acked });
        }
    }

    /// The final ack of a client that disconnects before its new home has the subscription. It is sent once, as a
    /// separate command. While the cell has no leader it is lost, until the device reconnects.
    pub(super) fn last_ack(&self) -> Option<(PlacementKey, ToHome)> {
        let (Phase::Open(at), Some(peer)) = (&self.phase, &self.peer) else { return None };
        self.open_at_ms?;
        let command = HomeCommand::Acknowledge { device: peer.device.clone(), upto: at.acked };
        // No command has this ID, so the response is ignored.
        let request = RequestId(0);
        let trace = TraceId(peer.hello_nonce, request);
        Some((
            peer.key,
            ToHome::Command { session: self.id, trace, request, user: peer.user().clone(), command, issued_at: None },
        ))
    }

    /// Closes the session because the user has too many connections.
    pub(super) fn too_many_connections(&mut self, turn: &mut Turn<'_>) {
        self.error(
            turn,
            None,
            ErrorCode::SlowDown,
            "this user has reached the connection limit; close another connection",
        );
        self.close(turn, CloseCode::Overload);
    }

    /// Closes the session because it cannot be opened now.
    pub(super) fn unavailable(&mut self, turn: &mut Turn<'_>) {
        self.error(turn, None, ErrorCode::Unavailable, "failed to open the session; retry later");
        self.close(turn, CloseCode::Overload);
    }
}

/// The limits that `welcome` announces.
const LIMITS: Limits = Limits {
    frame: FRAME_LEN_MAX as u64,
    body: BODY_LEN_MAX as u64,
    inflight: INFLIGHT_MAX as u64,
    window: WINDOW_EVENTS_MAX,
};
