//! The S3 store's errors, retries and credentials, against a proxy on loopback that injects failures.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use cell_backup::location::Error;
use cell_backup::{Credentials, Location, Store};
use cell_outbound::{Client, Limits};
use http::{HeaderMap, StatusCode, Uri};

use crate::support::noise;

pub(crate) fn access_key(secret: &str) -> Credentials {
    Credentials::default().with([("AWS_ACCESS_KEY_ID", "id\n"), ("AWS_SECRET_ACCESS_KEY", secret)])
}

pub(crate) fn open(location: &str, endpoint: &str, credentials: &Credentials) -> Arc<dyn Store> {
    let location = location.parse::<Location>().and_then(|location| location.with_endpoint(Some(endpoint)));
    location.and_then(|location| location.open(credentials)).expect("the configuration is valid")
}

/// Answers with the queued failures, and forwards all other requests.
#[derive(Clone)]
pub(crate) struct Proxy {
    pub(crate) endpoint: String,
    pub(crate) requests: Arc<AtomicUsize>,
    failures: Arc<Mutex<Vec<Response>>>,
    upstream: Option<String>,
}

impl Proxy {
    pub(crate) async fn start(upstream: Option<String>) -> Self {
        let proxy = Self { endpoint: String::new(), requests: Arc::default(), failures: Arc::default(), upstream };
        let endpoint = serve(Router::new().fallback(Self::answer).with_state(proxy.clone())).await;
        Self { endpoint, ..proxy }
    }

    pub(crate) fn fail(&self, requests: usize, status: StatusCode, code: &str) {
        let body = format!("<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code><Message>Injected.</Message></Error>");
        *self.failures.lock().expect("not poisoned") =
            (0..requests).map(|_| (status, body.clone()).into_response()).collect();
    }

    async fn answer(State(proxy): State<Self>, request: Request) -> Response {
        proxy.requests.fetch_add(1, Ordering::SeqCst);
        let (mut head, body) = request.into_parts();
        let body = axum::body::to_bytes(body, 1 << 20).await.expect("test objects are small");
        if let Some(failure) = proxy.failures.lock().expect("not poisoned").pop() {
            return failure;
        }
        head.uri =
            format!("{}{}", proxy.upstream.expect("there is an upstream"), head.uri).parse().expect("a valid URL");
        let limits = Limits { timeout: Duration::from_secs(10), response_len_max: 1 << 20 };
        let response = Client::new("SeaweedFS").send(http::Request::from_parts(head, body), limits).await;
        response.expect("the upstream responds").map(Into::into)
    }
}

pub(crate) async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let endpoint = format!("http://{}", listener.local_addr().expect("it is bound"));
    tokio::spawn(async { axum::serve(listener, router).await });
    endpoint
}

#[tokio::test]
async fn a_storm_of_503s_ends_in_an_error_after_five_retries() {
    let proxy = Proxy::start(None).await;
    proxy.fail(100, StatusCode::SERVICE_UNAVAILABLE, "SlowDown");

    let error = open("s3://bucket", &proxy.endpoint, &access_key("secret")).put("c1/a", noise(1)).await.unwrap_err();

    assert_eq!(error.to_string(), "failed to write c1/a: the store is unreachable: HTTP 503 SlowDown Injected.");
    assert_eq!(proxy.requests.load(Ordering::SeqCst), 6);
}

#[tokio::test]
async fn refusals_have_the_same_cause_in_every_call() {
    let proxy = Proxy::start(None).await;
    let store = open("s3://bucket", &proxy.endpoint, &access_key("secret"));

    for (status, code, cause) in [
        (403, "QuotaExceeded", "the store is full: HTTP 403"),
        (400, "XMinioAdminBucketQuotaExceeded", "the store is full: HTTP 400"),
        (403, "AccessDenied", "access was denied: HTTP 403 AccessDenied"),
        (403, "InvalidObjectState", "the object is in an archive storage class"),
        (404, "NoSuchBucket", "the bucket bucket does not exist"),
        (400, "AuthorizationHeaderMalformed", "the server refused the request: HTTP 400 AuthorizationHeaderMalformed"),
    ] {
        proxy.fail(4, StatusCode::from_u16(status).unwrap(), code);
        let results = [
            store.put("a", noise(1)).await,
            store.get("a").await.map(drop),
            store.list("").await.map(drop),
            store.delete("a").await,
        ];
        for error in results.map(Result::unwrap_err) {
            assert!(error.cause.to_string().starts_with(cause), "{error}");
        }
    }
}

#[tokio::test]
async fn a_server_that_drops_connections_is_unreachable() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let store = open("s3://bucket", &format!("http://{}", listener.local_addr().unwrap()), &access_key("secret"));
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });

    let error = store.list("").await.unwrap_err().to_string();

    assert!(
        error.starts_with("failed to list the store: the store is unreachable: ") && error.contains("127.0.0.1"),
        "{error}"
    );
}

#[test]
fn without_complete_credentials_no_store_opens() {
    let location = "s3://bucket".parse::<Location>().unwrap();
    let error =
        |variables: &[(&str, &str)]| location.open(&Credentials::default().with(variables.iter().copied())).err();

    assert_eq!(error(&[("AWS_REGION", "eu-west-1"), ("AWS_ACCESS_KEY_ID", "")]), Some(Error::NoCredentials));
    assert_eq!(
        error(&[("AWS_ACCESS_KEY_ID", "id")]),
        Some(Error::IncompleteCredentials { missing: "AWS_SECRET_ACCESS_KEY" })
    );
    assert_eq!(
        error(&[("AWS_WEB_IDENTITY_TOKEN_FILE", "token")]),
        Some(Error::IncompleteCredentials { missing: "AWS_ROLE_ARN" })
    );
    assert_eq!(
        location.open(&access_key("a\nb")).err(),
        Some(Error::ControlCharacter { variable: "AWS_SECRET_ACCESS_KEY" })
    );
    assert!(!format!("{:?}", access_key("hidden")).contains("hidden"));
}

#[tokio::test]
async fn workload_identity_signs_with_the_credentials_that_its_token_obtains() {
    let sts = async |uri: Uri| {
        assert!(uri.query().unwrap().contains("WebIdentityToken=the-token"));
        "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>from-sts</AccessKeyId>\
         <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration>\
         </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"
    };
    let agent = async |headers: HeaderMap| {
        assert_eq!(headers["authorization"], "the-token");
        r#"{"AccessKeyId": "from-agent", "SecretAccessKey": "s", "Token": "t", "Expiration": "2999-01-01T00:00:00Z"}"#
    };
    let echo = async |headers: HeaderMap| {
        let head = [("etag", "\"1\""), ("last-modified", "Mon, 04 Jan 2027 00:00:00 GMT")];
        (head, headers["authorization"].as_bytes().to_vec())
    };
    let endpoint =
        serve(Router::new().route("/sts", post(sts)).route("/agent", get(agent)).route("/bucket/a", get(echo))).await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "the-token").unwrap();
    let (token, sts, agent) = (file.path().to_str().unwrap(), format!("{endpoint}/sts"), format!("{endpoint}/agent"));

    let web = [("AWS_WEB_IDENTITY_TOKEN_FILE", token), ("AWS_ROLE_ARN", "role"), ("AWS_ENDPOINT_URL_STS", &sts)];
    let pod = [("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token), ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &agent)];
    for (variables, key_id) in [(web.to_vec(), "from-sts"), (pod.to_vec(), "from-agent")] {
        let credentials = Credentials::default().with(variables).with([("AWS_REGION", "eu-west-1")]);
        let signature = open("s3://bucket", &endpoint, &credentials).get("a").await.unwrap();
        let signature = String::from_utf8_lossy(&signature);
        assert!(
            signature.contains(&format!("Credential={key_id}/")) && signature.contains("/eu-west-1/s3/"),
            "{signature}"
        );
    }
}
