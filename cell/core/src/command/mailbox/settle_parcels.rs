//! Removes the deliveries that other cells have acknowledged from the backlog.

use cell_types::{Cseq, Eseq};

use crate::record::SettleParcels;
use crate::row::{DeliveredMarkKey, Mark, OutboxKey, PersonalDueKey, ReadMarkKey, WithdrawalKey};
use crate::store::{RowKey, Table};
use crate::tables::Tables;
use crate::{Error, Reply};

/// Skips rows whose range has moved away. Their new home delivers them again and gets its own acknowledgement.
pub(in crate::command) fn settle_parcels(tables: &mut Tables, settle: &SettleParcels) -> Result<Reply, Error> {
    for (due, upto) in &settle.taken {
        let key = &*due.0;
        if !tables.owns_due(due) {
            continue;
        }
        if let Some(key) = OutboxKey::from_bytes(key) {
            settle_events(tables, key, Eseq::new(*upto))?;
        } else if let Some(key) = ReadMarkKey::from_bytes(key) {
            settle_mark(&mut tables.read_marks, key, Cseq::new(*upto))?;
        } else if let Some(key) = DeliveredMarkKey::from_bytes(key) {
            settle_mark(&mut tables.delivered_marks, key, Cseq::new(*upto))?;
        } else if let Some(key) = WithdrawalKey::from_bytes(key) {
            settle_withdrawal(tables, key, Eseq::new(*upto))?;
        } else if let Some(key) = PersonalDueKey::from_bytes(key)
            && tables.personal.get(&key.personal())?.is_none_or(|personal| personal.changed.as_millis() <= *upto)
        {
            tables.personal_due.remove(&key);
        }
    }
    Ok(Reply::Done)
}

/// The mailbox's position is authoritative, even if it is lower than the recorded one.
fn settle_events(tables: &mut Tables, key: OutboxKey, upto: Eseq) -> Result<(), Error> {
    let Some(row) = tables.outboxes.get(&key)? else { return Ok(()) };
    let newest = tables.conversations.get(&key.conversation)?.map_or(Eseq::ZERO, |conversation| conversation.eseq);
    if upto >= newest || has_everything(tables, key, upto, newest)? {
        tables.outboxes.remove(&key);
    } else if row.taken != upto
        && let Some(row) = tables.outboxes.get_mut(&key)?
    {
        row.taken = upto;
    }
    Ok(())
}

/// A former member needs no events from after leaving the group.
fn has_everything(tables: &Tables, key: OutboxKey, upto: Eseq, newest: Eseq) -> Result<bool, Error> {
    let group = tables.group(key.conversation)?;
    let member = group.as_ref().and_then(|group| group.known(key.member));
    Ok(member.is_some_and(|member| member.next_event(upto, newest).is_none()))
}

fn settle_withdrawal(tables: &mut Tables, key: WithdrawalKey, upto: Eseq) -> Result<(), Error> {
    let Some(row) = tables.withdrawals.get_mut(&key)? else { return Ok(()) };
    row.after = row.after.max(upto);
    if row.after >= row.upto {
        tables.withdrawals.remove(&key);
    }
    Ok(())
}

fn settle_mark<K: RowKey>(marks: &mut Table<K, Mark>, key: K, upto: Cseq) -> Result<(), Error> {
    if marks.get(&key)?.is_some_and(|mark| mark.upto <= upto) {
        marks.remove(&key);
    }
    Ok(())
}
