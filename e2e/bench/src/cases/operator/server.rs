//! Serves the in-memory API server on a socket, including watches.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use e2e_operator::api::{Change, error_response};
use e2e_operator::{Api, ApiResponse, Call, request};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::broadcast;
use tokio::time::Instant;

/// The number of changes that a watch may lag behind. A watch that lags further must list again.
const HISTORY_LEN: usize = 50_000;

/// The state that the API server, its controllers and the cells share.
pub(crate) struct Server {
    inner: Mutex<Inner>,
    changed: broadcast::Sender<Arc<Change>>,
}

#[derive(Default)]
struct Inner {
    api: Api,
    history: VecDeque<Arc<Change>>,
    /// The number of requests, by method and kind.
    calls: BTreeMap<String, u64>,
    /// When each ChatCluster was last read.
    last_read: HashMap<String, Instant>,
}

impl Server {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { inner: Mutex::default(), changed: broadcast::channel(HISTORY_LEN).0 })
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }

    /// Accesses the objects, and notifies the watches of any changes.
    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut Api) -> T) -> T {
        let mut inner = self.inner();
        let result = change(&mut inner.api);
        self.notify(&mut inner);
        result
    }

    fn notify(&self, inner: &mut Inner) {
        for change in inner.api.changes() {
            let change = Arc::new(change);
            inner.history.push_back(change.clone());
            // There may be no watch yet.
            drop(self.changed.send(change));
        }
        let too_many = inner.history.len().saturating_sub(HISTORY_LEN);
        inner.history.drain(..too_many);
    }

    /// The request counts so far.
    pub(crate) fn calls(&self) -> BTreeMap<String, u64> {
        self.inner().calls.clone()
    }

    pub(crate) fn last_read(&self, cluster: &str) -> Option<Instant> {
        self.inner().last_read.get(cluster).copied()
    }

    fn handle(&self, call: &Call) -> ApiResponse {
        let mut inner = self.inner();
        *inner.calls.entry(format!("{} {}", call.method, call.kind)).or_default() += 1;
        if let (false, "chatclusters", Some(name)) = (call.is_write(), call.kind.as_str(), &call.name) {
            inner.last_read.insert(name.clone(), Instant::now());
        }
        let response = inner.api.handle(call);
        self.notify(&mut inner);
        response
    }

    /// Streams all changes after a resource version, including future ones.
    fn watch(&self, call: Call, after: u64) -> Response {
        let inner = self.inner();
        let oldest = inner.history.front().map_or(0, |change| change.version);
        if after + 1 < oldest {
            // A real server also sends this as an event. Only then does the client list again.
            return request::respond((200, json!({ "type": "ERROR", "object": error_response(410, "Expired").1 })));
        }
        let history: Vec<_> = inner.history.iter().filter(|change| change.version > after).cloned().collect();
        let new = self.changed.subscribe();
        drop(inner);
        // A watch that lags too far is closed, and the client restarts it.
        let new = stream::unfold(new, async |mut new| new.recv().await.ok().map(|change| (change, new)));
        let lines = stream::iter(history).chain(new).filter_map(move |change| {
            let is_selected =
                change.kind == call.kind && call.selector.as_ref().is_none_or(|s| s.matches(&change.object));
            let line =
                is_selected.then(|| format!("{}\n", json!({ "type": change.event_type, "object": change.object })));
            async { line.map(Ok::<_, std::convert::Infallible>) }
        });
        Response::new(Body::from_stream(lines))
    }
}

/// Serves until the process exits.
pub(crate) async fn serve(listener: TcpListener, server: Arc<Server>) -> std::io::Result<()> {
    axum::serve(listener, Router::new().fallback(handle_http).with_state(server)).await
}

async fn handle_http(State(server): State<Arc<Server>>, http_request: Request) -> Response {
    if http_request.uri().path() == "/version" {
        let texts = ["buildDate", "compiler", "gitCommit", "gitTreeState", "gitVersion", "goVersion", "platform"];
        let mut version: Value = texts.into_iter().map(|text| (text.to_owned(), json!(""))).collect();
        (version["major"], version["minor"]) = (json!("1"), json!("33"));
        return request::respond((200, version));
    }
    let query = http_request.uri().query().unwrap_or_default().to_owned();
    let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    let after = value("resourceVersion").and_then(|version| version.parse().ok()).unwrap_or_default();
    let is_watch = value("watch") == Some("true");
    let call = request::read(http_request).await;
    if is_watch { server.watch(call, after) } else { request::respond(server.handle(&call)) }
}
