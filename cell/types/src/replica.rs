//! The types with which the planner and replicas describe a replica: the desired count, its lifecycle state and its
//! role.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Error;

/// The default limit of client connections per replica.
pub const CONNECTIONS_MAX: u32 = 50_000;

/// The number of voters in a cell. It is odd, because an even count adds a machine that can fail without tolerating
/// another failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u32", into = "u32")]
pub enum ReplicaCount {
    One,
    Three,
    Five,
}

impl ReplicaCount {
    pub const fn get(self) -> u32 {
        match self {
            Self::One => 1,
            Self::Three => 3,
            Self::Five => 5,
        }
    }

    /// How many replicas may be lost at one time.
    pub const fn losses_survived(self) -> u32 {
        (self.get() - 1) / 2
    }
}

impl TryFrom<u32> for ReplicaCount {
    type Error = Error;

    fn try_from(count: u32) -> Result<Self, Error> {
        match count {
            1 => Ok(Self::One),
            3 => Ok(Self::Three),
            5 => Ok(Self::Five),
            _ => Err(Error::Malformed { what: "number of replicas", why: "expected 1, 3 or 5" }),
        }
    }
}

impl From<ReplicaCount> for u32 {
    fn from(count: ReplicaCount) -> Self {
        count.get()
    }
}

impl fmt::Display for ReplicaCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.get(), f)
    }
}

/// The lifecycle state of a replica on its volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Lifecycle {
    /// A new volume. It waits for the bootstrap, or for peers that know the cell.
    Empty,
    /// It has accepted the bootstrap request, which is not committed yet.
    #[serde(rename = "founding")]
    Bootstrapping,
    /// It has discovered its cell, and is asking to join or catching up as a learner.
    Joining,
    /// A member of its cell.
    Running,
    /// Its node ID has permanently left the cell.
    Removed,
    /// It needs an administrator's intervention. Its messages give the reason.
    Failed,
}

/// A replica's Raft role in its cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Leader,
    Follower,
    Learner,
    Down,
}

impl fmt::Display for Lifecycle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Empty => "empty",
            Self::Bootstrapping => "founding",
            Self::Joining => "joining",
            Self::Running => "running",
            Self::Removed => "removed",
            Self::Failed => "failed",
        })
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Learner => "learner",
            Self::Down => "down",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_has_one_three_or_five_replicas() {
        let accepted: Vec<u32> = (0..9).filter(|count| ReplicaCount::try_from(*count).is_ok()).collect();
        assert_eq!(accepted, [1, 3, 5]);
        assert_eq!(ReplicaCount::Five.losses_survived(), 2);
    }
}
