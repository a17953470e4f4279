//! Syncs a member's own settings (block and hidden messages) from the conversation's home to the member's home. They
//! are not part of the event order, where other members would see a gap.

use std::sync::Arc;

use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, Cseq, Notice, Timestamp, UserId, UserKey};

use crate::command::mailbox::append::append;
use crate::command::mailbox::delivery::{Addressee, Delivery};
use crate::command::mailbox::withdrawn;
use crate::record::Decided;
use crate::row::{MemberKey, Personal, PersonalDue, PersonalKey, PersonalView, PersonalViewKey};
use crate::stored::{Lineage, MailboxEntry, MailboxKind};
use crate::tables::{Tables, expect_row};
use crate::{Effect, Error};

/// The number of newly hidden messages that one log entry reports to a user's devices. The rest follow with the next
/// one.
const HIDDEN_AT_ONCE: usize = 256;

/// Whether a settings change can be applied locally or queued in the backlog.
pub(in crate::command) fn has_room(tables: &Tables, key: PersonalKey) -> Result<bool, Error> {
    let is_noted = tables.owns(key.member.placement) || tables.due.has_room_for(key.member.placement);
    Ok(is_noted || tables.personal_due.get(&key.due())?.is_some())
}

/// Returns a member's settings for a change, and advances their version.
pub(in crate::command) fn decide<'a>(
    tables: &'a mut Tables,
    key: PersonalKey,
    of: &UserId,
) -> Result<&'a mut Personal, Error> {
    let now = tables.position.log_time;
    let new = || Personal { of: of.clone(), changed: Timestamp::default(), hidden: Default::default() };
    let personal = tables.personal.get_mut_or(&key, new)?;
    // The version is based on log time, so a conversation that is re-created after a recovery continues above the
    // versions that were sent before.
    personal.changed = now.max(Timestamp::from_millis(personal.changed.as_millis() + 1));
    Ok(personal)
}

/// Sends a member's settings to the member's home, or queues them in the backlog.
pub(crate) fn tell(tables: &mut Tables, effects: &mut Vec<Effect>, key: PersonalKey) -> Result<(), Error> {
    let Some((member, lineage, decided)) = tables.decided(key)? else { return Ok(()) };
    // A recovery also visits frozen conversations, which may have continued in another cell.
    if !tables.owns(key.member.placement) || !tables.owns(key.conversation.home()) {
        tables.personal_due.get_mut_or(&key.due(), || PersonalDue)?;
        return Ok(());
    }
    if take(tables, effects, (&member, key.member), key.conversation, lineage, &decided)? < decided.changed {
        tables.personal_due.get_mut_or(&key.due(), || PersonalDue)?;
    }
    Ok(())
}

impl Tables {
    /// The update for a member's home. `None` if the member has no settings.
    pub(crate) fn decided(&self, key: PersonalKey) -> Result<Option<(UserId, Lineage, Decided)>, Error> {
        let Some(personal) = self.personal.get(&key)? else { return Ok(None) };
        let Personal { of, changed, hidden } = &*personal;
        let conversation = self.conversation_in_era(key.conversation)?;
        let place = conversation.place_of(of);
        let blocks = place.is_some_and(|place| conversation.participants[place].blocks);
        let with = match (key.conversation.kind(), place) {
            (cell_types::ConversationKind::Direct, Some(place)) => conversation.peer_of(place),
            _ => of,
        };
        let decided = Decided { changed: *changed, with: with.clone(), blocks, hidden: hidden.clone() };
        Ok(Some((of.clone(), conversation.lineage, decided)))
    }
}

/// Applies an update at the member's home, and notifies the devices of the changes. Returns the version that is fully
/// applied, which is just below the update's if more than [`HIDDEN_AT_ONCE`] messages are newly hidden.
pub(in crate::command) fn take(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (member, key): (&UserId, UserKey),
    conversation: ConversationId,
    lineage: Lineage,
    decided: &Decided,
) -> Result<Timestamp, Error> {
    let at = PersonalViewKey { user: key, conversation };
    let known = tables.personal_views.get(&at)?.unwrap_or_default();
    if (known.incarnation, known.changed) >= (lineage.incarnation, decided.changed) {
        return Ok(decided.changed);
    }
    if is_planted(Planted::DecisionBeforeConversation)
        && tables.members.get(&MemberKey { user: key, conversation })?.is_none()
    {
        return Ok(decided.changed);
    }
    let mut news: Vec<Cseq> = decided.hidden.beyond(&known.hidden).take(HIDDEN_AT_ONCE + 1).collect();
    let has_more = news.len() > HIDDEN_AT_ONCE;
    news.truncate(HIDDEN_AT_ONCE);
    let mut view = PersonalView::clone(&known);
    let before = Timestamp::from_millis(decided.changed.as_millis() - 1);
    view.incarnation = lineage.incarnation;
    view.blocked = decided.blocks.then(|| decided.with.clone());
    match news.last().filter(|_| has_more) {
        Some(last) => view.hidden.follow(&decided.hidden, *last),
        None => view.hidden.clone_from(&decided.hidden),
    }
    view.changed = if has_more { before } else { decided.changed };
    let changed = view.changed;
    keep(tables, at, view)?;
    if known.blocked.is_some() != decided.blocks {
        tell_block(tables, effects, (member, key), &decided.with, decided.blocks)?;
        effects.push(Effect::AudienceChanged { user: key });
    }
    if let Some(upto) = decided.hidden.cleared().filter(|upto| Some(*upto) > known.hidden.cleared()) {
        withdrawn::clear(tables, MemberKey { user: key, conversation }, upto)?;
        let kind = MailboxKind::Notice(Notice::Clear { conv: conversation, upto });
        append(tables, effects, key, member, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    }
    for cseq in news {
        withdrawn::hide(tables, MemberKey { user: key, conversation }, cseq)?;
        let kind = MailboxKind::Hidden { conversation, cseq };
        append(tables, effects, key, member, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
    }
    Ok(changed)
}

/// Stores the view, and flags its existence in the member's row.
pub(in crate::command) fn keep(tables: &mut Tables, at: PersonalViewKey, view: PersonalView) -> Result<(), Error> {
    *tables.personal_views.get_mut_or(&at, PersonalView::default)? = view;
    let PersonalViewKey { user, conversation } = at;
    if let Some(member) = tables.members.get_mut(&MemberKey { user, conversation })? {
        member.has_personal_view = true;
    }
    Ok(())
}

pub(in crate::command) fn tell_block(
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
pub(in crate::command) fn shown(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    delivery: &Delivery<'_>,
    is_new: bool,
) -> Result<Arc<MailboxEntry>, Error> {
    let Delivery { conversation, lineage, to: Addressee { user: id, key, .. }, introduction, entry, .. } = *delivery;
    let at = PersonalViewKey { user: key, conversation };
    if is_new {
        let view = expect_row(tables.personal_views.get_mut(&at)?, "personal view")?;
        view.rewind(lineage);
        if let (true, MailboxKind::Conversation { with, .. }) = (view.blocked.is_some(), introduction) {
            // The introduction that was just appended does not include the block.
            tell_block(tables, effects, (id, key), with, true)?;
        }
    }
    let view = expect_row(tables.personal_views.get(&at)?, "personal view")?;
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
