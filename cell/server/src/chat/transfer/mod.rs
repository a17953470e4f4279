//! Uploads and downloads through signed URLs, on the client port and on the API port.
//!
//! ```text
//! PUT  verify the URL -> fetch the row from the leader -> stream to a new object -> record that object at the leader
//! GET  verify the URL -> fetch the row from the leader -> stream the recorded object, or redirect to it
//! ```
//!
//! Every request queries the conversation's leader, so a deleted file is unavailable at once. The bytes pass only
//! through this process.

mod client_port;
mod download;
mod headers;
mod metrics;
mod pace;
mod receive;
mod upload;

use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use cell_api::Peer;
use cell_api::op::{self, FileOp};
use cell_backup::files::FileKey;
use cell_protocol::{ErrorCode, Failure};
use cell_raft::seams::Entropy;
use cell_types::{FileInfo, PlacementKey};
use http::header::CONNECTION;
use http::{HeaderValue, Method, Request};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use self::metrics::Direction;
pub(crate) use self::metrics::Metrics;
use crate::cluster::rpc::Router;
use crate::common::application::Files;
use crate::common::cell_view::CellView;
use crate::common::log_limit::LogLimiter;
use crate::common::shares::{Share, Shares};

/// The most transfers per process. Each holds up to about 1 MiB of buffers, and a file or a connection to the store.
const TRANSFERS_MAX: usize = 256;

/// All members of a large group fetch a new image at once, and each takes milliseconds.
const SLOT_TIMEOUT: Duration = Duration::from_secs(10);

/// The interval between attempts of a user who has a full share of the transfers.
const SHARE_PERIOD: Duration = Duration::from_millis(20);
/// The time limit for the store to accept or produce more bytes, and to confirm an upload.
const STORE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Parts {
    pub(crate) files: Files,
    pub(crate) router: Arc<Router>,
    pub(crate) view: Arc<dyn CellView>,
    pub(crate) entropy: Arc<dyn Entropy>,
}

/// The uploads and downloads of one process.
pub(crate) struct Transfers {
    this: Weak<Self>,
    files: Files,
    router: Arc<Router>,
    view: Arc<dyn CellView>,
    entropy: Arc<dyn Entropy>,
    slots: Arc<Semaphore>,
    slot_shares: Shares,
    /// The bytes that each user has uploaded through this process or is uploading, if the store is a folder.
    disk: Shares,
    /// The uploads in progress, by file.
    uploads: Shares,
    metrics: Metrics,
    store_failures: LogLimiter,
}

impl Transfers {
    pub(crate) fn new(Parts { files, router, view, entropy }: Parts) -> Arc<Self> {
        let slots = Arc::new(Semaphore::new(TRANSFERS_MAX));
        let (metrics, store_failures) = (Metrics::new(slots.clone()), LogLimiter::default());
        Arc::new_cyclic(|this| Self {
            this: this.clone(),
            files,
            router,
            view,
            entropy,
            slots,
            slot_shares: Shares::default(),
            disk: Shares::default(),
            uploads: Shares::default(),
            metrics,
            store_failures,
        })
    }

    pub(crate) fn metrics(&self) -> Metrics {
        self.metrics.clone()
    }

    /// Serves a request whose path has `prefix_len` bytes before the signed URL.
    pub(crate) async fn serve(self: Arc<Self>, request: Request<Body>, prefix_len: usize) -> Response {
        let direction = if request.method() == Method::PUT { Direction::Upload } else { Direction::Download };
        let mut response =
            self.clone().try_serve(request, prefix_len, direction).await.map_err(cell_api::Problem).into_response();
        // The rest of the body may be unread.
        if direction == Direction::Upload && !response.status().is_success() {
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        self.metrics.count_request(direction, response.status());
        headers::protect(response)
    }

    async fn try_serve(
        self: Arc<Self>,
        request: Request<Body>,
        prefix_len: usize,
        direction: Direction,
    ) -> Result<Response, Failure> {
        let (head, body) = request.into_parts();
        let url = head.uri.path_and_query().and_then(|url| url.as_str().get(prefix_len..)).unwrap_or_default();
        let method = if head.method == Method::HEAD { Method::GET } else { head.method.clone() };
        let key = self.files.urls.verify(&method, url, self.view.time());
        let (key, by) = key.map_err(|error| Failure::new(ErrorCode::Denied, error.to_string()))?;
        // The API port evicts connections that have not authenticated.
        if let Some(peer) = head.extensions.get::<Peer>() {
            peer.authenticate();
        }
        match direction {
            Direction::Upload => self.upload(key, by, body).await,
            Direction::Download => self.download(key, by, &head).await,
        }
    }

    async fn call_leader(&self, key: FileKey, op: FileOp) -> Result<FileInfo, Failure> {
        self.router.call(key.conversation.home(), op::Request::File(key.conversation, op)).await?.parse()
    }

    /// A user without a transfer queues for the next free slot, and others wait until they are within their share.
    async fn slot(&self, by: PlacementKey) -> Result<(Share, OwnedSemaphorePermit), Failure> {
        let acquire = async {
            loop {
                if let Some(share) = self.slot_shares.take(by, 1, self.slots.available_permits().max(1) as u64) {
                    return (share, self.slots.clone().acquire_owned().await.expect("the semaphore is never closed"));
                }
                tokio::time::sleep(SHARE_PERIOD).await;
            }
        };
        let busy = |_| {
            Failure::new(
                ErrorCode::SlowDown,
                format!("this user's share of {TRANSFERS_MAX} concurrent transfers is in use"),
            )
        };
        timeout(SLOT_TIMEOUT, acquire).await.map_err(busy)
    }

    /// Only the log gets the cause, which may name hosts, paths and the bucket.
    fn store_failed(&self, error: &dyn fmt::Display) -> Failure {
        self.metrics.count_store_error();
        if let Some(suppressed) = self.store_failures.admit() {
            tracing::warn!(%error, suppressed, "a request to the file store failed");
        }
        Failure::new(ErrorCode::Unavailable, "the file store is unavailable; repeat the request")
    }

    fn store_timed_out(&self) -> Failure {
        self.store_failed(&format_args!("no progress within {} s", STORE_TIMEOUT.as_secs()))
    }
}

impl fmt::Debug for Transfers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Transfers")
    }
}
