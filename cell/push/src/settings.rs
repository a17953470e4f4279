//! The push settings: the credentials and options of each provider. `Debug` does not show secrets.

use secrecy::SecretString;
use serde::Deserialize;

/// A provider that is absent is not used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Settings {
    /// Android, and apps elsewhere that use Firebase.
    pub fcm: Option<Fcm>,
    /// Apple's devices.
    pub apns: Option<Apns>,
    /// Browsers.
    pub web_push: Option<WebPush>,
    /// The application's own server, for all other devices.
    pub webhook: Option<Webhook>,
    /// Amazon SNS.
    pub sns: Option<Sns>,
    /// Azure Notification Hubs.
    pub azure: Option<Azure>,
    /// OneSignal. The provider's name, `onesignal`, is accepted too.
    #[serde(alias = "onesignal")]
    pub one_signal: Option<OneSignal>,
    /// The providers of further apps, by the name that their clients register with. They have no `apps` of their own.
    pub apps: std::collections::BTreeMap<String, Self>,
}

/// Firebase Cloud Messaging.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Fcm {
    pub service_account: ServiceAccount,
    /// Default: `https://fcm.googleapis.com`. Change it only for tests and proxies.
    #[serde(default = "fcm_url")]
    pub base_url: String,
    /// Sends the text as `data.title` and `data.body`, for the Android or web app to display. FCM collapses every message that it
    /// displays itself, and throttles collapsible messages. Default: false.
    #[serde(default)]
    pub data_only: bool,
    /// Sends badge updates, as data messages with `type` set to `badge`. A browser shows each as a notification, and
    /// FCM does not reveal which tokens belong to browsers. Default: false.
    #[serde(default)]
    pub badges: bool,
}

/// The unchanged JSON key file of a Google service account. The field names are Google's, and other fields are ignored.
/// The account needs the permission `cloudmessaging.messages.create`.
#[derive(Debug, Clone, Deserialize)]
pub struct ServiceAccount {
    /// Devices must register with this project's app. Those of another project are refused (`SENDER_ID_MISMATCH`).
    pub project_id: String,
    pub private_key_id: String,
    /// RSA, in PEM (PKCS#8).
    pub private_key: SecretString,
    pub client_email: String,
    /// The URL that issues access tokens. Default: `https://oauth2.googleapis.com/token`.
    #[serde(default = "token_url")]
    pub token_uri: String,
}

/// Apple's push service, with a key that signs tokens.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Apns {
    /// The text of the `.p8` file.
    pub key: SecretString,
    /// The 10 characters that Apple's console shows next to the key.
    pub key_id: String,
    /// The 10-character ID of the developer account.
    pub team_id: String,
    /// The app's bundle id.
    pub topic: String,
    /// Default: `https://api.push.apple.com`. Development builds need `https://api.sandbox.push.apple.com`. With the
    /// wrong one, every push is refused (`BadDeviceToken`).
    #[serde(default = "apns_url")]
    pub base_url: String,
}

/// Push services of browsers.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WebPush {
    /// The VAPID key (RFC 8292): 32 bytes in base64url, as most tools generate it, or PEM. Subscriptions are bound to
    /// it.
    pub private_key: SecretString,
    /// The contact that a push service uses to report problems: `mailto:…` or `https://…`.
    pub subject: String,
    /// Host names, each with an optional `*.` prefix that matches subdomains. Default: those of Chrome, Firefox, Edge
    /// and Safari. Subscriptions come from users, so no other host is ever contacted. A service on loopback
    /// (`127.0.0.1`, `localhost`) may use plain http.
    #[serde(default = "push_services")]
    pub allowed_hosts: Vec<String>,
}

/// The application's own server.
///
/// It receives a `POST` with JSON for each notification:
///
/// ```json
/// {"id": "…", "token": "what the client registered", "user": "alice", "conversation": "c1", "unread": 3, "ttl": 86400,
///  "text": {"title": "Bob", "body": "hello"}}
/// ```
///
/// `text` is `null` in a notification without content. It is truncated so that the body has at most 4 KiB, not counting
/// the token. `ttl` is in seconds. A retry has the same `id`, which is also in the header `idempotency-key`.
///
/// With `badges`, it also receives `{"type": "badge", "token": "…", "user": "alice", "unread": 0}` when the user has
/// read messages on another device.
///
/// The header `push-signature` is `t=1700000000,v1=5257a8…`. `t` is the time in Unix seconds. `v1` is the hexadecimal
/// HMAC-SHA256 of that time, a dot and the body, with `secret` as the key. A receiver should recompute it over the
/// received bytes, compare in constant time, and refuse times that are more than a few minutes off.
///
/// A 2xx status accepts the notification, 410 reports an invalid token, and 429 and 5xx request a retry (after
/// `Retry-After`, if present). Every other status is an error that an administrator must fix.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Webhook {
    /// An https URL, or http to loopback. It is a secret, because some servers authenticate callers by the URL.
    pub url: SecretString,
    /// 16 bytes or more.
    pub secret: SecretString,
    /// Sends badge updates. Default: false, because a receiver that does not know them may mistake one for a message.
    #[serde(default)]
    pub badges: bool,
}

/// Amazon SNS. These are the only credentials: neither the environment nor the instance metadata service is consulted.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Sns {
    /// The access key of an IAM user that is allowed `sns:Publish`.
    pub access_key_id: String,
    pub secret_access_key: SecretString,
    /// The ARNs of the platform applications whose endpoints clients may register. Each names its own region.
    pub applications: Vec<String>,
    /// Default: the public endpoint of each application's region. Set it for a VPC or FIPS endpoint.
    pub base_url: Option<String>,
    /// As [`Fcm::data_only`]. Default: false.
    #[serde(default)]
    pub data_only: bool,
    /// Sends badge updates. Default: true.
    #[serde(default = "enabled")]
    pub badges: bool,
}

/// Azure Notification Hubs, with direct sends.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Azure {
    /// The connection string of an access policy with the Send permission:
    /// `Endpoint=sb://…;SharedAccessKeyName=…;SharedAccessKey=…`.
    pub connection_string: SecretString,
    /// The hub's name within its namespace.
    pub hub: String,
    /// As [`Fcm::data_only`]. Default: false.
    #[serde(default)]
    pub data_only: bool,
    /// Sends badge updates. Default: true.
    #[serde(default = "enabled")]
    pub badges: bool,
}

/// OneSignal.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OneSignal {
    /// A UUID.
    pub app_id: String,
    /// An API key of that app.
    pub api_key: SecretString,
    /// Default: `https://api.onesignal.com`.
    #[serde(default = "one_signal_url")]
    pub base_url: String,
}

/// An invalid setting.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}{field} is not {expected}", app.as_ref().map_or_else(String::new, |app| format!("apps.{app}.")))]
pub struct Error {
    /// The further app that has the setting.
    pub app: Option<String>,
    /// The setting's full path in the JSON.
    pub field: &'static str,
    /// A description of the valid values.
    pub expected: &'static str,
}

/// Returns the parsed value of a field, or an error that names the field.
pub(crate) fn valid<T>(field: &'static str, expected: &'static str, parsed: Option<T>) -> Result<T, Error> {
    parsed.ok_or(Error { app: None, field, expected })
}

/// Validates an identifier that a provider has assigned, because it goes into headers and URLs.
pub(crate) fn name(field: &'static str, text: &str) -> Result<String, Error> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:@".contains(&byte);
    let is_name = !text.is_empty() && text.bytes().all(is_plain);
    valid(field, "a name of letters, digits and -_.:@", is_name.then(|| text.to_owned()))
}

fn enabled() -> bool {
    true
}

fn fcm_url() -> String {
    "https://fcm.googleapis.com".into()
}

fn token_url() -> String {
    "https://oauth2.googleapis.com/token".into()
}

fn apns_url() -> String {
    "https://api.push.apple.com".into()
}

fn one_signal_url() -> String {
    "https://api.onesignal.com".into()
}

/// The push services of Chrome, Firefox, Edge and Safari.
fn push_services() -> Vec<String> {
    [
        "fcm.googleapis.com",
        "jmt17.google.com",
        "*.push.services.mozilla.com",
        "*.notify.windows.com",
        "*.push.apple.com",
    ]
    .map(str::to_owned)
    .into()
}
