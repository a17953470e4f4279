//! Commands for push notifications. They run at the user's home.

use cell_types::{DeviceId, Level, PushRegistration, Useq, UserId};
use serde::{Deserialize, Serialize};

use crate::stored::DeadPush;

/// Registers a device with a push provider, or unregisters it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterPush {
    pub user: UserId,
    pub device: DeviceId,
    pub registration: Option<PushRegistration>,
}

impl RegisterPush {
    /// A program below level 6 knows no push hubs. As a leader, it would abandon every notification to such a device.
    pub(crate) fn level(&self) -> Level {
        match self.registration.as_ref().map(|new| &*new.provider) {
            _ if self.registration.as_ref().is_some_and(PushRegistration::is_extended) => Level::APPS,
            Some("sns" | "azure" | "onesignal") => Level::ATTACHMENTS,
            _ => Level::INITIAL,
        }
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

/// Retries a user's abandoned notifications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplayPushes {
    pub user: UserId,
}
