//! A link to one peer on one channel. It connects on demand and matches responses to requests. If the connection
//! breaks, all its requests fail.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cell_types::ReplicaName;
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::frame::{self, Frame};
use super::{APPENDS_IN_FLIGHT_MAX, CONNECT_TIMEOUT, Error, REQUESTS_MAX, Request, Response};
use crate::runtime::spawn;
use crate::seams::{Channel, Connection, Peers};

/// All links of a replica, created on first use.
#[derive(Clone)]
pub(crate) struct Links {
    peers: Arc<dyn Peers>,
    links: Arc<Mutex<ByPeer>>,
}

type ByPeer = BTreeMap<(ReplicaName, u8), Arc<Link>>;

impl Links {
    pub(crate) fn new(peers: Arc<dyn Peers>) -> Self {
        Self { peers, links: Arc::default() }
    }

    pub(crate) fn to(&self, replica: &ReplicaName, channel: Channel) -> Arc<Link> {
        let mut links = self.links.lock().expect("no panic under this lock");
        let link = links.entry((replica.clone(), channel as u8)).or_insert_with(|| {
            let (to, peers) = (replica.clone(), self.peers.clone());
            let outstanding = Semaphore::new(REQUESTS_MAX);
            Arc::new(Link { to, channel, peers, current: tokio::sync::Mutex::new(None), outstanding })
        });
        link.clone()
    }

    /// Sends a request to the node that holds a slot.
    pub(crate) async fn request(
        &self,
        to: &ReplicaName,
        request: &Request,
        within: Duration,
    ) -> Result<Response, Error> {
        self.to(to, Channel::Heartbeat).request(0, request, within).await
    }
}

pub(crate) struct Link {
    to: ReplicaName,
    channel: Channel,
    peers: Arc<dyn Peers>,
    current: tokio::sync::Mutex<Option<Arc<Multiplexer>>>,
    outstanding: Semaphore,
}

impl Link {
    /// Sends a request and waits for its response. A `to` of 0 addresses any node that holds the slot.
    pub(super) async fn request(&self, to: u64, request: &Request, within: Duration) -> Result<Response, Error> {
        let exchange = async {
            let _permit = self.outstanding.acquire().await.map_err(|_| Error::Broken)?;
            let mux = self.connected().await?;
            let body = mux.request(to, frame::encode(request)).await?;
            frame::decode(&body)
        };
        match tokio::time::timeout(within, exchange).await.map_err(|_| Error::TimedOut)?? {
            Response::Refused(refusal) => Err(Error::Refused(refusal)),
            response => Ok(response),
        }
    }

    /// Returns the live connection, and connects if there is none.
    pub(super) async fn connected(&self) -> Result<Arc<Multiplexer>, Error> {
        let mut current = self.current.lock().await;
        if let Some(mux) = current.as_ref().filter(|mux| !mux.outgoing.is_closed() && !mux.is_broken()) {
            return Ok(mux.clone());
        }
        let unreachable = |why: String| Error::Unreachable(format!("{} ({})", self.to, self.channel), why);
        let connection = tokio::time::timeout(CONNECT_TIMEOUT, self.peers.connect(&self.to, self.channel))
            .await
            .map_err(|_| unreachable("timed out".to_owned()))?
            .map_err(|e| unreachable(e.to_string()))?;
        let mux = Multiplexer::start(connection);
        *current = Some(mux.clone());
        Ok(mux)
    }
}

/// One connection, shared by all requests and sessions that await responses on it.
pub(super) struct Multiplexer {
    outgoing: mpsc::Sender<Bytes>,
    waiting: Mutex<Option<Waiters>>,
}

#[derive(Default)]
struct Waiters {
    next: u64,
    // Ordered, so that a broken connection wakes its waiters in a deterministic order.
    responses: BTreeMap<u64, oneshot::Sender<Bytes>>,
    sessions: BTreeMap<u64, mpsc::Sender<Bytes>>,
}

impl Multiplexer {
    pub(super) fn start(connection: Connection) -> Arc<Self> {
        let Connection { outgoing, mut incoming } = connection;
        let mux = Arc::new(Self { outgoing, waiting: Mutex::new(Some(Waiters::default())) });
        let weak = Arc::downgrade(&mux);
        spawn(async move {
            while let Some(bytes) = incoming.recv().await {
                let Some(mux) = weak.upgrade() else { return };
                if mux.dispatch(bytes).is_err() {
                    break;
                }
            }
            if let Some(mux) = weak.upgrade() {
                // Every waiter sees its channel close.
                drop(mux.waiting().take());
            }
        });
        mux
    }

    fn waiting(&self) -> std::sync::MutexGuard<'_, Option<Waiters>> {
        self.waiting.lock().expect("no panic under this lock")
    }

    fn is_broken(&self) -> bool {
        self.waiting().is_none()
    }

    fn dispatch(&self, bytes: Bytes) -> Result<(), Error> {
        let mut waiting = self.waiting();
        let waiting = waiting.as_mut().ok_or(Error::Broken)?;
        match Frame::decode(bytes)? {
            Frame::Response { id, body } => {
                // There is no waiter if the request timed out.
                if let Some(sender) = waiting.responses.remove(&id) {
                    drop(sender.send(body));
                }
            }
            Frame::Appended { session, body } => {
                // A session's channel holds all its responses, so a failure means that the session is closed or
                // misused.
                if waiting.sessions.get(&session).is_some_and(|responses| responses.try_send(body).is_err()) {
                    waiting.sessions.remove(&session);
                }
            }
            Frame::Request { .. } | Frame::Append { .. } => return Err(Error::Malformed),
        }
        Ok(())
    }

    async fn request(self: &Arc<Self>, to: u64, body: Bytes) -> Result<Bytes, Error> {
        let (sender, waiting) = oneshot::channel();
        let id = {
            let mut waiting = self.waiting();
            let waiting = waiting.as_mut().ok_or(Error::Broken)?;
            waiting.next += 1;
            waiting.responses.insert(waiting.next, sender);
            waiting.next
        };
        let _guard = RequestGuard { mux: self.clone(), id };
        self.send(Frame::Request { id, to, body }).await?;
        waiting.await.map_err(|_| Error::Broken)
    }

    pub(super) async fn send(&self, frame: Frame) -> Result<(), Error> {
        self.outgoing.send(frame.encode()).await.map_err(|_| Error::Broken)
    }

    /// Opens a session of appends, and returns its ID and its responses.
    pub(super) fn open_session(&self) -> Result<(u64, mpsc::Receiver<Bytes>), Error> {
        let (sender, responses) = mpsc::channel(APPENDS_IN_FLIGHT_MAX + 1);
        let mut waiting = self.waiting();
        let waiting = waiting.as_mut().ok_or(Error::Broken)?;
        waiting.next += 1;
        waiting.sessions.retain(|_, responses| !responses.is_closed());
        waiting.sessions.insert(waiting.next, sender);
        Ok((waiting.next, responses))
    }
}

/// Removes the waiter of a request when the request is dropped.
struct RequestGuard {
    mux: Arc<Multiplexer>,
    id: u64,
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        if let Some(waiting) = self.mux.waiting().as_mut() {
            waiting.responses.remove(&self.id);
        }
    }
}
