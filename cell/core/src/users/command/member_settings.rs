//! Syncs a member's own settings (block and hidden messages) from the conversation's home to the member's home. They
//! are not part of the event order, where other members would see a gap.

use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, Cseq, Notice, Timestamp, UserId, UserKey};

use crate::mailboxes::command::append::append;
use crate::mailboxes::command::delivery::{Addressee, Delivery};
use crate::mailboxes::command::withdrawn;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{Lineage, MailboxEntry, MailboxKind};
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};
use crate::users::actions::settings::SettingsUpdate;
use crate::users::row::member_settings::{
    MemberSettings, MemberSettingsKey, PendingSettings, SettingsView, SettingsViewKey,
};

/// The number of newly hidden messages that one log entry reports to a user's devices. The rest follow with the next
/// one.
const HIDDEN_AT_ONCE: usize = 256;

/// Whether a settings change can be applied locally or queued in the backlog.
pub(crate) fn has_room(tables: &Tables, key: MemberSettingsKey) -> Result<bool, Error> {
    let is_noted = tables.owns(key.member.placement) || tables.backlog.has_room_for(key.member.placement);
    Ok(is_noted || tables.pending_settings.get(&key.pending_key())?.is_some())
}

/// Returns a member's settings for a change, and advances their version.
pub(crate) fn change<'a>(
    tables: &'a mut Tables,
    key: MemberSettingsKey,
    of: &UserId,
) -> Result<&'a mut MemberSettings, Error> {
    let now = tables.position.log_time;
    let new = || MemberSettings { of: of.clone(), changed: Timestamp::default(), hidden: Default::default() };
    let settings = tables.member_settings.get_mut_or(&key, new)?;
    // The version is based on log time, so a conversation that is re-created after a recovery continues above the
    // versions that were sent before.
    settings.changed = now.max(Timestamp::from_millis(settings.changed.as_millis() + 1));
    Ok(settings)
}

/// Sends a member's settings to the member's home, or queues them in the backlog.
pub(crate) fn sync(tables: &mut Tables, effects: &mut Vec<Effect>, key: MemberSettingsKey) -> Result<(), Error> {
    let Some((member, lineage, update)) = tables.settings_update(key)? else { return Ok(()) };
    // A recovery also visits frozen conversations, which may have continued in another cell.
    if !tables.owns(key.member.placement) || !tables.owns(key.conversation.home()) {
        tables.pending_settings.get_mut_or(&key.pending_key(), || PendingSettings)?;
        return Ok(());
    }
    if apply(tables, effects, (&member, key.member), key.conversation, lineage, &update)? < update.changed {
        tables.pending_settings.get_mut_or(&key.pending_key(), || PendingSettings)?;
    }
    Ok(())
}

impl Tables {
    /// The update for a member's home. `None` if the member has no settings.
    pub(crate) fn settings_update(
        &self,
        key: MemberSettingsKey,
    ) -> Result<Option<(UserId, Lineage, SettingsUpdate)>, Error> {
        let Some(settings) = self.member_settings.get(&key)? else { return Ok(None) };
        let MemberSettings { of, changed, hidden } = &*settings;
        let conversation = self.conversation_in_era(key.conversation)?;
        let index = conversation.index_of(of);
        let blocks = index.is_some_and(|index| conversation.participants[index].blocks);
        let with = match (key.conversation.kind(), index) {
            (cell_types::ConversationKind::Direct, Some(index)) => conversation.peer_of(index),
            _ => of,
        };
        let update = SettingsUpdate { changed: *changed, with: with.clone(), blocks, hidden: hidden.clone() };
        Ok(Some((of.clone(), conversation.lineage, update)))
    }
}

/// Applies an update at the member's home, and notifies the devices of the changes. Returns the version that is fully
/// applied, which is just below the update's if more than [`HIDDEN_AT_ONCE`] messages are newly hidden.
pub(crate) fn apply(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (member, key): (&UserId, UserKey),
    conversation: ConversationId,
    lineage: Lineage,
    update: &SettingsUpdate,
) -> Result<Timestamp, Error> {
    let at = SettingsViewKey { user: key, conversation };
    let known = tables.settings_views.get(&at)?.unwrap_or_default();
    if (known.incarnation, known.changed) >= (lineage.incarnation, update.changed) {
        return Ok(update.changed);
    }
    if is_planted(Planted::DecisionBeforeConversation)
        && tables.members.get(&MemberKey { user: key, conversation })?.is_none()
    {
        return Ok(update.changed);
    }
    let mut newly_hidden: Vec<Cseq> = update.hidden.difference(&known.hidden).take(HIDDEN_AT_ONCE + 1).collect();
    let has_more = newly_hidden.len() > HIDDEN_AT_ONCE;
    newly_hidden.truncate(HIDDEN_AT_ONCE);
    let mut view = SettingsView::clone(&known);
    let before = Timestamp::from_millis(update.changed.as_millis() - 1);
    view.incarnation = lineage.incarnation;
    view.blocked = update.blocks.then(|| update.with.clone());
    match newly_hidden.last().filter(|_| has_more) {
        Some(last) => view.hidden.copy_prefix(&update.hidden, *last),
        None => view.hidden.clone_from(&update.hidden),
    }
    view.changed = if has_more { before } else { update.changed };
    let changed = view.changed;
    store_view(tables, at, view)?;
    if known.blocked.is_some() != update.blocks {
        notify_block(tables, effects, (member, key), &update.with, update.blocks)?;
        effects.push(Effect::AudienceChanged { user: key });
    }
    if let Some(upto) = update.hidden.cleared().filter(|upto| Some(*upto) > known.hidden.cleared()) {
        withdrawn::clear(tables, MemberKey { user: key, conversation }, upto)?;
        let kind = MailboxKind::Notice(Notice::Clear { conv: conversation, upto });
        append(tables, effects, key, member, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    }
    for cseq in newly_hidden {
        withdrawn::hide(tables, MemberKey { user: key, conversation }, cseq)?;
        let kind = MailboxKind::Hidden { conversation, cseq };
        append(tables, effects, key, member, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    }
    Ok(changed)
}

/// Stores the view, and flags its existence in the member's row.
pub(crate) fn store_view(tables: &mut Tables, at: SettingsViewKey, view: SettingsView) -> Result<(), Error> {
    *tables.settings_views.get_mut_or(&at, SettingsView::default)? = view;
    let SettingsViewKey { user, conversation } = at;
    if let Some(member) = tables.members.get_mut(&MemberKey { user, conversation })? {
        member.has_settings_view = true;
    }
    Ok(())
}

pub(crate) fn notify_block(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (member, key): (&UserId, UserKey),
    user: &UserId,
    on: bool,
) -> Result<(), Error> {
    let kind = MailboxKind::Blocked { user: user.clone(), on };
    append(tables, effects, key, member, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    Ok(())
}

/// Filters an event for a member with a settings view, so that it reveals nothing of a hidden message.
pub(crate) fn filter_event(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    delivery: &Delivery<'_>,
    is_new: bool,
) -> Result<Arc<MailboxEntry>, Error> {
    let Delivery { conversation, lineage, to: Addressee { user: id, key, .. }, introduction, entry, .. } = *delivery;
    let at = SettingsViewKey { user: key, conversation };
    if is_new {
        let view = expect_row(tables.settings_views.get_mut(&at)?, "personal view")?;
        view.rewind(lineage);
        if let (true, MailboxKind::Conversation { with, .. }) = (view.blocked.is_some(), introduction.unwrapped()) {
            // The introduction that was just appended does not include the block.
            notify_block(tables, effects, (id, key), with, true)?;
        }
    }
    let view = expect_row(tables.settings_views.get(&at)?, "personal view")?;
    let kind = match &entry.kind {
        MailboxKind::Message { message, .. } if view.hidden.contains(message.cseq) => {
            let mut message = message.clone();
            message.hide();
            MailboxKind::Message { conversation, message }
        }
        other => match other.subject() {
            Some((_, cseq)) if view.hidden.contains(cseq) && !other.is_deletion() => {
                MailboxKind::Hidden { conversation, cseq }
            }
            _ => return Ok(Arc::clone(entry)),
        },
    };
    Ok(Arc::new(MailboxEntry { at: entry.at, kind }))
}
