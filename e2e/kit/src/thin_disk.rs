//! A thinly provisioned disk. Its file system accepts writes for which the device has no space, so that syncs fail.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::tmpfs::{SmallDisk, unmount};
use crate::tool::run;
use crate::{HEAL_LIMIT, await_condition};

const SIZE_MIB: u32 = 16;

/// ext4 in a sparse file; unmounted when dropped.
#[derive(Debug)]
pub struct ThinDisk {
    folder: PathBuf,
    image: PathBuf,
    pool: SmallDisk,
}

impl ThinDisk {
    /// Creates a disk in this folder. Needs root and loop devices.
    pub fn mount(within: &Path) -> anyhow::Result<Self> {
        crate::namespace::need_root()?;
        let pool = SmallDisk::mount(within, SIZE_MIB)?;
        let (folder, image) = (within.join("disk"), within.join("image"));
        File::create(&image)?.set_len(u64::from(SIZE_MIB) << 20)?;
        run(Command::new("mkfs.ext4").args(["-q", "-b", "4096"]).arg(&image))?;
        fs::create_dir(&folder)?;
        mount_image(&image, &folder)?;
        Ok(Self { folder, image, pool })
    }

    /// Where it is mounted.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Makes writes fail for every block that contains only zeros.
    pub fn exhaust(&self) -> anyhow::Result<()> {
        run(Command::new("fallocate").arg("--dig-holes").arg(&self.image))?;
        self.pool.fill()
    }

    /// Makes every block writable again.
    pub fn replenish(&self) -> anyhow::Result<()> {
        self.pool.free()
    }

    /// Drops the kernel's cache, as a reboot does. No file may be open. Unmounting is retried, because a child that
    /// another thread is spawning briefly inherits open files.
    pub async fn remount(&self) -> anyhow::Result<()> {
        let unmounted = async || run(Command::new("umount").arg(&self.folder)).map_err(|error| format!("{error:#}"));
        await_condition("the disk is unmounted", HEAL_LIMIT, unmounted).await?;
        mount_image(&self.image, &self.folder)
    }
}

fn mount_image(image: &Path, folder: &Path) -> anyhow::Result<()> {
    run(Command::new("mount").args(["-o", "loop"]).arg(image).arg(folder))
}

impl Drop for ThinDisk {
    fn drop(&mut self) {
        unmount(&self.folder);
    }
}
