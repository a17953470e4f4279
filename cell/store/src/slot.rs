//! A row while it is in memory.

use std::sync::Arc;

use super::codec::Row;
use super::growing::{Growing, Item};
use super::key::KeyBytes;
use super::kind::{AnyRow, Decoded, Kind, typed_mut};
use crate::Error;

/// A row in memory; deleted if it has no value.
pub struct Slot {
    pub value: Option<Value>,
    pub(crate) origin: Origin,
}

/// What the lower layers had under a key when its slot was created.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A lower layer may have a row.
    Stored,
    /// Like `Stored`, and the row arrives or leaves with its range.
    Moved,
    /// No lower layer has a row, so deleting this one leaves nothing to write.
    Free,
    /// Like `Free`, and the key has never had a row.
    Unused,
}

/// How a row is kept in memory.
#[derive(Clone)]
pub enum Value {
    Decoded(Decoded),
    /// The bytes that arrived from another cell, kept until the row changes. Most such rows are only written, and need
    /// less memory this way.
    Encoded(Box<[u8]>),
    Growing(Box<Growing>),
}

/// A block for a reader that can do without decoding it.
pub enum Peek<'a, V: ?Sized> {
    Decoded(Arc<V>),
    Growing(&'a Growing),
}

impl<V: crate::Row> Peek<'_, V> {
    /// See [`crate::Row::content_len`].
    pub fn content_len(&self) -> usize {
        match self {
            Self::Decoded(block) => block.content_len(),
            Self::Growing(block) => block.content_len(),
        }
    }
}

impl Value {
    pub fn read(&self, kind: &Kind, key: &KeyBytes) -> Result<Decoded, Error> {
        match self {
            Self::Decoded(row) => Ok(Arc::clone(row)),
            Self::Encoded(bytes) => kind.decode(key.as_slice(), bytes),
            Self::Growing(block) => Ok(block.decode(kind)),
        }
    }

    /// Replaces what is in `out` by the row's bytes.
    pub fn encode(&self, kind: &Kind, key: &KeyBytes, out: &mut Vec<u8>) {
        match self {
            Self::Decoded(row) => row.encode(key.as_slice(), out),
            Self::Encoded(bytes) => (**bytes).clone_into(out),
            Self::Growing(block) => block.encode(kind, key.as_slice(), out),
        }
    }

    /// The row, which is copied first if a reader or a checkpoint shares it.
    pub fn change(&mut self, kind: &Kind, key: &KeyBytes) -> Result<&mut dyn AnyRow, Error> {
        match self {
            Self::Decoded(row) => {
                if Arc::strong_count(row) > 1 {
                    *row = row.duplicate();
                }
                Ok(Arc::get_mut(row).expect("this is the only reference"))
            }
            Self::Encoded(_) | Self::Growing(_) => {
                *self = Self::Decoded(self.read(kind, key)?);
                self.change(kind, key)
            }
        }
    }

    pub fn append<V: Row>(
        &mut self,
        kind: &Kind,
        key: &KeyBytes,
        item: impl Item<V>,
        scratch: &mut Vec<u8>,
    ) -> Result<(), Error> {
        if let Self::Growing(block) = self
            && block.push(&item, scratch)
        {
            return Ok(());
        }
        self.change(kind, key).map(|block| item.push_to(typed_mut(block)))
    }
}

impl Slot {
    pub fn read(&self, kind: &Kind, key: &KeyBytes) -> Result<Option<Decoded>, Error> {
        self.value.as_ref().map(|value| value.read(kind, key)).transpose()
    }
}
