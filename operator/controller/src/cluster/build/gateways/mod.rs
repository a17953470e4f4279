//! Gateways without storage: a Deployment behind the client Service. Pure, and part of the build step.
//!
//! Kubernetes rolls and scales the pods. The operator decides three things:
//!
//! * **Whether the Deployment exists.** It is created once a cell serves.
//! * **When its template changes.** Only after a replica serves with the new spec, so gateways share the replicas' canary,
//!   update policy and maintenance windows.
//! * **What the client Service selects.** Only the gateways while one of them is ready, and otherwise all pods of the cluster.
//!
//! `objects.rs` builds the objects, and `report.rs` the status.

mod objects;
mod report;

use cell_types::Level;
use crds::network::GatewayStatus;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use planner::{Levels, Observed};
use serde_json::{Value, json};

pub(crate) use objects::{keep_scale, selector};

use crate::cluster::build::changes::{has_same_hash, text};
use crate::cluster::build::deletable::{Delete, Kind};
use crate::cluster::build::hibernation::State;
use crate::cluster::build::observe::{cell_of, is_up_to_date};
use crate::cluster::build::pod::CONTAINER;
use crate::cluster::build::steps::Steps;
use crate::cluster::build::upgrade::Progress;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::survey::Statuses;
use crate::cluster::names::{GATEWAY_LABEL, Names};
use crate::cluster::update_status::availability::is_ready;
use crate::cluster::update_status::status::Finding;
use crate::cluster::validate::ValidatedSpec;

/// The existing objects of a cluster's gateways.
pub(crate) struct Gateways<'a> {
    names: &'a Names,
    existing: &'a ClusterObjects,
    deployment: Option<Deployment>,
    /// Including those that are terminating.
    pods: Vec<&'a Pod>,
    /// The lowest feature level that a responding gateway supports.
    lowest_supported: Option<Level>,
}

/// The gateways' part of the status.
#[derive(Default)]
pub(crate) struct Report {
    pub(crate) members: Option<Vec<GatewayStatus>>,
    finding: Option<Finding>,
}

/// What the gateways depend on.
#[derive(Clone, Copy)]
pub(crate) struct Cluster<'a> {
    pub(crate) spec: &'a ValidatedSpec,
    pub(crate) observed: &'a Observed,
    pub(crate) levels: &'a Progress,
    pub(crate) hibernation: &'a State,
}

impl<'a> Gateways<'a> {
    pub(crate) fn of(names: &'a Names, existing: &'a ClusterObjects, statuses: &Statuses) -> Self {
        let pods: Vec<&Pod> = existing.pods.iter().filter(|pod| names.gateway(pod).is_some()).collect();
        let responses = pods.iter().filter_map(|pod| statuses.get(&names.gateway(pod)?));
        let lowest_supported = responses.map(|status| status.level_supported).min();
        let deployment = live(existing, "Deployment", &names.gateways())
            .map(|live| serde_json::from_value(live.clone()).expect("it was read as a Deployment"));
        Self { names, existing, deployment, pods, lowest_supported }
    }

    /// The levels of the replicas, lowered to what the gateways support. That is unknown until all gateway pods have `image`.
    /// One that has it and does not respond, for example because no node has room, holds nothing up.
    pub(crate) fn limit(&self, levels: Levels, image: &str) -> Levels {
        let Some(deployment) = &self.deployment else { return levels };
        let pod = deployment.spec.as_ref().and_then(|spec| spec.template.spec.as_ref());
        let container = pod.and_then(|pod| pod.containers.iter().find(|container| container.name == CONTAINER));
        let has_image = container.is_some_and(|container| container.image.as_deref() == Some(image));
        let supported = levels.supported.filter(|_| has_image && is_rolled_out(deployment));
        Levels { supported: supported.map(|level| level.min(self.lowest_supported.unwrap_or(level))), ..levels }
    }

    /// Adds the gateways' objects to `steps`, and points the client Service in it at them.
    pub(crate) fn plan(&self, cluster: Cluster<'_>, steps: &mut Steps) -> Report {
        let Cluster { spec, levels, hibernation, .. } = cluster;
        if spec.desired.gateways == 0 || levels.level.is_none_or(|level| level < Level::OLDEST) {
            steps.deletes.extend(self.remove());
            return Report::without_deployment(cluster);
        }
        let pods = if hibernation.is_stopped() { 0 } else { spec.desired.gateways };
        let mut deployment = Some(objects::deployment(spec, pods));
        if !has_proven_spec(cluster, self.existing, &steps.objects) {
            let live = live(self.existing, "Deployment", &self.names.gateways());
            deployment = deployment.zip(live).and_then(|(desired, live)| objects::only_scaled(desired, live));
        }
        if pods > 0 && self.ready() > 0 {
            let is_client_service =
                |object: &&mut Value| object["kind"] == "Service" && object["metadata"]["name"] == *self.names.0;
            for service in steps.objects.iter_mut().filter(is_client_service) {
                service["spec"]["selector"] = json!(self.names.gateway_selector());
            }
        }
        steps.objects.extend([objects::headless_service(spec), objects::disruption_budget(spec)]);
        steps.objects.extend(deployment);
        Report::of(self, cluster)
    }

    /// The pods that the Service sends new clients to.
    fn ready(&self) -> usize {
        self.pods.iter().filter(|pod| is_serving(pod)).count()
    }

    /// The pods stay until the client Service selects the replicas again. The other objects go after the Deployment,
    /// because the operator reads Deployments only while one of those exists.
    fn remove(&self) -> Vec<Delete> {
        let service = live(self.existing, "Service", &self.names.0);
        if service.is_some_and(|service| !service["spec"]["selector"][GATEWAY_LABEL].is_null()) {
            return Vec::new();
        }
        let name = self.names.gateways();
        let delete = |kind_name: &str, kind: Kind| {
            let metadata = &live(self.existing, kind_name, &name)?["metadata"];
            // An administrator's own object may have the same name and the cluster's label.
            let is_ours = !metadata["labels"][GATEWAY_LABEL].is_null();
            (is_ours && metadata["deletionTimestamp"].is_null()).then(|| Delete {
                kind,
                name: name.clone(),
                uid: text(&metadata["uid"]).to_owned(),
            })
        };
        match self.deployment {
            Some(_) => Vec::from_iter(delete("Deployment", Kind::Deployment)),
            None => delete("PodDisruptionBudget", Kind::Budget)
                .into_iter()
                .chain(delete("Service", Kind::Service))
                .collect(),
        }
    }
}

fn live<'a>(existing: &'a ClusterObjects, kind: &str, name: &str) -> Option<&'a Value> {
    existing.others.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name)
}

fn is_serving(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_none() && is_ready(pod)
}

/// Every pod that is not terminating has the newest template.
fn is_rolled_out(deployment: &Deployment) -> bool {
    deployment.status.as_ref().is_some_and(|status| {
        status.observed_generation == deployment.metadata.generation
            && status.updated_replicas.unwrap_or_default() == status.replicas.unwrap_or_default()
    })
}

/// Whether a replica that was started with the current spec is serving. `desired` has the StatefulSets of that spec.
fn has_proven_spec(cluster: Cluster<'_>, existing: &ClusterObjects, desired: &[Value]) -> bool {
    // Until Kubernetes has seen every new template, no replica counts as outdated.
    if !existing.sets.iter().all(is_up_to_date) {
        return false;
    }
    let serving = existing.sets.iter().find(|set| {
        let cell_state = cell_of(set).and_then(|cell| cluster.observed.cells.get(&cell));
        let mut slots = cell_state.into_iter().flat_map(|cell_state| cell_state.slots.values());
        slots.any(|slot| {
            !slot.outdated && !slot.terminating && slot.status.as_ref().is_some_and(|status| status.serving)
        })
    });
    serving.is_some_and(|set| {
        let name = set.metadata.name.as_deref().unwrap_or_default();
        let desired =
            desired.iter().find(|object| object["kind"] == "StatefulSet" && object["metadata"]["name"] == name);
        desired.is_some_and(|desired| has_same_hash(desired, set))
    })
}
