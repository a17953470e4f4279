//! A short path to the control socket. A socket address holds only 108 bytes, and the path of the data directory may be
//! longer.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use crate::local::data_dir::{DataDir, SOCKET};
use crate::local::file;

/// Reaches the socket through a descriptor of its directory. The path is valid while this value lives.
pub(super) struct SocketPath {
    folder: File,
}

impl SocketPath {
    pub(super) fn open(dir: &DataDir) -> Result<Self, file::Error> {
        let folder = File::open(dir.root()).map_err(|source| file::Error::new("open", dir.root(), source))?;
        Ok(Self { folder })
    }

    pub(super) fn get(&self) -> PathBuf {
        PathBuf::from(format!("/proc/self/fd/{}/{SOCKET}", self.folder.as_raw_fd()))
    }
}
