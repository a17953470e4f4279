//! Removes the deliveries that other cells have acknowledged from the backlog.

use cell_store::Error;
use cell_types::Eseq;

use crate::mailboxes::actions::AckDeliveries;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::row::receipt::{DeliveredReceiptKey, OwnReadKey, PendingReceipt, ReadReceiptKey};
use crate::mailboxes::row::withdrawal::WithdrawalKey;
use crate::record::reply::Reply;
use crate::state::key::RowKey;
use crate::state::table::Table;
use crate::state::tables::Tables;
use crate::users::row::member_settings::PendingSettingsKey;

/// Skips rows whose range has moved away. Their new home delivers them again and gets its own acknowledgement.
pub(crate) fn ack_deliveries(tables: &mut Tables, acks: &AckDeliveries) -> Result<Reply, Error> {
    for (backlog_key, upto) in &acks.acked {
        let key = &*backlog_key.0;
        if !tables.owns_backlog_row(backlog_key) {
            continue;
        }
        if let Some(key) = OutboxKey::from_bytes(key) {
            ack_events(tables, key, Eseq::new(*upto))?;
        } else if let Some(key) = ReadReceiptKey::from_bytes(key) {
            ack_receipt(&mut tables.read_receipts, key, *upto)?;
        } else if let Some(key) = DeliveredReceiptKey::from_bytes(key) {
            ack_receipt(&mut tables.delivered_receipts, key, *upto)?;
        } else if let Some(key) = OwnReadKey::from_bytes(key) {
            ack_receipt(&mut tables.own_reads, key, *upto)?;
        } else if let Some(key) = WithdrawalKey::from_bytes(key) {
            ack_withdrawal(tables, key, Eseq::new(*upto))?;
        } else if let Some(key) = PendingSettingsKey::from_bytes(key)
            && tables
                .member_settings
                .get(&key.settings_key())?
                .is_none_or(|settings| settings.changed.as_millis() <= *upto)
        {
            tables.pending_settings.remove(&key);
        }
    }
    Ok(Reply::Done)
}

/// The mailbox's position is authoritative, even if it is lower than the recorded one.
fn ack_events(tables: &mut Tables, key: OutboxKey, upto: Eseq) -> Result<(), Error> {
    let Some(row) = tables.outboxes.get(&key)? else { return Ok(()) };
    let newest = tables.conversations.get(&key.conversation)?.map_or(Eseq::ZERO, |conversation| conversation.eseq);
    if upto >= newest || has_everything(tables, key, upto, newest)? {
        tables.outboxes.remove(&key);
    } else if row.acked != upto
        && let Some(row) = tables.outboxes.get_mut(&key)?
    {
        row.acked = upto;
    }
    Ok(())
}

/// A former member needs no events from after leaving the group.
fn has_everything(tables: &Tables, key: OutboxKey, upto: Eseq, newest: Eseq) -> Result<bool, Error> {
    let group = tables.group(key.conversation)?;
    let member = group.as_ref().and_then(|group| group.known(key.member));
    Ok(member.is_some_and(|member| member.next_event(upto, newest).is_none()))
}

fn ack_withdrawal(tables: &mut Tables, key: WithdrawalKey, upto: Eseq) -> Result<(), Error> {
    let Some(row) = tables.withdrawals.get_mut(&key)? else { return Ok(()) };
    row.after = row.after.max(upto);
    if row.after >= row.upto {
        tables.withdrawals.remove(&key);
    }
    Ok(())
}

fn ack_receipt<K: RowKey>(receipts: &mut Table<K, PendingReceipt>, key: K, upto: u64) -> Result<(), Error> {
    if receipts.get(&key)?.is_some_and(|receipt| PendingReceipt::position(receipt.upto, receipt.at) <= upto) {
        receipts.remove(&key);
    }
    Ok(())
}
