//! Injects faults into a cluster's processes and its replicas' folders.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use rustix::process::Signal;
use tokio::time::Instant;

use super::{DOWN_LIMIT, HEAL_LIMIT, LocalCluster};
use crate::folder;

/// An up-to-date replica wins about every second election.
const ELECTIONS_MAX: u32 = 12;

/// The kernel kills the replicas when their `up` process dies.
const ORPHANS_LIMIT: Duration = Duration::from_secs(2);

impl LocalCluster {
    /// Changes a replica's folder while no process uses it. Sends SIGSTOP, applies `change`, and sends SIGKILL, so that
    /// `up` restarts the replica on the changed folder. Returns after the restart.
    pub async fn crash_with(
        &mut self,
        replica: &str,
        change: impl FnOnce(&Path) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let pid = self.pid(replica).await?;
        pid.stop().await?;
        let changed = change(&self.folder_of(replica));
        pid.kill().await?;
        changed?;
        self.wait_restarted(replica, pid).await?;
        Ok(())
    }

    /// Deletes a replica's volume.
    pub async fn wipe(&mut self, replica: &str) -> anyhow::Result<()> {
        self.crash_with(replica, |folder| std::fs::remove_dir_all(folder).context("failed to remove the folder")).await
    }

    /// Deletes several volumes at the same moment, so that none of them can be rebuilt from another.
    pub async fn wipe_together(&mut self, replicas: &[&str]) -> anyhow::Result<()> {
        let mut pids = Vec::new();
        for replica in replicas {
            pids.push(self.pid(replica).await?);
        }
        let up = self.up.as_ref().context("the cluster is not up")?.pid();
        up.stop().await?;
        let wipe = async {
            for (replica, pid) in replicas.iter().zip(&pids) {
                pid.kill().await?;
                std::fs::remove_dir_all(self.folder_of(replica)).context("failed to remove the folder")?;
            }
            anyhow::Ok(())
        };
        let wiped = wipe.await;
        up.resume()?;
        wiped?;
        for (replica, pid) in replicas.iter().zip(pids) {
            self.wait_restarted(replica, pid).await?;
        }
        Ok(())
    }

    /// Copies a replica's folder at a single point in time, as a crash would leave it.
    pub async fn save(&mut self, replica: &str, copy: &Path) -> anyhow::Result<()> {
        let pid = self.pid(replica).await?;
        pid.stop().await?;
        let copied = folder::copy(&self.folder_of(replica), copy);
        pid.resume()?;
        copied
    }

    /// See [`folder::roll_back`].
    pub async fn roll_back(&mut self, replica: &str, copy: &Path) -> anyhow::Result<()> {
        self.crash_with(replica, |folder| folder::roll_back(folder, copy)).await
    }

    /// Replaces a replica's folder with a copy.
    pub async fn restore(&mut self, replica: &str, copy: &Path) -> anyhow::Result<()> {
        self.crash_with(replica, |folder| {
            folder::empty(folder)?;
            folder::copy(copy, folder)
        })
        .await
    }

    /// Sends SIGTERM, and returns the time until the replica exited and its wait status. The `up` process is paused
    /// meanwhile.
    pub async fn terminate(&mut self, replica: &str) -> anyhow::Result<(Duration, i32)> {
        let pid = self.pid(replica).await?;
        let up = self.up.as_ref().context("the cluster is not up")?.pid();
        up.stop().await?;
        let exit = async {
            let begin = Instant::now();
            pid.signal(Signal::TERM)?;
            pid.wait_exited(DOWN_LIMIT).await?;
            Ok((begin.elapsed(), pid.wait_status()?))
        };
        let exit = exit.await;
        up.resume()?;
        exit
    }

    /// Sends SIGKILL to the `up` process, and waits for the replicas, which must exit with it.
    pub async fn kill_up(&mut self) -> anyhow::Result<()> {
        let pids = self.pids().await?;
        let mut up = self.up.take().context("the cluster is not up")?;
        up.kill()?;
        for pid in pids {
            pid.wait_exited(ORPHANS_LIMIT).await.context("a replica outlived its `up`")?;
        }
        Ok(())
    }

    /// Waits for a move that is copying, and kills the leaders of its source and target.
    pub async fn kill_both_ends(&mut self) -> anyhow::Result<()> {
        let range_move = self.wait_copying().await?;
        for cell in [range_move.from, range_move.to] {
            let leader = self.leader_of(&cell).await?.name;
            self.pid(&leader).await?.kill().await?;
            println!("{leader} was killed");
        }
        Ok(())
    }

    /// Kills leaders until this replica is elected. All reads then come from it.
    pub async fn make_leader(&mut self, replica: &str) -> anyhow::Result<()> {
        for _ in 0..ELECTIONS_MAX {
            let leader = self.leader().await?;
            if leader.name == replica {
                return Ok(());
            }
            let pid = self.pid(&leader.name).await?;
            pid.kill().await?;
            self.wait_restarted(&leader.name, pid).await?;
            self.wait_healthy(HEAL_LIMIT).await?;
        }
        anyhow::bail!("{replica} won none of {ELECTIONS_MAX} elections")
    }
}
