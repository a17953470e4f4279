//! What child processes use from some moment until they have exited, including the work that they do while they stop.
//!
//! Linux adds a process's CPU time and I/O counters to those of the parent that waits for it. So after the servers have exited,
//! this process's own files in /proc hold their totals.
//!
//! Those I/O counters are not what a disk receives. They omit the file system's metadata, and count a whole folio of the page cache, up to
//! 2 MiB, when one of its pages changes. So the block device is asked too.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::fs::{major, minor, syncfs};
use serde::Serialize;

/// Milliseconds of a tick in /proc/PID/stat.
const TICK_MS: u64 = 10;

/// `utime`, `stime`, `cutime` and `cstime` follow each other from this field after the command's name: proc_pid_stat(5).
const UTIME_AFTER_NAME: usize = 11;

/// In a block device's `stat` file, the field with the sectors written, and their size on every device.
const SECTORS_WRITTEN: usize = 6;
const SECTOR_BYTES: u64 = 512;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Usage {
    pub cpu_ms: u64,
    /// `read_bytes` and `write_bytes` of proc_pid_io(5).
    pub read_bytes: u64,
    pub written_bytes: u64,
    /// What all processes wrote to the folder's block device. `None` if it has none, as on tmpfs or overlayfs.
    pub device_bytes: Option<u64>,
}

/// Counts from its start. Every descendant that exits before [`Meter::finish`] counts, so start no others meanwhile.
#[derive(Debug)]
pub struct Meter {
    folder: PathBuf,
    before: Usage,
}

impl Meter {
    /// `descendants` are all the running processes that will have exited at the end. They write into `folder`.
    pub fn start(descendants: &[u32], folder: &Path) -> anyhow::Result<Self> {
        let mut before = of_exited_children(folder)?;
        for pid in descendants {
            let Counters { own_cpu_ms, children_cpu_ms, read_bytes, written_bytes } = Counters::read(&pid.to_string())?;
            before.cpu_ms += own_cpu_ms + children_cpu_ms;
            before.read_bytes += read_bytes;
            before.written_bytes += written_bytes;
        }
        Ok(Self { folder: folder.to_owned(), before })
    }

    /// Call it after waiting for the children.
    pub fn finish(self) -> anyhow::Result<Usage> {
        let after = of_exited_children(&self.folder)?;
        let since = |after: u64, before| after.checked_sub(before).context("a server's parent did not wait for it");
        Ok(Usage {
            cpu_ms: since(after.cpu_ms, self.before.cpu_ms)?,
            read_bytes: since(after.read_bytes, self.before.read_bytes)?,
            written_bytes: since(after.written_bytes, self.before.written_bytes)?,
            device_bytes: after.device_bytes.zip(self.before.device_bytes).map(|(after, before)| after - before),
        })
    }
}

/// The CPU time of a running process.
pub fn cpu_ms_of(pid: u32) -> anyhow::Result<u64> {
    Ok(Counters::read(&pid.to_string())?.own_cpu_ms)
}

/// The bytes include this process's own, which are a few lines of output.
fn of_exited_children(folder: &Path) -> anyhow::Result<Usage> {
    let Counters { children_cpu_ms, read_bytes, written_bytes, .. } = Counters::read("self")?;
    let device_bytes = device_bytes(folder);
    let device_bytes = device_bytes.with_context(|| format!("failed to measure the disk of {}", folder.display()))?;
    Ok(Usage { cpu_ms: children_cpu_ms, read_bytes, written_bytes, device_bytes })
}

/// The bytes written to the device since the machine started, including those that were still in the page cache.
fn device_bytes(folder: &Path) -> anyhow::Result<Option<u64>> {
    let folder = File::open(folder)?;
    let device = folder.metadata()?.dev();
    let path = PathBuf::from(format!("/sys/dev/block/{}:{}/stat", major(device), minor(device)));
    if !path.try_exists()? {
        return Ok(None);
    }
    syncfs(&folder)?;
    let stat = std::fs::read_to_string(path)?;
    let sectors: u64 = stat.split_whitespace().nth(SECTORS_WRITTEN).context("too few fields in `stat`")?.parse()?;
    Ok(Some(sectors * SECTOR_BYTES))
}

#[derive(Debug, PartialEq, Eq)]
struct Counters {
    own_cpu_ms: u64,
    children_cpu_ms: u64,
    read_bytes: u64,
    written_bytes: u64,
}

impl Counters {
    fn read(process: &str) -> anyhow::Result<Self> {
        let read = |name| {
            let path = format!("/proc/{process}/{name}");
            std::fs::read_to_string(&path).with_context(|| format!("failed to read {path}"))
        };
        Self::parse(&read("stat")?, &read("io")?)
            .with_context(|| format!("failed to parse the files in /proc/{process}"))
    }

    fn parse(stat: &str, io: &str) -> Option<Self> {
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(UTIME_AFTER_NAME);
        let mut next_ms = || Some(fields.next()?.parse::<u64>().ok()? * TICK_MS);
        let bytes = |name| io.lines().find_map(|line| line.strip_prefix(name))?.parse().ok();
        Some(Self {
            own_cpu_ms: next_ms()? + next_ms()?,
            children_cpu_ms: next_ms()? + next_ms()?,
            read_bytes: bytes("read_bytes: ")?,
            written_bytes: bytes("write_bytes: ")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_device_counts_what_was_not_synced_yet_and_proc_has_no_device() {
        let folder = tempfile::tempdir().unwrap();
        let before = device_bytes(folder.path()).unwrap();
        std::fs::write(folder.path().join("file"), vec![7; 1 << 20]).unwrap();
        if let Some((before, after)) = before.zip(device_bytes(folder.path()).unwrap()) {
            assert!(after - before >= 1 << 20, "{before} and then {after}");
        }
        assert_eq!(device_bytes(Path::new("/proc")).unwrap(), None);
    }

    #[test]
    fn the_time_of_children_is_kept_apart_and_cancelled_writes_are_not_mistaken_for_writes() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194304 1 0 0 0 250 50 7 3 20 0 1 0 5 6 7";
        let io = "wchar: 1\nread_bytes: 512\ncancelled_write_bytes: 2\nwrite_bytes: 4096\n";
        let counters = Counters { own_cpu_ms: 3000, children_cpu_ms: 100, read_bytes: 512, written_bytes: 4096 };
        assert_eq!(Counters::parse(stat, io), Some(counters));
    }
}
