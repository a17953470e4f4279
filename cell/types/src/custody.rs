//! Which cluster owns the stores and may reach the outside world (ADR 0068).

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A guest serves its users, and reads the original's stores. It changes nothing in them, and calls no push provider, hook or webhook.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Standing {
    #[default]
    Owner,
    Guest,
    /// A guest that promotes itself once the owner has stopped writing to their common backup store.
    Heir,
    /// An owner whose process started as a guest. Only replicas report it.
    Promoted,
}

/// Who asks a replica to become an owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Promotion {
    /// An administrator. The replica takes every store first.
    TakeStores,
    /// The planner, because another replica has taken the stores.
    Follow,
}

impl Standing {
    pub const fn is_guest(self) -> bool {
        matches!(self, Self::Guest | Self::Heir)
    }
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Owner => "owner",
            Self::Guest => "guest",
            Self::Heir => "heir",
            Self::Promoted => "promoted",
        })
    }
}

impl FromStr for Standing {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let all = [Self::Owner, Self::Guest, Self::Heir, Self::Promoted];
        all.into_iter().find(|standing| standing.to_string() == text).ok_or("expected owner, guest or heir")
    }
}
