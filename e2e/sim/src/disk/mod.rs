//! A machine's disk behind the `Volume` seam. It outlives processes, and loses whatever a real disk may lose.
//!
//! Synced data survives. After a power loss, each other sector has any of its versions since the last sync. All
//! randomness derives from the disk's seed.

mod file;
mod mount;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use cell_raft::seams::Volume;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use file::File;
use mount::Mount;

/// One machine's disk.
#[derive(Debug, Clone)]
pub struct Disk(Arc<Mutex<State>>);

/// A disk's statistics.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    pub writes: u64,
    pub syncs: u64,
    /// The number of sector versions lost to a power loss or a failed sync.
    pub torn_sectors: u64,
    pub stored_bytes: u64,
}

/// All files of a disk as they were at one moment.
#[derive(Debug, Clone)]
pub struct Image(BTreeMap<String, Vec<u8>>);

#[derive(Debug)]
struct State {
    files: BTreeMap<String, Arc<Mutex<File>>>,
    /// The files whose directory entries are not synced yet.
    unsynced_names: BTreeSet<String>,
    /// The number of the current mount. Handles of earlier mounts are invalid.
    mount: u64,
    power: Power,
    is_full: bool,
    lies: bool,
    next_sync_fails: bool,
    counts: Counts,
    random: StdRng,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Power {
    On,
    /// The power fails during the nth change from now, where 1 is the next.
    FailsIn(u64),
    Lost,
}

impl Disk {
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(State {
            files: BTreeMap::new(),
            unsynced_names: BTreeSet::new(),
            mount: 0,
            power: Power::On,
            is_full: false,
            lies: false,
            next_sync_fails: false,
            counts: Counts::default(),
            random: StdRng::seed_from_u64(seed),
        })))
    }

    /// Mounts the disk for a new process, and invalidates the handles of earlier processes.
    pub fn mount(&self) -> Arc<dyn Volume> {
        self.unmount();
        Arc::new(Mount::new(self.clone()))
    }

    /// Invalidates the handles of a killed process. Everything that it wrote remains, synced or not.
    pub fn unmount(&self) {
        self.state().mount += 1;
    }

    /// Simulates a power cycle: unsynced writes are torn, and all handles become invalid.
    pub fn cut_power(&self) {
        self.state().cut_power();
    }

    /// Makes the power fail during the nth change from now, where 1 is the next. A change is a write, resize, sync,
    /// rename or removal. The power stays off until [`Disk::cut_power`].
    pub fn cut_power_after(&self, changes: u64) {
        let mut state = self.state();
        if state.power != Power::Lost {
            state.power = Power::FailsIn(changes.max(1));
        }
    }

    /// Cancels a scheduled power loss that has not happened yet.
    pub fn cancel_power_loss(&self) {
        let mut state = self.state();
        if state.power != Power::Lost {
            state.power = Power::On;
        }
    }

    /// Whether the power loss scheduled by [`Disk::cut_power_after`] has happened.
    pub fn has_lost_power(&self) -> bool {
        self.state().power == Power::Lost
    }

    /// Replaces the disk with an empty one.
    pub fn wipe(&self) {
        self.restore(&Image(BTreeMap::new()));
    }

    /// Prevents files from growing until [`Disk::make_room`].
    pub fn fill_up(&self) {
        self.state().is_full = true;
    }

    pub fn make_room(&self) {
        self.state().is_full = false;
    }

    /// Makes the next sync fail and tear its writes. The kernel drops such pages, so a second sync would succeed
    /// without them.
    pub fn fail_next_sync(&self) {
        self.state().next_sync_fails = true;
    }

    /// A planted bug: from now on, syncs succeed without making anything durable.
    pub fn start_lying(&self) {
        self.state().lies = true;
    }

    /// Flips one bit of synced data and describes its location. Returns `None` if nothing is stored.
    pub fn rot(&self) -> Option<String> {
        self.state().rot()
    }

    /// Flips a bit in each file for which `offset` returns a position. Returns the number of such files.
    pub fn rot_at(&self, offset: impl Fn(&str, &[u8]) -> Option<usize>) -> usize {
        let flip = |(name, file): (&String, &Arc<Mutex<File>>)| {
            let mut file = lock(file);
            offset(name, file.bytes()).map(|byte| file.flip(byte, 0))
        };
        self.state().files.iter().filter_map(flip).count()
    }

    pub fn copy(&self) -> Image {
        let state = self.state();
        Image(state.files.iter().map(|(name, file)| (name.clone(), lock(file).bytes().to_vec())).collect())
    }

    /// Restores an earlier copy of the whole disk.
    pub fn restore(&self, image: &Image) {
        let mut state = self.state();
        let files =
            image.0.iter().map(|(name, bytes)| (name.clone(), Arc::new(Mutex::new(File::stored(bytes.clone())))));
        state.files = files.collect();
        state.unsynced_names.clear();
        state.mount += 1;
    }

    pub fn counts(&self) -> Counts {
        let state = self.state();
        let stored = state.files.values().map(|file| lock(file).bytes().len() as u64).sum();
        Counts { stored_bytes: stored, ..state.counts }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0)
    }
}

impl State {
    fn cut_power(&mut self) {
        let survives = self.survival();
        for name in std::mem::take(&mut self.unsynced_names) {
            if !self.random.random_bool(survives) {
                self.files.remove(&name);
            }
        }
        for file in self.files.values() {
            self.counts.torn_sectors += lock(file).tear(survives, &mut self.random);
        }
        self.power = Power::On;
        self.mount += 1;
    }

    /// Draws the probability that an unsynced change survives, so that none, all or some of them do.
    fn survival(&mut self) -> f64 {
        match self.random.random_range(0..4) {
            0 => 0.0,
            1 => 1.0,
            _ => self.random.random_range(0.05..0.95),
        }
    }

    fn rot(&mut self) -> Option<String> {
        let mut stored = Vec::new();
        for (name, file) in &self.files {
            stored.extend(lock(file).synced_sectors().into_iter().map(|sector| (name, file, sector)));
        }
        if stored.is_empty() {
            return None;
        }
        let (name, file, sector) = stored.swap_remove(self.random.random_range(0..stored.len()));
        let (byte, bit) = (self.random.random_range(sector), self.random.random_range(0..8));
        lock(file).flip(byte, bit);
        Some(format!("bit {bit} of byte {byte} of {name}"))
    }

    /// Counts a change. An error means that the power failed during it.
    fn count_change(&mut self) -> io::Result<()> {
        match self.power {
            Power::On => Ok(()),
            Power::FailsIn(changes) if changes > 1 => {
                self.power = Power::FailsIn(changes - 1);
                Ok(())
            }
            Power::FailsIn(_) | Power::Lost => {
                self.power = Power::Lost;
                Err(power_lost())
            }
        }
    }
}

fn power_lost() -> io::Error {
    io::Error::other("the machine has no power")
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("nothing panics while it holds a disk's lock")
}

#[cfg(test)]
mod tests;
