//! Dials and accepts connections between processes, and performs their handshakes.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cell_raft::runtime::spawn;
use cell_raft::seams::{Channel, Connection, Peers, Wire};
use cell_types::{Incarnation, ReplicaName};
use futures_util::future::BoxFuture;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::sleep;

use super::fencing::{FencingState, Peer};
use super::handshake::{Error, LocalIdentity, Purpose, Refusal};
use crate::common::log_limit::LogLimiter;
use crate::common::vital;

/// The most concurrent incoming handshakes. A cell has few peers, so any further callers are outsiders.
const HANDSHAKES_MAX: usize = 64;

/// A peer sends its greeting right after connecting. A caller that has been silent for this long is evicted when all
/// slots are taken. It then takes over 1,000 connections per second to keep peers waiting.
const GREETS_WITHIN: Duration = Duration::from_millis(50);

/// The most accepted connections that wait to be dispatched.
const ACCEPTED_QUEUED_MAX: usize = 64;

/// The pause after a failed `accept`, which fails at once while file descriptors are exhausted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// A connection that another process of this cluster dialled.
#[derive(Debug)]
pub struct Accepted {
    pub from: Peer,
    pub purpose: Purpose,
    pub connection: Connection,
}

/// This process's connections to the cluster's other processes.
pub struct Mesh {
    wire: Arc<dyn Wire>,
    identity: LocalIdentity,
    fencing: Arc<FencingState>,
    handshake_failures: LogLimiter,
}

impl Mesh {
    pub fn new(wire: Arc<dyn Wire>, identity: LocalIdentity) -> Arc<Self> {
        let fencing = Arc::new(FencingState::new(identity.cell.clone(), identity.incarnation));
        Arc::new(Self { wire, identity, fencing, handshake_failures: LogLimiter::default() })
    }

    /// Dials a replica of this cell for a purpose.
    pub async fn dial(&self, to: &ReplicaName, purpose: Purpose) -> io::Result<Connection> {
        self.dial_cell(to, Some(self.identity.incarnation), purpose).await
    }

    /// Dials a replica of any cell, whose incarnation the caller may know.
    pub async fn dial_cell(
        &self,
        to: &ReplicaName,
        incarnation: Option<Incarnation>,
        purpose: Purpose,
    ) -> io::Result<Connection> {
        Ok(self.dial_peer(to, incarnation, purpose).await?.0)
    }

    /// Like [`Self::dial_cell`], and also returns the peer's identity.
    pub(crate) async fn dial_peer(
        &self,
        to: &ReplicaName,
        incarnation: Option<Incarnation>,
        purpose: Purpose,
    ) -> io::Result<(Connection, Peer)> {
        if let Some(incarnation) = incarnation {
            let expected = Peer { replica: to.clone(), incarnation };
            self.identity.admit(&self.fencing, &expected, purpose).map_err(io::Error::other)?;
        }
        // During a rotation, a peer may not have loaded the new value yet.
        for token in self.identity.token.values() {
            let identity = LocalIdentity { token: token.as_str().into(), ..self.identity.clone() };
            let mut connection = self.wire.dial(to).await?;
            match identity.introduce(&self.fencing, &mut connection, (to, incarnation), purpose).await {
                Err(Error::Refused(Refusal::Token)) => {}
                peer => return Ok((connection, peer.map_err(io::Error::other)?)),
            }
        }
        Err(io::Error::other(Error::Refused(Refusal::Token)))
    }

    pub fn fencing(&self) -> &Arc<FencingState> {
        &self.fencing
    }

    pub(crate) fn wire(&self) -> &dyn Wire {
        &*self.wire
    }

    pub(crate) fn identity(&self) -> &LocalIdentity {
        &self.identity
    }

    /// Starts accepting. The channel yields every connection whose caller has proved that it belongs to the cluster.
    pub fn listen(self: &Arc<Self>) -> mpsc::Receiver<Accepted> {
        let (accepted, receiver) = mpsc::channel(ACCEPTED_QUEUED_MAX);
        vital::spawn(self.clone().accept_all(accepted));
        receiver
    }

    async fn accept_all(self: Arc<Self>, accepted: mpsc::Sender<Accepted>) {
        let (handshakes, is_full) = (Arc::new(Semaphore::new(HANDSHAKES_MAX)), watch::Sender::new(false));
        while !accepted.is_closed() {
            is_full.send_replace(handshakes.available_permits() == 0);
            let permit = handshakes.clone().acquire_owned().await.expect("the semaphore is never closed");
            is_full.send_replace(false);
            let connection = match self.wire.accept().await {
                Ok(connection) => connection,
                Err(error) => {
                    tracing::warn!(%error, "failed to accept a peer connection");
                    sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let (mesh, accepted, is_full) = (self.clone(), accepted.clone(), is_full.subscribe());
            spawn(async move {
                match mesh.receive(connection, is_full).await {
                    Ok(peer) => {
                        if accepted.send(peer).await.is_err() {
                            tracing::debug!("a peer connected during shutdown");
                        }
                    }
                    // The halt was logged when it began, and callers keep trying until the restore.
                    Err(Error::Refusing(Refusal::Halted { .. })) => {}
                    Err(error) => {
                        if let Some(left_out) = mesh.handshake_failures.admit() {
                            tracing::warn!(%error, left_out, "incoming peer handshake failed");
                        }
                    }
                }
                drop(permit);
            });
        }
    }

    async fn receive(&self, mut connection: Connection, mut is_full: watch::Receiver<bool>) -> Result<Accepted, Error> {
        let evicted = async {
            sleep(GREETS_WITHIN).await;
            // An error means that the listener has stopped, which also justifies closing the connection.
            drop(is_full.wait_for(|is_full| *is_full).await);
        };
        let (from, purpose) = tokio::select! {
            biased;
            received = self.identity.receive(&self.fencing, &mut connection) => received?,
            () = evicted => return Err(Error::TimedOut),
        };
        Ok(Accepted { from, purpose, connection })
    }
}

impl Peers for Mesh {
    fn connect(&self, to: &ReplicaName, channel: Channel) -> BoxFuture<'_, io::Result<Connection>> {
        let to = to.clone();
        Box::pin(async move { self.dial(&to, Purpose::Raft(channel)).await })
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::Mutex;

    use super::*;

    /// A caller waits in this port's queue until the port accepts.
    struct Port(mpsc::Sender<Connection>, Mutex<mpsc::Receiver<Connection>>);

    impl Wire for Port {
        fn dial(&self, _: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>> {
            let (there, back) = (mpsc::channel(4), mpsc::channel(4));
            self.0.try_send(Connection { outgoing: back.0, incoming: there.1 }).unwrap();
            Box::pin(async { Ok(Connection { outgoing: there.0, incoming: back.1 }) })
        }

        fn accept(&self) -> BoxFuture<'_, io::Result<Connection>> {
            Box::pin(async { Ok(self.1.lock().await.recv().await.unwrap()) })
        }
    }

    /// A mesh that dials itself.
    fn mesh() -> (Arc<Mesh>, ReplicaName) {
        let (dialled, waiting) = mpsc::channel(4_096);
        let (cluster, cell, incarnation) = ("local".parse().unwrap(), "c0".parse().unwrap(), Incarnation::new(1));
        let replica = ReplicaName::in_cell(&cell, 0);
        let identity = LocalIdentity { cluster, cell, incarnation, replica: replica.clone(), token: "secret".into() };
        (Mesh::new(Arc::new(Port(dialled, Mutex::new(waiting))), identity), replica)
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_connects_behind_a_thousand_silent_callers() {
        let (mesh, name) = mesh();
        let mut accepted = mesh.listen();
        let _silent: Vec<_> = futures_util::future::join_all((0..1_000).map(|_| mesh.wire().dial(&name))).await;
        mesh.dial(&name, Purpose::Gossip).await.unwrap();
        assert_eq!(accepted.recv().await.unwrap().from.replica, name);
    }

    #[tokio::test(start_paused = true)]
    async fn a_crowd_of_peers_waits_for_a_busy_process_and_none_is_dropped() {
        let (mesh, name) = mesh();
        let mut accepted = mesh.listen();
        let dialling = futures_util::future::try_join_all((0..1_000).map(|_| mesh.dial(&name, Purpose::Gossip)));
        let taking = async {
            sleep(10 * GREETS_WITHIN).await;
            for _ in 0..1_000 {
                accepted.recv().await.unwrap();
            }
        };
        let both = tokio::time::timeout(Duration::from_secs(9), async { tokio::join!(dialling, taking) });
        both.await.expect("some were dropped").0.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_tries_each_value_of_its_token() {
        let (callee, name) = mesh();
        let _accepted = callee.listen();
        let caller = Mesh::new(callee.wire.clone(), LocalIdentity { token: "new".into(), ..callee.identity.clone() });
        let refused = caller.dial(&name, Purpose::Gossip).await.unwrap_err();
        assert!(refused.to_string().contains("token is wrong"), "{refused}");
        caller.identity.token.replace(vec!["new".into(), "secret".into()]);
        caller.dial(&name, Purpose::Gossip).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_peer_is_waited_for_while_slots_are_free() {
        let (mesh, name) = mesh();
        let _accepted = mesh.listen();
        let mut connection = mesh.wire().dial(&name).await.unwrap();
        sleep(10 * GREETS_WITHIN).await;
        mesh.identity.introduce(&mesh.fencing, &mut connection, (&name, None), Purpose::Gossip).await.unwrap();
    }
}
