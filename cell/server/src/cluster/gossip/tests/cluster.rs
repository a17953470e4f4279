//! Processes that run only gossip, one per cell, on a network in memory that records what they send.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use cell_raft::seams::{Connection, Entropy, Wire};
use cell_types::{Incarnation, Level, ReplicaName};
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::cluster::gossip::{Contacts, Descriptor, DescriptorSet, exchange, serve};
use crate::cluster::peers::{Accepted, LocalIdentity, Mesh};

#[derive(Default)]
pub(super) struct Network {
    ports: Mutex<BTreeMap<ReplicaName, mpsc::Sender<Connection>>>,
    /// Every frame after the handshake.
    frames: Mutex<Vec<Bytes>>,
    draws: AtomicU64,
}

/// A process, which stops when it is dropped.
pub(super) struct Process {
    pub(super) descriptors: Arc<DescriptorSet>,
    pub(super) mesh: Arc<Mesh>,
    network: Arc<Network>,
    tasks: JoinSet<()>,
}

/// The descriptor of a cell with one replica.
pub(super) fn descriptor(number: usize) -> Descriptor {
    let descriptor = Descriptor::example(number);
    Descriptor { replicas: vec![(descriptor.leader.clone(), None)], ..descriptor }
}

impl Network {
    /// Cells that know each other and gossip.
    pub(super) fn cells(self: &Arc<Self>, count: usize, level: Level) -> Vec<Process> {
        let start = |number| {
            let process = self.process(descriptor(number).leader, level);
            process.descriptors.merge_descriptors((0..count).map(descriptor).collect());
            process.gossiping(Vec::new())
        };
        (0..count).map(start).collect()
    }

    pub(super) fn mesh(self: &Arc<Self>, replica: ReplicaName) -> (Arc<Mesh>, mpsc::Receiver<Accepted>) {
        let (dialled, waiting) = mpsc::channel(1_024);
        self.ports.lock().unwrap().insert(replica.clone(), dialled);
        let (cluster, cell, incarnation) = ("local".parse().unwrap(), replica.cell().unwrap(), Incarnation::new(1));
        let identity = LocalIdentity { cluster, cell, incarnation, replica, token: "secret".into() };
        let mesh = Mesh::new(Arc::new(Port(self.clone(), waiting.into())), identity);
        let accepted = mesh.listen();
        (mesh, accepted)
    }

    /// A process that knows no cells and only responds.
    pub(super) fn process(self: &Arc<Self>, replica: ReplicaName, level: Level) -> Process {
        let (mesh, mut accepted) = self.mesh(replica);
        let (descriptors, mut tasks) = (Arc::new(DescriptorSet::default()), JoinSet::new());
        descriptors.raise_level(level);
        let served = (descriptors.clone(), mesh.clone());
        tasks.spawn(async move {
            while let Some(caller) = accepted.recv().await {
                tokio::spawn(serve(served.0.clone(), served.1.clone(), caller.from, caller.connection));
            }
        });
        Process { descriptors, mesh, network: self.clone(), tasks }
    }

    /// The frames that were sent since the last call.
    pub(super) fn take_frames(&self) -> Vec<Bytes> {
        std::mem::take(&mut self.frames.lock().unwrap())
    }

    fn pipe(self: &Arc<Self>) -> (mpsc::Sender<Bytes>, mpsc::Receiver<Bytes>) {
        let ((outgoing, mut sent), (arrived, incoming)) = (mpsc::channel::<Bytes>(4), mpsc::channel(4));
        let network = self.clone();
        tokio::spawn(async move {
            let mut is_handshake = true;
            while let Some(frame) = sent.recv().await {
                if !std::mem::take(&mut is_handshake) {
                    network.frames.lock().unwrap().push(frame.clone());
                }
                if arrived.send(frame).await.is_err() {
                    return;
                }
            }
        });
        (outgoing, incoming)
    }
}

impl Process {
    pub(super) fn gossiping(mut self, seeds: Vec<ReplicaName>) -> Self {
        let contacts = Contacts { seeds, siblings: Vec::new() };
        self.tasks.spawn(exchange(self.descriptors.clone(), self.mesh.clone(), contacts, self.network.clone()));
        self
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.network.ports.lock().unwrap().remove(&self.mesh.identity().replica);
    }
}

impl Entropy for Network {
    fn fill(&self, bytes: &mut [u8]) {
        let draw = || xxhash_rust::xxh3::xxh3_64(&self.draws.fetch_add(1, Ordering::Relaxed).to_le_bytes());
        bytes.chunks_mut(8).for_each(|chunk| chunk.copy_from_slice(&draw().to_le_bytes()[..chunk.len()]));
    }
}

struct Port(Arc<Network>, tokio::sync::Mutex<mpsc::Receiver<Connection>>);

impl Wire for Port {
    fn dial(&self, to: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>> {
        let port = self.0.ports.lock().unwrap().get(to).cloned();
        Box::pin(async move {
            let (port, there, back) = (port.ok_or(io::ErrorKind::ConnectionRefused)?, self.0.pipe(), self.0.pipe());
            port.try_send(Connection { outgoing: back.0, incoming: there.1 }).unwrap();
            Ok(Connection { outgoing: there.0, incoming: back.1 })
        })
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async {
            match self.1.lock().await.recv().await {
                Some(connection) => Ok(connection),
                None => std::future::pending().await,
            }
        })
    }
}
