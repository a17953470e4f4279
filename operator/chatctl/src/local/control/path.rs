//! A short path to the control socket. A socket address holds about 100 bytes, and the path of the data directory may be
//! longer.

use std::os::unix::net::SocketAddr;
use std::path::PathBuf;

use tempfile::TempDir;

use crate::local::data_dir::{DataDir, SOCKET};
use crate::local::file;

/// The path is valid while this value lives.
pub(super) struct SocketPath {
    path: PathBuf,
    /// Holds a link to a data directory whose own path is too long.
    _links: Option<TempDir>,
}

impl SocketPath {
    pub(super) fn open(dir: &DataDir) -> Result<Self, file::Error> {
        let path = dir.root().join(SOCKET);
        if SocketAddr::from_pathname(&path).is_ok() {
            return Ok(Self { path, _links: None });
        }
        let shorten = || {
            let links = tempfile::tempdir_in("/tmp")?;
            std::os::unix::fs::symlink(dir.root().canonicalize()?, links.path().join("data"))?;
            Ok(Self { path: links.path().join("data").join(SOCKET), _links: Some(links) })
        };
        shorten().map_err(|source| file::Error::new("create a link in /tmp to", dir.root(), source))
    }

    pub(super) fn get(&self) -> PathBuf {
        self.path.clone()
    }
}
