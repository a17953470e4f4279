//! A gateway's side: requests grants from one replica until that fails, and then from another.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cell_core::cell::SigningKey;
use cell_raft::seams::{Clock, Connection, Entropy};
use cell_types::{Level, ReplicaName, Timestamp};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::frames::{Denial, Grant, Response};
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::{Mesh, Purpose};
use crate::common::cell_view::CellView;
use crate::common::log_limit::LogLimiter;

/// The interval between requests. A fence or a new feature level reaches the gateway with this delay.
const PERIOD: Duration = Duration::from_secs(1);

/// Also bounds how far the time in a grant can be behind when it arrives.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause before another replica is tried.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Failures are logged only after this long without a grant: restarts of replicas and elections are normal.
const QUIET_FOR: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{0}")]
    Connect(io::Error),
    #[error("it closed the connection")]
    Closed,
    #[error("a restore has fenced it")]
    Fenced,
    #[error("it did not answer within {RESPONSE_TIMEOUT:?}")]
    TimedOut,
    #[error("its answer is malformed: {0}")]
    Malformed(crate::cluster::peers::DecodeError),
    #[error(transparent)]
    Denied(Denial),
    #[error("its cell is at feature level {0}, and this gateway supports only {newest}; upgrade it", newest = Level::NEWEST)]
    TooNew(Level),
}

/// The latest grant of this gateway.
pub(crate) struct Grants {
    contact: watch::Sender<Contact>,
    key_changes: watch::Sender<u64>,
    clock: Arc<dyn Clock>,
}

/// The outcome of the last requests.
#[derive(Default)]
pub(crate) struct Contact {
    /// The latest grant, with the time of its arrival.
    latest: Option<(Instant, Grant)>,
    /// The error of the last request, if it failed.
    failure: Option<String>,
}

impl Contact {
    /// Why a gateway that has had grants is getting none.
    pub(crate) fn why_lost(&self) -> Option<String> {
        self.failure.clone().filter(|_| self.latest.is_some())
    }
}

impl Grants {
    /// `clock` provides the time until the first grant arrives.
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { contact: watch::Sender::default(), key_changes: watch::Sender::default(), clock })
    }

    pub(crate) fn contact(&self) -> watch::Receiver<Contact> {
        self.contact.subscribe()
    }

    /// Increments whenever a grant's keys differ from those of the previous grant.
    pub(crate) fn key_changes(&self) -> watch::Receiver<u64> {
        self.key_changes.subscribe()
    }

    /// Why no grant has arrived within this time, or `None` if one has.
    pub(crate) fn why_none_within(&self, age_max: Duration) -> Option<String> {
        let Contact { latest, failure } = &*self.contact.borrow();
        let is_recent = latest.as_ref().is_some_and(|(at, _)| at.elapsed() < age_max);
        let cause = || failure.as_deref().unwrap_or("waiting for an answer");
        (!is_recent).then(|| format!("no cell accepts this gateway: {}", cause()))
    }

    /// Runs until the process exits. `seeds` must not be empty.
    pub(crate) async fn follow(
        self: Arc<Self>,
        mesh: Arc<Mesh>,
        descriptors: Arc<DescriptorSet>,
        seeds: Vec<ReplicaName>,
        entropy: Arc<dyn Entropy>,
    ) {
        let (started, failures) = (Instant::now(), LogLimiter::default());
        while let Some(replica) = choose(&descriptors, &seeds, &*entropy) {
            let Err(error) = self.poll_replica(&mesh, &replica).await;
            self.contact.send_modify(|contact| contact.failure = Some(format!("replica {replica}: {error}")));
            if let Some(why) = self.why_none_within(QUIET_FOR).filter(|_| started.elapsed() >= QUIET_FOR)
                && let Some(left_out) = failures.admit()
            {
                tracing::warn!(left_out, "{why}");
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn poll_replica(&self, mesh: &Mesh, replica: &ReplicaName) -> Result<Infallible, Error> {
        let (mut connection, peer) = mesh.dial_peer(replica, None, Purpose::Grant).await.map_err(Error::Connect)?;
        loop {
            let grant = timeout(RESPONSE_TIMEOUT, request(&mut connection)).await.map_err(|_| Error::TimedOut)??;
            if mesh.fencing().is_fenced(&peer) {
                return Err(Error::Fenced);
            }
            grant.fences.iter().for_each(|(cell, era)| mesh.fencing().fence(cell, *era));
            self.store(grant);
            sleep(PERIOD).await;
        }
    }

    fn store(&self, grant: Grant) {
        let has_new_keys = self.signing_keys().as_ref() != Some(&grant.keys);
        self.contact.send_replace(Contact { latest: Some((Instant::now(), grant)), failure: None });
        if has_new_keys {
            self.key_changes.send_modify(|changes| *changes += 1);
        }
    }

    fn read<T>(&self, read: impl FnOnce(Instant, &Grant) -> T) -> Option<T> {
        self.contact.borrow().latest.as_ref().map(|(at, grant)| read(*at, grant))
    }
}

impl CellView for Grants {
    fn time(&self) -> Timestamp {
        self.read(|at, grant| grant.time.plus(at.elapsed())).unwrap_or_else(|| self.clock.now())
    }

    fn level(&self) -> Level {
        self.read(|_, grant| grant.level).unwrap_or(Level::OLDEST)
    }

    fn signing_keys(&self) -> Option<Vec<SigningKey>> {
        self.read(|_, grant| grant.keys.clone())
    }

    fn is_joining(&self) -> bool {
        self.contact.borrow().latest.is_none()
    }
}

/// Any replica of any cell, so that gateways spread over the cluster. Seeds count until their cells are known.
fn choose(descriptors: &DescriptorSet, seeds: &[ReplicaName], entropy: &dyn Entropy) -> Option<ReplicaName> {
    let random = || usize::try_from(entropy.u64()).unwrap_or_default();
    let attempt = random();
    let known = descriptors.cells().into_iter().filter_map(|cell| Some(descriptors.replica(&cell, attempt)?.0));
    let unknown = seeds.iter().filter(|seed| !seed.cell().is_some_and(|cell| descriptors.knows(&cell)));
    let candidates: Vec<_> = known.chain(unknown.cloned()).collect();
    let candidates = if candidates.is_empty() { seeds } else { &candidates };
    candidates.get(random().checked_rem(candidates.len())?).cloned()
}

async fn request(connection: &mut Connection) -> Result<Grant, Error> {
    connection.outgoing.send(Bytes::new()).await.map_err(|_| Error::Closed)?;
    let frame = connection.incoming.recv().await.ok_or(Error::Closed)?;
    let grant = postcard::from_bytes::<Response>(&frame).map_err(Error::Malformed)?.map_err(Error::Denied)?;
    if grant.level > Level::NEWEST { Err(Error::TooNew(grant.level)) } else { Ok(grant) }
}
