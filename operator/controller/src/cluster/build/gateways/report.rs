//! `status.gateways` and the condition `GatewaysReady`. Only clusters whose spec asks for gateways have them.

use std::net::{IpAddr, SocketAddr};

use crds::network::GatewayStatus;
use crds::status::Reason;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use super::{Cluster, Gateways, Report, is_rolled_out, is_serving};
use crate::cluster::build::objects::CLIENT_PORT;
use crate::cluster::build::observe::exit_error;
use crate::cluster::update_status::status::{Finding, flip};

const CONDITION: &str = "GatewaysReady";

/// An autoscaler may go beyond the limit of the spec, and the whole status is written whenever one pod changes.
const MEMBERS_MAX: usize = 1_000;

const REPLICAS_SERVE: &str = "the replicas hold the client connections";

impl Report {
    /// For a cluster that wants no gateways, or has no cell that serves yet.
    pub(super) fn without_deployment(Cluster { spec, .. }: Cluster<'_>) -> Self {
        if spec.desired.gateways == 0 {
            return Self::default();
        }
        let (reason, message) =
            (Reason::GatewaysStarting, "the gateways start when the first cell is bootstrapped".to_owned());
        Self { members: None, finding: Some(Finding::new(CONDITION, false, reason, message)) }
    }

    pub(super) fn of(gateways: &Gateways<'_>, cluster: Cluster<'_>) -> Self {
        let members = gateways.pods.iter().take(MEMBERS_MAX).map(|pod| member(pod)).collect();
        let (reason, message) = match &gateways.deployment {
            _ if cluster.hibernation.is_stopped() => (Reason::Hibernated, "spec.hibernate is true".to_owned()),
            Some(deployment) => judge(deployment, gateways),
            None => {
                (Reason::GatewaysStarting, "the gateways start when a replica serves with the current spec".to_owned())
            }
        };
        let finding = Finding::new(CONDITION, reason == Reason::GatewaysServing, reason, message);
        Self { members: Some(members), finding: Some(finding) }
    }

    /// Adds the condition, and its effect on the summary conditions.
    pub(crate) fn add_to(&self, findings: &mut Vec<Finding>) {
        let Some(finding) = &self.finding else { return };
        let affected: &[_] = match finding.reason {
            Reason::GatewaysStarting => &[("Ready", false)],
            Reason::GatewaysFailing => &[("Ready", false), ("Degraded", true)],
            _ => &[],
        };
        for &(kind, holds) in affected {
            flip(findings, Finding { kind, holds, ..finding.clone() });
        }
        findings.push(finding.clone());
    }
}

fn judge(deployment: &Deployment, gateways: &Gateways<'_>) -> (Reason, String) {
    let wanted = deployment.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or_default();
    let ready = gateways.ready();
    let fallback = if ready == 0 { format!(", so {REPLICAS_SERVE}") } else { String::new() };
    let count = format!("{ready} of {wanted} gateways are ready{fallback}");
    if is_rolled_out(deployment) && ready >= usize::try_from(wanted).unwrap_or_default() {
        return (Reason::GatewaysServing, count);
    }
    let crashed = gateways.pods.iter().find_map(|pod| Some(format!("{} exits: {}", pod.name_any(), exit_error(pod)?)));
    match crashed.or_else(|| stalled(deployment)) {
        Some(cause) => (Reason::GatewaysFailing, format!("{count}; {cause}")),
        None if is_rolled_out(deployment) => (Reason::GatewaysStarting, count),
        None => (Reason::GatewaysStarting, format!("{count}; the Deployment is being updated")),
    }
}

/// Why the Deployment's controller cannot create a pod, or has exceeded its progress deadline.
fn stalled(deployment: &Deployment) -> Option<String> {
    let conditions = deployment.status.as_ref()?.conditions.as_ref()?;
    let find = |kind: &str, status: &str| conditions.iter().find(|it| it.type_ == kind && it.status == status);
    find("ReplicaFailure", "True").or_else(|| find("Progressing", "False"))?.message.clone()
}

fn member(pod: &Pod) -> GatewayStatus {
    let ip = pod.status.as_ref().and_then(|status| status.pod_ip.as_ref()?.parse::<IpAddr>().ok());
    let client = ip.map(|ip| SocketAddr::new(ip, CLIENT_PORT).to_string());
    GatewayStatus { name: pod.name_any(), client, ready: is_serving(pod) }
}
