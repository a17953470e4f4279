//! The state of a cell: what was applied, kept in memory over the last durable checkpoint in redb.

mod apply;
pub(crate) mod blocks;
pub(crate) mod change;
pub(crate) mod derived;
pub(crate) mod digest;
pub(crate) mod dispatch;
#[doc(hidden)]
pub mod fuzzing;
pub(crate) mod index;
pub(crate) mod key;
pub(crate) mod layout;
pub(crate) mod once;
pub(crate) mod policy;
pub(crate) mod position;
pub(crate) mod prefetch;
pub(crate) mod schema;
pub(crate) mod screen;
pub(crate) mod snapshot;
pub(crate) mod table;
pub(crate) mod tables;
pub(crate) mod work;

use std::sync::Arc;

use bytes::Bytes;
use cell_store::{Checkpoint, Disk, Error, Rewrite, RewrittenFile, WrittenCheckpoint};
use cell_types::OwnedRange;
use cell_types::{Attempt, KeyRange, Level, NodeId, PlacementKey, Timestamp};

use self::digest::Recent;
use self::schema::SCHEMA;
use self::snapshot::reader::SnapshotReader;
use self::tables::Tables;
use crate::cell::stored::{Identity, Registered, Settings, SigningKey};
use crate::ranges::changes::ChangedRows;
use crate::ranges::reader::{RangeReader, StagedRow, weigh};
use crate::ranges::transfer::Transfers;
use crate::state::position::{LogPosition, Position};

/// A cell's replicated state. Reads see what was applied last, durable or not.
pub struct State {
    pub(crate) tables: Tables,
    pub(crate) paged_totals: crate::mailboxes::query::unread::PagedTotals,
    digests: Recent,
    digest_input: digest::Input,
    durable: Position,
    /// The position of the checkpoint that is being written.
    checkpointing: Option<Position>,
    /// See [`Self::request_conversion`].
    is_conversion_requested: bool,
    /// (commands, bytes) since the last checkpoint began, and in the one before.
    changed: (u64, u64),
    clean: (u64, u64),
    /// The commands of `changed` that imports account for.
    imported: u64,
}

/// What the state holds in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Rows that changed since the last checkpoint began.
    pub rows_changed: usize,
    /// Rows kept from before, as a cache.
    pub rows_clean: usize,
    /// The approximate bytes of the commands that changed them. The rows take two to four times as much, but less for
    /// groups and while a range is being removed.
    pub bytes_changed: u64,
    pub bytes_clean: u64,
}

/// For a wipe in place.
pub struct StateFile(Arc<Disk>);

impl StateFile {
    /// Whether a view of another checkpoint is open.
    pub fn has_older_readers(&self) -> bool {
        self.0.has_other_views()
    }

    /// Makes a durable commit without a change. No checkpoint may be in progress. Blocks.
    pub fn commit_nothing(&self) -> Result<(), Error> {
        self.0.commit_nothing()
    }
}

impl State {
    /// Opens the state file at its last durable checkpoint. An empty database yields a cell that is not bootstrapped.
    ///
    /// The database keeps the cache size that its opener set. A file of a newer format is refused.
    pub fn open(database: redb::Database) -> Result<Self, Error> {
        Self::over(Disk::open(database, &SCHEMA)?)
    }

    pub(crate) fn over(disk: Arc<Disk>) -> Result<Self, Error> {
        let tables = Tables::open(disk)?;
        if tables.level() > Level::NEWEST {
            return Err(Error::NewerLevel { level: tables.level(), supported: Level::NEWEST });
        }
        let durable = tables.position.clone();
        Ok(Self {
            tables,
            paged_totals: Default::default(),
            digests: Recent::default(),
            digest_input: digest::Input::default(),
            durable,
            checkpointing: None,
            is_conversion_requested: false,
            changed: (0, 0),
            clean: (0, 0),
            imported: 0,
        })
    }

    /// Position of the last entry applied, and the last membership with its position.
    pub fn applied(&self) -> (Option<LogPosition>, Option<(LogPosition, Bytes)>) {
        let Position { applied, membership, .. } = &self.tables.position;
        (*applied, membership.clone())
    }

    /// Index of the last entry that was applied; 0 if none was.
    pub fn applied_index(&self) -> u64 {
        self.tables.position.applied.map_or(0, |at| at.index)
    }

    /// The same, as of the last durable checkpoint: the log may be purged up to here.
    pub fn durable(&self) -> (Option<LogPosition>, Option<(LogPosition, Bytes)>) {
        (self.durable.applied, self.durable.membership.clone())
    }

    /// The commands and approximate bytes applied since the last checkpoint began. A command that fills many mailboxes,
    /// or removes many rows, counts as many.
    pub fn since_checkpoint(&self) -> (u64, u64) {
        self.changed
    }

    /// The approximate memory of the rows that have changed since the last checkpoint began, without the commands' own
    /// bytes. Differs between replicas.
    pub fn memory_changed(&self) -> u64 {
        work::memory(&self.tables)
    }

    /// Freezes what changed since the last checkpoint, to be written off the ack path. `None` while one is under way.
    pub fn begin_checkpoint(&mut self) -> Option<Checkpoint> {
        if self.checkpointing.is_some() {
            return None;
        }
        self.checkpointing = Some(self.tables.position.clone());
        self.clean = std::mem::take(&mut self.changed);
        let mut checkpoint = self.tables.freeze();
        checkpoint.is_import = 2 * std::mem::take(&mut self.imported) > self.clean.0;
        checkpoint.converts = std::mem::take(&mut self.is_conversion_requested);
        Some(checkpoint)
    }

    /// A checkpoint from [`Self::begin_checkpoint`] is on disk.
    pub fn end_checkpoint(&mut self, written: WrittenCheckpoint) {
        self.tables.set_disk(written.disk);
        self.durable = self.checkpointing.take().expect("a checkpoint was begun");
    }

    /// Whether the file has rows from before feature level 6 that are not compressed yet. Differs between replicas.
    pub fn is_converting(&self) -> bool {
        self.tables.disk().is_converting()
    }

    /// Has the next checkpoint compress some more of those rows. False if none are left.
    pub fn request_conversion(&mut self) -> bool {
        self.is_conversion_requested = self.is_converting();
        self.is_conversion_requested
    }

    /// Begins to copy the state into an empty database. `None` while a checkpoint or another rewrite is under way.
    pub fn begin_rewrite(&self, database: redb::Database) -> Option<Rewrite> {
        if self.checkpointing.is_some() { None } else { Rewrite::begin(self.tables.disk(), database) }
    }

    /// Continues on the rewritten file, which must hold the last durable checkpoint. Returns the old file: dropping it may block.
    pub fn switch_file(&mut self, file: RewrittenFile) -> Result<Box<dyn Send>, Error> {
        if self.checkpointing.is_some()
            || file.disk.get_cell::<Position>(Position::KEY)?.unwrap_or_default() != self.durable
        {
            return Err(Error::Rewrite("another checkpoint began after the copy was finished"));
        }
        let old = Arc::clone(self.tables.disk());
        self.tables.set_disk(file.disk);
        Ok(Box::new(old))
    }

    /// A stable view of the last durable checkpoint, to be streamed to another replica.
    pub fn snapshot(&self) -> Result<SnapshotReader, Error> {
        SnapshotReader::new(Arc::clone(self.tables.disk()), &self.durable)
    }

    /// The cell's identity. `None` until it is bootstrapped.
    pub fn identity(&self) -> Option<&Identity> {
        self.tables.cell.identity.as_ref()
    }

    /// What the cell owns, in key order.
    pub fn ranges(&self) -> &[OwnedRange] {
        &self.tables.cell.ranges
    }

    /// Uncompressed bytes of the keys and values in one of [`Self::ranges`], or in a part of one, as of the last durable checkpoint. Reads nothing.
    pub fn bytes(&self, range: KeyRange) -> u64 {
        self.tables.disk().bytes(range, self.ranges().iter().map(|(owned, _)| *owned))
    }

    /// Uncompressed bytes of all keys and values in the state file, including those of ranges that are arriving or have left. Reads nothing.
    pub fn total_bytes(&self) -> u64 {
        self.tables.disk().total_bytes()
    }

    /// [`Self::total_bytes`] as they are stored, after compression. Differs between replicas. Reads nothing.
    pub fn stored_bytes(&self) -> u64 {
        self.tables.disk().stored_bytes()
    }

    /// An estimate of [`Self::bytes`] after compression: it assumes that all ranges compress alike. Reads nothing.
    pub fn stored_bytes_of(&self, range: KeyRange) -> u64 {
        let stored = u128::from(self.bytes(range)) * u128::from(self.stored_bytes());
        (stored / u128::from(self.total_bytes().max(1))) as u64
    }

    /// Estimated bytes inside the state file that removed rows have left free for new ones. Reads nothing.
    pub fn reusable_bytes(&self) -> u64 {
        self.tables.disk().reusable_bytes()
    }

    /// The sorted runs in the state file. Differs between replicas.
    pub fn runs(&self) -> usize {
        self.tables.disk().runs()
    }

    /// The file at the last durable checkpoint, whose pages stay as they are until the result is dropped.
    pub fn state_file(&self) -> StateFile {
        StateFile(Arc::clone(self.tables.disk()))
    }

    /// Whether the cell serves a key at this moment.
    pub fn owns(&self, key: PlacementKey) -> bool {
        self.tables.owns(key)
    }

    /// The moves out of and into the cell.
    pub fn transfers(&self) -> &Transfers {
        &self.tables.transfers
    }

    /// A stable view of the last durable checkpoint, to copy a range out of it.
    pub fn range_reader(&self) -> RangeReader {
        RangeReader::new(Arc::clone(self.tables.disk()), self.durable.applied)
    }

    /// The keys of the rows in an outgoing range that may have changed after an entry. `None` if that is unknown, in
    /// which case the copy must restart. The cost is proportional to the rows changed since the last
    /// [`crate::record::NoteCopied`].
    pub fn changed_rows(&self, attempt: Attempt, after: u64) -> Option<ChangedRows> {
        self.tables.changes.iter().find(|changes| changes.attempt == attempt)?.after(after)
    }

    /// Whether more rows have changed during this move than can be tracked. [`Self::changed_rows`] can also return
    /// `None` after a restart.
    pub fn changes_overflowed(&self, attempt: Attempt) -> bool {
        self.tables.changes.iter().any(|changes| changes.attempt == attempt && changes.has_overflowed)
    }

    /// How many rows [`crate::record::ForgetRows`] has removed since this state was opened.
    pub fn rows_forgotten(&self) -> u64 {
        self.tables.rows_forgotten
    }

    /// The current values of these rows. `None` as soon as their keys and values exceed `bytes_max`.
    pub fn rows(&self, keys: impl Iterator<Item = Bytes>, bytes_max: usize) -> Result<Option<Vec<StagedRow>>, Error> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        for key in keys {
            let row = self.row(key)?;
            bytes += weigh(&row);
            if bytes > bytes_max {
                return Ok(None);
            }
            rows.push(row);
        }
        Ok(Some(rows))
    }

    /// The current value of one row.
    pub fn row(&self, key: Bytes) -> Result<StagedRow, Error> {
        let value = self.tables.row_bytes(&key)?;
        Ok((key, value.map(Bytes::from)))
    }

    /// Replicas, present and past, in the order of their node ids.
    pub fn registry(&self) -> &[Registered] {
        &self.tables.cell.registry
    }

    /// Below this, every node id that is not in the registry was retired long ago.
    pub fn next_node(&self) -> NodeId {
        self.tables.cell.next_node
    }

    pub fn settings(&self) -> Settings {
        self.tables.cell.settings
    }

    /// The cell's feature level, as of the last entry applied.
    pub fn level(&self) -> Level {
        self.tables.level()
    }

    /// The keyring, by id.
    pub fn signing_keys(&self) -> Result<Vec<SigningKey>, Error> {
        self.tables.signing_keys()
    }

    /// The largest timestamp of any log entry so far.
    pub fn log_time(&self) -> Timestamp {
        self.tables.position.log_time
    }

    /// The digest of all outcomes up to the last applied entry, which `CompareDigest` compares.
    pub fn digest(&self) -> u64 {
        self.tables.position.digest
    }

    /// What [`Self::digest`] was after one of the last 1,024 entries since the start.
    pub fn digest_after(&self, index: u64) -> Option<u64> {
        self.digests.get(index)
    }

    pub fn stats(&self) -> Stats {
        let (rows_changed, rows_clean) = self.tables.rows_in_memory();
        Stats { rows_changed, rows_clean, bytes_changed: self.changed.1, bytes_clean: self.clean.1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    #[test]
    fn a_state_can_be_shared_between_threads() {
        fn check<T: Send + Sync>() {}
        check::<State>();
        check::<SnapshotReader>();
    }

    #[test]
    fn checkpointed_changes_survive_reopening() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "durable");
        cell.state.note(position(3), Some(Bytes::from_static(b"members")));
        cell.checkpoint();
        let (applied, digest) = (cell.state.applied(), cell.state.digest());
        assert_eq!(applied.0, Some(position(3)));
        assert_eq!(cell.state.durable(), applied);
        let log = std::mem::take(&mut cell.log);
        cell.crash_and_replay();
        assert_eq!((cell.state.applied(), cell.state.digest()), (applied, digest));
        assert_eq!(cell.messages("alice", "bob"), ["1 durable"]);
        assert_eq!(log.len(), 2);
    }

    #[test]
    fn later_changes_are_missing_until_the_log_is_replayed() {
        let mut cell = TestCell::new();
        cell.checkpoint();
        cell.send("alice", "bob", "not durable");
        assert_eq!(cell.state.durable().0, Some(position(1)));
        let log = std::mem::take(&mut cell.log);
        cell.crash_and_replay();
        assert_eq!(cell.state.applied().0, Some(position(1)));
        cell.log = log;
        cell.crash_and_replay();
        assert_eq!(cell.messages("alice", "bob"), ["1 not durable"]);
    }

    #[test]
    fn reads_and_commands_continue_while_a_checkpoint_is_written() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "before");
        let checkpoint = cell.state.begin_checkpoint().unwrap();
        assert!(cell.state.begin_checkpoint().is_none(), "one at a time");
        cell.send("alice", "bob", "meanwhile");
        let written = checkpoint.write().unwrap();
        cell.send("alice", "bob", "written");
        cell.state.end_checkpoint(written);
        assert_eq!(cell.state.durable().0, Some(position(2)));
        assert_eq!(cell.state.since_checkpoint().0, 2);
        assert_eq!(cell.messages("alice", "bob"), ["1 before", "2 meanwhile", "3 written"]);
        cell.crash_and_replay();
        assert_eq!(cell.messages("alice", "bob"), ["1 before", "2 meanwhile", "3 written"]);
    }

    #[test]
    fn a_checkpoint_that_was_not_written_makes_nothing_durable() {
        let mut cell = TestCell::new();
        drop(cell.state.begin_checkpoint().unwrap());
        assert_eq!(cell.state.durable().0, None);
        assert!(cell.state.begin_checkpoint().is_none(), "the process has to exit");
    }

    #[test]
    fn an_entry_is_never_applied_twice() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        let (at, batch) = cell.log.last().cloned().unwrap();
        assert!(matches!(cell.state.apply(at, &batch, &mut Vec::new()), Err(Error::OutOfTurn { last: 2, got: 2 })));
    }
}
