//! A small disk: a tmpfs on a replica's folder, which a test can fill and free.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;

use crate::tool::run;

/// The file that takes up the free space.
const BALLAST: &str = "ballast";

/// The size of each write. It is halved, down to one byte, as space runs out.
const CHUNK: usize = 64 * 1024;

/// A mounted tmpfs; unmounted when dropped.
#[derive(Debug)]
pub struct SmallDisk {
    folder: PathBuf,
}

impl SmallDisk {
    /// Creates the folder and mounts `size_mib` MiB on it. Needs root.
    pub fn mount(folder: &Path, size_mib: u32) -> anyhow::Result<Self> {
        crate::namespace::need_root()?;
        fs::create_dir_all(folder)?;
        let size = format!("size={size_mib}m,mode=0700");
        run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(folder))?;
        Ok(Self { folder: folder.to_owned() })
    }

    /// Takes all the space that is left.
    pub fn fill(&self) -> anyhow::Result<()> {
        let mut ballast = File::options().append(true).create(true).open(self.ballast())?;
        let mut len = CHUNK;
        while len > 0 {
            match ballast.write(&vec![b'x'; len]) {
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::StorageFull => len /= 2,
                Err(error) => return Err(error).context("failed to fill the disk"),
            }
        }
        Ok(())
    }

    /// Fills the disk except for `free_mib` MiB.
    pub fn fill_except(&self, free_mib: u64) -> anyhow::Result<()> {
        self.fill()?;
        let ballast = File::options().write(true).open(self.ballast())?;
        Ok(ballast.set_len(ballast.metadata()?.len().saturating_sub(free_mib << 20))?)
    }

    /// Frees the space immediately. Removing the file might not, because a child that another thread is spawning may
    /// have it open.
    pub fn free(&self) -> anyhow::Result<()> {
        File::options().write(true).open(self.ballast())?.set_len(0).context("failed to free the disk")
    }

    fn ballast(&self) -> PathBuf {
        self.folder.join(BALLAST)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        unmount(&self.folder);
    }
}

/// Unmounts lazily, because a process of the cluster may still be exiting.
pub(crate) fn unmount(folder: &Path) {
    if let Err(error) = run(Command::new("umount").arg("--lazy").arg(folder)) {
        eprintln!("{error:#}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_disk_is_full_until_it_is_freed_as_root() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("disk");
        let disk = SmallDisk::mount(&path, 1).unwrap();
        disk.fill().unwrap();
        let _as_a_child_that_is_being_started = File::open(disk.ballast()).unwrap();
        assert_eq!(fs::write(path.join("a"), b"a").unwrap_err().kind(), ErrorKind::StorageFull);
        disk.free().unwrap();
        fs::write(path.join("a"), b"a").unwrap();
        drop(disk);
        assert!(!path.join("a").exists());
    }
}
