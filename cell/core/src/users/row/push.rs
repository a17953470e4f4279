//! A user's push registrations and abandoned notifications.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::UserKey;
use serde::{Deserialize, Serialize};

use crate::state::index::IndexedRow;
use crate::state::key::{ChatEntity, RowKey};
use crate::users::stored::{DeadPush, PushDevice};

/// The row exists only while the user has any. An index lists the users who have one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pushes {
    /// In the order in which they were registered.
    pub(crate) devices: Vec<PushDevice>,
    /// Oldest first.
    pub(crate) dead: Vec<DeadPush>,
    /// The devices whose address is known to have no other owner.
    #[serde(skip)]
    pub(crate) confirmed: Vec<cell_types::DeviceId>,
    /// The last streams that have ended, oldest first, each with the mailbox entry that reported it.
    #[serde(skip)]
    pub(crate) streamed: Vec<(cell_types::ConversationId, cell_types::Cseq, cell_types::Useq)>,
}
postcard_row!(Pushes, "push", added: [confirmed in 2, streamed in 3]);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PushKey(pub(crate) UserKey);

impl RowKey for PushKey {
    const KIND: u8 = 7;
    const IS_INDEXED: bool = true;

    fn entity(&self) -> Entity {
        Entity::user(self.0)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head()
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        entity.as_user().filter(|_| numbers.is_empty()).map(Self)
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_user().map(|user| (Self(user), Self(user)))
    }
}

impl IndexedRow for PushKey {
    const PREFIX: &'static [u8] = b"push/";
}
