//! Migrates a volume from format 1, which stores the log's entries in `log.redb`, to format 2.

use std::io;

use bytes::Bytes;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};

use super::entries::{EXTENTS, Entries};
use super::storage_error;
use super::store::{META, change, insert_rows, read};
use crate::codec::{corrupt, encode_row};
use crate::types::LogId;

/// The entries, by index.
const LOG: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("log");

/// Moves the entries to the file that `open` opens. The volume stays in format 1 until the last commit.
pub(super) fn convert(database: &Database, open: impl FnOnce() -> io::Result<Entries>) -> io::Result<Entries> {
    // An interrupted attempt may be out of date, because the older version may have run since.
    change(database, |transaction| transaction.open_table(META)?.remove(EXTENTS).map(drop).map_err(Into::into))?;
    let entries = open()?;
    let (mut first, mut rows) = (None, Vec::new());
    let table = database.begin_read().map_err(storage_error)?.open_table(LOG).map_err(storage_error)?;
    for row in table.iter().map_err(storage_error)? {
        let (index, entry) = row.map_err(storage_error)?;
        first.get_or_insert(index.value());
        rows.push(Bytes::copy_from_slice(entry.value()));
    }
    let purged: Option<LogId> = read(database, "purged")?;
    if let Some(first) = first {
        if purged.is_some_and(|purged| purged.index + 1 != first) {
            return Err(corrupt(format!("the log starts at {first}, but the last purged entry is {purged:?}")));
        }
        entries.append(database, first, &rows)?;
        // Detects damage and gaps.
        entries.read(first..u64::MAX)?;
    }
    change(database, |transaction| {
        transaction.delete_table(LOG)?;
        insert_rows(transaction, &[("format", encode_row(&2_u32))])
    })?;
    Ok(entries)
}
