//! The keys of the server API as they are stored: names, scopes and hashes.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::Timestamp;

/// What a key may do. No scope implies another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    Read,
    Write,
    Users,
    Moderate,
    Events,
    Import,
}

impl Scope {
    pub const ALL: [Self; 6] = [Self::Read, Self::Write, Self::Users, Self::Moderate, Self::Events, Self::Import];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Users => "users",
            Self::Moderate => "moderate",
            Self::Events => "events",
            Self::Import => "import",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    pub name: String,
    /// See [`ApiKey::hash`].
    pub sha256: String,
    pub scopes: Vec<Scope>,
    pub created: Timestamp,
}

impl ApiKey {
    /// SHA-256 in hexadecimal. A key has 256 random bits, so it needs neither a salt nor a slow hash.
    pub fn hash(key: &[u8]) -> String {
        data_encoding::HEXLOWER.encode(&Sha256::digest(key))
    }
}

/// The contents of the keys file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySet {
    pub keys: Vec<ApiKey>,
}
