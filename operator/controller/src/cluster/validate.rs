//! The second step: what is wished, with every default, in terms that cannot be wrong.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use crds::ChatClusterObject;
use crds::chat_cluster::Spec;
use crds::pods::{
    Gateway, Placement, Resources, STORAGE_SIZE, ServiceType, Spread, Storage, Toleration, WhenDeleted, WhenScaled,
};
use k8s_openapi::jiff::Timestamp;
use operator_plan::{Desired, Policy};

use super::dereference::Guarded;

const CPU: &str = "500m";
const MEMORY: &str = "1Gi";

/// Clients a second: a quarter of what one core resumes.
const DRAIN_RATE: u32 = 2_000;

/// Within this a lost node is usually back, with its volume.
const REPLACE_AFTER: Duration = Duration::from_secs(600);

/// A wish that can be carried out.
#[derive(Debug, Clone)]
pub(crate) struct Wish {
    pub(crate) desired: Desired,
    pub(crate) pods: Pods,
    pub(crate) gateway: (ServiceType, BTreeMap<String, String>),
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
    /// Clients that are sent away in a second; at least 1.
    pub(crate) drain_rate: u32,
    pub(crate) storage_class: Option<String>,
    pub(crate) storage_size: String,
    pub(crate) storage_size_max: Option<String>,
    pub(crate) cpu: String,
    pub(crate) cpu_limit: Option<String>,
    pub(crate) memory: String,
    /// Any if there is none.
    pub(crate) zones: Vec<String>,
    pub(crate) node_selector: BTreeMap<String, String>,
    pub(crate) tolerations: Option<Vec<Toleration>>,
    pub(crate) spread: Spread,
    /// Of the clients' port.
    pub(crate) tls_secret: Option<String>,
    /// With the keys of users' tokens.
    pub(crate) jwks_config_map: Option<String>,
    /// With certificate authorities that are trusted beside the public ones.
    pub(crate) authorities_config_map: Option<String>,
    /// With the settings of push providers.
    pub(crate) push_secret: Option<String>,
}

/// Whether the operator only looks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Paused {
    No,
    Yes,
}

/// Why a `ChatCluster` cannot be carried out.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{0}. If this field is new, upgrade the operator")]
    Unreadable(String),
    #[error("metadata.name: {0}")]
    Name(#[from] cell_types::Error),
    #[error(transparent)]
    Wish(#[from] operator_plan::Error),
}

pub(crate) fn validate<'a>(
    cluster: &'a Guarded,
    default_image: &str,
    now: Timestamp,
) -> Result<(&'a ChatClusterObject, Wish), Error> {
    let cluster = cluster.0.as_ref().map_err(|invalid| Error::Unreadable(invalid.error.clone()))?;
    let name = cluster.metadata.name.as_deref().unwrap_or_default();
    let mut desired = cluster.spec.over(&Desired::default_of(name.parse()?))?;
    let Spec { image, tokens, storage, resources, placement, gateway, push, paused, replace_after_s, windows, .. } =
        cluster.spec.clone();
    let windows = windows.unwrap_or_default();
    if !windows.is_empty() && !windows.iter().any(|window| window.is_open(now.as_second())) {
        (desired.balance, desired.updates) = (Policy::Manual, Policy::Manual);
    }
    let Storage { class, size, size_max, when_deleted, when_scaled } = storage.unwrap_or_default();
    let Resources { cpu, cpu_limit, memory } = resources.unwrap_or_default();
    let Placement { zones, node_selector, tolerations, spread } = placement.unwrap_or_default();
    let Gateway { r#type, annotations, tls_secret, drain_rate } = gateway.unwrap_or_default();
    let pods = Pods {
        image: image.unwrap_or_else(|| default_image.to_owned()),
        pull_secrets: cluster.spec.image_pull_secrets.clone().unwrap_or_default(),
        drain_rate: drain_rate.map_or(DRAIN_RATE, NonZeroU32::get),
        storage_class: class,
        storage_size: size.unwrap_or_else(|| STORAGE_SIZE.to_owned()),
        storage_size_max: size_max,
        cpu: cpu.unwrap_or_else(|| CPU.to_owned()),
        cpu_limit,
        memory: memory.unwrap_or_else(|| MEMORY.to_owned()),
        zones: zones.unwrap_or_default(),
        node_selector: node_selector.unwrap_or_default(),
        tolerations,
        spread: spread.unwrap_or_default(),
        tls_secret,
        jwks_config_map: tokens.and_then(|tokens| tokens.jwks_config_map),
        authorities_config_map: cluster.spec.authorities_config_map.clone(),
        push_secret: push.and_then(|push| push.secret),
    };
    let wish = Wish {
        desired,
        pods,
        gateway: (r#type.unwrap_or_default(), annotations.unwrap_or_default()),
        when_deleted: when_deleted.unwrap_or_default(),
        when_scaled: when_scaled.unwrap_or_default(),
        replace_after: replace_after_s.map_or(REPLACE_AFTER, |seconds| Duration::from_secs(seconds.get().into())),
        paused: if paused == Some(true) { Paused::Yes } else { Paused::No },
    };
    Ok((cluster, wish))
}
