//! A thinly provisioned disk: its file system takes writes for which the device then has no room, so that syncs fail.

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
    /// Makes one within this folder. Needs root, and loop devices.
    pub fn mount(within: &Path) -> anyhow::Result<Self> {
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

    /// From now on no block can be written that has only zeros.
    pub fn exhaust(&self) -> anyhow::Result<()> {
        run(Command::new("fallocate").arg("--dig-holes").arg(&self.image))?;
        self.pool.fill()
    }

    /// Every block can be written again.
    pub fn replenish(&self) -> anyhow::Result<()> {
        self.pool.free()
    }

    /// The kernel forgets what it has cached, as when the machine starts again. No file may be open; a child that another
    /// thread is starting has those that were, for a moment.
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
