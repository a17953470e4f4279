//! Records a non-member who has a system message in a conversation. That user's home never learns of the conversation.

use cell_store::postcard_row;
use cell_types::{ConversationId, UserKey};
use serde::{Deserialize, Serialize};

use crate::files::row::Uploading;
use crate::state::index::IndexKey;
use crate::state::key::per_member_key;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outsider;
postcard_row!(Outsider, "outsider");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OutsiderKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}
per_member_key!(OutsiderKey, kind: 38, is_due: false, is_indexed: true);

/// The same rows, by user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OutsiderIn(pub(crate) UserKey, pub(crate) ConversationId);

impl IndexKey for OutsiderIn {
    const PREFIX: &'static [u8] = b"outsider/";

    fn write(&self) -> Vec<u8> {
        Uploading(self.0, self.1).write()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        Uploading::read(bytes).map(|Uploading(user, conversation)| Self(user, conversation))
    }
}
