//! A client's session as a state machine: connecting, opening, replaying, live, waiting.
//!
//! The session performs no I/O. A driver feeds it [`Input`]s with the current time, performs its [`Output`]s in order,
//! passes its events to the application, and calls it again at [`Session::deadline`]. All randomness comes from the
//! generator that the driver supplies.
//!
//! **Invariants:** a send is stored before it is transmitted, and leaves the store only when it has completed or failed
//! permanently. Events are emitted in mailbox order, once each, and never across a gap. Only events that the
//! application has taken are acked. The messages of large groups, which the mailbox only announces, are pulled and then
//! emitted in the order of their conversation.

mod addresses;
mod attached;
mod backoff;
mod changes;
mod close_action;
mod connection;
mod copies;
mod feed;
mod group_positions;
mod incoming;
mod io;
mod link;
mod outgoing;
mod position;
mod pulls;
mod queries;
mod recovery;
mod sends;
#[cfg(test)]
mod tests;
mod tokens;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_types::{ConversationId, MessageId, UserId};
use rand::rngs::StdRng;

pub use self::attached::with_files;
pub use self::backoff::{BACKOFF_FIRST, BACKOFF_MAX};
pub use self::copies::{COPIES_BYTES_MAX, COPIES_LEN_MAX};
pub use self::io::{Config, Input, Now, Output, RequestId, Sent};
pub use self::link::{ACK_BATCH_LEN, ACK_DELAY_MAX, SENDS_IN_FLIGHT_MAX};
pub use self::queries::{QUERIES_MAX, QUERY_TIME_MAX, WRITES_MAX};
pub use self::recovery::{LOST, is_probe};
pub use self::sends::{OUTBOX_LEN_MAX, RESEND_AGE_MAX};

use self::addresses::Addresses;
use self::backoff::Backoff;
use self::copies::Copies;
use self::feed::Feed;
use self::group_positions::GroupPositions;
use self::io::Turn;
use self::link::Link;
use self::position::Position;
use self::pulls::Pulls;
use self::queries::{Queries, Query};
use self::recovery::Checks;
use self::sends::Sends;
use self::tokens::Tokens;
use crate::error::{Error, StopReason};
use crate::mid::new_mid;
use crate::store::{Content, Record, Saved, SavedSend, SavedWrite};
use crate::update::Update;

/// One device's session, across all its connections.
#[derive(Debug)]
pub struct Session {
    config: Config,
    rng: StdRng,
    /// Known from the store or the first welcome.
    user: Option<UserId>,
    state: State,
    addresses: Addresses,
    backoff: Backoff,
    tokens: Tokens,
    position: Position,
    feed: Feed,
    sends: Sends,
    copies: Copies,
    checks: Checks,
    queries: Queries,
    turns: Turn,
    pulls: Pulls,
    group_positions: GroupPositions,
    /// The conversations with a typing notification to send.
    typing: BTreeSet<ConversationId>,
    signals: Vec<(ConversationId, cell_types::Body)>,
    records: Vec<Record>,
    outputs: Vec<Output>,
    /// When outputs were last taken. Deadlines after this time are still pending.
    flushed_at: Duration,
    /// From the latest welcome.
    features: Vec<String>,
}

#[derive(Debug)]
enum State {
    /// Waiting for the next attempt.
    Waiting {
        until: Duration,
    },
    /// Waiting for the token provider.
    FetchingToken {
        until: Duration,
    },
    Connecting {
        until: Duration,
    },
    /// Opening, replaying or live: see [`link::Phase`].
    Open(Box<Link>),
    Stopped(StopReason),
}

impl Session {
    /// Creates a session that continues from a store's saved state. It connects at the first [`Input::Tick`].
    pub fn start(config: Config, saved: Saved, mut rng: StdRng) -> Self {
        let Saved { user, cursor, groups, owed, left_out_since, sends, writes } = saved;
        let groups = if config.keep_cursor { groups } else { BTreeMap::new() };
        let cursor = cursor.filter(|_| config.keep_cursor);
        let (mut commands, mut notes) = (Vec::new(), Vec::new());
        for (sends_before, SavedWrite { id, content }) in writes {
            match content {
                Content::Command(command) => commands.push((sends_before, id, *command)),
                Content::Note(note) => notes.push(note),
            }
        }
        let copies = Copies::new(&notes, cursor.as_ref().map(|cursor| cursor.ep.clone()));
        // Sends take every `stride`-th turn, which leaves room for the writes between them.
        let (stride, mut queries) = (commands.len() as u64 + 1, Queries::default());
        for (index, (sends_before, id, command)) in (0..).zip(commands) {
            queries.push(sends_before as u64 * stride + index, Query::new(command, None, Some(id)));
        }
        let mut session = Self {
            addresses: Addresses::new(config.urls.clone(), &mut rng),
            rng,
            state: State::Waiting { until: Duration::ZERO },
            backoff: Backoff::default(),
            tokens: Tokens::default(),
            position: Position::new(cursor),
            feed: Feed::default(),
            turns: (sends.len() as u64 + 1) * stride,
            sends: Sends::new((1..).map(|number| number * stride - 1).zip(sends)),
            copies,
            checks: Checks::default(),
            queries,
            pulls: Pulls::new(groups, owed, left_out_since),
            group_positions: GroupPositions::default(),
            typing: BTreeSet::new(),
            signals: Vec::new(),
            records: Vec::new(),
            outputs: Vec::new(),
            flushed_at: Duration::ZERO,
            features: Vec::new(),
            user,
            config,
        };
        // Another user's outbox must not be used at all.
        if let (Some(expected), Some(got)) = (session.config.user.clone(), session.user.clone())
            && expected != got
        {
            session.stop(StopReason::WrongUser { expected, got });
        } else {
            let lost = session.copies.returned();
            session.return_lost(lost);
        }
        session
    }

    /// Processes one input. If several are processed before the outputs are taken, they share one write to the store.
    pub fn handle(&mut self, now: Now, input: Input) {
        self.copies.set_time(now.unix);
        match input {
            Input::Tick => self.tick(now),
            Input::Token(token) => self.token(now, token),
            Input::Connected => self.connected(now),
            Input::Text(text) => self.text(now, &text),
            Input::Closed { code, why } => self.closed(now, code, why),
            Input::Taken { count } => self.taken(count),
            Input::Unheard => {
                self.feed.drop_stream();
                self.pulls.clear();
                self.group_positions.drop_stream();
                self.advance_cursor();
            }
            Input::Send { request, to, body, re } => {
                let send = SavedSend { mid: self.new_mid(now), to, body, re, tried: None };
                self.send(request, send);
            }
            Input::Query { request, command } => {
                if let Some(error) = self.stopped() {
                    self.outputs.push(Output::Answer { request, result: Err(error) });
                } else if self.queries.is_full() {
                    self.outputs.push(Output::Answer { request, result: Err(Error::Busy) });
                } else {
                    let turn = self.next_turn();
                    self.queries.push(turn, Query::new(command, Some((request, now.elapsed + QUERY_TIME_MAX)), None));
                }
            }
            Input::Write { request, command } => self.queue_write(now, request, command),
            Input::Signal { conversation, data } => self.signals.push((conversation, data)),
            Input::Typing { conversation } => drop(self.typing.insert(conversation)),
            Input::StoreFailed { message } => self.stop(StopReason::Store { message }),
            Input::Close => self.close(now),
        }
    }

    /// Returns the outputs that the driver must perform now, in order.
    pub fn take_outputs(&mut self, now: Now) -> Vec<Output> {
        self.flushed_at = now.elapsed;
        let frames = self.flush(now);
        let mut outputs = Vec::new();
        // The copies come first: before the end of their sends, and before the cursor that passes their deletions.
        let (mut records, must_sync) = self.copies.take_records();
        records.append(&mut self.records);
        if !records.is_empty() {
            let synced = must_sync || records.iter().any(Record::must_be_synced);
            outputs.push(Output::Persist { records, synced });
        }
        outputs.extend(frames.into_iter().map(Output::Transmit));
        outputs.append(&mut self.outputs);
        outputs
    }

    /// The next event for the application. It counts as taken only after [`Input::Taken`].
    pub fn next_update(&mut self) -> Option<Update> {
        self.feed.next()
    }

    /// Whether [`Self::next_update`] would return an event.
    pub fn has_event(&self) -> bool {
        !self.feed.is_empty()
    }

    /// The features that the server announced on the latest connection. Empty before the first.
    pub fn features(&self) -> &[String] {
        &self.features
    }

    /// The number of large groups with announced messages that have not been pulled yet. A refused pull is retried
    /// within 30 s.
    pub fn groups_behind(&self) -> usize {
        self.pulls.lagging()
    }

    /// False while the application is so far behind that the driver should stop reading from the connection.
    pub fn wants_text(&self) -> bool {
        !self.feed.is_full()
    }

    /// The latest time for the next [`Input::Tick`], as of the last [`Self::take_outputs`]. It may already have passed.
    pub fn deadline(&self) -> Option<Duration> {
        let link = match &self.state {
            State::Stopped(_) => return None,
            State::Waiting { until } | State::FetchingToken { until } | State::Connecting { until } => Some(*until),
            State::Open(link) => {
                let keepalive = link.is_welcomed().then(|| link.keepalive_at());
                [Some(link.dead_at()), keepalive, link.reconnect_at, link.ack_due, link.ping_at()]
                    .into_iter()
                    .flatten()
                    .min()
            }
        };
        let (pulls, checks) = (self.pulls.deadline(self.flushed_at), self.checks.deadline(self.flushed_at));
        [link, self.queries.deadline(self.flushed_at), self.sends.deadline(self.flushed_at), pulls, checks]
            .into_iter()
            .flatten()
            .min()
    }

    /// Creates an ID for a change that may have to be retried.
    pub fn new_mid(&mut self, now: Now) -> MessageId {
        new_mid(now.unix, &mut self.rng)
    }

    /// Whether the session has stopped permanently.
    pub fn is_stopped(&self) -> bool {
        matches!(self.state, State::Stopped(_))
    }

    fn stopped(&self) -> Option<Error> {
        match &self.state {
            State::Stopped(why) => Some(Error::Stopped(why.clone())),
            _ => None,
        }
    }

    fn send(&mut self, request: RequestId, send: SavedSend) {
        let refused = match self.stopped() {
            Some(error) => Some(error),
            None if self.sends.len() + self.feed.outcomes() >= OUTBOX_LEN_MAX => Some(Error::OutboxFull),
            None => None,
        };
        match refused {
            Some(error) => self.outputs.push(Output::Sent { request, result: Err(error) }),
            None => {
                let turn = self.next_turn();
                self.sends.push(turn, send, request);
            }
        }
    }

    fn next_turn(&mut self) -> Turn {
        self.turns += 1;
        self.turns
    }

    fn taken(&mut self, count: u64) {
        self.feed.take(count);
        self.advance_cursor();
    }

    /// Advances the cursor to the last event that the application has taken.
    fn advance_cursor(&mut self) {
        self.pulls.taken(self.feed.pulled_taken());
        self.group_positions.taken(self.feed.taken(), self.feed.pulled_taken());
        match self.feed.taken() {
            Some(offset) if self.feed.is_stream_dropped() => self.position.skip(offset),
            Some(offset) => self.position.take(self.pulls.limit(offset)),
            None => {}
        }
    }
}
