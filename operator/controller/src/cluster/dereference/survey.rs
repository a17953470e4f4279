//! Polls every replica and gateway for its status. This completes the first step, but needs the validated peer token.

use std::collections::BTreeMap;

use cell_admin::Fence;
use cell_types::{CellIdentity, CellName, Incarnation, OperatorTerm, ReplicaName, ReplicaStatus};
use crds::network::ReplicaLookup;
use futures_util::{FutureExt, StreamExt, stream};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::validate::Validated;
use crate::replicas::{Address, CONCURRENT_CALLS_MAX};

/// The address of every replica whose pod has an IP address.
pub(crate) type Addresses = BTreeMap<ReplicaName, Address>;

/// The status of every replica and gateway that responded, by [`Names::process`](crate::cluster::names::Names::process).
pub(crate) type Statuses = BTreeMap<ReplicaName, ReplicaStatus>;

/// Calls to these addresses carry `term`.
pub(crate) fn addresses(validated: &Validated, existing: &ClusterObjects, term: OperatorTerm) -> Addresses {
    let Validated { spec, cluster_state, token, tls } = validated;
    let pvcs: BTreeMap<_, _> = existing
        .claims
        .iter()
        .filter_map(|claim| spec.names.replica_of_claim(&claim.name_any()).zip(claim.uid()))
        .collect();
    let address = |pod: &Pod| {
        let replica = spec.names.replica(pod.metadata.name.as_deref()?)?;
        let pod_ip = pod.status.as_ref()?.pod_ip.clone()?;
        let cell = replica.cell()?;
        let host = spec.names.host(&replica, &cell, &spec.network.namespace);
        // DNS serves the same address, but caches that of the previous pod, or its absence, for up to 30 s.
        let ip = match spec.network.lookup {
            ReplicaLookup::PodStatus => pod_ip,
            ReplicaLookup::Dns => host.clone(),
        };
        let incarnation = cluster_state.incarnation(&cell);
        let identity = CellIdentity { cluster: spec.desired.cluster.clone(), cell, incarnation };
        let fence = Fence { identity, term };
        let pvc = pvcs.get(&replica).cloned();
        Some((replica.clone(), Address { replica, host, ip, token: token.clone(), tls: tls.clone(), fence, pvc }))
    };
    existing.pods.iter().filter_map(address).collect()
}

/// The cluster's DNS names a pod of a headless Service by its IP address, with dashes.
fn gateway_address(validated: &Validated, pod: &Pod) -> Option<(ReplicaName, Address)> {
    let Validated { spec, token, tls, .. } = validated;
    let (key, pod_ip) = (spec.names.gateway(pod)?, pod.status.as_ref()?.pod_ip.clone()?);
    let host = format!("{}.{}.{}.svc", pod_ip.replace(['.', ':'], "-"), spec.names.gateways(), spec.network.namespace);
    let ip = match spec.network.lookup {
        ReplicaLookup::PodStatus => pod_ip,
        ReplicaLookup::Dns => host.clone(),
    };
    let (cluster, cell) = (spec.desired.cluster.clone(), CellName::gateways());
    let identity = CellIdentity { cluster, cell, incarnation: Incarnation::FIRST };
    let (replica, fence) = (ReplicaName::of_gateway(key.as_str()), Fence { identity, term: OperatorTerm::default() });
    Some((key, Address { replica, host, ip, token: token.clone(), tls: tls.clone(), fence, pvc: None }))
}

/// A status request carries no term, because the operator chooses its term from the answers.
pub(crate) async fn statuses(scope: Scope<'_>, validated: &Validated, existing: &ClusterObjects) -> Statuses {
    let mut addresses = addresses(validated, existing, OperatorTerm::default());
    addresses.extend(existing.pods.iter().filter_map(|pod| gateway_address(validated, pod)));
    let requests: Vec<_> = (addresses.iter())
        .map(|(key, at)| scope.context.replicas.status(at).map(move |status| Some((key.clone(), status?))))
        .collect();
    let responses: Vec<_> = stream::iter(requests).buffer_unordered(CONCURRENT_CALLS_MAX).collect().await;
    responses.into_iter().flatten().collect()
}
