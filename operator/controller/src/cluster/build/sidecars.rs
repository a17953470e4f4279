//! Reads the status of a pod's other containers: sidecars and init containers. Pure.
//!
//! Their status is independent of the replica, which may vote while they fail. But an init container keeps the replica
//! from starting, and a sidecar that is not ready takes the pod out of the Service and uses up the cell's disruption
//! budget.

use crds::status::Reason;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;

use crate::cluster::build::pod::CONTAINER;
use crate::cluster::names::Names;
use crate::cluster::update_status::status::Finding;

/// A container that reports no error may take this long to become ready.
const STARTING_MAX: SignedDuration = SignedDuration::from_mins(2);

/// The name of another container that alone keeps the pod from being ready.
pub(crate) fn unready(pod: &Pod) -> Option<&str> {
    let is_cell_ready = containers(pod).any(|container| container.name == CONTAINER && container.ready);
    unready_others(pod).next().filter(|_| is_cell_ready).map(|container| container.name.as_str())
}

/// Reports failing containers, unless the conditions already name a more serious cause.
pub(crate) fn report(names: &Names, pods: &[Pod], now: Timestamp, findings: &mut [Finding]) {
    let pods: Vec<&Pod> = pods.iter().filter(|pod| names.replica(&pod.name_any()).is_some()).collect();
    let failures: Vec<(&Pod, String)> = pods.iter().filter_map(|pod| Some((*pod, failure(pod, now)?))).collect();
    let Some((first, cause)) = failures.first() else { return };
    let message = format!(
        "pod {} is not ready because {cause} (affected pods: {} of {}). Check its log and spec.podTemplate",
        first.name_any(),
        failures.len(),
        pods.len()
    );
    for finding in findings {
        let (holds, applies) = match finding.kind {
            "Degraded" => (true, !finding.holds),
            "Ready" => (false, finding.holds || finding.reason == Reason::Restarting),
            // The Service has no endpoints.
            "Available" => (false, finding.holds && failures.len() == pods.len()),
            _ => continue,
        };
        if applies {
            *finding = Finding::new(finding.kind, holds, Reason::SidecarFailing, message.as_str());
        } else if finding.holds == holds {
            finding.message = format!("{}; {message}", finding.message);
        }
    }
}

fn failure(pod: &Pod, now: Timestamp) -> Option<String> {
    let error = unready_others(pod).find_map(|container| {
        let state = container.state.as_ref()?;
        let waiting = state.waiting.as_ref().and_then(|waiting| waiting.reason.as_deref());
        let is_stuck = waiting.is_some_and(|reason| !matches!(reason, "ContainerCreating" | "PodInitializing"));
        // One text for all phases of a crash loop, so that the status does not change with each.
        let cause = match waiting {
            _ if container.restart_count > 0 => "has exited and is being restarted".to_owned(),
            Some("ErrImagePull" | "ImagePullBackOff") => "has an image that cannot be pulled".to_owned(),
            Some(reason) if is_stuck => format!("cannot start ({reason})"),
            _ => return None,
        };
        Some(format!("its container {} {cause}", container.name))
    });
    error.or_else(|| {
        let since = pod.status.as_ref()?.start_time.as_ref()?.0;
        let name = unready(pod).filter(|_| now.duration_since(since) > STARTING_MAX)?;
        Some(format!("its container {name} fails its readiness probe"))
    })
}

/// An init container that has completed counts as ready. In a terminating pod, all containers are expected to stop.
fn unready_others(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    let is_running = pod.metadata.deletion_timestamp.is_none();
    containers(pod).filter(move |container| is_running && container.name != CONTAINER && !container.ready)
}

fn containers(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status
        .iter()
        .flat_map(|status| status.init_container_statuses.iter().chain(&status.container_statuses).flatten())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(init: &Value, sidecar: &Value, is_cell_ready: bool) -> Pod {
        let containers = json!([sidecar, { "name": "cell", "ready": is_cell_ready }]);
        let status = json!({ "startTime": "1970-01-01T00:00:00Z", "initContainerStatuses": [init], "containerStatuses": containers });
        serde_json::from_value(json!({ "metadata": { "name": "demo-c0-0" }, "status": status })).unwrap()
    }

    fn ready(name: &str) -> Value {
        json!({ "name": name, "ready": true })
    }

    fn waiting(name: &str, reason: &str, restarts: u32) -> Value {
        json!({ "name": name, "ready": false, "restartCount": restarts, "state": { "waiting": { "reason": reason } } })
    }

    #[test]
    fn a_failing_container_is_named_and_a_starting_one_is_not() {
        let at = |pod: &Pod, second| failure(pod, Timestamp::from_second(second).unwrap()).unwrap_or_default();
        let init_fails = pod(&waiting("setup", "CrashLoopBackOff", 2), &waiting("a", "PodInitializing", 0), false);
        assert_eq!(at(&init_fails, 1), "its container setup has exited and is being restarted");
        assert_eq!(unready(&init_fails), None, "the replica does not run");

        let slow = pod(&ready("setup"), &json!({ "name": "a", "ready": false, "state": { "running": {} } }), true);
        assert_eq!((at(&slow, 1).as_str(), unready(&slow)), ("", Some("a")));
        assert_eq!(at(&slow, 121), "its container a fails its readiness probe");
        assert_eq!(at(&pod(&ready("setup"), &ready("a"), false), 121), "", "the replica's own state is not reported");
    }

    #[test]
    fn a_cluster_is_unavailable_only_if_sidecars_keep_every_pod_out_of_the_service() {
        let conditions = |pods: &[Pod]| {
            let healthy = [("Ready", true), ("Degraded", false), ("Available", true)];
            let mut findings = healthy.map(|(kind, holds)| Finding::new(kind, holds, Reason::Serving, ""));
            report(&Names("demo".into()), pods, Timestamp::UNIX_EPOCH, &mut findings);
            findings.map(|finding| finding.holds)
        };
        let good = pod(&ready("setup"), &ready("a"), true);
        let bad = pod(&ready("setup"), &waiting("a", "ImagePullBackOff", 0), true);
        assert_eq!(conditions(std::slice::from_ref(&good)), [true, false, true]);
        assert_eq!(conditions(&[good, bad.clone()]), [false, true, true]);
        assert_eq!(conditions(&[bad]), [false, true, false]);
    }
}
