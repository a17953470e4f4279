//! The changes that the application's backend makes to a user's account.

use cell_types::{DeviceId, Level};
use cell_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::stored::ProfileFields;

/// Runs at the user's home. Each change is idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub user: UserId,
    pub change: AccountChange,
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

impl Account {
    pub(crate) fn level(&self) -> Level {
        match self.change {
            AccountChange::SetProfile(_)
            | AccountChange::Ban { .. }
            | AccountChange::RequestErasure
            | AccountChange::FinishErasure { .. } => Level::SERVER_API,
            AccountChange::OwnPush { .. } | AccountChange::ReleasePush { .. } | AccountChange::ConfirmPush { .. } => {
                Level::ACCOUNT_RECORDS
            }
        }
    }

    /// Its approximate size in the log.
    pub(crate) fn weight(&self) -> usize {
        let content = match &self.change {
            AccountChange::SetProfile(ProfileFields { name, avatar, data }) => {
                let texts: usize = [name, avatar].into_iter().flatten().map(String::len).sum();
                texts + data.as_ref().map_or(0, |data| data.as_bytes().len())
            }
            AccountChange::Ban { .. } | AccountChange::RequestErasure | AccountChange::FinishErasure { .. } => 0,
            AccountChange::OwnPush { .. } | AccountChange::ReleasePush { .. } | AccountChange::ConfirmPush { .. } => {
                128
            }
        };
        64 + self.user.as_str().len() + content
    }
}
