//! A store in one append-only file, with a line per record. The file is compacted when most of it is obsolete.
//!
//! A line consists of 16 hexadecimal digits of XXH3-64 over the JSON, a space, the record as JSON, and LF.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use xxhash_rust::xxh3::xxh3_64;

use super::record::RecordWire;
use super::{Durability, Error, Record, Saved, Store};

/// This many obsolete bytes are always tolerated, so that a small outbox is not rewritten after every response.
const OBSOLETE_LEN_MIN: usize = 64 * 1024;

/// The file may grow to this multiple of its compacted size, so that a rewrite costs a fraction of the appends.
const GROWTH_MAX: usize = 4;

/// The length of the checksum and the following space.
const CHECKSUM_LEN: usize = 17;

/// One client's state in one file.
#[derive(Debug)]
pub struct FileStore {
    path: PathBuf,
    file: File,
    /// Held for its lock, which is released when the process exits.
    lock: File,
    saved: Saved,
    len: usize,
    /// Length right after the last rewrite.
    compact_len: usize,
}

impl FileStore {
    /// Opens or creates the file. A record that a crash left half-written at the end is dropped, which is safe because
    /// the client never acted on it.
    ///
    /// # Errors
    /// If the file cannot be read and written, or another client has it open.
    pub fn open(path: impl Into<PathBuf>) -> Result<Self, Error> {
        let path = path.into();
        let at = |source| Error::Io { path: path.display().to_string(), source };
        let lock = File::create(with_suffix(&path, "lock")).map_err(at)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(Error::InUse { path: path.display().to_string() }),
            Err(TryLockError::Error(source)) => return Err(at(source)),
        }
        let saved = read(&path).map_err(at)?;
        // After a rewrite the file ends with a whole line, so an appended record never continues a torn one.
        let (file, len) = rewrite(&path, &saved).map_err(at)?;
        Ok(Self { path, file, lock, saved, len, compact_len: len })
    }

    fn try_append(&mut self, records: &[Record], durability: Durability) -> io::Result<()> {
        // Compact first. If it failed after the append, a send would be reported as failed but still be sent by the
        // next run.
        if self.len > self.compact_len * GROWTH_MAX + OBSOLETE_LEN_MIN {
            (self.file, self.len) = rewrite(&self.path, &self.saved)?;
            self.compact_len = self.len;
        }
        let lines = to_lines(records)?;
        self.file.write_all(&lines)?;
        if durability == Durability::Synced {
            self.file.sync_data()?;
        }
        records.iter().for_each(|record| self.saved.apply(record));
        self.len += lines.len();
        Ok(())
    }
}

impl Drop for FileStore {
    /// Closing the file is not enough, because a child process that is being spawned has it open too.
    fn drop(&mut self) {
        if let Err(error) = self.lock.unlock() {
            tracing::warn!(%error, path = %self.path.display(), "failed to unlock the outbox");
        }
    }
}

impl Store for FileStore {
    fn load(&self) -> Saved {
        self.saved.clone()
    }

    fn append(&mut self, records: &[Record], durability: Durability) -> Result<(), Error> {
        self.try_append(records, durability)
            .map_err(|source| Error::Io { path: self.path.display().to_string(), source })
    }
}

/// Applies every intact line. A corrupt line is skipped and does not end the file: unsynced pages reach the disk in any
/// order, and a lost removal only causes a retry.
fn read(path: &Path) -> io::Result<Saved> {
    let mut bytes = Vec::new();
    match File::open(path) {
        Ok(mut file) => file.read_to_end(&mut bytes)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Saved::default()),
        Err(error) => return Err(error),
    };
    let mut saved = Saved::default();
    let mut broken = 0_usize;
    for line in bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
        match from_line(line) {
            Some(record) => saved.apply(&record),
            None => broken += 1,
        }
    }
    if broken > 0 {
        tracing::warn!(path = %path.display(), lines = broken, "skipped corrupt lines in the outbox");
    }
    Ok(saved)
}

/// Replaces the file atomically: a crash leaves the old one or the new one.
fn rewrite(path: &Path, saved: &Saved) -> io::Result<(File, usize)> {
    let lines = to_lines(&saved.to_records())?;
    let new_path = with_suffix(path, "new");
    let mut new = File::create(&new_path)?;
    new.write_all(&lines)?;
    new.sync_all()?;
    std::fs::rename(&new_path, path)?;
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    File::open(folder)?.sync_all()?;
    Ok((OpenOptions::new().append(true).open(path)?, lines.len()))
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(suffix);
    name.into()
}

fn to_lines(records: &[Record]) -> io::Result<Vec<u8>> {
    let mut lines = Vec::new();
    for record in records {
        let wire = RecordWire::new(record).ok_or(io::ErrorKind::InvalidData)?;
        let json = serde_json::to_vec(&wire)?;
        write!(lines, "{:016x} ", xxh3_64(&json))?;
        lines.extend_from_slice(&json);
        lines.push(b'\n');
    }
    Ok(lines)
}

fn from_line(line: &[u8]) -> Option<Record> {
    let (checksum, json) = line.split_at_checked(CHECKSUM_LEN)?;
    let checksum = str::from_utf8(checksum).ok()?.strip_suffix(' ')?;
    if u64::from_str_radix(checksum, 16).ok()? != xxh3_64(json) {
        return None;
    }
    serde_json::from_slice::<RecordWire<'_>>(json).ok()?.into_record()
}

#[cfg(test)]
mod tests {
    use cell_protocol::Resume;
    use cell_types::{MessageId, Timestamp, Useq};

    use super::*;
    use crate::body::to_body;
    use crate::store::SavedSend;

    fn send(n: u128) -> Record {
        let body = to_body(&format!("message {n}")).unwrap();
        let to = "bob".parse::<cell_types::UserId>().unwrap().into();
        Record::Send(SavedSend { mid: MessageId::from_u128(n), to, body, re: None, tried: None })
    }

    fn done(n: u128) -> Record {
        Record::Done(MessageId::from_u128(n))
    }

    fn mids(store: &FileStore) -> Vec<u128> {
        store.load().sends.iter().map(|send| send.mid.as_u128()).collect()
    }

    #[test]
    fn the_lock_is_released_even_while_a_child_process_is_spawned() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outbox");
        let first = FileStore::open(&path).unwrap();
        let _inherited = first.lock.try_clone().unwrap();
        drop(first);
        FileStore::open(&path).unwrap();
    }

    #[test]
    fn a_send_is_not_stored_if_the_rewrite_fails() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outbox");
        let mut store = FileStore::open(&path).unwrap();
        std::fs::create_dir(with_suffix(&path, "new")).unwrap();
        let kept: Vec<_> = (0..100_000).take_while(|n| store.append(&[send(*n)], Durability::Lazy).is_ok()).collect();
        drop(store);
        std::fs::remove_dir(with_suffix(&path, "new")).unwrap();
        assert!(kept.len() < 100_000 && mids(&FileStore::open(&path).unwrap()) == kept);
    }

    #[test]
    fn appended_records_survive_a_restart_in_order() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outbox");
        let mut store = FileStore::open(&path).unwrap();
        let tried = Record::Tried { mid: MessageId::from_u128(2), at: Timestamp::from_millis(7) };
        let cursor = Record::Cursor(Resume { ep: "k1".into(), useq: Useq::new(9) });
        let user = Record::User("alice".parse().unwrap());
        store.append(&[user, send(1), send(2), send(3), done(1), tried, cursor], Durability::Synced).unwrap();
        store.append(&[None, Some(Timestamp::from_millis(8))].map(Record::LeftOut), Durability::Synced).unwrap();
        let before = store.load();
        drop(store);

        let store = FileStore::open(&path).unwrap();
        assert_eq!(store.load(), before);
        assert_eq!(mids(&store), [2, 3]);
        assert_eq!(before.sends[0].tried, Some(Timestamp::from_millis(7)));
        assert_eq!(before.user, Some("alice".parse().unwrap()));
        assert_eq!(before.cursor, Some(Resume { ep: "k1".into(), useq: Useq::new(9) }));
    }

    #[test]
    fn a_file_torn_at_any_byte_keeps_its_intact_records_and_accepts_new_ones() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outbox");
        let lines = to_lines(&[send(1), send(2)]).unwrap();
        let first_len = to_lines(&[send(1)]).unwrap().len();
        // Test every offset near a line boundary but only a sample of the others, because each costs several disk
        // writes.
        let near_an_end = |at: usize| [0, first_len, lines.len()].iter().any(|end| at.abs_diff(*end) < 4);
        for torn in (0..lines.len()).filter(|at| at % 11 == 0 || near_an_end(*at)) {
            std::fs::write(&path, &lines[..torn]).unwrap();
            let mut store = FileStore::open(&path).unwrap();
            // A line that lacks only its LF is intact.
            let whole = usize::from(torn + 1 >= first_len) + usize::from(torn + 1 >= lines.len());
            assert_eq!(mids(&store).len(), whole, "torn at {torn}");
            store.append(&[send(3)], Durability::Synced).unwrap();
            drop(store);
            assert_eq!(mids(&FileStore::open(&path).unwrap()).last(), Some(&3));
        }
    }

    #[test]
    fn a_flipped_bit_costs_one_record_and_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outbox");
        let mut bytes = to_lines(&[send(1), send(2), send(3)]).unwrap();
        let len = bytes.len();
        bytes[len / 2] ^= 1;
        std::fs::write(&path, &bytes).unwrap();
        assert_eq!(mids(&FileStore::open(&path).unwrap()), [1, 3]);
    }

    #[test]
    fn the_file_stays_small_however_many_sends_went_through_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outbox");
        let mut store = FileStore::open(&path).unwrap();
        store.append(&[send(1)], Durability::Lazy).unwrap();
        for n in 2..3_000 {
            store.append(&[send(n), done(n)], Durability::Lazy).unwrap();
        }
        assert!(std::fs::metadata(&path).unwrap().len() < 128 * 1024);
        assert_eq!(mids(&store), [1]);
    }

    #[test]
    fn a_second_client_on_the_same_file_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outbox");
        let _first = FileStore::open(&path).unwrap();
        assert!(matches!(FileStore::open(&path), Err(Error::InUse { .. })));
    }
}
