//! Costs that the benchmarks measured. `docs/reference/performance.md` has the commands and the machine.

/// Mailbox entries per second on one core of a leader in a large cluster. On a quiet host, `load sparse` cost the leaders 550 µs per message.
pub const SPARSE_MESSAGES_PER_S: u32 = 3_600;

/// The same in a few busy conversations, at 46 µs per message. A running cell starts from this, until it has measured its own load.
pub const MESSAGES_PER_S: u32 = 40_000;

/// A direct message is an entry in the sender's mailbox and one in the recipient's.
pub const ENTRIES_PER_MESSAGE: f64 = 2.0;

/// The most sessions that one cell has held in a test. They all resubscribe after a failover.
pub const SESSIONS_PER_CELL: u32 = 150_000;

/// The default of `spec.limits.connectionsMax`.
pub const CONNECTIONS_PER_GATEWAY: u32 = 50_000;

/// Memory of a session at the leader of its home cell: an idle one adds about 1.2 KiB to the rows that a follower also holds.
pub const SESSION_BYTES: u64 = 2 << 10;

/// Memory of a connection in the process that terminates it: the 2 KiB of an idle one without TLS, and a margin for activity.
pub const CONNECTION_BYTES: u64 = 3 << 10;

/// The share of a process's memory limit that caches and buffers leave for sessions and connections.
pub const SESSION_MEMORY_SHARE: f64 = 0.4;

/// The largest supported cell, in bytes of data. A replacement replica has to copy all of it.
pub const CELL_BYTES: u64 = 500_000_000_000;

/// The share of a body that is left after compression, for prose. Random or encrypted bodies keep nearly all their bytes.
pub const BODY_SHARE: f64 = 0.53;

/// What a message takes in its conversation, in addition to its body.
pub const HISTORY_BYTES: f64 = 30.0;

/// The additional bytes of a message within the deduplication window: its `mid`, its hash and its entry in a bucket.
pub const DEDUPE_BYTES: f64 = 40.0;

/// What a message takes in one mailbox, in addition to its body, with its share of the receipts.
pub const MAILBOX_BYTES: f64 = 45.0;

/// The share of a body that is left in a segment, with the postings of a long conversation.
pub const COLD_BODY_SHARE: f64 = 0.47;

/// What a message takes in a segment, in addition to its body. `load cold` measures the sum of both for 100 bytes.
pub const COLD_BYTES: f64 = 5.0;

/// What a sealed message leaves in the state: its share of the events, of an extent's row and of the last block.
pub const SEALED_HOT_BYTES: f64 = 3.6;

/// Bytes of pieces for each byte of a segment, at 6+3.
pub const PIECES_OVERHEAD: f64 = 1.5;

/// Bytes of the state file for each byte of data. A replica compacts when a fifth of them is free.
pub const FILE_OVERHEAD: f64 = 1.3;
