//! Decides, without I/O, which conversations go into the next webhook request, and when a failed request is retried.
//!
//! A conversation is in at most one request at a time, which keeps its events in order. A failed request is retried in ten parts,
//! so after two failures a conversation is alone and delays no other. Failures also spend a budget, which slows all requests to a
//! receiver that is down.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use cell_core::PENDING_PAGE_LEN;
use cell_types::ConversationId;
use tokio::time::Instant;

use super::BATCH_EVENTS_MAX;

/// Concurrent requests of one subscription and cell. Retries get half, because they may all be waiting for their timeouts.
const REQUESTS_MAX: usize = 16;
const RETRY_REQUESTS_MAX: usize = REQUESTS_MAX / 2;

/// The most conversations that wait for a retry. Beyond this, those that have failed most often are dropped until the
/// scan reaches them again.
const FAILING_MAX: usize = 4_096;

const PARTS: usize = 10;
/// Every receiver accepts this much. A request has at least one event, whatever its size.
const BYTES_MIN: usize = 4 << 10;

const BACKOFF_FIRST: Duration = Duration::from_secs(1);
const BACKOFF_MAX: Duration = Duration::from_secs(60);
const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);

/// Requests that may fail at once, and the time in which the budget gains another.
const BUDGET_MAX: u32 = 32;
const BUDGET_PERIOD: Duration = Duration::from_millis(500);

pub(super) struct Schedule {
    /// Every conversation that is queued, in a request or waiting for a retry.
    held: BTreeSet<ConversationId>,
    queue: VecDeque<ConversationId>,
    retries: Vec<Retry>,
    requests: usize,
    retry_requests: usize,
    budget: u32,
    refilled: Instant,
    /// Retries and first attempts take turns, so that neither uses up the budget.
    is_turn_of_retries: bool,
}

/// The conversations of one request.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Attempt {
    pub(super) conversations: Vec<ConversationId>,
    failures: u32,
}

impl Attempt {
    /// Each failure halves a request, because a receiver need not report that it was too large.
    pub(super) fn bytes_max(&self, initial: usize) -> usize {
        initial.checked_shr(self.failures).unwrap_or(0).max(BYTES_MIN)
    }
}

struct Retry {
    attempt: Attempt,
    due: Instant,
}

pub(super) enum Outcome {
    /// The conversations in `unfinished` have more events.
    Accepted { unfinished: Vec<ConversationId> },
    /// There was nothing to post.
    Empty { unfinished: Vec<ConversationId> },
    /// `jitter` is a random number.
    Failed { retry_after: Option<Duration>, jitter: u64 },
}

impl Schedule {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            held: BTreeSet::new(),
            queue: VecDeque::new(),
            retries: Vec::new(),
            requests: 0,
            retry_requests: 0,
            budget: BUDGET_MAX,
            refilled: now,
            is_turn_of_retries: true,
        }
    }

    /// Whether the scan should supply another page.
    pub(super) fn wants_more(&self) -> bool {
        self.queue.len() < PENDING_PAGE_LEN
    }

    pub(super) fn offer(&mut self, pending: impl IntoIterator<Item = ConversationId>) {
        self.queue.extend(pending.into_iter().filter(|conversation| self.held.insert(*conversation)));
    }

    pub(super) fn is_failing(&self) -> bool {
        !self.retries.is_empty() || self.retry_requests > 0
    }

    /// When the next retry becomes due.
    pub(super) fn next_due(&self, now: Instant) -> Option<Instant> {
        self.retries.iter().map(|retry| retry.due).filter(|due| *due > now).min()
    }

    /// A request to start now. Pass it to [`Self::finish`] afterwards.
    pub(super) fn start(&mut self, now: Instant) -> Option<Attempt> {
        self.refill(now);
        if self.requests == REQUESTS_MAX || self.budget == 0 {
            return None;
        }
        let attempt = if self.is_turn_of_retries {
            self.due_retry(now).or_else(|| self.first_attempt())
        } else {
            self.first_attempt().or_else(|| self.due_retry(now))
        }?;
        self.is_turn_of_retries = attempt.failures == 0;
        self.retry_requests += usize::from(attempt.failures > 0);
        self.requests += 1;
        self.budget -= 1;
        Some(attempt)
    }

    /// Only the first `len` conversations fitted into the request. The others are next in turn.
    pub(super) fn shorten(&mut self, attempt: &mut Attempt, len: usize, now: Instant) {
        let conversations = attempt.conversations.split_off(len);
        if attempt.failures == 0 {
            conversations.into_iter().rev().for_each(|conversation| self.queue.push_front(conversation));
        } else if !conversations.is_empty() {
            self.retries.push(Retry { attempt: Attempt { conversations, failures: attempt.failures }, due: now });
        }
    }

    pub(super) fn finish(&mut self, attempt: &Attempt, outcome: Outcome, now: Instant) {
        self.requests -= 1;
        self.retry_requests -= usize::from(attempt.failures > 0);
        let (refund, unfinished) = match outcome {
            Outcome::Failed { retry_after, jitter } => return self.retry(attempt, retry_after, jitter, now),
            // Refunds more than the request cost, so that concurrency recovers when the receiver does.
            Outcome::Accepted { unfinished } => (2, unfinished),
            Outcome::Empty { unfinished } => (1, unfinished),
        };
        self.budget = BUDGET_MAX.min(self.budget + refund);
        self.release(attempt);
        // The queue must keep space for the scan, or busy conversations would starve the others.
        let free = (PENDING_PAGE_LEN / 2).saturating_sub(self.queue.len());
        self.offer(unfinished.into_iter().take(free));
    }

    fn retry(&mut self, failed: &Attempt, retry_after: Option<Duration>, jitter: u64, now: Instant) {
        let failures = failed.failures.saturating_add(1);
        let due = now + backoff(failures, jitter).max(retry_after.unwrap_or_default().min(RETRY_AFTER_MAX));
        let parts = failed.conversations.chunks(failed.conversations.len().div_ceil(PARTS).max(1));
        self.retries
            .extend(parts.map(|part| Retry { attempt: Attempt { conversations: part.to_vec(), failures }, due }));
        let mut failing: usize = self.retries.iter().map(|retry| retry.attempt.conversations.len()).sum();
        while failing > FAILING_MAX
            && let Some(worst) = (0..self.retries.len()).max_by_key(|index| self.retries[*index].attempt.failures)
        {
            let forgotten = self.retries.swap_remove(worst).attempt;
            failing -= forgotten.conversations.len();
            self.release(&forgotten);
        }
    }

    fn release(&mut self, attempt: &Attempt) {
        for conversation in &attempt.conversations {
            self.held.remove(conversation);
        }
    }

    fn first_attempt(&mut self) -> Option<Attempt> {
        let conversations: Vec<_> = self.queue.drain(..self.queue.len().min(BATCH_EVENTS_MAX)).collect();
        (!conversations.is_empty()).then_some(Attempt { conversations, failures: 0 })
    }

    /// The due retry with the fewest failures, which is the most likely to succeed.
    fn due_retry(&mut self, now: Instant) -> Option<Attempt> {
        if self.retry_requests == RETRY_REQUESTS_MAX {
            return None;
        }
        let due = self.retries.iter().enumerate().filter(|(_, retry)| retry.due <= now);
        let (index, _) = due.min_by_key(|(_, retry)| (retry.attempt.failures, retry.due))?;
        Some(self.retries.swap_remove(index).attempt)
    }

    fn refill(&mut self, now: Instant) {
        while self.budget < BUDGET_MAX && self.refilled + BUDGET_PERIOD <= now {
            self.budget += 1;
            self.refilled += BUDGET_PERIOD;
        }
        if self.budget == BUDGET_MAX {
            self.refilled = now;
        }
    }
}

/// Doubles with each failure, and varies by a tenth in either direction.
fn backoff(failures: u32, jitter: u64) -> Duration {
    let nominal = cell_types::Backoff { first: BACKOFF_FIRST, max: BACKOFF_MAX }.delay(failures - 1);
    nominal * (900 + (jitter % 201) as u32) / 1_000
}

#[cfg(test)]
mod tests {
    use cell_types::MessageId;

    use super::*;

    const STEP: Duration = Duration::from_millis(250);

    /// A jitter that leaves the backoff unchanged.
    const NEUTRAL: u64 = 100;

    fn conversations(numbers: std::ops::Range<u128>) -> Vec<ConversationId> {
        numbers.map(|number| ConversationId::group_without_owner(MessageId::from_u128(number))).collect()
    }

    /// A scan over a backlog, and a receiver that responds at once.
    struct Run {
        schedule: Schedule,
        backlog: BTreeSet<ConversationId>,
        cursor: ConversationId,
        start: Instant,
        elapsed: Duration,
        retry_after: Option<Duration>,
        /// When each request was made.
        requests: Vec<Duration>,
    }

    impl Run {
        fn new(backlog: &[ConversationId]) -> Self {
            let (start, backlog) = (Instant::now(), backlog.iter().copied().collect());
            let (schedule, cursor) = (Schedule::new(start), ConversationId::FIRST);
            Self { schedule, backlog, cursor, start, elapsed: Duration::ZERO, retry_after: None, requests: Vec::new() }
        }

        fn run(&mut self, seconds: u32, accepts: impl Fn(&ConversationId) -> bool) {
            for _ in 0..4 * seconds {
                let now = self.start + self.elapsed;
                self.scan();
                while let Some(attempt) = self.schedule.start(now) {
                    self.requests.push(self.elapsed);
                    let outcome = if attempt.conversations.iter().all(&accepts) {
                        assert!(attempt.conversations.iter().all(|id| self.backlog.remove(id)), "sent twice");
                        Outcome::Accepted { unfinished: Vec::new() }
                    } else {
                        Outcome::Failed { retry_after: self.retry_after, jitter: NEUTRAL }
                    };
                    self.schedule.finish(&attempt, outcome, now);
                    self.scan();
                }
                self.elapsed += STEP;
            }
        }

        fn scan(&mut self) {
            while self.schedule.wants_more() {
                let page: Vec<_> = self.backlog.range(self.cursor..).take(PENDING_PAGE_LEN).copied().collect();
                self.cursor = page.get(PENDING_PAGE_LEN - 1).copied().unwrap_or(ConversationId::FIRST);
                self.schedule.offer(page);
                if self.cursor == ConversationId::FIRST {
                    break;
                }
            }
        }

        fn pauses(&self) -> Vec<u64> {
            self.requests.windows(2).map(|pair| (pair[1] - pair[0]).as_secs()).collect()
        }
    }

    #[test]
    fn retries_double_from_one_second_to_a_minute() {
        let mut run = Run::new(&conversations(0..1));
        run.run(190, |_| false);
        assert_eq!(run.pauses(), [1, 2, 4, 8, 16, 32, 60, 60]);
        assert_eq!([0, 200].map(|jitter| backoff(u32::MAX, jitter).as_secs()), [54, 66]);
    }

    #[test]
    fn retry_after_is_honored_up_to_five_minutes() {
        for (requested, pause) in [(0, 1), (7, 7), (u64::MAX, 300)] {
            let mut run = Run::new(&conversations(0..1));
            run.retry_after = Some(Duration::from_secs(requested));
            run.run(301, |_| false);
            assert_eq!(run.pauses()[0], pause);
        }
    }

    #[test]
    fn conversations_that_keep_failing_delay_their_neighbors_by_three_seconds_and_later_ones_not_at_all() {
        let (all, later) = (conversations(0..1_000), conversations(1_000..1_001));
        let accepts = |id: &ConversationId| !all[..5].contains(id);
        let mut run = Run::new(&all);
        run.run(4, accepts);
        assert_eq!(run.backlog, all[..5].iter().copied().collect());
        run.run(100, accepts);
        run.backlog.extend(later);
        run.run(1, accepts);
        assert_eq!(run.backlog.len(), 5);
    }

    #[test]
    fn a_dead_receiver_costs_two_requests_a_second_and_bounded_memory_and_then_gets_everything() {
        let mut run = Run::new(&conversations(0..20_000));
        run.run(120, |_| false);
        assert!(run.requests.len() <= BUDGET_MAX as usize + 2 * 120, "{} requests", run.requests.len());
        assert!((FAILING_MAX..=FAILING_MAX + 2 * PENDING_PAGE_LEN).contains(&run.schedule.held.len()));
        run.run(61, |_| true);
        assert!(run.backlog.is_empty() && run.schedule.held.is_empty() && !run.schedule.is_failing());
    }

    #[test]
    fn hanging_retries_leave_room_for_first_attempts() {
        let now = Instant::now();
        let mut schedule = Schedule::new(now);
        schedule.offer(conversations(0..100));
        let attempt = schedule.start(now).unwrap();
        schedule.finish(&attempt, Outcome::Failed { retry_after: None, jitter: NEUTRAL }, now);
        let later = now + BACKOFF_FIRST;
        assert_eq!(schedule.next_due(now), Some(later));
        assert_eq!(std::iter::from_fn(|| schedule.start(later)).count(), RETRY_REQUESTS_MAX);
        schedule.offer(conversations(0..101));
        assert_eq!(schedule.start(later).unwrap().conversations, conversations(100..101));
    }

    #[test]
    fn what_did_not_fit_goes_first_and_an_unfinished_conversation_last() {
        let (now, all) = (Instant::now(), conversations(0..3));
        let mut schedule = Schedule::new(now);
        schedule.offer(all.clone());
        let mut attempt = schedule.start(now).unwrap();
        schedule.shorten(&mut attempt, 1, now);
        schedule.finish(&attempt, Outcome::Accepted { unfinished: vec![all[0]] }, now);
        assert_eq!(schedule.start(now).unwrap().conversations, [all[1], all[2], all[0]]);
    }
}
