//! The watches that trigger the reconciliation of a cluster: on the `ChatCluster` itself, and on the objects that
//! belong to it.
//!
//! Each watch backs off by itself. kube's controller would pause all of them while one fails, and a kind may be missing
//! permanently.

use std::future::ready;
use std::sync::Arc;

use crds::ChatCellObject;
use crds::range_move::RangeMoveObject;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use http::StatusCode;
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::{Ingress, NetworkPolicy};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::core::PartialObjectMeta;
use kube::runtime::reflector::{self, ObjectRef};
use kube::runtime::watcher::{self, Event, watcher};
use kube::runtime::{Controller, WatchStreamExt};
use kube::{Api, Client, Resource, ResourceExt};

use crate::api_calls::watch_config;
use crate::cluster::{CLUSTER_LABEL, Guarded, HttpRoute, Listed, ObjectCache, is_unavailable};

/// The scope of the watches.
pub(crate) struct Watches {
    pub(crate) client: Client,
    /// None watches all namespaces.
    pub(crate) namespace: Option<String>,
    pub(crate) cache: Arc<ObjectCache>,
}

impl Watches {
    pub(crate) fn controller(&self) -> Controller<Guarded> {
        let controller = self.clusters();
        let controller = self.labelled::<StatefulSet>(controller);
        let controller = self.labelled::<Deployment>(controller);
        let controller = self.labelled::<Pod>(controller);
        let controller = self.labelled::<PersistentVolumeClaim>(controller);
        let controller = self.labelled::<Service>(controller);
        let controller = self.labelled::<ServiceAccount>(controller);
        let controller = self.labelled::<PodDisruptionBudget>(controller);
        let controller = self.labelled::<NetworkPolicy>(controller);
        let controller = self.labelled::<Ingress>(controller);
        let controller = self.labelled::<HttpRoute>(controller);
        let controller = self.labelled::<ChatCellObject>(controller);
        let (moves, cache) = (self.events(watch_config()).touched_objects(), self.cache.clone());
        controller.watches_stream(with_backoff(moves), move |range_move: RangeMoveObject| {
            cluster_to_reconcile(&cache, &range_move, &range_move.spec.cluster)
        })
    }

    /// The clusters of a list are reconciled once the list is complete. Only then does the store have them, and a
    /// request for a cluster that it lacks is dropped.
    fn clusters(&self) -> Controller<Guarded> {
        let (store, writer) = reflector::store::<Guarded>();
        let listed = store.clone();
        let changed = self.events(watch_config()).reflect(writer).map_ok(move |event| {
            let changed = match event {
                Event::Apply(cluster) => vec![cluster],
                Event::InitDone => listed.state().into_iter().map(Arc::unwrap_or_clone).collect(),
                Event::Init | Event::InitApply(_) | Event::Delete(_) => Vec::new(),
            };
            stream::iter(changed).map(Ok)
        });
        Controller::for_stream(with_backoff(changed.try_flatten()), store)
    }

    /// Reconciles a cluster whenever one of its objects of this kind changes. The objects' metadata name the cluster.
    fn labelled<K: Listed + Send + 'static>(&self, controller: Controller<Guarded>) -> Controller<Guarded> {
        let (objects, cache) =
            (self.events(watch_config().labels(CLUSTER_LABEL)).touched_objects(), self.cache.clone());
        controller.watches_stream(with_backoff(objects), move |object: PartialObjectMeta<K>| {
            cluster_to_reconcile(&cache, &object, object.labels().get(CLUSTER_LABEL)?)
        })
    }

    fn events<K>(&self, config: watcher::Config) -> impl Stream<Item = watcher::Result<Event<K>>> + use<K>
    where
        K: Listed + Send + 'static,
    {
        let api = match &self.namespace {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        };
        watcher(api, config)
    }
}

/// Backs off after an error, and does not pass it on. It wraps objects and not events, because the event that starts a
/// list would count as a success.
fn with_backoff<K: Listed>(objects: impl Stream<Item = watcher::Result<K>>) -> impl Stream<Item = watcher::Result<K>> {
    objects.default_backoff().filter(|object| {
        match object {
            // The watch is too far behind, and lists again.
            Err(watcher::Error::WatchError(status)) if status.code == StatusCode::GONE => {}
            // Most installations lack a kind of route, and an older chart does not allow Deployments. A cluster that
            // needs one reports that in its status.
            Err(watcher::Error::InitialListFailed(kube::Error::Api(status)))
                if is_unavailable(status)
                    && [Ingress::kind(&()), HttpRoute::kind(&()), Deployment::kind(&())].contains(&K::kind(&())) => {}
            Err(error) => {
                tracing::warn!(kind = %K::kind(&()), %error, "watch failed; changes to this kind may be detected late")
            }
            Ok(_) => {}
        }
        ready(object.is_ok())
    })
}

/// The cluster to reconcile. None if the object's version is already cached.
fn cluster_to_reconcile(cache: &ObjectCache, object: &impl Resource, cluster: &str) -> Option<ObjectRef<Guarded>> {
    let namespace = object.meta().namespace.as_deref()?;
    cache.on_event(namespace, cluster, object.meta()).then(|| ObjectRef::new(cluster).within(namespace))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::future::pending;
    use std::pin::pin;
    use std::sync::Mutex;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use http::{Request, Response};
    use kube::client::Body;
    use kube::runtime::controller::Action;
    use serde_json::{Value, json};
    use tokio::time::{Instant, sleep_until, timeout};

    use super::*;

    fn cluster(name: &str) -> Value {
        let metadata = json!({ "name": name, "namespace": "chat", "resourceVersion": "2" });
        json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "metadata": metadata, "spec": {} })
    }

    fn page(items: &[Value], next: Option<&str>) -> Value {
        json!({ "metadata": { "resourceVersion": "1", "continue": next }, "items": items })
    }

    /// The seconds at which clusters are reconciled. Requests for clusters get these responses at these seconds. The
    /// kind `missing` does not exist, and all other kinds never respond.
    async fn reconcile_times(responses: Vec<(u64, Value)>, missing: &'static str) -> Vec<u64> {
        let (started, responses) = (Instant::now(), Arc::new(Mutex::new(responses.into_iter())));
        let missing_requests = Arc::new(AtomicUsize::new(0));
        let count = missing_requests.clone();
        let server = tower::service_fn(move |request: Request<Body>| {
            let kind = request.uri().path().rsplit('/').next().unwrap();
            count.fetch_add(usize::from(kind == missing), Ordering::Relaxed);
            let response = match kind {
                "chatclusters" => responses.lock().unwrap().next().map(|(at, body)| (at, 200, body)),
                kind => (kind == missing).then(|| (0, 404, json!({ "status": "Failure", "code": 404 }))),
            };
            async move {
                let Some((at, code, body)) = response else { return pending().await };
                sleep_until(started + Duration::from_secs(at)).await;
                Response::builder().status(code).body(Body::from(format!("{body}\n").into_bytes()))
            }
        });
        let watches = Watches { client: Client::new(server, "chat"), namespace: None, cache: Arc::default() };
        let reconcile = async |_, _| Ok::<_, Infallible>(Action::await_change());
        let mut results = pin!(watches.controller().run(reconcile, |_, _, _| Action::await_change(), Arc::new(())));
        let mut times = Vec::new();
        while let Ok(reconcile) = timeout(Duration::from_secs(600), results.next()).await {
            times.extend(reconcile.unwrap().map(|_| started.elapsed().as_secs()));
            if started.elapsed() > Duration::from_secs(600) {
                break;
            }
        }
        assert!(missing_requests.load(Ordering::Relaxed) < 60, "a missing kind is asked for less and less often");
        times
    }

    #[tokio::test(start_paused = true)]
    async fn a_kind_that_is_missing_delays_no_other() {
        let added = |at: u64| (at, json!({ "type": "ADDED", "object": cluster(&format!("at-{at}")) }));
        let responses = vec![(0, page(&[], None)), added(50), added(100), added(107), added(150)];
        assert_eq!(reconcile_times(responses, "rangemoves").await, [50, 100, 107, 150]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_cluster_that_first_appears_in_a_later_list_is_reconciled() {
        let expired = json!({ "type": "ERROR", "object": { "status": "Failure", "code": 410 } });
        let responses =
            vec![(0, page(&[], None)), (1, expired), (5, page(&[cluster("new")], Some("more"))), (9, page(&[], None))];
        assert_eq!(reconcile_times(responses, "none").await, [9]);
    }
}
