//! The storage engine with real rows.

mod damage;
mod file;
mod growing;
mod packed;
mod runs;

use cell_store::Disk;
use redb::{ReadableDatabase, ReadableTable, TableDefinition};

fn table(name: &str) -> TableDefinition<'_, &'static [u8], &'static [u8]> {
    TableDefinition::new(name)
}

/// The keys and values of one of the file's tables, as they are stored.
fn stored(disk: &Disk, name: &str) -> Vec<(Vec<u8>, Vec<u8>)> {
    let table = disk.database().begin_read().unwrap().open_table(table(name)).unwrap();
    table
        .iter()
        .unwrap()
        .map(Result::unwrap)
        .map(|(key, value)| (key.value().to_vec(), value.value().to_vec()))
        .collect()
}
