//! One member's own settings in a conversation. The conversation's home stores the original, and a marker while an
//! update is pending. The member's home stores a view.

use cell_store::postcard_row;
use cell_types::{ConversationId, Notify, Timestamp, UserId, UserKey};
use serde::{Deserialize, Serialize};

use crate::mailboxes::stored::Lineage;
use crate::mailboxes::summary::OwnSettings;
use crate::messages::hidden::HiddenMessages;
use crate::state::key::{member_key, per_member_key};

/// Stored at the conversation's home from the member's first change on. The block flag is in the conversation's row,
/// because every message checks it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberSettings {
    pub(crate) of: UserId,
    /// The version: the log time of the newest change, but always above the previous version.
    pub(crate) changed: Timestamp,
    pub(crate) hidden: HiddenMessages,
}
postcard_row!(MemberSettings, "personal");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct MemberSettingsKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}

/// Exists while the member's home may lack the newest version. The update is built when it is delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PendingSettings;
postcard_row!(PendingSettings, "personal due");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PendingSettingsKey {
    pub(crate) conversation: ConversationId,
    pub(crate) member: UserKey,
}

impl MemberSettingsKey {
    pub(crate) fn pending_key(self) -> PendingSettingsKey {
        PendingSettingsKey { conversation: self.conversation, member: self.member }
    }
}

impl PendingSettingsKey {
    pub(crate) fn settings_key(self) -> MemberSettingsKey {
        MemberSettingsKey { conversation: self.conversation, member: self.member }
    }
}

/// At the member's home: a copy of the settings from the conversation's home, plus those that only this cell
/// needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SettingsView {
    /// The conversation's incarnation and the settings version of the copy.
    pub(crate) incarnation: u32,
    pub(crate) changed: Timestamp,
    /// The other user, if blocked.
    pub(crate) blocked: Option<UserId>,
    pub(crate) hidden: HiddenMessages,
    /// Zero: not muted.
    pub(crate) mute_until: Timestamp,
    pub(crate) archived: bool,
    /// When the member marked the conversation as unread.
    #[serde(skip)]
    pub(crate) marked: Option<Timestamp>,
    #[serde(skip)]
    pub(crate) notify: Notify,
}
postcard_row!(SettingsView, "personal view", added: [marked in 2, notify in 2]);

impl SettingsView {
    /// The settings as clients see them.
    pub(crate) fn settings(&self) -> OwnSettings {
        OwnSettings {
            blocked: self.blocked.is_some(),
            mute_until: self.mute_until,
            archived: self.archived,
            marked: self.marked.is_some(),
            notify: self.notify,
        }
    }

    /// Drops the hidden messages that the conversation's home has lost, because their numbers may be reused.
    pub(crate) fn rewind(&mut self, to: Lineage) {
        self.rewind_to_shared(to.seen_from(self.incarnation));
    }

    /// The same, given the last message that both lineages have.
    pub(crate) fn rewind_to_shared(&mut self, to: Lineage) {
        if self.incarnation < to.incarnation {
            self.hidden.truncate(to.cseq);
            (self.incarnation, self.changed) = (to.incarnation, Timestamp::default());
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SettingsViewKey {
    pub(crate) user: UserKey,
    pub(crate) conversation: ConversationId,
}

per_member_key!(MemberSettingsKey, kind: 26, is_due: false);
per_member_key!(PendingSettingsKey, kind: 27, is_due: true);
member_key!(SettingsViewKey, kind: 8, is_due: false);
