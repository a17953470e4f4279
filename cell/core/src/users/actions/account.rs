//! The changes that the application's backend makes to a user's account.

use cell_types::{DeviceId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::record::action::action;
use crate::users::profile::ProfileFields;

action! {
    /// Runs at the user's home. Each change is idempotent.
    pub struct Account {
        user: UserId,
        change: AccountChange;
    }
}

/// Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountChange {
    SetProfile(ProfileFields),
    /// Replaces any earlier ban. A time that has passed lifts it, and [`Timestamp::MAX`] never comes.
    Ban {
        until: Timestamp,
    },
    /// Starts an erasure job, or joins the one that is running. The user cannot sign in until it is done.
    RequestErasure,
    /// Proposed by the leader: a pass that began after this many requests has ended. If more have arrived since, the
    /// job keeps running.
    FinishErasure {
        requests: u64,
    },
    /// For the account of a push address ([`cell_types::PushRegistration::account`]): it gets this owner, if it has the expected one.
    OwnPush {
        expected: Option<UserId>,
        owner: UserId,
    },
    /// Removes the user's registrations with the push address of this account.
    ReleasePush {
        address: UserId,
    },
    /// The device's registration with this address has become its only one in the cluster.
    ConfirmPush {
        device: DeviceId,
        address: UserId,
    },
}
