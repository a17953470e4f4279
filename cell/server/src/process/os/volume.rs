//! A replica's volume: a folder of the file system.

use cell_raft::seams::OpenFile;
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use cell_backup::files::space;
use cell_raft::seams::{FileIdentity, Volume};
use cell_types::Space;

use super::direct_file::DirectFile;
use super::file::VolumeFile;

/// Locked while a process uses the folder. It is not one of the replica's files.
const LOCK: &str = "lock";

/// The files in one folder, which this process uses exclusively.
#[derive(Debug)]
pub struct FolderVolume {
    folder: PathBuf,
    /// The lock is released when the process exits, however it exits.
    lock: File,
}

impl FolderVolume {
    /// Opens the folder, and creates it if it is missing. Fails while another process uses it.
    pub fn open(folder: &Path) -> io::Result<Self> {
        fs::create_dir_all(folder).map_err(|error| {
            io::Error::new(error.kind(), format!("failed to create the data directory {}: {error}", folder.display()))
        })?;
        if let Some(parent) = folder.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            File::open(parent)?.sync_all()?;
        }
        let lock = File::options().write(true).create(true).truncate(false).open(folder.join(LOCK))?;
        match lock.try_lock() {
            Ok(()) => {
                let volume = Self { folder: folder.to_owned(), lock };
                // The last process may have been killed between a rename and its sync.
                volume.sync_folder()?;
                Ok(volume)
            }
            Err(TryLockError::WouldBlock) => {
                let message = format!("another process is using the data directory {}", folder.display());
                Err(io::Error::new(io::ErrorKind::ResourceBusy, message))
            }
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    fn file(&self, name: &str) -> io::Result<File> {
        File::options().read(true).write(true).create(true).truncate(false).open(self.folder.join(name))
    }

    fn sync_folder(&self) -> io::Result<()> {
        File::open(&self.folder)?.sync_all()
    }
}

impl Drop for FolderVolume {
    /// Closing the file is not enough, because a child that is being spawned has it open too.
    fn drop(&mut self) {
        if let Err(error) = self.lock.unlock() {
            tracing::warn!(%error, "failed to unlock the data directory; the lock is released when this process exits");
        }
    }
}

/// Whether some process has this folder open as its volume.
pub fn is_in_use(folder: &Path) -> bool {
    File::open(folder.join(LOCK)).is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

impl Volume for FolderVolume {
    fn open(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        Ok(Box::new(VolumeFile::new(self.file(name)?)))
    }

    fn open_log(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        Ok(Box::new(DirectFile::new(self.file(name)?)))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.folder.join(name).try_exists()
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.folder)? {
            // Only this process writes here, and it uses no name that is not valid UTF-8.
            if let Ok(name) = entry?.file_name().into_string()
                && name != LOCK
            {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.folder.join(from), self.folder.join(to))?;
        self.sync_folder()
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.folder.join(name))?;
        self.sync_folder()
    }

    fn space(&self) -> Option<Space> {
        space(&self.folder)
    }

    fn allocated_bytes(&self, name: &str) -> Option<u64> {
        // The unit of `st_blocks`, whatever the file system's block size.
        Some(fs::metadata(self.folder.join(name)).ok()?.blocks() * 512)
    }

    fn file_identity(&self, names: &[&str]) -> io::Result<Option<FileIdentity>> {
        let created: io::Result<Vec<_>> =
            names.iter().map(|name| Ok(identity(&fs::metadata(self.folder.join(name))?))).collect();
        // The replica never writes to this file.
        let lock = self.lock.metadata()?;
        Ok(Some(FileIdentity {
            created: created?.join(" "),
            touched: format!("{}.{}", lock.ctime(), lock.ctime_nsec()),
        }))
    }
}

/// The kubelet creates `/etc/hosts` once for each pod. `None` without a time of creation, because inode numbers are reused.
pub fn pod_identity() -> Option<String> {
    fs::metadata("/etc/hosts").ok().filter(|hosts| hosts.created().is_ok()).map(|hosts| identity(&hosts))
}

/// Without the device number, which can change with every mount.
fn identity(file: &fs::Metadata) -> String {
    let created = file.created().ok().and_then(|created| created.duration_since(std::time::UNIX_EPOCH).ok());
    format!("{}@{}", file.ino(), created.unwrap_or_default().as_nanos())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_created_listed_renamed_and_removed() {
        let folder = tempfile::tempdir().unwrap();
        let volume = FolderVolume::open(&folder.path().join("c0-0")).unwrap();
        drop(volume.open("a").unwrap());
        volume.rename("a", "b").unwrap();
        assert_eq!(volume.list().unwrap(), ["b"]);
        assert!(volume.exists("b").unwrap() && !volume.exists("a").unwrap());
        volume.remove("b").unwrap();
        assert!(volume.list().unwrap().is_empty());
    }

    #[test]
    fn a_folder_is_free_at_once_though_a_child_is_being_started() {
        let folder = tempfile::tempdir().unwrap();
        let first = FolderVolume::open(folder.path()).unwrap();
        let _inherited = first.lock.try_clone().unwrap();
        drop(first);
        FolderVolume::open(folder.path()).unwrap();
    }

    #[test]
    fn a_folder_in_use_is_refused_by_name() {
        let folder = tempfile::tempdir().unwrap();
        let _first = FolderVolume::open(folder.path()).unwrap();
        let refused = FolderVolume::open(folder.path()).unwrap_err().to_string();
        assert!(refused.contains(&folder.path().display().to_string()), "{refused}");
    }
}
