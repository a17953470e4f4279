//! A new block that has only been appended to, kept as the bytes that a checkpoint will write.
//!
//! A decoded message consists of several allocations. By the time of a checkpoint they have left the CPU's caches, and encoding and
//! freeing them cost more than applying the message did. Here an item is encoded while it is still cached, and nothing else is kept.
//! A read decodes a copy of the block. Any other change turns it into an ordinary decoded row.

use super::codec::{self, FIRST_FORMAT};
use super::kind::{Decoded, Kind};

/// Items per block. The count then takes one byte.
const ITEMS_MAX: usize = 16;

/// A longer block is kept decoded, because every read would copy it.
const LEN_MAX: usize = 8 << 10;

/// What can be appended to a block of type `V`, whose payload is a count, the items, and a trailer.
pub(crate) trait Item<V> {
    /// The trailer of a block without items.
    const TRAILER: &'static [u8];

    fn write(&self, out: &mut Vec<u8>);

    /// What this item adds to the end of the trailer.
    fn trailer(&self) -> &[u8];

    /// What it adds to [`codec::Row::content_len`].
    fn content_len(&self) -> usize;

    /// Appends it to a decoded block.
    fn push_to(self, block: &mut V);
}

#[derive(Clone)]
pub(crate) struct Growing {
    items: Vec<u8>,
    trailer: Vec<u8>,
    /// Item `n` is `items[bounds[n]..bounds[n + 1]]`.
    bounds: [u16; ITEMS_MAX + 1],
    count: u8,
    content_len: usize,
}

impl Growing {
    pub(super) fn new(trailer: &[u8]) -> Self {
        Self { items: Vec::new(), trailer: trailer.to_vec(), bounds: [0; _], count: 0, content_len: 0 }
    }

    /// False, and nothing has changed, if the block would become too long. `scratch` is for the item's bytes.
    pub(super) fn push<V>(&mut self, item: &impl Item<V>, scratch: &mut Vec<u8>) -> bool {
        let count = self.len();
        if count == ITEMS_MAX || item.content_len() > LEN_MAX {
            return false;
        }
        scratch.clear();
        item.write(scratch);
        let end = self.items.len() + scratch.len();
        if end > LEN_MAX {
            return false;
        }
        // Room for twice as many items of about this length, but not for more than a block takes.
        let expected = count.max(2).min(ITEMS_MAX - count);
        for (bytes, more) in [(&mut self.items, scratch.as_slice()), (&mut self.trailer, item.trailer())] {
            if bytes.spare_capacity_mut().len() < more.len() {
                bytes.reserve_exact((expected * (more.len() + 4)).min(LEN_MAX - bytes.len()));
            }
            bytes.extend_from_slice(more);
        }
        self.count += 1;
        self.bounds[count + 1] = end as u16;
        self.content_len += item.content_len();
        true
    }

    pub(crate) fn len(&self) -> usize {
        self.count.into()
    }

    /// The bytes of one item.
    pub(crate) fn item(&self, index: usize) -> Option<&[u8]> {
        (index < self.len()).then(|| &self.items[self.bounds[index].into()..self.bounds[index + 1].into()])
    }

    /// See [`codec::Row::content_len`].
    pub(crate) fn content_len(&self) -> usize {
        self.content_len
    }

    pub(super) fn decode(&self, kind: &Kind) -> Decoded {
        (kind.read)(FIRST_FORMAT, &self.payload().concat()).expect("this process has encoded the block")
    }

    /// See [`codec::encode`].
    pub(super) fn encode(&self, kind: &Kind, key: &[u8], out: &mut Vec<u8>) {
        kind.layout.begin(FIRST_FORMAT, out);
        self.payload().into_iter().for_each(|part| out.extend_from_slice(part));
        codec::append_checksum(key, out);
    }

    fn payload(&self) -> [&[u8]; 3] {
        [std::slice::from_ref(&self.count), &self.items, &self.trailer]
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;
    use std::sync::Arc;

    use cell_types::{Cseq, Eseq, MessageId, Useq};
    use proptest::prelude::*;

    use super::*;
    use crate::row::{MailboxBlock, MessageBlock, MessageRef, NewMessage, PushKey};
    use crate::store::kind::typed;
    use crate::store::slot::{Peek, Value};
    use crate::store::{Row, RowKey};
    use crate::stored::{MailboxEntry, MailboxKind, Message, MessageFlags};
    use crate::tests::test_cell::*;

    fn message((index, len): (usize, &usize)) -> Message {
        Message {
            cseq: Cseq::new(index as u64 + 1),
            eseq: Eseq::new(300),
            sender: user("alice"),
            mid: Some(MessageId::from_u128(index as u128)),
            ts: START,
            body: Some(body(&"7".repeat(*len))),
            flags: MessageFlags::default(),
            revision: 0,
            re: None,
            reactions: Vec::new(),
            exp: None,
        }
    }

    /// Appends the items both ways, and compares after each.
    fn grow<V, I>(items: impl Iterator<Item = [I; 2]>, check: impl Fn(Peek<'_, V>, Peek<'_, V>))
    where
        V: Row + Clone + Default + PartialEq + Debug,
        I: Item<V>,
    {
        let (kind, key) = (&Kind::of::<PushKey, V>(), PushKey(user("alice").key()).to_bytes());
        let (mut value, mut expected) = (Value::Growing(Box::new(Growing::new(I::TRAILER))), V::default());
        for [item, again] in items {
            value.append(kind, &key, item, &mut Vec::new()).unwrap();
            again.push_to(&mut expected);
            assert_eq!(*typed::<V>(value.read(kind, &key).unwrap()), expected);
            let [mut bytes, mut expected_bytes] = [Vec::new(), Vec::new()];
            value.encode(kind, &key, &mut bytes);
            codec::encode(key.as_slice(), &expected, &mut expected_bytes);
            assert_eq!(bytes, expected_bytes);
            if let Value::Growing(block) = &value {
                assert_eq!(block.content_len(), expected.content_len());
                check(Peek::Growing(block), Peek::Decoded(Arc::new(expected.clone())));
            } else {
                assert!(bytes.len() > LEN_MAX, "a short block was decoded");
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn a_growing_block_equals_a_decoded_one(lens in prop::collection::vec(1..1_500_usize, 1..=ITEMS_MAX)) {
            let messages: Vec<_> = lens.iter().enumerate().map(message).collect();
            let items = messages.iter().map(|message| [(); 2].map(|()| NewMessage(message, [message.cseq.get() as u8; 16])));
            grow::<MessageBlock, _>(items, |growing, decoded| {
                let all = |block| (1..=16).map(|cseq| Peek::<MessageBlock>::message(block, Cseq::new(cseq))).collect();
                let [growing, decoded]: [Vec<Option<MessageRef<'_>>>; 2] = [&growing, &decoded].map(all);
                assert_eq!(growing, decoded);
            });

            let conversation = direct("alice", "bob");
            let entry = |(message, len): (&Message, &usize)| {
                let kind = match len % 3 {
                    0 => MailboxKind::Conversation { conversation, with: user("bob") },
                    1 => MailboxKind::Read { conversation, user: user("bob"), upto: message.cseq },
                    _ => MailboxKind::Message { conversation, message: message.clone() },
                };
                [(); 2].map(|()| Arc::new(MailboxEntry { at: START, kind: kind.clone() }))
            };
            grow::<MailboxBlock, _>(messages.iter().zip(&lens).map(entry), |growing, decoded| {
                for useq in (1..=16).map(Useq::new) {
                    assert_eq!(growing.message(useq), decoded.message(useq));
                }
            });
        }
    }
}
