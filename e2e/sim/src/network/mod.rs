//! The network between processes: ordered streams that can be slow, cut, silent or broken, like TCP connections.
//!
//! A lost packet appears as a delay, because TCP retransmits it. A duplicate is a frame that arrives after its sender
//! has dropped the connection and sent the same data on a new one.

mod carry;
mod host;
mod link;
mod socket;
mod talk;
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
use carry::{Carrier, Line};
pub use host::{Host, Port, Slot, cell_name};
pub use link::{Direction, Links, Weather};
pub use socket::{Socket, socket};
use talk::Talk;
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
    talk: Talk,
}

struct Inner {
    links: Links,
    random: SmallRng,
    listeners: BTreeMap<(Host, Port), Listener>,
    lines: Vec<Weak<Line>>,
    /// The traffic since the last measurement began.
    traffic: Traffic,
    /// The replicas behind the load balancer, which take the clients that dial any other replica.
    balanced: Vec<Slot>,
}

impl Network {
    pub fn new(seed: Seed, weather: Weather) -> Self {
        let inner = Inner {
            links: Links::new(weather),
            random: seed.numbers(),
            listeners: BTreeMap::new(),
            lines: Vec::new(),
            traffic: Traffic::default(),
            balanced: Vec::new(),
        };
        Self(Arc::new(Shared { inner: Mutex::new(inner), changed: Notify::new(), talk: Talk::default() }))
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
        let is_here = matches!(to, Host::Gateway(_)) || balanced.iter().any(|slot| Host::Replica(*slot) == to);
        let other = if port == Port::Clients && !is_here { balanced.choose(random) } else { None };
        other.map_or(to, |slot| Host::Replica(*slot))
    }

    /// Dials a host. The dial is refused if nothing listens, and times out if the link is cut.
    pub async fn dial(&self, from: Host, to: Host, port: Port) -> io::Result<Connection> {
        let to = self.balanced(to, port);
        let dialled = timeout(DIAL_TIMEOUT, async {
            self.passes(from, to).await;
            let listener = self.inner().listeners.get(&(to, port)).cloned();
            self.passes(to, from).await;
            listener.ok_or_else(|| io::Error::from(io::ErrorKind::ConnectionRefused))
        });
        let listener = dialled.await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
        let (here, there) = self.connect(from, to, port);
        listener(from, there);
        Ok(here)
    }

    /// Waits as long as one packet takes.
    async fn passes(&self, from: Host, to: Host) {
        let delay = self.delay(from, to);
        sleep(delay).await;
        self.is_open(from, to).await;
    }

    fn connect(&self, from: Host, to: Host, port: Port) -> (Connection, Connection) {
        let queued = if port == Port::Peers { PEER_FRAMES_QUEUED_MAX } else { CHUNKS_QUEUED_MAX };
        let line = Arc::new(Line::new(from, to, port));
        {
            let mut inner = self.inner();
            // Prunes only when the list is full, because a run with many cells has a hundred thousand connections.
            if inner.lines.len() == inner.lines.capacity() {
                inner.lines.retain(|line| line.strong_count() > 0);
                let open = inner.lines.len();
                inner.lines.reserve(open);
            }
            inner.lines.push(Arc::downgrade(&line));
        }
        let ((here, to_there), (at_there, there_in)) = (mpsc::channel(queued), mpsc::channel(queued));
        let ((there, to_here), (at_here, here_in)) = (mpsc::channel(queued), mpsc::channel(queued));
        let carrier = |from, to| Carrier { network: self.clone(), line: line.clone(), from, to };
        tokio::spawn(carrier(from, to).carry(to_there, at_there));
        tokio::spawn(carrier(to, from).carry(to_here, at_here));
        (Connection { outgoing: here, incoming: here_in }, Connection { outgoing: there, incoming: there_in })
    }

    /// Counts the traffic between processes while `work` runs. Measurements must not overlap.
    pub async fn measure<T>(&self, work: impl Future<Output = T>) -> (Window, T) {
        let began = Instant::now();
        self.inner().traffic = Traffic::default();
        let output = work.await;
        let mut connections = BTreeMap::new();
        for purpose in self.lines().iter().filter_map(|line| line.purpose.get()) {
            *connections.entry(*purpose).or_default() += 1;
        }
        (Window { length: began.elapsed(), traffic: self.inner().traffic.clone(), connections }, output)
    }

    /// Returns when the traffic exceeds anything that processes could need, which indicates a message storm.
    pub async fn argues(&self) {
        self.0.talk.argues.notified().await;
    }

    /// Changes the links, and wakes the frames that are waiting for them.
    pub fn change(&self, change: impl FnOnce(&mut Links)) {
        change(&mut self.inner().links);
        self.0.changed.notify_waiters();
    }

    /// Breaks every connection of a host. With `ghosts`, in-flight frames still arrive, after those of the next
    /// connection.
    pub fn break_lines(&self, host: Host, ghosts: bool) -> usize {
        self.end_lines(host, |line| line.breaks(ghosts))
    }

    /// Simulates a host's power loss: for a while, its peers receive nothing, not even a close.
    pub fn silence(&self, host: Host) {
        self.end_lines(host, Line::falls_silent);
    }

    /// Repairs every link, and makes peers notice the connections that a power loss has silenced.
    pub fn heal(&self) {
        self.change(Links::mend_all);
        self.lines().iter().for_each(|line| line.ends_silence());
    }

    /// Whether no broken or silent connection remains.
    pub fn is_clear(&self) -> bool {
        self.lines().iter().all(|line| line.carries())
    }

    fn end_lines(&self, host: Host, end: impl Fn(&Line)) -> usize {
        let lines = self.lines();
        let touched: Vec<_> = lines.iter().filter(|line| line.touches(host)).collect();
        touched.iter().for_each(|line| end(line));
        touched.len()
    }

    fn lines(&self) -> Vec<Arc<Line>> {
        self.inner().lines.iter().filter_map(Weak::upgrade).collect()
    }

    fn delay(&self, from: Host, to: Host) -> Duration {
        let Inner { links, random, .. } = &mut *self.inner();
        links.delay(random, from, to)
    }

    /// Waits until a link is open. Returns whether it had to wait.
    async fn is_open(&self, from: Host, to: Host) -> bool {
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
