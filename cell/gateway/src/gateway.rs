//! The gateway of a process. It accepts connections, and forwards the messages of homes to their sessions.

use std::fmt;
use std::future::Future;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use cell_protocol::CloseCode;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, KeyRange, Level, PlacementKey, Timestamp, UserId};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Notify;

use crate::counters::{Counters, CountersSnapshot, Refusal, count, decrement, read};
use crate::home::{FromHome, Homes, SessionId, ToHome};
use crate::inbox::{Inbox, Signal};
use crate::options::Options;
use crate::pacer::Pacer;
use crate::rates::Rates;
use crate::session::limits::WATCHED_PER_S;
use crate::session::{AdmittedDevices, Environment, Now};
use crate::sessions::Sessions;
use crate::token::Verifier;
use crate::transport::proxy_protocol::{self, Rewound};
use crate::transport::{Connection, IdleConnections, Peer};
use crate::wake_queue::WakeQueue;
use crate::wheel::Wheel;

/// The sessions of a withdrawn key are closed at about 1,000 per second, over a period within these bounds.
const WITHDRAWAL_MIN: Duration = Duration::from_secs(5);
const WITHDRAWAL_MAX: Duration = Duration::from_secs(60);

/// A gateway task, for [`Seams::spawn`].
pub type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// The gateway's dependencies on its machine, which the simulator replaces.
#[derive(Clone)]
pub struct Seams {
    /// The wall clock, which may jump. Durations come from tokio's clock.
    pub clock: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    /// Random numbers, suitable for IDs that must be unguessable.
    pub entropy: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// Starts a task.
    pub spawn: Arc<dyn Fn(Task) + Send + Sync>,
    /// Starts a task that all connections depend on. If it panics, the gateway is unusable.
    pub spawn_vital: Arc<dyn Fn(Task) + Send + Sync>,
    /// Whether this replica is joining a cell that exists. It may then be without keys for hours, while others serve.
    pub is_joining: Arc<dyn Fn() -> bool + Send + Sync>,
    /// The feature level of this process's cell. Once that is raised, every process of the cluster understands its frames.
    pub level: Arc<dyn Fn() -> Level + Send + Sync>,
}

/// Serves clients; one per process. Dropping it closes no connection ([`Self::shutdown`] does).
pub struct Gateway {
    shared: Arc<Shared>,
    spawn: Arc<dyn Fn(Task) + Send + Sync>,
}

/// What the gateway and its connections share.
pub(crate) struct Shared {
    pub(crate) environment: Environment,
    pub(crate) homes: Arc<dyn Homes>,
    pub(crate) wheel: Arc<Wheel>,
    clock: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    pub(crate) is_joining: Arc<dyn Fn() -> bool + Send + Sync>,
    options: Options,
    is_draining: AtomicBool,
    sessions: Mutex<Sessions>,
    wake_queue: WakeQueue,
    /// Paces connections without a valid token.
    pub(crate) anonymous_pacer: Arc<Pacer>,
    /// Paces sessions that have sent a large burst. It is separate, so that an unauthenticated flood does not delay
    /// them.
    pub(crate) bulk_pacer: Arc<Pacer>,
    last_session: AtomicU64,
    unread_bytes: AtomicUsize,
    address_rates: Option<Rates<IpAddr>>,
    became_empty: Notify,
    pub(crate) idle: Arc<IdleConnections>,
    readiness: OnceLock<Readiness>,
}

type Readiness = Box<dyn Fn() -> Result<(), String> + Send + Sync>;

impl Gateway {
    pub fn new(options: Options, seams: Seams, verifier: Verifier, homes: Arc<dyn Homes>) -> Self {
        let Seams { clock, entropy, spawn, spawn_vital, is_joining, level } = seams;
        let wheel = Arc::new(Wheel::new());
        spawn_vital(Box::pin(Arc::clone(&wheel).run()));
        let (wake_queue, waking) = WakeQueue::new();
        spawn_vital(Box::pin(waking));
        let rooms = Arc::<crate::rooms::Rooms>::default();
        spawn_vital(Box::pin(Arc::clone(&rooms).report(Arc::downgrade(&homes))));
        let outage_source = Arc::clone(&homes);
        let shared = Shared {
            environment: Environment {
                verifier,
                entropy,
                outage: Arc::new(move |key| outage_source.outage(key)),
                level,
                counters: Counters::default(),
                admitted: AdmittedDevices::default(),
                vapid: options.vapid.clone(),
                vapids: options.vapids.clone(),
                rooms,
                has_files: options.transfers.is_some(),
                user_rates: options.user_rate.map(Rates::new),
                watch_rates: Rates::new(WATCHED_PER_S),
                tracer: options.tracer.clone(),
            },
            homes,
            wheel,
            clock,
            is_joining,
            address_rates: options.address_rate.map(Rates::new),
            options,
            is_draining: AtomicBool::new(false),
            sessions: Mutex::default(),
            wake_queue,
            anonymous_pacer: Pacer::new(),
            bulk_pacer: Pacer::new(),
            last_session: AtomicU64::new(0),
            unread_bytes: AtomicUsize::new(0),
            became_empty: Notify::new(),
            idle: Arc::default(),
            readiness: OnceLock::new(),
        };
        Self { shared: Arc::new(shared), spawn }
    }

    /// Serves one client's connection, from its HTTP upgrade to its end, in a task of its own.
    pub fn serve<S>(&self, stream: S, peer: SocketAddr)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        self.serve_with(stream, peer, |stream| stream);
    }

    /// Like [`Self::serve`], with a layer such as TLS that begins after the PROXY protocol header.
    pub fn serve_with<S, T>(&self, stream: S, peer: SocketAddr, layer: impl FnOnce(Rewound<S>) -> T + Send + 'static)
    where
        S: AsyncRead + Unpin + Send + 'static,
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let shared = Arc::clone(&self.shared);
        // This comes first, so that a client over its rate cannot evict another connection.
        let Some(admitted) = shared.admit_address(peer, Peer::Direct) else { return };
        if !shared.trim_idle() && shared.is_out_of_sockets() && !shared.idle.evict_oldest() {
            return shared.counters().refusal(Refusal::HandshakesMax);
        }
        if !(shared.options.proxy_protocol && admitted == Peer::Proxy(peer)) {
            let mut connection = Connection::new(layer(stream.into()), admitted, shared);
            return (self.spawn)(Box::pin(async move { connection.serve().await }));
        }
        count(&shared.counters().handshakes, 1);
        (self.spawn)(Box::pin(async move {
            let header = proxy_protocol::read(stream).await;
            decrement(&shared.counters().handshakes);
            let (stream, client) = match header {
                Ok(header) => header,
                Err(refusal) => {
                    tracing::debug!(%peer, ?refusal, "failed to read a PROXY protocol header");
                    return shared.counters().refusal(refusal);
                }
            };
            if let Some(peer) = shared.admit_address(client.unwrap_or(peer), Peer::Relayed) {
                Connection::new(layer(stream), peer, shared).serve().await;
            }
        }));
    }

    /// Makes `check` answer `/readyz`, in place of [`Self::is_ready`]. `Err` is the reason why the replica is not
    /// ready.
    ///
    /// # Panics
    ///
    /// Panics if it is called twice.
    pub fn set_readiness(&self, check: impl Fn() -> Result<(), String> + Send + Sync + 'static) {
        assert!(self.shared.readiness.set(Box::new(check)).is_ok(), "a gateway has one readiness check");
    }

    /// Forwards a home's message to its session. Does nothing if the session has ended.
    pub fn deliver(&self, message: FromHome) {
        if let FromHome::NotifyTyping { from, conversation, to, .. } = message {
            return self.notify_typing(from, conversation, to);
        }
        if let FromHome::Room { conversation, update } = message {
            let Some((event, viewers)) = self.shared.environment.rooms.receive(conversation, update) else { return };
            let event = Arc::new(event);
            let inboxes = viewers.into_iter().filter_map(|session| self.shared.inbox(session));
            return inboxes.for_each(|inbox| inbox.push(Signal::Room(conversation, Arc::clone(&event))));
        }
        let session = message.session();
        let is_misrouted = matches!(&message, FromHome::Response { result: Err(error), .. } if error.is_misrouted);
        if let Some(inbox) = self.shared.inbox(session) {
            inbox.push(Signal::Home(message));
        }
        if is_misrouted {
            self.shared.sessions().record_misrouted(session);
        }
    }

    /// Like [`FromHome::RetryLater`], from the cell that is home to the keys that match `is_affected`. A session whose
    /// home has moved elsewhere ignores it, because it gets a [`Self::reset_ranges`].
    pub fn drop_subscription(&self, session: SessionId, is_affected: impl Fn(PlacementKey) -> bool + Send + 'static) {
        if let Some(inbox) = self.shared.inbox(session) {
            self.shared.wake_queue.push(
                inbox,
                Signal::SubscriptionDropped(Box::new(is_affected)),
                self.shared.wheel.now_ms(),
            );
        }
    }

    /// Forwards a typing notification to the home of each recipient. It does not depend on the sender's session, which
    /// may be a finished HTTP request. It runs in its own task, because the calling home may hold a lock that it needs
    /// for the next message.
    fn notify_typing(&self, from: UserId, conversation: ConversationId, to: Vec<UserId>) {
        let shared = Arc::clone(&self.shared);
        (self.spawn)(Box::pin(async move {
            for user in to {
                let from = from.clone();
                shared.homes.send(user.placement(), ToHome::NotifyTyping { to: user, conversation, from });
            }
        }));
    }

    /// Resets these ranges after their homes have changed leader or their link has reconnected. Their sessions
    /// subscribe again, and unanswered commands are resent in order. Messages from an older leader or link may still be
    /// delivered afterwards.
    pub fn reset_ranges(&self, ranges: Vec<KeyRange>) {
        let users = self.shared.sessions().users_of(&ranges);
        if !ranges.is_empty() {
            self.notify_reset(users, Arc::new(move |key| ranges.iter().any(|range| range.contains(key))));
        }
    }

    /// As [`Self::reset_ranges`], but every session is asked whether it is `affected`.
    #[cfg(test)]
    pub(crate) fn reset(&self, affected: impl Fn(PlacementKey) -> bool + Send + Sync + 'static) {
        let all = self.shared.sessions().inboxes();
        self.notify_reset(all, Arc::new(affected));
    }

    fn notify_reset(&self, inboxes: Vec<Arc<Inbox>>, affected: Arc<dyn Fn(PlacementKey) -> bool + Send + Sync>) {
        let now_ms = self.shared.wheel.now_ms();
        for inbox in inboxes.into_iter().filter(|_| !is_planted(Planted::SessionsStayBehind)) {
            self.shared.wake_queue.push(inbox, Signal::Reset(Arc::clone(&affected)), now_ms);
        }
    }

    /// Immediately resends the commands that were rejected as misrouted, after a range has stayed with its owner.
    pub fn retry_misrouted(&self) {
        let misrouted = self.shared.sessions().take_misrouted();
        misrouted.into_iter().for_each(|inbox| inbox.push(Signal::RetryMisrouted));
    }

    /// Refuses new connections, and asks each client to reconnect elsewhere. Each is closed (4001) at a random moment
    /// within `within`.
    pub fn drain(&self, within: Duration) {
        self.shared.start_draining();
        self.shared.broadcast(|| Signal::Drain { within, why: "drain" });
    }

    /// Like [`Self::drain`] for the connected clients, but new connections are still accepted.
    pub fn redirect_clients(&self, within: Duration) {
        self.shared.broadcast(|| Signal::Drain { within, why: "move" });
    }

    /// Runs until the process exits. The sessions are closed at random moments, because each client then calls its
    /// identity provider.
    pub async fn close_sessions_of_withdrawn_keys(self: Arc<Self>) {
        loop {
            self.shared.environment.verifier.keys().key_withdrawn().await;
            let within = Duration::from_millis(self.sessions() as u64).clamp(WITHDRAWAL_MIN, WITHDRAWAL_MAX);
            self.shared.broadcast(|| Signal::KeyWithdrawn(within));
        }
    }

    /// Refuses new connections and closes every session (4001) now. [`Self::wait_until_empty`] waits for them to end.
    pub fn shutdown(&self) {
        self.shared.start_draining();
        self.shared.broadcast(|| Signal::Close(CloseCode::GoAway));
    }

    /// Waits until there is no connection left.
    pub async fn wait_until_empty(&self) {
        loop {
            let became_empty = self.shared.became_empty.notified();
            if self.sessions() == 0 {
                return;
            }
            became_empty.await;
        }
    }

    /// Sessions that are connected.
    pub fn sessions(&self) -> usize {
        self.shared.sessions().len()
    }

    /// Whether clients can be served: there is a key to sign resume tokens with, and no drain. A gateway at its
    /// connection limit is still ready, because an unready cell can neither move ranges out nor get a rolling update.
    pub fn is_ready(&self) -> bool {
        self.shared.is_ready()
    }

    pub fn counters(&self) -> CountersSnapshot {
        self.shared.counters().snapshot()
    }
}

/// The key for rate limiting an address. An IPv6 client controls a whole /64.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX)).into(),
        address => address,
    }
}

impl fmt::Debug for Gateway {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gateway").field("sessions", &self.sessions()).finish_non_exhaustive()
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.shared.wheel.stop();
    }
}

impl Shared {
    pub(crate) fn counters(&self) -> &Counters {
        &self.environment.counters
    }

    pub(crate) fn now(&self) -> Now {
        Now { monotonic_ms: self.wheel.now_ms(), wall: (self.clock)() }
    }

    pub(crate) fn options(&self) -> &Options {
        &self.options
    }

    pub(crate) fn idle_timeout_ms(&self) -> u64 {
        self.options.idle_timeout.as_millis() as u64
    }

    fn is_ready(&self) -> bool {
        matches!(self.admits(), Ok(()) | Err(Refusal::ConnectionsMax))
    }

    pub(crate) fn readiness(&self) -> Result<(), String> {
        match self.readiness.get() {
            Some(check) => check(),
            None if self.is_ready() => Ok(()),
            None => Err("this replica is not accepting connections".to_owned()),
        }
    }

    fn start_draining(&self) {
        self.is_draining.store(true, Ordering::Relaxed);
        while self.idle.evict_oldest() {}
    }

    /// Counts a client's new connection; `None` if it is over its rate. A trusted proxy's requests are counted instead.
    fn admit_address(&self, address: SocketAddr, client: fn(SocketAddr) -> Peer) -> Option<Peer> {
        if self.options.trusted_proxies.contains(address.ip()) {
            return Some(Peer::Proxy(address));
        }
        let charged = self.charge(address.ip()).inspect_err(|_| self.counters().refusal(Refusal::AddressRate));
        charged.is_ok().then(|| client(address))
    }

    /// Takes one token from a client's address rate. `Err` has the milliseconds to wait.
    pub(crate) fn charge(&self, client: IpAddr) -> Result<(), u64> {
        self.address_rates.as_ref().map_or(Ok(()), |rates| rates.take(network_of(client), self.wheel.now_ms()))
    }

    /// Undoes a [`Self::charge`], if there was one.
    pub(crate) fn refund(&self, charged: Option<IpAddr>) {
        if let (Some(rates), Some(client)) = (&self.address_rates, charged) {
            rates.refund(&network_of(client), 1);
        }
    }

    fn is_out_of_sockets(&self) -> bool {
        let (handshakes, connections) = (read(&self.counters().handshakes), read(&self.counters().connections));
        handshakes >= self.options.handshakes_max as u64 || handshakes + connections >= self.options.sockets_max as u64
    }

    /// Evicts the oldest idle connection if sessions and idle connections fill the connection limit. Returns whether it did.
    pub(crate) fn trim_idle(&self) -> bool {
        let open = read(&self.counters().connections) + self.idle.count() as u64;
        open >= self.options.connections_max as u64 && self.idle.evict_oldest()
    }

    /// Whether a handshake may become a session now.
    pub(crate) fn admits(&self) -> Result<(), Refusal> {
        if self.is_draining.load(Ordering::Relaxed) {
            Err(Refusal::Draining)
        } else if !self.environment.verifier.is_ready() {
            Err(Refusal::NotReady)
        } else if self.sessions().len() >= self.options.connections_max {
            Err(Refusal::ConnectionsMax)
        } else {
            Ok(())
        }
    }

    /// Updates the total of unread response bytes, after one connection's share changed from `before` to `now`. Returns
    /// false if the total exceeds the limit.
    pub(crate) fn track_unread(&self, before: usize, now: usize) -> bool {
        let change = now.wrapping_sub(before);
        self.unread_bytes.fetch_add(change, Ordering::Relaxed).wrapping_add(change) <= self.options.unread_bytes_max
    }

    /// Registers a new session, until [`Self::unregister`].
    pub(crate) fn register(&self, inbox: &Arc<Inbox>) -> SessionId {
        let id = SessionId(self.last_session.fetch_add(1, Ordering::Relaxed) + 1);
        self.sessions().insert(id, Arc::clone(inbox));
        // The session was admitted just before a drain, which may have notified the others already.
        if self.is_draining.load(Ordering::Relaxed) {
            inbox.push(Signal::Drain { within: Duration::ZERO, why: "drain" });
        }
        id
    }

    pub(crate) fn unregister(&self, id: SessionId) {
        let mut sessions = self.sessions();
        sessions.remove(id);
        if sessions.len() == 0 {
            self.became_empty.notify_waiters();
        }
    }

    /// Sends a session's message to the home of a key.
    pub(crate) fn send_home(&self, session: SessionId, key: PlacementKey, message: ToHome) {
        // These follow an `Open`, which has the same key.
        if !matches!(message, ToHome::Acknowledge { .. } | ToHome::Close { .. }) {
            self.sessions().record_use(session, key);
        }
        self.homes.send(key, message);
    }

    fn inbox(&self, session: SessionId) -> Option<Arc<Inbox>> {
        self.sessions().inbox(session)
    }

    fn broadcast(&self, signal: impl Fn() -> Signal) {
        let inboxes = self.sessions().inboxes();
        inboxes.into_iter().for_each(|inbox| inbox.push(signal()));
    }

    fn sessions(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
