//! Counts the operator's requests to the API server, limits their duration, and sets the clock from the responses.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use http::{Request, Response};
use kube::runtime::watcher;
use tokio::time::{Instant, timeout};
use tower::{BoxError, Layer, Service};

use crate::clock::Clock;
use crate::ops::Meters;

/// The time until a response must begin; a watch continues after that. If one of several API servers loses its machine,
/// a call to it would hang for a quarter of an hour or forever, while the lease is renewed at another one. Admission
/// webhooks may take 30 s.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(35);

/// A watch on a lost machine simply stops delivering. Five seconds after this timeout it resumes where it was, without
/// a new list.
const WATCH_SECONDS: u32 = 55;

/// Includes the TLS handshake. The next attempt may reach another API server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest pause within a response, whose server may fail before it is complete. The connection's earlier idle time
/// counts too: up to 90 s in hyper's pool, and then [`RESPONSE_TIMEOUT`].
const READ_TIMEOUT: Duration = Duration::from_secs(130);

/// Applies the timeouts that every client uses.
pub(crate) fn with_timeouts(mut config: kube::Config) -> kube::Config {
    // kube would retry for minutes when a disruption budget refuses, and nothing would be reconciled meanwhile. The
    // next reconciliation retries anyway.
    config.default_retry = false;
    config.connect_timeout = Some(CONNECT_TIMEOUT);
    config.read_timeout = Some(READ_TIMEOUT);
    config
}

/// The configuration that every watch uses.
pub(crate) fn watch_config() -> watcher::Config {
    watcher::Config::default().timeout(WATCH_SECONDS)
}

/// The layer for [`kube::client::ClientBuilder::with_layer`].
pub(crate) struct MetricsLayer(pub(crate) Arc<Meters>, pub(crate) Arc<Clock>);

impl<S> Layer<S> for MetricsLayer {
    type Service = MetricsService<S>;

    fn layer(&self, inner: S) -> MetricsService<S> {
        MetricsService { inner, meters: self.0.clone(), clock: self.1.clone() }
    }
}

pub(crate) struct MetricsService<S> {
    inner: S,
    meters: Arc<Meters>,
    clock: Arc<Clock>,
}

impl<S, A, B> Service<Request<A>> for MetricsService<S>
where
    S: Service<Request<A>, Response = Response<B>, Error = BoxError, Future: Send + 'static>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<S::Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<A>) -> Self::Future {
        let is_watch = request.uri().query().is_some_and(|query| query.split('&').any(|part| part == "watch=true"));
        // The API server's own metrics use the same method name.
        let method = if is_watch { "WATCH" } else { request.method().as_str() }.to_owned();
        let meters = self.meters.clone();
        let (clock, sent_at) = (self.clock.clone(), Instant::now());
        let timed_out = |_| Err(format!("the API server did not respond within {RESPONSE_TIMEOUT:?}").into());
        let response = timeout(RESPONSE_TIMEOUT, self.inner.call(request)).unwrap_or_else(timed_out);
        let response = response.inspect_ok(move |response| clock.sync(response.headers(), sent_at));
        response
            .inspect(move |response| meters.count_request(method, response.as_ref().ok().map(Response::status)))
            .boxed()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::body::Body;
    use futures_util::{StreamExt, stream};
    use k8s_openapi::api::core::v1::Pod;
    use k8s_openapi::jiff::Timestamp;
    use kube::{Api, Client};
    use tower::service_fn;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_request_without_a_response_times_out() {
        let unresponsive = service_fn(|_| std::future::pending::<Result<Response<()>, BoxError>>());
        let layer = MetricsLayer(Arc::default(), Arc::new(Clock::starting_at(Timestamp::UNIX_EPOCH)));
        let error =
            timeout(2 * RESPONSE_TIMEOUT, layer.layer(unresponsive).call(Request::new(()))).await.unwrap().unwrap_err();
        assert_eq!(error.to_string(), "the API server did not respond within 35s");
    }

    #[tokio::test]
    async fn a_response_that_stalls_times_out() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let config = kube::Config::new(format!("http://{}", listener.local_addr().unwrap()).parse().unwrap());
        let endless = async || Body::from_stream(stream::pending::<std::io::Result<Vec<u8>>>());
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(endless)).into_future());
        let client = Client::try_from(with_timeouts(config)).unwrap();
        let response = client.send(Request::new(kube::client::Body::empty())).await.unwrap();
        tokio::time::pause();
        timeout(2 * READ_TIMEOUT, response.into_body().collect_bytes()).await.expect("it is given up").unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_watch_restarts_within_a_minute() {
        static WATCHES: AtomicUsize = AtomicUsize::new(0);
        let server = service_fn(async |request: Request<kube::client::Body>| {
            let body = if request.uri().to_string().contains("watch=true") {
                WATCHES.fetch_add(1, Ordering::Relaxed);
                Body::from_stream(stream::pending::<std::io::Result<Vec<u8>>>())
            } else {
                Body::from(r#"{"metadata":{"resourceVersion":"1"},"items":[]}"#)
            };
            Ok::<_, BoxError>(Response::new(body))
        });
        let events = watcher(Api::<Pod>::all(Client::new(server, "default")), watch_config());
        timeout(Duration::from_secs(61), events.for_each(async |_| {})).await.unwrap_err();
        assert_eq!(WATCHES.load(Ordering::Relaxed), 2);
    }
}
