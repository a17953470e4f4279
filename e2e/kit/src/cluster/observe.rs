//! Reads a cluster's status, and waits for it to change.

use std::time::Duration;

use anyhow::Context;
use cell_client::{Client, Update, Updates};
use cell_types::{Level, UserId};
use e2e_load::net::{Target, Url};

use super::{HEAL_LIMIT, LocalCluster};
use crate::logs;
use crate::pid::Pid;
use crate::status::{Move, Replica, Status};
use crate::wait::await_condition;

/// An election takes a second. `status` takes longer if it queries a stopped process.
const ELECTION_LIMIT: Duration = Duration::from_secs(20);

/// The timeout from a spec change to the first move, which includes bootstrapping new cells.
const MOVE_LIMIT: Duration = Duration::from_secs(60);

impl LocalCluster {
    /// The current output of `status`.
    pub async fn status(&mut self) -> anyhow::Result<Status> {
        let status = self.chatctl.status(&self.data).await?.context("nothing runs here")?;
        self.known_pids.extend(status.replicas().filter_map(|replica| replica.pid));
        self.known_pids.extend(status.gateways.iter().filter_map(|gateway| gateway.pid));
        self.last_status = Some(status.clone());
        Ok(status)
    }

    /// The size of the first range in `status`, in megabytes. `None` if it is below 1 MB or no leader reports it.
    pub async fn megabytes(&self) -> anyhow::Result<Option<f64>> {
        let table = self.chatctl.status_text(&self.data, &[]).await?.context("nothing runs here")?;
        let range = table.lines().skip_while(|line| !line.starts_with("RANGE")).nth(1);
        let size_in = |(unit, megabytes)| Some((range?.split_once(unit)?.0.rsplit(' ').next()?, megabytes));
        let Some((size, unit)) = [(" MB", 1.0), (" GB", 1_000.0)].into_iter().find_map(size_in) else {
            return Ok(None);
        };
        Ok(Some(size.parse::<f64>().with_context(|| format!("a size that is no number: {table}"))? * unit))
    }

    /// Waits for a status for which `accept` returns a value.
    pub async fn wait_for<T>(
        &mut self,
        what: &str,
        limit: Duration,
        mut accept: impl FnMut(&Status) -> Option<T>,
    ) -> anyhow::Result<T> {
        await_condition(what, limit, async || {
            if let Some(up) = &mut self.up {
                up.check().map_err(|error| format!("{error:#}"))?;
            }
            let status = self.status().await.map_err(|error| format!("{error:#}"))?;
            accept(&status).ok_or_else(|| status.to_string())
        })
        .await
    }

    /// Waits until the cluster is ready and every replica is a voter.
    pub async fn wait_healthy(&mut self, limit: Duration) -> anyhow::Result<Status> {
        self.wait_for("all replicas are voters", limit, |status| status.is_healthy().then(|| status.clone())).await
    }

    /// Waits until the cluster is ready. Some replicas may be down.
    pub async fn wait_ready(&mut self) -> anyhow::Result<Status> {
        self.wait_for("a leader serves", ELECTION_LIMIT, |status| status.ready.then(|| status.clone())).await
    }

    /// Waits until `status` and every replica report at least this feature level. No cell may have been recovered.
    pub async fn wait_level(&mut self, level: Level) -> anyhow::Result<()> {
        let what = format!("the feature level is {level}");
        let reached = |status: &Status| (status.level >= Some(level)).then(|| status.clone());
        let status = self.wait_for(&what, HEAL_LIMIT, reached).await?;
        // `status` shows the highest level of any cell, and the others follow a moment later.
        for cell in &status.cells {
            let restore = status.restore.as_ref().filter(|restore| restore.cells.contains(&cell.name));
            let incarnation = cell_types::Incarnation::new(restore.map_or(1, |restore| restore.era));
            for replica in &cell.replicas {
                let address = replica.admin.to_string();
                let admin = crate::admin::client_in(incarnation, &self.data, (&status.cluster, &cell.name), &address)?;
                await_condition(&what, HEAL_LIMIT, async || match admin.status().await {
                    Ok(status) if status.level >= level => Ok(()),
                    other => Err(format!("{other:?}")),
                })
                .await?;
            }
        }
        Ok(())
    }

    /// Waits for a move whose range is being copied.
    pub async fn wait_copying(&mut self) -> anyhow::Result<Move> {
        let copying = |status: &Status| status.moves.iter().find(|range_move| range_move.phase == "Copying").cloned();
        self.wait_for("a range is on its way", MOVE_LIMIT, copying).await
    }

    pub async fn leader(&mut self) -> anyhow::Result<Replica> {
        self.wait_for("a leader", ELECTION_LIMIT, |status| status.leader().cloned()).await
    }

    pub async fn leader_of(&mut self, cell: &str) -> anyhow::Result<Replica> {
        let what = format!("{cell} has a leader");
        self.wait_for(&what, ELECTION_LIMIT, |status| status.leader_of(cell).cloned()).await
    }

    /// Waits for any follower.
    pub async fn follower(&mut self) -> anyhow::Result<Replica> {
        self.wait_for("a follower", ELECTION_LIMIT, |status| status.leader().and(status.followers().next()).cloned())
            .await
    }

    /// Waits until a replica has a process, and returns its ID.
    pub async fn pid(&mut self, replica: &str) -> anyhow::Result<Pid> {
        let what = format!("{replica} has a process");
        self.wait_for(&what, ELECTION_LIMIT, |status| status.replica(replica).and_then(|replica| replica.pid)).await
    }

    /// Waits for a leader whose process differs from that of `old`. It may be the same replica after a restart.
    pub async fn wait_new_leader(&mut self, old: &Replica) -> anyhow::Result<Replica> {
        let another = |status: &Status| status.leader().filter(|leader| leader.pid != old.pid).cloned();
        self.wait_for("a new leader", ELECTION_LIMIT, another).await
    }

    /// Waits until a replica has a process other than `old`.
    pub async fn wait_restarted(&mut self, replica: &str, old: Pid) -> anyhow::Result<Pid> {
        let another = |status: &Status| status.replica(replica)?.pid.filter(|pid| *pid != old);
        self.wait_for(&format!("{replica} was started again"), HEAL_LIMIT, another).await
    }

    /// The processes of all running replicas.
    pub async fn pids(&mut self) -> anyhow::Result<Vec<Pid>> {
        Ok(self.status().await?.replicas().filter_map(|replica| replica.pid).collect())
    }

    /// Where clients connect, and the key of their tokens.
    pub async fn target(&mut self) -> anyhow::Result<Target> {
        let status = self.status().await?;
        let urls = status.replicas().map(url).collect::<anyhow::Result<_>>()?;
        let key = std::fs::read_to_string(self.data.join("token.key")).context("failed to read the tokens' key")?;
        Ok(Target::new(urls, &key)?)
    }

    /// Connects the Rust client as a device of this user to this replica. The session is live on return, so every later
    /// message arrives as an event.
    pub async fn connect(&mut self, user: &UserId, at: &Replica) -> anyhow::Result<(Client, Updates)> {
        let token = self.target().await?.token(user.as_str());
        let (client, mut events) =
            Client::builder("server".parse()?).url(url(at)?.to_string()).token(token).start().await?;
        let live = async {
            while !matches!(events.next().await.context("the client has stopped")?, Update::Live) {}
            anyhow::Ok(())
        };
        tokio::time::timeout(HEAL_LIMIT, live).await.with_context(|| format!("{user} gets no session"))??;
        Ok((client, events))
    }

    /// Waits until some process logged this.
    pub async fn wait_logged(&self, text: &str) -> anyhow::Result<()> {
        await_condition(&format!("somebody says {text:?}"), HEAL_LIMIT, async || {
            let logged = logs::read_all(&[self.folder.path(), &self.data]).map_err(|error| format!("{error:#}"))?;
            if logged.contains(text) { Ok(()) } else { Err("nobody does".to_owned()) }
        })
        .await
    }
}

fn url(replica: &Replica) -> anyhow::Result<Url> {
    Ok(replica.client.to_string().parse()?)
}
