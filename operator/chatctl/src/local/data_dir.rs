//! The data directory of a local cluster, and the paths in it.

use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use cell_types::{CellName, ReplicaName, UserId};

use super::file;

/// A user ID of at most this many safe characters is used as a file name. For other IDs the user's key is used.
const PLAIN_USER_LEN_MAX: usize = 64;

/// The file name of the control socket.
pub(crate) const SOCKET: &str = "up.sock";

#[derive(Debug, Clone)]
pub(crate) struct DataDir {
    /// An absolute path, so that it is also valid in child processes.
    root: PathBuf,
}

impl DataDir {
    /// Creates the directory if it is missing. Only its owner has access, because it holds all users' messages.
    pub(crate) fn create(path: &Path) -> Result<Self, file::Error> {
        let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
        created.map_err(|source| file::Error::new("create directory", path, source))?;
        Self::canonical(path)
    }

    /// Returns `None` if the directory does not exist.
    pub(crate) fn open(path: &Path) -> Result<Option<Self>, file::Error> {
        match std::fs::metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(file::Error::new("open", path, source)),
            Ok(_) => Self::canonical(path).map(Some),
        }
    }

    /// Refers to a directory that need not exist.
    pub(crate) fn at(path: &Path) -> Result<Self, file::Error> {
        std::path::absolute(path).map(|root| Self { root }).map_err(|source| file::Error::new("open", path, source))
    }

    fn canonical(path: &Path) -> Result<Self, file::Error> {
        let root = path.canonicalize().map_err(|source| file::Error::new("open", path, source))?;
        Ok(Self { root })
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    pub(crate) fn lock(&self) -> PathBuf {
        self.root.join("lock")
    }

    /// The spec and the addresses.
    pub(crate) fn cluster(&self) -> PathBuf {
        self.root.join("cluster.json")
    }

    /// The hashes of the server API's keys.
    pub(crate) fn api_keys(&self) -> PathBuf {
        self.root.join("api-keys.json")
    }

    /// The key of the backup store `cells`.
    pub(crate) fn cells_key(&self) -> PathBuf {
        self.root.join("cells.key")
    }

    /// Binds a backup store to this cluster.
    pub(crate) fn uid(&self) -> PathBuf {
        self.root.join("cluster.uid")
    }

    /// The processes of the running `up`.
    pub(crate) fn run(&self) -> PathBuf {
        self.root.join("run.json")
    }

    pub(crate) fn token_key(&self) -> PathBuf {
        self.root.join("token.key")
    }

    pub(crate) fn peer_token(&self) -> PathBuf {
        self.root.join("peer.token")
    }

    pub(crate) fn bootstrap_record(&self, cell: &CellName) -> PathBuf {
        self.root.join(format!("{cell}.founding.json"))
    }

    /// A marker that exists once the cell's bootstrap is known to be committed.
    pub(crate) fn bootstrapped_marker(&self, cell: &CellName) -> PathBuf {
        self.root.join(format!("{cell}.founded"))
    }

    /// A marker that exists once the cell is known to be decommissioned.
    pub(crate) fn decommissioned_marker(&self, cell: &CellName) -> PathBuf {
        self.root.join(format!("{cell}.ended"))
    }

    pub(crate) fn volume(&self, replica: &ReplicaName) -> PathBuf {
        self.root.join(replica.as_str())
    }

    /// Whether the file that identifies the volume is missing. A replica creates it before it reports a volume.
    pub(crate) fn is_volume_removed(&self, replica: &ReplicaName) -> bool {
        matches!(self.volume(replica).join("log.redb").try_exists(), Ok(false))
    }

    pub(crate) fn log(&self, replica: &ReplicaName) -> PathBuf {
        self.root.join("logs").join(format!("{replica}.log"))
    }

    /// The directory of quarantined volumes.
    pub(crate) fn quarantine(&self) -> PathBuf {
        self.root.join("set-aside")
    }

    pub(crate) fn outbox(&self, user: &UserId) -> PathBuf {
        let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_');
        let text = user.as_str();
        let name = if text.len() <= PLAIN_USER_LEN_MAX && text.bytes().all(plain) {
            text.to_owned()
        } else {
            let key = user.key();
            // A plain name contains no dot, so this name cannot collide with one.
            format!("key.{}{:032x}", key.placement, key.tag)
        };
        self.root.join("chat").join(format!("{name}.outbox"))
    }

    /// The cells that have a bootstrap record.
    pub(crate) fn recorded_cells(&self) -> Result<Vec<CellName>, file::Error> {
        let failed = |source| file::Error::new("list", &self.root, source);
        let mut cells = Vec::new();
        for entry in std::fs::read_dir(&self.root).map_err(failed)? {
            let name = entry.map_err(failed)?.file_name();
            cells.extend(name.to_str().and_then(|name| name.strip_suffix(".founding.json")?.parse::<CellName>().ok()));
        }
        Ok(cells)
    }

    /// The slots that have a volume. An empty directory does not count.
    pub(crate) fn volumes(&self) -> Result<Vec<ReplicaName>, file::Error> {
        let failed = |source| file::Error::new("list", &self.root, source);
        let mut volumes = Vec::new();
        for entry in std::fs::read_dir(&self.root).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let slot = entry.file_name().to_str().and_then(slot_of_folder);
            let Some(slot) = slot else { continue };
            match std::fs::read_dir(entry.path()) {
                Ok(mut files) => volumes.extend(files.next().map(|_| slot)),
                // The directory may have been removed since it was listed.
                Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {}
                // An unreadable volume is not known to be lost. Its replica fails and logs the reason, while the others
                // continue.
                Err(_) => volumes.push(slot),
            }
        }
        volumes.sort();
        Ok(volumes)
    }
}

/// Parses a name such as `c0-1`. Other directories are not volumes.
fn slot_of_folder(name: &str) -> Option<ReplicaName> {
    let (cell, ordinal) = name.strip_prefix('c')?.split_once('-')?;
    let number = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    (number(cell) && number(ordinal)).then(|| name.parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_non_empty_slot_directories_are_volumes() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(&temp.path().join("a/b")).unwrap();
        for folder in ["c0-1", "c0-0", "logs", "set-aside", "chat", "c-1", "c0-x"] {
            std::fs::create_dir(dir.root().join(folder)).unwrap();
            std::fs::write(dir.root().join(folder).join("file"), "").unwrap();
        }
        std::fs::create_dir(dir.root().join("c0-2")).unwrap();
        std::fs::write(dir.root().join("c0-3"), "a file").unwrap();
        let names: Vec<String> = dir.volumes().unwrap().iter().map(ToString::to_string).collect();
        assert_eq!(names, ["c0-0", "c0-1"]);
    }

    #[test]
    fn a_volume_that_cannot_be_read_is_neither_lost_nor_a_reason_to_stop_the_others() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        // Uses a symlink loop, because permissions would not stop root.
        std::os::unix::fs::symlink("c0-1", dir.root().join("c0-1")).unwrap();
        assert_eq!(dir.volumes().unwrap(), ["c0-1".parse().unwrap()]);
    }

    #[test]
    fn a_folder_that_does_not_exist_is_no_cluster() {
        let temp = tempfile::tempdir().unwrap();
        assert!(DataDir::open(&temp.path().join("none")).unwrap().is_none());
    }

    #[test]
    fn every_user_has_an_outbox_inside_the_folder() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let outbox = |user: &str| dir.outbox(&user.parse().unwrap());
        assert!(outbox("alice").ends_with("chat/alice.outbox"));
        for odd in ["../../etc/passwd", "a/b", ".", "x".repeat(128).as_str(), "名前"] {
            assert_eq!(outbox(odd).parent().unwrap(), dir.root().join("chat"), "{odd}");
        }
        assert_ne!(outbox("a/b"), outbox("a/c"));
    }
}
