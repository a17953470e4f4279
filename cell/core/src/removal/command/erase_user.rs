//! Erases a user's data from the user's own rows.

use cell_store::Error;
use cell_types::{Audience, ConversationId, ConversationKind, UserKey};
use cell_types::{Level, Timestamp};

use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::command::{details, list};
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::row::member::{Member, MemberKey};
use crate::mailboxes::row::receipt::{DeliveredReceiptKey, OwnReadKey};
use crate::messages::row::requests::OwnRequestsKey;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};
use crate::users::actions::administration::{EraseUser, FenceUser, ForgetConversation};
use crate::users::command::account::set_profile;
use crate::users::fences::Fence;
use crate::users::profile::ProfileFields;
use crate::users::row::account::{Erasure, ErasureKey};
use crate::users::row::member_settings::{SettingsView, SettingsViewKey};
use crate::users::row::push::PushKey;

/// Rows removed per command, at about five microseconds each. Sweeps remove the rest if the command is not repeated.
const ROWS_MAX: u32 = 1_000;

pub(crate) fn fence(tables: &mut Tables, effects: &mut Vec<Effect>, fence: &FenceUser) -> Reply {
    tables.fences.set(&Fence(fence.user.key(), fence.before), true);
    effects.push(Effect::CellChanged);
    Reply::Done
}

/// Erases the user's side of a conversation. Keeps only the position, so that old events are not delivered again.
pub(crate) fn forget_conversation(tables: &mut Tables, forget: &ForgetConversation) -> Result<Reply, Error> {
    let ForgetConversation { user, conversation, upto, .. } = forget;
    let key = user.key();
    // Every user with a member row must have a user row.
    tables.user_mut(key, user)?;
    let at = MemberKey { user: key, conversation: *conversation };
    let member = tables.members.get_mut_or(&at, || Member::erased(user, *upto))?;
    member.newest().map_or(Ok(()), |newest| list::remove(tables, at, newest))?;
    if conversation.kind() == ConversationKind::Group {
        details::forget(tables, at)?;
    }
    let member = expect_row(tables.members.get_mut(&at)?, "member")?;
    // The timer and the details belong to the conversation, and stay in effect.
    let Member { has_settings_view, ttl, details, .. } = *member;
    let (listing, upto) = (std::mem::take(&mut member.listing), member.upto().max(*upto));
    *member = Member { has_settings_view, ttl, details, listing, ..Member::erased(user, upto) };
    tables.decisions.push(member.eseq.get());
    if let Some(view) = tables.settings_views.get_mut(&SettingsViewKey { user: key, conversation: *conversation })? {
        // Keeps only the version of the settings.
        *view = SettingsView { incarnation: view.incarnation, changed: view.changed, ..SettingsView::default() };
    }
    tables.group_views.remove(&GroupViewKey { user: key, conversation: *conversation });
    tables.delivered_receipts.remove(&DeliveredReceiptKey { user: key, conversation: *conversation });
    if tables.level() >= Level::VIEWS {
        tables.own_reads.remove(&OwnReadKey { user: key, conversation: *conversation });
        tables.own_requests.remove(&OwnRequestsKey { user: key, conversation: *conversation });
    }
    Ok(Reply::Done)
}

/// Empties the mailbox and the profile, and forgets the devices. The row stays, with its revocations and a new `ep`
/// that invalidates all earlier cursors. A ban stays too, or a user could lift it by requesting an erasure.
///
/// The repetition of an erasure that ended earlier empties only the mailbox of the ID's next owner, whose devices
/// load a snapshot.
pub(crate) fn erase_user(tables: &mut Tables, effects: &mut Vec<Effect>, erase: &EraseUser) -> Result<Reply, Error> {
    let (key, ended) = (erase.user.key(), erase.before);
    let is_new = record(tables, &erase.user, ended)?;
    // A restore has repeated the revocation, which removes the old registrations.
    if ended.is_none() {
        tables.pushes.remove(&PushKey(key));
    }
    if is_new && tables.level() >= Level::VIEWS {
        tables.own_requests.remove(&OwnRequestsKey { user: key, conversation: ConversationId::FIRST });
    }
    if is_new {
        // Below level 5 no user has a profile, so this changes nothing there.
        set_profile(tables, &erase.user, &ProfileFields::default())?;
    }
    let Some(before) = tables.users.get(&key)? else { return Ok(Reply::Done) };
    // A mailbox that was trimmed to its head still has its last row.
    let has_entries = before.head > before.floor || before.head != MailboxBlockKey::end_of(before.head);
    let is_old = |device: &crate::users::row::user::Device| ended.is_none_or(|ended| device.seen < ended);
    if has_entries || before.devices.iter().any(is_old) || (is_new && before.shown_to != Audience::default()) {
        drop(before);
        let user = expect_row(tables.users.get_mut(&key)?, "user")?;
        // The next entry starts a new row, so that the last row can be removed with the others.
        let end = MailboxBlockKey::end_of(user.head);
        (user.head, user.floor, user.acked, user.receipted) = (end, end, end, end);
        user.devices.retain(|device| !is_old(device));
        (user.withdrawn, user.scrub) = (Vec::new(), None);
        if is_new {
            user.shown_to = Audience::default();
        }
        user.ep = user.ep.next();
        tables.decisions.push(end.get());
        effects.push(Effect::Rewound { user: key });
    }
    remove_blocks(tables, key)
}

/// Stores the time of the erasure. Returns false if this erasure was already applied to the user's rows.
fn record(tables: &mut Tables, user: &cell_types::UserId, ended: Option<Timestamp>) -> Result<bool, Error> {
    if tables.level() < Level::ACCOUNT_RECORDS {
        return Ok(true);
    }
    let before = ended.unwrap_or(tables.position.log_time);
    tables.user_mut(user.key(), user)?;
    let erasure = tables.erasures.get_mut_or(&ErasureKey(user.key()), Erasure::default)?;
    let is_new = ended.is_none() || erasure.before < before;
    erasure.before = erasure.before.max(before);
    Ok(is_new)
}

fn remove_blocks(tables: &mut Tables, key: UserKey) -> Result<Reply, Error> {
    let user = expect_row(tables.users.get(&key)?, "user")?;
    let (first, end) = (user.first_block, MailboxBlockKey::of(key, user.floor.next()).block);
    drop(user);
    let mut budget = Budget(ROWS_MAX);
    let upto = tables.remove_mailbox_blocks(key, (first, end), |bytes| budget.spend_after(bytes))?;
    if first < upto {
        expect_row(tables.users.get_mut(&key)?, "user")?.first_block = upto;
    }
    Ok(if upto < end { Reply::InProgress } else { Reply::Done })
}
