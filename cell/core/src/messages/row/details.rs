//! A conversation's details: their publication at its home, and their copy at a member's home.

use cell_store::postcard_row;
use cell_types::{ConversationId, Cseq, Eseq, Timestamp, UserKey};
use serde::{Deserialize, Serialize};

use crate::mailboxes::summary::{Labels, Standing};
use crate::state::key::{member_key, per_member_key};

/// The part of a conversation's row that tells which mailboxes lack its details.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Publication {
    /// The event with which the details were last published, or zero.
    pub(crate) version: Eseq,
    /// The last version that had new labels.
    pub(crate) labels: Eseq,
    /// What has changed since.
    pub(crate) due: Option<Changed>,
    /// When a large group last published them.
    pub(crate) at: Timestamp,
    /// The oldest version that no round of heads has brought to all members.
    pub(crate) unsent: Option<Eseq>,
}

/// The greater variant includes the lesser one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Changed {
    State,
    Labels,
}

/// The part of a member's row that holds the small details.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KnownDetails {
    /// `None` after a rewind, which may have undone them.
    pub(crate) version: Option<Eseq>,
    pub(crate) standing: Standing,
    /// The member has a [`LabelsKey`] row.
    pub(crate) has_labels: bool,
    /// The view has changed in a way that no mailbox entry shows yet.
    pub(crate) is_unannounced: bool,
}

postcard_row!(Labels, "labels");

/// A member's copy of a conversation's labels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct LabelsKey {
    pub(crate) user: UserKey,
    pub(crate) conversation: ConversationId,
}
member_key!(LabelsKey, kind: 14, is_due: false);

/// The newest messages of a large group that mention one member, ascending. Those with `false` did so while the group was small,
/// and no longer do.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mentioned(pub(crate) Vec<(Cseq, bool)>);
postcard_row!(Mentioned, "mentioned");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct MentionedKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}
per_member_key!(MentionedKey, kind: 42, is_due: false);
