//! Halts a process that is fenced or rolled back: disconnects its clients, and records a rollback on its volume.
//!
//! The record is needed because the evidence does not last: the log grows, and other cells restart.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cell_gateway::Gateway;
use cell_raft::runtime::run_blocking;
use cell_raft::seams::Volume;
use cell_types::Incarnation;

use crate::cluster::peers::FencingState;
use crate::common::health::ReplicaHealth;
use crate::common::vital;

/// The incarnation on the first line, then the reason.
const RECORD: &str = "rolled-back";

/// The record holds only a number and a sentence.
const RECORD_LEN_MAX: u64 = 4_096;

/// Clients disconnect at a random moment within this time.
const RECONNECT_WITHIN: Duration = Duration::from_secs(1);

/// Halts a process whose volume records a rollback of its incarnation. It runs before anything is served.
pub(crate) async fn check_recorded_rollback(fencing: &FencingState, volume: Arc<dyn Volume>) {
    let incarnation = fencing.incarnation();
    match run_blocking(move || read(&*volume, incarnation)).await {
        Ok(Some(why)) => fencing.roll_back(why),
        Ok(None) => {}
        Err(error) => tracing::error!(%error, file = RECORD, "failed to read whether this cell was rolled back"),
    }
}

pub(crate) fn start(
    fencing: Arc<FencingState>,
    volume: Arc<dyn Volume>,
    health: Arc<ReplicaHealth>,
    gateway: Arc<Gateway>,
) {
    let watched = fencing.clone();
    vital::spawn(async move {
        watched.halted().await;
        let why = watched.why_halted().expect("a halt is never lifted");
        tracing::error!(%why, "this replica stops serving clients, deliveries and range moves");
        health.set_halted(why);
        gateway.drain(RECONNECT_WITHIN);
    });
    vital::spawn(async move {
        let (why, incarnation) = (fencing.until_rolled_back().await, fencing.incarnation());
        if let Err(error) = run_blocking(move || write(&*volume, incarnation, &why)).await {
            tracing::error!(%error, file = RECORD, "failed to record that this cell was rolled back");
        }
    });
}

fn read(volume: &dyn Volume, incarnation: Incarnation) -> io::Result<Option<String>> {
    if !volume.exists(RECORD)? {
        return Ok(None);
    }
    let file = volume.open(RECORD)?;
    let mut bytes = vec![0; file.len()?.min(RECORD_LEN_MAX) as usize];
    file.read(0, &mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).strip_prefix(&format!("{incarnation}\n")).map(str::to_owned))
}

fn write(volume: &dyn Volume, incarnation: Incarnation, why: &str) -> io::Result<()> {
    let (partial, text) = (format!("{RECORD}.partial"), format!("{incarnation}\n{why}"));
    let file = volume.open(&partial)?;
    file.set_len(text.len() as u64)?;
    file.write(0, text.as_bytes())?;
    file.sync_data()?;
    drop(file);
    volume.rename(&partial, RECORD)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::os::volume::FolderVolume;

    #[test]
    fn a_record_counts_only_for_its_incarnation() {
        let folder = tempfile::tempdir().unwrap();
        let volume = FolderVolume::open(folder.path()).unwrap();
        let recorded = || [1, 1_800_000_000].map(|number| read(&volume, Incarnation::new(number)).unwrap());
        assert_eq!(recorded(), [None, None]);
        write(&volume, Incarnation::new(1), "the log is too short").unwrap();
        assert_eq!(recorded(), [Some("the log is too short".into()), None]);
    }
}
