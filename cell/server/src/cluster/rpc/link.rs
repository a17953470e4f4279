//! One connection to a replica, shared by any number of concurrent calls.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_raft::multiplexer::Multiplexer;
use cell_types::{Incarnation, ReplicaName};
use futures_util::FutureExt;
use tokio::sync::OnceCell;

use crate::cluster::peers::{DecodeError, Mesh, Peer, Purpose};

/// A connection closes after this long without a response. With hundreds of cells, most connections are seldom needed.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// The response of a protocol between replicas.
pub(crate) trait Numbered: Sized + Send + 'static {
    const PURPOSE: Purpose;

    /// Also returns the number of its call.
    fn decode(frame: Bytes) -> Result<(u64, Self), DecodeError>;
}

/// It dials at most once. All callers share that attempt and its failure, so that none waits for the dials of the others.
pub(crate) struct Link<R> {
    mesh: Arc<Mesh>,
    to: (ReplicaName, Incarnation),
    dialed: OnceCell<Option<(Multiplexer<R>, Peer)>>,
}

impl<R: Numbered> Link<R> {
    pub(crate) fn new(mesh: Arc<Mesh>, to: (ReplicaName, Incarnation)) -> Self {
        Self { mesh, to, dialed: OnceCell::new() }
    }

    /// Returns whether the replica was reached.
    pub(crate) async fn connect(&self) -> bool {
        self.connection().await.is_some()
    }

    /// Sends the frame that `encode` makes for the call's number. `None` if the connection failed, which leaves the outcome unknown.
    pub(crate) async fn call(&self, encode: impl FnOnce(u64) -> Bytes) -> Option<R> {
        let (multiplexer, peer) = self.connection().await?;
        tokio::select! {
            biased;
            () = self.mesh.fencing().severed(peer) => None,
            response = multiplexer.call(encode) => response.ok(),
        }
    }

    pub(crate) fn is_closed(&self) -> bool {
        let is_closed = |(multiplexer, peer): &(Multiplexer<R>, Peer)| {
            multiplexer.is_closed() || self.mesh.fencing().severed(peer).now_or_never().is_some()
        };
        self.dialed.get().is_some_and(|dialed| dialed.as_ref().is_none_or(is_closed))
    }

    /// See [`Multiplexer::has_abandoned`].
    pub(crate) fn has_abandoned(&self) -> bool {
        self.dialed.get().and_then(Option::as_ref).is_some_and(|(multiplexer, _)| multiplexer.has_abandoned())
    }

    async fn connection(&self) -> Option<&(Multiplexer<R>, Peer)> {
        let (to, incarnation) = &self.to;
        let dial = async {
            let dialed = Box::pin(self.mesh.dial_peer(to, Some(*incarnation), R::PURPOSE)).await;
            let (connection, peer) =
                dialed.inspect_err(|error| tracing::debug!(%error, %to, "failed to reach a replica")).ok()?;
            Some((Multiplexer::start(connection, R::decode, Some(IDLE_MAX)), peer))
        };
        self.dialed.get_or_init(|| dial).await.as_ref()
    }
}
