//! Administrative reads: the data that a user's home cell stores, and the conversations that it may not know yet.

use std::collections::BTreeSet;

use cell_store::{Entity, Error};
use cell_types::{
    Audience, ConversationId, ConversationKind, Cseq, DeviceId, KeyRange, PlacementKey, Timestamp, UserId, UserKey,
};

use crate::files::row::Uploading;
use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::backlog::BacklogKey;
use crate::mailboxes::row::member::{Member, MemberKey};
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::summary::{Counterpart, OwnSettings};
use crate::messages::row::outsider::OutsiderIn;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::key::{ChatEntity, RowKey};
use crate::users::profile::{Profile, ProfileFields};
use crate::users::row::member_settings::{PendingSettingsKey, SettingsViewKey};

/// Conversations per page.
const PAGE_LEN: usize = 200;

/// The number of index keys that one search scans, plus those that share the last one's placement key. No log entry is
/// applied meanwhile, and a backlog can have millions.
const KEYS_MAX: usize = if cfg!(test) { 8 } else { 10_000 };

/// Conversations, and the key from which to continue.
type Undelivered = (Vec<ConversationId>, Option<PlacementKey>);

/// A user's devices and account, and one page of their conversations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UserOverview {
    /// Each device with the time when it was last seen.
    pub devices: Vec<(DeviceId, Timestamp)>,
    /// Who may see when the user is online.
    pub shown_to: Audience,
    /// `None` if it is empty.
    pub profile: Option<Profile>,
    pub banned_until: Option<Timestamp>,
    /// In an order that no message changes.
    pub conversations: Vec<ConversationOverview>,
    /// The next page starts after this conversation.
    pub next: Option<ConversationId>,
}

/// A conversation in which the user is or was a member, or which only holds a block by the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationOverview {
    pub id: ConversationId,
    /// None for a group that the user has left.
    pub with: Option<Counterpart>,
    pub head: Cseq,
    pub read: Cseq,
    pub own: OwnSettings,
}

/// Adds the conversations of the first [`KEYS_MAX`] keys in a range, and of further keys with the last one's placement
/// key. Returns the next placement key, if there is one.
fn scan_keys(
    keys: impl Iterator<Item = (PlacementKey, Option<ConversationId>)>,
    range: KeyRange,
    ids: &mut BTreeSet<ConversationId>,
) -> Option<PlacementKey> {
    let mut last_home = None;
    for (scanned, (home, id)) in keys.take_while(|(home, _)| range.contains(*home)).enumerate() {
        if last_home.replace(home) != Some(home) && scanned >= KEYS_MAX {
            return Some(home);
        }
        ids.extend(id);
    }
    None
}

impl State {
    /// The user's data at their home cell, with the conversations after `after`. Erased data is omitted.
    pub fn user_overview(
        &self,
        user: &UserId,
        after: Option<ConversationId>,
    ) -> Result<Result<UserOverview, Rejection>, Error> {
        let key = user.key();
        if let Err(rejection) = self.tables.check_owner(key.placement) {
            return Ok(Err(rejection));
        }
        let row = self.tables.users.get(&key)?;
        let devices = row
            .as_ref()
            .map_or_else(Vec::new, |row| row.devices.iter().map(|device| (device.id.clone(), device.seen)).collect());
        let at = |conversation| MemberKey { user: key, conversation };
        let mut conversations = self.blocked_strangers(key, after)?;
        let enough = conversations.len() + PAGE_LEN + 1;
        for row in self.tables.members.range(at(after.unwrap_or(ConversationId::FIRST)), at(ConversationId::LAST))? {
            let (MemberKey { conversation, .. }, member) = row?;
            if Some(conversation) == after || member.is_erased() {
                continue;
            }
            conversations.push(self.conversation_overview(at(conversation), &member)?);
            if conversations.len() == enough {
                break;
            }
        }
        conversations.sort_by_key(|known| known.id);
        let has_more = conversations.len() > PAGE_LEN;
        conversations.truncate(PAGE_LEN);
        let next = conversations.last().filter(|_| has_more).map(|last| last.id);
        let shown_to = row.map_or_else(Audience::default, |row| row.shown_to);
        let profile = Some(self.profile_of(key)?).filter(|profile| profile.fields != ProfileFields::default());
        let banned_until = self.banned_until(key, self.log_time())?;
        Ok(Ok(UserOverview { devices, shown_to, profile, banned_until, conversations, next }))
    }

    /// The user's conversations that the user's home may not know, from a key on and at most to the end of its range,
    /// and the key from which to continue. They have undelivered events or settings, unattached files, or system
    /// messages that the user sent as a non-member.
    pub fn undelivered(&self, user: &UserId, from: PlacementKey) -> Result<Result<Undelivered, Rejection>, Error> {
        let range = match self.served_range(from) {
            Ok(range) => range,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let (member, first) = (user.key(), Entity::before(from).conversation_at_most());
        let named = |key: &BacklogKey| {
            let events = OutboxKey::from_bytes(&key.0).map(|key| (key.member, key.conversation));
            events.or_else(|| PendingSettingsKey::from_bytes(&key.0).map(|key| (key.member, key.conversation)))
        };
        let backlog = self.tables.backlog.rows().iter_from(BacklogKey::before(from));
        let backlog = backlog
            .map_while(|name| Some((name.placement()?, named(name).filter(|(to, _)| *to == member).map(|(_, id)| id))));
        let uploading = self.tables.uploading.iter_from(Uploading(member, first)).take_while(|key| key.0 == member);
        let mut ids = BTreeSet::new();
        let mut next = [
            scan_keys(backlog, range, &mut ids),
            scan_keys(uploading.map(|key| (key.1.home(), Some(key.1))), range, &mut ids),
            None,
        ];
        // Twice as many are enough, unless all of them are groups of one creator.
        for count_max in (1..).map(|doublings| KEYS_MAX << doublings) {
            let (first, last) = (OutsiderIn(member, first), OutsiderIn(member, ConversationId::LAST));
            let keys = self.tables.outsider_index.range(self.tables.disk(), &first, &last, count_max)?;
            next[2] = scan_keys(keys.iter().map(|key| (key.1.home(), Some(key.1))), range, &mut ids);
            if next[2].is_some()
                || keys.len() < count_max
                || keys.last().is_some_and(|key| !range.contains(key.1.home()))
            {
                break;
            }
        }
        let next = next.into_iter().flatten().min().or_else(|| u64::try_from(range.end()).ok().map(PlacementKey::new));
        Ok(Ok((ids.into_iter().filter(|id| next.is_none_or(|next| id.home() < next)).collect(), next)))
    }

    /// The range that has this key, if it is served here.
    pub(crate) fn served_range(&self, key: PlacementKey) -> Result<KeyRange, Rejection> {
        self.tables.check_owner(key)?;
        self.ranges().iter().map(|(range, _)| *range).find(|range| range.contains(key)).ok_or(Rejection::NotOwner)
    }

    /// Direct conversations that exist only because the user has blocked the other user, with no message in either
    /// direction since the user's last erasure.
    fn blocked_strangers(
        &self,
        user: UserKey,
        after: Option<ConversationId>,
    ) -> Result<Vec<ConversationOverview>, Error> {
        let at = |conversation| SettingsViewKey { user, conversation };
        let mut strangers = Vec::new();
        for row in
            self.tables.settings_views.range(at(after.unwrap_or(ConversationId::FIRST)), at(ConversationId::LAST))?
        {
            let (SettingsViewKey { conversation: id, .. }, view) = row?;
            let Some(blocked) = view.blocked.clone().filter(|_| Some(id) != after) else { continue };
            if self.tables.members.get(&MemberKey { user, conversation: id })?.is_none_or(|member| member.is_erased()) {
                let (with, own) = (Some(Counterpart::User(blocked)), view.settings());
                strangers.push(ConversationOverview { id, with, head: Cseq::ZERO, read: Cseq::ZERO, own });
            }
        }
        Ok(strangers)
    }

    fn conversation_overview(&self, at: MemberKey, member: &Member) -> Result<ConversationOverview, Error> {
        let MemberKey { user, conversation } = at;
        let with = match conversation.kind() {
            ConversationKind::Direct => Some(Counterpart::User(member.with.clone())),
            ConversationKind::Group => {
                let view = self.tables.group_views.get(&GroupViewKey { user, conversation })?;
                view.map(|view| Counterpart::Group { name: view.name.clone(), members: view.members })
            }
        };
        let view = self.tables.settings_views.get(&SettingsViewKey { user, conversation })?;
        let own = view.map_or_else(OwnSettings::default, |view| view.settings());
        Ok(ConversationOverview { id: conversation, with, head: member.head, read: member.read, own })
    }
}
