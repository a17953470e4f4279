//! Copies a replica's folder, and corrupts its files.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use anyhow::Context;

/// The distance between flipped bytes, short enough to corrupt every 4 KiB page.
const FLIP_EVERY: u64 = 1021;

/// The files that tests corrupt, as named in `docs/dev/storage-format.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Store {
    Entries,
    Log,
    State,
}

impl Store {
    pub fn path(self, folder: &Path) -> PathBuf {
        folder.join(match self {
            Self::Entries => "log.entries",
            Self::Log => "log.redb",
            Self::State => "state.redb",
        })
    }
}

/// Copies a folder of files, as they are at this moment.
pub fn copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from).with_context(|| format!("failed to list {}", from.display()))? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), &target).with_context(|| format!("failed to copy {}", entry.path().display()))?;
        }
    }
    Ok(())
}

/// Every file below a folder, in the order of their paths.
pub fn files(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("failed to list {}", folder.display()))? {
        let path = entry?.path();
        paths.extend(if path.is_dir() { files(&path)? } else { vec![path] });
    }
    paths.sort();
    Ok(paths)
}

/// The pieces of the backup store `cells` below a folder.
pub fn pieces(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let is_piece = |path: &PathBuf| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"piece."));
    Ok(files(folder)?.into_iter().filter(is_piece).collect())
}

/// Flips the last byte of a file. A second call repairs it.
pub fn flip_last_byte(path: &Path) -> anyhow::Result<()> {
    let mut bytes = fs::read(path)?;
    *bytes.last_mut().context("the file is empty")? ^= 0xff;
    Ok(fs::write(path, bytes)?)
}

/// Removes a folder's contents but keeps the folder, which may be a mount point.
pub fn empty(folder: &Path) -> anyhow::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Flips bytes all over a file.
pub fn flip_bytes(path: &Path) -> anyhow::Result<()> {
    let mut file = open(path)?;
    let len = file.metadata()?.len();
    let mut at = FLIP_EVERY / 2;
    while at < len {
        let mut byte = [0];
        file.seek(SeekFrom::Start(at))?;
        file.read_exact(&mut byte)?;
        file.seek(SeekFrom::Start(at))?;
        file.write_all(&[!byte[0]])?;
        at += FLIP_EVERY;
    }
    file.sync_all().context("failed to sync")
}

/// Truncates a file to `len` bytes.
pub fn truncate(path: &Path, len: u64) -> anyhow::Result<()> {
    let file = open(path)?;
    file.set_len(len)?;
    file.sync_all().context("failed to sync")
}

fn open(path: &Path) -> anyhow::Result<File> {
    OpenOptions::new().read(true).write(true).open(path).with_context(|| format!("failed to open {}", path.display()))
}

/// Writes a copy's bytes into a volume's existing files, as a block-level snapshot does. The replica cannot distinguish
/// the result from the original.
pub fn roll_back(volume: &Path, earlier: &Path) -> anyhow::Result<()> {
    fs::remove_file(earlier.join("lock"))?;
    copy(earlier, volume)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_changes_a_file_and_a_copy_keeps_it() {
        let folder = tempfile::tempdir().unwrap();
        let (here, there) = (folder.path().join("here"), folder.path().join("there"));
        fs::create_dir(&here).unwrap();
        fs::write(Store::Log.path(&here), vec![7; 4096]).unwrap();
        copy(&here, &there).unwrap();

        flip_bytes(&Store::Log.path(&here)).unwrap();
        let damaged = fs::read(Store::Log.path(&here)).unwrap();
        assert_eq!(damaged.iter().filter(|byte| **byte != 7).count(), 4);
        truncate(&Store::Log.path(&here), 2048).unwrap();
        assert_eq!(fs::read(Store::Log.path(&here)).unwrap().len(), 2048);
        assert_eq!(fs::read(Store::Log.path(&there)).unwrap(), vec![7; 4096]);
        empty(&here).unwrap();
        assert_eq!(fs::read_dir(&here).unwrap().count(), 0);
    }
}
