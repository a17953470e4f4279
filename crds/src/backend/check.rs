//! Checks the subscriptions, the before-send hook and `files` of a manifest. On Kubernetes, the schema refuses most of this earlier.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use cell_types::backend::settings::SUBSCRIPTIONS_MAX;
use http::Uri;

use super::{BeforeSend, Signing, Subscription};
use crate::backup::Platform;
use crate::chat_cluster::Spec;

const URL_LEN_MAX: usize = 2_000;
const TYPES_MAX: usize = 32;
const TIMEOUT_MS: RangeInclusive<u32> = 50..=5_000;

#[cfg(feature = "kube")]
pub(super) const HTTP_RULE: &str = "!has(self.url) || self.url.startsWith('https://') || (has(self.allowHttp) && self.allowHttp) || \
    self.url.matches(r'^http://(localhost|127(\\.[0-9]{1,3}){3}|\\[::1\\])(:[0-9]+)?([/?]|$)')";

pub(super) const HTTP_REFUSAL: &str =
    "http would send messages unencrypted; use https or a loopback address, or set allowHttp: true beside the url";

/// A field that cannot be used. The message never quotes a URL, which may contain a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid {field}: {why}")]
pub struct Error {
    field: String,
    why: String,
}

/// The fields that a subscription and the hook have in common.
pub(super) struct Target<'a> {
    pub(super) field: String,
    url: Option<&'a str>,
    allows_http: bool,
    pub(super) signing: Option<&'a Signing>,
}

/// Checks a spec as its author wrote it, before it is laid over earlier settings.
pub fn check(spec: &Spec, platform: Platform) -> Result<(), Error> {
    let subscriptions = spec.subscriptions.as_deref().unwrap_or_default();
    let too_many = format!("expected at most {SUBSCRIPTIONS_MAX} subscriptions");
    require(subscriptions.len() <= SUBSCRIPTIONS_MAX, "spec.subscriptions", &too_many)?;
    for (index, Subscription { name, types, .. }) in subscriptions.iter().enumerate() {
        let field = |name: &str| format!("spec.subscriptions[{index}].{name}");
        let is_new = subscriptions[..index].iter().all(|other| other.name != *name);
        require(is_new, &field("name"), &format!("{name} is used twice"))?;
        let has_types = types.as_ref().is_none_or(|types| (1..=TYPES_MAX).contains(&types.len()));
        require(has_types, &field("types"), &format!("expected 1 to {TYPES_MAX} types; omit the field for all types"))?;
    }
    if let Some(hook) = spec.before_send.as_ref().filter(|hook| **hook != BeforeSend::default()) {
        require(hook.url.is_some(), "spec.beforeSend.url", "it is required; `beforeSend: null` removes the hook")?;
        let expected = format!("expected {} to {}", TIMEOUT_MS.start(), TIMEOUT_MS.end());
        require(hook.timeout_ms.is_none_or(|ms| TIMEOUT_MS.contains(&ms)), "spec.beforeSend.timeoutMs", &expected)?;
        require(
            hook.types.as_ref().is_none_or(|types| !types.is_empty()),
            "spec.beforeSend.types",
            "expected at least one type",
        )?;
    }
    spec.files.iter().try_for_each(|files| files.check(platform))?;
    targets(spec).try_for_each(|target| target.check(platform))
}

pub(super) fn targets(spec: &Spec) -> impl Iterator<Item = Target<'_>> {
    let subscriptions = spec.subscriptions.iter().flatten().enumerate().map(|(index, subscription)| Target {
        field: format!("spec.subscriptions[{index}]"),
        url: subscription.url.as_deref(),
        allows_http: subscription.allow_http == Some(true),
        signing: subscription.signing.as_ref(),
    });
    subscriptions.chain(spec.before_send.iter().map(|hook| Target {
        field: "spec.beforeSend".to_owned(),
        url: hook.url.as_deref(),
        allows_http: hook.allow_http == Some(true),
        signing: hook.signing.as_ref(),
    }))
}

impl Target<'_> {
    fn check(&self, platform: Platform) -> Result<(), Error> {
        let [url_field, signing_field] = ["url", "signing"].map(|name| format!("{}.{name}", self.field));
        let Some(url) = self.url else {
            return require(
                self.signing.is_none(),
                &signing_field,
                "it needs a url; a pulled subscription has neither",
            );
        };
        let url = parse(url).ok_or_else(|| Error {
            field: url_field.clone(),
            why: format!(
                "expected an https or http URL of at most {URL_LEN_MAX} ASCII characters, without credentials"
            ),
        })?;
        require(url.scheme_str() == Some("https") || is_loopback(&url) || self.allows_http, &url_field, HTTP_REFUSAL)?;
        let Signing { secret, file } = self.signing.cloned().unwrap_or_default();
        let (is_usable, why) = match platform {
            Platform::Local => (file.is_some(), "a url needs signing.file, a file with a whsec_ secret"),
            Platform::Kubernetes => (
                secret.is_some() && file.is_none(),
                "a url needs signing.secret; signing.file is for local clusters only",
            ),
        };
        require(is_usable, &signing_field, why)
    }
}

pub(crate) fn parse(text: &str) -> Option<Uri> {
    let is_plain = text.len() <= URL_LEN_MAX && text.bytes().all(|byte| byte.is_ascii_graphic());
    let url: Uri = text.parse().ok().filter(|_| is_plain)?;
    let (authority, host) = (url.authority()?.as_str(), url.host().filter(|host| !host.is_empty())?);
    // `Uri` accepts credentials and a port that is out of range, and the client would ignore both.
    let is_host_and_port = authority == host || url.port().is_some_and(|port| authority == format!("{host}:{port}"));
    (is_host_and_port && matches!(url.scheme_str()?, "http" | "https")).then_some(url)
}

pub(crate) fn is_loopback(url: &Uri) -> bool {
    let host = url.host().unwrap_or_default();
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

pub(crate) fn require(holds: bool, field: &str, why: &str) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(Error { field: field.to_owned(), why: why.to_owned() }) }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn checked(spec: Value, platform: Platform) -> Result<(), String> {
        check(&serde_json::from_value(spec).unwrap(), platform).map_err(|error| error.to_string())
    }

    fn hook(url: &str) -> Value {
        json!({ "beforeSend": { "url": url, "signing": { "file": "/k" } } })
    }

    #[test]
    fn an_address_is_https_or_loopback_unless_http_is_allowed() {
        for url in ["https://a.example/x?y=1", "http://localhost:1/x", "http://127.0.0.2", "http://[::1]:80/"] {
            assert_eq!(checked(hook(url), Platform::Local), Ok(()), "{url}");
        }
        for url in ["http://a.example", "http://localhost.example", "http://127.0.0.1.example/"] {
            let mut spec = hook(url);
            assert!(checked(spec.clone(), Platform::Local).unwrap_err().contains("allowHttp"), "{url}");
            spec["beforeSend"]["allowHttp"] = true.into();
            assert_eq!(checked(spec, Platform::Local), Ok(()), "{url}");
        }
        let long = format!("https://a/{}", "x".repeat(URL_LEN_MAX));
        for url in [
            "",
            "a.example",
            "ftp://a",
            "https://",
            "https://:1",
            "https://u:p@a",
            "https://a:99999",
            "https://a/ b",
            &long,
        ] {
            let error = checked(hook(url), Platform::Local).unwrap_err();
            assert!(error.starts_with("invalid spec.beforeSend.url: expected"), "{url}: {error}");
        }
    }

    #[test]
    fn a_refusal_names_its_field() {
        let nine: Vec<Value> = (0..9).map(|n| json!({ "name": n.to_string() })).collect();
        for (spec, field) in [
            (json!({ "subscriptions": nine }), "spec.subscriptions:"),
            (json!({ "subscriptions": [{ "name": "a" }, { "name": "a" }] }), "spec.subscriptions[1].name"),
            (json!({ "subscriptions": [{ "name": "a", "types": [] }] }), "spec.subscriptions[0].types"),
            (json!({ "subscriptions": [{ "name": "a", "url": "https://a" }] }), "spec.subscriptions[0].signing"),
            (
                json!({ "subscriptions": [{ "name": "a", "signing": { "file": "/k" } }] }),
                "spec.subscriptions[0].signing",
            ),
            (json!({ "beforeSend": { "onFailure": "deny" } }), "spec.beforeSend.url"),
            (json!({ "beforeSend": { "url": "https://a", "timeoutMs": 49 } }), "spec.beforeSend.timeoutMs"),
            (json!({ "beforeSend": { "url": "https://a", "signing": { "secret": "s" } } }), "spec.beforeSend.signing"),
        ] {
            let error = checked(spec, Platform::Local).unwrap_err();
            assert!(error.contains(field), "{error}");
        }
        assert!(checked(hook("https://a"), Platform::Kubernetes).unwrap_err().contains("signing.secret"));
    }
}
