//! The log's two files. `log.entries` holds the entries. `log.redb` holds the vote, the replica's identity, its boot
//! counter and those of its peers.
//!
//! Every method blocks, and every write is durable when it returns.

use redb::ReadableTable;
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
use crate::bootstrap::BootstrapRecord;
use crate::codec::{decode_row, encode_row};
use crate::options::Options;
use crate::seams::Volume;
use crate::types::{Entry, LogId, Membership, Vote};

/// Named rows ([`crate::codec::encode_row`]).
pub(super) const META: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("meta");
/// The latest known start of each node ID.
const BOOTS: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("boots");

/// The identity of the volume and its replica. It is written once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) volume: VolumeId,
    pub(crate) cluster: ClusterId,
    pub(crate) cell: CellName,
    pub(crate) incarnation: Incarnation,
    pub(crate) replica: ReplicaName,
}

impl Identity {
    /// The identity that a volume of this replica must have.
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

/// A node's volume, its highest known boot counter, and the start that reported it. The same start may ask again.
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

    /// Opens and checks the entries that belong to a `log.redb`, and migrates both to the current format. `salt` is
    /// random. The entries file grows by multiples of `growth` bytes.
    pub(crate) fn open(volume: &dyn Volume, database: Database, salt: u64, growth: u64) -> io::Result<Self> {
        let open = || Entries::open(volume, &database, salt, growth);
        let entries = if Self::format(&database)? == 1 { format_1::convert(&database, open)? } else { open()? };
        Ok(Self { identity: Self::identity(&database)?, database, entries })
    }

    /// Appends encoded entries. `first` is the index of the first one.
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

    /// Records the end of the log at an orderly shutdown, so that the next start knows it even if the last bytes are
    /// damaged.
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

    /// Reads the retained entries of a range.
    pub(crate) fn entries(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        self.entries.read(range)
    }

    /// The last membership in the entries from `first` on, committed or not.
    pub(crate) fn last_membership(&self, first: u64) -> io::Result<Option<Membership>> {
        for index in (first..self.entries.end()).rev() {
            // Reads one entry at a time, because together they may be many megabytes.
            if let Some(Entry { payload: EntryPayload::Membership(membership), .. }) =
                self.entries(index..index + 1)?.pop()
            {
                return Ok(Some(membership));
            }
        }
        Ok(None)
    }

    /// The index of the first retained entry, and the size of each.
    pub(crate) fn sizes(&self) -> (u64, Vec<u64>) {
        self.entries.sizes()
    }

    /// Whether this node was the leader when the replica stopped.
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

    /// Increments the boot counter, and gives the new start the ID `fresh`. If no quorum has confirmed the previous
    /// start, that one is resumed instead, so that a rolled-back volume cannot catch up with its peers' records by
    /// restarting often.
    pub(crate) fn begin_start(&self, fresh: u64) -> io::Result<(BootCount, u64)> {
        let boot = self.get::<BootCount>("boot")?.map_or(0, BootCount::get);
        if let Some(start) = self.get::<Option<u64>>("unconfirmed")?.flatten() {
            return Ok((BootCount::new(boot), start));
        }
        let boot = BootCount::new(boot + 1);
        put_rows(&self.database, &[("boot", encode_row(&boot)), ("unconfirmed", encode_row(&Some(fresh)))])?;
        Ok((boot, fresh))
    }

    /// Records that a quorum has confirmed this start, so that the next one increments the counter.
    pub(crate) fn confirm_start(&self) -> io::Result<()> {
        self.put("unconfirmed", &None::<u64>)
    }

    /// Increments the boot counter after a minute of running, which makes every earlier copy of the volume stale.
    pub(crate) fn advance_boot(&self) -> io::Result<BootCount> {
        let boot = BootCount::new(self.get::<BootCount>("boot")?.map_or(1, |boot| boot.get() + 1));
        self.put("boot", &boot)?;
        Ok(boot)
    }

    /// The key after which an unfinished round of the scrub continues.
    pub(crate) fn scrub_position(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.get("scrub")?.flatten())
    }

    pub(crate) fn set_scrub_position(&self, after: Option<&[u8]>) -> io::Result<()> {
        self.put("scrub", &after)
    }

    /// Returns the default if no version that supports bindings has opened the volume.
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

    pub(crate) fn bootstrap_record(&self) -> io::Result<Option<BootstrapRecord>> {
        self.get("founding")
    }

    /// Writes the record and the node ID atomically. An initial member without its node ID would answer no peer's boot
    /// check.
    pub(crate) fn set_bootstrap_record(&self, record: &BootstrapRecord, level: Level, node: NodeId) -> io::Result<()> {
        let mut rows = vec![("founding", encode_row(record)), ("node", encode_row(&node))];
        rows.extend((level > Level::INITIAL).then(|| ("founding_level", encode_row(&level))));
        put_rows(&self.database, &rows)
    }

    /// The feature level at which the cell is to be bootstrapped.
    pub(crate) fn bootstrap_level(&self) -> io::Result<Level> {
        Ok(self.get("founding_level")?.unwrap_or_default())
    }

    /// The last entry of the log, or the last one that was purged; 0 before the first.
    pub(crate) fn last_log(&self) -> u64 {
        self.entries.end().saturating_sub(1)
    }

    /// `None` if the log retains no entry.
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
    /// The boot counter from the state's registry. With a lower one, the volume would appear rolled back.
    pub(super) boot: BootCount,
    pub(super) vote: Vote,
    pub(super) purged: LogId,
}

impl EraStart {
    /// Writes all rows in one commit.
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

/// Runs a change in one durable commit.
pub(super) fn change(
    database: &Database,
    change: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
) -> io::Result<()> {
    let mut transaction = database.begin_write().map_err(storage_error)?;
    // Otherwise redb mistakes damage to its last commit for a torn write and reverts to the previous commit, which
    // loses a vote or an extent.
    transaction.set_two_phase_commit(true);
    change(&transaction).map_err(storage_error)?;
    transaction.commit().map_err(storage_error)
}

/// Writes the rows atomically.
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
