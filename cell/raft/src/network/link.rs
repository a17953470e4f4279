//! A link to one peer on one channel. It connects on demand. If the connection breaks, all its requests fail.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cell_types::ReplicaName;
use tokio::sync::Semaphore;

use super::frame::{self, Frame};
use super::{CONNECT_TIMEOUT, Error, REQUESTS_MAX, Request, Response};
use crate::multiplexer::Closed;
use crate::seams::{Channel, Peers};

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
            let body = mux.call(|id| Frame::Request { id, to, body: frame::encode(request) }.encode()).await?;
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
        if let Some(mux) = current.as_ref().filter(|mux| !mux.is_closed()) {
            return Ok(mux.clone());
        }
        let unreachable = |why: String| Error::Unreachable(format!("{} ({})", self.to, self.channel), why);
        let connection = tokio::time::timeout(CONNECT_TIMEOUT, self.peers.connect(&self.to, self.channel))
            .await
            .map_err(|_| unreachable("timed out".to_owned()))?
            .map_err(|e| unreachable(e.to_string()))?;
        let mux = Arc::new(Multiplexer::start(connection, decode_response, None));
        *current = Some(mux.clone());
        Ok(mux)
    }
}

/// A connection on which requests and sessions of appends await the bodies of their responses.
pub(super) type Multiplexer = crate::multiplexer::Multiplexer<Bytes>;

fn decode_response(frame: Bytes) -> Result<(u64, Bytes), Error> {
    match Frame::decode(frame)? {
        Frame::Response { id, body } | Frame::Appended { session: id, body } => Ok((id, body)),
        Frame::Request { .. } | Frame::Append { .. } => Err(Error::Malformed),
    }
}

impl From<Closed> for Error {
    fn from(_: Closed) -> Self {
        Self::Broken
    }
}
