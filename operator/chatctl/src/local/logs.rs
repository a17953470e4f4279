//! The replicas' log files. Each replica writes its own file, so that a paused `up` does not block it. `up` only
//! rotates the files and, with `--log`, prints new lines.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use cell_types::ReplicaName;

use super::data_dir::DataDir;
use super::file;

/// About a day of an idle replica's log. One rotated file of the same size is kept as well.
const LOG_LEN_MAX: u64 = 16 << 20;

/// The most bytes that are read from a log at once.
const READ_LEN_MAX: u64 = 1 << 20;

/// Opens a replica's log in append mode, so that writes continue at the end after a truncation.
pub(crate) fn open(dir: &DataDir, replica: &ReplicaName) -> Result<File, file::Error> {
    let path = dir.log(replica);
    let folder = path.parent().expect("a log lies in a folder");
    std::fs::create_dir_all(folder).map_err(|source| file::Error::new("create directory", folder, source))?;
    let open = OpenOptions::new().create(true).append(true).open(&path);
    open.map_err(|source| file::Error::new("open", &path, source))
}

/// Rotates the logs that exceed the limit. It tries all of them and returns the first error.
pub(crate) fn rotate<'a>(
    dir: &DataDir,
    replicas: impl IntoIterator<Item = &'a ReplicaName>,
) -> Result<(), file::Error> {
    let mut outcome = Ok(());
    for replica in replicas {
        let path = dir.log(replica);
        if std::fs::metadata(&path).is_ok_and(|log| log.len() > LOG_LEN_MAX) {
            outcome = outcome.and(rotate_one(&path).map_err(|source| file::Error::new("rotate", &path, source)));
        }
    }
    outcome
}

/// Copies and then truncates the log, because the process keeps it open. A line written in between is lost, which is
/// acceptable for a log. If there is no room for the copy, all lines are lost.
fn rotate_one(path: &Path) -> io::Result<()> {
    if let Err(error) = std::fs::copy(path, rotated_path(path))
        && error.kind() != io::ErrorKind::StorageFull
    {
        return Err(error);
    }
    OpenOptions::new().write(true).open(path)?.set_len(0)
}

fn rotated_path(path: &Path) -> PathBuf {
    path.with_extension("log.1")
}

/// Follows log files, and remembers the offset up to which each was read.
#[derive(Debug, Default)]
pub(crate) struct LogTail {
    offsets: BTreeMap<ReplicaName, u64>,
}

impl LogTail {
    /// Starts at the current end of each log.
    pub(crate) fn from_now<'a>(dir: &DataDir, replicas: impl IntoIterator<Item = &'a ReplicaName>) -> Self {
        let len = |replica: &ReplicaName| std::fs::metadata(dir.log(replica)).map_or(0, |log| log.len());
        Self { offsets: replicas.into_iter().map(|replica| (replica.clone(), len(replica))).collect() }
    }

    /// Adds the logs of these replicas. A log that is not followed yet is read from its beginning.
    pub(crate) fn follow<'a>(&mut self, replicas: impl IntoIterator<Item = &'a ReplicaName>) {
        for replica in replicas {
            if !self.offsets.contains_key(replica) {
                self.offsets.insert(replica.clone(), 0);
            }
        }
    }

    /// The complete lines that were appended since the last call.
    pub(crate) fn read_new(&mut self, dir: &DataDir) -> Result<Vec<String>, file::Error> {
        let mut lines = Vec::new();
        for (replica, offset) in &mut self.offsets {
            let path = dir.log(replica);
            let text = match read_from(&path, offset) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(source) => return Err(file::Error::new("read", &path, source)),
                Ok(text) => text,
            };
            lines.extend(text.lines().map(|line| format!("[{replica}] {line}")));
        }
        Ok(lines)
    }
}

fn read_from(path: &Path, offset: &mut u64) -> io::Result<String> {
    let mut log = File::open(path)?;
    if log.metadata()?.len() < *offset {
        // The log was truncated.
        *offset = 0;
    }
    log.seek(SeekFrom::Start(*offset))?;
    let mut bytes = Vec::new();
    log.take(READ_LEN_MAX).read_to_end(&mut bytes)?;
    // The last line may be incomplete. A line longer than one read is returned in pieces.
    let complete_len = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
    if complete_len > 0 || u64::try_from(bytes.len()).is_ok_and(|len| len < READ_LEN_MAX) {
        bytes.truncate(complete_len);
    }
    *offset += u64::try_from(bytes.len()).unwrap_or(0);
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn dir() -> (tempfile::TempDir, DataDir, ReplicaName) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        (temp, dir, "c0-0".parse().unwrap())
    }

    #[test]
    fn a_log_past_its_limit_is_copied_and_truncated() {
        let (_temp, dir, replica) = dir();
        let mut log = open(&dir, &replica).unwrap();
        log.set_len(LOG_LEN_MAX + 1).unwrap();
        rotate(&dir, [&replica]).unwrap();
        log.write_all(b"after\n").unwrap();
        assert_eq!(std::fs::read(dir.log(&replica)).unwrap(), b"after\n");
        assert_eq!(std::fs::metadata(rotated_path(&dir.log(&replica))).unwrap().len(), LOG_LEN_MAX + 1);
    }

    #[test]
    fn a_log_is_emptied_also_without_room_for_its_copy() {
        let (_temp, dir, replica) = dir();
        open(&dir, &replica).unwrap().set_len(LOG_LEN_MAX + 1).unwrap();
        std::os::unix::fs::symlink("/dev/full", rotated_path(&dir.log(&replica))).unwrap();
        rotate(&dir, [&replica]).unwrap();
        assert_eq!(std::fs::metadata(dir.log(&replica)).unwrap().len(), 0);
    }

    #[test]
    fn appended_lines_are_returned_once_and_only_when_complete() {
        let (_temp, dir, replica) = dir();
        let mut log = open(&dir, &replica).unwrap();
        log.write_all(b"before\n").unwrap();
        let mut tail = LogTail::from_now(&dir, [&replica]);
        log.write_all(b"one\ntw").unwrap();
        assert_eq!(tail.read_new(&dir).unwrap(), ["[c0-0] one"]);
        assert!(tail.read_new(&dir).unwrap().is_empty());
        log.write_all(b"o\n").unwrap();
        assert_eq!(tail.read_new(&dir).unwrap(), ["[c0-0] two"]);
        log.set_len(0).unwrap();
        log.write_all(b"new\n").unwrap();
        assert_eq!(tail.read_new(&dir).unwrap(), ["[c0-0] new"]);
    }
}
