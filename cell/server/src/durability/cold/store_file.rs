//! A file on each volume that names the store of the cell's segments, while it has any. `chatctl up` reads it before a replica runs.

use std::io;
use std::sync::Arc;

use cell_raft::runtime::run_blocking;
use cell_raft::seams::Volume;
use tokio::time::sleep;

use super::Enabled;
use super::leader::TICK;

pub const STORE_FILE: &str = "cold-store";

/// Runs until the process exits.
pub(super) async fn maintain(cold: Arc<Enabled>, volume: Arc<dyn Volume>) {
    let mut written = None;
    loop {
        sleep(TICK).await;
        let Some(first) =
            cold.parts.replica.query(|state| state.identity().map(|_| state.segments(None, 1)).transpose()).flatten()
        else {
            continue;
        };
        if written != Some(first.is_empty()) {
            let (volume, store) = (volume.clone(), (!first.is_empty()).then(|| cold.settings.name.clone()));
            match run_blocking(move || write(&*volume, store)).await {
                Ok(()) => written = Some(first.is_empty()),
                Err(error) => tracing::debug!(%error, "failed to record the cold store on the volume; will retry"),
            }
        }
    }
}

fn write(volume: &dyn Volume, store: Option<String>) -> io::Result<()> {
    const PARTIAL: &str = "cold-store.new";
    let Some(store) = store else { return if volume.exists(STORE_FILE)? { volume.remove(STORE_FILE) } else { Ok(()) } };
    let file = volume.open(PARTIAL)?;
    file.set_len(store.len() as u64)?;
    file.write(0, store.as_bytes())?;
    file.sync_data()?;
    volume.rename(PARTIAL, STORE_FILE)
}
