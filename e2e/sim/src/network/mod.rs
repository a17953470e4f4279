//! The network between processes: ordered streams that can be slow, cut, silent or broken, like TCP connections.
//!
//! A lost packet appears as a delay, because TCP retransmits it. A duplicate is a frame that arrives after its sender
//! has dropped the connection and sent the same data on a new one.

mod host;
mod link;
mod pipe;
mod socket;
mod storm;
mod traffic;
mod wire;

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;

use cell_raft::seams::{Connection, PEER_FRAMES_QUEUED_MAX};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, timeout};

use crate::machine::Seed;
pub use host::{Host, Port, Slot, cell_name};
pub use link::{Direction, LinkQuality, Links};
use pipe::{Pipe, SharedConnection};
pub use socket::{Socket, socket};
use storm::StormDetector;
pub use traffic::{Count, Traffic, Window};
pub use wire::SimulatedWire;

/// The timeout for an unanswered SYN.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

/// The number of in-flight chunks of a client's stream. The buffer is small, so that a slow client soon causes
/// backpressure.
const CHUNKS_QUEUED_MAX: usize = 8;

/// Accepts a connection inside the listening process.
type Listener = Arc<dyn Fn(Host, Connection) + Send + Sync>;

/// The network that connects all hosts.
#[derive(Clone)]
pub struct Network(Arc<Shared>);

struct Shared {
    inner: Mutex<Inner>,
    /// Notified when a link or host changes.
    changed: Notify,
    storm_detector: StormDetector,
}

struct Inner {
    links: Links,
    random: SmallRng,
    listeners: BTreeMap<(Host, Port), Listener>,
    connections: Vec<Weak<SharedConnection>>,
    /// The traffic since the last measurement began.
    traffic: Traffic,
    /// The replicas behind the load balancer, which take the clients that dial any other replica.
    balanced: Vec<Slot>,
}

impl Network {
    pub fn new(seed: Seed, quality: LinkQuality) -> Self {
        let inner = Inner {
            links: Links::new(quality),
            random: seed.rng(),
            listeners: BTreeMap::new(),
            connections: Vec::new(),
            traffic: Traffic::default(),
            balanced: Vec::new(),
        };
        Self(Arc::new(Shared {
            inner: Mutex::new(inner),
            changed: Notify::new(),
            storm_detector: StormDetector::default(),
        }))
    }

    /// Starts accepting connections on a port.
    pub fn listen(&self, host: Host, port: Port, listener: impl Fn(Host, Connection) + Send + Sync + 'static) {
        self.inner().listeners.insert((host, port), Arc::new(listener));
    }

    /// Removes a host's listeners after its process has exited.
    pub fn close(&self, host: Host) {
        self.inner().listeners.retain(|(at, _), _| *at != host);
    }

    /// Sets the replicas behind the load balancer. A client that dials any other replica reaches one of these.
    pub fn balance(&self, among: Vec<Slot>) {
        self.inner().balanced = among;
    }

    fn balanced(&self, to: Host, port: Port) -> Host {
        let Inner { balanced, random, .. } = &mut *self.inner();
        let is_direct = matches!(to, Host::Gateway(_)) || balanced.iter().any(|slot| Host::Replica(*slot) == to);
        let other = if port == Port::Clients && !is_direct { balanced.choose(random) } else { None };
        other.map_or(to, |slot| Host::Replica(*slot))
    }

    /// Dials a host. The dial is refused if nothing listens, and times out if the link is cut.
    pub async fn dial(&self, from: Host, to: Host, port: Port) -> io::Result<Connection> {
        let to = self.balanced(to, port);
        let dialled = timeout(DIAL_TIMEOUT, async {
            self.transmit(from, to).await;
            let listener = self.inner().listeners.get(&(to, port)).cloned();
            self.transmit(to, from).await;
            listener.ok_or_else(|| io::Error::from(io::ErrorKind::ConnectionRefused))
        });
        let listener = dialled.await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
        let (here, there) = self.connect(from, to, port);
        listener(from, there);
        Ok(here)
    }

    /// Waits as long as one packet takes.
    async fn transmit(&self, from: Host, to: Host) {
        let delay = self.delay(from, to);
        sleep(delay).await;
        self.wait_until_open(from, to).await;
    }

    fn connect(&self, from: Host, to: Host, port: Port) -> (Connection, Connection) {
        let queued = if port == Port::Peers { PEER_FRAMES_QUEUED_MAX } else { CHUNKS_QUEUED_MAX };
        let connection = Arc::new(SharedConnection::new(from, to, port));
        {
            let mut inner = self.inner();
            // Prunes only when the list is full, because a run with many cells has a hundred thousand connections.
            if inner.connections.len() == inner.connections.capacity() {
                inner.connections.retain(|connection| connection.strong_count() > 0);
                let open = inner.connections.len();
                inner.connections.reserve(open);
            }
            inner.connections.push(Arc::downgrade(&connection));
        }
        let ((here, to_there), (at_there, there_in)) = (mpsc::channel(queued), mpsc::channel(queued));
        let ((there, to_here), (at_here, here_in)) = (mpsc::channel(queued), mpsc::channel(queued));
        let pipe = |from, to| Pipe { network: self.clone(), connection: connection.clone(), from, to };
        tokio::spawn(pipe(from, to).forward(to_there, at_there));
        tokio::spawn(pipe(to, from).forward(to_here, at_here));
        (Connection { outgoing: here, incoming: here_in }, Connection { outgoing: there, incoming: there_in })
    }

    /// Counts the traffic between processes while `work` runs. Measurements must not overlap.
    pub async fn measure<T>(&self, work: impl Future<Output = T>) -> (Window, T) {
        let began = Instant::now();
        self.inner().traffic = Traffic::default();
        let output = work.await;
        let mut counts = BTreeMap::new();
        for purpose in self.connections().iter().filter_map(|connection| connection.purpose.get()) {
            *counts.entry(*purpose).or_default() += 1;
        }
        (Window { length: began.elapsed(), traffic: self.inner().traffic.clone(), connections: counts }, output)
    }

    /// Returns when the traffic exceeds anything that processes could need, which indicates a message storm.
    pub async fn message_storm(&self) {
        self.0.storm_detector.detected.notified().await;
    }

    /// Changes the links, and wakes the frames that are waiting for them.
    pub fn change(&self, change: impl FnOnce(&mut Links)) {
        change(&mut self.inner().links);
        self.0.changed.notify_waiters();
    }

    /// Breaks every connection of a host. With `ghosts`, in-flight frames still arrive, after those of the next
    /// connection.
    pub fn break_connections(&self, host: Host, ghosts: bool) -> usize {
        self.for_connections_of(host, |connection| connection.break_off(ghosts))
    }

    /// Simulates a host's power loss: for a while, its peers receive nothing, not even a close.
    pub fn silence(&self, host: Host) {
        self.for_connections_of(host, SharedConnection::silence);
    }

    /// Repairs every link, and makes peers notice the connections that a power loss has silenced.
    pub fn heal(&self) {
        self.change(Links::repair_all);
        self.connections().iter().for_each(|connection| connection.end_silence());
    }

    /// Whether no broken or silent connection remains.
    pub fn is_clear(&self) -> bool {
        self.connections().iter().all(|connection| connection.is_open())
    }

    fn for_connections_of(&self, host: Host, end: impl Fn(&SharedConnection)) -> usize {
        let connections = self.connections();
        let touched: Vec<_> = connections.iter().filter(|connection| connection.touches(host)).collect();
        touched.iter().for_each(|connection| end(connection));
        touched.len()
    }

    fn connections(&self) -> Vec<Arc<SharedConnection>> {
        self.inner().connections.iter().filter_map(Weak::upgrade).collect()
    }

    fn delay(&self, from: Host, to: Host) -> Duration {
        let Inner { links, random, .. } = &mut *self.inner();
        links.delay(random, from, to)
    }

    /// Waits until a link is open. Returns whether it had to wait.
    async fn wait_until_open(&self, from: Host, to: Host) -> bool {
        let mut waited = false;
        loop {
            let changed = self.0.changed.notified();
            if self.inner().links.is_open(from, to) {
                return waited;
            }
            waited = true;
            changed.await;
        }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.inner.lock().expect("no panic happens under this lock")
    }
}
