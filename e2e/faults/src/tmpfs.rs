//! A small disk: a tmpfs mounted on a replica's folder, filled up and emptied at will.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context;

use crate::tool::run;

/// What takes the space that others should not have.
const BALLAST: &str = "ballast";

/// Written at a time, down to single bytes when space gets short.
const CHUNK: usize = 64 * 1024;

/// A mounted tmpfs; unmounted when dropped.
#[derive(Debug)]
pub struct SmallDisk {
    folder: PathBuf,
}

impl SmallDisk {
    /// Creates the folder and mounts `size_mib` MiB on it. Needs root.
    pub fn mount(folder: &Path, size_mib: u32) -> anyhow::Result<Self> {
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

    /// Takes all but so much of the space that is left.
    pub fn fill_but(&self, free_mib: u64) -> anyhow::Result<()> {
        self.fill()?;
        let ballast = File::options().write(true).open(self.ballast())?;
        Ok(ballast.set_len(ballast.metadata()?.len().saturating_sub(free_mib << 20))?)
    }

    /// Gives the space back at once. Removing the file would not: a child that another thread is just starting may have it open.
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

/// Lazily, because a process of the cluster may still be on its way out.
pub(crate) fn unmount(folder: &Path) {
    if let Err(error) = run(Command::new("umount").arg("--lazy").arg(folder)) {
        eprintln!("{error:#}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::may_administer;

    #[test]
    fn a_small_disk_is_full_until_it_is_freed() {
        if !may_administer("mounting a tmpfs") {
            return;
        }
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
