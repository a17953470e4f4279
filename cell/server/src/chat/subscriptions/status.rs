//! Counts the backlog of each subscription, for `GET /v1/subscriptions` and for the metrics.

use std::sync::Arc;
use std::time::Duration;

use cell_api::model::{self, SubscriptionStatus};
use cell_api::op::CellEventsOp;
use cell_api::{Json, Outcome};
use cell_core::record::SubscriptionKey;
use cell_protocol::Failure;
use cell_types::backend::SubscriptionName;
use cell_types::{ConversationId, Timestamp};
use futures_util::future::try_join_all;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::Subscriptions;

const MEASURE_PERIOD: Duration = Duration::from_secs(5);

/// A count is reused for this long per conversation, which is some hundred times what it took. A small backlog is always current.
const REUSE_PER_CONVERSATION: Duration = Duration::from_micros(50);

/// The API allows counts that are 10 s old.
const REUSE_MAX: Duration = Duration::from_secs(9);

#[derive(Clone, Copy)]
pub(super) struct Backlog {
    conversations: u32,
    oldest: Option<Timestamp>,
    counted: Instant,
}

impl Subscriptions {
    /// Fails if a cell is unavailable, because a partial count would look like a cleared backlog.
    pub(super) async fn list(&self) -> Outcome {
        let cells = self.cells()?;
        let responses = try_join_all(cells.iter().map(|cell| self.call_cell(cell, CellEventsOp::Status))).await?;
        let responses: Vec<model::Subscriptions> = responses.iter().map(Json::parse).collect::<Result<_, _>>()?;
        let cluster_status = |name: &SubscriptionName| {
            let all = responses.iter().flat_map(|cell| &cell.subscriptions);
            let parts: Vec<_> = all.filter(|status| status.name == *name).collect();
            SubscriptionStatus {
                name: name.clone(),
                active: parts.len() == cells.len(),
                pending: parts.iter().map(|status| status.pending).sum(),
                error: parts.iter().find_map(|status| status.error.clone()),
            }
        };
        let subscriptions = self.configured.iter().map(|subscription| cluster_status(&subscription.name)).collect();
        Ok(Json::of(&model::Subscriptions { subscriptions }))
    }

    pub(super) async fn cell_status(&self) -> Outcome {
        let mut subscriptions = Vec::new();
        for subscribed in self.leader.read_confirmed(|state| Ok(Ok(state.subscriptions().to_vec()))).await? {
            let key = SubscriptionKey::of(&subscribed.name);
            let (cached, error) = self.tracked(key, |tracked| (tracked.backlog, tracked.error.clone()));
            let backlog = match cached.filter(Backlog::is_recent) {
                Some(backlog) => backlog,
                None => self.count(key).await?,
            };
            let pending = backlog.conversations.into();
            subscriptions.push(SubscriptionStatus { name: subscribed.name, active: true, pending, error });
        }
        Ok(Json::of(&model::Subscriptions { subscriptions }))
    }

    pub(super) async fn measure(self: Arc<Self>) {
        while !self.configured.is_empty() {
            let next = sleep(MEASURE_PERIOD);
            for name in self.configured.iter().map(|subscription| &subscription.name).collect::<Vec<_>>() {
                // It fails only on a replica that has stopped, which reports like a follower.
                let backlog = if self.is_leader() { self.count(SubscriptionKey::of(name)).await.ok() } else { None };
                let age = backlog.and_then(|backlog| backlog.oldest).map(|oldest| self.replica.time().since(oldest));
                self.metrics.set_backlog(
                    name,
                    backlog.map_or(0, |backlog| backlog.conversations),
                    age.unwrap_or_default(),
                );
            }
            next.await;
        }
    }

    /// Only the leader reports a backlog.
    pub(super) fn forget_backlogs(&self) {
        self.configured.iter().for_each(|it| self.metrics.set_backlog(&it.name, 0, Duration::ZERO));
    }

    async fn count(&self, subscription: SubscriptionKey) -> Result<Backlog, Failure> {
        let mut backlog = Backlog { conversations: 0, oldest: None, counted: Instant::now() };
        let mut next = Some(ConversationId::FIRST);
        while let Some(after) = next {
            let page = self.query(|state| state.pending(subscription, after))?;
            let len = u32::try_from(page.conversations.len()).expect("a page is short");
            backlog.conversations = backlog.conversations.saturating_add(len);
            backlog.oldest = backlog.oldest.into_iter().chain(page.oldest).min();
            next = page.next;
            yield_now().await;
        }
        self.tracked(subscription, |tracked| tracked.backlog = Some(backlog));
        Ok(backlog)
    }
}

impl Backlog {
    fn is_recent(&self) -> bool {
        self.counted.elapsed() < REUSE_MAX.min(REUSE_PER_CONVERSATION * self.conversations)
    }
}
