//! Rows and settings that many commands look up.

use std::sync::Arc;

use cell_types::{ConversationId, ConversationKind, Level, UserId, UserKey};

use super::{Tables, expect_row};
use crate::Error;
use crate::row::{Group, GroupKey, SweepMark, SweepMarkKey, User};
use crate::store::Entity;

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

    /// How long the conversation keeps its messages.
    pub(crate) fn retention(&self, id: ConversationId) -> std::time::Duration {
        std::time::Duration::from_millis(match id.kind() {
            ConversationKind::Direct => self.cell.settings.direct_keep_millis,
            ConversationKind::Group => self.cell.settings.group_keep_millis,
        })
    }
}
