//! Amazon SNS: a `Publish` to one platform endpoint, with the payload that APNs or FCM would get directly.

mod arn;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Request, Uri};
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequestBody;
use secrecy::ExposeSecret;
use serde_json::json;

use crate::endpoint::{self, Endpoint};
use crate::fcm::message::{self, Display};
use crate::notification::{PLACEHOLDER_TEXT, Push};
use crate::outcome::{Outcome, ProviderResponse};
use crate::settings::{self, name, valid};
use crate::{address, apns};
pub(crate) use arn::EndpointArn;
use arn::{ApplicationArn, Platform};

const APPLICATIONS: &str = "a non-empty list of ARNs such as arn:aws:sns:REGION:ACCOUNT:app/PLATFORM/NAME, with the platforms APNS, APNS_SANDBOX or GCM";

pub(crate) struct Sns {
    credential: AwsCredential,
    applications: Vec<Application>,
    display: Display,
    pub(crate) badges: bool,
}

struct Application {
    arn: ApplicationArn,
    url: Uri,
}

impl Sns {
    pub(crate) fn new(settings: &settings::Sns) -> Result<Self, settings::Error> {
        let application = |text: &String| {
            let arn = valid("sns.applications", APPLICATIONS, ApplicationArn::parse(text))?;
            let base = Endpoint::parse(&settings.base_url.clone().unwrap_or_else(|| arn.default_url()));
            Ok(Application { arn, url: valid("sns.baseUrl", endpoint::EXPECTED, base)?.join("/") })
        };
        let listed =
            valid("sns.applications", APPLICATIONS, Some(&settings.applications).filter(|all| !all.is_empty()))?;
        let secret = Some(settings.secret_access_key.expose_secret().trim()).filter(|secret| !secret.is_empty());
        Ok(Self {
            credential: AwsCredential {
                key_id: name("sns.accessKeyId", &settings.access_key_id)?,
                secret_key: valid("sns.secretAccessKey", "a secret access key", secret)?.to_owned(),
                token: None,
            },
            applications: listed.iter().map(application).collect::<Result<_, settings::Error>>()?,
            display: Display::of(settings.data_only),
            badges: settings.badges,
        })
    }

    /// The URL comes from the settings alone. A token only selects among the configured applications.
    pub(crate) fn url_for(&self, to: &EndpointArn) -> Result<&Uri, address::Error> {
        let configured = self.applications.iter().find(|application| application.arn == to.application);
        configured.map(|it| &it.url).ok_or_else(|| address::Error::ForeignApplication(to.application.text.clone()))
    }

    /// The signer dates the request by the machine's clock. `now` is only for the expiry within the payload.
    pub(crate) fn request(&self, to: &EndpointArn, push: Push<'_>, now: u64) -> Result<Request<Bytes>, Outcome> {
        let url = self.url_for(to).map_err(|error| Outcome::refused(error.to_string()))?;
        let form = Bytes::from(self.form(to, push, now));
        let mut request = Request::post(url)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded; charset=utf-8")
            .body(HttpRequestBody::from(form.clone()))
            .expect("the URL was checked");
        AwsAuthorizer::new(&self.credential, "sns", &to.application.region)
            .try_authorize(&mut request, None)
            .map_err(|error| Outcome::refused(format!("failed to sign the request: {error}")))?;
        Ok(request.map(|_| form))
    }

    fn form(&self, to: &EndpointArn, push: Push<'_>, now: u64) -> String {
        let platform = to.application.platform;
        let (payload, attributes) = match platform {
            Platform::Apns | Platform::ApnsSandbox => (apns::body(push), apns_attributes(platform, push)),
            Platform::Fcm => {
                let envelope = |message| json!({"fcmV1Message": {"message": message}});
                (message::body(push, self.display, now, envelope), Vec::new())
            }
        };
        // SNS takes each platform's JSON as a string.
        let message = json!({"default": PLACEHOLDER_TEXT, platform.name(): String::from_utf8_lossy(&payload)});
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.extend_pairs([
            ("Action", "Publish"),
            ("Version", "2010-03-31"),
            ("TargetArn", to.text.as_str()),
            ("MessageStructure", "json"),
            ("Message", message.to_string().as_str()),
        ]);
        for (number, (name, value)) in (1..).zip(attributes) {
            let entry = format!("MessageAttributes.entry.{number}");
            form.append_pair(&format!("{entry}.Name"), &format!("AWS.SNS.MOBILE.{name}"));
            form.append_pair(&format!("{entry}.Value.DataType"), "String");
            form.append_pair(&format!("{entry}.Value.StringValue"), &value);
        }
        form.finish()
    }
}

/// SNS turns these into Apple's headers. Only the time to live has a separate name for the sandbox.
fn apns_attributes(platform: Platform, push: Push<'_>) -> Vec<(String, String)> {
    let mut attributes = vec![
        ("APNS.PUSH_TYPE".to_owned(), "alert".to_owned()),
        ("APNS.PRIORITY".to_owned(), apns::priority(push).to_owned()),
        (format!("{}.TTL", platform.name()), push.ttl_seconds().to_string()),
    ];
    if let Push::Notification(notification) = push {
        attributes.push(("APNS.COLLAPSE_ID".to_owned(), apns::collapse_id(&notification.conversation)));
    }
    attributes
}

pub(crate) fn classify(response: &ProviderResponse) -> Outcome {
    match element(response, "Code") {
        // SNS disables an endpoint after APNs or FCM has rejected its token.
        "EndpointDisabled" | "NotFound" => Outcome::Gone,
        "InvalidParameter" if element(response, "Message").contains("No endpoint found") => Outcome::Gone,
        // Throttling can have status 400.
        code if code.contains("Throttl") || code == "RequestLimitExceeded" => {
            Outcome::Later { after: response.retry_after, why: summary(response) }
        }
        _ => Outcome::by_status_with(response, || summary(response)),
    }
}

/// The error's code and message, without the XML around them.
pub(crate) fn summary(response: &ProviderResponse) -> String {
    match element(response, "Code") {
        "" => response.summary(),
        code => {
            let reason = format!("{code}: {}", element(response, "Message"));
            ProviderResponse { body: reason.into_bytes(), ..*response }.summary()
        }
    }
}

/// The text of the first element with this name, or an empty string. Those of an `ErrorResponse` have no attributes or children.
fn element<'a>(response: &'a ProviderResponse, name: &str) -> &'a str {
    let rest = str::from_utf8(&response.body).ok().and_then(|xml| xml.split_once(&format!("<{name}>")));
    rest.and_then(|(_, rest)| rest.split('<').next()).unwrap_or_default().trim()
}
