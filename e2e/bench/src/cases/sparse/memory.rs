//! Keeps the servers' state out of memory: a control group limits them together with their page cache (`cgroups(7)`).

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use rustix::fs::{Advice, fadvise};

const ROOT: &str = "/sys/fs/cgroup";

/// A control group that is removed on drop.
pub(super) struct MemoryLimit {
    own: PathBuf,
    limited: PathBuf,
}

impl MemoryLimit {
    pub(super) fn new(bytes: u64) -> anyhow::Result<Self> {
        let (listed, name) =
            (fs::read_to_string("/proc/self/cgroup")?, format!("chatcells-load-{}", std::process::id()));
        let path_in = |controller| listed.lines().find_map(|line| Some(line.split_once(controller)?.1));
        let (own, limited, file) = if let Some(path) = path_in(":memory:/") {
            let own = Path::new(ROOT).join("memory").join(path);
            (own.clone(), own.join(name), "memory.limit_in_bytes")
        } else {
            // In version 2, a group with processes cannot limit its children, so this one is a sibling.
            let own = Path::new(ROOT).join(path_in("0::/").context("this process is in no control group")?);
            (own.clone(), own.with_file_name(name), "memory.max")
        };
        fs::create_dir(&limited).with_context(|| format!("failed to create {}; run as root", limited.display()))?;
        let limit = Self { own, limited };
        fs::write(limit.limited.join(file), bytes.to_string()).context("failed to limit the memory")?;
        Ok(limit)
    }

    /// The processes that `start` creates stay in the group.
    pub(super) async fn around<T>(&self, start: impl Future<Output = T>) -> anyhow::Result<T> {
        let enter = |group: &Path| fs::write(group.join("cgroup.procs"), std::process::id().to_string());
        enter(&self.limited)?;
        let started = start.await;
        enter(&self.own)?;
        Ok(started)
    }
}

impl Drop for MemoryLimit {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir(&self.limited) {
            eprintln!("failed to remove {}: {error}", self.limited.display());
        }
    }
}

/// Drops the replicas' state files from the page cache, and returns their size on disk.
pub(super) fn evict(data: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(data)? {
        let path = entry?.path().join("state.redb");
        if path.exists() {
            let file = File::open(path)?;
            file.sync_data()?;
            fadvise(&file, 0, None, Advice::DontNeed)?;
            bytes += file.metadata()?.blocks() * 512;
        }
    }
    Ok(bytes)
}
