//! The second step: checks that the cluster can be managed, and fills in every default. Pure.

pub(super) mod backend;
pub(super) mod pod_template;
pub(super) mod stores;

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use cell_admin::Token;
use crds::backup::Platform;
use crds::chat_cluster::{API_VERSION, KIND, Spec};
use crds::pod_template::Overlay;
use crds::pods::{Gateway, Placement, STORAGE_SIZE, Spread, Storage, Toleration, UserIds, WhenDeleted, WhenScaled};
use crds::resources::Requirements;
use crds::status::Reason;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use planner::restore::Restore;
use planner::{Desired, Policy};

use crate::cluster::build::network::Network;
use crate::cluster::context::Scope;
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::dereference::{ClusterObjects, Guarded};
use crate::cluster::names::Names;
use crate::cluster::update_status::chat_cells;
use crate::cluster::validate::backend::{Backend, Obstacle};

/// Clients per second: a quarter of what one core can resume.
const DRAIN_RATE: u32 = 2_000;

/// A lost node is usually back within this time, with its volume.
const REPLACE_AFTER: Duration = Duration::from_secs(600);

/// An object that is still terminating after this time needs an administrator. A PVC waits for its pod, which has a
/// grace period.
const LEFTOVER_MAX: SignedDuration = SignedDuration::from_mins(5);

/// A cluster that the operator can manage.
pub(crate) struct Validated {
    pub(crate) spec: ValidatedSpec,
    pub(crate) cluster_state: ClusterState,
    /// Authenticates calls to the replicas.
    pub(crate) token: Token,
    pub(crate) tls: cell_admin::tls::Tls,
}

/// A `ChatCluster`'s spec with every default filled in.
#[derive(Debug, Clone)]
pub(crate) struct ValidatedSpec {
    pub(crate) names: Names,
    /// The `ChatCluster`, as the owner of all objects except those that outlive it.
    pub(crate) owner: OwnerReference,
    pub(crate) desired: Desired,
    pub(crate) pods: Pods,
    pub(crate) network: Network,
    pub(crate) backend: Backend,
    /// The annotations of the pods' ServiceAccount. Never empty.
    pub(crate) account_annotations: Option<BTreeMap<String, String>>,
    pub(crate) when_deleted: WhenDeleted,
    pub(crate) when_scaled: WhenScaled,
    pub(crate) replace_after: Duration,
    pub(crate) paused: Paused,
}

/// What all pods have in common.
#[derive(Debug, Clone)]
pub(crate) struct Pods {
    pub(crate) image: String,
    pub(crate) pull_secrets: Vec<String>,
    /// Clients that are redirected per second. At least 1.
    pub(crate) drain_rate: u32,
    pub(crate) storage_class: Option<String>,
    pub(crate) storage_size: String,
    pub(crate) storage_size_max: Option<String>,
    pub(crate) claim_annotations: BTreeMap<String, String>,
    pub(crate) resources: Requirements,
    pub(crate) gateway_resources: Requirements,
    pub(crate) user_ids: UserIds,
    /// `spec.podTemplate`.
    pub(crate) template: Overlay,
    /// An empty list allows any zone.
    pub(crate) zones: Vec<String>,
    pub(crate) node_selector: BTreeMap<String, String>,
    pub(crate) tolerations: Option<Vec<Toleration>>,
    pub(crate) spread: Spread,
    /// The certificate of the client port.
    pub(crate) tls_secret: Option<String>,
    /// The keys that verify user tokens.
    pub(crate) jwks_config_map: Option<String>,
    /// A CA bundle that is trusted in addition to the public CAs.
    pub(crate) authorities_config_map: Option<String>,
    /// The settings of push providers.
    pub(crate) push_secret: Option<String>,
}

/// Whether reconciliation is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Paused {
    No,
    Yes,
}

/// Why a reconciliation ends before the build step.
pub(crate) enum Halt {
    InvalidSpec(Error),
    /// Objects of a deleted cluster of the same name are being garbage-collected, and would vanish under this one.
    PredecessorCollected,
    /// A pod or PVC of a deleted cluster of the same name is terminating.
    PredecessorTerminating,
    /// An administrator must remove what the message names.
    NameInUse(String),
    /// The cluster is new, and its keys Secret must be created first.
    KeysNeeded(Box<ValidatedSpec>),
    /// Pods would not start with the Secret of `spec.backup` or `spec.restore`, so none is restarted.
    StoreSecretUnusable(String),
    /// The same for a signing Secret, or for the certificate of the server API.
    BackendSecretUnusable(String),
    /// The cluster-state ConfigMap or the keys Secret cannot be used.
    StateUnusable(Reason, Box<crate::cluster::Error>),
}

/// Why a spec is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{0}. If this field is new, upgrade the operator")]
    Unreadable(String),
    #[error("metadata.name: {0}")]
    Name(#[from] cell_types::Error),
    #[error(transparent)]
    Tokens(#[from] crds::tokens::Error),
    #[error(transparent)]
    Backup(#[from] crds::backup::Error),
    #[error(transparent)]
    Backend(#[from] crds::backend::Error),
    #[error(transparent)]
    Desired(#[from] planner::Error),
    #[error(transparent)]
    Resources(#[from] crds::resources::Error),
    #[error("{}", .0.to_string().replacen("spec.", "spec.gateway.", 1))]
    GatewayResources(crds::resources::Error),
    #[error(transparent)]
    MalformedTemplate(#[from] crds::pod_template::Error),
    #[error(transparent)]
    RefusedTemplate(#[from] crate::cluster::validate::pod_template::Error),
    #[error(transparent)]
    ClaimAnnotation(#[from] crate::cluster::build::claim_annotations::Error),
}

pub(crate) fn validate(scope: Scope<'_>, existing: &ClusterObjects) -> Result<Validated, Halt> {
    let now = scope.now();
    let mut spec = validate_spec(scope.cluster, &scope.context.cell_image, now).map_err(Halt::InvalidSpec)?;
    spec.desired.offline.extend(chat_cells::offline(existing));
    check_name_is_free(&spec, existing, now)?;
    let cluster_state = match &existing.cluster_state {
        // The ConfigMap is written before any StatefulSet.
        None if !existing.sets.is_empty() => ClusterState::after_loss(&spec.names.cluster_state(), &existing.sets),
        map => ClusterState::read(map.as_ref()),
    };
    let cluster_state =
        cluster_state.map_err(|error| Halt::StateUnusable(Reason::RecordDamaged, Box::new(error.into())))?;
    if !cluster_state.reads_other_store() {
        spec.desired.past_restore = spec.desired.restore.take();
    }
    check_store_secrets(&spec.desired, existing, &cluster_state)?;
    match &existing.backend_obstacle {
        Some(Obstacle::Secret(why)) => return Err(Halt::BackendSecretUnusable(why.clone())),
        Some(Obstacle::Name(why)) => return Err(Halt::NameInUse(why.clone())),
        None => {}
    }
    let token = match &existing.keys {
        Some(keys) => crate::cluster::build::key_rotation::peer_token(keys),
        None if cluster_state.bootstrap_records.is_empty() && cluster_state.bootstrapped.is_empty() => {
            return Err(Halt::KeysNeeded(Box::new(spec)));
        }
        None => Err("the Secret is missing, and the existing cells depend on it; restore it from a backup".to_owned()),
    };
    let token = token.map_err(|why| {
        Halt::StateUnusable(
            Reason::KeysUnusable,
            Box::new(crate::cluster::Error::Keys { name: spec.names.keys(), why }),
        )
    })?;
    let tls = crate::cluster::build::mutual_tls::client(existing.keys.as_ref());
    Ok(Validated { spec, cluster_state, token, tls })
}

/// The Secret of `spec.restore` is needed only until the restore is done.
fn check_store_secrets(desired: &Desired, existing: &ClusterObjects, cluster_state: &ClusterState) -> Result<(), Halt> {
    let is_restoring = cluster_state.restore.as_ref().is_none_or(Restore::is_open);
    let needed = [
        ("backup", stores::backup_secret(desired)),
        ("coldStorage", stores::cold_secret(desired)),
        ("restore", stores::restore_secret(desired).filter(|_| is_restoring)),
    ];
    let defect = needed.into_iter().find_map(|(field, name)| {
        let (name, defect) = existing.secret_defects.get_key_value(name?)?;
        Some(format!("the Secret {name} of spec.{field}.secret {defect}"))
    });
    defect.map_or(Ok(()), |why| Err(Halt::StoreSecretUnusable(why)))
}

/// Nothing may be left of a deleted cluster of the same name, unless this cluster is meant to reuse it.
fn check_name_is_free(spec: &ValidatedSpec, existing: &ClusterObjects, now: Timestamp) -> Result<(), Halt> {
    if existing.is_owned_by_predecessor(&spec.owner.uid) {
        return Err(Halt::PredecessorCollected);
    }
    if let Some(left) = existing.leftover(&spec.names) {
        if left.deletion_timestamp.as_ref().is_none_or(|due| now.duration_since(due.0) <= LEFTOVER_MAX) {
            return Err(Halt::PredecessorTerminating);
        }
        let name = left.name.as_deref().unwrap_or_default();
        return Err(Halt::NameInUse(format!(
            "{name} belongs to a deleted cluster of the same name and is stuck terminating: check its finalizers and \
             its node"
        )));
    }
    match existing.retained_by_predecessor() {
        Some(claim) => Err(Halt::NameInUse(format!(
            "PVC {claim} was retained from a deleted cluster of the same name: delete it, or use a different cluster \
             name"
        ))),
        None => Ok(()),
    }
}

pub(crate) fn validate_spec(cluster: &Guarded, default_image: &str, now: Timestamp) -> Result<ValidatedSpec, Error> {
    let cluster = cluster.0.as_ref().map_err(|invalid| Error::Unreadable(invalid.error.clone()))?;
    let name = cluster.metadata.name.as_deref().unwrap_or_default();
    let mut desired = cluster.spec.over(&Desired::default_of(name.parse()?))?;
    let Spec { image, tokens, storage, resources, placement, gateway, push, paused, replace_after_s, windows, .. } =
        cluster.spec.clone();
    tokens.as_ref().map(crds::tokens::Tokens::check).transpose()?;
    crds::backup::check(&cluster.spec, Platform::Kubernetes)?;
    crds::backend::check(&cluster.spec, Platform::Kubernetes)?;
    let windows = windows.unwrap_or_default();
    if !windows.is_empty() && !windows.iter().any(|window| window.is_open(now.as_second())) {
        (desired.balance, desired.updates) = (Policy::Manual, Policy::Manual);
    }
    let Storage { class, size, size_max, annotations: of_claims, when_deleted, when_scaled } =
        storage.unwrap_or_default();
    let Placement { zones, node_selector, tolerations, spread } = placement.unwrap_or_default();
    let Gateway { tls_secret, drain_rate, resources: of_gateways, .. } = gateway.unwrap_or_default();
    let account = cluster.spec.service_account.clone().unwrap_or_default();
    let pods = Pods {
        image: image.unwrap_or_else(|| default_image.to_owned()),
        pull_secrets: cluster.spec.image_pull_secrets.clone().unwrap_or_default(),
        drain_rate: drain_rate.map_or(DRAIN_RATE, NonZeroU32::get),
        storage_class: class,
        storage_size: size.map_or_else(|| STORAGE_SIZE.to_owned(), |size| size.to_string()),
        storage_size_max: size_max.map(|size| size.to_string()),
        claim_annotations: crate::cluster::build::claim_annotations::checked(of_claims.unwrap_or_default())?,
        resources: resources.unwrap_or_default().try_into()?,
        gateway_resources: of_gateways.unwrap_or_default().try_into().map_err(Error::GatewayResources)?,
        user_ids: cluster.spec.user_ids.unwrap_or_default(),
        template: cluster.spec.pod_template.clone().unwrap_or_default().try_into()?,
        zones: zones.unwrap_or_default(),
        node_selector: node_selector.unwrap_or_default(),
        tolerations,
        spread: spread.unwrap_or_default(),
        tls_secret,
        jwks_config_map: tokens.and_then(|tokens| tokens.jwks_config_map),
        authorities_config_map: cluster.spec.authorities_config_map.clone(),
        push_secret: push.and_then(|push| push.secret),
    };
    desired.tokens.has_mounted_keys = pods.jwks_config_map.is_some();
    let spec = ValidatedSpec {
        names: Names(name.to_owned()),
        owner: OwnerReference {
            api_version: API_VERSION.to_owned(),
            kind: KIND.to_owned(),
            name: name.to_owned(),
            uid: cluster.metadata.uid.clone().unwrap_or_default(),
            controller: Some(true),
            block_owner_deletion: Some(true),
        },
        desired,
        pods,
        network: Network::of(&cluster.spec, &cluster.metadata),
        backend: Backend::of(&cluster.spec),
        account_annotations: account.annotations.filter(|annotations| !annotations.is_empty()),
        when_deleted: when_deleted.unwrap_or_default(),
        when_scaled: when_scaled.unwrap_or_default(),
        replace_after: replace_after_s.map_or(REPLACE_AFTER, |seconds| Duration::from_secs(seconds.get().into())),
        paused: if paused == Some(true) { Paused::Yes } else { Paused::No },
    };
    crate::cluster::validate::pod_template::check(&spec)?;
    Ok(spec)
}
