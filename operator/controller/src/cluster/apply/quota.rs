//! Decides whether ResourceQuotas admit a pod once its predecessor is gone. Pure.
//!
//! A dry run cannot show that: it counts both pods, and names only the first quota that they exceed.

use std::collections::BTreeMap;

use crds::quantity::thousandths;
use k8s_openapi::api::core::v1::{Container, PodSpec, ResourceQuota};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt;

/// Whether a refusal reads `exceeded quota: NAME, requested: A=1,B=2, used: ..., limited: ...`.
pub(crate) fn is_exceeded(refusal: &str) -> bool {
    refusal.contains("exceeded quota: ")
}

/// Names a limit that the new pod exceeds even without the old one. None if it fits.
pub(crate) fn shortage(quotas: &[ResourceQuota], old: &PodSpec, new: &PodSpec, refusal: &str) -> Option<String> {
    // These amounts include what admission has added to the pod, such as defaults and sidecars.
    let requested = requested(refusal);
    quotas.iter().filter(|quota| applies(quota, new)).find_map(|quota| {
        let status = quota.status.as_ref()?;
        let (resource, hard) = status.hard.iter().flatten().find(|(resource, hard)| {
            let needed = requested.get(resource.as_str()).copied().unwrap_or_else(|| usage(new, resource));
            let released = if applies(quota, old) { usage(old, resource) } else { 0 };
            let used = amount(status.used.as_ref(), resource).unwrap_or_default().saturating_sub(released);
            needed > 0 && thousandths(&hard.0).is_some_and(|hard| used.saturating_add(needed) > hard)
        })?;
        Some(format!("Even without the old pod, it exceeds {resource}={} of the quota {}", hard.0, quota.name_any()))
    })
}

fn requested(refusal: &str) -> BTreeMap<&str, u128> {
    let list = refusal.split_once(", requested: ").and_then(|(_, rest)| rest.split(", used: ").next());
    let entries = list.unwrap_or_default().split(',').filter_map(|entry| entry.split_once('='));
    entries.filter_map(|(resource, quantity)| Some((resource, thousandths(quantity)?))).collect()
}

/// A replica has no deadline, and always requests resources. Any other scope is left to the dry run.
fn applies(quota: &ResourceQuota, pod: &PodSpec) -> bool {
    let class = pod.priority_class_name.as_ref().filter(|class| !class.is_empty());
    let matches = |scope: &str, operator: &str, values: &[String]| match (scope, operator) {
        ("NotTerminating" | "NotBestEffort", _) => true,
        ("PriorityClass", "Exists") => class.is_some(),
        ("PriorityClass", "DoesNotExist") => class.is_none(),
        ("PriorityClass", "In") => class.is_some_and(|class| values.contains(class)),
        ("PriorityClass", "NotIn") => class.is_none_or(|class| !values.contains(class)),
        _ => false,
    };
    let Some(spec) = &quota.spec else { return true };
    let mut expressions = spec.scope_selector.iter().flat_map(|selector| selector.match_expressions.iter().flatten());
    spec.scopes.iter().flatten().all(|scope| matches(scope, "Exists", &[]))
        && expressions.all(|it| matches(&it.scope_name, &it.operator, it.values.as_deref().unwrap_or_default()))
}

/// What a pod counts against one entry of a quota, in thousandths.
fn usage(pod: &PodSpec, entry: &str) -> u128 {
    if matches!(entry, "pods" | "count/pods") {
        return 1_000;
    }
    let limited = entry.strip_prefix("limits.");
    let resource = limited.or_else(|| entry.strip_prefix("requests.")).unwrap_or(entry);
    let of = |container: &Container| {
        let Some(resources) = &container.resources else { return 0 };
        let request = amount(resources.requests.as_ref(), resource).filter(|_| limited.is_none());
        // A request defaults to the limit.
        request.or_else(|| amount(resources.limits.as_ref(), resource)).unwrap_or_default()
    };
    // An init container runs beside the sidecars that precede it.
    let (mut sidecars, mut peak) = (0_u128, 0);
    for container in pod.init_containers.iter().flatten() {
        let running = sidecars.saturating_add(of(container));
        peak = running.max(peak);
        if container.restart_policy.as_deref() == Some("Always") {
            sidecars = running;
        }
    }
    let total = pod.containers.iter().map(of).fold(sidecars, u128::saturating_add).max(peak);
    total.saturating_add(amount(pod.overhead.as_ref(), resource).filter(|_| total > 0).unwrap_or_default())
}

fn amount(amounts: Option<&BTreeMap<String, Quantity>>, resource: &str) -> Option<u128> {
    thousandths(&amounts?.get(resource)?.0)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const FULL: &str =
        "pods \"demo-c0-1\" is forbidden: exceeded quota: count, requested: pods=1, used: pods=3, limited: pods=3";

    fn pod(memory: &str) -> PodSpec {
        let container = json!({ "name": "cell", "resources": { "limits": { "memory": memory } } });
        serde_json::from_value(json!({ "containers": [container] })).unwrap()
    }

    fn quota(name: &str, resource: &str, used: &str, hard: &str, spec: &Value) -> ResourceQuota {
        let status = json!({ "hard": { resource: hard }, "used": { resource: used } });
        serde_json::from_value(json!({ "metadata": { "name": name }, "spec": spec, "status": status })).unwrap()
    }

    #[test]
    fn a_full_quota_admits_a_successor_that_fits_into_the_room_of_the_old_pod() {
        let quotas = [
            quota("count", "pods", "3", "3", &json!({})),
            quota("ram", "requests.memory", "3Gi", "3584Mi", &json!({})),
        ];
        assert_eq!(shortage(&quotas, &pod("1Gi"), &pod("1.5Gi"), FULL), None);
        assert_eq!(
            shortage(&quotas, &pod("1Gi"), &pod("2Gi"), FULL).unwrap(),
            "Even without the old pod, it exceeds requests.memory=3584Mi of the quota ram"
        );
    }

    #[test]
    fn a_quota_below_its_usage_refuses_even_an_equal_successor() {
        assert!(shortage(&[quota("count", "pods", "3", "2", &json!({}))], &pod("1Gi"), &pod("1Gi"), FULL).is_some());
    }

    #[test]
    fn what_admission_adds_to_the_pod_counts() {
        let refusal =
            "exceeded quota: ram, requested: limits.memory=1152Mi, used: limits.memory=3Gi, limited: limits.memory=3Gi";
        let quotas = [quota("ram", "limits.memory", "3Gi", "3Gi", &json!({}))];
        assert!(shortage(&quotas, &pod("1Gi"), &pod("1Gi"), refusal).is_some());
    }

    #[test]
    fn an_old_pod_of_another_priority_class_releases_nothing() {
        let scope = json!({ "scopeName": "PriorityClass", "operator": "In", "values": ["high"] });
        let quotas = [quota("count", "pods", "3", "3", &json!({ "scopeSelector": { "matchExpressions": [scope] } }))];
        let high = PodSpec { priority_class_name: Some("high".into()), ..pod("1Gi") };
        assert!(shortage(&quotas, &pod("1Gi"), &high, FULL).is_some());
        assert_eq!(shortage(&quotas, &high, &high, FULL), None);
        assert_eq!(shortage(&quotas, &high, &pod("1Gi"), FULL), None);
    }

    #[test]
    fn sidecars_add_up_and_init_containers_do_not() {
        let init = |memory: &str, policy: Option<&str>| Container {
            restart_policy: policy.map(str::to_owned),
            ..pod(memory).containers.remove(0)
        };
        let with = |containers| usage(&PodSpec { init_containers: Some(containers), ..pod("4") }, "memory");
        assert_eq!(with(vec![init("1", Some("Always")), init("2", None)]), 5_000);
        assert_eq!(with(vec![init("1", Some("Always")), init("6", None)]), 7_000);
    }
}
