//! One process's view of its disk: the volume and its open files, valid until the process exits or the power fails.

use cell_raft::seams::OpenFile;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use cell_raft::seams::Volume;
use rand::RngExt;

use super::file::File;
use super::{Disk, Power, State, lock, power_lost};

/// The volume as mounted by one process.
#[derive(Debug, Clone)]
pub(super) struct Mount {
    disk: Disk,
    number: u64,
}

/// A file that the process has open.
#[derive(Debug)]
struct Handle {
    mount: Mount,
    file: Arc<Mutex<File>>,
}

impl Mount {
    pub(super) fn new(disk: Disk) -> Self {
        let number = disk.state().mount;
        Self { disk, number }
    }

    /// The disk, if this process is alive and the machine has power.
    fn state(&self) -> io::Result<MutexGuard<'_, State>> {
        let state = self.disk.state();
        if state.mount != self.number {
            return Err(io::Error::other("the process that opened this is gone"));
        }
        if state.power == Power::Lost {
            return Err(power_lost());
        }
        Ok(state)
    }
}

impl Volume for Mount {
    fn open(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        let mut state = self.state()?;
        if !state.files.contains_key(name) {
            state.files.insert(name.to_owned(), Arc::default());
            state.unsynced_names.insert(name.to_owned());
        }
        Ok(Box::new(Handle { mount: self.clone(), file: state.files[name].clone() }))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        Ok(self.state()?.files.contains_key(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.state()?.files.keys().cloned().collect())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.state()?.change_names(from, Some(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.state()?.change_names(name, None)
    }
}

impl State {
    /// Renames or removes a file and syncs the directory, which makes all names durable. If the power fails meanwhile,
    /// the change may or may not happen.
    fn change_names(&mut self, from: &str, to: Option<&str>) -> io::Result<()> {
        if !self.files.contains_key(from) {
            return Err(io::ErrorKind::NotFound.into());
        }
        let outcome = self.count_change();
        if outcome.is_ok() || self.random.random() {
            let file = self.files.remove(from);
            self.files.extend(to.map(str::to_owned).zip(file));
            self.unsynced_names.clear();
        }
        outcome
    }
}

impl OpenFile for Handle {
    fn len(&self) -> io::Result<u64> {
        let _alive = self.mount.state()?;
        Ok(lock(&self.file).bytes().len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let _alive = self.mount.state()?;
        lock(&self.file).read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut state = self.mount.state()?;
        let mut file = lock(&self.file);
        if state.is_full && len > file.bytes().len() as u64 {
            return Err(io::ErrorKind::StorageFull.into());
        }
        file.set_len(len);
        state.count_change()
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.mount.state()?;
        state.count_change()?;
        state.counts.syncs += 1;
        let mut file = lock(&self.file);
        if std::mem::take(&mut state.next_sync_fails) {
            let survives = state.survival();
            state.counts.torn_sectors += file.drop_pages(survives, &mut state.random);
            return Err(io::Error::other("the disk failed to sync"));
        }
        if !state.lies {
            file.sync();
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let mut state = self.mount.state()?;
        state.counts.writes += 1;
        lock(&self.file).write(offset, data)?;
        state.count_change()
    }
}
