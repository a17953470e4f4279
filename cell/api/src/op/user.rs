//! Operations on one user.

use cell_types::user_step::UserStep;
use cell_types::{Body, DeviceId, ListFilter, PlacementKey, Timestamp, UserId};
use serde::{Deserialize, Serialize};

/// The comment on each variant names its response type in [`crate::model`], unless the response is `{}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserOp {
    /// `Profile`.
    SetProfile {
        name: Option<String>,
        avatar: Option<String>,
        data: Option<Body>,
    },
    /// `Profile`.
    Profile,
    /// `UserConversations`. The cursor is the caller's text, not yet checked.
    Conversations {
        cursor: Option<String>,
        limit: u32,
    },
    /// `Unread`.
    Unread,
    /// `Token`.
    IssueToken {
        ttl_ms: u64,
    },
    /// `Revocation`.
    Revoke {
        device: Option<DeviceId>,
    },
    Ban {
        until: Option<Timestamp>,
    },
    Unban,
    /// `Erasure`.
    Erase,
    /// `Erasure`.
    Erasure,
    /// Between replicas: an array of `Profile`, for this user and for those of `others` who have the same home cell.
    Profiles {
        others: Vec<UserId>,
    },
    /// Between replicas.
    Step(UserStep),
    /// `Found`.
    Search(super::Search),
    /// Only between replicas.
    Record(RecordOp),
    /// [`Self::Conversations`] with a filter.
    MatchingConversations {
        filter: ListFilter,
        cursor: Option<String>,
        limit: u32,
    },
    /// `Blocks`. The cursor is the caller's text, not yet checked.
    Blocks {
        cursor: Option<String>,
        limit: u32,
    },
    /// `BanState`.
    BanState,
}

/// Requests from other cells to an account's home cell. The comment on each variant describes its JSON response, unless
/// that is `{}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordOp {
    /// The time before which the user's tokens are revoked.
    RevokedBefore,
    /// The time before which none of the user's data may be stored.
    ErasedBefore,
    /// For the account of a push address: its owner, or `null`.
    PushOwner,
    /// For the account of a push address: takes it from its owner, and gives it to this user.
    ClaimPush(UserId),
    /// Removes the user's registrations with the push address of this account.
    ReleasePush(UserId),
}

impl UserOp {
    /// The key whose owner executes it.
    pub fn placement(&self, user: &UserId) -> PlacementKey {
        if let Self::Step(step) = self { step.placement(user) } else { user.placement() }
    }
}
