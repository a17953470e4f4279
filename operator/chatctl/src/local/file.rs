//! Crash-safe small files, which are either replaced atomically or written once.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Only the owner can read the files, even those without secrets, because the data directory holds private chats.
const MODE: u32 = 0o600;

/// `cluster.json` is the largest file, with about 200 bytes per replica.
const JSON_LEN_MAX: u64 = 16 << 20;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to {what} {}: {source}", .path.display())]
    Io { what: &'static str, path: PathBuf, source: io::Error },
    #[error("{} is corrupt: {source}", .path.display())]
    Corrupt { path: PathBuf, source: serde_json::Error },
}

impl Error {
    pub(crate) fn new(what: &'static str, path: &Path, source: io::Error) -> Self {
        Self::Io { what, path: path.to_owned(), source }
    }
}

/// Returns `None` if the file does not exist.
pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Error> {
    match cell_admin::input::read(path, JSON_LEN_MAX) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(Error::new("read", path, source)),
        Ok(bytes) => {
            serde_json::from_slice(&bytes).map(Some).map_err(|source| Error::Corrupt { path: path.to_owned(), source })
        }
    }
}

/// Replaces the file atomically. A reader, or the next start after a power loss, sees either the old or the new
/// contents in full.
pub(crate) fn replace_json<T: Serialize>(path: &Path, value: &T) -> Result<(), Error> {
    replace(path, &to_json(path, value)?)
}

/// As [`replace_json`], for bytes.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> Result<(), Error> {
    let temporary = write_temporary(path, bytes)?;
    std::fs::rename(&temporary, path).map_err(|source| Error::new("replace", path, source))?;
    sync_folder(path)
}

/// Creates the file unless it exists. Returns false, and leaves the file unchanged, if it does.
pub(crate) fn write_once(path: &Path, bytes: &[u8]) -> Result<bool, Error> {
    let temporary = write_temporary(path, bytes)?;
    // A hard link fails if the name exists, and appears atomically with the full contents.
    let linked = std::fs::hard_link(&temporary, path);
    std::fs::remove_file(&temporary).map_err(|source| Error::new("remove", &temporary, source))?;
    match linked {
        Ok(()) => sync_folder(path).map(|()| true),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
        Err(source) => Err(Error::new("write", path, source)),
    }
}

/// As [`write_once`], for a value.
pub(crate) fn write_json_once<T: Serialize>(path: &Path, value: &T) -> Result<bool, Error> {
    write_once(path, &to_json(path, value)?)
}

fn to_json<T: Serialize>(path: &Path, value: &T) -> Result<Vec<u8>, Error> {
    let mut bytes =
        serde_json::to_vec_pretty(value).map_err(|source| Error::Corrupt { path: path.to_owned(), source })?;
    bytes.push(b'\n');
    Ok(bytes)
}

fn write_temporary(path: &Path, bytes: &[u8]) -> Result<PathBuf, Error> {
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{}.tmp", std::process::id()));
    let temporary = PathBuf::from(name);
    let write = || {
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(MODE).open(&temporary)?;
        file.write_all(bytes)?;
        file.sync_all()
    };
    write().map_err(|source| Error::new("write", &temporary, source))?;
    Ok(temporary)
}

/// Syncs the parent directory of `path`, which makes a rename or link durable.
pub(crate) fn sync_folder(path: &Path) -> Result<(), Error> {
    let folder = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let sync = || File::open(folder)?.sync_all();
    sync().map_err(|source| Error::new("sync", folder, source))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn write_once_never_overwrites() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("once");
        assert!(write_once(&path, b"first").unwrap());
        assert!(!write_once(&path, b"second").unwrap());
        assert_eq!(std::fs::read(&path).unwrap(), b"first");
        assert_eq!(std::fs::read_dir(temp.path()).unwrap().count(), 1, "no temporary file is left");
    }

    #[test]
    fn files_are_for_their_owner_only() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("secret");
        write_once(&path, b"x").unwrap();
        assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_replaced_file_is_read_back_and_a_damaged_one_is_named() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("value.json");
        assert_eq!(read_json::<Vec<u32>>(&path).unwrap(), None);
        replace_json(&path, &vec![1]).unwrap();
        replace_json(&path, &vec![1, 2]).unwrap();
        assert_eq!(read_json::<Vec<u32>>(&path).unwrap(), Some(vec![1, 2]));
        std::fs::write(&path, "[1,").unwrap();
        let error = read_json::<Vec<u32>>(&path).unwrap_err().to_string();
        assert!(error.contains("value.json is corrupt"), "{error}");
    }
}
