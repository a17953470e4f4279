//! `ChatCluster`: what a person wants of a whole cluster. Only fields that mean something in this version exist.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use cell_types::{CellName, ClusterId, KeepDays, Origin, ReplicaCount};
use operator_plan::{Desired, Error};
use serde::{Deserialize, Serialize};

use crate::pods::{Gateway, Placement, Resources, Storage};
use crate::policy::{Policy, Window};
#[cfg(feature = "kube")]
use crate::status::Status;

/// The one version there is.
pub const API_VERSION: &str = "chatcells.dev/v1alpha1";

pub const KIND: &str = "ChatCluster";

/// A whole document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ChatCluster {
    pub api_version: String,
    pub kind: String,
    pub metadata: Metadata,
    #[serde(default)]
    pub spec: Spec,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Metadata {
    /// The cluster's id.
    pub name: ClusterId,
    /// These three are taken so that one file serves Kubernetes and a local cluster; they mean nothing to the latter.
    pub namespace: Option<String>,
    pub labels: Option<BTreeMap<String, String>>,
    pub annotations: Option<BTreeMap<String, String>>,
}

/// A chat cluster: how many cells share its users, and how each of them runs. Every field may be left out.
// A local cluster takes the default at its first start; later a field that is left out stays as it was.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(kube::CustomResource, kube::KubeSchema))]
#[cfg_attr(
    feature = "kube",
    kube(
        group = "chatcells.dev",
        version = "v1alpha1",
        kind = "ChatCluster",
        root = "ChatClusterObject",
        doc = "A chat cluster: how many cells share its users, and how each of them runs.",
        namespaced,
        status = "Status",
        derive = "PartialEq",
        shortname = "chat",
        category = "all",
        scale(spec_replicas_path = ".spec.cells", status_replicas_path = ".status.cells"),
        printcolumn(name = "Cells", type_ = "integer", json_path = ".status.cells"),
        printcolumn(name = "Replicas", type_ = "string", json_path = ".status.replicas"),
        printcolumn(name = "Available", type_ = "string", json_path = ".status.conditions[?(@.type==\"Available\")].status"),
        printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
        printcolumn(name = "Doing", type_ = "string", json_path = ".status.conditions[?(@.type==\"Progressing\")].reason"),
        printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
        validation = Rule::new("size(self.metadata.name) <= 40")
            .message("the name may have 40 characters at most: pods, volumes and addresses are named after it"),
        validation = Rule::new("self.metadata.name.matches('^[a-z]')")
            .message("the name must begin with a letter: a Service is called so"),
        validation = Rule::new("!self.metadata.name.contains('.')")
            .message("the name may not contain a dot: it is a part of host names"),
        validation = Rule::new("!self.metadata.name.matches('-c[0-9]+$')")
            .message("the name may not end like a cell's, as in `chat-c1`"),
        // Not at the field: leaving it out is a wish for the default.
        validation = Rule::new(crate::pods::size_may_change())
            .message("volumes can grow, and not shrink; only where their StorageClass refuses may the wish go back")
            .field_path(".spec.storage.size"),
        validation = Rule::new(crate::pods::class_stays())
            .message("volumes cannot change their class; make another ChatCluster")
            .field_path(".spec.storage.class"),
    )
)]
pub struct Spec {
    /// How many cells share the users; 1 by default. Which ones is the planner's choice.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 10000), extend("default" = 1)))]
    pub cells: Option<u32>,
    /// Cells that give their ranges away and then do nothing, for example `[c1]`. They count among `cells`, and take
    /// ranges again when they are not named any more; `[]` names none.
    #[cfg_attr(
        feature = "kube",
        schemars(with = "Option<Vec<String>>", length(max = 1000), inner(regex(pattern = "^c[0-9]{1,9}$")))
    )]
    pub offline: Option<BTreeSet<CellName>>,
    /// Who moves ranges to even out the load. With `manual` they move only to fill new cells, to empty cells that are to go, and when
    /// a person asks.
    pub balance: Option<Policy>,
    /// Who restarts replicas when their settings or their image have changed. With `manual` that is whoever deletes their pods; the
    /// operator restarts only those that do not run, or that new replicas wait for.
    pub updates: Option<Policy>,
    /// When the operator by itself restarts replicas that have older settings, and evens out the load; at any time if none is named. What
    /// is broken is mended at any time.
    #[cfg_attr(feature = "kube", schemars(length(max = 100)))]
    pub windows: Option<Vec<Window>>,
    /// Per cell: 1, 3 (the default) or 5.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>"))]
    #[cfg_attr(feature = "kube", x_kube(validation = Rule::new("self in [1, 3, 5]").message("expected 1, 3 or 5 replicas: a majority of them decides")))]
    pub replicas: Option<ReplicaCount>,
    pub tokens: Option<Tokens>,
    pub limits: Option<Limits>,
    /// Whose web pages may connect, for example `[https://chat.example]`; any if none is named. Other programs always may.
    #[cfg_attr(
        feature = "kube",
        schemars(
            with = "Option<Vec<String>>",
            length(max = 100),
            inner(regex(pattern = "^https?://[A-Za-z0-9._:\\[\\]-]+$"))
        )
    )]
    pub origins: Option<BTreeSet<Origin>>,
    /// Devices of users who are away are told through push providers.
    pub push: Option<Push>,
    /// The image of the cells' pods; the operator's own default if none. A local cluster runs its own binary.
    pub image: Option<String>,
    /// Names of Secrets with the passwords of the image's registry.
    #[cfg_attr(feature = "kube", schemars(length(max = 16)))]
    pub image_pull_secrets: Option<Vec<String>>,
    /// A ConfigMap whose key `ca.crt` has certificate authorities in PEM. Replicas trust them beside the public ones, for `tokens.jwksUrl`
    /// and for pushes. It is read when a pod starts; another name restarts them one by one.
    pub authorities_config_map: Option<String>,
    /// Each replica's volume. A local cluster keeps everything in one folder.
    pub storage: Option<Storage>,
    /// What each replica's pod asks for. A local cluster takes what there is.
    pub resources: Option<Resources>,
    /// Where pods may run.
    pub placement: Option<Placement>,
    /// The Service that clients connect to.
    pub gateway: Option<Gateway>,
    /// A replica whose volume is out of reach for so many seconds is given up, and another one takes its place on an empty
    /// volume; 600 by default.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 10, max = 1_000_000)))]
    pub replace_after_s: Option<NonZeroU32>,
    /// The operator looks and tells, and changes nothing.
    pub paused: Option<bool>,
    /// Kubernetes refuses to delete this object while it is true.
    pub deletion_protection: Option<bool>,
    pub retention: Option<Retention>,
}

/// Which users' tokens are taken: signed with a secret (HS256) that the operator makes, unless keys are named.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!(has(self.jwksUrl) && has(self.jwksConfigMap))").message("the keys are at an address or in a ConfigMap, not both")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Tokens {
    /// Required `iss`.
    pub issuer: Option<String>,
    /// Required `aud`.
    pub audience: Option<String>,
    /// Where the identity provider publishes the keys that sign tokens (RS256, ES256, EdDSA) as a JSON Web Key Set, for example
    /// `https://id.example/.well-known/jwks.json`. Looked at every five minutes, and when a token names a new key.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^https?://.")))]
    pub jwks_url: Option<String>,
    /// A ConfigMap that has that set, under the key `jwks.json`. Changes are taken within a minute or two.
    pub jwks_config_map: Option<String>,
}

/// Bounds of each replica.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Limits {
    /// Client connections at one time; 50000 by default.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub connections_max: Option<NonZeroU32>,
    /// Megabytes per second at which ranges are copied to another cell. Without it: 10, and less while that cell is busy.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub move_rate_mb: Option<NonZeroU32>,
    /// Connections of one user at one time, at all replicas together; 64 by default.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub user_connections_max: Option<NonZeroU32>,
    /// Commands of one user per second, with bursts of ten times as many; any number by default.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub user_rate: Option<NonZeroU32>,
    /// Messages into one conversation per second, likewise; for all replicas together.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub conversation_rate: Option<NonZeroU32>,
    /// New connections from one address per second, likewise. Clients behind a proxy share its address.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub address_rate: Option<NonZeroU32>,
}

/// Where the settings of push providers are (FCM, APNs, Web Push, a webhook). Changes are taken when replicas start.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.file)").message("a file is for a cluster on one's own machine: name a Secret")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Push {
    /// A Secret that has them under the key `push.json`.
    pub secret: Option<String>,
    /// The file, for a cluster on one's own machine.
    pub file: Option<String>,
}

/// For how long messages are kept. Older ones are removed for good, some hundred at a time.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Retention {
    /// Days for which messages between two people are kept: at least 40; 1826, which are five years, by default.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 40)))]
    pub direct_days: Option<KeepDays>,
    /// The same for groups.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 40)))]
    pub group_days: Option<KeepDays>,
}

impl Spec {
    /// The fields that are set and mean something on Kubernetes only.
    pub fn only_on_kubernetes(&self) -> Vec<&'static str> {
        let Self {
            tokens, push, image, storage, resources, placement, gateway, replace_after_s, paused, windows, ..
        } = self;
        let fields = [
            ("tokens.jwksConfigMap", tokens.as_ref().is_some_and(|tokens| tokens.jwks_config_map.is_some())),
            ("push.secret", push.as_ref().is_some_and(|push| push.secret.is_some())),
            ("image", image.is_some()),
            ("imagePullSecrets", self.image_pull_secrets.is_some()),
            ("authoritiesConfigMap", self.authorities_config_map.is_some()),
            ("storage", storage.is_some()),
            ("resources", resources.is_some()),
            ("placement", placement.is_some()),
            ("gateway", gateway.is_some()),
            ("replaceAfterS", replace_after_s.is_some()),
            ("windows", windows.is_some()),
            ("paused", paused.is_some()),
            ("deletionProtection", self.deletion_protection.is_some()),
        ];
        fields.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name).collect()
    }

    /// This spec laid over an earlier wish: what is left out stays as it was.
    pub fn over(&self, earlier: &Desired) -> Result<Desired, Error> {
        let (mut tokens, mut limits) = (earlier.tokens.clone(), earlier.limits.clone());
        if let Some(Tokens { issuer, audience, jwks_url, .. }) = self.tokens.clone() {
            tokens.issuer = issuer.or(tokens.issuer);
            tokens.audience = audience.or(tokens.audience);
            tokens.jwks = jwks_url.or(tokens.jwks);
        }
        if let Some(new) = &self.limits {
            limits.connections_max = new.connections_max.or(limits.connections_max);
            limits.move_rate_mb = new.move_rate_mb.or(limits.move_rate_mb);
            limits.user_connections_max = new.user_connections_max.or(limits.user_connections_max);
            limits.user_rate = new.user_rate.or(limits.user_rate);
            limits.conversation_rate = new.conversation_rate.or(limits.conversation_rate);
            limits.address_rate = new.address_rate.or(limits.address_rate);
        }
        let cells = self.cells.unwrap_or_else(|| earlier.cells());
        let replicas = self.replicas.unwrap_or(earlier.replicas);
        let mut desired = Desired::new(earlier.cluster.clone(), cells, replicas, tokens, limits)?;
        desired.offline = self.offline.clone().unwrap_or_else(|| earlier.offline.clone());
        desired.origins = self.origins.clone().unwrap_or_else(|| earlier.origins.clone());
        // A Secret is for Kubernetes, and says nothing of the file.
        let push = self.push.clone().filter(|push| push.file.is_some() || push.secret.is_none());
        desired.push_file = push.map_or_else(|| earlier.push_file.clone(), |push| push.file);
        desired.balance = self.balance.map_or(earlier.balance, Into::into);
        desired.updates = self.updates.map_or(earlier.updates, Into::into);
        let Retention { direct_days, group_days } = self.retention.unwrap_or_default();
        desired.retention = operator_plan::Retention {
            direct_days: direct_days.unwrap_or(earlier.retention.direct_days),
            group_days: group_days.unwrap_or(earlier.retention.group_days),
        };
        Ok(desired)
    }
}

/// With the default of every field that is left out.
impl TryFrom<&ChatCluster> for Desired {
    type Error = Error;

    fn try_from(cluster: &ChatCluster) -> Result<Self, Error> {
        cluster.spec.over(&Desired::default_of(cluster.metadata.name.clone()))
    }
}

/// For executors that keep what was wanted last.
impl From<&Desired> for Spec {
    fn from(desired: &Desired) -> Self {
        let (tokens, limits) = (&desired.tokens, &desired.limits);
        Self {
            cells: Some(desired.cells()),
            offline: Some(desired.offline.clone()),
            balance: Some(desired.balance.into()),
            updates: Some(desired.updates.into()),
            replicas: Some(desired.replicas),
            tokens: Some(Tokens {
                issuer: tokens.issuer.clone(),
                audience: tokens.audience.clone(),
                jwks_url: tokens.jwks.clone(),
                jwks_config_map: None,
            }),
            limits: Some(Limits {
                connections_max: limits.connections_max,
                move_rate_mb: limits.move_rate_mb,
                user_connections_max: limits.user_connections_max,
                user_rate: limits.user_rate,
                conversation_rate: limits.conversation_rate,
                address_rate: limits.address_rate,
            }),
            origins: Some(desired.origins.clone()),
            push: desired.push_file.clone().map(|file| Push { file: Some(file), secret: None }),
            retention: Some(Retention {
                direct_days: Some(desired.retention.direct_days),
                group_days: Some(desired.retention.group_days),
            }),
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::from_yaml;

    const MINIMAL: &str = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }\n";

    fn offline(cell: &str) -> BTreeSet<CellName> {
        BTreeSet::from([cell.parse().unwrap()])
    }

    fn desired(spec: &str) -> Result<Desired, Error> {
        Desired::try_from(&from_yaml(&format!("{MINIMAL}{spec}")).unwrap())
    }

    #[test]
    fn the_minimal_document_wants_one_cell_of_three_replicas() {
        assert_eq!(desired("").unwrap(), Desired::default_of("local".parse().unwrap()));
        assert_eq!(desired("").unwrap().replicas, ReplicaCount::Three);
    }

    #[test]
    fn every_field_reaches_the_planner() {
        let spec = "spec:\n  cells: 4\n  offline: [c2]\n  balance: manual\n  updates: manual\n  replicas: 5\n  tokens: { issuer: me, audience: chat, jwksUrl: \"https://id\" }\n  limits: { connectionsMax: 9 }\n";
        let desired = desired(spec).unwrap();
        assert_eq!((desired.cells(), desired.replicas), (4, ReplicaCount::Five));
        assert_eq!((desired.offline, desired.balance), (offline("c2"), operator_plan::Policy::Manual));
        assert_eq!((desired.tokens.issuer.as_deref(), desired.tokens.audience.as_deref()), (Some("me"), Some("chat")));
        assert_eq!(desired.updates, operator_plan::Policy::Manual);
        assert_eq!(desired.tokens.jwks.as_deref(), Some("https://id"));
        assert_eq!(desired.limits.connections_max, NonZeroU32::new(9));
    }

    #[test]
    fn what_is_left_out_stays_as_it_was() {
        let earlier = desired("spec: { replicas: 5, tokens: { issuer: me } }").unwrap();
        let change = from_yaml(&format!("{MINIMAL}spec: {{ tokens: {{ audience: chat }} }}")).unwrap();
        let changed = change.spec.over(&earlier).unwrap();
        assert_eq!(changed.replicas, ReplicaCount::Five);
        assert_eq!((changed.tokens.issuer.as_deref(), changed.tokens.audience.as_deref()), (Some("me"), Some("chat")));
    }

    #[test]
    fn cells_stay_offline_until_another_list_is_given() {
        let earlier = desired("spec: { cells: 3, offline: [c1], balance: manual }").unwrap();
        let over = |spec: &str| from_yaml(&format!("{MINIMAL}spec: {spec}")).unwrap().spec.over(&earlier).unwrap();
        assert_eq!(over("{ cells: 4 }").offline, offline("c1"));
        assert_eq!(over("{ cells: 4 }").balance, operator_plan::Policy::Manual);
        assert_eq!(over("{ offline: [c2] }").offline, offline("c2"));
        assert_eq!(over("{ offline: [] }").offline, BTreeSet::new());
    }

    #[test]
    fn a_wish_survives_being_written_down_as_a_spec() {
        let wish = "spec: { cells: 4, offline: [c1], balance: manual, updates: manual, replicas: 5, tokens: { issuer: me }, limits: { connectionsMax: 9, userRate: 5 }, origins: [\"https://a.example\"], push: { file: /etc/push.json }, retention: { groupDays: 90 } }";
        let wish = desired(wish).unwrap();
        assert_eq!(Spec::from(&wish).over(&Desired::default_of("local".parse().unwrap())), Ok(wish));
    }

    #[test]
    fn messages_are_kept_for_five_years_or_what_is_said_and_never_for_less_than_their_ids() {
        let days = |spec: &str| {
            desired(spec).map(|wish| (wish.retention.direct_days.into(), wish.retention.group_days.into()))
        };
        assert_eq!(days(""), Ok((1_826, 1_826)));
        assert_eq!(days("spec: { retention: { groupDays: 40 } }"), Ok((1_826, 40)));
        let refused = from_yaml(&format!("{MINIMAL}spec: {{ retention: {{ directDays: 39 }} }}")).unwrap_err();
        assert!(refused.to_string().contains("expected 40 at least"), "{refused}");
    }

    #[test]
    fn a_cluster_without_cells_is_refused() {
        assert!(desired("spec: { cells: 0 }").unwrap_err().to_string().contains("cell"));
    }
}
