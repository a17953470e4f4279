//! Backups and restores of a cluster, and the faults that require a restore.

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use anyhow::{Context, ensure};
use tokio::process::Command;
use tokio::time::timeout;

use super::{HEAL_LIMIT, LocalCluster};
use crate::folder;
use crate::ledger::Ledger;
use crate::status::{Cell, Status};

/// A restore that repeats an erasure takes half a minute even of a small cluster.
const COMMAND_LIMIT: Duration = Duration::from_secs(150);

/// Runs a `chatctl` command that must exit with this code. Returns its standard output and standard error.
pub async fn expect_exit(mut command: Command, code: i32) -> anyhow::Result<String> {
    let output = timeout(COMMAND_LIMIT, command.output()).await.with_context(|| format!("{command:?} timed out"))?;
    let Output { status, stdout, stderr } = output?;
    let printed = String::from_utf8([stdout, stderr].concat())?;
    ensure!(status.code() == Some(code), "{command:?} ended with {status} instead of {code}: {printed}");
    Ok(printed)
}

impl LocalCluster {
    /// Runs a command, given as words, that must succeed.
    pub async fn run(&self, words: &str) -> anyhow::Result<String> {
        expect_exit(self.command(&words.split(' ').collect::<Vec<_>>()), 0).await
    }

    /// Runs a command that must be refused or fail.
    pub async fn refusal(&self, words: &str) -> anyhow::Result<String> {
        expect_exit(self.command(&words.split(' ').collect::<Vec<_>>()), 1).await
    }

    /// Waits until the backup is healthy and contains all of the ledger's messages.
    pub async fn wait_stored(&mut self, ledger: &Ledger) -> anyhow::Result<Status> {
        let has_all = |cell: &Cell| cell.stored_until() >= Some(ledger.newest_in(|key| cell.owns(key)));
        let is_stored = |status: &Status| status.is_true("BackedUp") && status.cells.iter().all(has_all);
        self.wait_for("everything is backed up", HEAL_LIMIT, |status| is_stored(status).then(|| status.clone())).await
    }

    /// Waits until every cell's pieces have this code, such as `6+3`.
    pub async fn wait_code(&mut self, code: &str) -> anyhow::Result<Status> {
        let has_code = |cell: &Cell| cell.backup.as_ref().is_some_and(|backup| backup.code.as_deref() == Some(code));
        let is_coded = |status: &Status| status.is_true("BackedUp") && status.cells.iter().all(has_code);
        self.wait_for(&format!("the code is {code}"), HEAL_LIMIT, |status| is_coded(status).then(|| status.clone()))
            .await
    }

    /// Removes the folders of a cell's replicas, and leaves their processes alone.
    pub fn remove_cell(&self, cell: &str) -> anyhow::Result<()> {
        // A running replica may add a file while its folder is being emptied.
        let bin = tempfile::tempdir_in(self.data())?;
        for replica in self.replicas_of(cell) {
            std::fs::rename(self.folder_of(&replica), bin.path().join(replica))?;
        }
        Ok(bin.close()?)
    }

    /// Copies the folders of a cell's replicas, while the cluster is down.
    pub fn save_cell(&self, cell: &str, copies: &Path) -> anyhow::Result<()> {
        self.replicas_of(cell).try_for_each(|replica| folder::copy(&self.folder_of(&replica), &copies.join(&replica)))
    }

    /// Replaces the folders of a cell's replicas by their copies, while the cluster is down.
    pub fn roll_back_cell(&self, cell: &str, copies: &Path) -> anyhow::Result<()> {
        self.remove_cell(cell)?;
        self.replicas_of(cell).try_for_each(|replica| folder::copy(&copies.join(&replica), &self.folder_of(&replica)))
    }

    /// Waits until a condition has this reason.
    pub async fn wait_reason(&mut self, reason: &str) -> anyhow::Result<()> {
        self.wait_for(&format!("it reports {reason}"), HEAL_LIMIT, |status| status.has_reason(reason).then_some(()))
            .await
    }

    fn replicas_of(&self, cell: &str) -> impl Iterator<Item = String> {
        (0..self.options.replicas).map(move |ordinal| format!("{cell}-{ordinal}"))
    }
}
