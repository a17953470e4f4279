//! Tests what a simulated disk keeps and may lose, through the seam that a cell uses.

use cell_raft::seams::OpenFile;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use cell_raft::seams::Volume;

use super::Disk;

/// Enough seeds for each of a handful of outcomes to occur.
const SEEDS: u64 = 300;

/// Creates a disk with a synced file `a` of two sectors filled with 1, and opens that file.
fn with_file(seed: u64) -> (Disk, Arc<dyn Volume>, Box<dyn OpenFile>) {
    let disk = Disk::new(seed);
    let volume = disk.mount();
    volume.open("new").unwrap();
    volume.rename("new", "a").unwrap();
    let file = volume.open("a").unwrap();
    file.set_len(1024).unwrap();
    file.write(0, &[1; 1024]).unwrap();
    file.sync_data().unwrap();
    (disk, volume, file)
}

/// Reads a file as the next process would.
fn read_file(disk: &Disk, name: &str) -> Vec<u8> {
    let file = disk.mount().open(name).unwrap();
    let mut bytes = vec![0; usize::try_from(file.len().unwrap()).unwrap()];
    file.read(0, &mut bytes).unwrap();
    bytes
}

#[test]
fn unsynced_writes_survive_a_kill() {
    let (disk, _volume, file) = with_file(0);
    file.write(0, &[2; 512]).unwrap();

    disk.unmount();

    assert_eq!(read_file(&disk, "a"), [[2; 512], [1; 512]].concat());
}

#[test]
fn the_handles_of_a_killed_process_fail() {
    let (disk, volume, file) = with_file(0);

    disk.unmount();

    assert!(file.write(0, &[2]).is_err() && file.read(0, &mut [0]).is_err() && file.sync_data().is_err());
    assert!(volume.open("a").is_err() && volume.remove("a").is_err());
    assert_eq!(read_file(&disk, "a"), [1; 1024]);
}

#[test]
fn synced_data_survives_every_power_loss() {
    for seed in 0..SEEDS {
        let (disk, ..) = with_file(seed);
        disk.cut_power();
        assert_eq!(read_file(&disk, "a"), [1; 1024]);
    }
}

#[test]
fn each_sector_survives_in_any_version_since_the_last_sync() {
    let outcomes: BTreeSet<_> = (0..SEEDS)
        .map(|seed| {
            let (disk, _volume, file) = with_file(seed);
            file.write(0, &[2; 1024]).unwrap();
            file.write(0, &[3; 1024]).unwrap();
            disk.cut_power();
            let bytes = read_file(&disk, "a");
            assert!(bytes.chunks(512).all(|sector| sector.iter().all(|byte| *byte == sector[0])), "a sector is whole");
            (bytes[0], bytes[512])
        })
        .collect();

    assert_eq!(outcomes.len(), 9, "{outcomes:?}");
}

#[test]
fn a_length_that_was_not_synced_may_be_lost_in_both_directions() {
    for (len, outcomes) in [(2048, [1024, 2048]), (100, [100, 1024])] {
        let lens = (0..SEEDS).map(|seed| {
            let (disk, _volume, file) = with_file(seed);
            file.set_len(len).unwrap();
            disk.cut_power();
            read_file(&disk, "a").len()
        });
        assert_eq!(lens.collect::<BTreeSet<_>>(), BTreeSet::from(outcomes));
    }
}

#[test]
fn a_new_file_may_vanish_until_its_folder_was_synced() {
    let names = (0..SEEDS).map(|seed| {
        let (disk, volume, _file) = with_file(seed);
        volume.open("b").unwrap().sync_data().unwrap();
        disk.cut_power();
        disk.mount().list().unwrap()
    });

    assert_eq!(names.collect::<BTreeSet<_>>(), BTreeSet::from([vec!["a".into()], vec!["a".into(), "b".into()]]));
}

#[test]
fn the_power_fails_in_the_middle_of_the_change_that_was_named() {
    let (disk, _volume, file) = with_file(0);
    disk.cut_power_after(2);

    file.write(0, &[2]).unwrap();
    assert!(!disk.has_lost_power());
    assert!(file.sync_data().is_err());
    assert!(disk.has_lost_power() && file.read(0, &mut [0]).is_err());

    disk.cut_power();
    assert!(!disk.has_lost_power());
    assert_eq!(read_file(&disk, "a")[1..], [1; 1023]);
}

#[test]
fn a_rename_that_the_power_interrupts_has_happened_or_not() {
    let names = (0..SEEDS).map(|seed| {
        let (disk, volume, _file) = with_file(seed);
        disk.cut_power_after(1);
        assert!(volume.rename("a", "b").is_err());
        disk.cut_power();
        disk.mount().list().unwrap()
    });

    assert_eq!(names.collect::<BTreeSet<_>>(), BTreeSet::from([vec!["a".into()], vec!["b".into()]]));
}

#[test]
fn on_a_full_disk_files_can_change_but_not_grow() {
    let (disk, _volume, file) = with_file(0);

    disk.fill_up();
    assert_eq!(file.set_len(1025).unwrap_err().kind(), io::ErrorKind::StorageFull);
    file.write(0, &[2]).unwrap();

    disk.make_room();
    file.set_len(1025).unwrap();
}

#[test]
fn a_failed_sync_loses_pages_that_a_second_one_does_not_bring_back() {
    let bytes = (0..SEEDS).map(|seed| {
        let (disk, _volume, file) = with_file(seed);
        file.write(0, &[2]).unwrap();
        disk.fail_next_sync();
        assert!(file.sync_data().is_err());
        file.sync_data().unwrap();
        read_file(&disk, "a")[0]
    });

    assert_eq!(bytes.collect::<BTreeSet<_>>(), BTreeSet::from([1, 2]));
}

#[test]
fn a_lying_disk_loses_synced_data() {
    let bytes = (0..SEEDS).map(|seed| {
        let (disk, _volume, file) = with_file(seed);
        disk.start_lying();
        file.write(0, &[2]).unwrap();
        file.sync_data().unwrap();
        disk.cut_power();
        read_file(&disk, "a")[0]
    });

    assert_eq!(bytes.collect::<BTreeSet<_>>(), BTreeSet::from([1, 2]));
}

#[test]
fn rot_flips_one_stored_bit_and_reports_where() {
    let (disk, ..) = with_file(0);
    assert_eq!(Disk::new(0).rot(), None);

    let place = disk.rot().unwrap();

    let flipped: u32 = read_file(&disk, "a").iter().map(|byte| (byte ^ 1).count_ones()).sum();
    assert_eq!(flipped, 1);
    assert!(place.ends_with(" of a"), "{place}");
}

#[test]
fn an_earlier_copy_can_be_restored() {
    let (disk, _volume, file) = with_file(0);
    let copy = disk.copy();
    file.write(0, &[2]).unwrap();

    disk.restore(&copy);

    assert!(file.read(0, &mut [0]).is_err(), "the process that had it open is gone");
    assert_eq!(read_file(&disk, "a"), [1; 1024]);
}

#[test]
fn the_same_seed_loses_the_same_writes() {
    let torn = |seed| {
        let (disk, _volume, file) = with_file(seed);
        file.write(0, &[2; 1024]).unwrap();
        disk.cut_power();
        (read_file(&disk, "a"), disk.counts())
    };

    assert!((0..SEEDS).all(|seed| torn(seed) == torn(seed)));
}
