//! When a user was last online, and who may see it.

use cell_store::Error;
use cell_types::{Audience, ConversationId, Timestamp, UserId};

use crate::mailboxes::row::member::MemberKey;
use crate::state::State;
use crate::users::row::member_settings::SettingsViewKey;

impl State {
    /// When any device of this user was last seen.
    pub fn last_seen(&self, user: &UserId) -> Result<Option<Timestamp>, Error> {
        let row = self.tables.users.get(&user.key())?;
        Ok(row.and_then(|row| row.devices.iter().map(|device| device.seen).max()))
    }

    /// Whether `by` may see the presence of `of`, whose home is this cell. The result changes with
    /// [`crate::Effect::AudienceChanged`].
    pub fn shows_presence(&self, of: &UserId, by: &UserId) -> Result<bool, Error> {
        if of == by {
            return Ok(true);
        }
        let (user, conversation) = (of.key(), ConversationId::direct(of, by));
        let audience = self.tables.users.get(&user)?.map_or_else(Audience::default, |user| user.shown_to);
        let view = self.tables.settings_views.get(&SettingsViewKey { user, conversation })?;
        Ok(match audience {
            _ if view.is_some_and(|view| view.blocked.is_some()) => false,
            Audience::Everybody => true,
            Audience::Contacts => {
                self.tables.members.get(&MemberKey { user, conversation })?.is_some_and(|member| member.has_written)
            }
            Audience::Nobody => false,
        })
    }
}
