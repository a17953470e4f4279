//! `spec.api`, `spec.permissions`, `spec.subscriptions` and `spec.beforeSend`: the application's backend.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

pub(crate) mod check;

use std::num::NonZeroU32;
use std::path::Path;

use cell_types::backend::{self, API_RATE_VARIABLE, EventType, SETTINGS_VARIABLE, Settings, SubscriptionName};
use planner::Desired;
use serde::{Deserialize, Serialize};

use crate::chat_cluster::Spec;
pub use check::{Error, check};

/// On Kubernetes, this directory has a file for each signing Secret, with the Secret's name.
pub const SIGNING_DIRECTORY: &str = "/signing";

/// The entry of the [`api_keys_secret`] that holds the hashed keys.
pub const API_KEYS_ENTRY: &str = "keys.json";

/// The entry of a signing Secret.
pub const SIGNING_ENTRY: &str = "signing.key";
const TIMEOUT_MS: u32 = 1_000;

#[cfg(feature = "kube")]
pub(crate) const SECRET_NAME: &str = "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$";

#[cfg(feature = "kube")]
const URL: &str = "^https?://[^/?#@ ]+([/?][!-~]*)?$";

/// The server API, through which the application's backend manages conversations, messages and users.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Api {
    /// Serves the API. On Kubernetes it is at port 8090 of the Service `<cluster>-api`. Default: false on Kubernetes,
    /// true in a local cluster.
    pub enabled: Option<bool>,
    /// Requests per second for each key and replica, with bursts of ten times as many. Default: unlimited.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub rate: Option<NonZeroU32>,
    /// Name of a Secret of type `kubernetes.io/tls`. If set, the API is served over HTTPS. A renewed certificate is
    /// loaded without a restart. Kubernetes only. Default: no TLS.
    #[cfg_attr(feature = "kube", schemars(length(max = 253), regex(pattern = SECRET_NAME)))]
    pub tls_secret: Option<String>,
}

/// What clients may do without the application's backend.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Permissions {
    /// If false, a client can write to a user only if their direct conversation exists. Default: true.
    pub start_direct: Option<bool>,
    /// If false, clients cannot create groups. Default: true.
    pub create_groups: Option<bool>,
    /// If false, clients cannot add members to groups. Default: true.
    pub add_members: Option<bool>,
}

/// A receiver of the events of all conversations.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.url) == has(self.signing)").message("a webhook needs both url and signing, and a pulled subscription has neither")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new(check::HTTP_RULE).message(check::HTTP_REFUSAL)))]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Subscription {
    /// Unique name of 1 to 32 lower-case letters, digits and hyphens. Renaming a subscription discards its backlog.
    #[cfg_attr(feature = "kube", schemars(with = "String", length(max = 32), regex(pattern = "^[a-z0-9-]{1,32}$")))]
    pub name: SubscriptionName,
    /// Webhook address to which events are posted: https, or http to loopback. Requires `signing`. Default: the
    /// backend pulls the events through the server API.
    #[cfg_attr(feature = "kube", schemars(length(max = 2000), regex(pattern = URL)))]
    pub url: Option<String>,
    /// Permits an http `url` with any host. Default: false.
    pub allow_http: Option<bool>,
    pub signing: Option<Signing>,
    /// Event types to deliver, for example `[message.created]`. Default: all types.
    #[cfg_attr(
        feature = "kube",
        schemars(with = "Option<Vec<String>>", length(min = 1, max = 32), extend("items" = event_type_schema()))
    )]
    pub types: Option<Vec<EventType>>,
}

/// A hook that allows, replaces or rejects each message of a client before it is stored.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.url) && has(self.signing)").message("the hook needs both url and signing")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new(check::HTTP_RULE).message(check::HTTP_REFUSAL)))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BeforeSend {
    /// Address to which commands are posted: https, or http to loopback. Required.
    #[cfg_attr(feature = "kube", schemars(length(max = 2000), regex(pattern = URL)))]
    pub url: Option<String>,
    /// Permits an http `url` with any host. Default: false.
    pub allow_http: Option<bool>,
    pub signing: Option<Signing>,
    /// Time in milliseconds (50 to 5000) within which the hook must answer. Default: 1000.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 50, max = 5000)))]
    pub timeout_ms: Option<u32>,
    pub on_failure: Option<OnFailure>,
    /// The commands that the hook gets. Default: all of them.
    #[cfg_attr(feature = "kube", schemars(with = "Option<Vec<String>>", length(min = 1, max = 16), extend("items" = hook_type_schema())))]
    pub types: Option<Vec<backend::HookType>>,
}

/// What happens to a command if the hook fails or times out: with `allow` it proceeds, and with `deny` the client gets
/// a temporary error. Default: `deny`.
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnFailure {
    Allow,
    Deny,
}

/// Location of the one or two `whsec_` secrets, one per line, with which requests are signed. Replicas reload them
/// without a restart. Required with `url`.
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("has(self.secret) && !has(self.file)").message("set signing.secret; signing.file is for local clusters only")))]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Signing {
    /// Name of a Secret with the secrets under the key `signing.key`. Kubernetes only.
    #[cfg_attr(feature = "kube", schemars(length(max = 253), regex(pattern = SECRET_NAME)))]
    pub secret: Option<String>,
    /// Path of a file with the secrets. Local clusters only; rejected on Kubernetes.
    pub file: Option<String>,
}

#[cfg(feature = "kube")]
fn hook_type_schema() -> serde_json::Value {
    serde_json::json!({ "type": "string", "enum": backend::HookType::ALL })
}

#[cfg(feature = "kube")]
fn event_type_schema() -> serde_json::Value {
    serde_json::json!({ "type": "string", "enum": EventType::ALL })
}

/// The name of the Secret that `kubectl chat keys` writes and replicas mount.
pub fn api_keys_secret(cluster: &str) -> String {
    format!("{cluster}-api-keys")
}

/// The variable with the permissions, the hook and the subscriptions. None while all have their defaults.
pub fn variable(desired: &Desired) -> Option<(&'static str, String)> {
    let json = || serde_json::to_string(&desired.backend).expect("the paths came from text");
    (desired.backend != Settings::default()).then(|| (SETTINGS_VARIABLE, json()))
}

impl Spec {
    /// Each `signing` with its path, such as `spec.beforeSend.signing`.
    pub fn signings(&self) -> impl Iterator<Item = (String, &Signing)> {
        check::targets(self).filter_map(|target| Some((format!("{}.signing", target.field), target.signing?)))
    }

    /// The paths of the signing files.
    pub fn signing_files_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let of_subscriptions = self.subscriptions.iter_mut().flatten().map(|subscription| &mut subscription.signing);
        let signings = of_subscriptions.chain(self.before_send.iter_mut().map(|hook| &mut hook.signing));
        signings.filter_map(|signing| signing.as_mut()?.file.as_mut())
    }
}

/// Sets the fields that have a value. The spec must have passed [`check`].
pub(crate) fn apply(spec: &Spec, desired: &mut Desired) {
    let Api { enabled, rate, .. } = spec.api.clone().unwrap_or_default();
    desired.api_enabled = enabled.or(desired.api_enabled);
    desired.environment.set(API_RATE_VARIABLE, rate);
    let Settings { permissions, subscriptions, before_send } = &mut desired.backend;
    let Permissions { start_direct, create_groups, add_members } = spec.permissions.unwrap_or_default();
    permissions.start_direct = start_direct.unwrap_or(permissions.start_direct);
    permissions.create_groups = create_groups.unwrap_or(permissions.create_groups);
    permissions.add_members = add_members.unwrap_or(permissions.add_members);
    if let Some(all) = &spec.subscriptions {
        *subscriptions = all.iter().map(Subscription::settings).collect();
    }
    if let Some(hook) = spec.before_send.as_ref().and_then(|hook| hook.over(before_send.as_ref())) {
        *before_send = Some(hook);
    }
}

/// A spec with only this module's fields, which are absent where they have their defaults.
pub(crate) fn spec_of(desired: &Desired) -> Spec {
    let api = Api { enabled: desired.api_enabled, rate: desired.environment.get(API_RATE_VARIABLE), tls_secret: None };
    let Settings { permissions, subscriptions, before_send } = &desired.backend;
    let unless_allowed = |is_allowed: bool| (!is_allowed).then_some(false);
    let permissions = Permissions {
        start_direct: unless_allowed(permissions.start_direct),
        create_groups: unless_allowed(permissions.create_groups),
        add_members: unless_allowed(permissions.add_members),
    };
    Spec {
        api: Some(api).filter(|api| *api != Api::default()),
        permissions: Some(permissions).filter(|permissions| *permissions != Permissions::default()),
        subscriptions: (!subscriptions.is_empty()).then(|| subscriptions.iter().map(Subscription::of).collect()),
        before_send: before_send.as_ref().map(BeforeSend::of),
        ..Spec::default()
    }
}

impl Subscription {
    fn settings(&self) -> backend::Subscription {
        let endpoint = endpoint(self.url.as_deref(), self.signing.as_ref());
        backend::Subscription { name: self.name.clone(), endpoint, types: self.types.clone() }
    }

    fn of(backend::Subscription { name, endpoint, types }: &backend::Subscription) -> Self {
        let (url, signing) = endpoint.as_ref().map(|endpoint| (endpoint.url.clone(), Signing::of(endpoint))).unzip();
        Self { name: name.clone(), url, allow_http: None, signing, types: types.clone() }
    }
}

impl BeforeSend {
    fn over(&self, earlier: Option<&backend::BeforeSend>) -> Option<backend::BeforeSend> {
        let on_failure = self.on_failure.map(|mode| match mode {
            OnFailure::Allow => backend::OnFailure::Allow,
            OnFailure::Deny => backend::OnFailure::Deny,
        });
        Some(backend::BeforeSend {
            endpoint: endpoint(self.url.as_deref(), self.signing.as_ref())?,
            timeout_ms: self.timeout_ms.or(earlier.map(|hook| hook.timeout_ms)).unwrap_or(TIMEOUT_MS),
            on_failure: on_failure.or(earlier.map(|hook| hook.on_failure)).unwrap_or_default(),
            types: self.types.clone().or_else(|| earlier?.types.clone()),
        })
    }

    fn of(hook: &backend::BeforeSend) -> Self {
        Self {
            url: Some(hook.endpoint.url.clone()),
            allow_http: None,
            signing: Some(Signing::of(&hook.endpoint)),
            timeout_ms: Some(hook.timeout_ms),
            types: hook.types.clone(),
            on_failure: Some(match hook.on_failure {
                backend::OnFailure::Allow => OnFailure::Allow,
                backend::OnFailure::Deny => OnFailure::Deny,
            }),
        }
    }
}

impl Signing {
    fn of(endpoint: &backend::Endpoint) -> Self {
        Self { secret: None, file: Some(endpoint.signing_file.to_string_lossy().into_owned()) }
    }
}

fn endpoint(url: Option<&str>, signing: Option<&Signing>) -> Option<backend::Endpoint> {
    let Signing { secret, file } = signing?;
    let mounted = || secret.as_ref().map(|secret| Path::new(SIGNING_DIRECTORY).join(secret));
    Some(backend::Endpoint { url: url?.to_owned(), signing_file: file.as_ref().map(Into::into).or_else(mounted)? })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const FULL: &str = "{ api: { enabled: false, rate: 7 }, permissions: { startDirect: false }, \
        subscriptions: [{ name: crm, url: 'https://a.example/e', signing: { file: /k }, types: [message.created] }, { name: dwh }], \
        beforeSend: { url: 'http://hook/check', allowHttp: true, signing: { secret: hook }, onFailure: deny } }";

    fn over(spec: &str, earlier: &Desired) -> Desired {
        let text =
            format!("apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: {{ name: a }}\nspec: {spec}");
        crate::from_yaml(&text).unwrap().over(earlier).unwrap()
    }

    fn defaults() -> Desired {
        Desired::default_of("a".parse().unwrap())
    }

    #[test]
    fn the_fields_become_variables_unless_they_have_their_defaults() {
        assert_eq!(variable(&over("{ permissions: { startDirect: true }, subscriptions: [] }", &defaults())), None);
        let full = over(FULL, &defaults());
        assert_eq!(full.environment.variables().collect::<Vec<_>>(), [("CHATCELLS_API_RATE", "7")]);
        let expected = json!({
            "permissions": { "startDirect": false, "createGroups": true, "addMembers": true },
            "subscriptions": [
                { "name": "crm", "endpoint": { "url": "https://a.example/e", "signingFile": "/k" }, "types": ["message.created"] },
                { "name": "dwh", "endpoint": null, "types": null },
            ],
            "beforeSend": {
                "endpoint": { "url": "http://hook/check", "signingFile": "/signing/hook" }, "timeoutMs": 1000, "onFailure": "deny",
            },
        });
        assert_eq!(serde_json::from_str::<Value>(&variable(&full).unwrap().1).unwrap(), expected);
    }

    #[test]
    fn omitted_fields_stay_and_empty_ones_are_reset() {
        let full = over(FULL, &defaults());
        assert_eq!(over("{ cells: 1 }", &full), full);
        let changed = over(
            "{ permissions: { addMembers: false }, beforeSend: { url: 'https://b', signing: { file: /k } } }",
            &full,
        );
        let Settings { permissions, before_send, .. } = changed.backend;
        assert_eq!((permissions.start_direct, permissions.add_members), (false, false));
        assert_eq!(before_send.unwrap().on_failure, backend::OnFailure::Deny);
        assert_eq!(over("{ api: {}, permissions: null, subscriptions: [], beforeSend: {} }", &full), defaults());
    }
}
