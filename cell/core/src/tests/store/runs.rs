//! Runs: that nothing above the file sees them, that they are bounded, what they save, and damage.

use std::sync::Arc;

use cell_store::Error;
use proptest::prelude::*;
use redb::{ReadableDatabase, ReadableTable, StorageBackend};

use super::table;
use crate::State;
use crate::tests::test_cell::*;

/// The same cell, on a file that has no run.
fn replayed(cell: &TestCell) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut state = State::open(Memory::default().database()).unwrap();
    cell.log.iter().for_each(|(at, batch)| drop(state.apply(*at, batch, &mut Vec::new()).unwrap()));
    let memory = Memory::default();
    let checkpoint = state.begin_checkpoint().unwrap();
    state.end_checkpoint(checkpoint.write().unwrap());
    durable_rows(&installed(&state.snapshot().unwrap(), &memory, usize::MAX))
}

/// Sends to scattered conversations.
fn chat(cell: &mut TestCell, users: impl Iterator<Item = u32>) {
    for n in users {
        cell.send(
            &format!("u{n}"),
            &format!("u{}", n + 1),
            &format!("Message {} of a rainy afternoon.", cell.log.len()),
        );
    }
}

fn with_runs() -> TestCell {
    let mut cell = TestCell::at_newest_level();
    for _ in 0..4 {
        chat(&mut cell, 0..60);
        cell.checkpoint();
    }
    assert_eq!(cell.state.runs(), 3);
    cell
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn rows_counts_and_sizes_are_those_of_a_file_without_runs(
        steps in prop::collection::vec((0..12_u8, 0..40_u32, 1..30_u32), 1..40),
    ) {
        let mut cell = TestCell::at_newest_level();
        for (step, first, count) in steps {
            match step {
                0..4 => chat(&mut cell, first..first + count),
                // A dense entity, whose rows may be in a run already.
                4 => cell.send_many(&format!("u{first}"), &format!("u{}", first + 1), 200),
                5 => {
                    cell.wait(count * DAY);
                    cell.sweep();
                }
                6 => cell.crash_and_replay(),
                _ => cell.checkpoint(),
            }
            prop_assert!(cell.state.runs() < 2 * 4);
        }
        let rows = cell.dump();
        prop_assert!(rows == replayed(&cell));
        prop_assert_eq!(cell.state.snapshot().unwrap().header().rows, rows.len() as u64);
    }
}

#[test]
fn an_idle_cell_folds_all_runs_and_then_counts_only_the_tree() {
    let mut cell = with_runs();
    let (rows, stored) = (cell.dump(), cell.state.stored_bytes());
    (0..4).for_each(|_| cell.checkpoint());
    let disk = cell.state.tables.disk();
    assert_eq!(disk.runs(), 0);
    assert_eq!(
        disk.row_count().unwrap() as usize,
        ["rows", "cell"].map(|name| super::stored(disk, name).len()).iter().sum::<usize>()
    );
    assert!(disk.stored_bytes() < stored);
    super::packed::assert_consistent(&cell.state);
    assert!(cell.dump() == rows);
}

#[test]
fn a_compaction_follows_the_runs_and_leaves_none() {
    let mut cell = with_runs();
    let memory = Memory::default();
    let mut rewrite = cell.state.begin_rewrite(memory.database()).unwrap();
    while !rewrite.step(10_000).unwrap() {
        chat(&mut cell, (0..60).step_by(7));
        cell.checkpoint();
    }
    cell.state.switch_file(rewrite.finish().unwrap()).unwrap();
    assert_eq!(cell.state.runs(), 0);
    assert!(durable_rows(&cell.state) == replayed(&cell));
}

#[test]
fn reading_ahead_covers_the_next_fold_in_parts() {
    let mut cell = with_runs();
    let checkpoint = cell.state.begin_checkpoint().unwrap();
    let parts = checkpoint.read_ahead(5);
    assert_eq!(parts.len(), 5);
    parts.into_iter().for_each(|part| part.run().unwrap());
}

#[test]
fn a_flipped_bit_in_a_run_or_its_filter_is_an_error_and_never_an_older_row() {
    let mut cell = with_runs();
    let (rows, memory) = (cell.dump(), cell.memory.clone());
    let disk = Arc::clone(cell.state.tables.disk());
    let read = disk.database().begin_read().unwrap();
    let stored = ["runs", "runs/filters"].map(|name| {
        let table = read.open_table(table(name)).unwrap();
        let (key, value) = table.last().unwrap().unwrap();
        [key.value(), value.value()].concat()
    });
    drop((read, disk, cell));
    let mut file = vec![0; memory.len().unwrap() as usize];
    memory.read(0, &mut file).unwrap();
    for bytes in stored {
        let damaged = Memory::default();
        damaged.set_len(file.len() as u64).unwrap();
        damaged.write(0, &file).unwrap();
        for at in memchr::memmem::find_iter(&file, &bytes[bytes.len() - 20..]) {
            damaged.write(at as u64, &[file[at] ^ 1]).unwrap();
        }
        let outcome = State::open(damaged.database()).and_then(|state| state.snapshot()?.chunk(None, usize::MAX));
        assert!(matches!(outcome, Err(Error::Corrupt(_))), "{:?}", outcome.map(|chunk| chunk.rows == rows));
    }
}
