//! Allows one `up` per data directory, through a file lock that the kernel releases however its holder exits.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::Duration;

use super::data_dir::DataDir;
use super::file;

/// [`holder_of`] briefly takes the lock itself, so `up` retries.
const ATTEMPTS: u32 = 10;
const RETRY_DELAY: Duration = Duration::from_millis(30);

/// The ten digits of a process ID, and white space.
const PID_LEN_MAX: u64 = 32;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("another `chatctl up` ({}) is using {}; stop it with `chatctl down`, or choose another directory with --data", holder(*.pid), .root.display())]
    Held { root: PathBuf, pid: Option<u32> },
    #[error(transparent)]
    File(#[from] file::Error),
}

fn holder(pid: Option<u32>) -> String {
    pid.map_or_else(|| "process unknown".to_owned(), |pid| format!("process {pid}"))
}

/// Held until dropped.
#[derive(Debug)]
pub(crate) struct Lock {
    file: File,
}

impl Lock {
    pub(crate) async fn acquire(dir: &DataDir) -> Result<Self, Error> {
        let path = dir.lock();
        let failed = |source| file::Error::new("lock", &path, source);
        let mut open = OpenOptions::new();
        let mut file =
            open.read(true).write(true).create(true).truncate(false).mode(0o600).open(&path).map_err(failed)?;
        let mut attempts = ATTEMPTS;
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::Error(source)) => return Err(failed(source).into()),
                Err(TryLockError::WouldBlock) if attempts == 0 => {
                    return Err(Error::Held { root: dir.root().to_owned(), pid: read_pid(&mut file) });
                }
                Err(TryLockError::WouldBlock) => attempts -= 1,
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        let mut write_pid = || {
            file.set_len(0)?;
            file.rewind()?;
            file.write_all(std::process::id().to_string().as_bytes())
        };
        write_pid().map_err(failed)?;
        Ok(Self { file })
    }
}

impl Drop for Lock {
    /// Unlocks explicitly, because a child process that is being spawned has the file open too.
    fn drop(&mut self) {
        if let Err(error) = self.file.unlock() {
            super::background_writer::print_error(format_args!(
                "failed to unlock the data directory (the lock is released when this process exits): {error}"
            ));
        }
    }
}

/// The holder of a data directory's lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holder {
    Unlocked,
    /// This process was verified to have the lock file open.
    Process(u32),
    /// The lock is held, but not by the process that the file names. The holder is still starting, or is not visible
    /// from here.
    Unknown,
}

/// Determines the holder of the lock, without waiting.
pub(crate) fn holder_of(dir: &DataDir) -> Result<Holder, Error> {
    let path = dir.lock();
    let mut file = match File::open(&path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Holder::Unlocked),
        Err(source) => return Err(file::Error::new("open", &path, source).into()),
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(Holder::Unlocked),
        Err(TryLockError::WouldBlock) => {
            let pid = read_pid(&mut file).filter(|pid| super::other_process::is_up_with(*pid, &file));
            Ok(pid.map_or(Holder::Unknown, Holder::Process))
        }
        Err(TryLockError::Error(source)) => Err(file::Error::new("lock", &path, source).into()),
    }
}

fn read_pid(file: &mut File) -> Option<u32> {
    let mut text = String::new();
    file.rewind().ok()?;
    file.take(PID_LEN_MAX).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_second_lock_is_refused_and_names_the_holder() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        assert_eq!(holder_of(&dir).unwrap(), Holder::Unlocked);
        let lock = Lock::acquire(&dir).await.unwrap();
        assert_eq!(holder_of(&dir).unwrap(), Holder::Process(std::process::id()));
        let error = Lock::acquire(&dir).await.unwrap_err().to_string();
        assert!(error.contains(&format!("process {}", std::process::id())), "{error}");
        drop(lock);
        assert_eq!(holder_of(&dir).unwrap(), Holder::Unlocked);
        Lock::acquire(&dir).await.unwrap();
    }

    #[tokio::test]
    async fn a_process_that_does_not_have_the_lock_open_is_not_called_its_holder() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let _lock = Lock::acquire(&dir).await.unwrap();
        // Process 1 does not have the lock file open.
        std::fs::write(dir.lock(), "1").unwrap();
        assert_eq!(holder_of(&dir).unwrap(), Holder::Unknown);
    }
}
