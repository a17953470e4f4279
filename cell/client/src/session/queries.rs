//! Commands other than sends. They are retried on the next connection. A query ends when it times out, while a write stays in the
//! outbox until the server has accepted or refused it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_protocol::{Command, ErrorFrame};
use cell_types::{ConversationId, MessageId, UserId};
use rand::Rng;

use super::backoff::Backoff;
use super::io::{RequestId, Turn};

/// The maximum number of pending queries. Further ones are refused immediately.
pub const QUERIES_MAX: usize = 64;

/// The maximum number of writes in the outbox, besides its sends.
pub const WRITES_MAX: usize = 1_000;

/// How long a caller waits, including reconnections. It is longer than a leader election, but short enough for a waiting user.
pub const QUERY_TIME_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct Queries(BTreeMap<Turn, Query>);

#[derive(Debug)]
pub(super) struct Query {
    pub(super) command: Command,
    /// The caller that still waits, and its deadline.
    pub(super) caller: Option<(RequestId, Duration)>,
    /// The ID of a write in the outbox.
    pub(super) write: Option<MessageId>,
    is_in_flight: bool,
    /// The end of the backoff after a temporary refusal.
    due: Duration,
    backoff: Backoff,
}

impl Query {
    pub(super) fn new(command: Command, caller: Option<(RequestId, Duration)>, write: Option<MessageId>) -> Self {
        Self { command, caller, write, is_in_flight: false, due: Duration::ZERO, backoff: Backoff::default() }
    }
}

impl Queries {
    pub(super) fn push(&mut self, turn: Turn, query: Query) {
        self.0.insert(turn, query);
    }

    pub(super) fn writes(&self) -> usize {
        self.0.values().filter(|query| query.write.is_some()).count()
    }

    pub(super) fn is_full(&self) -> bool {
        self.0.len() - self.writes() >= QUERIES_MAX
    }

    pub(super) fn unanswered(&self) -> impl Iterator<Item = (Turn, &Command)> {
        self.0.iter().map(|(turn, query)| (*turn, &query.command))
    }

    /// The oldest command that is not in flight and need not wait. The writes of a conversation are sent one at a time, so that no
    /// retry overtakes a later one.
    pub(super) fn next(&self, user: &UserId, now: Duration, waits: impl Fn(Turn, &Command) -> bool) -> Option<Turn> {
        let mut busy = BTreeSet::new();
        let is_ready = |(turn, query): &(&Turn, &Query)| {
            let lane = query.write.map(|_| lane(&query.command, user));
            let is_behind = lane.is_some_and(|lane| busy.contains(&lane));
            // A leave waits for later sends, so nothing may wait for it.
            busy.extend(lane.filter(|_| !matches!(query.command, Command::Leave { .. })));
            !is_behind && !query.is_in_flight && query.due <= now && !waits(**turn, &query.command)
        };
        self.0.iter().find(is_ready).map(|(turn, _)| *turn)
    }

    /// Marks a command as in flight, and returns it.
    pub(super) fn dispatch(&mut self, turn: Turn) -> Option<Command> {
        let query = self.0.get_mut(&turn)?;
        query.is_in_flight = true;
        Some(query.command.clone())
    }

    /// `None` if it is not pending any more.
    pub(super) fn complete(&mut self, turn: Turn) -> Option<Query> {
        self.0.remove(&turn)
    }

    /// Schedules the retry of a write. False for a query, and if a retry would fail too. A missing feature has no `retry_ms`.
    pub(super) fn retry(&mut self, turn: Turn, error: &ErrorFrame, now: Duration, rng: &mut impl Rng) -> bool {
        let write = self.0.get_mut(&turn).filter(|query| query.write.is_some() && error.code.is_temporary());
        let Some((write, retry_ms)) = write.zip(error.retry_ms) else { return false };
        write.due = now.saturating_add(write.backoff.next(rng).max(Duration::from_millis(retry_ms)));
        write.is_in_flight = false;
        true
    }

    pub(super) fn connection_lost(&mut self) {
        self.0.values_mut().for_each(|query| (query.is_in_flight, query.due) = (false, Duration::ZERO));
    }

    /// Returns the callers that have timed out, each with the turn of its query if that is removed too.
    pub(super) fn expire(&mut self, now: Duration) -> Vec<(RequestId, Option<Turn>)> {
        let mut expired = Vec::new();
        self.0.retain(|turn, query| {
            let caller = query.caller.take_if(|(_, until)| *until <= now);
            expired.extend(caller.map(|(request, _)| (request, query.write.is_none().then_some(*turn))));
            query.caller.is_some() || query.write.is_some()
        });
        expired
    }

    /// Returns all callers, when the session stops.
    pub(super) fn drain(&mut self) -> Vec<RequestId> {
        std::mem::take(&mut self.0).into_values().filter_map(|query| Some(query.caller?.0)).collect()
    }

    /// The next timeout, or end of a backoff after `waited_at`.
    pub(super) fn deadline(&self, waited_at: Duration) -> Option<Duration> {
        let timeouts = self.0.values().filter_map(|query| Some(query.caller?.1));
        timeouts.chain(self.0.values().map(|query| query.due).filter(|due| *due > waited_at)).min()
    }
}

/// The conversation that a write changes. `None` if it is about the user.
pub(super) fn lane(command: &Command, user: &UserId) -> Option<ConversationId> {
    command.conversation().or_else(|| command.decided_by(user).ok().flatten())
}
