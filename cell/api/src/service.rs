//! The steps that every request passes: route, key, scope, limits, body, parsing, and the backend.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use cell_protocol::{ErrorCode, Failure};
use http::header::{ALLOW, CACHE_CONTROL, CONNECTION, CONTENT_TYPE};
use http::request::Parts as Head;
use http::{HeaderValue, StatusCode};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::timeout;

use crate::audit::{Audit, Record, Served};
use crate::input::Input;
use crate::model::Pulled;
use crate::op::{EventsOp, Request};
use crate::routes::{self, Action, Route};
use crate::{Backend, Json, Keys, Outcome, Problem, openapi, transfer};

/// The limit per replica. Each request may hold 256 KiB, and its response 1 MiB.
const CONCURRENT_MAX: usize = 1024;

/// The API guarantees a response within 15 s. The backend normally times out earlier, with a better message.
const BACKEND_TIMEOUT: Duration = Duration::from_millis(14_800);

/// Fills a buffer with random bytes.
pub type Random = dyn Fn(&mut [u8]) + Send + Sync;

/// The dependencies that the host process supplies to the API.
pub struct Parts {
    pub backend: Arc<dyn Backend>,
    pub keys: Keys,
    /// Requests per second and key.
    pub rate: Option<NonZeroU32>,
    pub random: Box<Random>,
    /// Called once for every request.
    pub observe: Box<dyn Fn(Served) + Send + Sync>,
}

/// One replica's server API.
pub struct Api {
    backend: Arc<dyn Backend>,
    keys: Keys,
    rate: Option<NonZeroU32>,
    random: Box<Random>,
    audit: Audit,
    permits: Arc<Semaphore>,
    is_stopping: watch::Sender<bool>,
}

/// An optional request extension, through which a server learns that a connection has presented a valid key.
#[derive(Debug, Clone, Default)]
pub struct Peer(Arc<AtomicBool>);

impl Peer {
    /// For a request that proves its permission without a key, such as one to a signed URL.
    pub fn authenticate(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn is_authenticated(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

impl Api {
    pub fn new(Parts { backend, keys, rate, random, observe }: Parts) -> Arc<Self> {
        let (audit, permits) = (Audit::new(observe), Arc::new(Semaphore::new(CONCURRENT_MAX)));
        Arc::new(Self { backend, keys, rate, random, audit, permits, is_stopping: watch::Sender::new(false) })
    }

    pub fn router(self: &Arc<Self>) -> Router {
        let handler = |routes: &'static [Route]| {
            let api = self.clone();
            move |request: http::Request<Body>| async move { api.serve(routes, request).await }
        };
        let paths = routes::all().chunk_by(|one, other| one.path == other.path);
        let router = paths.fold(Router::new(), |router, routes| router.route(&routes[0].path, any(handler(routes))));
        router.merge(crate::console::router()).fallback(handler(&[]))
    }

    /// The number of admitted requests that have not ended.
    pub fn in_flight(&self) -> usize {
        CONCURRENT_MAX - self.permits.available_permits()
    }

    /// Ends the wait of all present and future pulls, so that a shutdown need not cut them off.
    pub fn stop_waiting(&self) {
        self.is_stopping.send_replace(true);
    }

    /// `routes` are those of the request's path.
    async fn serve(&self, routes: &'static [Route], request: http::Request<Body>) -> Response {
        let (head, body) = request.into_parts();
        let route = routes.iter().find(|route| route.method == head.method);
        let mut record = self.audit.begin(route);
        let mut response = match route {
            Some(route) => self.serve_route(route, &head, body, &mut record).await,
            None => refuse(no_route(routes), body).await,
        };
        // Responses contain tokens and personal data.
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        record.finish(response.status());
        response
    }

    async fn serve_route(&self, route: &Route, head: &Head, body: Body, record: &mut Record<'_>) -> Response {
        let mut input = Input { template: &route.path, head, body: Vec::new(), random: &*self.random };
        record.note_path(&input);
        let permit = match self.admit(route, head, record) {
            Ok(permit) => permit,
            Err(failure) => return refuse(Problem(failure).into_response(), body).await,
        };
        // A route without a key holds no permit, so its body must not occupy memory.
        let keep = |data: &[u8]| input.body.extend_from_slice(if permit.is_some() { data } else { &[] });
        if let Err(failure) = transfer::receive(body, keep).await {
            return closing(Problem(failure).into_response());
        }
        let action = input.check_query(&route.query).and_then(|()| (route.parse)(&input));
        drop(input);
        match action.inspect(|action| record.note_action(action)) {
            Ok(Action::Call(request)) => self.call(request).await.map(|Json(body)| json(route.status, body)),
            Ok(Action::Export(user)) => transfer::export(self.backend.export(user), permit).await,
            Ok(Action::Profiles(ops)) => self.profiles(ops).await.map(|Json(body)| json(route.status, body)),
            Ok(Action::Evidence(report, file)) => self.backend.evidence(report, file).await,
            Ok(Action::Describe) => Ok(json(route.status, openapi())),
            Err(failure) => Err(failure),
        }
        .unwrap_or_else(|failure| Problem(failure).respond(route.path.ends_with("/deltas")))
    }

    fn admit(
        &self,
        route: &Route,
        head: &Head,
        record: &mut Record<'_>,
    ) -> Result<Option<OwnedSemaphorePermit>, Failure> {
        let Some(scope) = route.scope else { return Ok(None) };
        let key = record.key.insert(self.keys.authenticate(&head.headers)?);
        if let Some(Peer(is_authenticated)) = head.extensions.get() {
            is_authenticated.store(true, Ordering::Relaxed);
        }
        key.authorize(scope)?;
        let busy =
            |_| Failure::new(ErrorCode::SlowDown, format!("the replica has {CONCURRENT_MAX} concurrent requests"));
        let permit = self.permits.clone().try_acquire_owned().map_err(busy)?;
        self.rate.map_or(Ok(()), |rate| key.spend(rate))?;
        Ok(Some(permit))
    }

    async fn profiles(&self, ops: Vec<(cell_types::UserId, crate::op::UserOp)>) -> Outcome {
        let calls = ops.into_iter().map(async |(user, op)| self.call(Request::User(user, op)).await?.parse());
        Ok(Json::of(&crate::model::Profiles { profiles: futures_util::future::try_join_all(calls).await? }))
    }

    async fn call(&self, request: Request) -> Outcome {
        let wait = match request {
            Request::Events(EventsOp::Pull { wait_ms, .. }) => Duration::from_millis(wait_ms.into()),
            _ => Duration::ZERO,
        };
        let timed_out =
            |_| Err(Failure::new(ErrorCode::Unavailable, "the cluster did not answer; the outcome is unknown"));
        let mut is_stopping = self.is_stopping.subscribe();
        tokio::select! {
            biased;
            outcome = timeout(BACKEND_TIMEOUT + wait, self.backend.call(request)) => outcome.unwrap_or_else(timed_out),
            _ = is_stopping.wait_for(|is_stopping| *is_stopping), if !wait.is_zero() => {
                Ok(Json::of(&Pulled { events: Vec::new(), ack: None }))
            }
        }
    }
}

fn json(status: StatusCode, body: impl Into<Body>) -> Response {
    (status, [(CONTENT_TYPE, HeaderValue::from_static("application/json"))], body.into()).into_response()
}

fn no_route(routes: &[Route]) -> Response {
    if routes.is_empty() {
        return Problem(Failure::new(ErrorCode::NotFound, "no such route; see GET /v1/openapi.json")).into_response();
    }
    let allowed = routes.iter().map(|route| route.method.as_str()).collect::<Vec<_>>().join(", ");
    let failure = Failure::new(ErrorCode::Method, format!("this path allows only {allowed}"));
    ([(ALLOW, allowed)], Problem(failure)).into_response()
}

/// Discards the body first, so that the caller can send its next request on the same connection.
async fn refuse(response: Response, body: Body) -> Response {
    match transfer::receive(body, |_| ()).await {
        Ok(()) => response,
        Err(_) => closing(response),
    }
}

fn closing(response: Response) -> Response {
    ([(CONNECTION, "close")], response).into_response()
}
