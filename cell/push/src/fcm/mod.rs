//! Firebase Cloud Messaging, through its HTTP v1 API.

mod access;
pub(crate) mod message;

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Request, StatusCode, Uri};
use serde::Deserialize;
use serde_json::json;

use crate::endpoint::{self, Endpoint};
use crate::http_client::HttpClient;
use crate::notification::Push;
use crate::outcome::{Outcome, ProviderResponse};
use crate::settings::{self, name, valid};
use access::Access;
use message::Display;

/// The delay that Google requires after an exhausted quota, unless the response has a `Retry-After`.
const QUOTA_PAUSE: std::time::Duration = std::time::Duration::from_secs(60);

pub(crate) struct Fcm {
    send: Uri,
    access: Access,
    display: Display,
    pub(crate) badges: bool,
}

impl Fcm {
    pub(crate) fn new(settings: &settings::Fcm) -> Result<Self, settings::Error> {
        let project = name("fcm.serviceAccount.project_id", &settings.service_account.project_id)?;
        let base = valid("fcm.baseUrl", endpoint::EXPECTED, Endpoint::parse(&settings.base_url))?;
        Ok(Self {
            send: base.join(&format!("/v1/projects/{project}/messages:send")),
            access: Access::new(&settings.service_account)?,
            display: Display::of(settings.data_only),
            badges: settings.badges,
        })
    }

    pub(crate) async fn send(
        &self,
        http: &HttpClient,
        device: &str,
        push: Push<'_>,
        now: u64,
    ) -> Result<ProviderResponse, Outcome> {
        let body = message::body(push, self.display, now, |mut message| {
            message["token"] = device.into();
            json!({ "message": message })
        });
        let token = self.access.token(http, now, None).await?;
        let mut response = http.send(self.request(body.clone(), &token), now).await?;
        if response.status == StatusCode::UNAUTHORIZED && Failure::read(&response).code() != "THIRD_PARTY_AUTH_ERROR" {
            // Tokens can be revoked before they expire.
            let renewed = self.access.token(http, now, Some(&token)).await?;
            response = http.send(self.request(body, &renewed), now).await?;
        }
        Ok(response)
    }

    fn request(&self, body: Vec<u8>, authorization: &HeaderValue) -> Request<bytes::Bytes> {
        Request::post(self.send.clone())
            .header(AUTHORIZATION, authorization)
            .header(CONTENT_TYPE, "application/json")
            .body(body.into())
            .expect("all parts were checked")
    }
}

/// FCM's error code comes too late in the body to be part of an excerpt.
pub(crate) fn summary(response: &ProviderResponse) -> String {
    let failure = Failure::read(response);
    format!("{}: {}: {:.200}", response.status, failure.code(), failure.error.message)
}

pub(crate) fn classify(response: &ProviderResponse) -> Outcome {
    let failure = Failure::read(response);
    match failure.code() {
        "UNREGISTERED" => Outcome::Gone,
        "INVALID_ARGUMENT" if failure.is_about_the_token() => Outcome::Gone,
        _ => match Outcome::by_status(response) {
            Outcome::Later { after: None, why } if response.status == StatusCode::TOO_MANY_REQUESTS => {
                Outcome::Later { after: Some(QUOTA_PAUSE), why }
            }
            outcome => outcome,
        },
    }
}

/// The error format of Google's APIs.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Failure {
    error: Status,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    message: String,
    details: Vec<Detail>,
}

/// An error detail. Each kind has different fields.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Detail {
    error_code: Option<String>,
    field_violations: Vec<Violation>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Violation {
    field: String,
}

impl Failure {
    /// A body in another format yields an empty failure.
    fn read(response: &ProviderResponse) -> Self {
        serde_json::from_slice(&response.body).unwrap_or_default()
    }

    fn code(&self) -> &str {
        self.error.details.iter().find_map(|detail| detail.error_code.as_deref()).unwrap_or_default()
    }

    fn is_about_the_token(&self) -> bool {
        let mut violations = self.error.details.iter().flat_map(|detail| &detail.field_violations);
        violations.any(|violation| violation.field == "message.token")
            || self.error.message.contains("registration token")
    }
}
