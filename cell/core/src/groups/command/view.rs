//! Keeps a member's view of a group, at the member's home, in step with the events that arrive there.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationId, Cseq, MemberChange, UserKey};

use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::command::append::append;
use crate::mailboxes::command::delivery::Addressee;
use crate::mailboxes::command::{details, list, withdrawn};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};

/// Copies the data from the introduction of an event that the mailbox has accepted.
pub(crate) fn sync_data(
    tables: &mut Tables,
    user: UserKey,
    conversation: ConversationId,
    introduction: &MailboxKind,
) -> Result<(), Error> {
    let MailboxKind::WithData { data, .. } = introduction else { return Ok(()) };
    let key = GroupViewKey { user, conversation };
    if tables.group_views.get(&key)?.is_some_and(|view| view.data != *data) {
        expect_row(tables.group_views.get_mut(&key)?, "group view")?.data.clone_from(data);
    }
    Ok(())
}

/// Withdraws every body of the group. A user who still lists the group gets their own removal as an event.
pub(crate) fn apply_deletion(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    to: Addressee<'_>,
    event: &MailboxKind,
) -> Result<(), Error> {
    let MailboxKind::GroupDeleted { conversation, ref by, ts } = *event else { return Ok(()) };
    let (at, view) = (MemberKey { user: to.key, conversation }, GroupViewKey { user: to.key, conversation });
    let newest = expect_row(tables.members.get(&at)?, "member")?.newest();
    if tables.group_views.get(&view)?.is_some() {
        let (user, by) = (to.user.clone(), by.as_ref().unwrap_or(to.user).clone());
        let kind = MailboxKind::Member { conversation, user, change: MemberChange::Remove, role: None, by, ts };
        append(tables, effects, to.key, to.user, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
        tables.group_views.remove(&view);
        details::forget(tables, at)?;
    }
    // A mailbox that never listed the group, or was erased since, holds nothing of it.
    let Some(newest) = newest else { return Ok(()) };
    list::remove(tables, at, newest)?;
    withdrawn::clear(tables, at, Cseq::new(u64::MAX))
}
