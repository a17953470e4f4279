//! Formats, sizes and long rows of the state file.

use std::sync::Arc;

use cell_store::disk::{FILE_FORMAT, FORMAT_KEY, POSITION_KEY, Part, UNSPLIT_FORMAT, write};
use cell_store::sizes::SizesRow;
use cell_store::{Disk, Error, codec, parts};
use cell_types::KeyRange;

use super::{stored, table};
use crate::State;
use crate::state::key::RowKey;
use crate::state::schema::SCHEMA;
use crate::tests::test_cell::{Memory, TestCell, user};

fn put(memory: &Memory, part: Part, key: &[u8], value: &[u8]) {
    write(&memory.database(), &SCHEMA, |writer| writer.put(part, key, value)).unwrap();
}

#[test]
fn a_file_of_a_newer_format_is_refused_and_left_as_it_is() {
    let memory = Memory::default();
    drop(State::open(memory.database()).unwrap());
    let database = memory.database();
    let write = database.begin_write().unwrap();
    write.open_table(table("cell")).unwrap().insert(FORMAT_KEY, &(FILE_FORMAT + 1).to_be_bytes()[..]).unwrap();
    write.commit().unwrap();
    drop(database);
    for _ in 0..2 {
        let refused = State::open(memory.database()).err().unwrap();
        assert!(matches!(refused, Error::NewerFormat { found: 6, known: 5 }));
        assert!(refused.to_string().contains("run the newer version"));
    }
}

#[test]
fn a_file_of_an_older_format_is_marked_as_soon_as_it_is_opened() {
    let memory = Memory::default();
    drop(State::open(memory.database()).unwrap());
    put(&memory, Part::Cell, FORMAT_KEY, &1_u32.to_be_bytes());
    let disk = Disk::open(memory.database(), &SCHEMA).unwrap();
    assert_eq!(disk.format(), UNSPLIT_FORMAT);
}

#[test]
fn from_level_3_no_stored_value_grows_with_a_group_and_nothing_else_changes() {
    let longest = |cell: &TestCell| {
        let disk = cell.state.tables.disk();
        ["rows", "parts"].into_iter().flat_map(|name| stored(disk, name)).map(|(_, value)| value.len()).max().unwrap()
    };
    let [mut old, mut new] = [TestCell::new(), TestCell::at_level(cell_types::Level::ATTACHMENTS)];
    for cell in [&mut old, &mut new] {
        let group = cell.group_of(5_000);
        cell.replace_by_snapshot();
        cell.crash_and_replay();
        assert!(cell.state.members(&user("u4999"), group, None).unwrap().is_ok());
    }
    assert!(longest(&old) > 4 * parts::PART_LEN);
    assert_eq!(longest(&new), parts::PART_LEN);
    assert_eq!(old.state.total_bytes(), new.state.total_bytes());
}

#[test]
fn a_shrunk_or_removed_long_row_leaves_no_parts_and_its_bytes_count_as_reusable() {
    let mut cell = TestCell::at_newest_level();
    cell.checkpoint();
    let key = user("alice").key().to_bytes();
    let mut disk = Arc::clone(cell.state.tables.disk());
    for (len, parts) in [(100_000, 4), (40_000, 2), (100, 0), (70_000, 3)] {
        let mut value = vec![1; len];
        codec::append_checksum(key.as_slice(), &mut value);
        disk = disk.write(|writer| writer.put(Part::Rows, key.as_slice(), &value)).unwrap();
        assert_eq!(disk.raw(key.as_slice()).unwrap(), Some(value));
        assert_eq!((stored(&disk, "parts").len(), disk.reusable_bytes()), (parts, 100_000 - len as u64));
    }
    disk = disk.write(|writer| writer.delete(Part::Rows, key.as_slice())).unwrap();
    assert_eq!((stored(&disk, "parts").len(), disk.total_bytes()), (0, 0));
}

#[test]
fn sizes_are_recounted_after_a_program_that_did_not_count() {
    type Change = fn(&redb::WriteTransaction);
    let never_counted: Change = |write| assert!(write.delete_table(table("sizes")).unwrap());
    let stale_counts: Change = |write| {
        let mut sizes = write.open_table(table("sizes")).unwrap();
        // One row too many, one too few.
        let mut value = Vec::new();
        codec::encode(&[0], &SizesRow([(7, 1_000)].into()), &mut value);
        sizes.insert(&[0][..], value.as_slice()).unwrap();
        sizes.remove(&user("alice").placement().get().to_be_bytes()[..1]).unwrap().unwrap();
        sizes.insert(POSITION_KEY, &b"an earlier one"[..]).unwrap();
    };
    for change in [never_counted, stale_counts] {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        cell.checkpoint();
        let (bytes, memory) = (cell.state.bytes(KeyRange::ALL), cell.memory.clone());
        drop(cell);
        let database = memory.database();
        let write = database.begin_write().unwrap();
        change(&write);
        write.commit().unwrap();
        assert!(bytes > 0);
        assert_eq!(State::open(database).unwrap().bytes(KeyRange::ALL), bytes);
    }
}

#[test]
fn damage_to_the_cells_own_rows_is_neither_sent_nor_skipped() {
    let damaged = |key: &[u8]| {
        let memory = TestCell::new().memory;
        put(&memory, Part::Cell, key, b"what was never written");
        memory.database()
    };
    let reader =
        crate::SnapshotReader::new(Disk::open(damaged(b"transfers"), &SCHEMA).unwrap(), &Default::default()).unwrap();
    assert!(matches!(reader.chunk(None, usize::MAX), Err(Error::Corrupt(_))));
    assert!(matches!(State::open(damaged(b"end/?")), Err(Error::Corrupt(why)) if why.contains("index")));
}

#[test]
fn a_row_of_the_cell_whose_key_is_damaged_does_not_count_as_never_written() {
    let mut cell = TestCell::new();
    cell.checkpoint();
    let (_, value) = cell.dump().into_iter().find(|(key, _)| key[1..] == *b"transfers").unwrap();
    let memory = cell.memory.clone();
    drop(cell);
    write(&memory.database(), &SCHEMA, |writer| writer.delete(Part::Cell, b"transfers")).unwrap();
    put(&memory, Part::Cell, b"transferS", &value);
    assert!(matches!(State::open(memory.database()), Err(Error::Corrupt(why)) if why.contains("key")));
}

#[test]
fn a_damaged_row_is_detected_when_it_is_read() {
    let mut cell = TestCell::new();
    cell.send("alice", "bob", "hello");
    let rows = cell.dump();
    let memory = cell.memory.clone();
    drop(cell);
    for (key, value) in &rows {
        let mut damaged = value.clone();
        if let Some(byte) = damaged.last_mut().filter(|_| key[0] == 1) {
            *byte ^= 1;
            put(&memory, Part::Rows, &key[1..], &damaged);
        }
    }
    let state = State::open(memory.database()).unwrap();
    let opened = state.open_session(&"alice".parse().unwrap(), None);
    assert!(matches!(opened, Err(Error::Corrupt(why)) if why.contains("row")));
    assert!(matches!(state.snapshot().unwrap().chunk(None, usize::MAX), Err(Error::Corrupt(_))));
}
