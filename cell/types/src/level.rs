//! Feature levels: which commands, rows and peer frames a cell may use.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A cell's level is replicated, and is raised only once every process of the cluster supports the new one. Until then, newer
/// programs write exactly what older ones can read, so a cluster can be upgraded and rolled back one process at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Level(u32);

impl Level {
    /// Release 0.1.0. Every replica starts here and follows its log.
    pub const FIRST: Self = Self(1);
    /// Adds pins, renaming and clearing, and the transfer of a group's ownership.
    pub const SECOND: Self = Self(2);
    /// Adds exact unread counts, blocks that apply to groups, long rows in parts, and a backlog limit that follows memory.
    pub const THIRD: Self = Self(3);
    /// Adds eras, and with them backups and restores.
    pub const FOURTH: Self = Self(4);
    /// Adds the server API: profiles, bans, restrictions, system messages, the hook's verdicts, subscriptions and imports.
    pub const FIFTH: Self = Self(5);
    /// Adds attachments, push hubs, compressed blocks, and messages that lose their `mid` after the deduplication window.
    pub const SIXTH: Self = Self(6);
    /// Adds backups that hold the settings and the attachments. An older program would never delete those objects.
    pub const SEVENTH: Self = Self(7);
    /// The highest level that this program supports.
    pub const NEWEST: Self = Self::SEVENTH;

    pub const fn new(level: u32) -> Self {
        Self(level)
    }

    pub const fn get(self) -> u32 {
        self.0
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
