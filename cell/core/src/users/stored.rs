//! Push registrations and abandoned notifications, as they are stored.

use cell_types::{ConversationId, DeviceId, PushRegistration, Timestamp, Useq};
use serde::{Deserialize, Serialize};

/// A device with a push registration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushDevice {
    pub device: DeviceId,
    pub registration: PushRegistration,
    /// The device was notified of the mailbox entries up to this one.
    pub notified: Useq,
}

/// An abandoned notification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadPush {
    pub device: DeviceId,
    pub conversation: ConversationId,
    pub useq: Useq,
    pub at: Timestamp,
    /// The provider's last error.
    pub reason: Box<str>,
}
