//! Who asks for a change.

use cell_types::UserId;
use serde::{Deserialize, Serialize};

/// The party whose rights apply. A transport authenticates it, and the state machine decides what it may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Actor {
    /// A user's own client.
    User(UserId),
    /// The application's backend, in the name of this user or in its own. Rules and restrictions do not bind it, but blocks do.
    Backend(Option<UserId>),
    /// An administrator, or a job that the cluster runs for one.
    Administrator,
}

impl Actor {
    /// The user in whose name it acts.
    pub const fn user(&self) -> Option<&UserId> {
        match self {
            Self::User(user) | Self::Backend(Some(user)) => Some(user),
            Self::Backend(None) | Self::Administrator => None,
        }
    }

    /// The user, if it is that user's client.
    pub const fn client(&self) -> Option<&UserId> {
        if let Self::User(user) = self { Some(user) } else { None }
    }

    pub const fn is_client(&self) -> bool {
        self.client().is_some()
    }
}
