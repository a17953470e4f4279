//! One connection to another replica, shared by any number of concurrent calls.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use cell_api::op::Request;
use cell_raft::runtime::spawn;
use cell_raft::seams::{Connection, PEER_FRAMES_QUEUED_MAX};
use cell_types::{Incarnation, PlacementKey, ReplicaName};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::{Call, Response, encode};
use crate::cluster::peers::{Mesh, Purpose};

/// A connection closes after this long without a response. With hundreds of cells, most connections are seldom needed.
const IDLE_MAX: Duration = Duration::from_secs(60);

pub(super) struct Link {
    frames: mpsc::Sender<Bytes>,
    waiting: Arc<Mutex<PendingCalls>>,
}

#[derive(Default)]
struct PendingCalls {
    next_id: u64,
    calls: BTreeMap<u64, oneshot::Sender<Response>>,
}

/// Forgets a call whose caller has stopped waiting.
struct CallGuard<'a>(&'a Mutex<PendingCalls>, u64);

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        lock(self.0).calls.remove(&self.1);
    }
}

impl Link {
    /// Dials in the background. Calls wait for the connection.
    pub(super) fn open(mesh: Arc<Mesh>, to: ReplicaName, incarnation: Incarnation) -> Self {
        let (frames, mut queued) = mpsc::channel(PEER_FRAMES_QUEUED_MAX);
        let waiting = Arc::<Mutex<PendingCalls>>::default();
        let link = Self { frames, waiting: waiting.clone() };
        spawn(async move {
            match mesh.dial_peer(&to, Some(incarnation), Purpose::Api).await {
                Ok((connection, peer)) => {
                    mesh.fencing().clone().until_severed(peer, pump(connection, &mut queued, &waiting)).await;
                }
                Err(error) => tracing::debug!(%error, %to, "failed to reach a replica for the server API"),
            }
            // In this order: a call that is registered after the clearing fails to queue its frame.
            queued.close();
            lock(&waiting).calls.clear();
        });
        link
    }

    pub(super) fn is_closed(&self) -> bool {
        self.frames.is_closed()
    }

    /// `None` if the connection failed, in which case the outcome is unknown.
    pub(super) async fn call(&self, key: Option<PlacementKey>, request: Request) -> Option<Response> {
        let (sender, response) = oneshot::channel();
        let id = {
            let mut waiting = lock(&self.waiting);
            let id = waiting.next_id;
            waiting.next_id += 1;
            waiting.calls.insert(id, sender);
            id
        };
        let _pending = CallGuard(&self.waiting, id);
        self.frames.send(encode(&Call { id, key, request })).await.ok()?;
        response.await.ok()
    }
}

async fn pump(connection: Connection, queued: &mut mpsc::Receiver<Bytes>, waiting: &Mutex<PendingCalls>) {
    let Connection { outgoing, mut incoming } = connection;
    let send = async {
        while let Some(frame) = queued.recv().await
            && outgoing.send(frame).await.is_ok()
        {}
    };
    let receive = async {
        loop {
            let frame = match timeout(IDLE_MAX, incoming.recv()).await {
                Ok(Some(frame)) => frame,
                Err(_) if !lock(waiting).calls.is_empty() => continue,
                Ok(None) | Err(_) => return,
            };
            let response: Response = match postcard::from_bytes(&frame) {
                Ok(response) => response,
                Err(error) => return tracing::error!(%error, "failed to decode a server API response of a replica"),
            };
            let caller = lock(waiting).calls.remove(&response.id);
            // A caller that has timed out needs no response.
            drop(caller.map(|caller| caller.send(response)));
        }
    };
    tokio::select! {
        biased;
        () = receive => {}
        () = send => {}
    }
}

fn lock(waiting: &Mutex<PendingCalls>) -> MutexGuard<'_, PendingCalls> {
    waiting.lock().expect("no panic happens under this lock")
}
