//! Reads all of a user's conversations at the user's home. Their homes learn of it through the backlog.

use cell_store::Error;
use cell_types::{ListFilter, Timestamp, Useq, UserId};

use super::arrange::unmark;
use crate::mailboxes::command::list;
use crate::mailboxes::command::watermark::{Watermark, deliver_watermark};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::receipt::{OwnReadKey, PendingReceipt};
use crate::mailboxes::stored::Lineage;
use crate::messages::command::mark_read::adopt_read;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};
use crate::users::actions::settings::ReadAll;

/// Conversations per command, at some ten microseconds each.
const CONVERSATIONS_MAX: u32 = if cfg!(test) { 3 } else { 256 };

/// Replies [`Reply::InProgress`] until nothing is left.
pub(crate) fn read_all(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    user: &UserId,
    ReadAll { tag, .. }: &ReadAll,
) -> Result<Reply, Error> {
    let (key, mut budget) = (user.key(), Budget(CONVERSATIONS_MAX));
    if !list::upgrade(tables, key, &mut budget)? {
        return Ok(Reply::InProgress);
    }
    let filter = ListFilter { tag: tag.clone(), unread: true, ..ListFilter::default() };
    let unread = tables.candidates(key, &filter, Useq::ZERO..=Useq::new(u64::MAX))?.take(budget.0 as usize + 1);
    for (_, conversation) in unread.collect::<Result<Vec<_>, _>>()? {
        if !budget.spend() {
            return Ok(Reply::InProgress);
        }
        read(tables, effects, user, MemberKey { user: key, conversation })?;
    }
    Ok(Reply::Done)
}

fn read(tables: &mut Tables, effects: &mut Vec<Effect>, user: &UserId, at: MemberKey) -> Result<(), Error> {
    let (id, member) = (at.conversation, expect_row(tables.members.get(&at)?, "member")?);
    let (is_behind, head, incarnation) = (member.read < member.head, member.head, member.incarnation);
    drop(member);
    if is_behind {
        let lineage = Lineage { incarnation, ..Lineage::FIRST };
        deliver_watermark(tables, effects, (user, at.user), (id, lineage), (user, Watermark::Read(head)))?;
        if tables.owns(id.home()) {
            adopt_read(tables, effects, (id, incarnation), (user, head))?;
        } else {
            let key = OwnReadKey { user: at.user, conversation: id };
            tables.own_reads.get_mut_or(&key, || PendingReceipt::new(user, user, head))?.upto = head;
        }
    }
    unmark(tables, effects, user, at, Timestamp::MAX)
}
