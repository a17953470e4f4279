//! What all reconciliations of one leadership share, the scope of one reconciliation, and the term in which it acts.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard};

use cell_admin::client;
use cell_types::{OperatorTerm, ReplicaName, ReplicaStatus};
use futures_util::{FutureExt, StreamExt, stream};
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client, Resource};
use operator_admin_bridge::Call;

use crate::cluster::apply::erasures::Erasures;
use crate::cluster::dereference::Guarded;
use crate::cluster::dereference::cache::ObjectCache;
use crate::cluster::dereference::listing::Listed;
use crate::cluster::dereference::survey::Addresses;
use crate::cluster::update_status;
use crate::cluster::update_status::notes::Notes;
use crate::ops::Meters;
use crate::replicas::{CONCURRENT_CALLS_MAX, Replicas};

/// What all reconciliations of one leadership share.
pub struct Context {
    pub client: Client,
    pub replicas: Arc<dyn Replicas>,
    /// Increases with each process that takes over.
    pub leadership: i64,
    /// The leader election Lease, as `namespace/name`.
    pub lease: Option<String>,
    /// Whether this process still holds the lease.
    pub may_act: Arc<dyn Fn() -> bool + Send + Sync>,
    /// The time at the API server.
    pub now: Box<dyn Fn() -> Timestamp + Send + Sync>,
    /// Generates a random secret.
    pub secret: fn() -> String,
    /// The image for clusters whose spec names none.
    pub cell_image: String,
    pub meters: Arc<Meters>,
    /// The term in which this process acts on each cluster, by its uid.
    pub terms: Mutex<HashMap<String, OperatorTerm>>,
    pub cache: Arc<ObjectCache>,
    pub erasures: Erasures,
}

/// The cluster that one reconciliation works on, and the means to do so.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) context: &'a Context,
    pub(crate) cluster: &'a Guarded,
}

impl<'a> Scope<'a> {
    pub(crate) fn namespace(self) -> &'a str {
        self.cluster.meta().namespace.as_deref().unwrap_or_default()
    }

    pub(crate) fn name(self) -> &'a str {
        self.cluster.meta().name.as_deref().unwrap_or_default()
    }

    pub(crate) fn uid(self) -> &'a str {
        self.cluster.meta().uid.as_deref().unwrap_or_default()
    }

    /// The objects of one kind in the cluster's namespace.
    pub(crate) fn api<K: Listed>(self) -> Api<K> {
        Api::namespaced(self.context.client.clone(), self.namespace())
    }

    /// The time at the API server.
    pub(crate) fn now(self) -> Timestamp {
        (self.context.now)()
    }

    /// The status as it was read. Empty if the object cannot be parsed.
    pub(crate) fn status(self) -> crds::Status {
        self.cluster.0.as_ref().ok().and_then(|cluster| cluster.status.clone()).unwrap_or_default()
    }

    /// This process's notes on the cluster. Calls must not be nested.
    pub(crate) fn notes<T>(self, access: impl FnOnce(&mut Notes) -> T) -> T {
        self.context.cache.notes.with(self.uid(), self.now(), access)
    }

    fn terms(self) -> MutexGuard<'a, HashMap<String, OperatorTerm>> {
        self.context.terms.lock().expect("no panic happens under this lock")
    }

    /// None if this process has not claimed the cluster yet.
    pub(crate) fn term(self) -> Option<OperatorTerm> {
        self.terms().get(self.uid()).copied()
    }

    /// Records a term above all that were ever used on this cluster, before anything is changed in it.
    pub(crate) async fn claim_term(self, statuses: &BTreeMap<ReplicaName, ReplicaStatus>) -> kube::Result<()> {
        let before = self.status();
        let reported =
            statuses.values().map(|status| i64::try_from(status.operator_term.get()).unwrap_or(i64::MAX - 1));
        let highest = reported.chain(before.operator_term).chain([self.context.leadership]).max().unwrap_or_default();
        let term = highest + 1;
        let status = crds::Status { operator_term: Some(term), ..before.clone() };
        update_status::write(self, &before, &status).await?;
        let term = OperatorTerm::new(u64::try_from(term).unwrap_or_default());
        self.terms().insert(self.uid().to_owned(), term);
        Ok(())
    }

    /// Makes the calls concurrently, because a cell's initial members wait for each other. A failed call is planned
    /// again if it is still needed. Returns the replicas whose call failed.
    pub(crate) async fn call(self, addresses: &Addresses, calls: &[(&ReplicaName, Call)]) -> BTreeSet<ReplicaName> {
        let targets = calls.iter().filter_map(|(replica, call)| Some((*replica, call, addresses.get(*replica)?)));
        let outcomes: Vec<_> = targets
            .map(|(replica, call, at)| self.context.replicas.call(at, call).map(move |outcome| (replica, outcome)))
            .collect();
        let mut outcomes = stream::iter(outcomes).buffer_unordered(CONCURRENT_CALLS_MAX);
        let mut failed = BTreeSet::new();
        while let Some((replica, outcome)) = outcomes.next().await {
            let Err(error) = outcome else { continue };
            failed.insert(replica.clone());
            tracing::warn!(%replica, %error, "admin call to a replica failed");
            if matches!(error, client::Error::Refused(cell_admin::Refusal::StaleTerm(_))) {
                // This replica did not respond when the term was chosen. This process holds the lease, so it takes a
                // higher term.
                self.terms().remove(self.uid());
            }
        }
        failed
    }
}
