//! The pod templates of a cell and of the gateways. Any change to the first restarts every replica, so `tests/objects.rs`
//! pins it.

use std::collections::BTreeMap;

use cell_types::replica::CONNECTIONS_MAX;
use crds::pods::{Spread, UserIds};
use crds::resources::{Amounts, Requirements};
use k8s_openapi::api::core::v1::{
    Affinity, Capabilities, ConfigMapKeySelector, ConfigMapVolumeSource, Container, ContainerPort,
    EmptyDirVolumeSource, EnvVar, EnvVarSource, ExecAction, HTTPGetAction, Lifecycle, LifecycleHandler,
    LocalObjectReference, NodeAffinity, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, ObjectFieldSelector,
    PodAffinityTerm, PodAntiAffinity, PodSecurityContext, PodSpec, PodTemplateSpec, Probe, ResourceRequirements,
    SeccompProfile, SecretVolumeSource, SecurityContext, Toleration, TopologySpreadConstraint, Volume, VolumeMount,
    WeightedPodAffinityTerm,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::cluster::apply::pod_metadata::{recommended_labels, tag};
use crate::cluster::build::flags::{drain_command, gateway_flags, replica_flags};
use crate::cluster::build::gateways;
use crate::cluster::build::objects::{CLIENT_PORT, CellSet, METRICS_PORT, PEER_PORT, cell_selector, to_json};
use crate::cluster::dereference::cluster_state::SEEDS;
use crate::cluster::names::INCARNATION_LABEL;
use crate::cluster::validate::ValidatedSpec;
use crate::cluster::validate::backend::{self, API_PORT};
use crate::cluster::validate::{pod_template, stores};
use crate::replicas::ADMIN_PORT;

/// The user ID in the images.
const USER: i64 = 65532;

/// The files of a Secret are readable by the pod's group.
pub(crate) const SECRET_MODE: i32 = 0o440;

/// Added to the time for redirecting clients: up to 7 s around that, 10 s after SIGTERM, and the rest for a slow node.
const GRACE_S: u32 = 20;

/// The name of the replica's container. Admission webhooks may add others to the pod.
pub(crate) const CONTAINER: &str = "cell";

pub(crate) const ZONE_LABEL: &str = "topology.kubernetes.io/zone";
const NODE_LABEL: &str = "kubernetes.io/hostname";

/// Repeats the ServiceAccount's annotations. A pod gets its workload identity when it is created, so a change must
/// replace the pods.
const IDENTITY_ANNOTATION: &str = "chatcells.dev/service-account";

/// A replica answers no probe before it has opened its volume, and one that is killed meanwhile has to start over.
const STARTUP_MAX_S: i32 = 3_600;

/// What a pod runs.
#[derive(Clone, Copy)]
enum Role<'a> {
    Replica(&'a CellSet),
    Gateway,
}

impl Role<'_> {
    /// Selects the pods that should not share a node or a zone.
    fn siblings(self, spec: &ValidatedSpec) -> LabelSelector {
        match self {
            Self::Replica(set) => cell_selector(&spec.names, &set.cell),
            Self::Gateway => gateways::selector(&spec.names),
        }
    }
}

pub(crate) fn template(spec: &ValidatedSpec, set: &CellSet) -> PodTemplateSpec {
    pod_template::merge(base_template(spec, set), &spec.pods.template)
}

/// The template without `spec.podTemplate`.
pub(crate) fn base_template(spec: &ValidatedSpec, set: &CellSet) -> PodTemplateSpec {
    let mut labels = spec.names.labels(Some(&set.cell));
    if let Some(recovery) = &set.recovery {
        labels.insert(INCARNATION_LABEL.to_owned(), recovery.incarnation.to_string());
    }
    with_labels(spec, Role::Replica(set), labels)
}

pub(crate) fn gateway_template(spec: &ValidatedSpec) -> PodTemplateSpec {
    let mut labels = spec.names.gateway_labels();
    labels.extend(recommended_labels(&spec.names.0, "gateway", tag(&spec.pods.image), None));
    let mut template = pod_template::merge(with_labels(spec, Role::Gateway, labels), &spec.pods.template);
    template.spec.iter_mut().for_each(add_missing_volumes);
    template
}

/// `spec.podTemplate` may mount a volume that only replicas have, such as `data`. A gateway gets an empty one instead.
fn add_missing_volumes(pod: &mut PodSpec) {
    let volumes = pod.volumes.get_or_insert_default();
    let containers = pod.containers.iter().chain(pod.init_containers.iter().flatten());
    for VolumeMount { name, .. } in containers.flat_map(|container| container.volume_mounts.iter().flatten()) {
        if !volumes.iter().any(|volume| volume.name == *name) {
            let empty_dir = Some(EmptyDirVolumeSource::default());
            volumes.push(Volume { name: name.clone(), empty_dir, ..Volume::default() });
        }
    }
}

fn with_labels(spec: &ValidatedSpec, role: Role<'_>, labels: BTreeMap<String, String>) -> PodTemplateSpec {
    let identity = spec.account_annotations.as_ref().map(|annotations| to_json(annotations).to_string());
    let annotations = identity.map(|identity| BTreeMap::from([(IDENTITY_ANNOTATION.to_owned(), identity)]));
    PodTemplateSpec {
        metadata: Some(ObjectMeta { labels: Some(labels), annotations, ..ObjectMeta::default() }),
        spec: Some(pod(spec, role)),
    }
}

fn pod(spec: &ValidatedSpec, role: Role<'_>) -> PodSpec {
    let pods = &spec.pods;
    let connections = spec.desired.limits.connections_max.map_or(CONNECTIONS_MAX, u32::from);
    let grace_s = connections.div_ceil(pods.drain_rate).saturating_add(GRACE_S);
    let pull_secrets = pods.pull_secrets.iter().map(|name| LocalObjectReference { name: name.clone() });
    let volumes = volumes(spec, role);
    let user = (pods.user_ids == UserIds::Fixed).then_some(USER);
    PodSpec {
        service_account_name: Some(spec.names.account()),
        automount_service_account_token: Some(false),
        image_pull_secrets: Some(pull_secrets.collect()),
        enable_service_links: Some(false),
        termination_grace_period_seconds: Some(i64::from(grace_s)),
        affinity: Some(Affinity {
            node_affinity: node_affinity(&pods.zones),
            pod_anti_affinity: Some(anti_affinity(spec, role)),
            pod_affinity: None,
        }),
        node_selector: Some(pods.node_selector.clone()),
        tolerations: pods.tolerations.clone().map(|all| all.into_iter().map(toleration).collect()),
        topology_spread_constraints: Some(spread_constraints(spec, role)),
        security_context: Some(PodSecurityContext {
            run_as_non_root: Some(true),
            run_as_user: user,
            run_as_group: user,
            fs_group: user,
            fs_group_change_policy: Some("OnRootMismatch".into()),
            seccomp_profile: Some(SeccompProfile { type_: "RuntimeDefault".into(), localhost_profile: None }),
            ..PodSecurityContext::default()
        }),
        containers: vec![container(spec, role, &volumes)],
        volumes: Some(volumes),
        ..PodSpec::default()
    }
}

fn container(spec: &ValidatedSpec, role: Role<'_>, volumes: &[Volume]) -> Container {
    let port = |name: &str, port: u16| ContainerPort {
        name: Some(name.into()),
        container_port: port.into(),
        protocol: Some("TCP".into()),
        ..ContainerPort::default()
    };
    let is_replica = matches!(role, Role::Replica(_));
    let mut ports = vec![port("chat", CLIENT_PORT)];
    ports.extend(is_replica.then(|| port("peers", PEER_PORT)));
    ports.extend([port("admin", ADMIN_PORT), port("metrics", METRICS_PORT)]);
    ports.extend((is_replica && spec.backend.has_api).then(|| port("api", API_PORT)));
    let (arguments, requirements) = match role {
        Role::Replica(set) => (replica_flags(spec, set), &spec.pods.resources),
        Role::Gateway => (gateway_flags(spec), &spec.pods.gateway_resources),
    };
    let drain = ExecAction { command: Some(drain_command(&spec.pods)) };
    let pre_stop = LifecycleHandler { exec: Some(drain), ..LifecycleHandler::default() };
    Container {
        name: CONTAINER.into(),
        image: Some(spec.pods.image.clone()),
        args: Some(arguments),
        env: Some(environment(spec, role)),
        ports: Some(ports),
        lifecycle: Some(Lifecycle { pre_stop: Some(pre_stop), ..Lifecycle::default() }),
        termination_message_policy: Some("FallbackToLogsOnError".into()),
        startup_probe: Some(probe("/livez", 1, STARTUP_MAX_S)),
        readiness_probe: Some(probe("/readyz", 1, 2)),
        liveness_probe: Some(probe("/livez", 5, 3)),
        resources: Some(resources(requirements)),
        security_context: Some(SecurityContext {
            allow_privilege_escalation: Some(false),
            read_only_root_filesystem: Some(true),
            capabilities: Some(Capabilities { drop: Some(vec!["ALL".into()]), add: None }),
            ..SecurityContext::default()
        }),
        volume_mounts: Some(mounts(role, volumes)),
        ..Container::default()
    }
}

fn probe(path: &str, period_s: i32, failures: i32) -> Probe {
    let port = IntOrString::String("metrics".into());
    Probe {
        http_get: Some(HTTPGetAction { path: Some(path.into()), port, ..HTTPGetAction::default() }),
        period_seconds: Some(period_s),
        timeout_seconds: Some(2),
        failure_threshold: Some(failures),
        ..Probe::default()
    }
}

fn resources(Requirements { requests, limits }: &Requirements) -> ResourceRequirements {
    let amounts = |of: &Amounts| of.iter().map(|(name, amount)| (name.clone(), Quantity(amount.to_string()))).collect();
    ResourceRequirements { requests: Some(amounts(requests)), limits: Some(amounts(limits)), claims: None }
}

fn environment(spec: &ValidatedSpec, role: Role<'_>) -> Vec<EnvVar> {
    let from = |name: &str, source: EnvVarSource| EnvVar { name: name.into(), value: None, value_from: Some(source) };
    let (identity, field_path) = match role {
        Role::Replica(_) => ("ORDINAL", "metadata.labels['apps.kubernetes.io/pod-index']"),
        Role::Gateway => ("GATEWAY_NAME", "metadata.name"),
    };
    let field = ObjectFieldSelector { field_path: field_path.to_owned(), api_version: None };
    let seeds = ConfigMapKeySelector { name: spec.names.cluster_state(), key: SEEDS.into(), optional: None };
    let mut variables = vec![
        from(identity, EnvVarSource { field_ref: Some(field), ..EnvVarSource::default() }),
        from("SEEDS", EnvVarSource { config_map_key_ref: Some(seeds), ..EnvVarSource::default() }),
    ];
    if spec.pods.authorities_config_map.is_some() {
        let value = Some("/authorities/ca.crt".to_owned());
        variables.push(EnvVar { name: "CHATCELLS_EXTRA_CA_CERTS".into(), value, value_from: None });
    }
    let setting =
        |(name, value): (&str, &str)| EnvVar { name: name.into(), value: Some(value.into()), value_from: None };
    variables.extend(spec.desired.environment.variables().map(setting));
    if let Role::Replica(set) = role {
        variables.extend(set.custody.variables().map(|(name, value)| EnvVar {
            name: name.into(),
            value: Some(value),
            value_from: None,
        }));
        let of_stores = stores::variables(&spec.desired, spec.replace_after);
        variables.extend(of_stores.iter().chain(&backend::variables(spec)).map(|(name, value)| setting((name, value))));
    }
    variables
}

/// The Secrets and ConfigMaps that the pod reads. A gateway gets none of the backup or of the server API.
fn volumes(spec: &ValidatedSpec, role: Role<'_>) -> Vec<Volume> {
    let config_map = |name: &str, source_name: &str| {
        let source = ConfigMapVolumeSource { name: source_name.into(), ..ConfigMapVolumeSource::default() };
        Volume { name: name.into(), config_map: Some(source), ..Volume::default() }
    };
    let pods = &spec.pods;
    let mut volumes = vec![secret_volume("keys", &spec.names.keys())];
    volumes.extend(pods.tls_secret.as_deref().map(|source_name| secret_volume("tls", source_name)));
    volumes.extend(pods.push_secret.as_deref().map(|source_name| secret_volume("push", source_name)));
    volumes.extend(pods.jwks_config_map.as_deref().map(|source_name| config_map("jwks", source_name)));
    volumes.extend(pods.authorities_config_map.as_deref().map(|source_name| config_map("authorities", source_name)));
    volumes.extend(backend::files_volume(spec));
    if let Role::Gateway = role {
        return volumes;
    }
    volumes.extend(stores::backup_secret(&spec.desired).map(|source_name| secret_volume("backup", source_name)));
    volumes.extend(stores::cold_secret(&spec.desired).map(|source_name| secret_volume("cold", source_name)));
    // An administrator may delete it once the cluster is restored.
    volumes.extend(
        stores::restore_secret(&spec.desired).map(|source_name| optional_secret_volume("restore", source_name)),
    );
    volumes.extend(backend::volumes(spec));
    volumes
}

pub(crate) fn secret_volume(name: &str, secret: &str) -> Volume {
    let source = SecretVolumeSource {
        secret_name: Some(secret.into()),
        default_mode: Some(SECRET_MODE),
        ..SecretVolumeSource::default()
    };
    Volume { name: name.into(), secret: Some(source), ..Volume::default() }
}

/// It is empty while the Secret does not exist.
pub(crate) fn optional_secret_volume(name: &str, secret: &str) -> Volume {
    let mut volume = secret_volume(name, secret);
    volume.secret.get_or_insert_default().optional = Some(true);
    volume
}

/// A replica's data volume and then the read-only `volumes`, each in a directory of its own name.
fn mounts(role: Role<'_>, volumes: &[Volume]) -> Vec<VolumeMount> {
    let mount =
        |name: &str| VolumeMount { name: name.into(), mount_path: format!("/{name}"), ..VolumeMount::default() };
    let mut mounts = Vec::from_iter(matches!(role, Role::Replica(_)).then(|| mount("data")));
    mounts.extend(volumes.iter().map(|volume| VolumeMount { read_only: Some(true), ..mount(&volume.name) }));
    mounts
}

fn toleration(toleration: crds::pods::Toleration) -> Toleration {
    let crds::pods::Toleration { key, operator, value, effect, toleration_seconds } = toleration;
    Toleration { key, operator, value, effect, toleration_seconds }
}

fn node_affinity(zones: &[String]) -> Option<NodeAffinity> {
    let zone = NodeSelectorRequirement { key: ZONE_LABEL.into(), operator: "In".into(), values: Some(zones.to_vec()) };
    let node_selector_terms = vec![NodeSelectorTerm { match_expressions: Some(vec![zone]), match_fields: None }];
    let affinity = NodeAffinity {
        required_during_scheduling_ignored_during_execution: Some(NodeSelector { node_selector_terms }),
        ..NodeAffinity::default()
    };
    (!zones.is_empty()).then_some(affinity)
}

/// Where nodes have no zone, the scheduler ignores all of the [`spread_constraints`] that it is allowed to violate.
fn anti_affinity(spec: &ValidatedSpec, role: Role<'_>) -> PodAntiAffinity {
    let pod_affinity_term = PodAffinityTerm {
        topology_key: NODE_LABEL.into(),
        label_selector: Some(role.siblings(spec)),
        ..PodAffinityTerm::default()
    };
    let terms = vec![WeightedPodAffinityTerm { weight: 100, pod_affinity_term }];
    PodAntiAffinity { preferred_during_scheduling_ignored_during_execution: Some(terms), ..PodAntiAffinity::default() }
}

fn spread_constraints(spec: &ValidatedSpec, role: Role<'_>) -> Vec<TopologySpreadConstraint> {
    let over = |key: &str| TopologySpreadConstraint {
        max_skew: 1,
        topology_key: key.into(),
        when_unsatisfiable: "ScheduleAnyway".into(),
        label_selector: Some(role.siblings(spec)),
        // A lost node must not count, or no other node could take its replica.
        node_taints_policy: Some("Honor".into()),
        ..TopologySpreadConstraint::default()
    };
    let (zones, mut nodes) = (over(ZONE_LABEL), over(NODE_LABEL));
    if let (Role::Replica(set), Spread::Required) = (role, spec.pods.spread) {
        nodes.when_unsatisfiable = "DoNotSchedule".into();
        // With fewer nodes than replicas, two on one node would still count as even.
        nodes.min_domains = Some(i32::try_from(set.peers).unwrap_or(i32::MAX));
    }
    vec![zones, nodes]
}
