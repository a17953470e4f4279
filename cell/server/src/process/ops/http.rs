//! `/livez`, `/readyz` and `/metrics`.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::serve::Listener;
use axum::{Extension, Router};
use cell_raft::runtime::spawn;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, yield_now};

use super::scrape::Scrape;
use crate::common::health::Health;

/// Any peer may reach this port, so a request's head is limited in size and time.
const HEAD_LEN_MAX: usize = 8 << 10;
const HEAD_WITHIN: Duration = Duration::from_secs(5);

/// These connections use file descriptors that the store and peers need. The oldest is evicted, because a client that
/// held them all would otherwise make the probes fail.
const CONNECTIONS_MAX: usize = 64;

/// Protects a connection from eviction. Each of its requests carries it.
#[derive(Clone, Default)]
pub(super) struct EvictionProtection(Arc<AtomicBool>);

impl EvictionProtection {
    /// Exempts this connection from eviction: it has presented the cluster's token, and closing it would cancel its
    /// request.
    pub(super) fn enable(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn is_enabled(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

struct Ops {
    health: Arc<dyn Health>,
    scrape: Scrape,
}

/// Serves the metrics port until the process exits.
pub async fn serve(listener: TcpListener, health: Arc<dyn Health>, scrape: Scrape, drain: Router) {
    let ops = Arc::new(Ops { health, scrape });
    let router = Router::new()
        .route("/livez", get(async |State(ops): State<Arc<Ops>>| verdict(ops.health.live())))
        .route("/readyz", get(async |State(ops): State<Arc<Ops>>| verdict(ops.health.ready())))
        .route("/metrics", get(metrics))
        .with_state(ops)
        .merge(drain);
    accept(listener, router).await;
}

async fn accept(mut listener: impl Listener<Addr = SocketAddr>, router: Router) {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEAD_WITHIN).max_buf_size(HEAD_LEN_MAX);
    let mut open = VecDeque::<(EvictionProtection, JoinHandle<()>)>::new();
    loop {
        let (stream, from) = listener.accept().await;
        let protection = EvictionProtection::default();
        let service =
            TowerToHyperService::new(router.clone().layer(Extension(protection.clone())).layer(Extension(from)));
        let connection = http.serve_connection(TokioIo::new(stream), service);
        open.retain(|(_, task)| !task.is_finished());
        if open.len() >= CONNECTIONS_MAX {
            let oldest = open.iter().position(|(protection, _)| !protection.is_enabled()).unwrap_or(0);
            open.remove(oldest).inspect(|(_, task)| task.abort());
        }
        let task = spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!(%error, "connection to the metrics port closed with an error");
            }
        });
        open.push_back((protection, task));
        // Lets the new connection run before a burst of later ones evicts it.
        yield_now().await;
    }
}

fn verdict(verdict: Result<(), String>) -> Response {
    match verdict {
        Ok(()) => (StatusCode::OK, "ok\n").into_response(),
        Err(why) => (StatusCode::SERVICE_UNAVAILABLE, why + "\n").into_response(),
    }
}

async fn metrics(State(ops): State<Arc<Ops>>) -> Response {
    const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    match ops.scrape.text() {
        Ok(text) => ([(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response(),
        Err(error) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("failed to write the metrics: {error}\n")).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    #[tokio::test]
    async fn a_request_that_never_ends_is_not_waited_for() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        tokio::spawn(accept(listener, Router::new()));
        client.write_all(b"GET /livez HTTP/1.1\r\n").await.unwrap();
        let closed = tokio::time::timeout(4 * HEAD_WITHIN, client.read_to_end(&mut Vec::new())).await.is_ok();
        assert!(closed);
    }

    #[tokio::test]
    async fn a_new_connection_evicts_the_oldest() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(accept(listener, Router::new().route("/", get(std::future::pending::<()>))));
        let mut clients = Vec::new();
        for path in std::iter::repeat_n("/", CONNECTIONS_MAX).chain(["/other"]) {
            let mut client = TcpStream::connect(address).await.unwrap();
            client.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).await.unwrap();
            clients.push(client);
        }
        assert_eq!(clients[CONNECTIONS_MAX].read_u8().await.unwrap(), b'H');
        tokio::time::timeout(HEAD_WITHIN, clients[0].read_u8()).await.expect("it is closed").unwrap_err();
    }

    #[tokio::test]
    async fn a_protected_connection_survives_a_burst() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let turns = Arc::new(tokio::sync::Barrier::new(2));
        let theirs = turns.clone();
        let long = move |Extension(protection): Extension<EvictionProtection>| async move {
            protection.enable();
            theirs.wait().await;
            theirs.wait().await;
        };
        tokio::spawn(accept(listener, Router::new().route("/long", get(long))));
        let request = async |path: &str| {
            let mut client = TcpStream::connect(address).await.unwrap();
            client.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()).await.unwrap();
            client
        };
        let (mut first, mut crowd) = (request("/long").await, Vec::new());
        turns.wait().await;
        for _ in 0..=CONNECTIONS_MAX {
            let mut client = request("/other").await;
            client.read_u8().await.unwrap();
            crowd.push(client);
        }
        turns.wait().await;
        assert_eq!(first.read_u8().await.unwrap(), b'H');
    }
}
