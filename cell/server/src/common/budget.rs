//! Divides a replica's real memory and disk limits among everything that buffers.

use std::num::NonZeroU32;

const MIB: u64 = 1 << 20;

/// The assumed limit of a process without a memory limit. It is also the default limit of a pod.
const MEMORY_ASSUMED: u64 = 1_024 * MIB;

/// A smaller limit cannot be met.
const MEMORY_MIN: u64 = 256 * MIB;

/// Bounds the log that a replica replays after a crash, however much memory and disk it has.
const CHECKPOINT_BYTES_MAX: u64 = 32 * MIB;

/// Checkpoints would run back to back below this.
const CHECKPOINT_BYTES_MIN: u64 = MIB / 2;

/// A row of the backlog takes about 400 bytes, so this is two fifths of the memory.
const BACKLOG_ROWS_PER_GIB: u64 = 1_000_000;

/// The limits of one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Budget {
    memory_bytes: u64,
    disk_bytes: u64,
}

impl Budget {
    /// `None`: there is no limit, or it is unknown.
    pub(crate) fn new(memory_bytes: Option<u64>, disk_bytes: Option<u64>) -> Self {
        let memory_bytes = memory_bytes.unwrap_or(MEMORY_ASSUMED).max(MEMORY_MIN);
        Self { memory_bytes, disk_bytes: disk_bytes.unwrap_or(u64::MAX) }
    }

    /// Changes that are applied but not yet written must fit into memory, and into the part of the disk that is still
    /// free when a cell starts to refuse messages (a tenth). Two checkpoints can be outstanding, and each writes about
    /// six times the size of its commands.
    pub(crate) fn limit_replica(self, options: &mut cell_raft::Options) {
        let checkpoint_bytes = (self.memory_bytes / 64).min(self.disk_bytes / 256);
        options.checkpoint_bytes = checkpoint_bytes.clamp(CHECKPOINT_BYTES_MIN, CHECKPOINT_BYTES_MAX);
        options.log_tail_bytes = options.log_tail_bytes.min(self.disk_bytes / 64).max(CHECKPOINT_BYTES_MIN);
        options.checkpoint_memory_bytes = (self.memory_bytes / 1_024 * 176).min(self.disk_bytes / 32).max(MIB);
        // The kernel caches the file too. This cache saves system calls, and takes only what a default pod does not need.
        let spare_bytes = self.memory_bytes.saturating_sub(MEMORY_ASSUMED);
        options.state_cache_bytes = as_len(self.memory_bytes / 32 + spare_bytes / 8);
        options.log_cache_bytes = as_len((self.memory_bytes / 128).min(64 * MIB));
    }

    /// The memory limit from which the shares are derived.
    pub(crate) fn memory_bytes(self) -> u64 {
        self.memory_bytes
    }

    /// The budget for HTTP responses that clients have not read.
    pub(crate) fn unread_bytes(self) -> usize {
        as_len(self.memory_bytes / 8)
    }

    /// The budget for deliveries to cells that are down or slow.
    pub(crate) fn backlog_rows(self) -> NonZeroU32 {
        let rows = (self.memory_bytes / MIB).saturating_mul(BACKLOG_ROWS_PER_GIB) / 1_024;
        u32::try_from(rows).ok().and_then(NonZeroU32::new).unwrap_or(NonZeroU32::MAX)
    }
}

fn as_len(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use cell_types::Incarnation;

    use super::*;

    /// (checkpoint, changed rows, page cache) in MiB.
    fn shares(memory_mib: Option<u64>, disk_mib: u64) -> (u64, u64, usize) {
        let identity = ("test".parse().unwrap(), "c0".parse().unwrap(), Incarnation::new(1));
        let mut options = cell_raft::Options::new(identity, "c0-0".parse().unwrap(), Vec::new());
        Budget::new(memory_mib.map(|mib| mib * MIB), Some(disk_mib * MIB)).limit_replica(&mut options);
        (options.checkpoint_bytes / MIB, options.checkpoint_memory_bytes / MIB, options.state_cache_bytes >> 20)
    }

    #[test]
    fn buffers_follow_the_memory_limit() {
        assert_eq!(shares(None, 100_000), (16, 176, 32));
        assert_eq!(shares(Some(512), 100_000), (8, 88, 16));
        assert_eq!(shares(Some(4_096), 100_000), (32, 704, 512));
        assert_eq!(Budget::new(Some(512 * MIB), None).backlog_rows().get(), 500_000);
    }

    #[test]
    fn a_small_disk_gets_small_checkpoints() {
        assert_eq!(shares(None, 256), (1, 8, 32));
    }
}
