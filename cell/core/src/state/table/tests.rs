//! Compares a table with a map, across checkpoints.

use std::collections::BTreeMap;

use cell_store::{Checkpoint, codec};
use cell_types::{ConversationId, KeyRange, PlacementKey, UserKey};
use proptest::prelude::*;

use super::*;
use crate::messages::row::details::MentionedKey;
use crate::tests::test_cell::Memory;

/// A row that may be long or short.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
struct List(Vec<u8>);
cell_store::postcard_row!(List, "list", items: 0);

struct Fixture {
    table: Table<MentionedKey, List>,
    disk: Arc<Disk>,
    in_progress: Option<Checkpoint>,
}

fn key(n: u8) -> MentionedKey {
    let conversation = ConversationId::direct(&"a".parse().unwrap(), &"b".parse().unwrap());
    MentionedKey { conversation, member: UserKey { placement: PlacementKey::new(1), tag: n.into() } }
}

fn row(len: usize) -> List {
    List(vec![7; len])
}

fn encoded(n: u8, value: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    codec::encode(key(n).to_bytes().as_slice(), &row(value), &mut bytes);
    bytes
}

impl Fixture {
    fn new() -> Self {
        let disk = Disk::open(Memory::default().database(), &crate::state::schema::SCHEMA).unwrap();
        Self { table: Table::new(Arc::clone(&disk)), disk, in_progress: None }
    }

    fn begin(&mut self) {
        self.end();
        let own = Box::new(std::iter::empty());
        let mut checkpoint = Checkpoint::new(Arc::clone(&self.disk), cell_types::Level::NEWEST, own);
        checkpoint.add(self.table.layers.freeze());
        self.in_progress = Some(checkpoint);
    }

    fn end(&mut self) {
        if let Some(checkpoint) = self.in_progress.take() {
            self.disk = checkpoint.write().unwrap().disk;
            self.table.layers.set_disk(Arc::clone(&self.disk));
        }
    }
}

#[test]
fn a_row_created_and_removed_between_checkpoints_leaves_nothing_to_write() {
    let mut fixture = Fixture::new();
    fixture.table.insert_new(key(1), row(1));
    fixture.table.remove(&key(1));
    assert_eq!(fixture.table.layers.rows_in_memory(), (0, 0));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn large_rows_are_written_and_counted_whatever_lies_between_them(
        checkpoints in proptest::collection::vec(proptest::collection::btree_map(0..24_u8, 0..5_usize, 1..24), 1..5),
    ) {
        let (mut fixture, mut model) = (Fixture::new(), BTreeMap::new());
        for changes in checkpoints {
            for (n, kind) in changes {
                // Three of the largest end a bulk insertion.
                if let Some(len) = [10, 2_000, 2_001, 50_000].get(kind) {
                    *fixture.table.get_mut_or(&key(n), || row(0)).unwrap() = row(*len);
                    model.insert(key(n).to_bytes().as_slice().to_vec(), encoded(n, *len));
                } else {
                    fixture.table.remove(&key(n));
                    model.remove(key(n).to_bytes().as_slice());
                }
            }
            fixture.begin();
            fixture.end();
            let disk = &fixture.disk;
            for key in (0..24).map(|n| key(n).to_bytes()) {
                prop_assert!(disk.raw(key.as_slice()).unwrap().as_ref() == model.get(key.as_slice()));
            }
            let bytes: usize = model.iter().map(|(key, value)| key.len() + value.len()).sum();
            prop_assert_eq!(disk.bytes(KeyRange::ALL, [KeyRange::ALL].into_iter()), bytes as u64);
        }
    }

    #[test]
    fn a_table_reads_like_a_map_wherever_its_rows_are(
        steps in proptest::collection::vec((0..8_u8, 0..12_u8, 1..40_usize), 1..80),
    ) {
        let (mut fixture, mut model) = (Fixture::new(), BTreeMap::new());
        for (step, n, value) in steps {
            match step {
                0 | 1 => {
                    *fixture.table.get_mut_or(&key(n), || row(0)).unwrap() = row(value);
                    model.insert(n, value);
                }
                2 => {
                    let changed = fixture.table.get_mut(&key(n)).unwrap().map(|found| *found = row(value));
                    prop_assert_eq!(changed.is_some(), model.contains_key(&n));
                    model.entry(n).and_modify(|known| *known = value);
                }
                3 => {
                    fixture.table.remove(&key(n));
                    model.remove(&n);
                }
                4 => fixture.begin(),
                5 => {
                    fixture.table.layers.put_bytes(key(n).to_bytes().as_slice(), Some(&encoded(n, value))).unwrap().unwrap();
                    model.insert(n, value);
                }
                6 => {
                    let (rows_max, rows) = (value % 4, model.len());
                    let is_done = fixture.table.layers.remove_all(key(0).entity(), &mut (rows_max as u32)).unwrap();
                    prop_assert_eq!(is_done, rows <= rows_max);
                    model = model.into_iter().skip(rows_max).collect();
                }
                _ => fixture.end(),
            }
            for n in 0..12 {
                let found = fixture.table.get(&key(n)).unwrap().map(|found| found.0.len());
                prop_assert_eq!(found, model.get(&n).copied());
                let bytes = fixture.table.layers.bytes(key(n).to_bytes().as_slice()).unwrap().unwrap();
                prop_assert_eq!(bytes, found.map(|value| encoded(n, value)));
            }
            let listed: Vec<_> = fixture.table.range(key(2), key(9)).unwrap()
                .map(|found| found.map(|(key, row)| (key.member.tag as u8, row.0.len())).unwrap()).collect();
            let expected: Vec<_> = model.range(2..=9).map(|(n, value)| (*n, *value)).collect();
            prop_assert_eq!(listed, expected);
        }
    }
}
