//! Counts what the operator asks the API server for, and sets the clock by the answers.

use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use http::{Request, Response};
use tokio::time::Instant;
use tower::{Layer, Service};

use crate::clock::Clock;
use crate::ops::Meters;

/// For [`kube::client::ClientBuilder::with_layer`].
pub(crate) struct Counted(pub(crate) Arc<Meters>, pub(crate) Arc<Clock>);

impl<S> Layer<S> for Counted {
    type Service = Counting<S>;

    fn layer(&self, inner: S) -> Counting<S> {
        Counting { inner, meters: self.0.clone(), clock: self.1.clone() }
    }
}

pub(crate) struct Counting<S> {
    inner: S,
    meters: Arc<Meters>,
    clock: Arc<Clock>,
}

impl<S, A, B> Service<Request<A>> for Counting<S>
where
    S: Service<Request<A>, Response = Response<B>, Future: Send + 'static>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<S::Response, S::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<A>) -> Self::Future {
        let (method, meters) = (request.method().clone(), self.meters.clone());
        let (clock, asked) = (self.clock.clone(), Instant::now());
        let answer = self.inner.call(request).inspect_ok(move |answer| clock.hear(answer.headers(), asked));
        answer.inspect(move |answer| meters.asked(&method, answer.as_ref().ok().map(Response::status))).boxed()
    }
}
