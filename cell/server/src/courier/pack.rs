//! What is due for one cell, packed into one command: what several members of a group get is in it once.

use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};

use cell_core::record::{Parcel, ParcelKind, TakeParcels};
use cell_core::view::MailboxKind;
use cell_core::{Due, DueKey, DueKind};
use cell_types::{ConversationId, Eseq};

/// Grows until it is sent.
#[derive(Default)]
pub(super) struct Pack {
    keys: Vec<DueKey>,
    take: TakeParcels,
    /// Where each event is. The head or the blank that stands for it with some members has the same number.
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
            DueKind::Events { introduction, prev, events } => {
                let contents = &mut self.take.contents;
                let place = |(eseq, content)| {
                    let place = self.places.entry((conversation, eseq, discriminant(&content))).or_insert_with(|| {
                        contents.push(content);
                        u32::try_from(contents.len() - 1).expect("a pack has few contents")
                    });
                    (eseq, *place)
                };
                ParcelKind::Events { introduction, prev, events: events.into_iter().map(place).collect() }
            }
        };
        self.keys.push(key);
        self.take.parcels.push(Parcel { conversation, lineage, to, what });
    }

    pub(super) fn into_parts(self) -> (Vec<DueKey>, TakeParcels) {
        (self.keys, self.take)
    }
}
