//! The connection lifecycle: attempts, tokens, disconnects and close codes.

use std::time::Duration;

use cell_protocol::{ClientFrame, ClientMessage, Hello, limits};

use super::close_action::CloseAction;
use super::feed::MailboxOffset;
use super::io::{Now, Output};
use super::link::{Link, Phase};
use super::tokens::Freshness;
use super::{Session, State};
use crate::error::{Error, SendFailure, StopReason};
use crate::update::Update;

/// The time limit for establishing a WebSocket. After it, another server may be faster.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

/// The time limit for the token provider.
const TOKEN_TIME_MAX: Duration = Duration::from_secs(30);

/// The minimum delay when a server asks the client to retry later (41xx).
const LATER_WAIT_MIN: Duration = Duration::from_secs(1);

/// How long to wait before reconnecting.
enum Wait {
    /// The server has scheduled the reconnection of each of its clients.
    Planned,
    Backoff,
    Later,
}

impl Session {
    pub(super) fn tick(&mut self, now: Now) {
        for (request, removed) in self.queries.expire(now.elapsed) {
            if let (State::Open(link), Some(turn)) = (&mut self.state, removed) {
                link.forget_query(turn);
            }
            self.outputs.push(Output::Answer { request, result: Err(Error::TimedOut) });
        }
        let is_reading = self.wants_text();
        match &mut self.state {
            State::Waiting { until } if *until <= now.elapsed => self.attempt(now),
            State::FetchingToken { until } if *until <= now.elapsed => {
                self.schedule_reconnect(now, Wait::Backoff, "the token provider timed out");
            }
            State::Connecting { until } if *until <= now.elapsed => {
                self.disconnect(now, "the connection attempt timed out")
            }
            State::Open(link) => {
                if !is_reading {
                    // While the client does not read, silence is no evidence of a dead server.
                    link.record_received(now.elapsed);
                }
                if link.reconnect_at.is_some_and(|at| at <= now.elapsed) {
                    self.outputs.push(Output::Disconnect);
                    self.schedule_reconnect(now, Wait::Planned, "the server asked the client to reconnect");
                } else if link.dead_at() <= now.elapsed {
                    self.disconnect(now, "the server stopped responding");
                }
            }
            _ => {}
        }
    }

    /// Starts connecting, or first fetches a token if there is none.
    fn attempt(&mut self, now: Now) {
        self.expire_old_sends(now);
        if self.tokens.is_empty() {
            self.state = State::FetchingToken { until: now.elapsed + TOKEN_TIME_MAX };
            self.outputs.push(Output::FetchToken);
        } else {
            self.state = State::Connecting { until: now.elapsed + CONNECT_TIME_MAX };
            self.outputs.push(Output::Connect { url: self.addresses.next() });
        }
    }

    pub(super) fn token(&mut self, now: Now, token: Result<String, String>) {
        if !matches!(self.state, State::FetchingToken { .. }) {
            return;
        }
        match token {
            Ok(jwt) => {
                self.tokens.set_jwt(jwt, now.unix);
                self.attempt(now);
            }
            Err(why) => self.schedule_reconnect(now, Wait::Backoff, &format!("the token provider failed: {why}")),
        }
    }

    pub(super) fn connected(&mut self, now: Now) {
        if !matches!(self.state, State::Connecting { .. }) {
            return;
        }
        // An attempt starts only with a token.
        let (token, freshness) = self.tokens.present(now.unix).unwrap_or((String::new(), Freshness::Cached));
        let resume = self.position.resume().cloned();
        let hello =
            Hello { version: limits::VERSION, device: self.config.device.clone(), token, resume: resume.clone() };
        self.state = State::Open(Box::new(Link::new(now.elapsed, freshness, resume)));
        let text = Self::write(&ClientFrame { ack: None, message: ClientMessage::Hello(hello) });
        self.outputs.push(Output::Transmit(text));
    }

    /// Handles a connection that was closed by the other end or could not be established.
    pub(super) fn closed(&mut self, now: Now, code: Option<u16>, why: String) {
        let (refused, is_planned) = match &self.state {
            State::Connecting { .. } => (None, false),
            // If a server sends `goaway` before `live`, the client must back off instead of reconnecting in a tight
            // loop.
            State::Open(link) => (
                link.token_refused.clone().zip(Some(link.token)),
                link.reconnect_at.is_some() && link.phase == Phase::Live,
            ),
            State::Waiting { .. } | State::FetchingToken { .. } | State::Stopped(_) => return,
        };
        if refused.is_some() {
            self.tokens.clear();
        }
        let why = code.map_or(why, |code| format!("closed with {code}"));
        match CloseAction::of(code) {
            CloseAction::Resume if is_planned => self.schedule_reconnect(now, Wait::Planned, &why),
            CloseAction::Resume => self.schedule_reconnect(now, Wait::Backoff, &why),
            CloseAction::Later => self.schedule_reconnect(now, Wait::Later, &why),
            CloseAction::Refresh => match refused {
                Some((reason, Freshness::Fresh)) if self.config.has_one_token => self.stop(reason),
                _ => {
                    self.tokens.clear();
                    self.schedule_reconnect(now, Wait::Backoff, &why);
                }
            },
            CloseAction::Resync => {
                self.position.drop_cursor();
                self.schedule_reconnect(now, Wait::Backoff, &why);
            }
            CloseAction::Replaced => self.stop(StopReason::Replaced),
            CloseAction::Terminal => match (refused, code) {
                // The provider may have a newer token.
                (Some((_, Freshness::Cached)), _) => self.schedule_reconnect(now, Wait::Backoff, &why),
                (Some((reason, Freshness::Fresh)), _) => self.stop(reason),
                (None, code) => self.stop(StopReason::Refused { code: code.unwrap_or_default() }),
            },
        }
    }

    /// Closes a faulty connection and reconnects after a backoff.
    pub(super) fn disconnect(&mut self, now: Now, why: &str) {
        self.outputs.push(Output::Disconnect);
        self.schedule_reconnect(now, Wait::Backoff, why);
    }

    fn schedule_reconnect(&mut self, now: Now, wait: Wait, why: &str) {
        let was_live = matches!(&self.state, State::Open(link) if link.phase == Phase::Live);
        let is_unreachable = matches!(self.state, State::Connecting { .. });
        let after = match wait {
            Wait::Backoff if is_unreachable && !self.addresses.ends_backoff_step() => self.backoff.peek(&mut self.rng),
            Wait::Planned if was_live => Duration::ZERO,
            Wait::Planned | Wait::Backoff => self.backoff.next(&mut self.rng),
            Wait::Later => LATER_WAIT_MIN + self.backoff.next(&mut self.rng),
        };
        self.sends.connection_lost();
        self.queries.connection_lost();
        self.pulls.connection_lost();
        self.checks.connection_lost();
        self.state = State::Waiting { until: now.elapsed + after };
        self.feed.push_status(Update::Reconnecting { after, why: why.to_owned() });
    }

    /// Stops the session. Sends stay in the store.
    pub(super) fn stop(&mut self, why: StopReason) {
        match &self.state {
            State::Stopped(_) => return,
            State::Connecting { .. } | State::Open(_) => self.outputs.push(Output::Disconnect),
            State::Waiting { .. } | State::FetchingToken { .. } => {}
        }
        if !matches!(why, StopReason::Store { .. }) {
            // A caller that has just sent learns first that the message is in the outbox, and then that the client has
            // stopped.
            self.save_sends();
        }
        let stopped = || Error::Stopped(why.clone());
        for request in self.queries.drain() {
            self.outputs.push(Output::Answer { request, result: Err(stopped()) });
        }
        for request in self.sends.drain_requests() {
            self.outputs.push(Output::Sent { request, result: Err(stopped()) });
        }
        self.feed.push_status(match &why {
            StopReason::Replaced => Update::Replaced,
            _ => Update::Stopped { why: why.clone() },
        });
        self.state = State::Stopped(why);
    }

    /// Closes the session at the application's request, after acking the events that it has taken.
    pub(super) fn close(&mut self, now: Now) {
        let last = self.final_ack(now);
        self.outputs.extend(last.map(Output::Transmit));
        self.stop(StopReason::Closed);
    }

    /// Fails the sends that are too old to be retried.
    pub(super) fn expire_old_sends(&mut self, now: Now) {
        for entry in self.sends.expire(now.unix) {
            self.fail(entry, SendFailure::Unknown);
        }
    }

    /// Replaces all mailbox events that the application has not received yet with a snapshot.
    pub(super) fn reset(&mut self, event: Update, offset: MailboxOffset) {
        self.feed.push_reset(event, offset);
        self.advance_cursor();
    }
}
