//! Applies deliveries from other cells to local mailboxes: in order, and each event once, however often it arrives.

use std::sync::Arc;

use cell_types::{Cseq, Eseq, UserKey};

use super::deliver::{Taken, deliver, reintroduce};
use super::delivery::{Addressee, Delivery};
use super::imported::mark_imported_read;
use super::rewind::rewind;
use super::watermark::{Watermark, deliver_watermark};
use crate::command::group::recall;
use crate::command::user::personal;
use crate::record::{ImportedPrefix, Parcel, ParcelKind, Receipt, Restored, TakeParcels};
use crate::row::MemberKey;
use crate::stored::{MailboxEntry, MailboxKind};
use crate::tables::Tables;
use crate::{Effect, Error, Reply};

pub(in crate::command) fn take_parcels(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    take: &TakeParcels,
) -> Result<Reply, Error> {
    let at = tables.position.log_time;
    let entry = |kind: &MailboxKind| Arc::new(MailboxEntry { at, kind: kind.clone() });
    let entries: Vec<_> = take.contents.iter().map(entry).collect();
    let mut receipts = Vec::with_capacity(take.parcels.len());
    for parcel in &take.parcels {
        let key = parcel.to.key();
        receipts.push(if tables.owns(key.placement) {
            Receipt::Upto(take_parcel(tables, effects, key, parcel, &entries)?)
        } else {
            Receipt::Elsewhere
        });
    }
    Ok(Reply::Taken(receipts))
}

/// Applies one record. Returns the position to acknowledge.
fn take_parcel(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    parcel: &Parcel,
    entries: &[Arc<MailboxEntry>],
) -> Result<u64, Error> {
    let (of, watermark, upto) = match &parcel.what {
        ParcelKind::Events { introduction, prev, events } => {
            let events = Events { introduction, prev: *prev, events, restored: None, imported: None };
            return take_in_era(tables, effects, key, parcel, &events, entries);
        }
        ParcelKind::Forked { restored, introduction, prev, events } => {
            let events = Events { introduction, prev: *prev, events, restored: Some(restored), imported: None };
            return take_in_era(tables, effects, key, parcel, &events, entries);
        }
        ParcelKind::Imported { imported, restored, introduction, prev, events } => {
            let (restored, imported) = (restored.as_deref(), Some(*imported));
            let events = Events { introduction, prev: *prev, events, restored, imported };
            return take_in_era(tables, effects, key, parcel, &events, entries);
        }
        ParcelKind::Decided(decided) => {
            let changed =
                personal::take(tables, effects, (&parcel.to, key), parcel.conversation, parcel.lineage, decided)?;
            return Ok(changed.as_millis());
        }
        ParcelKind::Withdrawn { messages, upto } => {
            recall::take(tables, MemberKey { user: key, conversation: parcel.conversation }, parcel.lineage, messages)?;
            return Ok(upto.get());
        }
        ParcelKind::Read { of, upto } => (of, Watermark::Read(*upto), upto),
        ParcelKind::Delivered { of, upto } => (of, Watermark::Delivered(*upto), upto),
    };
    let is_known =
        deliver_watermark(tables, effects, (&parcel.to, key), (parcel.conversation, parcel.lineage), (of, watermark))?;
    // The conversation, or the notice of its recovery, has not arrived yet. The receipt is delivered again afterwards.
    Ok(if is_known { upto.get() } else { 0 })
}

/// The fields that all kinds of event deliveries share.
struct Events<'a> {
    introduction: &'a MailboxKind,
    prev: Eseq,
    events: &'a [(Eseq, u32)],
    restored: Option<&'a Restored>,
    imported: Option<ImportedPrefix>,
}

/// Rewinds the mailbox to a restored conversation's era if necessary, and applies the events.
fn take_in_era(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    parcel: &Parcel,
    events: &Events<'_>,
    entries: &[Arc<MailboxEntry>],
) -> Result<u64, Error> {
    let at = MemberKey { user: key, conversation: parcel.conversation };
    if let Some(restored) = events.restored
        && tables.members.get(&at)?.is_some_and(|member| member.incarnation < parcel.lineage.incarnation)
    {
        rewind(tables, effects, at, parcel.lineage, &restored.forks)?;
    }
    let upto = take_events(tables, effects, key, parcel, events, entries)?;
    // Skipped if the mailbox is further ahead, because the user may have left since.
    if let Some(restored) = events.restored.filter(|restored| restored.newest == upto) {
        let to = Addressee { user: &parcel.to, key, since: Cseq::ZERO };
        reintroduce(tables, effects, to, (parcel.conversation, parcel.lineage), restored)?;
    }
    Ok(upto.get())
}

fn take_events(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    parcel: &Parcel,
    events: &Events<'_>,
    entries: &[Arc<MailboxEntry>],
) -> Result<Eseq, Error> {
    let Events { introduction, mut prev, events, imported, .. } = *events;
    let mut upto = prev;
    for (eseq, content) in events {
        let Some(entry) = entries.get(*content as usize) else { break };
        let is_linked = !matches!(entry.kind, MailboxKind::Head { .. }) || imported.is_some_and(|it| it.is_ordered);
        let delivery = Delivery {
            conversation: parcel.conversation,
            lineage: parcel.lineage,
            to: Addressee { user: &parcel.to, key, since: Cseq::ZERO },
            introduction,
            prev: is_linked.then_some(prev),
            eseq: *eseq,
            entry,
        };
        upto = match deliver(tables, effects, &delivery)? {
            Taken::Yes => {
                let (of, imported) = ((parcel.conversation, parcel.lineage), imported.map_or(Cseq::ZERO, |it| it.upto));
                mark_imported_read(tables, effects, (&parcel.to, key), of, &entry.kind, imported)?;
                *eseq
            }
            // The mailbox already has this event, and perhaps the next ones.
            Taken::Only(upto) if upto >= *eseq => upto,
            Taken::Only(upto) => return Ok(upto),
        };
        prev = *eseq;
    }
    Ok(upto)
}
