//! The metrics of subscriptions. A cell's leader reports them, and its other replicas report zero.

use std::time::Duration;

use cell_types::backend::SubscriptionName;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};

use crate::common::application::Subscription;

#[derive(Default)]
pub(super) struct Metrics {
    backlog_age: Family<Labels, Gauge>,
    pending: Family<Labels, Gauge>,
    events_sent: Family<Labels, Counter>,
    requests: Family<RequestLabels, Counter>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    subscription: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    subscription: String,
    outcome: &'static str,
}

const SUCCESS: &str = "success";
const FAILURE: &str = "failure";

impl Metrics {
    /// Every series starts at zero, so that its first increase is visible.
    pub(super) fn new(configured: &[Subscription]) -> Self {
        let metrics = Self::default();
        for Subscription { name, endpoint, .. } in configured {
            metrics.set_backlog(name, 0, Duration::ZERO);
            metrics.events_sent(name, 0);
            if endpoint.is_some() {
                metrics.count_requests(name, SUCCESS, 0);
                metrics.count_requests(name, FAILURE, 0);
            }
        }
        metrics
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        let age = "Time in seconds that the oldest unacknowledged event of a subscription has waited in this cell. \
            Reported by the leader";
        registry.register_with_unit("subscription_backlog_age", age, Unit::Seconds, self.backlog_age.clone());
        let pending = "Number of conversations in this cell with events that a subscription has not acknowledged. \
            Reported by the leader";
        registry.register("subscription_pending_conversations", pending, self.pending.clone());
        let sent = "Events that a subscription's webhook accepted, or that its pulls returned, including repeats";
        registry.register("subscription_events_sent", sent, self.events_sent.clone());
        let requests = "Webhook requests of a subscription, by `outcome`: `success` (a 2xx response) or `failure`";
        registry.register("subscription_requests", requests, self.requests.clone());
    }

    pub(super) fn set_backlog(&self, name: &SubscriptionName, conversations: u32, age: Duration) {
        self.pending.get_or_create(&labels(name)).set(conversations.into());
        self.backlog_age.get_or_create(&labels(name)).set(i64::try_from(age.as_secs()).unwrap_or(i64::MAX));
    }

    pub(super) fn events_sent(&self, name: &SubscriptionName, events: usize) {
        self.events_sent.get_or_create(&labels(name)).inc_by(events as u64);
    }

    pub(super) fn request_succeeded(&self, name: &SubscriptionName) {
        self.count_requests(name, SUCCESS, 1);
    }

    pub(super) fn request_failed(&self, name: &SubscriptionName) {
        self.count_requests(name, FAILURE, 1);
    }

    fn count_requests(&self, name: &SubscriptionName, outcome: &'static str, requests: u64) {
        self.requests.get_or_create(&RequestLabels { subscription: name.to_string(), outcome }).inc_by(requests);
    }
}

fn labels(name: &SubscriptionName) -> Labels {
    Labels { subscription: name.to_string() }
}
