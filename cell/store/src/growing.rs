//! A new block that has only been appended to, kept as the bytes that a checkpoint will write.
//!
//! A decoded message consists of several allocations. By the time of a checkpoint they have left the CPU's caches, and encoding and
//! freeing them cost more than applying the message did. Here an item is encoded while it is still cached, and nothing else is kept.
//! A read decodes a copy of the block. Any other change turns it into an ordinary decoded row.

use super::codec::{self, FIRST_FORMAT};
use super::kind::{Decoded, Kind};

/// Items per block. The count then takes one byte.
pub const ITEMS_MAX: usize = 16;

/// A longer block is kept decoded, because every read would copy it.
pub const LEN_MAX: usize = 8 << 10;

/// What can be appended to a block of type `V`, whose payload is a count, the items, and a trailer.
pub trait Item<V> {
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
pub struct Growing {
    items: Vec<u8>,
    trailer: Vec<u8>,
    /// Item `n` is `items[bounds[n]..bounds[n + 1]]`.
    bounds: [u16; ITEMS_MAX + 1],
    count: u8,
    content_len: usize,
}

impl Growing {
    pub fn new(trailer: &[u8]) -> Self {
        Self { items: Vec::new(), trailer: trailer.to_vec(), bounds: [0; _], count: 0, content_len: 0 }
    }

    /// False, and nothing has changed, if the block would become too long. `scratch` is for the item's bytes.
    pub(crate) fn push<V>(&mut self, item: &impl Item<V>, scratch: &mut Vec<u8>) -> bool {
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
    pub fn item(&self, index: usize) -> Option<&[u8]> {
        (index < self.len()).then(|| &self.items[self.bounds[index].into()..self.bounds[index + 1].into()])
    }

    /// See [`codec::Row::content_len`].
    pub fn content_len(&self) -> usize {
        self.content_len
    }

    pub(crate) fn decode(&self, kind: &Kind) -> Decoded {
        (kind.read)(FIRST_FORMAT, &self.payload().concat()).expect("this process has encoded the block")
    }

    /// See [`codec::encode`].
    pub(crate) fn encode(&self, kind: &Kind, key: &[u8], out: &mut Vec<u8>) {
        kind.layout.begin(FIRST_FORMAT, out);
        self.payload().into_iter().for_each(|part| out.extend_from_slice(part));
        codec::append_checksum(key, out);
    }

    fn payload(&self) -> [&[u8]; 3] {
        [std::slice::from_ref(&self.count), &self.items, &self.trailer]
    }
}
