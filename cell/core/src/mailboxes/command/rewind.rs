//! Rewinds a mailbox after a conversation's home was restored to an earlier state, which loses events and reuses their
//! numbers.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationKind, Cseq, Eseq, Level, Useq};

use super::append::append;
use super::{details, list};
use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::receipt::{DeliveredReceiptKey, OwnReadKey};
use crate::mailboxes::stored::{Lineage, MailboxEntry, MailboxKind};
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};
use crate::users::row::member_settings::SettingsViewKey;

/// Moves a member to a conversation's later incarnation, at the last event that both incarnations share. If the mailbox
/// had later events, the user's `ep` changes, and all devices resynchronize.
pub(crate) fn rewind(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    at: MemberKey,
    to: Lineage,
    forks: &[Lineage],
) -> Result<(), Error> {
    let known = expect_row(tables.members.get(&at)?, "member")?;
    let has_eras = tables.level() >= Level::ERAS;
    // Without forks, the conversation is either new, as its lineage shows, or was recovered by release 0.1.0.
    let to = if forks.is_empty() { to.seen_from(known.incarnation) } else { to.shared_with(known.incarnation, forks) };
    // A read receipt or a head can arrive before the message that it names.
    let is_ahead = known.eseq > to.eseq || (has_eras && known.head.max(known.read).max(known.peer_read) > to.cseq);
    let mut recents = Vec::with_capacity(known.recents.len());
    for useq in &known.recents {
        match if is_ahead { validity(tables, at, *useq, to)? } else { Validity::Kept } {
            Validity::Kept => recents.push(*useq),
            // The list shows the newest messages without a gap.
            Validity::Doubtful if has_eras => recents.clear(),
            Validity::Doubtful | Validity::Lost => {}
        }
    }
    let member = expect_row(tables.members.get_mut(&at)?, "member")?;
    member.incarnation = to.incarnation;
    member.uncounted.truncate(to.cseq);
    member.mentions.truncate(to.cseq);
    if let Some(known) = &mut member.details {
        known.version = None;
    }
    if has_eras {
        member.peer_delivered = member.peer_delivered.min(to.cseq);
        forget_delivered(tables, at, to.cseq)?;
    }
    if known.has_settings_view {
        let key = SettingsViewKey { user: at.user, conversation: at.conversation };
        let view = expect_row(tables.settings_views.get_mut(&key)?, "personal view")?;
        if has_eras && view.incarnation == known.incarnation { view.rewind_to_shared(to) } else { view.rewind(to) }
    }
    // A withdrawal may name messages that came after the member had left.
    let user = expect_row(tables.users.get_mut(&at.user)?, "user")?;
    user.withdrawn.retain(|(conversation, cseq, _)| *conversation != at.conversation || *cseq <= to.cseq);
    // The scrub's progress refers to positions in that list.
    user.scrub = None;
    if !is_ahead {
        return Ok(());
    }
    let member = expect_row(tables.members.get_mut(&at)?, "member")?;
    member.eseq = member.eseq.min(to.eseq);
    for watermark in [&mut member.head, &mut member.read, &mut member.peer_read, &mut member.peer_delivered] {
        *watermark = to.cseq.min(*watermark);
    }
    member.since = member.since.map(|since| since.min(to.cseq));
    member.recents = recents;
    let newest = member.newest();
    if newest != known.newest() {
        known.newest().map_or(Ok(()), |before| list::remove(tables, at, before))?;
        newest.map_or(Ok(()), |newest| list::insert(tables, at, newest))?;
    }
    list::refile(tables, at)?;
    // The next event introduces the group again, in its current state.
    tables.group_views.remove(&GroupViewKey { user: at.user, conversation: at.conversation });
    if has_eras {
        relist(tables, effects, at)?;
    }
    let user = expect_row(tables.users.get_mut(&at.user)?, "user")?;
    user.ep = user.ep.next();
    effects.push(Effect::Rewound { user: at.user });
    Ok(())
}

/// Makes the user's list agree with what is left of the conversation, without waiting for its next event.
fn relist(tables: &mut Tables, effects: &mut Vec<Effect>, at: MemberKey) -> Result<(), Error> {
    let member = expect_row(tables.members.get(&at)?, "member")?;
    let is_direct = at.conversation.kind() == ConversationKind::Direct;
    // A group is listed again when it is introduced: the user may not be in it any more.
    if let Some(newest) = member.newest().filter(|_| !is_direct || member.head == Cseq::ZERO) {
        list::remove(tables, at, newest)?;
    }
    if member.eseq == Eseq::ZERO {
        details::forget(tables, at)?;
        tables.members.remove(&at);
    } else if is_direct && member.head > Cseq::ZERO && member.recents.is_empty() && !member.is_erased() {
        let id = expect_row(tables.users.get(&at.user)?, "user")?.id.clone();
        let kind = MailboxKind::Head { conversation: at.conversation, cseq: member.head, eseq: member.eseq };
        let useq =
            append(tables, effects, at.user, &id, Arc::new(MailboxEntry { at: tables.position.log_time, kind }))?;
        expect_row(tables.members.get_mut(&at)?, "member")?.push_recent(useq);
        list::raise(tables, at, None, useq)?;
    }
    Ok(())
}

/// Drops the pending receipts for a lost message. Their recipients might never accept them, or apply them to another message.
fn forget_delivered(tables: &mut Tables, at: MemberKey, last_kept: Cseq) -> Result<(), Error> {
    let key = DeliveredReceiptKey { user: at.user, conversation: at.conversation };
    if tables.delivered_receipts.get(&key)?.is_some_and(|receipt| receipt.upto > last_kept) {
        tables.delivered_receipts.remove(&key);
    }
    let key = OwnReadKey { user: at.user, conversation: at.conversation };
    if tables.own_reads.get(&key)?.is_some_and(|receipt| receipt.upto > last_kept) {
        tables.own_reads.remove(&key);
    }
    Ok(())
}

/// What a rewind means for a mailbox entry that the user's list shows.
enum Validity {
    Kept,
    /// Its message exists, but the entry may show a change that was lost.
    Doubtful,
    Lost,
}

fn validity(tables: &Tables, at: MemberKey, useq: Useq, to: Lineage) -> Result<Validity, Error> {
    // A trimmed entry is not shown in either case.
    let Some(block) = tables.mailboxes.get(&MailboxBlockKey::of(at.user, useq))? else { return Ok(Validity::Kept) };
    Ok(match block.get(useq).map(|entry| &entry.kind) {
        Some(MailboxKind::Message { message, .. }) if message.cseq > to.cseq => Validity::Lost,
        Some(MailboxKind::Message { message, .. }) if message.revision > 0 || !message.reactions.is_empty() => {
            Validity::Doubtful
        }
        Some(MailboxKind::Head { cseq, .. }) if *cseq > to.cseq => Validity::Doubtful,
        _ => Validity::Kept,
    })
}
