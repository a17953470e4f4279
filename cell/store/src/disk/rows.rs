//! Reads the rows of a checkpoint, which are those of the tree unless a run has a newer record.

use std::borrow::Cow;
use std::iter::Peekable;
use std::ops::Bound::{self, Included};

use super::Disk;
use crate::Error;
use crate::guarded::{Rows, Slice};
use crate::key::{KeyBytes, head_of, hex};
use crate::kind::{Decoded, Kind};
use crate::runs::Newest;

/// A row as it is stored in the file.
pub struct StoredRow<'d> {
    place: Place<'d>,
    disk: &'d Disk,
}

enum Place<'d> {
    Tree(Slice<'d>, Slice<'d>),
    Run(KeyBytes, Vec<u8>),
}

impl StoredRow<'_> {
    pub(super) fn key(&self) -> &[u8] {
        match &self.place {
            Place::Tree(key, _) => key.value(),
            Place::Run(key, _) => key.as_slice(),
        }
    }

    pub(crate) fn canonical(&self) -> Result<Cow<'_, [u8]>, Error> {
        let stored = match &self.place {
            Place::Tree(_, value) => value.value(),
            Place::Run(_, value) => value,
        };
        self.disk.canonical(self.key(), stored)
    }
}

impl Disk {
    pub fn get(&self, kind: &Kind, key: &KeyBytes) -> Result<Option<Decoded>, Error> {
        if kind.keys.is_due && self.due.as_ref().is_some_and(|due| !due.contains(key.as_slice())) {
            return Ok(None);
        }
        self.read(key.as_slice(), |row| kind.decode(key.as_slice(), &row))
    }

    /// The canonical bytes of a row.
    pub fn raw(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        self.read(key, |row| Ok(row.into_owned()))
    }

    fn read<T>(&self, key: &[u8], take: impl FnOnce(Cow<'_, [u8]>) -> Result<T, Error>) -> Result<Option<T>, Error> {
        match self.runs.get(key)? {
            Some((_, stored)) => stored.map(|stored| take(self.canonical(key, &stored)?)).transpose(),
            None => self.rows.get(key)?.map(|stored| take(self.canonical(key, stored.value())?)).transpose(),
        }
    }

    /// Rows from `first` to `last`, both included, in key order. None is decoded yet.
    pub fn range(
        &self,
        kind: &'static Kind,
        first: KeyBytes,
        last: KeyBytes,
    ) -> Result<impl Iterator<Item = Result<(KeyBytes, StoredRow<'_>), Error>>, Error> {
        let head = Some(head_of(first.as_slice())).filter(|head| last.as_slice().starts_with(head));
        let rows = self.rows_from(Included(first.as_slice()), head)?;
        Ok(rows.take_while(move |row| !row.as_ref().is_ok_and(|row| row.key() > last.as_slice())).map(|row| {
            let row = row?;
            let malformed = || Error::Corrupt(format!("a row has a malformed key: {}", hex(row.key())));
            Ok((kind.key(row.key()).ok_or_else(malformed)?, row))
        }))
    }

    /// The first key at or after these bytes. Its row may have been deleted by a recent checkpoint.
    pub fn seek(&self, from: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        let in_tree = self.rows.from(Included(from))?.next().transpose()?.map(|(key, _)| key.value().to_vec());
        Ok(in_tree.into_iter().chain(self.runs.seek(from)?.map(|key| key.as_slice().to_vec())).min())
    }

    /// For `head`, see [`crate::runs::Runs::from`].
    pub(super) fn rows_from(&self, first: Bound<&[u8]>, head: Option<&[u8]>) -> Result<Merged<'_>, Error> {
        Ok(Merged { disk: self, tree: self.rows.from(first)?.peekable(), runs: self.runs.from(first, head)? })
    }
}

/// Rows in key order.
pub(super) struct Merged<'d> {
    disk: &'d Disk,
    tree: Peekable<Rows<'d>>,
    runs: Newest<'d>,
}

impl<'d> Merged<'d> {
    fn next_place(&mut self) -> Result<Option<Place<'d>>, Error> {
        loop {
            let in_runs = self.runs.peek();
            let is_first = |key: &Slice<'_>| in_runs.is_none_or(|in_runs| key.value() < in_runs);
            if let Some(row) = self.tree.next_if(|row| row.as_ref().map_or(true, |(key, _)| is_first(key))) {
                return row.map(|(key, value)| Some(Place::Tree(key, value)));
            }
            let Some((key, stored)) = self.runs.next()? else { return Ok(None) };
            self.tree.next_if(|row| row.as_ref().is_ok_and(|(older, _)| older.value() == key.as_slice()));
            if let Some(stored) = stored {
                return Ok(Some(Place::Run(key, stored)));
            }
        }
    }
}

impl<'d> Iterator for Merged<'d> {
    type Item = Result<StoredRow<'d>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.next_place().transpose()?.map(|place| StoredRow { place, disk: self.disk }))
    }
}
