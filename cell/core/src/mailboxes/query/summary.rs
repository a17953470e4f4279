//! A member's view of one conversation, from the rows at the member's home.

use std::sync::Arc;

use cell_store::Error;
use cell_types::ConversationKind;

use crate::groups::row::group::{GroupView, GroupViewKey};
use crate::mailboxes::row::member::{Member, MemberKey};
use crate::mailboxes::summary::{ConversationSummary, Counterpart, Labels, OwnSettings};
use crate::messages::hidden::HiddenMessages;
use crate::messages::row::details::LabelsKey;
use crate::state::tables::{Tables, expect_row};
use crate::users::row::member_settings::{SettingsView, SettingsViewKey};

impl Tables {
    /// Its `last` is empty.
    pub(crate) fn summary(&self, at: MemberKey) -> Result<ConversationSummary, Error> {
        let member = expect_row(self.members.get(&at)?, "member")?;
        let (group, view) = (self.group_view(at)?, self.settings_view(at, &member)?);
        let Member { ref with, head, read, peer_read, peer_delivered, ttl, eseq, .. } = *member;
        let has_peer = at.conversation.kind() == ConversationKind::Direct && with.key() != at.user;
        let has_heads = group.as_ref().is_some_and(|group| group.first_head.is_some());
        let standing = member.details.unwrap_or_default().standing;
        let hidden = view.iter().map(|view| &view.hidden).flat_map(HiddenMessages::runs);
        let mut own = view.as_ref().map(|view| view.settings()).unwrap_or_default();
        // A user without a row has blocked nobody.
        if at.conversation.is_keyed_direct()
            && let Some(user) = self.users.get(&at.user)?
        {
            let conversation = cell_types::ConversationId::direct(&user.id, with);
            own.blocked = self
                .settings_views
                .get(&SettingsViewKey { user: at.user, conversation })?
                .is_some_and(|pair| pair.blocked.is_some());
        }
        Ok(ConversationSummary {
            id: at.conversation,
            with: match &group {
                Some(group) => Counterpart::Group { name: group.name.clone(), members: group.members },
                None => Counterpart::User(with.clone()),
            },
            // The user's own message is marked as read at once, but the head that covers it arrives only with the next round.
            head: if has_heads { head.max(read) } else { head },
            read,
            unread: self.unread(&member, view.as_deref()),
            mentions: member.uncounted.count(read, head, hidden.chain(member.mentions.gaps()), self.position.log_time),
            peer: has_peer.then(|| (peer_read, peer_delivered.max(peer_read))),
            own,
            ttl,
            standing,
            eseq: (has_heads || standing.is_large).then_some(eseq),
            labels: match member.details {
                Some(known) if known.has_labels => self.labels_of(at)?,
                _ => Labels { data: group.and_then(|group| group.data.clone()), ..Labels::default() },
            },
            last: Vec::new(),
        })
    }

    pub(crate) fn labels_of(&self, MemberKey { user, conversation }: MemberKey) -> Result<Labels, Error> {
        Ok(self.labels.get(&LabelsKey { user, conversation })?.map(Arc::unwrap_or_clone).unwrap_or_default())
    }

    pub(crate) fn group_view(
        &self,
        MemberKey { user, conversation }: MemberKey,
    ) -> Result<Option<Arc<GroupView>>, Error> {
        match conversation.kind() {
            ConversationKind::Direct => Ok(None),
            ConversationKind::Group => self.group_views.get(&GroupViewKey { user, conversation }),
        }
    }

    pub(crate) fn settings_view(&self, at: MemberKey, member: &Member) -> Result<Option<Arc<SettingsView>>, Error> {
        let key = SettingsViewKey { user: at.user, conversation: at.conversation };
        if member.has_settings_view { self.settings_views.get(&key) } else { Ok(None) }
    }

    pub(crate) fn own_settings(&self, at: MemberKey, member: &Member) -> Result<OwnSettings, Error> {
        Ok(self.settings_view(at, member)?.map(|view| view.settings()).unwrap_or_default())
    }
}
