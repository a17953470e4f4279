//! What a gateway needs from a cell. A replica reads it from its own state, and a gateway without storage from its grants.

use cell_core::cell::SigningKey;
use cell_raft::{Replica, Role};
use cell_types::{Level, Timestamp};

/// Every method answers from memory.
pub(crate) trait CellView: Send + Sync + 'static {
    /// The median of the voters' clocks, so that no single machine's clock decides anything.
    fn time(&self) -> Timestamp;

    /// The feature level. Once it is raised, every process of the cluster understands its frames.
    fn level(&self) -> Level;

    /// The keys for resume tokens, or `None` while they cannot be read.
    fn signing_keys(&self) -> Option<Vec<SigningKey>>;

    /// Whether this process may lack keys for a long time while others serve, so that clients should not wait for it.
    fn is_joining(&self) -> bool;
}

impl CellView for Replica {
    fn time(&self) -> Timestamp {
        Self::time(self)
    }

    fn level(&self) -> Level {
        Self::level(self)
    }

    fn signing_keys(&self) -> Option<Vec<SigningKey>> {
        self.query(|state| state.signing_keys())
    }

    fn is_joining(&self) -> bool {
        self.status().borrow().role == Role::Learner
    }
}
