//! Compaction: copying the state into a new file with full pages, while checkpoints continue to change the old one.
//!
//! The copy walks the keys in order. Each checkpoint reports the keys that it changed, and the next step copies those again that the
//! walk has passed. So after every step, the passed part of the new file equals that of the newest checkpoint.
//!
//! The order of calls is [`Rewrite::begin`], [`Rewrite::step`] until it returns true, and then, with no checkpoint in
//! between, [`Rewrite::finish`].

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};

use redb::Database;

use super::{Disk, Part, Writer, write, write_step};
use crate::Error;
use crate::codec::check_sum;
use crate::schema::Schema;

/// A key in either table. The order is that of the walk.
pub(super) type Key = (Part, Vec<u8>);

/// A copy in progress. Dropping it aborts the copy, and leaves a file that [`Disk::open`] refuses.
pub struct Rewrite {
    database: Database,
    schema: &'static Schema,
    journal: Arc<Journal>,
    walk: Walk,
}

/// What checkpoints have done since the last step.
pub(super) struct Journal(Mutex<Changes>);

struct Changes {
    newest: Arc<Disk>,
    keys: BTreeSet<Key>,
}

#[derive(Clone)]
struct Walk {
    /// The last key that was copied. `None` after the end.
    upto: Option<Key>,
    bytes: u64,
}

/// A complete copy that is open.
pub struct RewrittenFile {
    pub disk: Arc<Disk>,
}

impl Rewrite {
    /// No checkpoint may be under way, and `disk` must be the newest. An earlier rewrite of the file must have been dropped.
    pub fn begin(disk: &Arc<Disk>, database: Database) -> Option<Self> {
        let mut follower = disk.file.follower();
        if follower.strong_count() > 0 {
            return None;
        }
        let journal = Arc::new(Journal(Mutex::new(Changes { newest: Arc::clone(disk), keys: BTreeSet::new() })));
        *follower = Arc::downgrade(&journal);
        Some(Self {
            database,
            schema: disk.file.schema,
            journal,
            walk: Walk { upto: Some((Part::Cell, Vec::new())), bytes: 0 },
        })
    }

    /// Copies the rows that checkpoints have changed since the last call, and then about `bytes` more, in one commit. Blocks.
    /// True once the walk has reached the end.
    ///
    /// The changed keys are kept in memory until the next call, so it should follow within a few checkpoints.
    pub fn step(&mut self, bytes: usize) -> Result<bool, Error> {
        let (disk, keys) = self.journal.take();
        let mut walk = self.walk.clone();
        let written = write_step(&self.database, self.schema, |writer| {
            writer.set_progress(Some(&[]))?;
            walk.copy_changed(&disk, &keys, writer)?;
            walk.advance(&disk, bytes, writer)
        });
        written.inspect_err(|_| self.journal.changes().keys.extend(keys))?;
        self.walk = walk;
        Ok(self.walk.upto.is_none())
    }

    /// How much of [`Disk::total_bytes`] the walk has copied.
    pub fn bytes_copied(&self) -> u64 {
        self.walk.bytes
    }

    /// Copies the last changes, verifies the row count, and makes the file a state as of the newest checkpoint. Blocks.
    pub fn finish(self) -> Result<RewrittenFile, Error> {
        if self.walk.upto.is_some() {
            return Err(Error::Rewrite("the copy is incomplete"));
        }
        let (disk, keys) = self.journal.take();
        write(&self.database, self.schema, |writer| {
            self.walk.copy_changed(&disk, &keys, writer)?;
            if writer.row_count()? != disk.row_count()? || writer.total_bytes()? != disk.total_bytes() {
                return Err(Error::Rewrite("the copy differs from the original in its number of rows or bytes"));
            }
            writer.set_progress(None)
        })?;
        Ok(RewrittenFile { disk: Disk::open(self.database, self.schema)? })
    }
}

impl Journal {
    /// A checkpoint has changed these keys, and left this view.
    pub(super) fn note(&self, keys: Vec<Key>, newest: &Arc<Disk>) {
        let mut changes = self.changes();
        changes.keys.extend(keys);
        changes.newest = Arc::clone(newest);
    }

    fn take(&self) -> (Arc<Disk>, BTreeSet<Key>) {
        let mut changes = self.changes();
        (Arc::clone(&changes.newest), std::mem::take(&mut changes.keys))
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Walk {
    fn copy_changed(&self, disk: &Disk, keys: &BTreeSet<Key>, writer: &mut Writer<'_>) -> Result<(), Error> {
        for (part, key) in keys.iter().take_while(|key| self.upto.as_ref().is_none_or(|upto| *key <= upto)) {
            let value = match part {
                Part::Cell => disk.cell.get(key)?.map(|value| value.value().to_vec()),
                Part::Rows => disk.raw(key)?,
            };
            match value {
                Some(value) => check(*part, key, &value).and_then(|()| writer.put(*part, key, &value))?,
                None => writer.delete(*part, key)?,
            }
        }
        Ok(())
    }

    fn advance(&mut self, disk: &Disk, bytes: usize, writer: &mut Writer<'_>) -> Result<(), Error> {
        writer.pack_all();
        let end = self.bytes.saturating_add(bytes as u64);
        while let Some((part, after)) = self.upto.take() {
            let (mut last, mut copied) = (Vec::new(), Ok(()));
            let is_end = disk.scan(part, &after, |key, value| {
                copied = check(part, key, value).and_then(|()| writer.put(part, key, value));
                key.clone_into(&mut last);
                self.bytes += (key.len() + value.len()) as u64;
                copied.is_ok() && self.bytes < end
            })?;
            copied?;
            if !is_end {
                self.upto = Some((part, last));
                break;
            }
            self.upto = (part == Part::Cell).then(|| (Part::Rows, Vec::new()));
        }
        Ok(())
    }
}

/// Rows of indexes have no checksums.
fn check(part: Part, key: &[u8], value: &[u8]) -> Result<(), Error> {
    if part == Part::Rows { check_sum(key, value) } else { Ok(()) }
}
