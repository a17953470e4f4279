//! Serves HTTP/1.1 on a bounded number of connections.
//!
//! When all are in use, the oldest one that has never presented a valid key is evicted. Peers without a key can
//! therefore neither use up the replica's file descriptors nor lock out the backend.

use std::collections::VecDeque;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use cell_api::Peer;
use cell_raft::runtime::spawn;
use futures_util::FutureExt;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::process::os::clients::ACCEPT_PAUSE;
use crate::process::os::listen::set_user_timeout;
use crate::process::os::tls::Acceptor;

/// Bytes of a request line and its headers. More are answered with 431.
const HEAD_LEN_MAX: usize = 16 << 10;

/// The time limit for the TLS handshake and the head of the first request.
const FIRST_HEAD_TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit from a response to the complete head of the next request. Common pools close idle connections after
/// 90 s or less, and the side that sends requests should be the one that closes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// A peer that accepts no data for this long is presumed dead, and must not keep an export running.
const WRITE_TIMEOUT_MS: u32 = 60_000;

/// Closing a socket with unread input resets it, and the peer may lose the response that explains why, such as 413.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Connections {
    router: Router,
    slots: Arc<Semaphore>,
    slots_max: u32,
    closing: CancellationToken,
}

/// A connection that had not presented a key when it was last checked.
struct Candidate {
    peer: Peer,
    task: JoinHandle<()>,
}

impl Candidate {
    fn is_evictable(&self) -> bool {
        !self.peer.is_authenticated() && !self.task.is_finished()
    }
}

impl Connections {
    pub(super) fn new(router: Router, slots_max: u32) -> Arc<Self> {
        let slots = Arc::new(Semaphore::new(slots_max as usize));
        Arc::new(Self { router, slots, slots_max, closing: CancellationToken::new() })
    }

    pub(super) fn open(&self) -> usize {
        self.slots_max as usize - self.slots.available_permits()
    }

    /// Closes the port, and each connection after its running request. Returns when all are closed.
    pub(super) async fn close(&self) {
        self.closing.cancel();
        drop(self.slots.acquire_many(self.slots_max).await);
    }

    /// Runs until [`Self::close`].
    pub(super) async fn accept(self: Arc<Self>, listener: TcpListener, tls: Option<Acceptor>) {
        let mut candidates = VecDeque::new();
        let accepting = async {
            loop {
                match listener.accept().await {
                    Ok((socket, _)) => {
                        let slot = self.acquire_slot(&mut candidates).await;
                        candidates.extend(self.start(socket, tls.as_ref(), slot));
                        // The new connection can present its key before those behind it evict it, and Raft gets its turns.
                        yield_now().await;
                    }
                    Err(error) => {
                        tracing::warn!(%error, "failed to accept a server API connection");
                        sleep(ACCEPT_PAUSE).await;
                    }
                }
            }
        };
        self.closing.run_until_cancelled(accepting).await;
    }

    /// If all connections have presented a key, this waits until one closes.
    async fn acquire_slot(&self, candidates: &mut VecDeque<Candidate>) -> OwnedSemaphorePermit {
        if candidates.len() >= 2 * self.slots_max as usize {
            candidates.retain(Candidate::is_evictable);
        }
        if self.slots.available_permits() == 0
            && let Some(oldest) = std::iter::from_fn(|| candidates.pop_front()).find(Candidate::is_evictable)
        {
            oldest.task.abort();
        }
        self.slots.clone().acquire_owned().await.expect("the semaphore is never closed")
    }

    fn start(
        self: &Arc<Self>,
        socket: TcpStream,
        tls: Option<&Acceptor>,
        slot: OwnedSemaphorePermit,
    ) -> Option<Candidate> {
        let configured = socket.set_nodelay(true).and_then(|()| set_user_timeout(&socket, WRITE_TIMEOUT_MS));
        configured
            .inspect_err(|error| tracing::debug!(%error, "an API connection closed before it was served"))
            .ok()?;
        let peer = Peer::default();
        let serving = match tls {
            Some(tls) => self.clone().serve(tls.accept(socket.into()), peer.clone()).boxed(),
            None => self.clone().serve(socket, peer.clone()).boxed(),
        };
        let task = spawn(async move {
            if let Err(error) = serving.await {
                tracing::debug!(%error, "an API connection closed with an error");
            }
            drop(slot);
        });
        Some(Candidate { peer, task })
    }

    async fn serve(
        self: Arc<Self>,
        mut stream: impl AsyncRead + AsyncWrite + Unpin + Send,
        peer: Peer,
    ) -> io::Result<()> {
        let served = self.serve_requests(&mut stream, peer).await;
        let linger = async {
            stream.shutdown().await?;
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        // The connection has ended either way, and pools do not notice the close of an idle connection until they use it.
        drop(self.closing.run_until_cancelled(timeout(LINGER_TIMEOUT, linger)).await);
        served
    }

    async fn serve_requests(&self, stream: impl AsyncRead + AsyncWrite + Unpin + Send, peer: Peer) -> io::Result<()> {
        let (router, has_request) = (TowerToHyperService::new(self.router.clone()), AtomicBool::new(false));
        let service = service_fn(|mut request: http::Request<hyper::body::Incoming>| {
            has_request.store(true, Ordering::Relaxed);
            request.extensions_mut().insert(peer.clone());
            router.call(request)
        });
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(IDLE_TIMEOUT).max_buf_size(HEAD_LEN_MAX);
        let mut connection = pin!(http.serve_connection(TokioIo::new(stream), service));
        let is_silent = sleep(FIRST_HEAD_TIMEOUT).map(|()| !has_request.load(Ordering::Relaxed));
        tokio::select! {
            biased;
            served = &mut connection => served.map_err(io::Error::other),
            () = self.closing.cancelled() => {
                connection.as_mut().graceful_shutdown();
                connection.await.map_err(io::Error::other)
            }
            true = is_silent => Err(io::ErrorKind::TimedOut.into()),
        }
    }
}

#[cfg(test)]
mod tests;
