//! The leader's task for one webhook: scans the backlog, posts batches, and commits what the receiver has accepted.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cell_core::record::{SubscriptionCommand, SubscriptionKey};
use cell_core::{BatchLimits, Command, EventRun};
use cell_protocol::Failure;
use cell_types::ConversationId;
use cell_types::backend::SubscriptionName;
use cell_types::planted::{Planted, is_planted};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, sleep_until};

use super::cloud_event::batch_id;
use super::schedule::{Attempt, Outcome, Schedule};
use super::{BATCH_BYTES_MAX, BATCH_EVENTS_MAX, Subscriptions, recorded};
use crate::common::application::{Endpoint, PostRequest};
use crate::common::log_limit::LogLimiter;

/// The interval between the starts of two scans. Events accumulate meanwhile, so that a busy cell sends full batches
/// and commits few acknowledgements.
const SCAN_PERIOD: Duration = Duration::from_millis(250);

const TIMEOUT: Duration = Duration::from_secs(15);

/// The body is not used, but a connection can be reused only if it was read to its end.
const RESPONSE_LEN_MAX: usize = 4 << 10;

struct Webhook {
    service: Arc<Subscriptions>,
    name: SubscriptionName,
    key: SubscriptionKey,
    endpoint: Arc<dyn Endpoint>,
    failures: LogLimiter,
    /// The size limit of a request. Status 413 lowers it until the process exits.
    bytes_max: AtomicUsize,
}

impl Subscriptions {
    pub(super) async fn post_events(self: Arc<Self>, name: SubscriptionName, endpoint: Arc<dyn Endpoint>) {
        let key = SubscriptionKey::of(&name);
        let webhook = Webhook {
            service: self,
            name,
            key,
            endpoint,
            failures: LogLimiter::default(),
            bytes_max: BATCH_BYTES_MAX.into(),
        };
        loop {
            if let Err(error) = webhook.run_while_leading().await {
                tracing::debug!(%error, subscription = %webhook.name, "paused the delivery of events");
            }
            sleep(SCAN_PERIOD).await;
        }
    }
}

impl Webhook {
    async fn run_while_leading(&self) -> Result<(), Failure> {
        let (mut schedule, mut requests) = (Schedule::new(Instant::now()), FuturesUnordered::new());
        let (mut cursor, mut next_scan) = (None, Instant::now());
        while self.service.is_leader() && self.endpoint.is_open() {
            if next_scan <= Instant::now() {
                cursor = cursor.or(Some(ConversationId::FIRST));
                next_scan = Instant::now() + SCAN_PERIOD;
            }
            while let Some(after) = cursor.filter(|_| schedule.wants_more()) {
                let page = self.service.query(|state| state.pending(self.key, after))?;
                schedule.offer(page.conversations);
                cursor = page.next;
                yield_now().await;
            }
            let now = Instant::now();
            while let Some(mut attempt) = schedule.start(now) {
                let (runs, len) =
                    self.read(&attempt.conversations, attempt.bytes_max(self.bytes_max.load(Ordering::Relaxed)))?;
                schedule.shorten(&mut attempt, len, now);
                requests.push(self.deliver(attempt, runs));
            }
            if !schedule.is_failing() {
                self.service.tracked(self.key, |tracked| tracked.error = None);
            }
            tokio::select! {
                biased;
                Some((attempt, outcome)) = requests.next() => schedule.finish(&attempt, outcome, Instant::now()),
                () = sleep_until(schedule.next_due(now).map_or(next_scan, |due| due.min(next_scan))) => {}
            }
        }
        Ok(())
    }

    /// Reads one batch, and returns how many of the conversations it covers.
    fn read(&self, conversations: &[ConversationId], bytes_max: usize) -> Result<(Vec<EventRun>, usize), Failure> {
        self.service.query(|state| {
            let Some(subscribed) = recorded(state, &self.name) else { return Ok((Vec::new(), conversations.len())) };
            let (mut runs, mut limits) = (Vec::new(), BatchLimits::new(BATCH_EVENTS_MAX, bytes_max));
            let (mut len, mut lacking) = (0, Vec::new());
            while len < conversations.len() && !limits.is_spent() {
                runs.extend(Subscriptions::events_of(
                    state,
                    (subscribed, conversations[len]),
                    &mut limits,
                    &mut lacking,
                )?);
                len += 1;
            }
            lacking.into_iter().for_each(|need| self.service.leader.cold.prefetch(need));
            Ok((runs, len))
        })
    }

    async fn deliver(&self, attempt: Attempt, runs: Vec<EventRun>) -> (Attempt, Outcome) {
        if runs.iter().all(|run| run.events.is_empty()) {
            return (attempt, Outcome::Empty { unfinished: self.acknowledge(&runs).await });
        }
        if is_planted(Planted::EventAckedWhenSent) {
            self.acknowledge(&runs).await;
        }
        let outcome = match self.post(&runs).await {
            Ok(()) => Outcome::Accepted { unfinished: self.acknowledge(&runs).await },
            Err(retry_after) => Outcome::Failed { retry_after, jitter: self.service.entropy.u64() },
        };
        (attempt, outcome)
    }

    /// The error is the response's `Retry-After`.
    async fn post(&self, runs: &[EventRun]) -> Result<(), Option<Duration>> {
        let Self { service, name, .. } = self;
        let post = PostRequest {
            id: batch_id(name, runs),
            content_type: "application/cloudevents-batch+json",
            body: service.renderer.batch(runs),
            timeout: TIMEOUT,
            response_len_max: RESPONSE_LEN_MAX,
        };
        let (len, events) = (post.body.len(), runs.iter().map(|run| run.events.len()).sum());
        let (error, retry_after) = match self.endpoint.post(post).await {
            Ok(response) if (200..300).contains(&response.status) => {
                service.metrics.request_succeeded(name);
                service.metrics.events_sent(name, events);
                return Ok(());
            }
            Ok(response) => {
                if response.status == 413 && events > 1 {
                    self.bytes_max.fetch_min(len / 2, Ordering::Relaxed);
                }
                (format!("the receiver responded with status {}", response.status), response.retry_after)
            }
            Err(error) => (error, None),
        };
        service.metrics.request_failed(name);
        if let Some(left_out) = self.failures.admit() {
            tracing::warn!(subscription = %name, %error, left_out, "failed to deliver events to a webhook; retrying");
        }
        service.tracked(self.key, |tracked| tracked.error = Some(error));
        Err(retry_after)
    }

    /// Returns the conversations that can continue at once. If the commit fails, a later scan sends the events again.
    async fn acknowledge(&self, runs: &[EventRun]) -> Vec<ConversationId> {
        if runs.is_empty() {
            return Vec::new();
        }
        let command = SubscriptionCommand::Acknowledge(self.key, runs.iter().map(|run| run.position).collect());
        if let Err(error) = self.service.replica.propose(Command::Subscription(command)).await {
            tracing::debug!(%error, subscription = %self.name, "failed to commit the acknowledgement of events");
            return Vec::new();
        }
        runs.iter().filter(|run| run.has_more).map(|run| run.position.conversation).collect()
    }
}
