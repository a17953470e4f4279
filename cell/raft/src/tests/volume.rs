//! A volume in memory that survives its process, and fails on demand.

use crate::seams::OpenFile;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};

use cell_types::Space;

use crate::seams::Volume;
use crate::volume::{LOG_FILE, Store, open_database};

#[derive(Debug, Default)]
struct Disk {
    files: BTreeMap<String, Arc<Mutex<Vec<u8>>>>,
    /// Counts power cuts. Handles from before the last one fail.
    power: u64,
    sync_fails: bool,
    closing_panics: bool,
    is_full: bool,
    syncs: u64,
    /// The reported size. Writes beyond it succeed.
    size_bytes: Option<u64>,
    /// Writes to this file fail as on a full disk.
    full_for: Option<&'static str>,
    /// The power is lost at the next rename of this file.
    cut_at_rename: Option<(&'static str, Moment)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    Before,
    After,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct MemoryVolume(Arc<Mutex<Disk>>);

impl MemoryVolume {
    fn disk(&self) -> MutexGuard<'_, Disk> {
        self.0.lock().unwrap()
    }

    /// Simulates the death of the process: its handles fail from now on.
    pub(crate) fn cut_power(&self) {
        self.disk().power += 1;
    }

    pub(crate) fn wipe(&self) {
        self.disk().files.clear();
    }

    pub(crate) fn fail_syncs(&self, fails: bool) {
        self.disk().sync_fails = fails;
    }

    /// Panics at the next close, as redb does after some kinds of damage.
    pub(crate) fn panic_at_closing(&self) {
        self.disk().closing_panics = true;
    }

    pub(crate) fn fill_up(&self, full: bool) {
        self.disk().is_full = full;
    }

    pub(crate) fn fill_up_for(&self, name: Option<&'static str>) {
        self.disk().full_for = name;
    }

    /// Reports a size that leaves this many bytes free now.
    pub(crate) fn leave_free(&self, bytes: u64) {
        let mut disk = self.disk();
        disk.size_bytes = Some(disk.used_bytes() + bytes);
    }

    pub(crate) fn cut_power_at_rename(&self, name: &'static str, moment: Moment) {
        self.disk().cut_at_rename = Some((name, moment));
    }

    /// A copy of all files as they are now.
    pub(crate) fn copy(&self) -> BTreeMap<String, Vec<u8>> {
        self.disk().files.iter().map(|(name, file)| (name.clone(), file.lock().unwrap().clone())).collect()
    }

    pub(crate) fn restore(&self, files: BTreeMap<String, Vec<u8>>) {
        self.disk().files = files.into_iter().map(|(name, bytes)| (name, Arc::new(Mutex::new(bytes)))).collect();
    }

    /// Changes a file without the process noticing.
    pub(crate) fn damage(&self, name: &str, damage: impl FnOnce(&mut Vec<u8>)) {
        damage(&mut self.disk().files[name].lock().unwrap());
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.disk().files.keys().cloned().collect()
    }

    /// Opens the volume's `log.redb`, and creates it if it is missing.
    pub(crate) fn log_database(&self) -> redb::Database {
        let identity = ("test".parse().unwrap(), "c0".parse().unwrap(), cell_types::Incarnation::new(1));
        let options = crate::Options::new(identity, "c0-0".parse().unwrap(), vec![]);
        let fill = |database: &redb::Database| Store::fill(database, &options, cell_types::VolumeId::new(1));
        open_database(self, LOG_FILE, 1 << 20, fill).unwrap()
    }

    /// Opens the volume's log, without a replica.
    pub(crate) fn store(&self, salt: u64) -> io::Result<Store> {
        Store::open(self, self.log_database(), salt, 16 << 10)
    }
}

impl Volume for MemoryVolume {
    fn open(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        let mut disk = self.disk();
        let power = disk.power;
        let file = disk.files.entry(name.to_owned()).or_default().clone();
        Ok(Box::new(Handle { volume: self.clone(), file, power }))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        Ok(self.disk().files.contains_key(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.names())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut disk = self.disk();
        let cut = disk.cut_at_rename.take_if(|(name, _)| *name == from).map(|(_, moment)| moment);
        if cut != Some(Moment::Before) {
            let file = disk.files.remove(from).ok_or(io::ErrorKind::NotFound)?;
            disk.files.insert(to.to_owned(), file);
        }
        if cut.is_some() {
            disk.power += 1;
            return Err(io::Error::other("power lost"));
        }
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.disk().files.remove(name).map(drop).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn space(&self) -> Option<Space> {
        let disk = self.disk();
        Some(Space { size_bytes: disk.size_bytes?, used_bytes: disk.used_bytes() })
    }

    fn allocated_bytes(&self, name: &str) -> Option<u64> {
        Some(self.disk().files.get(name)?.lock().unwrap().len() as u64)
    }
}

impl Disk {
    fn used_bytes(&self) -> u64 {
        self.files.values().map(|file| file.lock().unwrap().len() as u64).sum()
    }
}

#[derive(Debug)]
struct Handle {
    volume: MemoryVolume,
    file: Arc<Mutex<Vec<u8>>>,
    power: u64,
}

impl Handle {
    fn check(&self, grows: bool) -> io::Result<()> {
        let disk = self.volume.disk();
        if disk.power != self.power {
            return Err(io::Error::other("power lost"));
        }
        let is_named = |name| disk.files.get(name).is_some_and(|file| Arc::ptr_eq(file, &self.file));
        if grows && (disk.is_full || disk.full_for.is_some_and(is_named)) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(())
    }
}

fn span(offset: u64, len: usize) -> std::ops::Range<usize> {
    let start = usize::try_from(offset).unwrap();
    start..start + len
}

impl OpenFile for Handle {
    fn len(&self) -> io::Result<u64> {
        self.check(false)?;
        Ok(self.file.lock().unwrap().len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.check(false)?;
        let file = self.file.lock().unwrap();
        let bytes = file.get(span(offset, out.len())).ok_or(io::ErrorKind::UnexpectedEof)?;
        out.copy_from_slice(bytes);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut file = self.file.lock().unwrap();
        self.check(len > file.len() as u64)?;
        file.resize(usize::try_from(len).unwrap(), 0);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.check(false)?;
        let mut disk = self.volume.disk();
        disk.syncs += 1;
        if disk.sync_fails { Err(io::Error::other("fsync failed")) } else { Ok(()) }
    }

    fn close(&self) -> io::Result<()> {
        let panics = std::mem::take(&mut self.volume.disk().closing_panics);
        assert!(!panics, "as if a lock were poisoned");
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.check(true)?;
        let mut file = self.file.lock().unwrap();
        let bytes = file.get_mut(span(offset, data.len())).ok_or(io::ErrorKind::UnexpectedEof)?;
        bytes.copy_from_slice(data);
        Ok(())
    }
}
