//! Packs the backlog for one cell into one command. An event for several members of a group is included once.

use std::collections::{HashMap, HashSet};
use std::mem::{Discriminant, discriminant};

use cell_core::mailboxes::MailboxKind;
use cell_core::record::{ApplyDeliveries, DeliveryKind, DeliveryRecord};
use cell_core::{BacklogKey, PendingDelivery, PendingKind};
use cell_types::{ConversationId, Eseq};

/// A command under construction.
#[derive(Default)]
pub(super) struct Batch {
    keys: Vec<BacklogKey>,
    take: ApplyDeliveries,
    /// The index of each event in the contents. The head or the blank that replaces an event for some members has the
    /// same `eseq`.
    indexes: HashMap<(ConversationId, Eseq, Discriminant<MailboxKind>), u32>,
}

impl Batch {
    pub(super) fn add(&mut self, key: BacklogKey, due: PendingDelivery) {
        let PendingDelivery { conversation, lineage, to, kind } = due;
        let kind = match kind {
            PendingKind::Read { of, upto } => DeliveryKind::Read { of, upto },
            PendingKind::Delivered { of, upto } => DeliveryKind::Delivered { of, upto },
            PendingKind::Own(kind) => kind,
            PendingKind::Settings(decided) => DeliveryKind::Settings(decided),
            PendingKind::Withdrawn { messages, upto } => DeliveryKind::Withdrawn { messages, upto },
            PendingKind::Events { introduction, prev, events, restored, imported } => {
                let contents = &mut self.take.contents;
                let index = |(eseq, content)| {
                    let index = self.indexes.entry((conversation, eseq, discriminant(&content))).or_insert_with(|| {
                        contents.push(content);
                        u32::try_from(contents.len() - 1).expect("a pack has few contents")
                    });
                    (eseq, *index)
                };
                let events = events.into_iter().map(index).collect();
                DeliveryKind::events(introduction, prev, events, restored, imported)
            }
        };
        self.keys.push(key);
        self.take.records.push(DeliveryRecord { conversation, lineage, to, kind });
    }

    /// A user's read receipt precedes their own reply. After the reply it would be redundant, and would produce no
    /// event.
    pub(super) fn into_parts(mut self) -> (Vec<BacklogKey>, ApplyDeliveries) {
        let Self { keys, take: ApplyDeliveries { contents, records }, .. } = &mut self;
        let is_own_receipt = |record: &DeliveryRecord| match &record.kind {
            DeliveryKind::Read { of, .. } => *of == record.to,
            kind => matches!(kind, DeliveryKind::OwnRead { .. }),
        };
        if records.iter().any(is_own_receipt) {
            let address = |record: &DeliveryRecord| (record.conversation, record.to.key());
            let replied: HashSet<_> = records.iter().filter(|record| is_reply(record, contents)).map(address).collect();
            let mut keyed: Vec<_> = keys.drain(..).zip(records.drain(..)).collect();
            keyed.sort_by_cached_key(|(_, record)| !(is_own_receipt(record) && replied.contains(&address(record))));
            (*keys, *records) = keyed.into_iter().unzip();
        }
        (self.keys, self.take)
    }
}

/// Whether the record delivers a message to its own sender.
fn is_reply(record: &DeliveryRecord, contents: &[MailboxKind]) -> bool {
    let (DeliveryKind::Events { events, .. }
    | DeliveryKind::Forked { events, .. }
    | DeliveryKind::Imported { events, .. }) = &record.kind
    else {
        return false;
    };
    let mut events = events.iter().map(|(_, index)| &contents[*index as usize]);
    events.any(|event| matches!(event, MailboxKind::Message { message, .. } if message.sender == record.to))
}

#[cfg(test)]
mod tests {
    use cell_core::mailboxes::{Lineage, Message};
    use cell_types::{Cseq, Timestamp, UserId};

    use super::*;

    #[test]
    fn a_read_receipt_precedes_only_its_users_own_reply() {
        let [alice, bob] = ["alice", "bob"].map(|name| name.parse::<UserId>().unwrap());
        let conversation = ConversationId::direct(&alice, &bob);
        for (sender, order) in [(&bob, [1, 0]), (&alice, [0, 1])] {
            let (cseq, eseq, sender, ts) = (Cseq::new(2), Eseq::new(2), sender.clone(), Timestamp::default());
            let (mid, body, re, exp, reactions) = Default::default();
            let message = Message {
                cseq,
                eseq,
                sender,
                mid,
                ts,
                body,
                revision: 0,
                flags: Default::default(),
                re,
                reactions,
                exp,
            };
            let introduction = MailboxKind::Conversation { conversation, with: alice.clone() };
            let events = vec![(eseq, MailboxKind::Message { conversation, message })];
            let dues = [
                PendingKind::Events { introduction, prev: Eseq::new(1), events, restored: None, imported: None },
                PendingKind::Read { of: bob.clone(), upto: Cseq::new(1) },
            ];
            let keys = [0, 1].map(|index| postcard::from_bytes::<BacklogKey>(&[1, index]).unwrap());
            let mut batch = Batch::default();
            for (key, what) in keys.iter().zip(dues) {
                batch.add(
                    key.clone(),
                    PendingDelivery { conversation, lineage: Lineage::FIRST, to: bob.clone(), kind: what },
                );
            }
            assert_eq!(batch.into_parts().0, order.map(|index| keys[index].clone()));
        }
    }
}
