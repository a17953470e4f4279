//! Quarantines unused volumes and the records of decommissioned cells. They are moved, never deleted.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use cell_types::{CellName, ReplicaName};

use super::data_dir::DataDir;
use super::execute::{Error, Executor};
use super::{bootstrap, clock, file};

/// Moves a file or directory into the quarantine directory as `name`. Returns `None` if `from` does not exist.
fn quarantine(dir: &DataDir, from: &Path, name: &str) -> Result<Option<PathBuf>, file::Error> {
    let folder = dir.quarantine();
    std::fs::create_dir_all(&folder).map_err(|source| file::Error::new("create directory", &folder, source))?;
    let to = folder.join(name);
    match std::fs::rename(from, &to) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        renamed => renamed.map_err(|source| file::Error::new("quarantine", from, source))?,
    }
    file::sync_folder(from)?;
    Ok(Some(to))
}

impl Executor {
    /// Stops the replica and quarantines its volume. Returns a note for the administrator.
    pub(super) async fn quarantine_volume(&mut self, replica: &ReplicaName) -> Result<Option<String>, Error> {
        self.stop(replica).await?;
        let quarantined =
            quarantine(&self.dir, &self.dir.volume(replica), &format!("{replica}-{}", clock::unix_seconds()))?;
        // The slot is no longer desired, so its address is dropped.
        if replica.ordinal().is_some_and(|ordinal| ordinal >= self.desired.replicas.get()) {
            self.write(|cluster| cluster.replicas.retain(|slot, _| slot != replica))?;
        }
        let to = quarantined.map(|to| to.display().to_string());
        Ok(to.map(|to| format!("moved the unused volume of {replica} to {to}; it is kept until you delete it")))
    }

    /// Removes a decommissioned cell. Its name is never reused.
    pub(super) async fn forget_cell(&mut self, cell: &CellName) -> Result<(), Error> {
        let mut slots: BTreeSet<ReplicaName> =
            self.cluster.replicas.keys().cloned().chain(self.dir.volumes()?).collect();
        slots.retain(|replica| replica.cell().as_ref() == Some(cell));
        for replica in &slots {
            self.quarantine_volume(replica).await?;
        }
        // The marker stays, so that a volume that reappears later is quarantined and does not take another cell's
        // place.
        bootstrap::confirm_decommission(&self.dir, cell)?;
        // The bootstrap record is removed last: a cell that is known but has no record would be bootstrapped again.
        self.write(|cluster| cluster.forget(cell))?;
        for path in [self.dir.bootstrap_record(cell), self.dir.bootstrapped_marker(cell)] {
            let name = path.file_name().expect("records have names").to_string_lossy().into_owned();
            quarantine(&self.dir, &path, &name)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use planner::{BootstrapRecord, Verb};

    use super::*;
    use crate::local::prepare::{StartOptions, prepare};
    use crate::local::{bootstrap, observe};

    #[tokio::test]
    async fn a_forgotten_cell_leaves_only_its_number() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let flags = crds::chat_cluster::Spec { cells: Some(2), ..Default::default() };
        let mut executor =
            prepare(dir.clone(), StartOptions { flags, ..StartOptions::default() }, |_| true).unwrap().executor;
        let cell: CellName = "c1".parse().unwrap();
        let record = BootstrapRecord {
            cluster: "local".parse().unwrap(),
            cell: cell.clone(),
            incarnation: cell_types::Incarnation::new(1),
            initial_members: BTreeMap::new(),
            voters: cell_types::ReplicaCount::Three,
            ranges: Vec::new(),
        };
        bootstrap::record(&dir, &record).unwrap();
        bootstrap::confirm(&dir, &cell).unwrap();
        std::fs::create_dir(dir.root().join("c1-2")).unwrap();
        std::fs::write(dir.root().join("c1-2").join("state"), "x").unwrap();

        // Runs twice, because the first run may have been interrupted.
        for _ in 0..2 {
            executor.perform(&Verb::ForgetCell { cell: cell.clone() }).await.unwrap();
        }

        let processes = executor.cluster.replicas.keys().map(|replica| (replica.clone(), Default::default())).collect();
        let observed = planner::Observed::from(
            observe::collect(&dir, executor.cluster.next_cell(), &processes, &BTreeMap::new()).unwrap(),
        );
        let remaining: Vec<String> = observed.cells.keys().map(ToString::to_string).collect();
        assert_eq!((remaining, observed.next_cell), (vec!["c0".to_owned()], 2));
        assert_eq!(std::fs::read_dir(dir.quarantine()).unwrap().count(), 3, "the volume, the record, the mark");
        assert!(executor.admin_clients.client(&"c1-0".parse().unwrap()).is_none());

        std::fs::create_dir(dir.root().join("c1-0")).unwrap();
        std::fs::write(dir.root().join("c1-0").join("state"), "from a backup").unwrap();
        let observed = planner::Observed::from(
            observe::collect(&dir, executor.cluster.next_cell(), &processes, &BTreeMap::new()).unwrap(),
        );
        assert_eq!(planner::cells(&executor.desired, &observed), ["c0", "c2"].map(|name| name.parse().unwrap()));
    }
}
