//! Messages between processes over TCP or TLS: length-prefixed frames, written together per wake-up.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::RwLock;
use std::time::Duration;

use bytes::Bytes;
use cell_admin::tls::Stream;
use cell_raft::runtime::spawn;
use cell_raft::seams::{Connection, Entropy, PEER_FRAME_LEN_MAX, PEER_FRAMES_QUEUED_MAX, Wire};
use cell_types::ReplicaName;
use futures_util::future::{BoxFuture, join_all};
use futures_util::{FutureExt, SinkExt, StreamExt};
use rustix::net::sockopt;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_util::codec::{FramedRead, FramedWrite, LengthDelimitedCodec};

use super::entropy::SystemEntropy;
use super::peer_address::PeerAddress;
use super::peer_security::{PeerSecurity, TrustSnapshot};
use super::resolver::Resolver;

/// A peer that does not answer a SYN within this time is treated as down. An election takes as long.
const DIAL_TIMEOUT: Duration = Duration::from_millis(500);

/// A machine that has failed sends no notice. A connection to it breaks after this time, and the next dial finds the
/// peer's current address, which changes on Kubernetes.
const USER_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval of TCP keepalive probes on an idle connection.
const PROBE_EVERY: Duration = Duration::from_secs(2);

/// Frames taken from the queue for one flush.
const FRAMES_PER_FLUSH_MAX: usize = 64;

/// Frames are batched up to this size for one write, and so share TLS records. It is the size of rustls's send buffer.
const WRITE_LEN: usize = 64 << 10;

/// The time limit for connecting and the TLS handshake together. The greeting that follows has the same limit.
const OPEN_TIMEOUT: Duration = Duration::from_secs(2);

/// Connections whose trust is revoked close at random moments within this time, so that they do not all reopen at once.
const CLOSE_WITHIN: Duration = Duration::from_secs(3);

/// TCP between the processes of a cluster.
#[derive(Debug)]
pub struct TcpWire {
    listener: Option<TcpListener>,
    /// The addresses of this cell's replicas and of the seeds come from the flags, and all others from gossip.
    addresses: RwLock<BTreeMap<ReplicaName, String>>,
    own: BTreeSet<ReplicaName>,
    resolver: Resolver,
    security: PeerSecurity,
}

impl TcpWire {
    pub fn new(listener: TcpListener, peers: &[PeerAddress], seeds: &[PeerAddress], security: PeerSecurity) -> Self {
        Self::with(Some(listener), peers, seeds, security)
    }

    /// For a gateway without storage, which has no peer port.
    pub fn dialling_only(seeds: &[PeerAddress], security: PeerSecurity) -> Self {
        Self::with(None, &[], seeds, security)
    }

    fn with(
        listener: Option<TcpListener>,
        peers: &[PeerAddress],
        seeds: &[PeerAddress],
        security: PeerSecurity,
    ) -> Self {
        let known = peers.iter().chain(seeds).map(|peer| (peer.replica.clone(), peer.address.clone())).collect();
        let own = peers.iter().map(|peer| peer.replica.clone()).collect();
        Self { listener, addresses: RwLock::new(known), own, resolver: Resolver::default(), security }
    }

    fn address_of(&self, of: &ReplicaName) -> Option<String> {
        self.addresses.read().expect("no panic happens under this lock").get(of).cloned()
    }
}

impl Wire for TcpWire {
    fn dial(&self, to: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>> {
        let address = self.address_of(to).ok_or_else(|| {
            io::Error::new(io::ErrorKind::NotFound, format!("no address is known for the replica {to}"))
        });
        Box::pin(async move {
            let addresses = self.resolver.resolve(address?).await?;
            let trust = self.security.trust_snapshot();
            let stream = timeout(OPEN_TIMEOUT, trust.tls.dial(|| connect(&addresses))).await??;
            let (connection, pumps) = Pumps::new();
            spawn(pumps.run(stream, trust));
            Ok(connection)
        })
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async move {
            let (socket, from) = self.listener.as_ref().ok_or(io::ErrorKind::Unsupported)?.accept().await?;
            configure(&socket)?;
            let (security, (connection, pumps)) = (self.security.clone(), Pumps::new());
            // The TLS handshake counts as part of the greeting, whose limits on time and number end it by dropping the
            // connection.
            spawn(async move {
                let accepted = tokio::select! {
                    accepted = Box::pin(security.accept("peer", socket, from)) => accepted,
                    () = pumps.read_out.closed() => None,
                };
                if let Some((stream, trust)) = accepted {
                    pumps.run(stream, trust).await;
                }
            });
            Ok(connection)
        })
    }

    fn address(&self, of: &ReplicaName) -> Option<String> {
        self.address_of(of)
    }

    fn learn(&self, of: &ReplicaName, address: &str) {
        // The addresses of this cell's replicas are fixed by the flags.
        if !self.own.contains(of) && self.address_of(of).as_deref() != Some(address) {
            let mut addresses = self.addresses.write().expect("no panic happens under this lock");
            addresses.insert(of.clone(), address.to_owned());
        }
    }
}

/// The socket-facing ends of a connection's channels.
struct Pumps {
    to_write: mpsc::Receiver<Bytes>,
    read_out: mpsc::Sender<Bytes>,
}

impl Pumps {
    fn new() -> (Connection, Self) {
        let (outgoing, to_write) = mpsc::channel(PEER_FRAMES_QUEUED_MAX);
        let (read_out, incoming) = mpsc::channel(PEER_FRAMES_QUEUED_MAX);
        (Connection { outgoing, incoming }, Self { to_write, read_out })
    }

    /// Supervises one task per direction, so that waiting for a revocation costs nothing per frame.
    async fn run(self, stream: Stream, trust: TrustSnapshot) {
        let revoked = trust.revoked(&stream).then(|()| sleep(CLOSE_WITHIN.mul_f64(random_fraction())));
        let mut tasks = match stream {
            Stream::Plain(socket) => self.start(socket.into_split()),
            Stream::Tls(stream) => self.start(tokio::io::split(stream)),
        };
        tokio::select! {
            // A panic of either task has been reported by the panic hook.
            _ = join_all(&mut tasks) => {}
            () = revoked => tasks.iter().for_each(JoinHandle::abort),
        }
    }

    fn start<R, W>(self, (read, write): (R, W)) -> [JoinHandle<()>; 2]
    where
        R: AsyncRead + Send + Unpin + 'static,
        W: AsyncWrite + Send + Unpin + 'static,
    {
        let Self { to_write, read_out } = self;
        let codec = LengthDelimitedCodec::builder().max_frame_length(PEER_FRAME_LEN_MAX).new_codec();
        let mut sink = FramedWrite::new(write, codec.clone());
        sink.set_backpressure_boundary(WRITE_LEN);
        let writing = spawn(async move {
            write_frames(&mut sink, to_write).await;
            // Dropping one half of a TLS stream would not close it.
            if let Err(error) = sink.get_mut().shutdown().await {
                tracing::debug!(%error, "failed to shut down a peer connection");
            }
        });
        [writing, spawn(read_frames(FramedRead::new(read, codec), read_out))]
    }
}

fn random_fraction() -> f64 {
    (SystemEntropy.u64() % 1_000) as f64 / 1_000.0
}

async fn connect(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let dialled = timeout(DIAL_TIMEOUT, TcpStream::connect(addresses)).await;
    let socket = dialled.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??;
    configure(&socket)?;
    Ok(socket)
}

fn configure(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let millis = u32::try_from(USER_TIMEOUT.as_millis()).expect("some seconds");
    super::listen::set_user_timeout(stream, millis)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, PROBE_EVERY)?;
    sockopt::set_tcp_keepintvl(stream, PROBE_EVERY)?;
    Ok(())
}

async fn write_frames(
    sink: &mut FramedWrite<impl AsyncWrite + Unpin, LengthDelimitedCodec>,
    mut frames: mpsc::Receiver<Bytes>,
) {
    let mut batch = Vec::new();
    while frames.recv_many(&mut batch, FRAMES_PER_FLUSH_MAX).await > 0 {
        for frame in batch.drain(..) {
            if frame.len() > PEER_FRAME_LEN_MAX {
                tracing::error!(
                    len = frame.len(),
                    "frame too large to send to a peer; this is a bug, please report it"
                );
                return;
            }
            if let Err(error) = sink.feed(frame).await {
                tracing::debug!(%error, "failed to write to a peer connection");
                return;
            }
        }
        if let Err(error) = SinkExt::<Bytes>::flush(sink).await {
            tracing::debug!(%error, "failed to flush a peer connection");
            return;
        }
    }
}

async fn read_frames(
    mut stream: FramedRead<impl AsyncRead + Unpin, LengthDelimitedCodec>,
    frames: mpsc::Sender<Bytes>,
) {
    loop {
        let frame = tokio::select! {
            frame = stream.next() => frame,
            () = frames.closed() => return,
        };
        match frame {
            Some(Ok(frame)) => {
                if frames.send(frame.freeze()).await.is_err() {
                    return;
                }
            }
            Some(Err(error)) => {
                tracing::debug!(%error, "failed to read from a peer connection");
                return;
            }
            None => return,
        }
    }
}
