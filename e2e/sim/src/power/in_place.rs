//! A planted bug: a volume that creates a database directly under its final name.

use cell_raft::seams::OpenFile;
use std::io;
use std::sync::Arc;

use cell_raft::seams::Volume;

/// Strips the prefix of a temporary name, so that the rename that completes a creation does nothing.
pub(super) struct InPlace(pub(super) Arc<dyn Volume>);

fn final_name(name: &str) -> &str {
    name.strip_prefix("new.").unwrap_or(name)
}

impl Volume for InPlace {
    fn open(&self, name: &str) -> io::Result<Box<dyn OpenFile>> {
        self.0.open(final_name(name))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.0.exists(final_name(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.0.list()
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.0.rename(final_name(from), to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.remove(final_name(name))
    }
}
