//! Rows and settings that many commands look up.

use std::sync::Arc;
use std::time::Duration;

use cell_store::{Entity, Error};
use cell_types::{ConversationId, ConversationKind, Level, UserId, UserKey};
use cell_types::{MemberChange, Timestamp};

use super::{Tables, expect_row};
use crate::groups::row::group::{ChangeKey, FormerKey, Group, GroupKey, GroupMember};
use crate::messages::row::catalog::{Catalog, CatalogKey, Cataloged};
use crate::messages::row::outsider::{Outsider, OutsiderKey};
use crate::removal::row::expiry::{Deadline, Expiry};
use crate::removal::row::sweep_mark::{SweepMark, SweepMarkKey};
use crate::state::key::ChatEntity;
use crate::users::row::account::BanKey;
use crate::users::row::user::User;

impl Tables {
    /// The conversation's group row. `None`, without a lookup, for a direct conversation.
    pub(crate) fn group(&self, id: ConversationId) -> Result<Option<Arc<Group>>, Error> {
        match id.kind() {
            ConversationKind::Direct => Ok(None),
            ConversationKind::Group => expect_row(self.groups.get(&GroupKey(id))?, "group").map(Some),
        }
    }

    /// The user's row, which is created on first use, because every user ID exists implicitly.
    pub(crate) fn user_mut(&mut self, key: UserKey, id: &UserId) -> Result<&mut User, Error> {
        self.users.get_mut_or(&key, || User::new(id.clone(), self.cell.first_ep(key.placement)))
    }

    /// Has an entity that has its own row swept within minutes.
    pub(crate) fn mark_for_sweep(&mut self, entity: Entity) -> Result<(), Error> {
        if self.level() >= Level::VIEWS {
            self.sweep_marks.get_mut_or(&SweepMarkKey(entity), || SweepMark)?;
        }
        Ok(())
    }

    /// Adds something to a catalog, or removes it.
    pub(crate) fn set_cataloged(&mut self, key: CatalogKey, is_listed: bool) -> Result<(), Error> {
        match (self.catalog.get(&key)?, is_listed) {
            (None, true) => drop(self.catalog.get_mut_or(&key, || Cataloged)?),
            (Some(_), false) => self.catalog.remove(&key),
            _ => {}
        }
        Ok(())
    }

    /// Lists the user among the bans if there is one.
    pub(crate) fn catalog_ban(&mut self, user: UserKey) -> Result<(), Error> {
        if self.level() < Level::APPS {
            return Ok(());
        }
        let is_banned = self.bans.get(&BanKey(user))?.is_some_and(|ban| self.position.log_time < ban.until);
        self.set_cataloged(CatalogKey(Entity::user(user), Catalog::Bans, 0), is_banned)
    }

    /// Has [`crate::record::Command::RemoveExpired`] attend to something at a time.
    pub(crate) fn set_deadline(&mut self, id: ConversationId, at: Timestamp, deadline: Deadline) -> Result<(), Error> {
        self.expiries.get_mut_or(&deadline.key(id, at), || Expiry).map(drop)
    }

    /// Finds a past or present member, wherever that is stored.
    pub(crate) fn known_member(
        &self,
        id: ConversationId,
        group: &Group,
        member: UserKey,
    ) -> Result<Option<GroupMember>, Error> {
        match group.known(member) {
            Some(known) => Ok(Some(known.clone())),
            None => Ok(self.formers.get(&FormerKey { conversation: id, member })?.map(Arc::unwrap_or_clone)),
        }
    }

    /// The change by which a former member last ceased to be one.
    pub(crate) fn departure(
        &self,
        id: ConversationId,
        group: &Group,
        user: UserKey,
    ) -> Result<Option<MemberChange>, Error> {
        let Some(eseq) = self.known_member(id, group, user)?.and_then(|member| member.periods.last()?.1) else {
            return Ok(None);
        };
        Ok(self.member_changes.get(&ChangeKey { conversation: id, eseq })?.map(|change| change.change))
    }

    /// How long the conversation keeps its messages.
    pub(crate) fn retention(&self, id: ConversationId) -> Result<Duration, Error> {
        let has_rules = self.conversations.get(&id)?.is_some_and(|conversation| conversation.uses.rules);
        Ok(match (if has_rules { self.rules(id)?.keep_days } else { 0 }, id.kind()) {
            (0, ConversationKind::Direct) => Duration::from_millis(self.cell.settings.direct_keep_millis),
            (0, ConversationKind::Group) => Duration::from_millis(self.cell.settings.group_keep_millis),
            (days, _) => Duration::from_hours(24 * u64::from(days)),
        })
    }

    /// Lets an erasure find a conversation that has data of a user who is no member.
    pub(crate) fn note_if_outsider(&mut self, id: ConversationId, user: &UserId) -> Result<(), Error> {
        let key = OutsiderKey { conversation: id, member: user.key() };
        if self.visible(user, id)?.is_none() && self.outsiders.get(&key)?.is_none() {
            self.outsiders.get_mut_or(&key, || Outsider)?;
        }
        Ok(())
    }
}
