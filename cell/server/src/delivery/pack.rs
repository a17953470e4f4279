//! Packs the backlog for one cell into one command. An event for several members of a group is included once.

use std::collections::{HashMap, HashSet};
use std::mem::{Discriminant, discriminant};

use cell_core::record::{Parcel, ParcelKind, TakeParcels};
use cell_core::stored::MailboxKind;
use cell_core::{Due, DueKey, DueKind};
use cell_types::{ConversationId, Eseq};

/// A command under construction.
#[derive(Default)]
pub(super) struct Pack {
    keys: Vec<DueKey>,
    take: TakeParcels,
    /// The index of each event in the contents. The head or the blank that replaces an event for some members has the
    /// same `eseq`.
    places: HashMap<(ConversationId, Eseq, Discriminant<MailboxKind>), u32>,
}

impl Pack {
    pub(super) fn add(&mut self, key: DueKey, due: Due) {
        let Due { conversation, lineage, to, what } = due;
        let what = match what {
            DueKind::Read { of, upto } => ParcelKind::Read { of, upto },
            DueKind::Delivered { of, upto } => ParcelKind::Delivered { of, upto },
            DueKind::Decided(decided) => ParcelKind::Decided(decided),
            DueKind::Withdrawn { messages, upto } => ParcelKind::Withdrawn { messages, upto },
            DueKind::Events { introduction, prev, events, restored, imported } => {
                let contents = &mut self.take.contents;
                let place = |(eseq, content)| {
                    let place = self.places.entry((conversation, eseq, discriminant(&content))).or_insert_with(|| {
                        contents.push(content);
                        u32::try_from(contents.len() - 1).expect("a pack has few contents")
                    });
                    (eseq, *place)
                };
                let events = events.into_iter().map(place).collect();
                ParcelKind::events(introduction, prev, events, restored, imported)
            }
        };
        self.keys.push(key);
        self.take.parcels.push(Parcel { conversation, lineage, to, what });
    }

    /// A user's read receipt precedes their own reply. After the reply it would be redundant, and would produce no
    /// event.
    pub(super) fn into_parts(mut self) -> (Vec<DueKey>, TakeParcels) {
        let Self { keys, take: TakeParcels { contents, parcels }, .. } = &mut self;
        let is_own_mark = |parcel: &Parcel| matches!(&parcel.what, ParcelKind::Read { of, .. } if *of == parcel.to);
        if parcels.iter().any(is_own_mark) {
            let address = |parcel: &Parcel| (parcel.conversation, parcel.to.key());
            let replied: HashSet<_> = parcels.iter().filter(|parcel| is_reply(parcel, contents)).map(address).collect();
            let mut named: Vec<_> = keys.drain(..).zip(parcels.drain(..)).collect();
            named.sort_by_cached_key(|(_, parcel)| !(is_own_mark(parcel) && replied.contains(&address(parcel))));
            (*keys, *parcels) = named.into_iter().unzip();
        }
        (self.keys, self.take)
    }
}

/// Whether the record delivers a message to its own sender.
fn is_reply(parcel: &Parcel, contents: &[MailboxKind]) -> bool {
    let (ParcelKind::Events { events, .. } | ParcelKind::Forked { events, .. } | ParcelKind::Imported { events, .. }) =
        &parcel.what
    else {
        return false;
    };
    let mut events = events.iter().map(|(_, place)| &contents[*place as usize]);
    events.any(|event| matches!(event, MailboxKind::Message { message, .. } if message.sender == parcel.to))
}

#[cfg(test)]
mod tests {
    use cell_core::stored::{Lineage, Message};
    use cell_types::{Cseq, Timestamp, UserId};

    use super::*;

    #[test]
    fn ones_own_mark_goes_before_ones_own_reply_only() {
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
                DueKind::Events { introduction, prev: Eseq::new(1), events, restored: None, imported: None },
                DueKind::Read { of: bob.clone(), upto: Cseq::new(1) },
            ];
            let keys = [0, 1].map(|place| postcard::from_bytes::<DueKey>(&[1, place]).unwrap());
            let mut pack = Pack::default();
            for (key, what) in keys.iter().zip(dues) {
                pack.add(key.clone(), Due { conversation, lineage: Lineage::FIRST, to: bob.clone(), what });
            }
            assert_eq!(pack.into_parts().0, order.map(|place| keys[place].clone()));
        }
    }
}
