//! The objects of a cluster as they should be: its gateway, and for each cell a StatefulSet, a headless Service and a budget.

use cell_types::replica::CONNECTIONS_MAX;
use cell_types::{CellName, ReplicaName};
use crds::pods::{Spread, WhenDeleted};
use operator_plan::Recovery;
use serde_json::{Value, json};

use super::names::{CELL_LABEL, CLUSTER_LABEL, INCARNATION_LABEL, MANAGER, Names};
use super::record::SEEDS;
use super::validate::{Pods, Wish};
use crate::replicas::ADMIN_PORT;

const CLIENT_PORT: u16 = 8080;
const PEER_PORT: u16 = 7000;
const METRICS_PORT: u16 = 9090;

/// Of the user in the images.
const USER: u32 = 65532;

/// Beyond the time in which clients are sent away: up to 7 s around that, 10 s after SIGTERM, and the rest for a slow machine.
const GRACE_S: u32 = 20;

/// The replica, among whatever others add to its pod.
pub(crate) const CONTAINER: &str = "cell";

const PEER_TOKEN_FLAG: &str = "--peer-token=/keys/peer-token";
pub(crate) const ZONE_LABEL: &str = "topology.kubernetes.io/zone";
const NODE_LABEL: &str = "kubernetes.io/hostname";

/// A replica answers no probe before it has opened its volume, and one that is killed meanwhile has to begin again.
const OPENING_MAX_S: u32 = 3_600;

/// The owner of all objects but those that outlive it.
#[derive(Debug, Clone)]
pub(crate) struct Owner {
    pub(crate) name: String,
    pub(crate) uid: String,
}

impl Owner {
    pub(crate) fn reference(&self) -> Value {
        json!({
            "apiVersion": "chatcells.dev/v1alpha1",
            "kind": "ChatCluster",
            "name": self.name,
            "uid": self.uid,
            "controller": true,
            "blockOwnerDeletion": true,
        })
    }
}

/// A cell's StatefulSet in figures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CellSet {
    pub(crate) cell: CellName,
    pub(crate) pods: u32,
    /// How many replicas know each other.
    pub(crate) peers: u32,
    pub(crate) recovery: Option<Recovery>,
}

/// Where the others find a replica. Short: the pods' own search path makes it whole.
pub(crate) fn peer_address(names: &Names, cell: &CellName, ordinal: u32) -> String {
    let replica = ReplicaName::in_cell(cell, ordinal);
    format!("{replica}={}.{}:{PEER_PORT}", names.pod(&replica), names.cell(cell))
}

/// Who the pods are, what clients connect to, and who may connect to what.
pub(crate) fn of_cluster(names: &Names, owner: &Owner, wish: &Wish) -> Vec<Value> {
    let (kind, annotations) = &wish.gateway;
    let pods = json!({ CLUSTER_LABEL: names.0 });
    let mut gateway = object("v1", "Service", &names.0, names.labels(None), owner);
    gateway["metadata"]["annotations"] = json!(annotations);
    gateway["spec"] = json!({
        "type": kind,
        "selector": pods,
        "ports": [{ "name": "chat", "port": CLIENT_PORT, "targetPort": "chat", "protocol": "TCP" }],
    });
    if wish.desired.limits.address_rate.is_some() && gateway["spec"]["type"] != "ClusterIP" {
        // Else clients come with the address of the node that has passed them on.
        gateway["spec"]["externalTrafficPolicy"] = json!("Local");
    }
    let mut policy = object("networking.k8s.io/v1", "NetworkPolicy", &names.0, names.labels(None), owner);
    let port = |port: u16| json!([{ "port": port, "protocol": "TCP" }]);
    policy["spec"] = json!({
        "podSelector": { "matchLabels": pods },
        "policyTypes": ["Ingress"],
        "ingress": [
            { "ports": [{ "port": CLIENT_PORT, "protocol": "TCP" }, { "port": METRICS_PORT, "protocol": "TCP" }] },
            { "ports": port(PEER_PORT), "from": [{ "podSelector": { "matchLabels": pods } }] },
            { "ports": port(ADMIN_PORT), "from": [{
                "podSelector": { "matchLabels": { "app.kubernetes.io/name": MANAGER } },
                "namespaceSelector": {},
            }] },
        ],
    });
    let mut account = object("v1", "ServiceAccount", &names.account(), names.labels(None), owner);
    account["automountServiceAccountToken"] = json!(false);
    vec![account, gateway, policy]
}

pub(crate) fn of_cell(names: &Names, owner: &Owner, wish: &Wish, set: &CellSet) -> Vec<Value> {
    let name = names.cell(&set.cell);
    let labels = || names.labels(Some(&set.cell));
    let pods = selector(names, set);
    let mut service = object("v1", "Service", &name, labels(), owner);
    service["spec"] = json!({
        "clusterIP": "None",
        // Replicas find each other before they are ready.
        "publishNotReadyAddresses": true,
        "selector": pods["matchLabels"],
        "ports": [{ "name": "peers", "port": PEER_PORT, "targetPort": "peers", "protocol": "TCP" }],
    });
    let mut budget = object("policy/v1", "PodDisruptionBudget", &name, labels(), owner);
    budget["spec"] = json!({ "maxUnavailable": 1, "selector": pods });
    let mut of_pods = labels();
    of_pods[INCARNATION_LABEL] = json!(set.recovery.as_ref().map(|recovery| recovery.incarnation.to_string()));
    let mut stateful = object("apps/v1", "StatefulSet", &name, labels(), owner);
    stateful["spec"] = json!({
        "serviceName": name,
        "replicas": set.pods,
        "podManagementPolicy": "Parallel",
        // The operator chooses the order and the moment.
        "updateStrategy": { "type": "OnDelete" },
        "persistentVolumeClaimRetentionPolicy": {
            "whenDeleted": if wish.when_deleted == WhenDeleted::Delete { "Delete" } else { "Retain" },
            "whenScaled": "Retain",
        },
        "selector": pods,
        "template": { "metadata": { "labels": of_pods }, "spec": pod(names, wish, set) },
        "volumeClaimTemplates": [{
            "metadata": { "name": "data", "labels": labels() },
            "spec": {
                "accessModes": ["ReadWriteOnce"],
                "storageClassName": wish.pods.storage_class,
                "resources": { "requests": { "storage": wish.pods.storage_size } },
            },
        }],
    });
    [service, budget, stateful].into_iter().map(without_nulls).collect()
}

/// How the cell is goes into its status; whether it is offline is for people to say.
pub(crate) fn chat_cell(names: &Names, owner: &Owner, cell: &CellName) -> Value {
    let mut object = object("chatcells.dev/v1alpha1", "ChatCell", &names.cell(cell), names.labels(Some(cell)), owner);
    object["spec"] = json!({ "cluster": names.0, "cell": cell.as_str() });
    object
}

fn pod(names: &Names, wish: &Wish, set: &CellSet) -> Value {
    let Pods { image, cpu, cpu_limit, memory, node_selector, tolerations, drain_rate, .. } = &wish.pods;
    let connections = wish.desired.limits.connections_max.map_or(CONNECTIONS_MAX, u32::from);
    let drain = json!([
        "/cell",
        "drain",
        format!("--metrics=127.0.0.1:{METRICS_PORT}"),
        PEER_TOKEN_FLAG,
        format!("--rate={drain_rate}")
    ]);
    let pull_secrets: Vec<Value> = wish.pods.pull_secrets.iter().map(|name| json!({ "name": name })).collect();
    let (mut mounts, volumes): (Vec<Value>, Vec<Value>) = files(names, &wish.pods).into_iter().unzip();
    mounts.insert(0, json!({ "name": "data", "mountPath": "/data" }));
    let probe = |path: &str, period_s: u32, failures: u32| {
        json!({
            "httpGet": { "path": path, "port": "metrics" },
            "periodSeconds": period_s,
            "timeoutSeconds": 2,
            "failureThreshold": failures,
        })
    };
    json!({
        "serviceAccountName": names.account(),
        "automountServiceAccountToken": false,
        "imagePullSecrets": pull_secrets,
        "enableServiceLinks": false,
        "terminationGracePeriodSeconds": connections.div_ceil(*drain_rate).saturating_add(GRACE_S),
        "affinity": { "nodeAffinity": within(&wish.pods.zones), "podAntiAffinity": apart(names, set) },
        "nodeSelector": node_selector,
        "tolerations": tolerations,
        "topologySpreadConstraints": spread(names, wish, set),
        "securityContext": {
            "runAsNonRoot": true,
            "runAsUser": USER,
            "runAsGroup": USER,
            "fsGroup": USER,
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": { "type": "RuntimeDefault" },
        },
        "containers": [{
            "name": CONTAINER,
            "image": image,
            "args": arguments(names, wish, set),
            "env": environment(names, &wish.pods),
            "ports": [
                { "name": "chat", "containerPort": CLIENT_PORT, "protocol": "TCP" },
                { "name": "peers", "containerPort": PEER_PORT, "protocol": "TCP" },
                { "name": "admin", "containerPort": ADMIN_PORT, "protocol": "TCP" },
                { "name": "metrics", "containerPort": METRICS_PORT, "protocol": "TCP" },
            ],
            "lifecycle": { "preStop": { "exec": { "command": drain } } },
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "startupProbe": probe("/livez", 1, OPENING_MAX_S),
            "readinessProbe": probe("/readyz", 1, 2),
            "livenessProbe": probe("/livez", 5, 3),
            "resources": { "requests": { "cpu": cpu, "memory": memory }, "limits": { "cpu": cpu_limit, "memory": memory } },
            "securityContext": {
                "allowPrivilegeEscalation": false,
                "readOnlyRootFilesystem": true,
                "capabilities": { "drop": ["ALL"] },
            },
            "volumeMounts": mounts,
        }],
        "volumes": volumes,
    })
}

fn environment(names: &Names, pods: &Pods) -> Vec<Value> {
    let mut variables = vec![
        json!({ "name": "ORDINAL", "valueFrom": { "fieldRef": { "fieldPath": "metadata.labels['apps.kubernetes.io/pod-index']" } } }),
        json!({ "name": "SEEDS", "valueFrom": { "configMapKeyRef": { "name": names.record(), "key": SEEDS } } }),
    ];
    if pods.authorities_config_map.is_some() {
        variables.push(json!({ "name": "CHATCELLS_EXTRA_CA_CERTS", "value": "/authorities/ca.crt" }));
    }
    variables
}

/// Folders that a replica reads, each with the volume that it shows.
fn files(names: &Names, pods: &Pods) -> Vec<(Value, Value)> {
    let secret =
        |name: &str, of: &str| (name.to_owned(), json!({ "secret": { "secretName": of, "defaultMode": 0o440 } }));
    let config_map = |name: &str, of: &str| (name.to_owned(), json!({ "configMap": { "name": of } }));
    let sources = [
        Some(secret("keys", &names.keys())),
        pods.tls_secret.as_ref().map(|of| secret("tls", of)),
        pods.push_secret.as_ref().map(|of| secret("push", of)),
        pods.jwks_config_map.as_ref().map(|of| config_map("jwks", of)),
        pods.authorities_config_map.as_ref().map(|of| config_map("authorities", of)),
    ];
    let mounted = |(name, mut source): (String, Value)| {
        source["name"] = json!(name);
        (json!({ "name": name, "mountPath": format!("/{name}"), "readOnly": true }), source)
    };
    sources.into_iter().flatten().map(mounted).collect()
}

fn within(zones: &[String]) -> Option<Value> {
    let terms = json!([{ "matchExpressions": [{ "key": ZONE_LABEL, "operator": "In", "values": zones }] }]);
    let required = json!({ "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": terms } });
    (!zones.is_empty()).then_some(required)
}

/// Where nodes have no zone, the scheduler follows none of the constraints of [`spread`] that it may break.
fn apart(names: &Names, set: &CellSet) -> Value {
    let term = json!({ "topologyKey": NODE_LABEL, "labelSelector": selector(names, set) });
    json!({ "preferredDuringSchedulingIgnoredDuringExecution": [{ "weight": 100, "podAffinityTerm": term }] })
}

fn selector(names: &Names, set: &CellSet) -> Value {
    json!({ "matchLabels": { CLUSTER_LABEL: names.0, CELL_LABEL: set.cell.as_str() } })
}

fn spread(names: &Names, wish: &Wish, set: &CellSet) -> Value {
    let selector = selector(names, set);
    let over = |key: &str| {
        // A node that is gone does not count: otherwise no other one could take its replica.
        json!({ "maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector, "nodeTaintsPolicy": "Honor" })
    };
    let (zones, mut nodes) = (over(ZONE_LABEL), over(NODE_LABEL));
    if wish.pods.spread == Spread::Required {
        nodes["whenUnsatisfiable"] = json!("DoNotSchedule");
        // With fewer nodes than replicas, two on one node would still be even.
        nodes["minDomains"] = json!(set.peers);
    }
    json!([zones, nodes])
}

fn arguments(names: &Names, wish: &Wish, set: &CellSet) -> Vec<String> {
    let CellSet { cell, peers, .. } = set;
    let peers: Vec<String> = (0..*peers).map(|ordinal| peer_address(names, cell, ordinal)).collect();
    let mut arguments = vec![
        format!("--cluster={}", names.0),
        format!("--cell={cell}"),
        format!("--replica={cell}-$(ORDINAL)"),
        // A folder of its own: some file systems keep one for themselves at the root.
        "--data=/data/replica".to_owned(),
        format!("--client=0.0.0.0:{CLIENT_PORT}"),
        format!("--peer=0.0.0.0:{PEER_PORT}"),
        format!("--admin=0.0.0.0:{ADMIN_PORT}"),
        format!("--metrics=0.0.0.0:{METRICS_PORT}"),
        format!("--peers={}", peers.join(",")),
        "--seeds=$(SEEDS)".to_owned(),
        PEER_TOKEN_FLAG.to_owned(),
        "--log-format=json".to_owned(),
        format!("--keep-direct-days={}", wish.desired.retention.direct_days),
        format!("--keep-group-days={}", wish.desired.retention.group_days),
    ];
    let tokens = &wish.desired.tokens;
    let jwks = wish.pods.jwks_config_map.as_ref().map(|_| "/jwks/jwks.json".to_owned()).or_else(|| tokens.jwks.clone());
    let tls = |file: &str| wish.pods.tls_secret.as_ref().map(|_| format!("/tls/{file}"));
    let optional = [
        ("token-key", jwks.is_none().then(|| "/keys/token-key".to_owned())),
        ("token-jwks", jwks),
        ("tls-certificate", tls("tls.crt")),
        ("tls-key", tls("tls.key")),
        ("push", wish.pods.push_secret.as_ref().map(|_| "/push/push.json".to_owned())),
    ];
    let given = optional.into_iter().filter_map(|(flag, value)| Some((flag, value?)));
    let flags = set.recovery.iter().flat_map(Recovery::flags).chain(given).chain(wish.desired.flags());
    arguments.extend(flags.map(|(flag, value)| format!("--{flag}={value}")));
    arguments
}

fn object(version: &str, kind: &str, name: &str, labels: Value, owner: &Owner) -> Value {
    let metadata = json!({ "name": name, "labels": labels, "ownerReferences": [owner.reference()] });
    json!({ "apiVersion": version, "kind": kind, "metadata": metadata })
}

fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.into_iter().filter(|(_, value)| !value.is_null());
            Value::Object(fields.map(|(key, value)| (key, without_nulls(value))).collect())
        }
        Value::Array(items) => Value::Array(items.into_iter().map(without_nulls).collect()),
        value => value,
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;

    use super::*;
    use crate::cluster::validate::validate;

    fn gateway(spec: Value) -> Value {
        let cluster = serde_json::from_value(json!({ "metadata": { "name": "chat" }, "spec": spec })).unwrap();
        let (_, wish) = validate(&cluster, "image", Timestamp::UNIX_EPOCH).unwrap();
        let owner = Owner { name: "chat".into(), uid: "1".into() };
        let objects = of_cluster(&Names("chat".into()), &owner, &wish);
        objects.into_iter().find(|object| object["kind"] == "Service").unwrap()
    }

    #[test]
    fn cores_are_limited_only_on_a_wish() {
        let limits = |resources: Value| {
            let cluster = json!({ "metadata": { "name": "chat" }, "spec": { "resources": resources } });
            let cluster = serde_json::from_value(cluster).unwrap();
            let (_, wish) = validate(&cluster, "image", Timestamp::UNIX_EPOCH).unwrap();
            let set = CellSet { cell: "c0".parse().unwrap(), pods: 1, peers: 1, recovery: None };
            without_nulls(pod(&Names("chat".into()), &wish, &set))["containers"][0]["resources"]["limits"].clone()
        };
        assert_eq!(limits(json!({})), json!({ "memory": "1Gi" }));
        assert_eq!(limits(json!({ "cpuLimit": "4" })), json!({ "cpu": "4", "memory": "1Gi" }));
    }

    #[test]
    fn clients_from_outside_keep_their_addresses_where_those_are_limited() {
        let policy = |kind: &str, limits: Value| {
            gateway(json!({ "gateway": { "type": kind }, "limits": limits }))["spec"]["externalTrafficPolicy"].clone()
        };
        let limited = || json!({ "addressRate": 100 });
        assert_eq!(policy("LoadBalancer", limited()), "Local");
        assert_eq!(policy("NodePort", limited()), "Local");
        assert_eq!(policy("ClusterIP", limited()), Value::Null, "Kubernetes would refuse it");
        assert_eq!(policy("LoadBalancer", json!({})), Value::Null);
    }
}
