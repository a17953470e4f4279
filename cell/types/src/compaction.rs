//! What a replica reports about compaction, which rewrites its state file without the free space in it.

/// The counts start at 0 whenever the replica starts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Compaction {
    /// What the state file occupies on disk; 0 if unknown.
    pub file_bytes: u64,
    /// An estimate of what deletions have freed inside the file.
    pub reclaimable_bytes: u64,
    pub phase: Phase,
    pub completed: u64,
    pub failed: u64,
    /// The outcome of the newest compaction that has ended.
    pub last: Option<Outcome>,
    /// The time since the start of the last wipe that has succeeded. It survives restarts.
    pub unwiped_s: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Phase {
    #[default]
    Idle,
    /// It was requested, and waits for its turn.
    Waiting,
    /// In bytes before compression. The total changes while the cell serves.
    Copying { bytes_done: u64, bytes_total: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// What the state file occupied on disk.
    Compacted { bytes_before: u64, bytes_after: u64 },
    /// The volume has no room for a copy, so deleted data was overwritten in place, and no space was returned.
    Wiped,
    /// It did not start or was aborted, for this reason. The state file is as it was.
    Failed(String),
}

impl Compaction {
    /// Why deleted data may have been on the volume for more than the guaranteed week.
    pub fn overdue(&self) -> Option<String> {
        let days = self.unwiped_s / 86_400;
        let cause = if let Some(Outcome::Failed(why)) = &self.last { format!(": {why}") } else { String::new() };
        (days >= 7).then(|| format!("deleted data has not been wiped for {days} days{cause}"))
    }

    /// A request is answered by [`Self::last`] once this is higher than it was at the request.
    pub fn ended(&self) -> u64 {
        self.completed + self.failed
    }
}
