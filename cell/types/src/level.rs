//! Feature levels: which commands, rows and peer frames a cell may use.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A cell's level is replicated, and is raised only once every process of the cluster supports the new one. Until then, newer
/// programs write exactly what older ones can read, so a cluster can be upgraded and rolled back one process at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Level(u32);

impl Level {
    /// Every replica starts here and follows its log.
    pub const INITIAL: Self = Self(1);
    /// Adds pins, renaming and clearing, and the transfer of a group's ownership.
    pub const PINS: Self = Self(2);
    /// Adds exact unread counts, blocks that apply to groups, long rows in parts, and a backlog limit that follows memory.
    pub const EXACT_COUNTS: Self = Self(3);
    /// Adds eras, and with them backups and restores.
    pub const ERAS: Self = Self(4);
    /// Adds the server API: profiles, bans, restrictions, system messages, the hook's verdicts, subscriptions and imports.
    pub const SERVER_API: Self = Self(5);
    /// Adds attachments, push hubs, compressed blocks, and messages that lose their `mid` after the deduplication window.
    pub const ATTACHMENTS: Self = Self(6);
    /// Erasures and revocations are recorded and fenced, and a push address has one owner.
    pub const ACCOUNT_RECORDS: Self = Self(7);
    /// Backups hold the settings and the attachments.
    pub const CLUSTER_BACKUPS: Self = Self(7);
    /// Sends have tagged optional fields.
    pub const TAGGED_RECORDS: Self = Self(7);
    /// Summaries hold a user's whole view of a conversation, lists have indexes, and every write can have a `mid`.
    pub const VIEWS: Self = Self(7);
    /// Audio and video files have their real types, and a reservation can be released.
    pub const MEDIA: Self = Self(7);
    /// Old blocks can be sealed into segments, and blocks of events have runs.
    pub const COLD: Self = Self(7);
    /// Adds keyed direct conversations, rules, open rooms, streams, signals, annotations, stored reports, and push for several apps.
    pub const APPS: Self = Self(7);
    /// An erasure can pass over sealed history, a search can skip it, and lost messages have placeholders.
    pub const UNREADABLE_HISTORY: Self = Self(8);
    /// Every change is one tagged command with its actor.
    pub const ACTORS: Self = Self(8);
    /// Restrictions cover every deed, standing outlasts membership, and the backend has rules for edits, deletions, timers and retention.
    pub const POLICY: Self = Self(8);

    /// The lowest level at which a cell serves, and that a peer must support. Below it, a replica only replays, replicates and raises
    /// its level. Only `cell/core` and storage know the lower levels.
    pub const OLDEST: Self = Self(7);
    /// The release whose highest level is [`Self::OLDEST`].
    pub const OLDEST_RELEASE: &str = "release 0.3.0";
    /// The highest level that this program supports.
    pub const NEWEST: Self = Self(8);

    pub const fn new(level: u32) -> Self {
        Self(level)
    }

    pub const fn get(self) -> u32 {
        self.0
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::INITIAL
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
