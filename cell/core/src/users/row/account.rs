//! A user's profile, ban and erasure job. Most users have none of these rows.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{Timestamp, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::index::IndexedRow;
use crate::state::key::{ChatEntity, RowKey};
use crate::users::profile::Profile;

postcard_row!(Profile, "profile");

/// An expired ban keeps its row until the ban is deleted or replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ban {
    pub(crate) until: Timestamp,
}
postcard_row!(Ban, "ban");

/// A user's last erasure, and the jobs that were requested through the server API. An index lists those that are running.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Erasure {
    pub(crate) requests: u64,
    /// `None` when it is done.
    pub(crate) running_since: Option<Timestamp>,
    /// No data of this user from before this time may be stored.
    #[serde(skip)]
    pub(crate) before: Timestamp,
}
postcard_row!(Erasure, "erasure", added: [before in 2]);

/// In the account of a push address: the only user who is notified there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PushOwner(pub(crate) cell_types::UserId);
postcard_row!(PushOwner, "push owner");

/// Declares the key of a row that each user has at most once.
macro_rules! user_key {
    ($key:ident, kind: $kind:literal, is_indexed: $is_indexed:literal) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(crate) struct $key(pub(crate) UserKey);

        impl RowKey for $key {
            const KIND: u8 = $kind;
            const IS_INDEXED: bool = $is_indexed;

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
    };
}

user_key!(ProfileKey, kind: 10, is_indexed: false);
user_key!(BanKey, kind: 11, is_indexed: false);
user_key!(ErasureKey, kind: 12, is_indexed: true);
user_key!(PushOwnerKey, kind: 13, is_indexed: false);

impl IndexedRow for ErasureKey {
    const PREFIX: &'static [u8] = b"erasure/";
}
