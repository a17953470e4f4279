//! The log's two files: its entries, and the rows of `log.redb`: the vote, who this replica is, how often it started, what it knows of its peers.
//!
//! Every method blocks; every write is durable when it returns.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use cell_types::{BootCount, CellName, ClusterId, Incarnation, Level, NodeId, ReplicaName, VolumeId};
use openraft::EntryPayload;
use redb::{Database, ReadableDatabase, TableDefinition, WriteTransaction};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::entries::{EXTENTS, Entries};
use super::{Binding, FORMAT, format_1, storage_error};
use crate::codec::{decode_row, encode_row};
use crate::founding::FoundingRecord;
use crate::options::Options;
use crate::seams::Volume;
use crate::types::{Entry, LogId, Membership, Vote};

/// Named rows ([`crate::codec::encode_row`]).
pub(super) const META: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("meta");
/// The highest start known of each node id.
const BOOTS: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("boots");

/// Whose volume this is; written once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) volume: VolumeId,
    pub(crate) cluster: ClusterId,
    pub(crate) cell: CellName,
    pub(crate) incarnation: Incarnation,
    pub(crate) replica: ReplicaName,
}

impl Identity {
    /// What a volume says that belongs here.
    pub(super) fn of(volume: VolumeId, options: &Options) -> Self {
        Self {
            volume,
            cluster: options.cluster.clone(),
            cell: options.cell.clone(),
            incarnation: options.incarnation,
            replica: options.replica.clone(),
        }
    }
}

/// A node's volume, the highest boot count heard of it, and which start said it: the same start may ask again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KnownBoot {
    pub(crate) volume: VolumeId,
    pub(crate) boot: BootCount,
    pub(crate) start: u64,
}

/// An open log.
#[derive(Debug)]
pub(crate) struct Store {
    database: Database,
    entries: Entries,
    pub(crate) identity: Identity,
}

impl Store {
    /// Fills a new file.
    pub(crate) fn fill(database: &Database, options: &Options, volume: VolumeId) -> io::Result<()> {
        let identity = Identity::of(volume, options);
        change(database, |transaction| {
            transaction.open_table(BOOTS)?;
            insert_rows(transaction, &[("format", encode_row(&FORMAT)), ("identity", encode_row(&identity))])
        })
    }

    pub(crate) fn format(database: &Database) -> io::Result<u32> {
        read(database, "format")?.ok_or_else(|| crate::codec::corrupt("the format row is missing"))
    }

    pub(super) fn identity(database: &Database) -> io::Result<Identity> {
        read(database, "identity")?.ok_or_else(|| crate::codec::corrupt("the identity row is missing"))
    }

    /// Opens and checks the entries that belong to a `log.redb`, and brings both to this format. `salt` is random; their file
    /// grows by multiples of `growth` bytes.
    pub(crate) fn open(volume: &dyn Volume, database: Database, salt: u64, growth: u64) -> io::Result<Self> {
        let open = || Entries::open(volume, &database, salt, growth);
        let entries = if Self::format(&database)? == 1 { format_1::convert(&database, open)? } else { open()? };
        Ok(Self { identity: Self::identity(&database)?, database, entries })
    }

    /// Adds encoded entries, of which the first has this index.
    pub(crate) fn append(&self, first: u64, entries: &[Bytes]) -> io::Result<()> {
        self.entries.append(&self.database, first, entries)
    }

    /// Removes the entries from this index on.
    pub(crate) fn truncate(&self, keep: u64) -> io::Result<()> {
        self.entries.truncate(&self.database, keep)
    }

    /// Removes the entries up to and including this one.
    pub(crate) fn purge(&self, upto: &LogId) -> io::Result<()> {
        self.entries.purge(&self.database, upto)
    }

    /// For an orderly end: the next start then knows where the log ends, whatever happens to its bytes.
    pub(crate) fn seal(&self) -> io::Result<()> {
        self.truncate(u64::MAX)
    }

    /// Overwrites some of the bytes that purged entries have left. Begin at 0, and continue at the result.
    pub(crate) fn wipe(&self, from: u64) -> io::Result<Option<u64>> {
        self.entries.wipe(from)
    }

    /// When the last complete wipe began.
    pub(crate) fn wiped_at(&self) -> io::Result<Option<cell_types::Timestamp>> {
        self.get("wiped")
    }

    pub(crate) fn set_wiped_at(&self, time: cell_types::Timestamp) -> io::Result<()> {
        self.put("wiped", &time)
    }

    /// The entries of a range that are kept.
    pub(crate) fn entries(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        self.entries.read(range)
    }

    /// The last one in the entries from `first` on, committed or not.
    pub(crate) fn last_membership(&self, first: u64) -> io::Result<Option<Membership>> {
        for index in (first..self.entries.end()).rev() {
            // One at a time: they may be many megabytes.
            if let Some(Entry { payload: EntryPayload::Membership(membership), .. }) =
                self.entries(index..index + 1)?.pop()
            {
                return Ok(Some(membership));
            }
        }
        Ok(None)
    }

    /// The index of the first entry that is kept, and the bytes of each.
    pub(crate) fn sizes(&self) -> (u64, Vec<u64>) {
        self.entries.sizes()
    }

    /// Whether it was this node that led when the replica ended.
    pub(crate) fn was_leader(&self, node: NodeId) -> io::Result<bool> {
        Ok(self.get::<Vote>("vote")?.is_some_and(|vote| vote.committed && vote.leader_id.node_id == node.get()))
    }

    pub(crate) fn set_vote(&self, vote: &Vote) -> io::Result<()> {
        self.put("vote", vote)
    }

    pub(crate) fn get<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        read(&self.database, name)
    }

    fn put<T: Serialize>(&self, name: &str, value: &T) -> io::Result<()> {
        put_rows(&self.database, &[(name, encode_row(value))])
    }

    /// Counts one more start and names it `fresh`. One that no quorum has confirmed yet goes on instead, under its own
    /// name: a volume that was put back must not outgrow what its peers know by starting often.
    pub(crate) fn begin_start(&self, fresh: u64) -> io::Result<(BootCount, u64)> {
        let boot = self.get::<BootCount>("boot")?.map_or(0, BootCount::get);
        if let Some(start) = self.get::<Option<u64>>("unconfirmed")?.flatten() {
            return Ok((BootCount::new(boot), start));
        }
        let boot = BootCount::new(boot + 1);
        put_rows(&self.database, &[("boot", encode_row(&boot)), ("unconfirmed", encode_row(&Some(fresh)))])?;
        Ok((boot, fresh))
    }

    /// A quorum knows this start: the next one is another.
    pub(crate) fn confirm_start(&self) -> io::Result<()> {
        self.put("unconfirmed", &None::<u64>)
    }

    /// Counts one more minute of running: any copy of the volume is then behind.
    pub(crate) fn count_minute(&self) -> io::Result<BootCount> {
        let boot = BootCount::new(self.get::<BootCount>("boot")?.map_or(1, |boot| boot.get() + 1));
        self.put("boot", &boot)?;
        Ok(boot)
    }

    /// The key after which an unfinished round of the scrub continues.
    pub(crate) fn scrub_place(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.get("scrub")?.flatten())
    }

    pub(crate) fn set_scrub_place(&self, after: Option<&[u8]>) -> io::Result<()> {
        self.put("scrub", &after)
    }

    /// The default for a volume that no program with bindings has opened.
    pub(crate) fn binding(&self) -> io::Result<Binding> {
        Ok(self.get("binding")?.unwrap_or_default())
    }

    pub(crate) fn set_binding(&self, binding: &Binding) -> io::Result<()> {
        self.put("binding", binding)
    }

    pub(crate) fn node(&self) -> io::Result<Option<NodeId>> {
        self.get("node")
    }

    pub(crate) fn set_node(&self, node: NodeId) -> io::Result<()> {
        self.put("node", &node)
    }

    pub(crate) fn founding(&self) -> io::Result<Option<FoundingRecord>> {
        self.get("founding")
    }

    /// Both or none: a founder without its node id would answer no peer's question about a start.
    pub(crate) fn set_founding(&self, record: &FoundingRecord, level: Level, node: NodeId) -> io::Result<()> {
        let mut rows = vec![("founding", encode_row(record)), ("node", encode_row(&node))];
        rows.extend((level > Level::FIRST).then(|| ("founding_level", encode_row(&level))));
        put_rows(&self.database, &rows)
    }

    /// The feature level at which the cell is to be bootstrapped.
    pub(crate) fn founding_level(&self) -> io::Result<Level> {
        Ok(self.get("founding_level")?.unwrap_or_default())
    }

    /// The last entry of the log, or the last one that was purged; 0 before the first.
    pub(crate) fn last_log(&self) -> u64 {
        self.entries.end().saturating_sub(1)
    }

    /// `None` if the log keeps no entry.
    pub(crate) fn last_log_id(&self) -> io::Result<Option<LogId>> {
        Ok(self.entries(self.last_log()..u64::MAX)?.pop().map(|entry| entry.log_id))
    }

    pub(super) fn begin_era(self, start: &EraStart) -> io::Result<()> {
        start.write(&self.database)
    }

    pub(crate) fn known_boot(&self, node: NodeId) -> io::Result<Option<KnownBoot>> {
        let transaction = self.database.begin_read().map_err(storage_error)?;
        let table = transaction.open_table(BOOTS).map_err(storage_error)?;
        table.get(node.get()).map_err(storage_error)?.map(|row| decode_row(row.value())).transpose()
    }

    pub(crate) fn set_known_boot(&self, node: NodeId, known: KnownBoot) -> io::Result<()> {
        change(&self.database, |transaction| {
            transaction.open_table(BOOTS)?.insert(node.get(), encode_row(&known).as_slice())?;
            Ok(())
        })
    }
}

/// The log of a cell's only voter at the start of an era. It has no entries and knows no other replica.
pub(super) struct EraStart {
    pub(super) identity: Identity,
    pub(super) node: NodeId,
    /// As the state knows it. With a lower count, the volume would look rolled back.
    pub(super) boot: BootCount,
    pub(super) vote: Vote,
    pub(super) purged: LogId,
}

impl EraStart {
    /// In one commit.
    pub(super) fn write(&self, database: &Database) -> io::Result<()> {
        change(database, |transaction| {
            transaction.open_table(BOOTS)?.retain(|_, _| false)?;
            for name in [EXTENTS, "founding", "unconfirmed", "binding"] {
                transaction.open_table(META)?.remove(name)?;
            }
            let rows = [
                ("identity", encode_row(&self.identity)),
                ("node", encode_row(&self.node)),
                ("boot", encode_row(&self.boot)),
                ("vote", encode_row(&self.vote)),
                ("purged", encode_row(&self.purged)),
            ];
            insert_rows(transaction, &rows)
        })
    }
}

/// One durable commit.
pub(super) fn change(
    database: &Database,
    change: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
) -> io::Result<()> {
    let mut transaction = database.begin_write().map_err(storage_error)?;
    // Otherwise redb takes damage to its last commit for a torn write and goes back to the one before, without a vote or an extent.
    transaction.set_two_phase_commit(true);
    change(&transaction).map_err(storage_error)?;
    transaction.commit().map_err(storage_error)
}

/// All or none.
pub(super) fn put_rows(database: &Database, rows: &[(&str, Vec<u8>)]) -> io::Result<()> {
    change(database, |transaction| insert_rows(transaction, rows))
}

pub(super) fn insert_rows(transaction: &WriteTransaction, rows: &[(&str, Vec<u8>)]) -> Result<(), redb::Error> {
    let mut meta = transaction.open_table(META)?;
    for (name, row) in rows {
        meta.insert(*name, row.as_slice())?;
    }
    Ok(())
}

pub(super) fn read<T: DeserializeOwned>(database: &Database, name: &str) -> io::Result<Option<T>> {
    let transaction = database.begin_read().map_err(storage_error)?;
    let meta = transaction.open_table(META).map_err(storage_error)?;
    meta.get(name).map_err(storage_error)?.map(|row| decode_row(row.value())).transpose()
}
