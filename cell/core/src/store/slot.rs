//! A row while it is in memory.

use std::sync::Arc;

use super::codec::{self, Row};
use super::growing::{Growing, Item};
use super::key::RowKey;
use crate::Error;

/// A row in memory; deleted if it has no value.
pub(crate) struct Slot<V> {
    pub(crate) value: Option<Value<V>>,
    pub(super) origin: Origin,
}

/// What the lower layers had under a key when its slot was created.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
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
pub(crate) enum Value<V> {
    Decoded(Arc<V>),
    /// The bytes that arrived from another cell, kept until the row changes. Most such rows are only written, and need
    /// less memory this way.
    Encoded(Box<[u8]>),
    Growing(Box<Growing>),
}

/// A block for a reader that can do without decoding it.
pub(crate) enum Peek<'a, V> {
    Decoded(Arc<V>),
    Growing(&'a Growing),
}

impl<V> Clone for Value<V> {
    fn clone(&self) -> Self {
        match self {
            Self::Decoded(row) => Self::Decoded(Arc::clone(row)),
            Self::Encoded(bytes) => Self::Encoded(bytes.clone()),
            Self::Growing(block) => Self::Growing(block.clone()),
        }
    }
}

impl<V: Row> Value<V> {
    pub(crate) fn read(&self, key: &impl RowKey) -> Result<Arc<V>, Error> {
        match self {
            Self::Decoded(row) => Ok(Arc::clone(row)),
            Self::Encoded(bytes) => codec::decode(key.to_bytes().as_slice(), bytes).map(Arc::new),
            Self::Growing(block) => Ok(Arc::new(block.decode())),
        }
    }

    /// Replaces what is in `out` by the row's bytes.
    pub(crate) fn encode(&self, key: &[u8], out: &mut Vec<u8>) {
        match self {
            Self::Decoded(row) => codec::encode(key, &**row, out),
            Self::Encoded(bytes) => (**bytes).clone_into(out),
            Self::Growing(block) => block.encode::<V>(key, out),
        }
    }

    pub(super) fn change(&mut self, key: &impl RowKey) -> Result<&mut V, Error>
    where
        V: Clone,
    {
        match self {
            Self::Decoded(row) => Ok(Arc::make_mut(row)),
            Self::Encoded(_) | Self::Growing(_) => {
                *self = Self::Decoded(self.read(key)?);
                self.change(key)
            }
        }
    }

    pub(super) fn append(&mut self, key: &impl RowKey, item: impl Item<V>, scratch: &mut Vec<u8>) -> Result<(), Error>
    where
        V: Clone,
    {
        if let Self::Growing(block) = self
            && block.push(&item, scratch)
        {
            return Ok(());
        }
        self.change(key).map(|block| item.push_to(block))
    }
}

impl<V: Row> Slot<V> {
    pub(super) fn read(&self, key: &impl RowKey) -> Result<Option<Arc<V>>, Error> {
        self.value.as_ref().map(|value| value.read(key)).transpose()
    }
}
