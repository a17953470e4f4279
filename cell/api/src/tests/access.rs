//! Keys, scopes, limits, problem documents and exports.

use std::convert::Infallible;

use cell_protocol::ErrorCode;
use cell_types::Cseq;
use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{Instant, advance, sleep};

use super::*;
use crate::routes;

const UNREAD: &str = "GET /v1/users/a/unread";

/// The rules of the reference, stated independently of the table of routes.
fn scope_of(method: &str, path: &str) -> Scope {
    match (method, path.rsplit('/').next().unwrap()) {
        (_, "imports") => Scope::Import,
        (_, "ban" | "bans" | "restrictions") => Scope::Moderate,
        _ if path.starts_with("/v1/reports") || path.contains("/silenced/") => Scope::Moderate,
        (_, "subscriptions" | "pull" | "ack" | "events") => Scope::Events,
        (_, "tokens" | "revocations" | "export" | "erasure") | ("PUT", "profile" | "profiles") => Scope::Users,
        ("GET", _) => Scope::Read,
        _ => Scope::Write,
    }
}

#[tokio::test]
async fn every_route_needs_a_key_with_exactly_its_scope() {
    let api = TestApi::new();
    let guarded: Vec<_> = routes::all().iter().filter(|route| route.path != "/v1/openapi.json").collect();
    assert_eq!(guarded.len(), 56);
    for route in guarded {
        let line = format!("{} {}", route.method, route.path.replace(['{', '}'], ""));
        let reply = api.send(request("unknown", &line), "").await;
        assert_eq!(reply.problem(), (401, "token"), "{line}");
        assert_eq!(reply.headers["www-authenticate"], "Bearer");
        for scope in Scope::ALL {
            let reply = api.send(request(scope.name(), &line), "").await;
            let is_refused = reply.status == 403 && reply.json["name"] == "scope";
            assert_eq!(is_refused, scope != scope_of(route.method.as_str(), &route.path), "{line} with {scope:?}");
        }
    }
}

#[tokio::test]
async fn only_the_bearer_scheme_and_present_keys_count() {
    let api = TestApi::new();
    let with = |value: &str| http::Request::get("/v1/users/a/unread").header("authorization", value);
    assert_eq!(api.send(with("bearer  all"), "").await.status, 200);
    for value in ["all", "Basic all", "Bearer", "Bearer ", &format!("Bearer {}", ApiKey::hash(b"all"))] {
        assert_eq!(api.send(with(value), "").await.problem(), (401, "token"), "{value}");
    }
    api.keys.replace(KeySet::default());
    assert_eq!(api.call(UNREAD, "").await.problem(), (401, "token"));
}

#[tokio::test]
async fn the_document_needs_no_key_and_has_no_dangling_reference() {
    let document = TestApi::new().send(http::Request::get("/v1/openapi.json"), "").await.json;
    assert_eq!(document["openapi"], "3.1.0");
    assert_eq!(document["paths"]["/v1/imports"]["post"]["security"], json!([{"apiKey": ["import"]}]));
    for rest in document.to_string().split(r##""$ref":"#"##).skip(1) {
        let pointer = rest.split('"').next().unwrap();
        assert!(document.pointer(pointer).is_some(), "{pointer}");
    }
}

#[tokio::test]
async fn an_unknown_path_is_404_and_an_unknown_method_405() {
    let api = TestApi::new();
    for path in ["/", "/v1/messages/", "/v1//messages", "/v1/users/a/../b/unread", "/v2/messages"] {
        assert_eq!(api.call(&format!("POST {path}"), "{}").await.problem(), (404, "not_found"), "{path}");
    }
    let reply = api.call("POST $C", "{}").await;
    assert_eq!(reply.problem(), (405, "method"));
    assert_eq!(reply.headers["allow"], "GET, PATCH, DELETE");
}

#[tokio::test]
async fn a_failure_becomes_a_problem_document() {
    let failing = |failure| TestApi::with(Recorder { failure: Some(failure), ..Recorder::default() }, 0);
    let conflict = Failure { head: Some(Cseq::new(7)), ..Failure::new(ErrorCode::Conflict, "why") };
    let expected = json!({"type": "https://chatcells.dev/problems/conflict", "title": "Conflict", "status": 409,
        "detail": "why", "name": "conflict", "temp": false, "head": 7});
    assert_eq!(failing(conflict).call(UNREAD, "").await.json, expected);
    for (retry_ms, seconds) in [(None, "1"), (Some(2001), "3")] {
        let reply = failing(Failure { retry_ms, ..Failure::new(ErrorCode::Unavailable, "why") }).call(UNREAD, "").await;
        assert_eq!((reply.problem(), &reply.json["temp"]), ((503, "unavailable"), &json!(true)));
        assert_eq!(reply.headers["retry-after"], seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn a_key_has_a_tenfold_burst_that_a_reload_does_not_refill() {
    let api = TestApi::with(Recorder::default(), 2);
    let accepted =
        async || join_all((0..50).map(|_| api.call(UNREAD, ""))).await.iter().filter(|r| r.status == 200).count();
    assert_eq!(accepted().await, 20);
    api.keys.replace(key_set());
    assert_eq!(api.call(UNREAD, "").await.problem(), (429, "slow_down"));
    assert_eq!(api.send(request("read", UNREAD), "").await.status, 200, "another key has its own limit");
    advance(Duration::from_secs(3)).await;
    assert_eq!(accepted().await, 6);
    advance(Duration::from_secs(1000)).await;
    assert_eq!(accepted().await, 20);
}

#[tokio::test(start_paused = true)]
async fn beyond_1024_concurrent_requests_the_answer_is_429() {
    let api = TestApi::with(Recorder { delay: Duration::from_secs(1), ..Recorder::default() }, 0);
    let replies = join_all((0..1030).map(|_| api.call(UNREAD, ""))).await;
    assert_eq!(replies.iter().filter(|reply| reply.status == 200).count(), 1024);
    assert_eq!(replies.iter().filter(|reply| reply.status == 429).count(), 6);
    assert_eq!(api.api.in_flight(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_backend_is_503_within_15_s_but_a_pull_may_wait_until_a_shutdown() {
    let api = TestApi::with(Recorder { delay: Duration::from_secs(100), ..Recorder::default() }, 0);
    let start = Instant::now();
    assert_eq!(api.call(UNREAD, "").await.problem(), (503, "unavailable"));
    assert!(start.elapsed() < Duration::from_secs(15));
    let (reply, ()) = tokio::join!(api.call("POST /v1/subscriptions/crm/pull", r#"{"wait_ms":25000}"#), async {
        sleep(Duration::from_secs(24)).await;
        api.api.stop_waiting();
    });
    assert_eq!(reply.json, json!({"events": []}));
}

#[tokio::test(start_paused = true)]
async fn a_body_is_limited_in_size_and_time_however_it_is_sent() {
    let api = TestApi::new();
    let ban = || request("all", "PUT /v1/users/a/ban");
    let chunks = |len: usize| stream::iter(["{}".to_owned(), " ".repeat(len - 2)]).map(Ok::<_, Infallible>);
    assert_eq!(api.send(ban(), Body::from_stream(chunks(262_144))).await.status, 200);
    assert_eq!(api.send(ban(), Body::from_stream(chunks(262_145))).await.problem(), (413, "too_large"));
    assert_eq!(api.send(ban(), " ".repeat(262_145)).await.problem(), (413, "too_large"));
    let slow = api.send(ban(), Body::from_stream(chunks(2).chain(stream::pending()))).await;
    assert_eq!(slow.problem(), (400, "bad_request"));
    assert_eq!(slow.headers["connection"], "close");
    assert_eq!(api.backend.requests.lock().unwrap().len(), 1);
}

#[tokio::test]
async fn an_export_fails_with_a_status_or_holds_its_permit_until_it_ends() {
    const EXPORT: &str = "GET /v1/users/a/export";
    let exporting = |export| TestApi::with(Recorder { export, ..Recorder::default() }, 0);
    assert_eq!(exporting(vec![Err(Failure::misrouted("down"))]).call(EXPORT, "").await.problem(), (503, "unavailable"));

    let api = exporting(vec![Ok("{}\n".into()), Ok("[]\n".into())]);
    let response = api.router.clone().oneshot(request("all", EXPORT).body(Body::empty()).unwrap()).await.unwrap();
    assert_eq!(response.headers()["content-type"], "application/x-ndjson");
    assert_eq!(api.api.in_flight(), 1);
    assert_eq!(response.into_body().collect().await.unwrap().to_bytes(), "{}\n[]\n");
    assert_eq!(api.api.in_flight(), 0);
}
