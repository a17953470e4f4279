//! The valid values of the peer token, which change while the process runs.

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

/// The value to send comes first. Clones share the values. The default accepts nothing.
#[derive(Clone, Default)]
pub struct PeerTokens(Arc<RwLock<Vec<String>>>);

impl PeerTokens {
    /// Returns the previous values.
    pub(crate) fn replace(&self, values: Vec<String>) -> Vec<String> {
        std::mem::replace(&mut *self.0.write().unwrap_or_else(PoisonError::into_inner), values)
    }

    pub(crate) fn accepts(&self, presented: &str) -> bool {
        self.values().iter().any(|value| same_secret(presented, value))
    }

    pub(crate) fn values(&self) -> Vec<String> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl From<&str> for PeerTokens {
    fn from(value: &str) -> Self {
        Self(Arc::new(RwLock::new(vec![value.to_owned()])))
    }
}

impl fmt::Debug for PeerTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerTokens(…)")
    }
}

/// Compares in a time that does not depend on where the texts differ.
fn same_secret(one: &str, other: &str) -> bool {
    one.len() == other.len() && one.bytes().zip(other.bytes()).fold(0, |differ, (a, b)| differ | (a ^ b)) == 0
}
