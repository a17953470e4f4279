//! Merges three sorted layers of one kind of row. The upper layer wins, and deleted rows are omitted.

use std::iter::Peekable;

use super::disk::StoredRow;
use super::key::KeyBytes;
use super::kind::{Decoded, Kind};
use super::slot::{Slot, Value};
use crate::Error;

/// A row in the uppermost layer that has it. It is decoded only when it is read.
pub enum RowRef<'a> {
    InMemory(&'a Value),
    OnDisk(StoredRow<'a>),
}

impl RowRef<'_> {
    pub(crate) fn read(self, kind: &Kind, key: &KeyBytes) -> Result<Decoded, Error> {
        match self {
            Self::InMemory(value) => value.read(kind, key),
            Self::OnDisk(row) => kind.decode(key.as_slice(), &row.canonical()?),
        }
    }
}

/// Rows in key order.
pub struct Merged<M: Iterator, D: Iterator> {
    active: Peekable<M>,
    base: Peekable<M>,
    disk: Peekable<D>,
}

impl<M: Iterator, D: Iterator> Merged<M, D> {
    pub fn new(active: M, base: M, disk: D) -> Self {
        Self { active: active.peekable(), base: base.peekable(), disk: disk.peekable() }
    }
}

impl<'a, M, D> Iterator for Merged<M, D>
where
    M: Iterator<Item = (KeyBytes, &'a Slot)>,
    D: Iterator<Item = Result<(KeyBytes, StoredRow<'a>), Error>>,
{
    type Item = Result<(KeyBytes, RowRef<'a>), Error>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let on_disk = match self.disk.peek() {
                Some(Ok((key, _))) => Some(*key),
                Some(Err(_)) => return self.disk.next().and_then(Result::err).map(Err),
                None => None,
            };
            let heads = [self.active.peek().map(|(key, _)| *key), self.base.peek().map(|(key, _)| *key), on_disk];
            let key = heads.into_iter().flatten().min()?;
            // Advances every layer that is at this key. The uppermost one provides the row.
            let active = self.active.next_if(|(at, _)| *at == key);
            let base = self.base.next_if(|(at, _)| *at == key);
            let disk = if on_disk == Some(key) { self.disk.next().and_then(Result::ok) } else { None };
            let row_ref = match active.or(base) {
                Some((_, slot)) => slot.value.as_ref().map(RowRef::InMemory),
                None => disk.map(|(_, row)| RowRef::OnDisk(row)),
            };
            if let Some(row_ref) = row_ref {
                return Some(Ok((key, row_ref)));
            }
        }
    }
}
