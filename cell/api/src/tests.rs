//! Tests the router against a backend that records its requests.

mod access;
mod audit;
mod files_and_search;
mod requests;

use std::num::NonZeroU32;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use bytes::Bytes;
use cell_core::record::{Action, Actor, Change};
use cell_protocol::Failure;
use cell_types::backend::{ApiKey, KeySet, Scope};
use cell_types::{ConversationId, Timestamp, UserId};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use http::HeaderMap;
use http_body_util::BodyExt;
use serde_json::Value;
use tower::ServiceExt;

use crate::op::Request;
use crate::{Api, Backend, Json, Keys, Outcome, Parts, Served};

#[derive(Default)]
struct Recorder {
    requests: Mutex<Vec<Request>>,
    delay: Duration,
    failure: Option<Failure>,
    export: Vec<Result<Bytes, Failure>>,
}

impl Backend for Recorder {
    fn call(&self, request: Request) -> BoxFuture<'_, Outcome> {
        for level in [request.level(), cell_types::Level::NEWEST] {
            let sent = postcard::to_vec(&crate::op::AtLevel(&request, level)).unwrap();
            assert_eq!(postcard::from_bytes::<Request>(&sent).unwrap(), request, "another replica must get the same");
        }
        self.requests.lock().unwrap().push(request);
        Box::pin(async {
            if !self.delay.is_zero() {
                tokio::time::sleep(self.delay).await;
            }
            self.failure.clone().map_or(Ok(Json::EMPTY), Err)
        })
    }

    fn export(&self, _: UserId) -> BoxStream<'static, Result<Bytes, Failure>> {
        stream::iter(self.export.clone()).boxed()
    }

    fn evidence(
        &self,
        report: crate::model::ReportId,
        file: cell_types::FileId,
    ) -> BoxFuture<'_, Result<axum::response::Response, Failure>> {
        let op = crate::op::ConversationOp::Evidence { report: report.1, file };
        Box::pin(async move {
            self.call(Request::Conversation(report.0, op))
                .await
                .map(|Json(body)| axum::response::Response::new(body.into()))
        })
    }
}

/// Has the key `all`, and one key per scope that is named after it. Each key's secret is its name.
struct TestApi {
    api: Arc<Api>,
    router: Router,
    keys: Keys,
    backend: Arc<Recorder>,
    served: Arc<Mutex<Vec<Served>>>,
}

struct Reply {
    status: u16,
    headers: HeaderMap,
    json: Value,
}

impl Reply {
    fn problem(&self) -> (u16, &str) {
        assert_eq!(self.headers["content-type"], "application/problem+json", "status {}", self.status);
        (self.status, self.json["name"].as_str().unwrap())
    }
}

impl TestApi {
    fn new() -> Self {
        Self::with(Recorder::default(), 0)
    }

    /// A rate of 0 is unlimited.
    fn with(backend: Recorder, rate: u32) -> Self {
        let (backend, keys, served) = (Arc::new(backend), Keys::default(), Arc::<Mutex<Vec<Served>>>::default());
        keys.replace(key_set());
        let observed = served.clone();
        let api = Api::new(Parts {
            backend: backend.clone(),
            keys: keys.clone(),
            rate: NonZeroU32::new(rate),
            random: Box::new(|bytes| bytes.fill(0)),
            observe: Box::new(move |served| observed.lock().unwrap().push(served)),
        });
        Self { router: api.router(), api, keys, backend, served }
    }

    async fn call(&self, line: &str, body: &str) -> Reply {
        self.send(request("all", line), body.to_owned()).await
    }

    async fn send(&self, request: http::request::Builder, body: impl Into<Body>) -> Reply {
        let (head, body) = self.router.clone().oneshot(request.body(body.into()).unwrap()).await.unwrap().into_parts();
        let json = serde_json::from_slice(&body.collect().await.unwrap().to_bytes()).unwrap_or_default();
        Reply { status: head.status.as_u16(), headers: head.headers, json }
    }

    /// Sends an HTTP request that must succeed, and returns what the backend received.
    async fn parsed(&self, line: &str, body: &str) -> Request {
        let reply = self.call(line, body).await;
        assert!(reply.status < 300, "{line}: {}", reply.json);
        self.last()
    }

    fn last(&self) -> Request {
        self.backend.requests.lock().unwrap().pop().unwrap()
    }
}

/// `line` is a method and a path, in which `$C` is the path of [`group`].
fn request(key: &str, line: &str) -> http::request::Builder {
    let (method, path) = line.split_once(' ').unwrap();
    let path = path.replace("$C", &format!("/v1/conversations/{}", group()));
    http::Request::builder().method(method).uri(path).header("authorization", format!("Bearer {key}"))
}

fn change(by: Option<&str>, action: impl Into<Action>) -> Request {
    Change::new(Actor::Backend(by.map(user)), action).into()
}

fn action(request: Request) -> Action {
    let Request::Change(change) = request else { panic!("{request:?}") };
    change.action
}

fn key_set() -> KeySet {
    let key = |name: &str, scopes: &[Scope]| ApiKey {
        name: name.to_owned(),
        sha256: ApiKey::hash(name.as_bytes()),
        scopes: scopes.to_vec(),
        created: Timestamp::default(),
    };
    KeySet {
        keys: Scope::ALL
            .map(|scope| key(scope.name(), &[scope]))
            .into_iter()
            .chain([key("all", &Scope::ALL)])
            .collect(),
    }
}

fn group() -> ConversationId {
    ConversationId::group_with_key("order-1")
}

fn user(id: &str) -> UserId {
    id.parse().unwrap()
}
