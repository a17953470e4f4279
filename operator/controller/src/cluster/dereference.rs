//! The first step: reads all Kubernetes objects of one cluster.

pub(super) mod cache;
pub(super) mod cluster_state;
pub(super) mod key_secrets;
pub(super) mod listing;
pub(super) mod packed;
pub(super) mod survey;

use std::collections::{BTreeMap, HashSet};

use crds::range_move::RangeMoveObject;
use crds::{ChatCellObject, ChatClusterObject};
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, PodSpec, Secret, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::{Api, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::try_join;

use crate::cluster::build::{backup_settings, mutual_tls, range_moves, routes};
use crate::cluster::context::Scope;
use crate::cluster::dereference::listing::{list, list_if_installed, whole};
use crate::cluster::names::{Names, RETAINED_LABEL};
use crate::cluster::validate::{backend, stores};

/// A `ChatCluster` that may fail to parse, for example because this version does not know a field.
pub type Guarded = DeserializeGuard<ChatClusterObject>;

/// An object's UID and resource version.
pub(crate) type Version = (String, String);

pub(crate) fn version(object: &ObjectMeta) -> Version {
    (object.uid.clone().unwrap_or_default(), object.resource_version.clone().unwrap_or_default())
}

/// A cluster's objects, except the `ChatCluster` itself. They are read separately and may not form a consistent
/// snapshot, so every write names the version that it is based on.
#[derive(Serialize, Deserialize)]
pub(crate) struct ClusterObjects {
    pub(crate) read_at: Time,
    #[serde(rename = "record")]
    pub(crate) cluster_state: Option<ConfigMap>,
    pub(crate) keys: Option<Secret>,
    /// The Secrets of `spec.backup` and `spec.restore` that replicas could not use, by name, each with the cause.
    pub(crate) secret_defects: BTreeMap<String, String>,
    pub(crate) backend_obstacle: Option<backend::Obstacle>,
    /// Fingerprints of the secrets that a backup does not contain.
    pub(crate) fingerprints: BTreeMap<String, String>,
    pub(crate) key_secrets: key_secrets::KeySecrets,
    pub(crate) tls_secrets: mutual_tls::Secrets,
    pub(crate) sets: Vec<StatefulSet>,
    pub(crate) pods: Vec<Pod>,
    pub(crate) claims: Vec<PersistentVolumeClaim>,
    /// The names of the retained PVCs of decommissioned cells. They are not in `claims`.
    pub(crate) retained: Vec<String>,
    /// None if the installation is too old to have this CRD.
    pub(crate) cells: Option<Vec<ChatCellObject>>,
    /// The `ChatCell`s, the ServiceAccount, Services, budgets, policies, routes and the Deployment as they are, to
    /// detect drift.
    pub(crate) others: Vec<Value>,
    pub(crate) unreadable_routes: routes::Unreadable,
    #[serde(rename = "asked")]
    pub(crate) range_moves: Vec<RangeMoveObject>,
}

impl ClusterObjects {
    /// The versions of all watched objects.
    pub(crate) fn versions(&self) -> HashSet<Version> {
        let typed = self.pods.iter().map(|pod| version(&pod.metadata));
        let typed = typed.chain(self.sets.iter().map(|set| version(&set.metadata)));
        let typed = typed.chain(self.claims.iter().map(|claim| version(&claim.metadata)));
        let typed = typed.chain(self.cells.iter().flatten().map(|cell| version(&cell.metadata)));
        let typed = typed.chain(self.range_moves.iter().map(|range_move| version(&range_move.metadata)));
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let others = self.others.iter().map(|other| &other["metadata"]);
        typed.chain(others.map(|other| (text(&other["uid"]), text(&other["resourceVersion"])))).collect()
    }

    /// Whether an earlier `ChatCluster` of this name owns one of the objects.
    pub(crate) fn is_owned_by_predecessor(&self, uid: &str) -> bool {
        let sets = self.sets.iter().map(|set| &set.metadata);
        let kept =
            [self.cluster_state.as_ref().map(|map| &map.metadata), self.keys.as_ref().map(|secret| &secret.metadata)];
        let owners =
            sets.chain(kept.into_iter().flatten()).flat_map(|metadata| metadata.owner_references.iter().flatten());
        owners.into_iter().any(|owner| owner.kind == "ChatCluster" && owner.uid != uid)
    }

    fn is_created(&self) -> bool {
        self.cluster_state.is_some() || !self.sets.is_empty()
    }

    /// A PVC that an earlier `ChatCluster` of this name has retained. Cell numbers start again, so a new cell would
    /// mount it by its name.
    pub(crate) fn retained_by_predecessor(&self) -> Option<&String> {
        self.retained.first().filter(|_| !self.is_created() && self.claims.is_empty())
    }

    /// A pod or PVC that is about to be deleted, while neither the cluster state nor a StatefulSet exists: it has
    /// outlived a `ChatCluster` of this name. If it counted as a cell, new cells would be numbered after it, and none
    /// would be the first.
    pub(crate) fn leftover(&self, names: &Names) -> Option<&ObjectMeta> {
        if self.is_created() {
            return None;
        }
        let pods = self.pods.iter().filter(|pod| names.replica(&pod.name_any()).is_some());
        let claims = self.claims.iter().filter(|claim| names.replica_of_claim(&claim.name_any()).is_some());
        pods.map(|pod| &pod.metadata).chain(claims.map(|claim| &claim.metadata)).find(|object| {
            let mut owners = object.owner_references.iter().flatten();
            object.deletion_timestamp.is_some() || owners.any(|owner| matches!(&*owner.kind, "StatefulSet" | "Pod"))
        })
    }
}

/// None if the `ChatCluster` is deleted or terminating. The garbage collector then removes its objects.
pub(crate) async fn dereference(scope: Scope<'_>) -> kube::Result<Option<(Guarded, ClusterObjects)>> {
    let (client, namespace, name, now) = (&scope.context.client, scope.namespace(), scope.name(), scope.now());
    let clusters: Api<Guarded> = scope.api();
    let names = Names(name.to_owned());
    let Some(cluster) = clusters.get_opt(name).await? else { return Ok(None) };
    if kube::Resource::meta(&cluster).deletion_timestamp.is_some() {
        return Ok(None);
    }
    let ours = ListParams::default().labels(&names.selector());
    let (cluster_state, keys) = (names.cluster_state(), names.keys());
    let maps: Api<ConfigMap> = scope.api();
    let secrets: Api<Secret> = scope.api();
    let (cluster_state, keys, sets, pods, mut claims, accounts, services, budgets, policies, cells, range_moves) = try_join!(
        maps.get_opt(&cluster_state),
        secrets.get_opt(&keys),
        list::<StatefulSet>(client, namespace, &ours, whole),
        list::<Pod>(client, namespace, &ours, keep_node_name),
        list::<PersistentVolumeClaim>(client, namespace, &ours, whole),
        list::<ServiceAccount>(client, namespace, &ours, whole),
        list::<Service>(client, namespace, &ours, whole),
        list::<PodDisruptionBudget>(client, namespace, &ours, whole),
        list::<NetworkPolicy>(client, namespace, &ours, whole),
        list_if_installed::<ChatCellObject>(client, namespace, &ours),
        range_moves::list(client, namespace, name),
    )?;
    let retained = claims.extract_if(.., |claim| claim.labels().contains_key(RETAINED_LABEL));
    let retained = retained.map(|claim| claim.name_any()).collect();
    let known = cells.as_deref().map(values).unwrap_or_default();
    let spec = cluster.0.as_ref().ok().map(|cluster| &cluster.spec);
    let (routes, unreadable_routes) = Box::pin(routes::read(client, namespace, spec, &ours)).await?;
    let mut others =
        [values(&accounts), values(&services), values(&budgets), values(&policies), routes, known].concat();
    // Other clusters keep working with the RBAC permissions of an older chart.
    let wants_gateways = spec.and_then(|spec| spec.gateway.as_ref()?.replicas).is_some_and(|count| count > 0);
    let gateways = names.gateways();
    if wants_gateways || others.iter().any(|object| object["metadata"]["name"] == *gateways) {
        others.extend(values(&Box::pin(list::<Deployment>(client, namespace, &ours, whole)).await?));
    }
    let secret_defects = secret_defects(&secrets, &cluster).await?;
    let backend_obstacle = match spec {
        Some(spec) => Box::pin(backend::find_obstacle(&secrets, &clusters, &names, spec)).await?,
        None => None,
    };
    let fingerprints = Box::pin(backup_settings::read_fingerprints(&secrets, spec, keys.as_ref())).await?;
    let key_secrets = key_secrets::read(&secrets, &cluster).await?;
    let tls_secrets = Box::pin(mutual_tls::read(&secrets, &cluster)).await?;
    let read_at = Time(now);
    Ok(Some((
        cluster,
        ClusterObjects {
            read_at,
            cluster_state,
            keys,
            secret_defects,
            backend_obstacle,
            fingerprints,
            key_secrets,
            tls_secrets,
            sets,
            pods,
            claims,
            retained,
            cells,
            others,
            unreadable_routes,
            range_moves,
        },
    )))
}

async fn secret_defects(secrets: &Api<Secret>, cluster: &Guarded) -> kube::Result<BTreeMap<String, String>> {
    let mut defects = BTreeMap::new();
    let Ok(ChatClusterObject { spec, .. }) = &cluster.0 else { return Ok(defects) };
    let of_backup = spec.backup.iter().filter_map(|backup| backup.secret.as_ref());
    let with_keys =
        of_backup.chain(spec.restore.iter().filter_map(|restore| restore.secret.as_ref())).map(|name| (name, true));
    let of_cold = spec.cold_storage.iter().filter_map(|cold| Some((cold.secret.as_ref()?, false)));
    for (name, needs_key) in with_keys.chain(of_cold) {
        let defect = if stores::is_object_name(name) {
            stores::defect(secrets.get_opt(name).await?.as_ref(), needs_key)
        } else {
            Some("does not have a valid name".to_owned())
        };
        defects.extend(defect.map(|defect| (name.clone(), defect)));
    }
    Ok(defects)
}

/// Keeps only the node name of a pod's spec. The StatefulSet has the rest.
fn keep_node_name(pod: &mut Pod) {
    pod.spec = pod.spec.take().map(|spec| PodSpec { node_name: spec.node_name, ..PodSpec::default() });
}

fn values<K: Serialize>(objects: &[K]) -> Vec<Value> {
    objects.iter().map(|object| serde_json::to_value(object).expect("what was read as JSON is JSON")).collect()
}
