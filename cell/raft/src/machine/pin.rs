//! Pins the snapshot that a follower is receiving, and the log after it, so that an interrupted transfer can resume.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use cell_core::SnapshotReader;
use tokio::time::Instant;

use super::Machine;
use super::trailing::Trailing;

/// How long an interrupted transfer can be resumed. A pod may need minutes to come back, and may already have received
/// 100 GB.
const PIN_MAX: Duration = Duration::from_secs(600);

/// After this time without a chunk a transfer counts as interrupted: longer than one chunk may take.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct Pin {
    reader: Arc<SnapshotReader>,
    /// When the last chunk was accepted.
    used: Instant,
    /// The bytes that each node has accepted and still has.
    bytes_by_node: BTreeMap<u64, u64>,
}

impl Pin {
    /// The index of the snapshot's last entry.
    fn index(&self) -> Option<u64> {
        self.reader.header().applied.map(|at| at.index)
    }

    fn bytes_sent(&self) -> u64 {
        self.bytes_by_node.values().sum()
    }
}

impl Machine {
    /// Records that a node has accepted a chunk of `bytes`. The first chunk resets the node's count, or a node that
    /// keeps losing its file would pin the log indefinitely.
    pub(crate) fn pin(&self, reader: &Arc<SnapshotReader>, node: u64, bytes: u64, is_first: bool) {
        let mut pin = self.pin_slot();
        let same = pin.take().filter(|pin| Arc::ptr_eq(&pin.reader, reader));
        let mut bytes_by_node = same.map(|pin| pin.bytes_by_node).unwrap_or_default();
        let accepted = bytes_by_node.entry(node).or_default();
        *accepted = if is_first { bytes } else { *accepted + bytes };
        *pin = Some(Pin { reader: reader.clone(), used: Instant::now(), bytes_by_node });
    }

    /// Releases the snapshot after this node has installed it. The node continues from the log.
    pub(crate) fn unpin(&self, reader: &Arc<SnapshotReader>, node: u64) {
        self.trailing().add(node, reader.header().applied.map_or(0, |at| at.index));
        self.pin_slot().take_if(|pin| Arc::ptr_eq(&pin.reader, reader));
    }

    /// Releases everything once this replica has stopped sending snapshots.
    pub(super) fn unpin_all(&self) {
        *self.pin_slot() = None;
        *self.trailing() = Trailing::default();
    }

    /// Abandons an interrupted transfer once a new snapshot would be less to send than the rest of this one plus the
    /// retained log. A cell with a long log refuses the rows of an incoming range, so a silent receiver would otherwise
    /// make every large move into the cell fail until `PIN_MAX` has passed.
    ///
    /// `purgeable` returns the last entry that is followed by the given number of log bytes.
    pub(super) fn unpin_if_outgrown(&self, purgeable: impl FnOnce(u64) -> Option<u64>) {
        let is_outgrown =
            |pin: &mut Pin| pin.used.elapsed() > STALL_TIMEOUT && purgeable(pin.bytes_sent()) > pin.index();
        if let Some(pin) = self.pin_slot().take_if(is_outgrown) {
            tracing::info!(
                bytes_sent = pin.bytes_sent(),
                "abandoning a stalled snapshot transfer and releasing the log; the follower will get a new snapshot"
            );
        }
    }

    /// As [`crate::Status::snapshot_bytes_sent`].
    pub(crate) fn snapshot_bytes_sent(&self) -> u64 {
        self.pin_slot().as_ref().map_or(0, Pin::bytes_sent)
    }

    /// The snapshot that is being sent, or whose transfer may be resumed.
    pub(super) fn pinned(&self) -> Option<Arc<SnapshotReader>> {
        self.resumable().as_ref().map(|pin| pin.reader.clone())
    }

    /// The log after this entry is kept for that snapshot.
    pub(super) fn pinned_index(&self) -> Option<u64> {
        self.resumable().as_ref()?.index()
    }

    pub(super) fn trailing(&self) -> MutexGuard<'_, Trailing> {
        self.shared.trailing.lock().expect("no panic under this lock")
    }

    fn resumable(&self) -> MutexGuard<'_, Option<Pin>> {
        let mut pin = self.pin_slot();
        pin.take_if(|pin| pin.used.elapsed() > PIN_MAX);
        pin
    }

    fn pin_slot(&self) -> MutexGuard<'_, Option<Pin>> {
        self.shared.pin.lock().expect("no panic under this lock")
    }
}
