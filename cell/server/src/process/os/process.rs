//! Queries and sets this process's limits and attributes in the operating system.

use std::io;
use std::os::unix::process::parent_id;
use std::path::Path;
use std::time::Duration;

use cell_admin::input::{self, SECRET_LEN_MAX};
use rustix::io::Errno;
use rustix::process::{
    Pid, Resource, Rlimit, Signal, getpid, getpriority_process, getrlimit, kill_process, setpriority_process, setrlimit,
};
use rustix::time::{ClockId, clock_gettime};

/// A thread then gets a third of another thread's share of a busy core (`sched(7)`). So three replicas count as one,
/// and none starves.
const NICER_BY: i32 = 5;

const PARENT_CHECK_EVERY: Duration = Duration::from_millis(100);

/// macOS reports no hard limit of open files, but may refuse more than this (`setrlimit(2)`).
const OPEN_MAX: u64 = 10_240;

/// Where a container finds its own control group.
pub const CGROUP: &str = "/sys/fs/cgroup";

/// Control groups of version 1 express "no limit" as a number near 2^63.
const MEMORY_LIMIT_MAX: u64 = 1 << 50;

/// The memory limit of this control group in bytes, for version 2 or 1 (`cgroups(7)`). `None` if there is no limit.
///
/// # Errors
/// When the file with the limit exists, but cannot be read or parsed.
pub fn memory_limit(cgroup: &Path) -> io::Result<Option<u64>> {
    let files = ["memory.max", "memory/memory.limit_in_bytes"].map(|file| cgroup.join(file));
    let Some(file) = files.iter().find(|file| file.exists()) else { return Ok(None) };
    let read = || match std::fs::read_to_string(file)?.trim() {
        "max" => Ok(None),
        bytes => Ok(Some(bytes.parse().map_err(io::Error::other)?).filter(|bytes| *bytes < MEMORY_LIMIT_MAX)),
    };
    read().map_err(|error: io::Error| io::Error::other(format!("failed to read {}: {error}", file.display())))
}

/// The CPU limit of this control group in cores, for version 2 or 1. `None` if there is no limit.
pub fn cpu_limit(cgroup: &Path) -> io::Result<Option<f64>> {
    let files = ["cpu.max", "cpu/cpu.cfs_quota_us", "cpu/cpu.cfs_period_us"].map(|file| cgroup.join(file));
    let texts = files.iter().filter(|file| file.exists()).map(std::fs::read_to_string);
    let text = texts.collect::<io::Result<Vec<_>>>()?.join(" ");
    let number = |text: &str| text.parse::<f64>().map_err(io::Error::other);
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        [] | ["max" | "-1", _] => Ok(None),
        [quota, period] => Ok(Some(number(quota)? / number(period)?)),
        _ => Err(io::Error::other(format!("expected a CPU quota and a period in {}", cgroup.display()))),
    }
}

/// The user and system time of all threads so far.
pub fn cpu_time() -> io::Result<Duration> {
    clock_gettime(ClockId::ProcessCPUTime).try_into().map_err(io::Error::other)
}

/// The machine's memory in bytes.
pub fn machine_memory() -> io::Result<u64> {
    if cfg!(target_os = "macos") {
        let printed = std::process::Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output()?.stdout;
        return String::from_utf8_lossy(&printed).trim().parse().map_err(io::Error::other);
    }
    let text = std::fs::read_to_string("/proc/meminfo")?;
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:")?.strip_suffix("kB")?.trim().parse().ok());
    total.map(|kib: u64| kib << 10).ok_or_else(|| io::Error::other("/proc/meminfo has no MemTotal"))
}

/// Kills this process soon after the parent exits, which gives it another parent.
#[expect(clippy::disallowed_methods, reason = "the thread must work while the runtime is stuck")]
pub fn die_with_parent(parent: u32) -> io::Result<()> {
    if parent_id() != parent {
        return Err(io::Error::other("the parent process has already exited"));
    }
    let watch = move || {
        while parent_id() == parent {
            std::thread::sleep(PARENT_CHECK_EVERY);
        }
        kill_process(getpid(), Signal::KILL).expect("a process may signal itself");
    };
    std::thread::Builder::new().name("parent".into()).spawn(watch).map(drop)
}

/// Raises the soft limit of open files to the hard limit, and returns it.
pub fn raise_open_files() -> io::Result<u64> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    let current = maximum.unwrap_or(OPEN_MAX);
    setrlimit(Resource::Nofile, Rlimit { current: Some(current), maximum })?;
    Ok(current)
}

/// Irreversibly lowers the priority of this process. Linux keeps a priority for each thread, and new threads inherit
/// it.
pub fn lower_priority() -> io::Result<()> {
    let nice = getpriority_process(None)? + NICER_BY;
    if !cfg!(target_os = "linux") {
        return Ok(setpriority_process(None, nice)?);
    }
    for thread in std::fs::read_dir("/proc/self/task")? {
        let id = thread?.file_name().to_string_lossy().parse().map_err(io::Error::other)?;
        match setpriority_process(Pid::from_raw(id), nice) {
            // The thread may have exited meanwhile.
            Ok(()) | Err(Errno::SRCH) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Reads a secret that another process wrote. Surrounding whitespace is ignored.
pub fn read_secret(path: &Path) -> io::Result<String> {
    let text = input::read_text(path, SECRET_LEN_MAX).map_err(|error| {
        io::Error::new(error.kind(), format!("failed to read the secret {}: {error}", path.display()))
    })?;
    let text = text.trim();
    if text.is_empty() {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("the secret {} is empty", path.display())));
    }
    Ok(text.to_owned())
}

/// This process's id.
pub fn id() -> u32 {
    std::process::id()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_of_cpu_is_read_in_both_versions_and_so_is_none() {
        let limit = |files: &[(&str, &str)]| {
            let cgroup = tempfile::tempdir().unwrap();
            std::fs::create_dir(cgroup.path().join("cpu")).unwrap();
            files.iter().for_each(|(file, text)| std::fs::write(cgroup.path().join(file), text).unwrap());
            cpu_limit(cgroup.path()).unwrap()
        };
        let first = |quota| limit(&[("cpu/cpu.cfs_quota_us", quota), ("cpu/cpu.cfs_period_us", "100000\n")]);
        assert_eq!([limit(&[("cpu.max", "50000 100000\n")]), first("50000\n")], [Some(0.5); 2]);
        assert_eq!([limit(&[("cpu.max", "max 100000\n")]), first("-1\n"), limit(&[])], [None; 3]);
    }

    #[test]
    fn a_limit_of_memory_is_read_in_both_versions_and_so_is_none() {
        for (file, none) in [("memory.max", "max\n"), ("memory/memory.limit_in_bytes", "9223372036854771712\n")] {
            let cgroup = tempfile::tempdir().unwrap();
            std::fs::create_dir(cgroup.path().join("memory")).unwrap();
            assert_eq!(memory_limit(cgroup.path()).unwrap(), None);
            for (text, limit) in [("4294967296\n", Some(4 << 30)), (none, None)] {
                std::fs::write(cgroup.path().join(file), text).unwrap();
                assert_eq!(memory_limit(cgroup.path()).unwrap(), limit, "{file}");
            }
            std::fs::write(cgroup.path().join(file), "much").unwrap();
            assert!(memory_limit(cgroup.path()).unwrap_err().to_string().contains(file));
        }
    }
}
