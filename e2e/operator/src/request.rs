//! Converts between HTTP messages and the in-memory API server's calls and responses.

use http::{Request, Response};
use http_body_util::BodyExt;
use kube::Client;
use kube::client::Body;
use serde_json::Value;
pub use tower::BoxError;

use crate::api::{ApiResponse, Call, Page, Selector};

/// Creates a Kubernetes client whose requests go to `handler`.
pub fn client<F, A>(handler: F) -> Client
where
    F: Fn(Call) -> A + Clone + Send + Sync + 'static,
    A: Future<Output = Result<ApiResponse, BoxError>> + Send + 'static,
{
    let serve = move |request: Request<Body>| {
        let handler = handler.clone();
        async move { handler(read(request).await).await.map(respond::<Body>) }
    };
    Client::new(tower::service_fn(serve), "chat")
}

/// Parses a request.
///
/// # Panics
/// If it does not address a namespaced resource.
async fn read<B: BodyExt>(request: Request<B>) -> Call
where
    B::Error: std::fmt::Debug,
{
    let (head, body) = request.into_parts();
    let body = body.collect().await.expect("a request arrives whole").to_bytes();
    // …/namespaces/chat/KIND[/NAME[/status or eviction]]
    let parts: Vec<&str> = head.uri.path().split('/').skip_while(|part| *part != "namespaces").skip(2).collect();
    let query = head.uri.query().unwrap_or_default();
    let selector = query.split('&').find_map(|pair| pair.strip_prefix("labelSelector=")).map(|text| {
        let text = text.replace("%2F", "/").replace("%3D", "=");
        let (label, value) = text.split_once('=').map_or((text.as_str(), None), |(label, value)| (label, Some(value)));
        Selector { label: label.to_owned(), value: value.map(str::to_owned) }
    });
    let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    let after = value("continue").and_then(|after| after.split_once('.'));
    let page = Page {
        limit: value("limit").and_then(|limit| limit.parse().ok()),
        after: after.and_then(|(version, name)| Some((version.parse().ok()?, name.to_owned()))),
    };
    let is_apply =
        head.headers.get("content-type").is_some_and(|kind| kind.as_bytes().starts_with(b"application/apply"));
    Call {
        method: head.method.to_string(),
        kind: (*parts.first().expect("a request names a kind")).to_owned(),
        name: parts.get(1).filter(|name| !name.is_empty()).map(|name| (*name).to_owned()),
        is_status: parts.get(2) == Some(&"status"),
        is_eviction: parts.get(2) == Some(&"eviction"),
        is_apply,
        is_dry_run: value("dryRun").is_some(),
        selector,
        page,
        body: serde_json::from_slice(&body).unwrap_or(Value::Null),
    }
}

/// Builds the HTTP response.
///
/// # Panics
/// If the status code is invalid.
fn respond<B: From<Vec<u8>>>((code, body): ApiResponse) -> Response<B> {
    let response = Response::builder().status(code).header("content-type", "application/json");
    response.body(B::from(body.to_string().into_bytes())).expect("a code and JSON make an answer")
}
