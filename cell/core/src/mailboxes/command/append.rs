//! Appends an entry to a mailbox and assigns its `useq`.

use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{Useq, UserId, UserKey};

use super::withdrawn::remove_body;
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::stored::MailboxEntry;
use crate::record::effect::Effect;
use crate::removal::appending::{SURPLUS_STEP, append_expiring};
use crate::state::key::ChatEntity;
use crate::state::tables::Tables;

/// Gives the entry the next number of the mailbox.
pub(crate) fn append(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    id: &UserId,
    mut entry: Arc<MailboxEntry>,
) -> Result<Useq, Error> {
    if entry.kind.has_expired(tables.position.log_time) {
        // The message expired in transit.
        remove_body(&mut Arc::make_mut(&mut entry).kind);
    }
    let (in_memory, entries_max) =
        (tables.mailboxes.layers.rows_in_memory().0, tables.cell.settings.mailbox_entries_max);
    let user = tables.user_mut(key, id)?;
    let mut useq = user.head.next();
    if is_planted(Planted::UseqOutsideLog) && in_memory == 0 {
        useq = useq.next();
    }
    user.head = useq;
    if useq.get() - user.floor.get() > entries_max && useq.get().is_multiple_of(SURPLUS_STEP) {
        tables.mark_for_sweep(cell_store::Entity::user(key))?;
    }
    let at = MailboxBlockKey::of(key, useq);
    let stored = tables.store_long_body(key, useq, &entry);
    let to = (at, at.block, MailboxBlockKey::begins_with(useq));
    append_expiring(&mut tables.mailboxes, &mut tables.expiries, to, stored, entry.kind.expiry())?;
    effects.push(Effect::Appended { user: key, useq, entry });
    Ok(useq)
}
