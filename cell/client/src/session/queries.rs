//! Commands other than sends. They are retried on the next connection until they complete or time out.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cell_protocol::Command;

use super::io::RequestId;

/// The maximum number of pending queries. Further ones are refused immediately.
pub const QUERIES_MAX: usize = 64;

/// The time limit of a query, including reconnections. It is longer than a leader election, but short enough for a
/// waiting user.
pub const QUERY_TIME_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct Queries {
    waiting: VecDeque<(RequestId, Query)>,
    in_flight: BTreeMap<RequestId, Query>,
}

#[derive(Debug, Clone)]
struct Query {
    command: Command,
    until: Duration,
}

impl Queries {
    /// Queues a query. Returns false if there are too many.
    #[must_use]
    pub(super) fn push(&mut self, request: RequestId, command: Command, now: Duration) -> bool {
        if self.waiting.len() + self.in_flight.len() >= QUERIES_MAX {
            return false;
        }
        self.waiting.push_back((request, Query { command, until: now + QUERY_TIME_MAX }));
        true
    }

    pub(super) fn unanswered(&self) -> impl Iterator<Item = (RequestId, &Command)> {
        let waiting = self.waiting.iter().map(|(request, query)| (request, query));
        self.in_flight.iter().chain(waiting).map(|(request, query)| (*request, &query.command))
    }

    /// The index of the oldest query that is not in flight and need not wait.
    pub(super) fn next(&self, waits: impl Fn(RequestId, &Command) -> bool) -> Option<usize> {
        self.waiting.iter().position(|(request, query)| !waits(*request, &query.command))
    }

    /// Marks a query as in flight, and returns its command.
    pub(super) fn dispatch(&mut self, index: usize) -> Option<(RequestId, Command)> {
        let (request, query) = self.waiting.remove(index)?;
        let command = query.command.clone();
        self.in_flight.insert(request, query);
        Some((request, command))
    }

    /// Completes a query. Returns false if it is not pending any more.
    #[must_use]
    pub(super) fn complete(&mut self, request: RequestId) -> bool {
        self.in_flight.remove(&request).is_some()
    }

    pub(super) fn connection_lost(&mut self) {
        for (request, query) in std::mem::take(&mut self.in_flight).into_iter().rev() {
            self.waiting.push_front((request, query));
        }
    }

    /// Removes the queries that have timed out.
    pub(super) fn expire(&mut self, now: Duration) -> Vec<RequestId> {
        let mut expired: Vec<_> =
            self.in_flight.extract_if(.., |_, query| query.until <= now).map(|(id, _)| id).collect();
        let waiting = self.waiting.iter().filter(|(_, query)| query.until <= now);
        expired.extend(waiting.map(|(request, _)| *request));
        self.waiting.retain(|(_, query)| query.until > now);
        expired
    }

    /// Removes all queries, when the session stops.
    pub(super) fn drain(&mut self) -> Vec<RequestId> {
        self.connection_lost();
        std::mem::take(&mut self.waiting).into_iter().map(|(request, _)| request).collect()
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        let waiting = self.waiting.iter().map(|(_, query)| query.until);
        self.in_flight.values().map(|query| query.until).chain(waiting).min()
    }
}
