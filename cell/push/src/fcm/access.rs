//! Access tokens for a Google service account, obtained in exchange for a signed assertion (RFC 7523).

use http::header::CONTENT_TYPE;
use http::{HeaderValue, Request};
use secrecy::ExposeSecret;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::Mutex;

use crate::endpoint::{self, Endpoint};
use crate::http_client::HttpClient;
use crate::jwt::JwtKey;
use crate::outcome::Outcome;
use crate::settings::{self, ServiceAccount, name, valid};

const SCOPE: &str = "https://www.googleapis.com/auth/firebase.messaging";

/// In seconds. Google accepts no assertion with a longer lifetime.
const ASSERTION_TTL: u64 = 3600;

/// In seconds. A token must still be valid when it reaches Google, even with clock skew.
const MARGIN: u64 = 60;

/// Prefixes errors, which would otherwise be mistaken for those of FCM itself.
const ERROR_CONTEXT: &str = "failed to get an access token from fcm.serviceAccount.token_uri";

pub(super) struct Access {
    key: JwtKey,
    key_id: String,
    email: String,
    url: Endpoint,
    /// The assertion's `aud` claim, exactly as Google expects it.
    audience: String,
    /// Locked during a refresh, so that concurrent pushes cause only one.
    token: Mutex<Option<Token>>,
}

struct Token {
    until: u64,
    authorization: HeaderValue,
}

#[derive(Deserialize)]
struct Grant {
    access_token: String,
    expires_in: u64,
}

impl Access {
    pub(super) fn new(account: &ServiceAccount) -> Result<Self, settings::Error> {
        let key = JwtKey::rsa(account.private_key.expose_secret());
        let url = Endpoint::parse(&account.token_uri);
        Ok(Self {
            key: valid("fcm.serviceAccount.private_key", "an RSA key in PEM (PKCS#8)", key)?,
            key_id: name("fcm.serviceAccount.private_key_id", &account.private_key_id)?,
            email: name("fcm.serviceAccount.client_email", &account.client_email)?,
            url: valid("fcm.serviceAccount.token_uri", endpoint::EXPECTED, url)?,
            audience: account.token_uri.clone(),
            token: Mutex::default(),
        })
    }

    /// Returns the `Authorization` header. `rejected` is an earlier header that FCM has refused.
    pub(super) async fn token(
        &self,
        http: &HttpClient,
        now: u64,
        rejected: Option<&HeaderValue>,
    ) -> Result<HeaderValue, Outcome> {
        let mut token = self.token.lock().await;
        if let Some(token) = token.as_ref()
            && now < token.until
            && rejected != Some(&token.authorization)
        {
            return Ok(token.authorization.clone());
        }
        let renewed = self.fetch(http, now).await.map_err(|outcome| outcome.with_context(ERROR_CONTEXT))?;
        let authorization = renewed.authorization.clone();
        *token = Some(renewed);
        Ok(authorization)
    }

    async fn fetch(&self, http: &HttpClient, now: u64) -> Result<Token, Outcome> {
        let claims = json!({
            "iss": self.email, "scope": SCOPE, "aud": self.audience, "iat": now, "exp": now + ASSERTION_TTL,
        });
        let assertion = self.key.sign(Some(&self.key_id), &claims);
        let form = format!("grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion={assertion}");
        let request = Request::post(self.url.uri())
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(form.into())
            .expect("all parts were checked");
        let response = http.send(request, now).await?;
        if !response.status.is_success() {
            return Err(Outcome::by_status(&response));
        }
        // The response holds a secret, so an error does not quote it.
        let grant: Option<Grant> = serde_json::from_slice(&response.body).ok();
        let token = grant.and_then(|grant| {
            let mut authorization = HeaderValue::try_from(format!("Bearer {}", grant.access_token)).ok()?;
            authorization.set_sensitive(true);
            let lifetime = grant.expires_in.saturating_sub(MARGIN);
            Some(Token { until: now.saturating_add(lifetime), authorization })
        });
        token.ok_or_else(|| Outcome::later("the response contains no access token"))
    }
}
