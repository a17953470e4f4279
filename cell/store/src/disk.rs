//! The state file: the only place that knows redb's tables. A [`Disk`] is the view of one durable checkpoint.
//!
//! Callers see canonical rows, which are the same bytes on every replica. How a row is stored (as it is, in parts or
//! packed, in the tree or in a run) is each file's own matter: see [`Stub`].

mod convert;
mod fold;
mod rewrite;
mod rows;
mod tally;
mod values;
mod writer;

use std::borrow::Cow;
use std::collections::HashSet;
use std::ops::Bound::{Excluded, Included};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use cell_types::planted::{Planted, is_planted};
use cell_types::{KeyRange, Level};
use redb::{Database, Durability, ReadableDatabase, ReadableTable, TableDefinition};

pub use self::fold::Changed;
use self::fold::FoldPosition;
pub use self::fold::ReadAhead;
use self::rewrite::Journal;
pub use self::rewrite::{Rewrite, RewrittenFile};
pub use self::rows::StoredRow;
pub use self::writer::{RowChange, Writer};
use super::codec::{self, Row};
use super::guarded::{Guarded, storage};
use super::heap::{Extent, Heap};
use super::runs::{self, Runs};
use super::sizes::Sizes;
use super::stub::Stub;
use super::{pack, parts};
use crate::Error;
use crate::schema::Schema;

/// Rows whose keys start with a placement key. They move with their range.
const ROWS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");

/// The cell's own rows: identity, ranges, registry, settings, applied position. They never move.
const CELL: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("cell");

/// Sizes derived from [`ROWS`]. Each file counts its own, and no snapshot carries them. [`POSITION_KEY`] holds the
/// position at which they were correct, which becomes stale if an older program writes the file.
const SIZES: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("sizes");

/// The [parts] of long rows.
const PARTS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("parts");

/// Facts about this file alone. No snapshot carries them.
const LOCAL: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("local");

/// In [`LOCAL`]: the most bytes that the rows have had as they are stored. Missing or lower while they have never shrunk.
const PEAK_KEY: &[u8] = b"peak";

/// In [`LOCAL`]: the canonical bytes of all rows minus their stored bytes, as a big-endian `i64`. Missing means zero.
const SAVED_KEY: &[u8] = b"saved";

/// In [`LOCAL`]: the number of rows minus that of the tree's, as a big-endian `i64`. Missing means zero.
const UNFOLDED_KEY: &[u8] = b"unfolded";
/// In [`LOCAL`]: the [`FoldPosition`].
const FOLD_KEY: &[u8] = b"fold";
/// In [`LOCAL`] during the [conversion](convert) to [`PACKED_FORMAT`]: the last key of [`ROWS`] that it has passed.
const CONVERTED_KEY: &[u8] = b"converted";

/// The newest format of the whole file; rows have their own version besides. A file of an earlier format is a valid file of this one.
pub const FILE_FORMAT: u32 = RUNS_FORMAT;
/// From feature level 7 on: scattered changes are stored in [runs].
const RUNS_FORMAT: u32 = 5;

/// From feature level 6 on: blocks and deduplication buckets are packed.
const PACKED_FORMAT: u32 = 4;

/// From feature level 3 on: long rows are stored in parts.
const SPLIT_FORMAT: u32 = 3;

/// The format below feature level 3. Long bodies have their own rows, and a program for format 1 would show them as
/// empty.
pub const UNSPLIT_FORMAT: u32 = 2;

/// In [`CELL`]: a row that every checkpoint changes.
pub const POSITION_KEY: &[u8] = b"position";

/// In [`CELL`]: the prefix of an index of the rows whose kind is [due](crate::kind::Keys::is_due).
pub const DUE_PREFIX: &[u8] = b"due/";

pub const FORMAT_KEY: &[u8] = b"format";

/// Present while a snapshot is being received. Such a file cannot be opened as a state.
const PROGRESS_KEY: &[u8] = b"receiving";

/// See [`Disk::due`].
const DUE_KEYS_MAX: usize = 4_096;

type Bytes = &'static [u8];

/// The format that every program which supports this level can read.
pub fn format_at(level: Level) -> u32 {
    if level >= Level::VIEWS {
        RUNS_FORMAT
    } else if level >= Level::ATTACHMENTS {
        PACKED_FORMAT
    } else if level >= Level::EXACT_COUNTS {
        SPLIT_FORMAT
    } else {
        UNSPLIT_FORMAT
    }
}

/// Which of the two tables a snapshot's row belongs to. The order is that of the stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Cell,
    Rows,
}

impl Part {
    /// The byte before the key in a snapshot's stream.
    pub const fn code(self) -> u8 {
        match self {
            Self::Cell => 0,
            Self::Rows => 1,
        }
    }
}

/// A read view that does not change, and keeps the database open.
pub struct Disk {
    rows: Guarded,
    runs: Runs,
    parts: Option<Guarded>,
    heaps: [Option<Guarded>; Heap::ALL.len()],
    cell: Guarded,
    /// The keys of all rows that are due, unless they are many. Most lookups of such rows find none.
    due: Option<HashSet<Vec<u8>, foldhash::fast::RandomState>>,
    sizes: Sizes,
    format: u32,
    /// See [`PEAK_KEY`].
    peak_bytes: u64,
    /// See [`SAVED_KEY`].
    saved_bytes: i64,
    /// See [`UNFOLDED_KEY`].
    unfolded_rows: i64,
    fold_position: FoldPosition,
    /// See [`CONVERTED_KEY`].
    converted_upto: Option<Vec<u8>>,
    file: Arc<File>,
}

/// What all views of one file share.
struct File {
    database: Database,
    schema: &'static Schema,
    /// The [`Rewrite`] that is copying this file, if there is one.
    follower: Mutex<Weak<Journal>>,
}

impl File {
    fn follower(&self) -> MutexGuard<'_, Weak<Journal>> {
        self.follower.lock().expect("no panic happens under this lock")
    }
}

impl Disk {
    /// Opens the state in a database, and makes an empty one in an empty database. A file of a program that did not count sizes is read
    /// through once.
    pub fn open(database: Database, schema: &'static Schema) -> Result<Arc<Self>, Error> {
        check_tables(&database)?;
        let write = database.begin_write().map_err(storage)?;
        let (format, is_counted) = {
            let writer = Writer::open(&write, schema)?;
            if writer.progress()?.is_some() {
                return Err(Error::UnfinishedSnapshot);
            }
            (writer.format().unwrap_or_default(), writer.is_counted()?)
        };
        write.abort().map_err(storage)?;
        if format < UNSPLIT_FORMAT || !is_counted {
            self::write(&database, schema, |writer| writer.set_format(format.max(UNSPLIT_FORMAT)))?;
        }
        Self::view(Arc::new(File { database, schema, follower: Mutex::default() }), &Runs::default())
    }

    fn view(file: Arc<File>, before: &Runs) -> Result<Arc<Self>, Error> {
        let read = file.database.begin_read().map_err(storage)?;
        let rows = Guarded::with_checksums(read.open_table(ROWS).map_err(storage)?);
        let cell = read.open_table(CELL).map_err(storage)?;
        let (format, cell) = (format_of(&cell)?.unwrap_or_default(), Guarded::without_checksums(cell));
        let open = |table| open_if_exists(&read, table).map(|table| table.map(Guarded::without_checksums));
        let [mailboxes, recent, history] = Heap::ALL.map(|heap| open(heap.table()));
        let (parts, heaps) = (open(PARTS)?, [mailboxes?, recent?, history?]);
        let local = open_if_exists(&read, LOCAL)?;
        let local = |key| local.as_ref().map_or(Ok(None), |local| local_value(local, key));
        let peak_bytes = u64::from_be_bytes(number(local(PEAK_KEY)?));
        let (saved_bytes, converted_upto) = (i64::from_be_bytes(number(local(SAVED_KEY)?)), local(CONVERTED_KEY)?);
        let sizes = read.open_table(SIZES).map_err(storage)?;
        let sizes = sizes.iter().map_err(storage)?.filter_map(|row| match row {
            Ok((key, _)) if key.value() == POSITION_KEY => None,
            Ok((key, value)) => Some(codec::decode(key.value(), value.value())),
            Err(error) => Some(Err(storage(error))),
        });
        let sizes: Sizes = sizes.collect::<Result<_, _>>()?;
        let unfolded_rows = i64::from_be_bytes(number(local(UNFOLDED_KEY)?));
        let fold_position = FoldPosition::read(number(local(FOLD_KEY)?));
        let runs = match (open_if_exists(&read, runs::CHUNKS)?, open(runs::FILTERS)?) {
            (Some(chunks), Some(filters)) => Runs::open(Guarded::with_checksums(chunks), &filters, before)?,
            (None, None) => Runs::default(),
            _ => return Err(Error::Corrupt("a table of the runs is missing".to_owned())),
        };
        let mut disk = Self {
            rows,
            runs,
            parts,
            heaps,
            due: due_keys(&cell)?,
            cell,
            sizes,
            format,
            peak_bytes,
            saved_bytes,
            unfolded_rows,
            fold_position,
            converted_upto,
            file,
        };
        disk.peak_bytes = peak_bytes.max(disk.stored_bytes());
        Ok(Arc::new(disk))
    }

    /// For tests that inspect the file.
    pub fn database(&self) -> &Database {
        &self.file.database
    }

    pub fn has_other_views(&self) -> bool {
        Arc::strong_count(&self.file) > 1
    }

    pub fn commit_nothing(&self) -> Result<(), Error> {
        let mut write = self.file.database.begin_write().map_err(storage)?;
        write.set_quick_repair(true);
        write.commit().map_err(storage)
    }

    pub fn format(&self) -> u32 {
        self.format
    }

    /// Canonical bytes of all keys and values, whether the cell owns them or not. Reads nothing.
    pub fn total_bytes(&self) -> u64 {
        self.sizes.total()
    }

    /// The same as they are stored in this file. Reads nothing.
    pub fn stored_bytes(&self) -> u64 {
        self.sizes.total().saturating_sub_signed(self.saved_bytes)
    }

    /// Bytes that removed rows have left free inside the file, which only a [`Rewrite`] shrinks. An estimate: redb knows the exact number only
    /// after reading every page.
    pub fn reusable_bytes(&self) -> u64 {
        self.peak_bytes - self.stored_bytes()
    }

    fn heap(&self, of: Extent) -> Option<&Guarded> {
        self.heaps[of.heap as usize].as_ref()
    }

    /// Reconstructs the canonical row from its stored value.
    fn canonical<'a>(&self, key: &[u8], stored: &'a [u8]) -> Result<Cow<'a, [u8]>, Error> {
        let Some((stub, payload)) = Stub::read(key, stored)? else { return Ok(Cow::Borrowed(stored)) };
        let row = match stub {
            Stub::Parts { .. } => parts::join(self.parts.as_ref(), key, stub.row_len()),
            Stub::Bucket { .. } => pack::unpack_bucket(key, payload, stub.row_len()),
            Stub::Inline { codec, .. } => pack::unpack_block(key, codec, payload, stub.row_len()),
            Stub::Block { codec, extent, .. } => {
                let mut packed = Vec::with_capacity(extent.len as usize);
                extent.read(self.heap(extent), &mut packed)?;
                pack::unpack_block(key, codec, &packed, stub.row_len())
            }
        };
        row.map(Cow::Owned)
    }

    /// Bytes of the keys and values in a range, which lies within those that the cell owns. Reads nothing.
    pub fn bytes(&self, range: KeyRange, owned: impl Iterator<Item = KeyRange> + Clone) -> u64 {
        self.sizes.of(range, owned)
    }

    pub fn get_cell<R: Row>(&self, key: &[u8]) -> Result<Option<R>, Error> {
        let found = self.cell.get(key)?;
        // Detects a damaged key. The neighbouring rows may have no checksums, but this row's checksum is bound to its
        // original key. Only new and very old files lack a row.
        if found.is_none() && !self.scan(Part::Cell, &[], |_, value| codec::check_sum(key, value).is_err())? {
            return Err(Error::Corrupt(format!("the key of the {} row is damaged", R::NAME)));
        }
        found.map(|bytes| codec::decode(key, bytes.value())).transpose()
    }

    /// A row of an index, whose absence is normal.
    pub fn find_cell<R: Row>(&self, key: &[u8]) -> Result<Option<R>, Error> {
        self.cell.get(key)?.map(|bytes| codec::decode(key, bytes.value())).transpose()
    }

    /// Rows of both tables.
    pub fn row_count(&self) -> Result<u64, Error> {
        Ok((self.rows.len()? + self.cell.len()?).saturating_add_signed(self.unfolded_rows))
    }

    /// Passes the raw rows of one table after a key to `take`, until that returns false. Returns true at the end of the
    /// table.
    pub fn scan(&self, part: Part, after: &[u8], mut take: impl FnMut(&[u8], &[u8]) -> bool) -> Result<bool, Error> {
        if part == Part::Cell {
            for row in self.cell.from(Excluded(after))? {
                let (key, value) = row?;
                if !take(key.value(), value.value()) {
                    return Ok(false);
                }
            }
        } else {
            for row in self.rows_from(Excluded(after), None)? {
                let row = row?;
                if !take(row.key(), &row.canonical()?) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Writes a checkpoint in one durable commit, and returns the view of it.
    pub fn write(&self, fill: impl FnOnce(&mut Writer<'_>) -> Result<(), Error>) -> Result<Arc<Self>, Error> {
        let (follower, mut changed) = (self.file.follower().upgrade(), Vec::new());
        write(&self.file.database, self.file.schema, |writer| {
            writer.tally.changed = follower.as_ref().map(|_| Vec::new());
            writer.set_peak(self.peak_bytes)?;
            fill(writer)?;
            changed = writer.tally.changed.take().unwrap_or_default();
            Ok(())
        })?;
        let disk = Self::view(Arc::clone(&self.file), &self.runs)?;
        if let Some(journal) = follower {
            journal.note(changed, &disk);
        }
        Ok(disk)
    }
}

/// Fills a transaction and makes it durable.
pub fn write(
    database: &Database,
    schema: &'static Schema,
    fill: impl FnOnce(&mut Writer<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut write = filled(database, schema, fill)?;
    if is_planted(Planted::CheckpointNotSynced) {
        write.set_durability(Durability::None).map_err(storage)?;
    } else {
        // Saves the allocator's state, so that a start after a crash need not read the whole file.
        write.set_quick_repair(true);
    }
    write.commit().map_err(storage)
}

/// The same for one of many steps that fill a new file. The allocator's state grows with the file, so saving it at each step would
/// take quadratic time. After a crash, redb reads this file once to rebuild it.
pub fn write_step(
    database: &Database,
    schema: &'static Schema,
    fill: impl FnOnce(&mut Writer<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    filled(database, schema, fill)?.commit().map_err(storage)
}

fn filled(
    database: &Database,
    schema: &'static Schema,
    fill: impl FnOnce(&mut Writer<'_>) -> Result<(), Error>,
) -> Result<redb::WriteTransaction, Error> {
    let mut write = database.begin_write().map_err(storage)?;
    write.set_durability(Durability::Immediate).map_err(storage)?;
    let mut writer = Writer::open(&write, schema)?;
    if !writer.is_counted()? {
        writer.recount()?;
    }
    fill(&mut writer)?;
    writer.finish()?;
    Ok(write)
}

/// The progress of the snapshot that the file is receiving, if any.
pub fn progress(database: &Database) -> Result<Option<Vec<u8>>, Error> {
    let read = database.begin_read().map_err(storage)?;
    let Some(cell) = open_if_exists(&read, CELL)? else { return Ok(None) };
    Ok(cell.get(PROGRESS_KEY).map_err(storage)?.map(|value| value.value().to_vec()))
}

fn due_keys<S: std::hash::BuildHasher + Default>(cell: &Guarded) -> Result<Option<HashSet<Vec<u8>, S>>, Error> {
    let mut keys = HashSet::default();
    for row in cell.from(Included(DUE_PREFIX))? {
        let (key, _) = row?;
        let Some(key) = key.value().strip_prefix(DUE_PREFIX) else { break };
        if keys.len() == DUE_KEYS_MAX {
            return Ok(None);
        }
        keys.insert(key.to_vec());
    }
    Ok(Some(keys))
}

fn open_if_exists(
    read: &redb::ReadTransaction,
    table: TableDefinition<'_, Bytes, Bytes>,
) -> Result<Option<redb::ReadOnlyTable<Bytes, Bytes>>, Error> {
    match read.open_table(table) {
        Ok(table) => Ok(Some(table)),
        Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
        Err(error) => Err(storage(error)),
    }
}

fn local_value(local: &impl ReadableTable<Bytes, Bytes>, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
    Ok(local.get(key).map_err(storage)?.map(|value| value.value().to_vec()))
}

/// Decodes a number from [`LOCAL`]. A missing or malformed one is zero.
fn number(value: Option<Vec<u8>>) -> [u8; 8] {
    value.and_then(|value| value.try_into().ok()).unwrap_or_default()
}

/// Checks that the tables exist. A writer would create an empty table in place of one whose name is damaged.
fn check_tables(database: &Database) -> Result<(), Error> {
    let read = database.begin_read().map_err(storage)?;
    if read.list_tables().map_err(storage)?.next().is_none() {
        return Ok(());
    }
    [ROWS, CELL].into_iter().try_for_each(|table| read.open_table(table).map(drop).map_err(storage))
}

/// An error if it is newer than this program.
fn format_of(cell: &impl ReadableTable<Bytes, Bytes>) -> Result<Option<u32>, Error> {
    let Some(found) = cell.get(FORMAT_KEY).map_err(storage)? else { return Ok(None) };
    let found = found
        .value()
        .try_into()
        .map(u32::from_be_bytes)
        .map_err(|_| Error::Corrupt("failed to decode the format version".to_owned()))?;
    if found > FILE_FORMAT { Err(Error::NewerFormat { found, known: FILE_FORMAT }) } else { Ok(Some(found)) }
}
