//! Delivers every conversation's events to the application's backend, by webhook or by pull.
//!
//! The replicated state holds all that matters: the cell's list of subscriptions, and each one's position in the
//! conversations where it is behind. The leader scans those in pages, and advances a position only after the receiver
//! has acknowledged it. Its retry timers and leases are bounded and may be lost.
//!
//! * `list` reconciles the replicated list with the replicas' configuration.
//! * `webhook` posts batches, in the order that the pure `schedule` decides.
//! * `pull` runs on any replica and calls each cell's leader, where `lease` responds. `token` encodes a pull's
//!   positions.
//! * `status` counts backlogs for the API and for `metrics`.
//! * `cloud_event` renders events.

mod cloud_event;
mod lease;
mod list;
mod metrics;
mod pull;
mod schedule;
mod status;
mod token;
mod webhook;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_api::model::EventPage;
use cell_api::op::{CellEventsOp, EventsOp, Request};
use cell_api::{Json, Outcome};
use cell_core::EventRun;
use cell_core::cold::{Need, faulted};
use cell_core::record::{Subscribed, SubscriptionKey};
use cell_core::{BatchLimits, State};
use cell_protocol::Failure;
use cell_raft::seams::Entropy;
use cell_raft::{Replica, Role};
use cell_types::backend::SubscriptionName;
use cell_types::{CellName, ConversationId, Eseq};
use prometheus_client::registry::Registry;

use self::cloud_event::Renderer;
use self::lease::Leases;
use self::metrics::Metrics;
use self::status::Backlog;
use crate::chat::home::leader::Leader;
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::FencingState;
use crate::cluster::rpc::Router;
use crate::common::application::Subscription;
use crate::common::workers::{Worker, Workers};

/// The conversations of one batch whose sealed events are fetched at once.
const LACKING_MAX: usize = 16;

/// The limits of a webhook request. They also apply to one cell's part of a pull, and to a page of a replay.
const BATCH_EVENTS_MAX: usize = 100;
const BATCH_BYTES_MAX: usize = 1 << 20;

pub(crate) struct Parts {
    pub(crate) replica: Replica,
    pub(crate) leader: Arc<Leader>,
    pub(crate) router: Arc<Router>,
    pub(crate) descriptors: Arc<DescriptorSet>,
    pub(crate) fencing: Arc<FencingState>,
    pub(crate) entropy: Arc<dyn Entropy>,
    /// The cluster's name, for the `source` of events.
    pub(crate) cluster: String,
    pub(crate) configured: Vec<Subscription>,
}

pub(crate) struct Subscriptions {
    replica: Replica,
    leader: Arc<Leader>,
    router: Arc<Router>,
    descriptors: Arc<DescriptorSet>,
    fencing: Arc<FencingState>,
    entropy: Arc<dyn Entropy>,
    configured: Vec<Subscription>,
    renderer: Renderer,
    metrics: Metrics,
    leadership: Mutex<Leadership>,
}

/// The leader's in-memory state for one term.
#[derive(Default)]
struct Leadership {
    term: u64,
    subscriptions: BTreeMap<SubscriptionKey, Tracked>,
}

#[derive(Default)]
struct Tracked {
    leases: Leases,
    backlog: Option<Backlog>,
    /// The error of the last failed webhook request, while any conversation waits for a retry.
    error: Option<String>,
}

impl Subscriptions {
    pub(crate) fn start(parts: Parts, workers: &Workers) -> Arc<Self> {
        let Parts { replica, leader, router, descriptors, fencing, entropy, cluster, configured } = parts;
        let (renderer, metrics, leadership) = (Renderer::new(&cluster), Metrics::new(&configured), Mutex::default());
        let service = Arc::new(Self {
            replica,
            leader,
            router,
            descriptors,
            fencing,
            entropy,
            configured,
            renderer,
            metrics,
            leadership,
        });
        workers.add(Worker::for_term("subscriptions", &service, |service, _| service.maintain_list()));
        let measure = Worker::for_term("subscription_backlogs", &service, |service, _| service.measure());
        workers.add(measure.cleaned_up_by(&service, |service| service.forget_backlogs()));
        workers.add(Worker::for_term("webhooks", &service, async |service: Arc<Self>, _| {
            let post = |it: &Subscription| Some(service.clone().post_events(it.name.clone(), it.endpoint.clone()?));
            futures_util::future::join_all(service.configured.iter().filter_map(post).collect::<Vec<_>>()).await;
        }));
        service
    }

    pub(crate) fn register(&self, registry: &mut Registry) {
        self.metrics.register(registry);
    }

    /// Executes a request of the server API, on any replica.
    pub(crate) async fn call(&self, op: EventsOp) -> Outcome {
        match op {
            EventsOp::List => self.list().await,
            EventsOp::Pull { name, limit, wait_ms, lease_ms } => {
                self.pull(&name, limit, Duration::from_millis(wait_ms.into()), lease_ms).await
            }
            EventsOp::Ack { name, ack } => self.ack(&name, &ack).await,
            EventsOp::Replay { conversation, .. } => self.router.call(conversation.home(), Request::Events(op)).await,
            EventsOp::Cell(_) => self.serve(op).await,
        }
    }

    /// Executes what the router has sent to this replica.
    pub(crate) async fn serve(&self, op: EventsOp) -> Outcome {
        match op {
            EventsOp::Replay { conversation, since, limit } => self.replay(conversation, since, limit).await,
            EventsOp::Cell(CellEventsOp::Configuration) => Ok(Json::of(&list::subscribed(&self.configured))),
            EventsOp::Cell(CellEventsOp::Status) => self.cell_status().await,
            EventsOp::Cell(CellEventsOp::Peek { name }) => self.peek(&name).await,
            EventsOp::Cell(CellEventsOp::Lease { name, limit, lease_ms }) => {
                self.lease(&name, limit, Duration::from_millis(lease_ms.into())).await
            }
            EventsOp::Cell(CellEventsOp::Acknowledge { name, ack }) => self.acknowledge(&name, &ack).await,
            EventsOp::List | EventsOp::Pull { .. } | EventsOp::Ack { .. } => {
                Err(Failure::misrouted("this request is not executed by one cell"))
            }
        }
    }

    async fn replay(&self, conversation: ConversationId, since: Eseq, limit: u32) -> Outcome {
        let run = self
            .leader
            .read_confirmed(|state| state.replay_events(conversation, since, &mut batch_limits(limit)))
            .await?;
        let events = self.renderer.each(&run).collect();
        Ok(Json::of(&EventPage { events, eseq: run.position.eseq, more: run.has_more }))
    }

    /// A cell that is fenced or rolled back must not deliver: a restore may discard its events.
    fn is_leader(&self) -> bool {
        self.replica.status().borrow().role == Role::Leader && self.fencing.why_halted().is_none()
    }

    fn query<T>(&self, query: impl FnOnce(&State) -> Result<T, cell_core::Error>) -> Result<T, Failure> {
        self.replica.query(query).ok_or_else(|| Failure::misrouted("this replica has stopped"))
    }

    /// A conversation whose next events are sealed is passed over, so that it delays no other. Its `lacking` parts are to be fetched.
    fn events_of(
        state: &State,
        (subscribed, conversation): (&Subscribed, ConversationId),
        limits: &mut BatchLimits,
        lacking: &mut Vec<Need>,
    ) -> Result<Option<EventRun>, cell_core::Error> {
        let before = limits.clone();
        Ok(faulted(state.pending_events(subscribed, conversation, limits))?.unwrap_or_else(|need| {
            *limits = before;
            lacking.extend((lacking.len() < LACKING_MAX).then_some(need));
            None
        }))
    }

    fn tracked<T>(&self, subscription: SubscriptionKey, action: impl FnOnce(&mut Tracked) -> T) -> T {
        let term = self.replica.status().borrow().term;
        let mut leadership = self.leadership.lock().expect("no panic happens under this lock");
        // Another leader may have accepted acknowledgements in between.
        if leadership.term < term {
            *leadership = Leadership { term, ..Leadership::default() };
        }
        action(leadership.subscriptions.entry(subscription).or_default())
    }

    /// All cells of the cluster, including those whose descriptors have not arrived yet.
    pub(crate) fn cells(&self) -> Result<Vec<CellName>, Failure> {
        let mut cells = self.descriptors.undiscovered_owners();
        cells.extend(self.descriptors.cells());
        cells.extend(self.replica.read(|state| Some(state.identity()?.cell.clone())).flatten());
        if cells.is_empty() {
            return Err(Failure::misrouted("this replica has not joined its cell yet"));
        }
        Ok(cells.into_iter().collect())
    }

    async fn call_cell(&self, cell: &CellName, op: CellEventsOp) -> Outcome {
        self.router.call_cell(cell, request(op)).await
    }
}

fn request(op: CellEventsOp) -> Request {
    Request::Events(EventsOp::Cell(op))
}

fn batch_limits(events: u32) -> BatchLimits {
    BatchLimits::new(BATCH_EVENTS_MAX.min(events as usize), BATCH_BYTES_MAX)
}

/// The subscription's entry in the cell's list.
fn recorded<'a>(state: &'a State, name: &SubscriptionName) -> Option<&'a Subscribed> {
    state.subscriptions().iter().find(|subscribed| subscribed.name == *name)
}
