//! `ChatCluster`: the desired state of a whole cluster. It has only the fields that this version implements.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use cell_types::{CellName, KeepDays, Origin, ReplicaCount};
use planner::{Desired, Error};
use serde::{Deserialize, Serialize};

use crate::backend::{self, Api, BeforeSend, Permissions, Subscription};
use crate::backup::{Backup, Restore};
use crate::cold_storage::ColdStorage;
use crate::files::Files;
use crate::http::Http;
use crate::key_rotation::KeyRotation;
pub use crate::limits::Limits;
use crate::log_level::LogLevel;
use crate::pod_template::PodTemplate;
use crate::pods::{Gateway, Placement, Resources, Storage, UserIds};
use crate::policy::{Policy, Upgrade, Window};
#[cfg(feature = "kube")]
use crate::status::Status;
pub use crate::tokens::Tokens;
use crate::tracing::Tracing;

/// The only API version.
pub const API_VERSION: &str = "chatcells.dev/v1alpha1";

pub const KIND: &str = "ChatCluster";

/// Desired state of the cluster. Every field is optional.
// A local cluster takes the defaults at its first start. Later, an omitted field keeps its value.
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
        doc = "A ChatCluster is a sharded, replicated chat service. Its users are distributed over cells (shards).",
        namespaced,
        status = "Status",
        derive = "PartialEq",
        shortname = "chat",
        category = "all",
        scale(
            spec_replicas_path = ".spec.cells",
            status_replicas_path = ".status.cells",
            label_selector_path = ".status.selector"
        ),
        printcolumn(name = "Cells", type_ = "integer", json_path = ".status.cells"),
        printcolumn(name = "Replicas", type_ = "string", json_path = ".status.replicas"),
        printcolumn(name = "Available", type_ = "string", json_path = ".status.conditions[?(@.type==\"Available\")].status"),
        printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status"),
        printcolumn(name = "Activity", type_ = "string", json_path = ".status.conditions[?(@.type==\"Progressing\")].reason"),
        printcolumn(name = "Backup", type_ = "string", json_path = ".status.conditions[?(@.type==\"BackedUp\")].reason"),
        printcolumn(name = "Capacity", type_ = "number", json_path = ".status.capacity.used"),
        printcolumn(name = "Bound By", type_ = "string", json_path = ".status.capacity.boundBy", priority = 1),
        printcolumn(name = "Level", type_ = "integer", json_path = ".status.level", priority = 1),
        printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
        validation = Rule::new("size(self.metadata.name) <= 40")
            .message("the name can have 40 characters at most, because pod, PVC and host names are derived from it"),
        validation = Rule::new("self.metadata.name.matches('^[a-z]')")
            .message("the name must begin with a letter, because it is used as a Service name"),
        validation = Rule::new("!self.metadata.name.contains('.')")
            .message("the name may not contain a dot, because it is used in host names"),
        validation = Rule::new("!self.metadata.name.matches('-c[0-9]+$')")
            .message("the name may not end with a cell suffix, as in `chat-c1`"),
        // These rules are not on the fields, because omitting a field selects its default.
        validation = Rule::new(crate::pods::size_may_change())
            .message("volumes cannot shrink; the size can be lowered only after an expansion was rejected (VolumesFixed)")
            .field_path(".spec.storage.size"),
        validation = Rule::new(crate::pods::class_stays())
            .message("the storage class is immutable; create a new ChatCluster to use another class")
            .field_path(".spec.storage.class"),
        validation = Rule::new(crate::cold_storage::STORE_STAYS)
            .message("the cold store cannot be changed or removed, because segments with sealed history exist in it; only a complete copy of a bucket can replace it")
            .field_path(".spec.coldStorage"),
        validation = crate::autoscaling::removal_rule(),
    )
)]
pub struct Spec {
    /// Number of cells (shards) that the users are distributed over, from 1 to 10000. Ranges move online when this
    /// changes. Scaling down removes the highest-numbered cells. With `autoscaling`, this is only the initial number.
    /// Default: 1.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 10000), extend("default" = 1)))]
    pub cells: Option<u32>,
    /// Adds and removes cells with the load. The operator never writes `cells`, and ignores later changes of it. To
    /// turn autoscaling off, remove this field and set `cells` in the same change. Default: off.
    pub autoscaling: Option<crate::autoscaling::Autoscaling>,
    /// Limits of one cell, for `status.capacity` and autoscaling. They are not enforced, and changing them restarts no
    /// replica. Default: measured by each cell.
    pub capacity: Option<crate::capacity::Capacity>,
    /// Cells to drain, for example `[c1]`. An offline cell moves its ranges to other cells and receives no new ones,
    /// but keeps running and counts towards `cells`. It accepts ranges again when it is removed from this list.
    /// Default: none.
    #[cfg_attr(
        feature = "kube",
        schemars(with = "Option<Vec<String>>", length(max = 1000), inner(regex(pattern = "^c[0-9]{1,9}$")))
    )]
    pub offline: Option<BTreeSet<CellName>>,
    /// Rebalancing policy. With `automatic`, the operator moves ranges to balance the load between cells. With
    /// `manual`, ranges move only to fill empty cells, to drain cells, to relieve a nearly full cell, and on request
    /// (`kubectl chat rebalance` or a RangeMove). Default: `automatic`.
    pub balance: Option<Policy>,
    /// Rolling update policy for changes to the image or pod settings. With `automatic`, the operator restarts outdated
    /// replicas, one at a time in each cell. With `manual`, you delete the pods yourself, and the operator restarts
    /// only replicas that are not running or that keep new replicas from joining. Default: `automatic`.
    pub updates: Option<Policy>,
    /// Finalization of upgrades. After a rolling update to a new version, the cluster keeps its feature level: new
    /// features are unavailable, and you can return to the previous image. Finalization raises the level and cannot be
    /// undone.
    pub upgrade: Option<Upgrade>,
    /// Maintenance windows, in UTC. Rolling updates and automatic rebalancing run only inside them; failure recovery
    /// and scaling run at any time. Default: no restriction.
    #[cfg_attr(feature = "kube", schemars(length(max = 100)))]
    pub windows: Option<Vec<Window>>,
    /// Number of replicas in each cell: 1, 3 or 5. A cell tolerates the loss of 0, 1 or 2 replicas respectively.
    /// Default: 3.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>"))]
    #[cfg_attr(feature = "kube", x_kube(validation = Rule::new("self in [1, 3, 5]").message("expected 1, 3 or 5 replicas, because a quorum is a majority of them")))]
    pub replicas: Option<ReplicaCount>,
    /// Verification of the JSON Web Tokens that clients authenticate with. Default: HS256 tokens signed with
    /// `token-key` from the Secret `<cluster>-keys`, which the operator generates.
    pub tokens: Option<Tokens>,
    /// Rotation of the token key and the peer token. Changing it restarts no replica.
    pub key_rotation: Option<KeyRotation>,
    /// Connection limits and rate limits.
    pub limits: Option<Limits>,
    /// Settings of the client port for reverse proxies and load balancers.
    pub http: Option<Http>,
    /// OpenTelemetry traces of sampled commands. Changing it starts a rolling update. Default: off.
    pub tracing: Option<Tracing>,
    /// Web origins from which browsers may connect, for example `[https://chat.example]`, `https://*.chat.example` for
    /// all subdomains, or `capacitor://localhost` for a hybrid app. Clients that are not browsers are not affected.
    /// Default: any origin.
    #[cfg_attr(
        feature = "kube",
        schemars(
            with = "Option<Vec<String>>",
            length(max = 100),
            inner(regex(pattern = "^[A-Za-z][A-Za-z0-9+.-]*://(\\*\\.)?[A-Za-z0-9._:\\[\\]-]+$"))
        )
    )]
    pub origins: Option<BTreeSet<Origin>>,
    /// Push notifications for users who are offline, through FCM, APNs, Web Push, Amazon SNS, Azure Notification Hubs,
    /// OneSignal or a webhook. Replicas read the provider settings at startup. Default: disabled.
    pub push: Option<Push>,
    /// The server API for the application's backend. Changing it starts a rolling update.
    pub api: Option<Api>,
    /// What clients may do without the application's backend. Changing it starts a rolling update. Default: everything.
    pub permissions: Option<Permissions>,
    /// Up to 8 receivers of the events of all conversations, by webhook or by pull. Removing one discards its backlog.
    /// Changing the list starts a rolling update. Default: none.
    #[cfg_attr(
        feature = "kube",
        schemars(length(max = 8), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))
    )]
    pub subscriptions: Option<Vec<Subscription>>,
    /// A hook that allows, replaces or rejects each message of a client before it is stored. Changing it starts a
    /// rolling update. Default: none.
    pub before_send: Option<BeforeSend>,
    /// Attachments. Changing it starts a rolling update. Default: on in a local cluster, and off on Kubernetes.
    pub files: Option<Files>,
    /// Container image of the replicas. Changing it starts a rolling update. Kubernetes only. Default: the operator's
    /// `--cell-image`.
    pub image: Option<String>,
    /// Names of Secrets with credentials for pulling the image. Kubernetes only. Default: none.
    #[cfg_attr(feature = "kube", schemars(length(max = 16)))]
    pub image_pull_secrets: Option<Vec<String>>,
    /// Name of a ConfigMap with a PEM CA bundle under the key `ca.crt`. Replicas trust these CAs in addition to the
    /// public ones when they fetch `tokens.jwksUrl` and send push notifications. The bundle is read at pod startup;
    /// changing the name starts a rolling update. Kubernetes only. Default: public CAs only.
    pub authorities_config_map: Option<String>,
    /// Persistent volume of each replica. Kubernetes only.
    pub storage: Option<Storage>,
    /// CPU and memory of each replica's container. Kubernetes only.
    pub resources: Option<Resources>,
    /// Scheduling constraints for the replicas' pods. Kubernetes only.
    pub placement: Option<Placement>,
    /// A partial pod template that is merged over the operator's as a strategic merge patch, for labels, annotations,
    /// `priorityClassName`, affinity, variables, sidecars, volumes and security contexts. The replica's container is
    /// named `cell`. An unknown field, or a change that would break a cell, is refused. Changing it starts a rolling
    /// update. Kubernetes only. Default: none.
    pub pod_template: Option<PodTemplate>,
    pub user_ids: Option<UserIds>,
    pub log_level: Option<LogLevel>,
    /// The Service that clients connect to, which has the cluster's name, and the gateways behind it. Kubernetes only,
    /// except for `replicas`.
    pub gateway: Option<Gateway>,
    /// The NetworkPolicy of the replicas' pods. It has the cluster's name. Kubernetes only.
    pub network_policy: Option<crate::network_policy::NetworkPolicy>,
    pub replica_lookup: Option<crate::network::ReplicaLookup>,
    /// Mutual TLS between the replicas, and from the operator and `kubectl chat`. Kubernetes only. Default: on for new
    /// clusters.
    pub mutual_tls: Option<crate::mutual_tls::MutualTls>,
    /// The ServiceAccount of the replicas' pods, which is named `<cluster>-replicas`. Kubernetes only.
    pub service_account: Option<crate::pods::ServiceAccount>,
    /// Time in seconds (10 to 1000000) after which a replica on an unreachable node is re-created on an empty volume.
    /// It counts from the deletion timestamp of the pod that is stuck terminating. The replacement waits until a
    /// majority of the cell is serving. Kubernetes only. Default: 600.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 10, max = 1_000_000)))]
    pub replace_after_s: Option<NonZeroU32>,
    /// Suspends reconciliation. Status is still updated. Kubernetes only. Default: false.
    pub paused: Option<bool>,
    /// Stops all pods and keeps the data. The operator first waits for range moves and restores that are under way.
    /// Kubernetes only. Default: false.
    pub hibernate: Option<bool>,
    /// Makes the API server reject deletion of this ChatCluster, its PVCs, its keys, its cluster-state ConfigMap and its
    /// namespace. Requires the admission policies that the Helm chart installs. Kubernetes only. Default: false.
    pub deletion_protection: Option<bool>,
    /// Message retention. Older messages are permanently deleted in the background.
    pub retention: Option<Retention>,
    /// Continuous, encrypted backup of every cell. Changing it starts a rolling update. Default: off.
    pub backup: Option<Backup>,
    /// Seals old history into a bucket, a folder or pieces on other cells. Changing it starts a rolling update. Default: off.
    pub cold_storage: Option<ColdStorage>,
    /// Creates the cluster from a backup, with its cells, API keys and attachments. Application settings that this spec
    /// omits, such as `permissions` and `retention`, are added from the backup. A cluster that has other data is blocked
    /// until the field is removed. Default: an empty cluster.
    pub restore: Option<Restore>,
}

/// Location of the push provider settings.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.file)").message("push.file is for local clusters only: use push.secret")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Push {
    /// Name of a Secret with the push provider settings under the key `push.json`. Kubernetes only. Default: unset.
    pub secret: Option<String>,
    /// Path of a JSON file with the push provider settings. Local clusters only; rejected on Kubernetes.
    /// Default: unset.
    pub file: Option<String>,
}

/// Message retention.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Retention {
    /// Retention of direct messages, in days. Minimum: 40. Default: 1826 (five years).
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 40)))]
    pub direct_days: Option<KeepDays>,
    /// Retention of group messages, in days. Minimum: 40. Default: 1826 (five years).
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 40)))]
    pub group_days: Option<KeepDays>,
}

impl Spec {
    /// The fields that are set and have an effect only on Kubernetes.
    pub fn only_on_kubernetes(&self) -> Vec<&'static str> {
        let Self {
            tokens, push, image, storage, resources, placement, gateway, replace_after_s, paused, windows, ..
        } = self;
        let fields = [
            ("tokens.jwksConfigMap", tokens.as_ref().is_some_and(|tokens| tokens.jwks_config_map.is_some())),
            ("tokens.keySecret", tokens.as_ref().is_some_and(|tokens| tokens.key_secret.is_some())),
            ("push.secret", push.as_ref().is_some_and(|push| push.secret.is_some())),
            ("api.tlsSecret", self.api.as_ref().is_some_and(|api| api.tls_secret.is_some())),
            ("backup.secret", self.backup.as_ref().is_some_and(|backup| backup.secret.is_some())),
            ("coldStorage.secret", self.cold_storage.as_ref().is_some_and(|cold| cold.secret.is_some())),
            ("restore.secret", self.restore.as_ref().is_some_and(|restore| restore.secret.is_some())),
            ("image", image.is_some()),
            ("imagePullSecrets", self.image_pull_secrets.is_some()),
            ("authoritiesConfigMap", self.authorities_config_map.is_some()),
            ("storage", storage.is_some()),
            ("resources", resources.is_some()),
            ("placement", placement.is_some()),
            ("podTemplate", self.pod_template.is_some()),
            ("userIds", self.user_ids.is_some()),
            gateway.as_ref().and_then(Gateway::only_on_kubernetes).map_or(("gateway", false), |name| (name, true)),
            ("networkPolicy", self.network_policy.is_some()),
            ("replicaLookup", self.replica_lookup.is_some()),
            ("mutualTls", self.mutual_tls.is_some()),
            ("serviceAccount", self.service_account.is_some()),
            ("replaceAfterS", replace_after_s.is_some()),
            ("windows", windows.is_some()),
            ("upgrade.finalizeAfterS", self.upgrade.is_some_and(|upgrade| upgrade.finalize_after_s.is_some())),
            ("paused", paused.is_some()),
            ("hibernate", self.hibernate.is_some()),
            ("deletionProtection", self.deletion_protection.is_some()),
        ];
        fields.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name).collect()
    }

    /// Merges this spec over an earlier desired state. Omitted fields keep their values.
    pub fn over(&self, earlier: &Desired) -> Result<Desired, Error> {
        let cells = self.cells.unwrap_or_else(|| earlier.spec_cells());
        let replicas = self.replicas.unwrap_or(earlier.replicas);
        let (tokens, limits) = (earlier.tokens.clone(), earlier.limits.clone());
        let mut desired = Desired::new(earlier.cluster.clone(), cells, replicas, tokens, limits)?;
        desired.autoscaling = self.autoscaling.unwrap_or_default().over(earlier.autoscaling)?;
        desired.capacity = self.capacity.clone().unwrap_or_default().over(earlier.capacity);
        desired.environment = earlier.environment.clone();
        (desired.api_enabled, desired.backend) = (earlier.api_enabled, earlier.backend.clone());
        backend::apply(self, &mut desired);
        self.files.clone().unwrap_or_default().apply(&mut desired);
        self.tokens.clone().unwrap_or_default().apply(&mut desired);
        self.limits.clone().unwrap_or_default().apply(&mut desired);
        self.http.clone().unwrap_or_default().apply(&mut desired);
        LogLevel::apply(self.log_level, &mut desired);
        self.tracing.clone().unwrap_or_default().apply(&mut desired);
        desired.gateways = self.gateway.as_ref().and_then(|gateway| gateway.replicas).unwrap_or(earlier.gateways);
        desired.offline = self.offline.clone().unwrap_or_else(|| earlier.offline.clone());
        desired.origins = self.origins.clone().unwrap_or_else(|| earlier.origins.clone());
        // A Secret applies only to Kubernetes, and leaves the file unchanged.
        let push = self.push.clone().filter(|push| push.file.is_some() || push.secret.is_none());
        desired.push_file = push.map_or_else(|| earlier.push_file.clone(), |push| push.file);
        desired.balance = self.balance.map_or(earlier.balance, Into::into);
        desired.updates = self.updates.map_or(earlier.updates, Into::into);
        let Upgrade { finalize, finalize_after_s } = self.upgrade.unwrap_or_default();
        desired.finalize = finalize.map_or(earlier.finalize, Into::into);
        desired.finalize_after_s = finalize_after_s.unwrap_or(earlier.finalize_after_s);
        desired.key_overlap_s = self.key_rotation.and_then(|rotation| rotation.overlap_s).or(earlier.key_overlap_s);
        let Retention { direct_days, group_days } = self.retention.unwrap_or_default();
        desired.retention = planner::Retention {
            direct_days: direct_days.unwrap_or(earlier.retention.direct_days),
            group_days: group_days.unwrap_or(earlier.retention.group_days),
        };
        desired.backup = self.backup.clone().unwrap_or_default().over(earlier.backup.as_ref());
        desired.cold_storage = self.cold_storage.clone().unwrap_or_default().over(earlier.cold_storage.as_ref());
        desired.restore = self.restore.clone().unwrap_or_default().over(earlier.restore.as_ref());
        Ok(desired)
    }
}

/// For executors that store the last desired state.
impl From<&Desired> for Spec {
    fn from(desired: &Desired) -> Self {
        Self {
            cells: Some(desired.spec_cells()),
            autoscaling: desired.autoscaling.map(Into::into),
            capacity: crate::capacity::Capacity::of(desired.capacity),
            offline: Some(desired.offline.clone()),
            balance: Some(desired.balance.into()),
            updates: Some(desired.updates.into()),
            upgrade: Some(Upgrade {
                finalize: Some(desired.finalize.into()),
                finalize_after_s: Some(desired.finalize_after_s),
            }),
            replicas: Some(desired.replicas),
            tokens: Some(desired.into()),
            key_rotation: desired.key_overlap_s.map(|seconds| KeyRotation { overlap_s: Some(seconds) }),
            limits: Some(desired.into()),
            http: Some(desired.into()).filter(|http| *http != Http::default()),
            tracing: Some(desired.into()).filter(|tracing| *tracing != Tracing::default()),
            log_level: LogLevel::of(desired),
            gateway: (desired.gateways > 0).then(|| Gateway::of_local(Some(desired.gateways))),
            origins: Some(desired.origins.clone()),
            push: desired.push_file.clone().map(|file| Push { file: Some(file), secret: None }),
            retention: Some(Retention {
                direct_days: Some(desired.retention.direct_days),
                group_days: Some(desired.retention.group_days),
            }),
            files: Files::of(desired),
            backup: desired.backup.as_ref().map(Backup::from),
            cold_storage: desired.cold_storage.as_ref().map(ColdStorage::from),
            restore: desired.restore.as_ref().map(Restore::from),
            ..backend::spec_of(desired)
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
        assert_eq!((desired.offline, desired.balance), (offline("c2"), planner::Policy::Manual));
        assert_eq!((desired.tokens.issuer.as_deref(), desired.tokens.audience.as_deref()), (Some("me"), Some("chat")));
        assert_eq!(desired.updates, planner::Policy::Manual);
        assert_eq!(desired.tokens.jwks.as_deref(), Some("https://id"));
        assert_eq!(desired.limits.connections_max, NonZeroU32::new(9));
    }

    #[test]
    fn omitted_fields_keep_their_values() {
        let earlier = desired("spec: { replicas: 5, tokens: { issuer: me } }").unwrap();
        let change = from_yaml(&format!("{MINIMAL}spec: {{ tokens: {{ audience: chat }} }}")).unwrap();
        let changed = change.spec.over(&earlier).unwrap();
        assert_eq!(changed.replicas, ReplicaCount::Five);
        assert_eq!((changed.tokens.issuer.as_deref(), changed.tokens.audience.as_deref()), (Some("me"), Some("chat")));
    }

    #[test]
    fn the_environment_of_replicas_stays_as_it_was() {
        let mut earlier = desired("").unwrap();
        earlier.environment.set("CHATCELLS_EXAMPLE", Some(7));
        assert_eq!(Spec::default().over(&earlier), Ok(earlier));
    }

    #[test]
    fn cells_stay_offline_until_another_list_is_given() {
        let earlier = desired("spec: { cells: 3, offline: [c1], balance: manual }").unwrap();
        let over = |spec: &str| from_yaml(&format!("{MINIMAL}spec: {spec}")).unwrap().spec.over(&earlier).unwrap();
        assert_eq!(over("{ cells: 4 }").offline, offline("c1"));
        assert_eq!(over("{ cells: 4 }").balance, planner::Policy::Manual);
        assert_eq!(over("{ offline: [c2] }").offline, offline("c2"));
        assert_eq!(over("{ offline: [] }").offline, BTreeSet::new());
    }

    #[test]
    fn a_desired_state_round_trips_through_a_spec() {
        let original = "spec: { cells: 4, offline: [c1], balance: manual, updates: manual, upgrade: { finalize: manual, finalizeAfterS: 5 }, replicas: 5, tokens: { issuer: me }, limits: { connectionsMax: 9, userRate: 5 }, origins: [\"https://a.example\"], push: { file: /etc/push.json }, retention: { groupDays: 90 }, gateway: { replicas: 2 } }";
        let original = desired(original).unwrap();
        assert_eq!(Spec::from(&original).over(&Desired::default_of("local".parse().unwrap())), Ok(original));
    }

    #[test]
    fn retention_defaults_to_five_years_and_is_never_shorter_than_that_of_message_ids() {
        let days = |spec: &str| {
            desired(spec).map(|parsed| (parsed.retention.direct_days.into(), parsed.retention.group_days.into()))
        };
        assert_eq!(days(""), Ok((1_826, 1_826)));
        assert_eq!(days("spec: { retention: { groupDays: 40 } }"), Ok((1_826, 40)));
        let refused = from_yaml(&format!("{MINIMAL}spec: {{ retention: {{ directDays: 39 }} }}")).unwrap_err();
        assert!(refused.to_string().contains("expected at least 40"), "{refused}");
    }

    #[test]
    fn an_upgrade_is_finalized_after_ten_minutes_unless_the_spec_says_otherwise() {
        use planner::Policy::{Automatic, Manual};

        let upgrade = |desired: &Desired| (desired.finalize, desired.finalize_after_s);
        assert_eq!(upgrade(&desired("").unwrap()), (Automatic, 600));
        let manual = desired("spec: { upgrade: { finalize: manual } }").unwrap();
        assert_eq!(upgrade(&manual), (Manual, 600));
        let change = from_yaml(&format!("{MINIMAL}spec: {{ upgrade: {{ finalizeAfterS: 0 }} }}")).unwrap().spec;
        assert_eq!(upgrade(&change.over(&manual).unwrap()), (Manual, 0));
        assert_eq!(change.only_on_kubernetes(), ["upgrade.finalizeAfterS"]);
    }

    #[test]
    fn a_cluster_without_cells_is_refused() {
        assert!(desired("spec: { cells: 0 }").unwrap_err().to_string().contains("cell"));
    }
}
