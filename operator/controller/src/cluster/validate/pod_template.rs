//! Applies `spec.podTemplate` to the operator's pod template, and refuses a result that would break a cell. Pure.
//!
//! The checks compare the merged template with the operator's, so they cover every way to write a change, including
//! `null` and `$patch`.

use crds::pod_template::Overlay;
use k8s_openapi::api::core::v1::{Container, PodSpec, PodTemplateSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;

use crate::cluster::build::objects::{CellSet, to_json};
use crate::cluster::build::pod::{self, CONTAINER};
use crate::cluster::validate::ValidatedSpec;

/// The operator or the StatefulSet controller sets these labels and annotations.
const RESERVED_PREFIXES: [&str; 4] =
    ["chatcells.dev/", "statefulset.kubernetes.io/", "apps.kubernetes.io/pod-index", "controller-revision-hash"];

const IS_OURS: &str = "the operator sets it, and the replica depends on it";

/// A field of `spec.podTemplate` that a cell cannot work with.
#[derive(Debug, thiserror::Error)]
#[error("spec.podTemplate.{path} is refused: {why}")]
pub(crate) struct Error {
    path: String,
    why: String,
}

fn refuse_if(is_wrong: bool, path: &str, why: &str) -> Result<(), Error> {
    if is_wrong { Err(Error { path: path.escape_debug().to_string(), why: why.to_owned() }) } else { Ok(()) }
}

pub(crate) fn merge(ours: PodTemplateSpec, overlay: &Overlay) -> PodTemplateSpec {
    let volumes = ours.spec.as_ref().and_then(|pod| pod.volumes.as_ref()).map_or(0, Vec::len);
    let mut merged = overlay.over(ours);
    if let Some(pod) = &mut merged.spec {
        keep_files_accessible(pod, overlay, volumes);
    }
    merged
}

/// Lets the replica use its files under any user ID. The first `our_volumes` volumes are the operator's.
fn keep_files_accessible(pod: &mut PodSpec, overlay: &Overlay, our_volumes: usize) {
    let chosen = overlay.values().spec.as_ref().and_then(|pod| pod.security_context.as_ref()?.fs_group);
    let of_container = pod.containers.first().and_then(|cell| cell.security_context.as_ref()?.run_as_user);
    match pod.security_context.as_mut().filter(|context| context.fs_group.is_some()) {
        // The kubelet makes the files of an earlier user writable only when the group changes.
        Some(context) => context.fs_group = chosen.or(of_container).or(context.run_as_user).or(context.fs_group),
        // Unless the platform assigns a group, the files of a Secret belong to root.
        None => {
            for volume in pod.volumes.iter_mut().flatten().take(our_volumes) {
                volume.secret.iter_mut().for_each(|secret| secret.default_mode = Some(0o444));
                volume.projected.iter_mut().for_each(|secrets| secrets.default_mode = Some(0o444));
            }
        }
    }
}

/// The templates of a cluster's cells differ only in values, so one cell stands for all.
pub(crate) fn check(spec: &ValidatedSpec) -> Result<(), Error> {
    let cell = "c0".parse().expect("c0 is a cell name");
    let ours = pod::base_template(spec, &CellSet { cell, pods: 1, peers: 1, recovery: None, custody: <_>::default() });
    let merged = spec.pods.template.over(ours.clone());
    check_metadata(&ours.metadata.unwrap_or_default(), &merged.metadata.unwrap_or_default())?;
    let (ours, merged) = (ours.spec.unwrap_or_default(), merged.spec.unwrap_or_default());
    check_pod(&ours, &merged)?;
    let is_first = merged.containers.first().is_some_and(|first| first.name == CONTAINER);
    refuse_if(!is_first, "spec.containers", "the container `cell` cannot be removed or replaced")?;
    let (our_cell, cell) = (&ours.containers[0], &merged.containers[0]);
    check_cell(our_cell, cell)?;
    let sidecars = merged.containers[1..].iter().map(|container| ("containers", container));
    let init = merged.init_containers.iter().flatten().map(|container| ("initContainers", container));
    sidecars.chain(init).try_for_each(|(list, container)| check_added(our_cell, list, container))
}

fn check_metadata(ours: &ObjectMeta, merged: &ObjectMeta) -> Result<(), Error> {
    let (ours, merged) = (to_json(ours), to_json(merged));
    for field in keys(&merged) {
        let is_other = field != "labels" && field != "annotations";
        refuse_if(is_other, &format!("metadata.{field}"), "only labels and annotations can be set")?;
    }
    for field in ["labels", "annotations"] {
        let (ours, merged) = (&ours[field], &merged[field]);
        let reserved = keys(merged).filter(|key| RESERVED_PREFIXES.iter().any(|prefix| key.starts_with(prefix)));
        for key in keys(ours).chain(reserved) {
            let why = "it is reserved for the operator and the StatefulSet controller";
            refuse_if(ours[key] != merged[key], &format!("metadata.{field}[{key}]"), why)?;
        }
    }
    Ok(())
}

fn keys(map: &Value) -> impl Iterator<Item = &str> {
    map.as_object().into_iter().flat_map(|map| map.keys().map(String::as_str))
}

fn check_pod(ours: &PodSpec, pod: &PodSpec) -> Result<(), Error> {
    let by_name = "replicas find each other by their names in the cluster's DNS";
    let lacks_search_path = match pod.dns_policy.as_deref() {
        Some("Default") => true,
        Some("None") => pod.dns_config.as_ref().is_none_or(|config| config.searches.is_none()),
        _ => false,
    };
    let grace_s = ours.termination_grace_period_seconds.unwrap_or_default();
    let drains = format!("a replica needs {grace_s} seconds to drain; raise spec.gateway.drainRate to shorten that");
    let keeps_running = "a replica must keep running";
    for (is_wrong, field, why) in [
        (pod.hostname.is_some(), "hostname", by_name),
        (pod.subdomain.is_some(), "subdomain", by_name),
        (lacks_search_path, "dnsPolicy", by_name),
        (pod.host_network == Some(true), "hostNetwork", "each replica needs its own address"),
        (pod.node_name.is_some(), "nodeName", "it bypasses the scheduler, which binds volumes; use nodeSelector"),
        (pod.restart_policy.as_ref().is_some_and(|policy| policy != "Always"), "restartPolicy", keeps_running),
        (pod.active_deadline_seconds.is_some(), "activeDeadlineSeconds", keeps_running),
        (pod.ephemeral_containers.is_some(), "ephemeralContainers", "use `kubectl debug`"),
        (pod.termination_grace_period_seconds < Some(grace_s), "terminationGracePeriodSeconds", drains.as_str()),
    ] {
        refuse_if(is_wrong, &format!("spec.{field}"), why)?;
    }
    let has_data = pod.volumes.iter().flatten().any(|volume| volume.name == "data");
    refuse_if(has_data, "spec.volumes[data]", "this is the name of the replica's PVC; use spec.storage")?;
    check_items_stay("spec.volumes", ours.volumes.as_deref(), pod.volumes.as_deref(), |volume| volume.name.clone())
}

fn check_cell(ours: &Container, cell: &Container) -> Result<(), Error> {
    let path = |field: &str| format!("spec.containers[{CONTAINER}].{field}");
    refuse_if(ours.image != cell.image, &path("image"), "use spec.image")?;
    let (our_json, json) = (to_json(ours), to_json(cell));
    let handlers = ["startupProbe", "readinessProbe", "livenessProbe"]
        .into_iter()
        .flat_map(|probe| ["httpGet", "exec", "tcpSocket", "grpc"].map(|handler| format!("{probe}.{handler}")));
    let fields = ["command", "args", "lifecycle.preStop", "terminationMessagePolicy"].map(str::to_owned);
    for field in fields.into_iter().chain(handlers) {
        let pointer = format!("/{}", field.replace('.', "/"));
        refuse_if(our_json.pointer(&pointer) != json.pointer(&pointer), &path(&field), IS_OURS)?;
    }
    check_items_stay(&path("env"), ours.env.as_deref(), cell.env.as_deref(), |variable| variable.name.clone())?;
    check_items_stay(&path("ports"), ours.ports.as_deref(), cell.ports.as_deref(), |port| {
        port.container_port.to_string()
    })?;
    let our_mounts = ours.volume_mounts.as_deref().unwrap_or_default();
    let mounts = cell.volume_mounts.as_deref();
    check_items_stay(&path("volumeMounts"), Some(our_mounts), mounts, |mount| mount.mount_path.clone())?;
    for added in mounts.into_iter().flatten().filter(|mount| !our_mounts.contains(mount)) {
        let top = added.mount_path.split('/').find(|part| !part.is_empty());
        let hides = top.is_none_or(|top| top == "cell" || our_mounts.iter().any(|mount| mount.name == top));
        refuse_if(hides, &path(&format!("volumeMounts[{}]", added.mount_path)), "it hides files of the replica")?;
    }
    Ok(())
}

fn check_items_stay<T: PartialEq>(
    path: &str,
    ours: Option<&[T]>,
    merged: Option<&[T]>,
    name: fn(&T) -> String,
) -> Result<(), Error> {
    let changed = ours.into_iter().flatten().find(|item| !merged.unwrap_or_default().contains(item));
    changed.map_or(Ok(()), |item| refuse_if(true, &format!("{path}[{}]", name(item)), IS_OURS))
}

/// A sidecar or an init container.
fn check_added(cell: &Container, list: &str, added: &Container) -> Result<(), Error> {
    let path = format!("spec.{list}[{}]", added.name);
    refuse_if(added.name == CONTAINER, &path, "this is the name of the replica's container")?;
    let why = "it has no image. To change the replica's container, use the name `cell`";
    refuse_if(added.image.is_none(), &path, why)?;
    for port in added.ports.iter().flatten() {
        let mut ours = cell.ports.iter().flatten();
        let is_taken = ours.any(|ours| ours.container_port == port.container_port || ours.name == port.name);
        let why = "the replica has a port of this number or name";
        refuse_if(is_taken, &format!("{path}.ports[{}]", port.container_port), why)?;
    }
    Ok(())
}
