//! Applies deliveries from other cells to local mailboxes: in order, and each event once, however often it arrives.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{Cseq, Eseq, UserKey};

use super::deliver::{Outcome, deliver, reintroduce};
use super::delivery::{Addressee, Delivery, Origin};
use super::imported::mark_imported_read;
use super::rewind::rewind;
use super::watermark::{Watermark, deliver_watermark};
use crate::groups::command::recall;
use crate::mailboxes::actions::{ApplyDeliveries, DeliveryAck, DeliveryKind, DeliveryRecord, ForkInfo, ImportedPrefix};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::receipt::PendingReceipt;
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::messages::command::mark_read::adopt_read;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::state::tables::Tables;
use crate::users::command::arrange::unmark;
use crate::users::command::member_settings;

pub(crate) fn apply_deliveries(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    batch: &ApplyDeliveries,
) -> Result<Reply, Error> {
    let at = tables.position.log_time;
    let entry = |kind: &MailboxKind| Arc::new(MailboxEntry { at, kind: kind.clone() });
    let entries: Vec<_> = batch.contents.iter().map(entry).collect();
    let mut acks = Vec::with_capacity(batch.records.len());
    for record in &batch.records {
        let key = record.to.key();
        acks.push(if tables.owns(record.kind.destination(record.conversation, key.placement)) {
            DeliveryAck::Upto(apply_record(tables, effects, key, record, &entries)?)
        } else {
            DeliveryAck::NotOwner
        });
    }
    Ok(Reply::Delivered(acks))
}

/// Applies one record. Returns the position to acknowledge.
fn apply_record(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    record: &DeliveryRecord,
    entries: &[Arc<MailboxEntry>],
) -> Result<u64, Error> {
    let (of, watermark, upto) = match &record.kind {
        DeliveryKind::Events { introduction, prev, events } => {
            let events = Events { introduction, prev: *prev, events, restored: None, imported: None };
            return apply_in_era(tables, effects, key, record, &events, entries);
        }
        DeliveryKind::Forked { restored, introduction, prev, events } => {
            let events = Events { introduction, prev: *prev, events, restored: Some(restored), imported: None };
            return apply_in_era(tables, effects, key, record, &events, entries);
        }
        DeliveryKind::Imported { imported, restored, introduction, prev, events } => {
            let (restored, imported) = (restored.as_deref(), Some(*imported));
            let events = Events { introduction, prev: *prev, events, restored, imported };
            return apply_in_era(tables, effects, key, record, &events, entries);
        }
        DeliveryKind::Settings(update) => {
            let changed = member_settings::apply(
                tables,
                effects,
                (&record.to, key),
                record.conversation,
                record.lineage,
                update,
            )?;
            return Ok(changed.as_millis());
        }
        DeliveryKind::Withdrawn { messages, upto } => {
            recall::apply(
                tables,
                MemberKey { user: key, conversation: record.conversation },
                record.lineage,
                messages,
            )?;
            return Ok(upto.get());
        }
        DeliveryKind::MarkRead { upto } => {
            adopt_read(tables, effects, (record.conversation, record.lineage.incarnation), (&record.to, *upto))?;
            return Ok(upto.get());
        }
        DeliveryKind::OwnRead { upto, at, unmarks } => {
            let (user, conversation) = (&record.to, record.conversation);
            if !deliver_watermark(
                tables,
                effects,
                (user, key),
                (conversation, record.lineage),
                (user, Watermark::Read(*upto)),
            )? {
                return Ok(0);
            }
            if *unmarks {
                unmark(tables, effects, user, MemberKey { user: key, conversation }, *at)?;
            }
            return Ok(PendingReceipt::position(*upto, Some(*at)));
        }
        DeliveryKind::Read { of, upto } => (of, Watermark::Read(*upto), upto),
        DeliveryKind::Delivered { of, upto } => (of, Watermark::Delivered(*upto), upto),
    };
    let is_known =
        deliver_watermark(tables, effects, (&record.to, key), (record.conversation, record.lineage), (of, watermark))?;
    // The conversation, or the notice of its recovery, has not arrived yet. The receipt is delivered again afterwards.
    Ok(if is_known { upto.get() } else { 0 })
}

/// The fields that all kinds of event deliveries share.
struct Events<'a> {
    introduction: &'a MailboxKind,
    prev: Eseq,
    events: &'a [(Eseq, u32)],
    restored: Option<&'a ForkInfo>,
    imported: Option<ImportedPrefix>,
}

/// Rewinds the mailbox to a restored conversation's era if necessary, and applies the events.
fn apply_in_era(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    record: &DeliveryRecord,
    events: &Events<'_>,
    entries: &[Arc<MailboxEntry>],
) -> Result<u64, Error> {
    let at = MemberKey { user: key, conversation: record.conversation };
    if let Some(restored) = events.restored
        && tables.members.get(&at)?.is_some_and(|member| member.incarnation < record.lineage.incarnation)
    {
        rewind(tables, effects, at, record.lineage, &restored.forks)?;
    }
    let upto = apply_events(tables, effects, key, record, events, entries)?;
    // Skipped if the mailbox is further ahead, because the user may have left since.
    if let Some(restored) = events.restored.filter(|restored| restored.newest == upto) {
        let to = Addressee { user: &record.to, key, since: Cseq::ZERO };
        reintroduce(tables, effects, to, (record.conversation, record.lineage), restored, events.introduction)?;
    }
    Ok(upto.get())
}

fn apply_events(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    record: &DeliveryRecord,
    events: &Events<'_>,
    entries: &[Arc<MailboxEntry>],
) -> Result<Eseq, Error> {
    let Events { introduction, mut prev, events, imported, .. } = *events;
    let mut upto = prev;
    for (eseq, content) in events {
        let Some(entry) = entries.get(*content as usize) else { break };
        let is_linked = !matches!(entry.kind, MailboxKind::Head { .. }) || imported.is_some_and(|it| it.is_ordered);
        let delivery = Delivery {
            conversation: record.conversation,
            lineage: record.lineage,
            to: Addressee { user: &record.to, key, since: Cseq::ZERO },
            introduction,
            prev: is_linked.then_some(prev),
            eseq: *eseq,
            entry,
            origin: Origin::Record,
        };
        upto = match deliver(tables, effects, &delivery)? {
            Outcome::Accepted => {
                let (of, imported) = ((record.conversation, record.lineage), imported.map_or(Cseq::ZERO, |it| it.upto));
                mark_imported_read(tables, effects, (&record.to, key), of, &entry.kind, imported)?;
                *eseq
            }
            // The mailbox already has this event, and perhaps the next ones.
            Outcome::OutOfOrder(upto) if upto >= *eseq => upto,
            Outcome::OutOfOrder(upto) => return Ok(upto),
        };
        prev = *eseq;
    }
    Ok(upto)
}
