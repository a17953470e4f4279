//! Keeps a group's row short however many users have left: a former member who can receive nothing more moves to a row of their own.

use cell_store::Error;
use cell_types::{ConversationId, Eseq, Level, UserKey};

use super::recall::last_in_full;
use crate::groups::row::group::{ChangeKey, FormerKey, GroupKey, GroupMember};
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::row::withdrawal::WithdrawalKey;
use crate::state::tables::{Tables, expect_row};

/// With fewer former members, all stay in the group's row.
const FORMER_MAX: usize = 4_096;

/// The row is reviewed whenever it has grown by this many users.
const STEP: usize = 256;

/// Runs before a user is added. True if too many former members may still hold bodies, so that the group must stop delivering them.
pub(crate) fn shed(tables: &mut Tables, id: ConversationId) -> Result<bool, Error> {
    let group = expect_row(tables.group(id)?, "group")?;
    let former = group.members.len() - group.present_count();
    if tables.level() < Level::APPS || former < FORMER_MAX || !group.members.len().is_multiple_of(STEP) {
        return Ok(false);
    }
    let large_since = last_in_full(&group, Eseq::new(1), Eseq::new(u64::MAX - 1)).unwrap_or(Eseq::ZERO).next();
    let mut settled = Vec::new();
    for member in group.members.iter().filter(|member| !member.is_present()) {
        if is_settled(tables, id, member, large_since)? {
            settled.push(member.clone());
        }
    }
    drop(group);
    let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
    group.members.retain(|member| settled.binary_search_by_key(&member.key, |gone| gone.key).is_err());
    if group.is_large {
        group.large_since = large_since;
    }
    let remaining = former - settled.len();
    for member in settled {
        tables.formers.get_mut_or(&FormerKey { conversation: id, member: member.key }, || member)?;
    }
    Ok(remaining >= FORMER_MAX)
}

/// Whether a former member's mailbox has every event, and no body that a deletion would have to withdraw.
fn is_settled(
    tables: &Tables,
    conversation: ConversationId,
    member: &GroupMember,
    large_since: Eseq,
) -> Result<bool, Error> {
    let (Some(&(first, _)), Some(&(_, Some(left)))) = (member.periods.first(), member.periods.last()) else {
        return Ok(false);
    };
    if first <= large_since {
        let departure = expect_row(tables.member_changes.get(&ChangeKey { conversation, eseq: left })?, "change")?;
        if tables.position.log_time.since(departure.ts).as_millis() <= tables.cell.settings.mailbox_expire_millis.into()
        {
            return Ok(false);
        }
    }
    let member = member.key;
    Ok(tables.outboxes.get(&OutboxKey { conversation, member })?.is_none()
        && tables.withdrawals.get(&WithdrawalKey { conversation, member })?.is_none())
}

/// Moves a former member back into the group's row, before a command changes them.
pub(crate) fn bring_back(tables: &mut Tables, id: ConversationId, member: UserKey) -> Result<(), Error> {
    let key = FormerKey { conversation: id, member };
    if let Some(former) = tables.formers.get(&key)? {
        let members = &mut expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?.members;
        members.insert(members.partition_point(|other| other.key < member), GroupMember::clone(&former));
        tables.formers.remove(&key);
    }
    Ok(())
}
