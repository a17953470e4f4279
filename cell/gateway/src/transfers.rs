//! Uploads and downloads on the client port. Their bodies stream, so the gateway passes the whole connection on.

use std::fmt;

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::Rewound;

/// Every signed URL begins with this.
pub const FILES_PATH: &str = "/v1/files/";

/// Serves the requests for [`FILES_PATH`].
pub trait Transfers: fmt::Debug + Send + Sync {
    /// Serves one request, which `stream` returns from its first byte, and closes the connection within a bounded time.
    fn serve<'a>(&'a self, stream: Rewound<&'a mut dyn Stream>, context: TransferContext) -> BoxFuture<'a, ()>;
}

/// A client's connection.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Stream for S {}

/// How the gateway's options apply to a transfer request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransferContext {
    /// The bytes of the request's path that precede [`FILES_PATH`].
    pub prefix_len: usize,
    pub admission: Admission,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    Admitted,
    /// The request comes from a page that [`crate::Origins`] excludes.
    ForeignOrigin,
    /// The client is over its address rate.
    SlowDown {
        retry_ms: u64,
    },
}
