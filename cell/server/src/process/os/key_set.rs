//! The identity provider's public keys: read from a file, from a URL or by OIDC discovery, and refreshed while the process runs.

use std::fmt::Display;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, ensure};
use axum::body::Bytes;
use axum::http::Uri;
use cell_gateway::token::{JwksError, JwtKeys, read_jwks};
use cell_outbound::{Client, Limits, is_downgrade};
use cell_types::Timestamp;
use serde::Deserialize;
use tokio::time::{Instant, sleep, timeout};

/// How long a withdrawn key stays valid here.
const FILE_INTERVAL: Duration = Duration::from_secs(5);
const URL_INTERVAL: Duration = Duration::from_secs(300);

/// The pause after a failed refresh, and the minimum between refreshes that tokens with unknown keys cause.
const PAUSE: Duration = Duration::from_secs(5);

/// A provider rarely moves its keys, and a failed fetch repeats the discovery sooner.
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(3600);

/// Key sets and discovery documents take a few KB, or some tens with certificate chains.
const DOCUMENT_LEN_MAX: usize = 256 << 10;
const LIMITS: Limits = Limits { timeout: Duration::from_secs(10), response_len_max: DOCUMENT_LEN_MAX };

/// The location of a JSON Web Key Set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeySet {
    File(PathBuf),
    /// `https://…`, or `http://…` inside a network that is trusted.
    Url(Uri),
    /// At the `jwks_uri` of the issuer's OIDC discovery document.
    Discovered {
        issuer: String,
        document: Uri,
    },
}

impl KeySet {
    /// The key set that `issuer` publishes by OIDC discovery.
    ///
    /// # Errors
    /// When the issuer is not an http or https URL without a query or fragment.
    pub fn discovered(issuer: &str) -> Result<Self, String> {
        if issuer.contains(['?', '#']) {
            return Err(format!("`{issuer}` must not have a query or fragment"));
        }
        http_url(issuer)?;
        let document = http_url(&format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/')))?;
        Ok(Self::Discovered { issuer: issuer.to_owned(), document })
    }
}

impl FromStr for KeySet {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if !text.contains("://") {
            return Ok(Self::File(text.into()));
        }
        http_url(text).map(Self::Url)
    }
}

fn http_url(text: &str) -> Result<Uri, String> {
    let url: Uri = text.parse().map_err(|error| format!("`{text}` is not a valid URL: {error}"))?;
    match url.scheme_str() {
        Some("https" | "http") => Ok(url),
        _ => Err(format!("`{text}` must start with https:// or http://")),
    }
}

impl Display for KeySet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Url(url) | Self::Discovered { document: url, .. } => url.fmt(f),
        }
    }
}

/// Keeps the keys up to date indefinitely. While there is no response, or one that is not a key set, the known keys
/// stay valid.
pub async fn follow(set: KeySet, keys: JwtKeys, now: impl Fn() -> Timestamp) {
    let mut reader = Reader { set, client: Client::new("the identity provider"), discovery: None };
    let mut before = Bytes::new();
    loop {
        let next = match reader.read().await.and_then(|text| Ok((read_jwks(&text)?, text))) {
            Ok((fetched, text)) => {
                if text != before {
                    tracing::info!(from = %reader.set, keys = fetched.len(), "loaded the token verification keys");
                }
                before = text;
                keys.replace(fetched, now());
                if matches!(reader.set, KeySet::File(_)) { FILE_INTERVAL } else { URL_INTERVAL }
            }
            Err(error) => {
                if matches!(error.downcast_ref(), Some(JwksError::NoUsableKey(_))) {
                    keys.withdraw();
                    before.clear();
                }
                let known = if before.is_empty() { "tokens cannot be verified" } else { "keeping the previous keys" };
                tracing::error!(from = %reader.set, error = format!("{error:#}"), "failed to load the token verification keys; {known}");
                PAUSE
            }
        };
        sleep(PAUSE).await;
        // Waits until the next refresh is due, or a token names a key that may be new.
        drop(timeout(next - PAUSE, keys.missed()).await);
    }
}

struct Reader {
    set: KeySet,
    client: Client,
    discovery: Option<Discovery>,
}

/// The last successful discovery.
struct Discovery {
    jwks_uri: Uri,
    repeat_at: Instant,
}

impl Reader {
    async fn read(&mut self) -> anyhow::Result<Bytes> {
        match self.set.clone() {
            KeySet::File(path) => read_file(&path),
            KeySet::Url(url) => self.fetch(&url).await,
            KeySet::Discovered { issuer, document } => {
                let jwks_uri = self.jwks_uri(&issuer, &document).await?;
                let keys = self.fetch(&jwks_uri).await;
                if let (Err(_), Some(discovery)) = (&keys, &mut self.discovery) {
                    // The keys may have moved.
                    discovery.repeat_at = Instant::now();
                }
                keys.with_context(|| format!("failed to fetch the jwks_uri {jwks_uri}"))
            }
        }
    }

    /// While discovery fails, the last known URL stays in use, so that rotated and withdrawn keys are still noticed.
    async fn jwks_uri(&mut self, issuer: &str, document: &Uri) -> anyhow::Result<Uri> {
        if let Some(last) = self.discovery.as_ref().filter(|last| Instant::now() < last.repeat_at) {
            return Ok(last.jwks_uri.clone());
        }
        match self.fetch(document).await.and_then(|text| parse_discovery(&text, issuer, document)) {
            Ok(jwks_uri) => {
                let repeat_at = Instant::now() + DISCOVERY_INTERVAL;
                self.discovery = Some(Discovery { jwks_uri: jwks_uri.clone(), repeat_at });
                Ok(jwks_uri)
            }
            Err(error) => {
                let Some(last) = &self.discovery else { return Err(error.context("OIDC discovery failed")) };
                tracing::warn!(from = %document, error = format!("{error:#}"), "OIDC discovery failed; keeping the previous jwks_uri");
                Ok(last.jwks_uri.clone())
            }
        }
    }

    async fn fetch(&self, url: &Uri) -> anyhow::Result<Bytes> {
        let response = self.client.get(url.clone(), LIMITS).await?;
        ensure!(response.status().is_success(), "the server returned {}", response.status());
        Ok(response.into_body())
    }
}

fn read_file(path: &Path) -> anyhow::Result<Bytes> {
    let mut text = Vec::new();
    std::fs::File::open(path)?.take(DOCUMENT_LEN_MAX as u64 + 1).read_to_end(&mut text)?;
    ensure!(text.len() <= DOCUMENT_LEN_MAX, "the file is longer than {DOCUMENT_LEN_MAX} bytes");
    Ok(text.into())
}

/// The `jwks_uri` of a discovery document. The issuers must be identical (OpenID Connect Discovery 1.0, section 4.3).
fn parse_discovery(text: &[u8], issuer: &str, document: &Uri) -> anyhow::Result<Uri> {
    #[derive(Deserialize)]
    struct Metadata {
        issuer: String,
        jwks_uri: String,
    }
    let metadata: Metadata = serde_json::from_slice(text).context("the response is not a discovery document")?;
    ensure!(metadata.issuer == issuer, "the provider's issuer is {:?}, but {issuer:?} is configured", metadata.issuer);
    let jwks_uri = http_url(&metadata.jwks_uri).ok().context("the jwks_uri is not an http or https URL")?;
    ensure!(!is_downgrade(document, &jwks_uri), "the jwks_uri {jwks_uri} must use https, as the issuer does");
    Ok(jwks_uri)
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;
    use std::sync::{Arc, Mutex};

    use axum::Router;
    use axum::http::StatusCode;
    use axum::response::Redirect;
    use axum::routing::get;
    use cell_outbound::Proxies;
    use serde_json::json;

    use super::*;

    const DOCUMENT: &str = "/.well-known/openid-configuration";

    /// An identity provider on loopback. Its issuer ends with a slash, and `/moved` redirects to `/keys`.
    struct Provider {
        issuer: String,
        pages: Arc<Mutex<HashMap<&'static str, String>>>,
    }

    impl Provider {
        async fn start() -> Self {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let provider =
                Self { issuer: format!("http://{}/", listener.local_addr().unwrap()), pages: Arc::default() };
            let pages = provider.pages.clone();
            let page = move |url: Uri| {
                std::future::ready(pages.lock().unwrap().get(url.path()).cloned().ok_or(StatusCode::NOT_FOUND))
            };
            let router = Router::new().route("/moved", get(async || Redirect::permanent("/keys"))).fallback(page);
            tokio::spawn(async move { axum::serve(listener, router).await });
            provider
        }

        /// Serves `keys` at `path`, and names that path in the discovery document.
        fn publish(&self, path: &'static str, keys: &str) {
            let document = json!({"issuer": self.issuer, "jwks_uri": format!("{}{}", self.issuer, &path[1..])});
            self.pages.lock().unwrap().extend([(DOCUMENT, document.to_string()), (path, keys.to_owned())]);
        }

        fn remove(&self, path: &str) {
            self.pages.lock().unwrap().remove(path);
        }
    }

    fn reader(set: KeySet) -> Reader {
        Reader { set, client: Client::with(rustls::RootCertStore::empty(), Proxies::default()), discovery: None }
    }

    async fn pass(time: Duration) {
        tokio::time::pause();
        tokio::time::advance(time).await;
        tokio::time::resume();
    }

    #[tokio::test]
    async fn a_key_fetch_follows_a_redirect() {
        let provider = Provider::start().await;
        provider.publish("/keys", "first");
        assert_eq!(reader(format!("{}moved", provider.issuer).parse().unwrap()).read().await.unwrap(), "first");
    }

    #[tokio::test]
    async fn discovery_is_repeated_hourly_and_after_a_failed_fetch() {
        let provider = Provider::start().await;
        let mut reader = reader(KeySet::discovered(&provider.issuer).unwrap());
        provider.publish("/keys", "first");
        assert_eq!(reader.read().await.unwrap(), "first");

        provider.publish("/v2", "second");
        assert_eq!(reader.read().await.unwrap(), "first");
        pass(DISCOVERY_INTERVAL).await;
        assert_eq!(reader.read().await.unwrap(), "second");

        provider.remove("/v2");
        provider.publish("/v3", "third");
        assert!(format!("{:#}", reader.read().await.unwrap_err()).ends_with("/v2: the server returned 404 Not Found"));
        assert_eq!(reader.read().await.unwrap(), "third");
    }

    #[tokio::test]
    async fn keys_are_still_fetched_while_discovery_fails() {
        let provider = Provider::start().await;
        let mut reader = reader(KeySet::discovered(&provider.issuer).unwrap());
        assert!(format!("{:#}", reader.read().await.unwrap_err()).starts_with("OIDC discovery failed: the server"));
        provider.publish("/keys", "first");
        assert_eq!(reader.read().await.unwrap(), "first");

        provider.publish("/keys", "rotated");
        provider.remove(DOCUMENT);
        pass(DISCOVERY_INTERVAL).await;
        assert_eq!(reader.read().await.unwrap(), "rotated");
    }

    #[test]
    fn the_discovery_document_is_below_the_issuer() {
        for issuer in ["https://id.test/realms/chat", "https://id.test/realms/chat/"] {
            assert_eq!(
                KeySet::discovered(issuer).unwrap().to_string(),
                format!("https://id.test/realms/chat{DOCUMENT}")
            );
        }
        for issuer in ["", "my-app", "urn:my-app", "https://", "https://id.test?tenant=1"] {
            assert!(KeySet::discovered(issuer).unwrap_err().contains(&format!("`{issuer}`")), "{issuer}");
        }
    }

    #[test]
    fn a_discovery_document_must_name_the_issuer_and_keep_tls() {
        let refusal = |document: serde_json::Value| {
            let url = Uri::from_static("https://id.test/.well-known/openid-configuration");
            format!("{:#}", parse_discovery(document.to_string().as_bytes(), "https://id.test", &url).unwrap_err())
        };
        assert_eq!(
            refusal(json!({"issuer": "https://other.test", "jwks_uri": "https://id.test/keys"})),
            r#"the provider's issuer is "https://other.test", but "https://id.test" is configured"#
        );
        assert!(
            refusal(json!({"issuer": "https://id.test", "jwks_uri": "http://id.test/keys"})).contains("must use https")
        );
        assert!(
            refusal(json!({"issuer": "https://id.test", "jwks_uri": "/keys.json"})).contains("not an http or https")
        );
        assert!(refusal(json!({"issuer": "https://id.test"})).contains("missing field `jwks_uri`"));
    }

    #[test]
    fn a_key_set_file_has_a_size_limit() {
        let file = tempfile::NamedTempFile::new().unwrap();
        file.as_file().set_len(DOCUMENT_LEN_MAX as u64).unwrap();
        assert_eq!(read_file(file.path()).unwrap().len(), DOCUMENT_LEN_MAX);
        file.as_file().set_len(DOCUMENT_LEN_MAX as u64 + 1).unwrap();
        assert_eq!(read_file(file.path()).unwrap_err().to_string(), "the file is longer than 262144 bytes");
    }

    #[test]
    fn a_set_is_in_a_file_or_at_an_address() {
        assert_eq!("/keys/jwks.json".parse(), Ok(KeySet::File("/keys/jwks.json".into())));
        let url = "https://id.example/keys";
        assert_eq!(url.parse::<KeySet>().unwrap().to_string(), url);
        assert!("ftp://id.example/keys".parse::<KeySet>().unwrap_err().contains("must start with https"));
        assert!("https://".parse::<KeySet>().unwrap_err().contains("not a valid URL"));
    }
}
