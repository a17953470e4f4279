//! The application's backend in a simulation run: it uses the server API, receives events and answers the before-send
//! hook.
//!
//! `workload` makes the calls, `receiver` is the other end of the webhook and the hook, and `guarantees` has the final
//! checks.

mod guarantees;
mod receiver;
mod workload;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_api::op::{EventsOp, Request};
use cell_api::{Outcome, model};
use cell_server::common::application::{Application, Hook, Subscription};
use cell_types::backend::HookType;
use cell_types::backend::{OnFailure, SubscriptionName};
use cell_types::planted::Planted;
use cell_types::{ConversationId, Cseq};
use rand::rngs::SmallRng;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::check::Checks;
use crate::client::RunPhase;
use crate::cluster::Cluster;
use crate::machine::Seed;
pub use guarantees::History;
pub(crate) use receiver::is_rejected;
use receiver::{Accepted, HookEndpoint, Webhook};

/// Planted bugs that can only be detected in a run with a backend.
pub const BACKEND_BUGS: [Planted; 4] = [
    Planted::EventAckedWhenSent,
    Planted::SubscriptionsLeftBehind,
    Planted::RejectedMessageStored,
    Planted::ImportRepeated,
];

const POSTED: &str = "posted";
const PULLED: &str = "pulled";

const HOOK_TIMEOUT: Duration = Duration::from_millis(300);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
const ACTIVE_WITHIN: Duration = Duration::from_secs(60);

pub struct Backend {
    cluster: Cluster,
    checks: Checks,
    history: History,
    inner: Mutex<Inner>,
}

struct Inner {
    random: SmallRng,
    /// Until the end of the run, the backend's endpoints fail now and then.
    is_healthy: bool,
    /// The accepted events of each subscription, in the order in which the backend accepted them.
    accepted: BTreeMap<&'static str, Vec<Accepted>>,
    /// The conversations that the backend has created.
    created: Vec<ConversationId>,
    /// The events that each group had just before the backend deleted it.
    last_logs: BTreeMap<ConversationId, Vec<Accepted>>,
    /// How many messages it has imported into each.
    imported: BTreeMap<ConversationId, Cseq>,
    writers: Vec<JoinHandle<()>>,
}

impl Backend {
    /// Configures every replica. Call it before the cluster starts.
    pub fn attach(cluster: &Cluster, checks: &Checks, history: History, seed: Seed) -> Arc<Self> {
        let inner = Inner {
            random: seed.fork("backend", 0).rng(),
            is_healthy: false,
            accepted: BTreeMap::new(),
            created: Vec::new(),
            last_logs: BTreeMap::new(),
            imported: BTreeMap::new(),
            writers: Vec::new(),
        };
        let backend =
            Arc::new(Self { cluster: cluster.clone(), checks: checks.clone(), history, inner: Mutex::new(inner) });
        let (webhook, hook) = (Webhook(Arc::downgrade(&backend)), HookEndpoint(Arc::downgrade(&backend)));
        let application = Application {
            // With `Allow`, a failed call would let a message through that the hook rejects.
            hook: Some(Hook {
                endpoint: Arc::new(hook),
                timeout: HOOK_TIMEOUT,
                on_failure: OnFailure::Deny,
                types: vec![HookType::Send, HookType::Edit, HookType::Mk, HookType::Add],
            }),
            subscriptions: vec![
                Subscription { name: name(POSTED), endpoint: Some(Arc::new(webhook)), types: None },
                Subscription { name: name(PULLED), endpoint: None, types: None },
            ],
            ..Application::default()
        };
        cluster.replicas().for_each(|replica| replica.set_application(application.clone()));
        backend
    }

    /// Waits until the subscriptions are active, and then uses the API for as long as users chat.
    pub async fn start(self: &Arc<Self>, run_phase: &watch::Receiver<RunPhase>) {
        let activation = async {
            while !self.are_active().await {
                sleep(RETRY_PAUSE).await;
            }
        };
        if timeout(ACTIVE_WITHIN, activation).await.is_err() {
            return self
                .checks
                .report(guarantees::EVENTS, format!("the subscriptions are not active after {ACTIVE_WITHIN:?}"));
        }
        tokio::spawn(self.clone().pull());
        let writers = [
            tokio::spawn(self.clone().manage_groups(run_phase.clone())),
            tokio::spawn(self.clone().import(run_phase.clone())),
        ];
        self.lock().writers.extend(writers);
    }

    async fn are_active(&self) -> bool {
        let listed =
            self.call(Request::Events(EventsOp::List)).await.and_then(|json| json.parse::<model::Subscriptions>());
        listed.is_ok_and(|listed| listed.subscriptions.iter().filter(|it| it.active).count() == 2)
    }

    /// Calls random replicas until the outcome is known.
    async fn call(&self, request: Request) -> Outcome {
        loop {
            let replica = self.cluster.random_replica(&mut self.lock().random);
            match replica.call_api(request.clone()).await {
                Some(Err(failure)) if failure.code.is_temporary() => {}
                Some(outcome) => return outcome,
                None => {}
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }
}

fn name(text: &str) -> SubscriptionName {
    text.parse().expect("a subscription's name")
}
