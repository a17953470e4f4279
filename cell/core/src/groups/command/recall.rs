//! Withdraws a deleted body from mailboxes that do not receive the deletion as an event: those of former members, and
//! all mailboxes of a group that has become large. It adds no mailbox entry, so no device is notified. A replay shows
//! the message as deleted.

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, Cseq, Eseq, GroupHistory, UserKey};

use crate::groups::row::group::Group;
use crate::mailboxes::command::fan_out::is_large;
use crate::mailboxes::command::withdrawn::withdraw;
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::row::withdrawal::{Withdrawal, WithdrawalKey};
use crate::mailboxes::stored::Lineage;
use crate::messages::row::message::MessageBlockKey;
use crate::state::tables::{Tables, expect_row};
use crate::users::row::user::Withdrawn;

/// Runs at the conversation's home, after the event `deletion` has been delivered to the members.
pub(crate) fn recall(
    tables: &mut Tables,
    (id, lineage): (ConversationId, Lineage),
    cseq: Cseq,
    deletion: Eseq,
    was_annotated: bool,
) -> Result<(), Error> {
    let Some(group) = tables.group(id)?.filter(|_| !is_planted(Planted::DeletionSkipsWhoLeft)) else { return Ok(()) };
    let block = expect_row(tables.messages.get(&MessageBlockKey::of(id, cseq))?, "message")?;
    let message = expect_row(block.get(cseq), "message")?;
    // The deletion accounts for one revision. An edit or an annotation also reached members who joined later, if they could see
    // the history at that time.
    let was_changed = message.revision > 1 || was_annotated;
    let reached_later_members = if tables.level() >= cell_types::Level::APPS {
        was_changed
    } else {
        message.revision > 1 && group.history == GroupHistory::All
    };
    let (first, last) = (message.eseq, if reached_later_members { deletion } else { message.eseq });
    let Some(last) = last_in_full(&group, first, last) else { return Ok(()) };
    for member in group.members.iter().filter(|member| group.is_large || !member.is_present()) {
        if member.next_event(before(first), last).is_none_or(|got| got > last) {
            continue;
        }
        let outbox = OutboxKey { conversation: id, member: member.key };
        if tables.owns(member.key.placement) && tables.outboxes.get(&outbox)?.is_none() {
            apply(tables, MemberKey { user: member.key, conversation: id }, lineage, &[cseq])?;
        } else {
            queue_withdrawal(tables, id, member.key, Withdrawal { after: before(deletion), upto: deletion })?;
        }
    }
    Ok(())
}

/// Runs when a group becomes large. A leader of an older version would replace the undelivered deletions with a head,
/// which names no message.
pub(crate) fn recall_undelivered(tables: &mut Tables, id: ConversationId) -> Result<(), Error> {
    let upto = expect_row(tables.conversations.get(&id)?, "conversation")?.eseq;
    for member in &expect_row(tables.group(id)?, "group")?.members {
        if let Some(outbox) = tables.outboxes.get(&OutboxKey { conversation: id, member: member.key })? {
            queue_withdrawal(tables, id, member.key, Withdrawal { after: outbox.acked, upto })?;
        }
    }
    Ok(())
}

fn queue_withdrawal(
    tables: &mut Tables,
    conversation: ConversationId,
    member: UserKey,
    new: Withdrawal,
) -> Result<(), Error> {
    let row = tables.withdrawals.get_mut_or(&WithdrawalKey { conversation, member }, || new)?;
    *row = Withdrawal { after: row.after.min(new.after), upto: new.upto };
    Ok(())
}

/// Withdraws the bodies at the member's home.
pub(crate) fn apply(tables: &mut Tables, at: MemberKey, lineage: Lineage, messages: &[Cseq]) -> Result<(), Error> {
    // After a recovery these numbers may mean other messages.
    let holds = tables.members.get(&at)?.is_some_and(|it| !it.is_erased() && it.incarnation <= lineage.incarnation);
    if holds {
        messages.iter().try_for_each(|cseq| withdraw(tables, at, *cseq, Withdrawn::ForAll))?;
    }
    Ok(())
}

/// The last of these events that was delivered to mailboxes in full, and not as a head.
pub(crate) fn last_in_full(group: &Group, first: Eseq, last: Eseq) -> Option<Eseq> {
    if !group.is_large {
        return Some(last);
    }
    if group.large_since > Eseq::ZERO {
        return Some(before(group.large_since).min(last)).filter(|last| *last >= first);
    }
    // The common case, and cheaper than the computation below.
    if is_large(group.count_at(first) as usize) {
        return None;
    }
    let periods = group.members.iter().flat_map(|member| &member.periods);
    let mut changes: Vec<_> =
        periods.flat_map(|(from, upto)| [Some((*from, 1)), upto.zip(Some(-1))]).flatten().collect();
    changes.sort_unstable();
    let mut present = 0_usize;
    let grown = changes.into_iter().find(|(_, change)| {
        present = present.saturating_add_signed(*change);
        is_large(present)
    });
    Some(grown.map_or(last, |(at, _)| before(at).min(last))).filter(|last| *last >= first)
}

fn before(eseq: Eseq) -> Eseq {
    Eseq::new(eseq.get() - 1)
}
