//! What an operator configures: for each provider that is used, who we are there. Secrets are not shown by `Debug`.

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
    /// A server of the operator's own, for everything else.
    pub webhook: Option<Webhook>,
    /// Amazon SNS.
    pub sns: Option<Sns>,
    /// Azure Notification Hubs.
    pub azure: Option<Azure>,
    /// OneSignal. The provider's name, `onesignal`, is accepted too.
    #[serde(alias = "onesignal")]
    pub one_signal: Option<OneSignal>,
}

/// Firebase Cloud Messaging.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Fcm {
    pub service_account: ServiceAccount,
    /// `https://fcm.googleapis.com` if absent; another one only for tests and proxies.
    #[serde(default = "fcm_url")]
    pub base_url: String,
    /// Sends the text as `data.title` and `data.body`, for the Android or web app to display. FCM collapses every message that it
    /// displays itself, and throttles collapsible messages. Default: false.
    #[serde(default)]
    pub data_only: bool,
    /// Sends badge updates, as data messages with `type` set to `badge`. A browser shows each as a notification, and FCM does not
    /// say which tokens are browsers. Default: false.
    #[serde(default)]
    pub badges: bool,
}

/// The JSON file that Google's console gives for a service account, as it is: its names are Google's, and fields that are not needed
/// here are passed over. The account needs the right to send messages (`cloudmessaging.messages.create`).
#[derive(Debug, Clone, Deserialize)]
pub struct ServiceAccount {
    /// Devices register with this project's app; those of another project are refused (`SENDER_ID_MISMATCH`).
    pub project_id: String,
    pub private_key_id: String,
    /// RSA, in PEM (PKCS#8).
    pub private_key: SecretString,
    pub client_email: String,
    /// Where access tokens come from: `https://oauth2.googleapis.com/token` if absent.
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
    /// The 10 characters of the developer account.
    pub team_id: String,
    /// The app's bundle id.
    pub topic: String,
    /// `https://api.push.apple.com` if absent. Apps that are not from the App Store or `TestFlight` need
    /// `https://api.sandbox.push.apple.com`. With the wrong one of the two every push is refused (`BadDeviceToken`).
    #[serde(default = "apns_url")]
    pub base_url: String,
}

/// Push services of browsers.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WebPush {
    /// The VAPID key (RFC 8292): 32 bytes in base64url, as most tools make it, or a PEM file. Subscriptions are bound to it.
    pub private_key: SecretString,
    /// Whom a push service writes to when something is wrong: `mailto:…` or `https://…`.
    pub subject: String,
    /// Names, or `*.` and a name for all that end with it; those of Chrome, Firefox, Edge and Safari if absent. Subscriptions come
    /// from users, so nothing else is ever connected to. A service on this machine (`127.0.0.1`, `localhost`) may speak plain http.
    #[serde(default = "push_services")]
    pub allowed_hosts: Vec<String>,
}

/// A server of the operator's own.
///
/// It gets a `POST` with JSON for each notification:
///
/// ```json
/// {"id": "…", "token": "what the client registered", "user": "alice", "conversation": "c1", "unread": 3, "ttl": 86400,
///  "text": {"title": "Bob", "body": "hello"}}
/// ```
///
/// `text` is `null` when no content is to be told, and is cut so that the body has 4 KiB at most, besides the token. `ttl` is in
/// seconds. A repetition has the same `id`, which is in the header `idempotency-key` too.
///
/// With `badges`, it also gets `{"type": "badge", "token": "…", "user": "alice", "unread": 0}` when the user has read elsewhere.
///
/// The header `push-signature` is `t=1700000000,v1=5257a8…`: the time in seconds since 1970, and in hex digits the HMAC-SHA256 of that
/// time, a dot and the body, with `secret` as key. A receiver computes it again over the bytes that it got, compares in constant time,
/// and refuses times that are more than some minutes off.
///
/// Any status of 2xx means that it took the notification, 410 that the token is dead, 429 and 5xx that it wants to be asked again
/// (`Retry-After` says when). All others are errors that somebody must look at.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Webhook {
    /// https, or http to this machine. Not shown: some servers know their callers by the address.
    pub url: SecretString,
    /// 16 bytes or more.
    pub secret: SecretString,
    /// Sends badge updates. Default: false, because a receiver that does not know them may take one for a message.
    #[serde(default)]
    pub badges: bool,
}

/// Amazon SNS. These are the only credentials: neither the environment nor the instance metadata service is consulted.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Sns {
    /// Of an IAM user that is allowed `sns:Publish`.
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
    /// Of an access policy with the Send permission: `Endpoint=sb://…;SharedAccessKeyName=…;SharedAccessKey=…`.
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

/// A setting that cannot work.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field} is not {expected}")]
pub struct Error {
    /// As it is written in JSON, from the top.
    pub field: &'static str,
    /// What it has to be.
    pub expected: &'static str,
}

/// What was made of a field, or an error that names it.
pub(crate) fn valid<T>(field: &'static str, expected: &'static str, made: Option<T>) -> Result<T, Error> {
    made.ok_or(Error { field, expected })
}

/// A name of ours at a provider, as they all are: it goes into headers and addresses.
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

/// Those of Chrome, Firefox, Edge and Safari.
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
