//! The pages that a cell serves to browsers: the chat page and, on a local machine, a token for any user name.

mod fallbacks;
mod profile;

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use cell_admin::user_token;
use cell_gateway::site::{Request, Response, Site};
use cell_raft::seams::Clock;
use cell_types::UserId;
use cell_web::{ASSETS, Asset};
use serde::{Deserialize, Serialize};

pub(crate) use self::fallbacks::Fallbacks;
pub(crate) use self::profile::ProfileEditor;
use crate::common::application::TokenSigner;
use crate::process::token_key::TokenIssuer;

/// A page requests a new token when its token has expired.
const TOKEN_TTL: Duration = Duration::from_secs(60 * 60);

/// The chat page, and the development sign-in, where any client may act as any user.
#[derive(Debug)]
pub(crate) struct Website {
    sign_in: Option<SignIn>,
    profiles: Arc<ProfileEditor>,
    fallbacks: Fallbacks,
    policy: &'static str,
    /// For a page that was opened directly on a local cluster. After a scale-in, it transfers files through another replica's port.
    local_policy: &'static str,
}

impl Website {
    /// `file_origin` is the store to which downloads are redirected. Call this once per process, because it leaks the two policies.
    pub(crate) fn new(sign_in: Option<SignIn>, file_origin: Option<&str>, profiles: Arc<ProfileEditor>) -> Self {
        let store = file_origin.map_or_else(String::new, |origin| format!(" {origin}"));
        let (policy, local_policy) = (policy(&store, "").leak(), policy(&store, " http:").leak());
        Self { sign_in, profiles, fallbacks: Fallbacks::default(), policy, local_policy }
    }

    pub(crate) fn with_fallbacks(self, fallbacks: Fallbacks) -> Self {
        Self { fallbacks, ..self }
    }
}

/// Allows only the page's own files, this cluster and its file store.
fn policy(store: &str, gateways: &str) -> String {
    format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:{store}{gateways}; \
         media-src 'self'{store}{gateways}; connect-src 'self' ws: wss:{gateways}; \
         manifest-src 'self'; worker-src 'self'; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'none'"
    )
}

/// Issues tokens for the development sign-in.
pub(crate) struct SignIn {
    pub(crate) issuer: TokenIssuer,
    pub(crate) clock: Arc<dyn Clock>,
}

impl std::fmt::Debug for SignIn {
    /// Omits the key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SignIn")
    }
}

impl Site for Website {
    fn respond(&self, request: &Request<'_>) -> Option<Response> {
        match (request.method, request.path, &self.sign_in) {
            // Reports whether a name is enough to sign in.
            ("GET", "/v1/token", Some(_)) if !request.is_proxied => {
                Some(Response { status: 204, headers: Vec::new(), body: b"".into() })
            }
            ("GET", "/v1/gateways", _) => Some(json(&self.fallbacks.seen_by(request))),
            ("GET", path, _) => {
                let policy = if is_local(request) && !request.is_proxied { self.local_policy } else { self.policy };
                ASSETS.iter().find(|asset| asset.path == path).map(|asset| page(asset, policy))
            }
            ("POST", "/v1/token", Some(sign_in)) => {
                let token = admit(request).and_then(|()| sign_in.token(request.body));
                let edits_profile = self.profiles.is_available();
                Some(token.map_or_else(Response::from, |token| json(&Token { token, edits_profile })))
            }
            ("POST", "/v1/profile", Some(_)) => {
                let accepted = Response { status: 202, headers: Vec::new(), body: b"".into() };
                let submitted = admit(request).and_then(|()| self.profiles.submit(request.body));
                Some(submitted.map_or_else(Response::from, |()| accepted))
            }
            _ => None,
        }
    }
}

#[derive(Deserialize)]
struct SignInRequest {
    user: UserId,
}

#[derive(Serialize)]
struct Token {
    token: String,
    /// Whether this process serves `POST /v1/profile`.
    edits_profile: bool,
}

struct Refusal {
    status: u16,
    why: Cow<'static, str>,
}

impl Refusal {
    fn new(status: u16, why: impl Into<Cow<'static, str>>) -> Self {
        Self { status, why: why.into() }
    }
}

impl From<Refusal> for Response {
    fn from(Refusal { status, why }: Refusal) -> Self {
        let headers = vec![("Content-Type", "text/plain; charset=utf-8")];
        Self { status, headers, body: why.into_owned().into_bytes().into() }
    }
}

impl SignIn {
    fn token(&self, body: &[u8]) -> Result<String, Refusal> {
        let SignInRequest { user } = serde_json::from_slice(body)
            .map_err(|_| Refusal::new(400, "expected {\"user\":\"NAME\"} with a valid name"))?;
        let now = Duration::from_millis(self.clock.now().as_millis());
        match self.issuer.sign(&user, now.as_secs(), TOKEN_TTL) {
            Ok(token) => Ok(token),
            Err(user_token::Error::Ttl | user_token::Error::Sign(_)) => {
                Err(Refusal::new(500, "failed to sign a token"))
            }
        }
    }
}

/// Checks that a request may use the development sign-in, and so act as any user.
fn admit(request: &Request<'_>) -> Result<(), Refusal> {
    if request.is_proxied {
        let why = "the development sign-in refuses requests that came through a proxy or use HTTP/1.0";
        return Err(Refusal::new(403, why));
    }
    if !is_own_page(request) {
        return Err(Refusal::new(403, "sign-in requires a same-origin request to localhost or an IP address"));
    }
    Ok(())
}

/// Another site's page must not sign its visitors in here, either under its own name or under one of its names that
/// resolves to this machine.
fn is_own_page(request: &Request<'_>) -> bool {
    let is_same = |origin: &str| origin.split_once("://").is_some_and(|(_, site)| Some(site) == request.host);
    is_local(request) && request.origin.is_none_or(is_same)
}

/// Whether the request is addressed to `localhost` or to an IP address.
fn is_local(request: &Request<'_>) -> bool {
    let Some((name, _)) = request.host.map(split_host) else { return false };
    name == "localhost" || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// The name and the port in a `Host` header.
fn split_host(host: &str) -> (&str, Option<u16>) {
    let split = host.rsplit_once(':').filter(|(_, port)| port.bytes().all(|b| b.is_ascii_digit()));
    split.map_or((host, None), |(name, port)| (name, port.parse().ok()))
}

fn page(asset: &Asset, policy: &'static str) -> Response {
    let headers = vec![
        ("Content-Type", asset.content_type),
        ("Content-Security-Policy", policy),
        ("Cache-Control", "no-cache"),
        ("Referrer-Policy", "no-referrer"),
        ("X-Content-Type-Options", "nosniff"),
    ];
    Response { status: 200, headers, body: asset.bytes.into() }
}

fn json(value: &impl Serialize) -> Response {
    let body = serde_json::to_vec(value).expect("text is JSON");
    Response {
        status: 200,
        headers: vec![("Content-Type", "application/json"), ("Cache-Control", "no-store")],
        body: body.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::os::clock::SystemClock;
    use crate::process::token_key::TokenKey;

    fn site() -> Website {
        let (key, clock) = (TokenKey::fixed("secret"), Arc::new(SystemClock));
        let issuer = TokenIssuer { key, issuer: None, audience: None, user_claim: "sub".into() };
        Website::new(Some(SignIn { issuer, clock }), None, Arc::default())
    }

    fn sign_in(host: &str, origin: Option<&str>, body: &str) -> u16 {
        let request = Request {
            method: "POST",
            path: "/v1/token",
            host: Some(host),
            origin,
            is_proxied: false,
            body: body.as_bytes(),
        };
        site().respond(&request).unwrap().status
    }

    #[test]
    fn the_page_is_served_with_a_strict_policy() {
        let get = |path| {
            site().respond(&Request { method: "GET", path, host: None, origin: None, is_proxied: false, body: b"" })
        };
        let page = get("/").unwrap();
        assert!(page.body.starts_with(b"<!doctype html>") || page.body.starts_with(b"<!DOCTYPE html>"));
        assert!(
            page.headers.iter().any(|(name, value)| *name == "Content-Security-Policy" && value.contains("'none'"))
        );
        let policy = site().policy;
        assert!(policy.contains("img-src 'self' data:; media-src 'self';") && !policy.contains("http"));
        assert!(page.headers.contains(&("Referrer-Policy", "no-referrer")));
        assert_eq!(get("/../secret"), None);
        assert_eq!(get("/v1/token").unwrap().status, 204);
    }

    #[test]
    fn only_the_local_page_signs_users_in() {
        let alice = r#"{"user":"alice"}"#;
        assert_eq!(sign_in("127.0.0.1:8080", Some("http://127.0.0.1:8080"), alice), 200);
        assert_eq!(sign_in("localhost:8080", None, alice), 200);
        assert_eq!(sign_in("[::1]:8080", Some("http://[::1]:8080"), alice), 200);
        assert_eq!(sign_in("127.0.0.1:8080", Some("https://evil.example"), alice), 403);
        assert_eq!(sign_in("evil.example:8080", Some("http://evil.example:8080"), alice), 403);
        assert_eq!(sign_in("localhost:8080", None, r#"{"user":""}"#), 400);
        assert_eq!(sign_in("localhost:8080", None, "alice"), 400);
    }

    #[test]
    fn there_is_no_sign_in_through_a_proxy() {
        let request = |method| {
            let (host, body) = (Some("127.0.0.1:8080"), br#"{"user":"alice"}"#);
            site().respond(&Request { method, path: "/v1/token", host, origin: None, is_proxied: true, body })
        };
        assert_eq!(request("POST").unwrap().status, 403);
        assert_eq!(request("GET"), None, "so the page asks for a token");
    }

    #[test]
    fn without_sign_in_there_is_no_such_path() {
        let request = Request {
            method: "POST",
            path: "/v1/token",
            host: Some("localhost"),
            origin: None,
            is_proxied: false,
            body: b"{}",
        };
        let site = Website::new(None, None, Arc::default());
        assert_eq!(site.respond(&request), None);
        assert_eq!(site.respond(&Request { path: "/v1/profile", ..request }), None);
    }

    #[test]
    fn only_a_local_page_may_reach_other_ports_over_plain_http() {
        let site = Website::new(None, Some("http://s3.example:9000"), Arc::default());
        let policy = |host, is_proxied| {
            let request = Request { method: "GET", path: "/", host: Some(host), origin: None, is_proxied, body: b"" };
            let headers = site.respond(&request).unwrap().headers;
            headers.into_iter().find(|(name, _)| *name == "Content-Security-Policy").unwrap().1
        };
        assert!(policy("127.0.0.1:8080", false).contains("connect-src 'self' ws: wss: http:;"));
        for remote in [policy("chat.example", false), policy("127.0.0.1:8080", true)] {
            let expected =
                "data: http://s3.example:9000; media-src 'self' http://s3.example:9000; connect-src 'self' ws: wss:;";
            assert!(remote.contains(expected), "{remote}");
        }
    }

    #[test]
    fn a_profile_change_needs_what_a_sign_in_needs_and_valid_fields() {
        let (host, body) = (Some("localhost:8080"), br#"{"user":"alice","name":"Alice"}"#);
        let own = Request { method: "POST", path: "/v1/profile", host, origin: None, is_proxied: false, body };
        let status = |request| site().respond(&request).unwrap().status;
        assert_eq!(status(Request { origin: Some("https://other.example"), ..own }), 403);
        assert_eq!(status(Request { host: Some("other.example"), ..own }), 403);
        assert_eq!(status(Request { is_proxied: true, ..own }), 403);
        assert_eq!(status(Request { body: br#"{"user":"alice","avatar":"http://a.example/a.png"}"#, ..own }), 400);
        assert_eq!(status(Request { body: b"{}", ..own }), 400);
        assert_eq!(status(own), 404, "no backend is attached, as on a gateway without storage");
    }
}
