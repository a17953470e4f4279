//! A user: the mailbox's bounds, and the devices.

use cell_store::codec::{Row, read_postcard, write_postcard};
use cell_store::{Entity, KeyBytes};
use cell_types::{Audience, ConversationId, Cseq, DeviceId, HistoryEpoch, Timestamp, Useq, UserId, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};

/// One row per user. It is created on first use, and never deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct User {
    pub(crate) id: UserId,
    pub(crate) ep: HistoryEpoch,
    /// The newest entry of the mailbox.
    pub(crate) head: Useq,
    /// Entries up to and including this one are trimmed.
    pub(crate) floor: Useq,
    /// The first mailbox block that is still stored. Whole blocks below the floor are removed in batches.
    pub(crate) first_block: u64,
    /// The largest ack of any device, ever.
    pub(crate) acked: Useq,
    /// Delivery receipts were sent for the entries up to this one. It is at most `acked`.
    pub(crate) receipted: Useq,
    /// Sorted by id.
    pub(crate) devices: Vec<Device>,
    /// Deleted and hidden messages whose bodies the mailbox may still hold: they are not shown.
    pub(crate) withdrawn: Vec<(ConversationId, Cseq, Withdrawn)>,
    /// Tokens that were issued before are refused.
    pub(crate) revoked_before: Timestamp,
    /// The same for single devices, sorted by ID. Each time is later than `revoked_before`.
    pub(crate) revoked_devices: Vec<(DeviceId, Timestamp)>,
    /// Who may see when the user is online.
    pub(crate) shown_to: Audience,
    /// Stored after all other fields, and only while a scrub is in progress.
    #[serde(skip)]
    pub(crate) scrub: Option<Scrub>,
}

impl Row for User {
    const NAME: &'static str = "user";

    fn write(&self, out: &mut Vec<u8>) {
        write_postcard(self, out);
        if let Some(scrub) = &self.scrub {
            write_postcard(scrub, out);
        }
    }

    fn read(_: u8, payload: &[u8]) -> Option<Self> {
        let (user, rest) = postcard::take_from_bytes(payload).ok()?;
        Some(if rest.is_empty() { user } else { Self { scrub: Some(read_postcard(rest)?), ..user } })
    }
}

/// The progress of a walk through a mailbox that removes withdrawn bodies and takes several commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scrub {
    /// The number of leading entries of [`User::withdrawn`] that existed when the walk began.
    pub(crate) covers: usize,
    pub(crate) next_block: u64,
}

/// For whom a message is withdrawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Withdrawn {
    ForAll,
    /// For this user.
    ForOne,
    /// For this user, together with all messages before it.
    Cleared,
}

/// A device's cumulative ack, and the log time when it was last seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Device {
    pub(crate) id: DeviceId,
    pub(crate) acked: Useq,
    pub(crate) seen: Timestamp,
}

impl User {
    pub(crate) fn new(id: UserId, ep: HistoryEpoch) -> Self {
        Self {
            id,
            ep,
            head: Useq::ZERO,
            floor: Useq::ZERO,
            first_block: 0,
            acked: Useq::ZERO,
            receipted: Useq::ZERO,
            devices: Vec::new(),
            withdrawn: Vec::new(),
            revoked_before: Timestamp::default(),
            revoked_devices: Vec::new(),
            shown_to: Audience::default(),
            scrub: None,
        }
    }

    pub(crate) fn acked_by(&self, device: &DeviceId) -> Useq {
        self.devices.iter().find(|known| known.id == *device).map_or(Useq::ZERO, |known| known.acked)
    }

    /// This device's tokens are refused if they were issued before the returned time.
    pub(crate) fn revoked_before(&self, device: &DeviceId) -> Timestamp {
        let own = self.revoked_devices.iter().find(|(known, _)| known == device);
        own.map_or(self.revoked_before, |(_, before)| self.revoked_before.max(*before))
    }
}

impl RowKey for UserKey {
    const KIND: u8 = 1;

    fn entity(&self) -> Entity {
        Entity::user(*self)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head()
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        entity.as_user().filter(|_| numbers.is_empty())
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_user().map(|user| (user, user))
    }
}
