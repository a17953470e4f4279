//! Marks the volume for verification when a panic aborts the process.

use std::panic::{set_hook, take_hook};
use std::sync::Arc;

use super::volume::FolderVolume;

/// The standard library's message before it aborts. `can_unwind` would show the same, but is not stable.
const PANIC_IN_A_PANIC: &str = "panic in a destructor during cleanup";

/// Installs a panic hook, so that an abort makes the next process verify this volume.
pub fn install_hook(volume: &Arc<FolderVolume>) {
    let (volume, usual) = (Arc::downgrade(volume), take_hook());
    set_hook(Box::new(move |panic| {
        // This comes first, because the process is terminated if it cannot report the panic.
        let volume = volume.upgrade().filter(|_| panic.payload_as_str() == Some(PANIC_IN_A_PANIC));
        let marked = volume.map(|volume| cell_raft::check_at_next_start(&*volume));
        usual(panic);
        if let Some(Err(error)) = marked {
            // A log line would still be queued when the process exits.
            eprintln!("failed to mark the volume for verification after an abort: {error}");
        }
    }));
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Set in the child process that aborts, which runs this test again.
    const FOLDER: &str = "FOLDER_OF_AN_ABORT";

    struct Panics;

    impl Drop for Panics {
        fn drop(&mut self) {
            panic!("in a destructor");
        }
    }

    #[test]
    fn an_abort_is_noted_and_no_other_panic() {
        if let Some(folder) = std::env::var_os(FOLDER) {
            let volume = Arc::new(FolderVolume::open(folder.as_ref()).unwrap());
            install_hook(&volume);
            assert!(std::panic::catch_unwind(|| drop(Panics)).is_err());
            assert!(!std::path::Path::new(&folder).join("check.marker").exists());
            let _both = (Panics, Panics);
            return;
        }
        let (folder, name) = (tempfile::tempdir().unwrap(), "an_abort_is_noted_and_no_other_panic");
        let mut again = Command::new(std::env::current_exe().unwrap());
        let output = again.arg(name).current_dir(&folder).env(FOLDER, folder.path()).output().unwrap();
        assert!(folder.path().join("check.marker").exists(), "{output:?}");
    }
}
