//! The seams between a cell and its machine: network, storage, clock and randomness. The runtime seam is in
//! `runtime.rs`.
//!
//! Production and simulation differ only in the implementations of these traits. Nothing else in a cell's process
//! touches a socket, a file, a clock or a random source.

use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use cell_types::{ReplicaName, Space, Timestamp};
use futures_util::future::BoxFuture;
use tokio::sync::mpsc;

/// Largest frame of a connection between processes, in bytes: a batch of log entries or a snapshot chunk.
pub const PEER_FRAME_LEN_MAX: usize = 8 << 20;

/// The most frames that are queued in one direction of a connection before the sender blocks.
pub const PEER_FRAMES_QUEUED_MAX: usize = 256;

/// The unit in which the log is transferred to and from its disk.
pub const LOG_BLOCK_LEN: usize = 4 << 10;

/// A replica's only access to its machine.
#[derive(Clone)]
pub struct Seams {
    pub volume: Arc<dyn Volume>,
    pub peers: Arc<dyn Peers>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
}

/// A bidirectional stream of frames, which are delivered in order until it breaks. Dropping either half closes it. A
/// closed channel means that the connection broke, and it is unknown what the other side received.
#[derive(Debug)]
pub struct Connection {
    pub outgoing: mpsc::Sender<Bytes>,
    pub incoming: mpsc::Receiver<Bytes>,
}

/// The network between processes.
pub trait Wire: Send + Sync + 'static {
    /// Dials the process in a slot. No handshake has been made.
    fn dial(&self, to: &ReplicaName) -> BoxFuture<'_, io::Result<Connection>>;

    /// The next connection that another process dialled.
    fn accept(&self) -> BoxFuture<'_, io::Result<Connection>>;

    /// The address of a process, to be shared with peers. `None` where names are enough.
    fn address(&self, _of: &ReplicaName) -> Option<String> {
        None
    }

    /// Records the address of a process, as reported by a peer.
    fn learn(&self, _of: &ReplicaName, _address: &str) {}
}

/// A file of a [`Volume`]. Its changes are durable only after [`Self::sync_data`].
#[expect(clippy::len_without_is_empty, reason = "callers need the length of a file, not whether it is empty")]
pub trait OpenFile: std::fmt::Debug + Send + Sync + 'static {
    fn len(&self) -> io::Result<u64>;

    /// Fills all of `out`.
    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()>;

    fn set_len(&self, len: u64) -> io::Result<()>;

    fn sync_data(&self) -> io::Result<()>;

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()>;

    /// Called once when a database on this file is closed.
    fn close(&self) -> io::Result<()> {
        Ok(())
    }
}

/// A replica's volume: a flat set of named files.
pub trait Volume: Send + Sync + 'static {
    /// Opens a file, created empty if it is missing.
    fn open(&self, name: &str) -> io::Result<Box<dyn OpenFile>>;

    /// The same for the file of log entries, which is synced after every write and rarely read. Its writes should end at multiples of
    /// [`LOG_BLOCK_LEN`].
    fn open_log(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        self.open(name)
    }

    fn exists(&self, name: &str) -> io::Result<bool>;

    /// Names of all files.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Renames atomically and durably (the folder is fsynced).
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    fn remove(&self, name: &str) -> io::Result<()>;

    /// How full the volume is, if that is known.
    fn space(&self) -> Option<Space> {
        None
    }

    /// What a file occupies on disk, if it exists and that is known. A sparse file is longer.
    fn allocated_bytes(&self, _name: &str) -> Option<u64> {
        None
    }

    /// What distinguishes these files from copies of them, where that is known.
    fn file_identity(&self, _names: &[&str]) -> io::Result<Option<FileIdentity>> {
        Ok(None)
    }
}

/// Two opaque strings, which are only compared with earlier values.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FileIdentity {
    /// Changes when a file is replaced by another.
    pub created: String,
    /// Also changes when a copy is written over the volume's files, and when their owner, mode or security label changes.
    pub touched: String,
}

/// The machine's wall clock, which may jump.
pub trait Clock: Send + Sync + 'static {
    fn now(&self) -> Timestamp;
}

/// The machine's random source, which is suitable for keys.
pub trait Entropy: Send + Sync + 'static {
    fn fill(&self, bytes: &mut [u8]);

    fn u64(&self) -> u64 {
        let mut bytes = [0; 8];
        self.fill(&mut bytes);
        u64::from_le_bytes(bytes)
    }

    fn u128(&self) -> u128 {
        let mut bytes = [0; 16];
        self.fill(&mut bytes);
        u128::from_le_bytes(bytes)
    }
}

/// What a connection between two replicas of one cell is for. Heartbeats have their own, so that a large append or a
/// snapshot never delays them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum Channel {
    Heartbeat,
    Log,
    Bulk,
}

/// Authenticated connections to the other replicas of this cell, by slot. Both ends have proved that they belong to
/// the same cluster and cell incarnation.
pub trait Peers: Send + Sync + 'static {
    fn connect(&self, to: &ReplicaName, channel: Channel) -> BoxFuture<'_, io::Result<Connection>>;
}

impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Heartbeat => "heartbeat",
            Self::Log => "log",
            Self::Bulk => "bulk",
        })
    }
}
