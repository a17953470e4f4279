//! Damaged pages of the state file are errors, and never hide a row.

use std::collections::BTreeSet;
use std::sync::Arc;

use cell_store::Error;
use cell_store::disk::{Disk, Part};
use cell_store::guarded::SHORT_LEN_MAX;
use cell_store::key::hex;
use redb::{Database, StorageBackend};

use crate::State;
use crate::tests::test_cell::*;

const PAGE: u64 = 4_096;

fn uncached(memory: &Memory) -> Arc<Disk> {
    Disk::open(
        Database::builder().set_cache_size(0).create_with_backend(memory.clone()).unwrap(),
        &crate::state::schema::SCHEMA,
    )
    .unwrap()
}

fn whole(memory: &Memory) -> Vec<u8> {
    let mut file = vec![0; memory.len().unwrap() as usize];
    memory.read(0, &mut file).unwrap();
    file
}

#[test]
fn a_damaged_page_is_an_error() {
    let mut cell = TestCell::new();
    (0..100).for_each(|number| drop(cell.send("alice", &format!("user{number}"), "hello")));
    cell.checkpoint();
    let memory = cell.memory.clone();
    drop(cell);
    let state =
        State::open(Database::builder().set_cache_size(0).create_with_backend(memory.clone()).unwrap()).unwrap();
    let pages = (1..memory.len().unwrap() / PAGE).map(|page| page * PAGE);
    // The first byte says what kind of page it is.
    let damage = |at| {
        let mut kind = [0];
        memory.read(at, &mut kind).and_then(|()| memory.write(at, &[!kind[0]])).unwrap();
    };
    pages.clone().for_each(damage);
    assert!(matches!(state.open_session(&user("alice"), None), Err(Error::Corrupt(_))));
    assert!(matches!(state.snapshot().unwrap().chunk(None, usize::MAX), Err(Error::Corrupt(_))));
    // Closing writes.
    pages.for_each(damage);
}

/// Search keys are in two kinds of pages, which the first byte distinguishes.
#[test]
fn no_flipped_bit_in_a_key_hides_a_row() {
    let mut cell = TestCell::new();
    (0..20).for_each(|number| drop(cell.send("alice", &format!("user{number}"), "hello")));
    cell.checkpoint();
    let rows = cell.dump().into_iter().filter(|(key, _)| key[0] == Part::Rows.code());
    let keys: Vec<_> = rows.map(|(key, _)| key[1..].to_vec()).collect();
    let memory = cell.memory.clone();
    drop(cell);
    let (disk, file) = (uncached(&memory), whole(&memory));
    let begins: BTreeSet<_> = keys.iter().map(|key| &key[..8]).collect();
    let places = (0..file.len() - 8).filter(|at| begins.contains(&file[*at..at + 8]));
    let mut noticed_in = BTreeSet::new();
    for (at, bit) in places.flat_map(|at| [(at, 0x80), (at, 0x04)]) {
        memory.write(at as u64, &[file[at] ^ bit]).unwrap();
        for key in &keys {
            for is_found in [disk.raw(key).map(|row| row.is_some()), disk.seek(key).map(|at| at.as_ref() == Some(key))]
            {
                match is_found {
                    Err(Error::Corrupt(_)) => drop(noticed_in.insert(file[at - at % PAGE as usize])),
                    found => assert!(found.unwrap(), "a bit at {at} hides {}", hex(key)),
                }
            }
        }
        memory.write(at as u64, &[file[at]]).unwrap();
    }
    assert_eq!(noticed_in.len(), 2, "in leaves and in branches");
}

#[test]
fn a_long_neighbour_is_checked_once_and_by_every_scrub() {
    let mut cell = TestCell::new();
    cell.send("alice", "bob", &"x".repeat(2 * SHORT_LEN_MAX));
    cell.checkpoint();
    let (key, _) = cell.dump().into_iter().find(|(_, value)| value.len() > SHORT_LEN_MAX).unwrap();
    let (beside, memory) = ([&key[1..], &[0]].concat(), cell.memory.clone());
    drop(cell);
    let (disk, file) = (uncached(&memory), whole(&memory));
    assert_eq!(disk.raw(&beside).unwrap(), None);
    memory.write(file.windows(64).position(|bytes| bytes == [b'x'; 64]).unwrap() as u64, b"y").unwrap();
    assert_eq!(disk.raw(&beside).unwrap(), None);
    let scrub = crate::SnapshotReader::new(disk, &Default::default()).unwrap();
    assert!(matches!(scrub.chunk(None, usize::MAX), Err(Error::Corrupt(_))));
}
