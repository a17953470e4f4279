//! The gateways' Deployment, PodDisruptionBudget and headless Service, and who decides the number of pods.

use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment};
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde_json::Value;

use crate::cluster::build::network::named_port;
use crate::cluster::build::objects::{cluster_metadata, to_json};
use crate::cluster::build::pod;
use crate::cluster::names::Names;
use crate::cluster::validate::ValidatedSpec;
use crate::replicas::ADMIN_PORT;

/// The number of pods that the operator last scaled the Deployment to.
const SCALED_TO: &str = "chatcells.dev/scaled-to";

/// Selects the gateway pods.
pub(crate) fn selector(names: &Names) -> LabelSelector {
    LabelSelector { match_labels: Some(names.gateway_selector()), match_expressions: None }
}

pub(super) fn deployment(spec: &ValidatedSpec, pods: u32) -> Value {
    // A pod is ready before an old one drains, so its clients have somewhere to go.
    let one_at_a_time =
        RollingUpdateDeployment { max_surge: Some(IntOrString::Int(1)), max_unavailable: Some(IntOrString::Int(0)) };
    let annotations = Some([(SCALED_TO.to_owned(), pods.to_string())].into());
    to_json(&Deployment {
        metadata: ObjectMeta { annotations, ..metadata(spec) },
        spec: Some(DeploymentSpec {
            replicas: Some(i32::try_from(pods).unwrap_or(i32::MAX)),
            selector: selector(&spec.names),
            strategy: Some(DeploymentStrategy {
                type_: Some("RollingUpdate".into()),
                rolling_update: Some(one_at_a_time),
            }),
            template: pod::gateway_template(spec),
            ..DeploymentSpec::default()
        }),
        status: None,
    })
}

/// Leaves the number of pods to an autoscaler or an administrator, unless the desired number has changed.
///
/// Omitting the field would not do: when its only manager stops applying it, the API server resets it to 1.
pub(crate) fn keep_scale(desired: &mut Value, live: &Value) {
    if has_same_scale(desired, live) {
        desired["spec"]["replicas"] = live["spec"]["replicas"].clone();
    }
}

/// The desired Deployment with the template that it has now. None if that changes nothing.
pub(super) fn only_scaled(mut desired: Value, live: &Value) -> Option<Value> {
    desired["spec"]["template"] = live["spec"]["template"].clone();
    (!has_same_scale(&desired, live)).then_some(desired)
}

fn has_same_scale(desired: &Value, live: &Value) -> bool {
    desired["metadata"]["annotations"][SCALED_TO] == live["metadata"]["annotations"][SCALED_TO]
}

pub(super) fn disruption_budget(spec: &ValidatedSpec) -> Value {
    to_json(&PodDisruptionBudget {
        metadata: metadata(spec),
        spec: Some(PodDisruptionBudgetSpec {
            max_unavailable: Some(IntOrString::Int(1)),
            selector: Some(selector(&spec.names)),
            // A gateway that is not ready has no clients, and nothing is lost with it.
            unhealthy_pod_eviction_policy: Some("AlwaysAllow".into()),
            ..PodDisruptionBudgetSpec::default()
        }),
        status: None,
    })
}

/// Gives each pod a DNS name, and declares the admin port to a service mesh.
pub(super) fn headless_service(spec: &ValidatedSpec) -> Value {
    to_json(&Service {
        metadata: metadata(spec),
        spec: Some(ServiceSpec {
            cluster_ip: Some("None".into()),
            publish_not_ready_addresses: Some(true),
            selector: Some(spec.names.gateway_selector()),
            ports: Some(vec![ServicePort { app_protocol: Some("tcp".into()), ..named_port("admin", ADMIN_PORT) }]),
            ..ServiceSpec::default()
        }),
        status: None,
    })
}

fn metadata(spec: &ValidatedSpec) -> ObjectMeta {
    ObjectMeta { labels: Some(spec.names.gateway_labels()), ..cluster_metadata(spec, spec.names.gateways()) }
}
