//! The `Wire` seam: a replica's connections to its peers over the simulated network.

use std::io;

use cell_raft::seams::{Connection, Wire};
use cell_types::ReplicaName;
use futures_util::future::BoxFuture;
use tokio::sync::{Mutex, mpsc};

use super::{Host, Network, Port};

/// The length of the listen backlog.
const BACKLOG_MAX: usize = 128;

/// The network endpoint of one process.
pub struct SimulatedWire {
    network: Network,
    own: Host,
    accepted: Mutex<mpsc::Receiver<Connection>>,
}

impl SimulatedWire {
    /// Listens for peers, replacing the listener of a previous process.
    pub fn new(network: Network, own: Host) -> Self {
        let (backlog, accepted) = mpsc::channel(BACKLOG_MAX);
        network.listen(own, Port::Peers, move |_, connection| {
            // If the backlog is full or closed, the connection is dropped, and the caller sees it close.
            drop(backlog.try_send(connection));
        });
        Self { network, own, accepted: Mutex::new(accepted) }
    }
}

impl Wire for SimulatedWire {
    fn dial(&self, to: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>> {
        let to = to.as_str().parse().map(Host::Replica);
        Box::pin(async move {
            let to = to.map_err(|_| io::ErrorKind::NotFound)?;
            self.network.dial(self.own, to, Port::Peers).await
        })
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async move {
            let accepted = self.accepted.lock().await.recv().await;
            accepted.ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected))
        })
    }
}
