//! Packed rows: what is packed, that nothing above the file sees it, conversion, rewriting and damage.

use std::collections::BTreeMap;

use cell_store::Error;
use cell_store::disk::Part;
use cell_store::key::kind_of;
use cell_store::stub::Stub;
use cell_types::{Cseq, KeyRange, Level};
use redb::{Database, ReadableDatabase, StorageBackend};

use super::{stored, table};
use crate::State;
use crate::messages::view::HistoryPage;
use crate::record::*;
use crate::tests::test_cell::*;

const MAILBOX: u8 = 2;
const LONG_BODY: u8 = 9;
const MESSAGE: u8 = 17;
const BUCKET: u8 = 19;

fn at_level(level: Level) -> TestCell {
    let mut cell = TestCell::new();
    cell.apply(Activate { level });
    cell
}

fn send_messages(cell: &mut TestCell, from: &str, to: &str, count: usize) {
    for number in 0..count {
        cell.send(from, to, &format!("This is message {number}, which {from} wrote to {to} on a rainy afternoon."));
    }
}

/// Has rows of every kind that is packed: full blocks, blocks that are filling up, a bucket, and a block that format 3 splits.
fn with_all_row_kinds(level: Level) -> TestCell {
    let mut cell = at_level(level);
    send_messages(&mut cell, "alice", "bob", 300);
    cell.send("carol", "dave", &"a long story ".repeat(4_000));
    cell.checkpoint();
    cell
}

/// How many rows of each kind are packed.
fn packed(state: &State) -> BTreeMap<u8, usize> {
    let mut counts = BTreeMap::new();
    for (key, value) in stored(state.tables.disk(), "rows") {
        if let Some((Stub::Block { .. } | Stub::Bucket { .. }, _)) = Stub::read(&key, &value).unwrap() {
            *counts.entry(kind_of(&key).unwrap()).or_default() += 1;
        }
    }
    counts
}

fn moving_rows(state: &State) -> Vec<(Vec<u8>, Vec<u8>)> {
    durable_rows(state).into_iter().filter(|(key, _)| key[0] == Part::Rows.code()).collect()
}

/// Asserts that the heaps hold exactly what stubs point to, and that the stored bytes were counted correctly.
pub(super) fn assert_consistent(state: &State) {
    let disk = state.tables.disk();
    let is_split = |key: &[u8], value: &[u8]| matches!(Stub::read(key, value), Ok(Some((Stub::Parts { .. }, _))));
    let rows = stored(disk, "rows")
        .into_iter()
        .map(|(key, value)| key.len() + if is_split(&key, &value) { 0 } else { value.len() });
    let outside =
        ["heap/mailboxes", "heap/recent", "heap/history", "parts"].into_iter().flat_map(|name| stored(disk, name));
    assert_eq!(disk.stored_bytes() as usize, rows.chain(outside.map(|(_, value)| value.len())).sum::<usize>());
}

fn convert_fully(cell: &mut TestCell) -> usize {
    let mut steps = 0;
    while cell.state.request_conversion() {
        cell.checkpoint();
        steps += 1;
    }
    steps
}

fn rewrite_fully(cell: &mut TestCell, mut meanwhile: impl FnMut(&mut TestCell)) {
    let memory = Memory::default();
    let mut rewrite = cell.state.begin_rewrite(memory.database()).unwrap();
    while !rewrite.step(8_000).unwrap() {
        meanwhile(cell);
    }
    meanwhile(cell);
    let before = durable_rows(&cell.state);
    cell.state.switch_file(rewrite.finish().unwrap()).unwrap();
    cell.memory = memory;
    assert_eq!(durable_rows(&cell.state), before);
}

#[test]
fn from_level_6_settled_rows_are_packed_and_readers_see_the_same_bytes() {
    let (old, mut new) = (with_all_row_kinds(Level::SERVER_API), with_all_row_kinds(Level::ATTACHMENTS));
    assert_eq!((old.state.tables.disk().format(), packed(&old.state)), (3, BTreeMap::new()));
    assert_eq!(old.state.stored_bytes(), old.state.total_bytes());
    for _ in 0..2 {
        assert_eq!(packed(&new.state), [(MAILBOX, 2 * 18), (LONG_BODY, 2), (MESSAGE, 18), (BUCKET, 2)].into());
        assert_eq!(moving_rows(&new.state), moving_rows(&old.state));
        assert_eq!(new.state.total_bytes(), old.state.total_bytes());
        assert!(new.state.stored_bytes() < new.state.total_bytes() * 2 / 3);
        assert_eq!(new.state.stored_bytes_of(KeyRange::ALL), new.state.stored_bytes());
        assert!(!new.state.is_converting());
        assert_consistent(&new.state);
        new.replace_by_snapshot();
        new.crash_and_replay();
    }
}

#[test]
fn a_changed_or_removed_block_leaves_nothing_in_its_heap() {
    let mut cell = with_all_row_kinds(Level::ATTACHMENTS);
    let (by, conversation) = (user("alice"), direct("alice", "bob"));
    cell.apply(client(by, Amend::new(conversation, Cseq::new(20), AmendKind::Delete)));
    for days in [0, 36, 1_900] {
        cell.wait(DAY * days);
        cell.sweep();
        cell.checkpoint();
        assert_consistent(&cell.state);
    }
    assert!(packed(&cell.state).values().sum::<usize>() <= 1, "only the block for the next message stays");
    assert!(cell.state.reusable_bytes() > 20_000);
}

#[test]
fn an_old_file_is_converted_in_steps_that_survive_a_crash_while_its_rows_change() {
    let (mut cell, mut twin) = (with_all_row_kinds(Level::SERVER_API), with_all_row_kinds(Level::SERVER_API));
    assert!(!cell.state.request_conversion());
    for cell in [&mut cell, &mut twin] {
        cell.apply(Activate { level: Level::ATTACHMENTS });
        cell.checkpoint();
    }
    let before = cell.state.stored_bytes();
    let mut steps = 0;
    while cell.state.request_conversion() {
        for cell in [&mut cell, &mut twin] {
            send_messages(cell, "bob", "alice", 3);
            cell.send("dave", "carol", "yes");
            cell.checkpoint();
        }
        cell.crash_and_replay();
        assert_eq!(durable_rows(&cell.state), durable_rows(&twin.state));
        assert_consistent(&cell.state);
        steps += 1;
    }
    assert!(steps > 5, "{steps}");
    assert!(twin.state.is_converting(), "only a request converts");
    let (stored, reusable) = (cell.state.stored_bytes(), cell.state.reusable_bytes());
    assert!(stored < before * 2 / 3 && reusable > before / 3, "{stored} stored and {reusable} reusable of {before}");
    assert!(packed(&cell.state)[&MESSAGE] >= 19);
}

#[test]
fn conversion_frees_the_pages_of_the_rows_that_it_packs() {
    use redb::ReadableTableMetadata;
    let leaves = |cell: &TestCell| {
        let read = cell.state.tables.disk().database().begin_read().unwrap();
        read.open_table(table("rows")).unwrap().stats().unwrap().leaf_pages()
    };
    let mut cell = at_level(Level::SERVER_API);
    (0..400).for_each(|_| drop(cell.send("alice", "bob", &"some words ".repeat(12))));
    cell.checkpoint();
    let before = leaves(&cell);
    cell.apply(Activate { level: Level::ATTACHMENTS });
    cell.checkpoint();
    assert!(convert_fully(&mut cell) > 1);
    assert!(leaves(&cell) < before * 2 / 3, "{} of {before} leaves are left", leaves(&cell));
}

#[test]
fn a_rewrite_follows_the_checkpoints_that_are_written_meanwhile() {
    for level in [Level::INITIAL, Level::SERVER_API, Level::ATTACHMENTS] {
        let (mut cell, mut round) = (with_all_row_kinds(level), 0);
        rewrite_fully(&mut cell, |cell| {
            round += 1;
            send_messages(cell, &format!("user{round}"), "bob", 2);
            cell.wait(DAY * 3);
            cell.sweep();
            cell.checkpoint();
        });
        assert!(round > 8, "{round}");
        assert_consistent(&cell.state);
        send_messages(&mut cell, "bob", "alice", 1);
        cell.checkpoint();
        cell.crash_and_replay();
        assert_eq!(cell.messages("alice", "bob").len(), 301);
    }
}

#[test]
fn a_rewrite_converts_and_packs_unfinished_blocks_too() {
    let mut cell = with_all_row_kinds(Level::SERVER_API);
    cell.apply(Activate { level: Level::ATTACHMENTS });
    cell.checkpoint();
    rewrite_fully(&mut cell, |_| {});
    assert_eq!(packed(&cell.state), [(MAILBOX, 2 * 19), (LONG_BODY, 2), (MESSAGE, 20), (BUCKET, 2)].into());
    assert_eq!((cell.state.is_converting(), cell.state.reusable_bytes()), (false, 0));
}

#[test]
fn a_rewrite_that_is_unfinished_or_outdated_is_refused() {
    let (mut cell, memory) = (with_all_row_kinds(Level::ATTACHMENTS), Memory::default());
    let checkpoint = cell.state.begin_checkpoint().unwrap();
    assert!(cell.state.begin_rewrite(Memory::default().database()).is_none(), "it would miss this checkpoint");
    cell.state.end_checkpoint(checkpoint.write().unwrap());

    let mut rewrite = cell.state.begin_rewrite(memory.database()).unwrap();
    assert!(cell.state.begin_rewrite(Memory::default().database()).is_none(), "one at a time");
    assert!(!rewrite.step(1_000).unwrap());
    assert!(matches!(rewrite.finish(), Err(Error::Rewrite(_))));
    assert!(matches!(State::open(memory.database()), Err(Error::UnfinishedSnapshot)));

    let mut rewrite = cell.state.begin_rewrite(Memory::default().database()).unwrap();
    assert!(rewrite.step(usize::MAX).unwrap());
    let file = rewrite.finish().unwrap();
    cell.send("alice", "bob", "too late");
    cell.checkpoint();
    assert!(matches!(cell.state.switch_file(file), Err(Error::Rewrite(_))));
}

#[test]
fn a_flipped_byte_in_a_packed_block_is_damage_to_readers_and_to_the_scrub() {
    let mut cell = at_level(Level::ATTACHMENTS);
    send_messages(&mut cell, "alice", "bob", 16);
    cell.checkpoint();
    let (_, piece) = stored(cell.state.tables.disk(), "heap/recent").remove(0);
    let memory = cell.memory.clone();
    drop(cell);
    let database = Database::builder().set_cache_size(0).create_with_backend(memory.clone()).unwrap();
    let (state, mut file) = (State::open(database).unwrap(), vec![0; memory.len().unwrap() as usize]);
    memory.read(0, &mut file).unwrap();
    let begin = file.windows(piece.len()).position(|bytes| bytes == piece).unwrap();
    let history = || state.history(&user("bob"), direct("alice", "bob"), HistoryPage::Newest, 16, usize::MAX);
    for at in (begin..begin + piece.len()).step_by(7) {
        memory.write(at as u64, &[!file[at]]).unwrap();
        assert!(matches!(history(), Err(Error::Corrupt(_))), "byte {}", at - begin);
        assert!(matches!(state.snapshot().unwrap().chunk(None, usize::MAX), Err(Error::Corrupt(_))));
        memory.write(at as u64, &[file[at]]).unwrap();
    }
    assert_eq!(history().unwrap().unwrap().messages.len(), 16);
}

#[test]
fn a_missing_piece_is_damage() {
    let cell = with_all_row_kinds(Level::ATTACHMENTS);
    let memory = cell.memory.clone();
    drop(cell);
    let database = memory.database();
    let write = database.begin_write().unwrap();
    write.open_table(table("heap/recent")).unwrap().pop_first().unwrap().unwrap();
    write.commit().unwrap();
    let scrubbed = State::open(database).unwrap().snapshot().unwrap().chunk(None, usize::MAX);
    assert!(matches!(scrubbed, Err(Error::Corrupt(why)) if why.contains("heap/recent")));
}
