//! Commands for push notifications. They run at the user's home.

use cell_types::{DeviceId, PushRegistration, Useq, UserId};
use serde::{Deserialize, Serialize};

use crate::record::action::action;
use crate::users::stored::DeadPush;

action! {
    /// Registers a device with a push provider, or unregisters it.
    pub struct RegisterPush {
        device: DeviceId,
        registration: Option<PushRegistration>;
    }
}

/// Records the results of push notifications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettlePushes {
    pub pushes: Vec<SettledPush>,
}

/// The result for one device: it was notified, or the notifications were abandoned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettledPush {
    pub user: UserId,
    pub device: DeviceId,
    /// The mailbox entries up to this one need no further notification.
    pub upto: Useq,
    /// The token that the provider reported as invalid. A registration with this token is removed.
    pub invalid_token: Option<Box<str>>,
    /// The notifications that were abandoned.
    pub dead: Vec<DeadPush>,
}

action! {
    /// Retries a user's abandoned notifications.
    pub struct ReplayPushes {
        user: UserId;
    }
}
