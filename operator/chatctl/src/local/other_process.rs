//! Facts about other processes. Linux has them in `/proc`, also in a container without `ps`. macOS has only `ps`.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};

const HAS_PROC: bool = cfg!(target_os = "linux");

pub(crate) fn exists(pid: u32) -> bool {
    i32::try_from(pid).ok().and_then(Pid::from_raw).is_some_and(|pid| test_kill_process(pid) != Err(Errno::SRCH))
}

/// Whether a signal has stopped it, as after Ctrl-Z.
pub(crate) fn is_suspended(pid: u32) -> bool {
    if HAS_PROC { read(pid, "status").contains("\nState:\tT") } else { ps(pid, "state").starts_with('T') }
}

/// Whether each of these is one of its arguments.
pub(crate) fn has_arguments(pid: u32, wanted: &[&str]) -> bool {
    let line = if HAS_PROC { read(pid, "cmdline").replace('\0', " ") } else { ps(pid, "command") + " " };
    wanted.iter().all(|argument| line.contains(&format!(" {argument} ")))
}

/// Whether it is the `up` that holds this lock file. A PID from another PID namespace names an unrelated process.
pub(crate) fn is_up_with(pid: u32, lock: &File) -> bool {
    if !HAS_PROC {
        return has_arguments(pid, &["up"]);
    }
    let (Ok(ours), Ok(descriptors)) = (lock.metadata(), std::fs::read_dir(format!("/proc/{pid}/fd"))) else {
        return false;
    };
    let same = |theirs: std::fs::Metadata| (theirs.dev(), theirs.ino()) == (ours.dev(), ours.ino());
    descriptors.flatten().any(|entry| std::fs::metadata(entry.path()).is_ok_and(same))
}

/// Empty if the process is gone.
fn read(pid: u32, file: &str) -> String {
    String::from_utf8_lossy(&std::fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default()).into_owned()
}

/// Empty if the process is gone.
fn ps(pid: u32, column: &str) -> String {
    let output = Command::new("ps").args(["-ww", "-p", &pid.to_string(), "-o", &format!("{column}=")]).output();
    output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_known_by_its_whole_arguments_until_it_exits() {
        let mut child = Command::new("sh").args(["-c", "kill -STOP $$; exit", "/my chats/c0-1"]).spawn().unwrap();
        let pid = child.id();
        while !is_suspended(pid) {
            std::thread::yield_now();
        }
        assert!(exists(pid) && has_arguments(pid, &["-c", "/my chats/c0-1"]) && !has_arguments(pid, &["/my chats/c0"]));

        child.kill().unwrap();
        child.wait().unwrap();
        assert!(!exists(pid) && !is_suspended(pid) && !has_arguments(pid, &["-c"]));
    }
}
