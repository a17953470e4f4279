//! Compares the entries file with an in-memory model, through restarts, torn writes and damage.

use openraft::EntryPayload;
use proptest::prelude::*;
use redb::TableDefinition;

use super::*;
use crate::codec::encode_entry;
use crate::tests::MemoryVolume;
use crate::types::{EncodedBatch, LeaderId, Vote};
use crate::volume::{FORMAT, LOG_FILE, Store, open_database};

const SECTOR_LEN: usize = 512;

fn entry(term: u64, index: u64, len: usize) -> Entry {
    let payload = EntryPayload::Normal(EncodedBatch::received(vec![index as u8; len].into()));
    Entry { log_id: LogId { leader_id: LeaderId { term, node_id: 1 }, index }, payload }
}

fn append(store: &Store, entries: &[Entry]) -> io::Result<()> {
    store.append(entries[0].log_id.index, &entries.iter().map(encode_entry).collect::<Vec<_>>())
}

fn all(store: &Store) -> Vec<Entry> {
    store.entries(0..u64::MAX).unwrap()
}

/// The entries that a new process reads after this one was killed.
fn entries_after_restart(volume: &MemoryVolume) -> io::Result<Vec<Entry>> {
    volume.cut_power();
    volume.store(99).map(|store| all(&store))
}

fn three_appends() -> (MemoryVolume, Store) {
    let volume = MemoryVolume::default();
    let store = volume.store(0).unwrap();
    (0..3).for_each(|index| append(&store, &[entry(1, index, 100)]).unwrap());
    (volume, store)
}

#[test]
fn purged_space_is_reused() {
    let volume = MemoryVolume::default();
    let store = volume.store(0).unwrap();
    for index in 0..2_000 {
        append(&store, &[entry(1, index, 1_000)]).unwrap();
        if index % 50 == 49 {
            store.purge(&entry(1, index - 40, 0).log_id).unwrap();
        }
    }
    let len = volume.copy()[ENTRIES_FILE].len();
    assert!(len < 300_000, "{len} bytes for a log of 90 kB at most");
}

#[test]
fn after_an_orderly_shutdown_damage_to_the_last_entry_is_noticed() {
    let (volume, store) = three_appends();
    store.seal().unwrap();
    volume.damage(ENTRIES_FILE, |bytes| bytes[400] ^= 1);
    assert_eq!(entries_after_restart(&volume).unwrap_err().kind(), io::ErrorKind::InvalidData);
}

#[test]
fn what_a_killed_process_wrote_counts_only_once_it_is_synced() {
    let (volume, store) = three_appends();
    // Otherwise opening writes a row, which syncs too.
    store.seal().unwrap();
    volume.cut_power();
    let database = volume.log_database();
    volume.fail_syncs(true);
    assert!(Entries::open(&volume, &database, 1, 16 << 10).is_err());
}

#[test]
fn damage_to_the_last_commit_does_not_revert_to_the_previous_one() {
    let (volume, store) = three_appends();
    let vote = Vote::new(0x1234_5678, 3);
    store.set_vote(&vote).unwrap();
    let row = encode_row(&vote);
    volume.damage(LOG_FILE, |bytes| {
        let at = bytes.windows(row.len()).position(|found| found == row).unwrap();
        bytes[at] ^= 1;
    });
    volume.cut_power();
    let opened = open_database(&volume, LOG_FILE, 1 << 20, |_| Ok(()));
    assert_eq!(opened.unwrap_err().kind(), io::ErrorKind::InvalidData);
}

#[test]
fn a_removal_that_is_cut_off_leaves_the_log_as_it_was() {
    let removals: [fn(&Store) -> io::Result<()>; 2] =
        [|store| store.truncate(1), |store| store.purge(&entry(1, 1, 0).log_id)];
    for remove in removals {
        let (volume, store) = three_appends();
        let before = all(&store);
        volume.fail_syncs(true);
        assert!(remove(&store).is_err());
        volume.fail_syncs(false);
        assert!(append(&store, &[entry(2, store.last_log() + 1, 100)]).is_err(), "the room is not free yet");
        assert_eq!(entries_after_restart(&volume).unwrap(), before);
    }
}

#[test]
fn a_truncated_or_missing_file_is_damage_and_not_a_shorter_log() {
    let (volume, _store) = three_appends();
    volume.damage(ENTRIES_FILE, |bytes| bytes.truncate(200));
    assert_eq!(entries_after_restart(&volume).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    volume.remove(ENTRIES_FILE).unwrap();
    assert_eq!(entries_after_restart(&volume).unwrap_err().kind(), io::ErrorKind::InvalidData);
}

#[test]
fn nothing_is_changed_after_a_failed_sync() {
    let (volume, store) = three_appends();
    volume.fail_syncs(true);
    assert!(append(&store, &[entry(1, 3, 1)]).is_err());
    volume.fail_syncs(false);
    assert!(append(&store, &[entry(1, 3, 1)]).is_err() && store.seal().is_err());
}

#[test]
fn a_volume_of_format_1_keeps_its_entries_whatever_an_earlier_attempt_has_left() {
    let (volume, store) = three_appends();
    drop(store);
    let entries: Vec<_> = (7..12).map(|index| entry(2, index, 20_000)).collect();
    let database = volume.log_database();
    put_rows(&database, &[("format", encode_row(&1_u32)), ("purged", encode_row(&entry(1, 6, 0).log_id))]).unwrap();
    let transaction = database.begin_write().unwrap();
    for entry in &entries {
        let mut table = transaction.open_table(TableDefinition::<u64, &[u8]>::new("log")).unwrap();
        table.insert(entry.log_id.index, &*encode_entry(entry)).unwrap();
    }
    transaction.commit().unwrap();
    drop(database);
    assert_eq!(all(&volume.store(1).unwrap()), entries);
    assert_eq!(Store::format(&volume.log_database()).unwrap(), FORMAT);
    assert_eq!(entries_after_restart(&volume).unwrap(), entries);
}

#[derive(Debug, Clone)]
enum Step {
    /// Entries of these lengths.
    Append(Vec<usize>),
    /// The power fails in the append of one entry; the bits say which sectors reach the disk.
    Torn(usize, u64),
    /// Removes this many entries from the end.
    Truncate(usize),
    /// Removes this many entries from the beginning, perhaps more than there are.
    Purge(u64),
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let len = || prop_oneof![4 => 0..3_000_usize, 1 => 0..40_000_usize];
    prop_oneof![
        6 => proptest::collection::vec(len(), 1..6).prop_map(Step::Append),
        2 => (len(), prop_oneof![any::<u64>(), Just(u64::MAX)]).prop_map(|(len, bits)| Step::Torn(len, bits)),
        1 => (0..8_usize).prop_map(Step::Truncate),
        2 => (1..16_u64).prop_map(Step::Purge),
        1 => Just(Step::Restart),
    ]
}

/// Leaves the volume as it may be if the power fails before `log.redb` is written.
fn tear(volume: &MemoryVolume, bits: u64, write: impl FnOnce()) {
    let before = volume.copy();
    write();
    let mut files = volume.copy();
    let old = before[ENTRIES_FILE].chunks(SECTOR_LEN);
    let new = files.get_mut(ENTRIES_FILE).unwrap().chunks_mut(SECTOR_LEN);
    for (_, (new, old)) in new.zip(old).enumerate().filter(|(n, _)| bits >> (n % 64) & 1 == 0) {
        new.copy_from_slice(old);
    }
    files.insert(LOG_FILE.to_owned(), before[LOG_FILE].clone());
    volume.restore(files);
}

#[test]
fn a_torn_entry_is_not_completed_by_the_next_write_at_its_offset() {
    let (volume, mut store) = three_appends();
    let before = all(&store);
    for (term, sectors) in [(2, !0b100), (3, 0b100)] {
        tear(&volume, sectors, || append(&store, &[entry(term, 3, 2_000)]).unwrap());
        volume.cut_power();
        store = volume.store(term).unwrap();
        assert_eq!(all(&store), before, "term {term}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn the_log_has_what_was_durable_and_nothing_that_was_removed(steps in proptest::collection::vec(step(), 1..50)) {
        let volume = MemoryVolume::default();
        let (mut store, mut first, mut model) = (volume.store(0).unwrap(), 0, Vec::new());
        for (term, step) in (1..).zip(steps) {
            let next = first + model.len() as u64;
            match step {
                Step::Append(lens) => {
                    let entries: Vec<_> = (next..).zip(lens).map(|(index, len)| entry(term, index, len)).collect();
                    append(&store, &entries).unwrap();
                    model.extend(entries);
                }
                Step::Torn(len, bits) => {
                    let entry = [entry(term, next, len)];
                    tear(&volume, bits, || append(&store, &entry).unwrap());
                    volume.cut_power();
                    store = volume.store(term).unwrap();
                    if all(&store).len() > model.len() {
                        model.extend(entry);
                    }
                }
                Step::Truncate(count) => {
                    model.truncate(model.len().saturating_sub(count));
                    store.truncate(first + model.len() as u64).unwrap();
                }
                Step::Purge(count) => {
                    first += count;
                    model.retain(|entry: &Entry| entry.log_id.index >= first);
                    store.purge(&entry(term, first - 1, 0).log_id).unwrap();
                }
                Step::Restart => {
                    volume.cut_power();
                    store = volume.store(term).unwrap();
                }
            }
            prop_assert_eq!(&all(&store), &model);
            prop_assert_eq!(store.last_log(), (first + model.len() as u64).saturating_sub(1));
        }
        prop_assert_eq!(entries_after_restart(&volume).unwrap(), model);
    }
}
