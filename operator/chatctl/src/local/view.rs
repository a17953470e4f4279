//! The state of a cluster as commands other than `up` observe it, by querying the replicas directly.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{CellName, MoveStatus, ReplicaName, ReplicaStatus, Role};
use planner::manual_moves::{Ownership, RequestedMove, owned_by, unowned};
use planner::{Desired, Health, Observed, Process, assess_every_cell};

use super::admin_clients::AdminClients;
use super::cluster_file::ClusterFile;
use super::data_dir::DataDir;
use super::lock::{Holder, holder_of};
use super::run_file::RunFile;
use super::{keys, observe};

/// Everything that commands show about a cluster.
pub(crate) struct View {
    pub(crate) cluster: ClusterFile,
    pub(crate) desired: Desired,
    pub(crate) health: Health,
    pub(crate) observed: Observed,
    pub(crate) statuses: BTreeMap<ReplicaName, cell_types::ReplicaStatus>,
    /// The statuses of the gateways that responded.
    pub(crate) gateways: BTreeMap<ReplicaName, cell_types::ReplicaStatus>,
    /// The PIDs of the replicas and gateways.
    pub(crate) pids: BTreeMap<ReplicaName, u32>,
    /// The actions that failed in the last reconcile pass of `up`.
    pub(crate) failed: BTreeSet<String>,
}

impl View {
    /// Returns `None` if no cluster is running, or if `up` has only just started and has not created the peer token
    /// yet.
    pub(crate) async fn observe(dir: &DataDir, cluster: ClusterFile) -> anyhow::Result<Option<Self>> {
        match Box::pin(Self::observe_once(dir, cluster)).await? {
            Some(view) if view.is_torn() || view.may_be_late() => Box::pin(Self::observe_once(dir, view.cluster)).await,
            view => Ok(view),
        }
    }

    /// A line for each drained cell, which would otherwise appear to be merely idle.
    pub(crate) fn drained(&self) -> impl Iterator<Item = String> {
        let line =
            |cell| format!("{cell} is offline: it accepts no ranges until you run `chatctl drain {cell} --undo`");
        self.desired.offline.iter().filter(|cell| self.observed.cells.contains_key(*cell)).map(line)
    }

    /// Whether a range seems unowned because a move's target responded before the cutover, and its source after it.
    fn is_torn(&self) -> bool {
        self.health.is_ready() && !unowned(&self.owned()).is_empty()
    }

    /// Whether a timeout may explain why the cluster is not ready. A leader on busy cores can miss one status deadline
    /// while it keeps serving.
    fn may_be_late(&self) -> bool {
        !self.health.is_ready() && self.pids.keys().any(|name| !name.is_gateway() && !self.statuses.contains_key(name))
    }

    async fn observe_once(dir: &DataDir, cluster: ClusterFile) -> anyhow::Result<Option<Self>> {
        if holder_of(dir)? == Holder::Unlocked || !dir.peer_token().exists() {
            return Ok(None);
        }
        let token = keys::peer_token(dir)?;
        let run = RunFile::read(dir).unwrap_or_default();
        let suspended = run
            .is_suspended()
            .then(|| format!("`chatctl up` is suspended; resume it with `fg` or `kill -CONT {}`", run.up));
        let RunFile { replicas: pids, mut failed, failing, .. } = run;
        failed.extend(suspended);
        let (admin_clients, is_running) =
            (AdminClients::new(&cluster, &token)?, |name: &ReplicaName| pids.contains_key(name));
        let (statuses, gateways) =
            tokio::join!(admin_clients.statuses(is_running), admin_clients.gateway_statuses(is_running));
        let state = |replica: &ReplicaName| if pids.contains_key(replica) { Process::Running } else { Process::Absent };
        let processes = cluster.replicas.keys().map(|replica| (replica.clone(), state(replica))).collect();
        let mut observed =
            observe::with_records(observe::collect(dir, cluster.next_cell(), &processes, &statuses)?, &cluster);
        // A crash loop is reported only if the cell has no serving leader, because otherwise nothing has to wait for
        // the replica.
        for observed_cell in
            observed.cells.values_mut().filter(|observed_cell| observed_cell.serving_leader().is_none())
        {
            for (replica, slot) in observed_cell.slots.iter_mut().filter(|(replica, _)| failing.contains(*replica)) {
                slot.failure = Some(format!("it exits on every start; see {}", dir.log(replica).display()));
            }
        }
        let desired = cluster.desired()?;
        let health = assess_every_cell(&desired, &observed);
        Ok(Some(Self { cluster, desired, health, observed, statuses, gateways, pids, failed }))
    }

    /// A replica that does not respond counts as down.
    pub(crate) fn role(&self, replica: &ReplicaName) -> Role {
        self.statuses.get(replica).map_or(Role::Down, |status| status.role)
    }

    /// The unfinished moves, each with its source cell.
    pub(crate) fn moves(&self) -> impl Iterator<Item = (&CellName, &MoveStatus)> {
        self.best_replicas().flat_map(|(cell, (_, status))| status.moves.iter().map(move |active| (cell, active)))
    }

    /// The parts of requested moves that have not started, each with its current owner.
    pub(crate) fn waiting_moves(&self) -> Vec<(&CellName, RequestedMove)> {
        let owned = self.owned();
        let parts =
            self.cluster.moves.wanted().iter().flat_map(|wanted| owned.iter().map(move |owned| (wanted, owned)));
        let waiting = parts.filter_map(|(wanted, owned)| {
            let range = owned.range.intersection(wanted.range).filter(|_| *owned.cell != wanted.to)?;
            let has_started =
                owned.status.moves.iter().any(|active| active.to == wanted.to && active.range == owned.range);
            (!has_started).then(|| (owned.cell, RequestedMove { range, to: wanted.to.clone() }))
        });
        waiting.collect()
    }

    /// The owner of each range, in key order. It is also known during an election.
    pub(crate) fn owned(&self) -> Vec<Ownership<'_>> {
        owned_by(self.best_replicas())
    }

    /// The best-informed replica of each cell: its leader, or else the replica with the highest applied index.
    fn best_replicas(&self) -> impl Iterator<Item = (&CellName, (&ReplicaName, &ReplicaStatus))> {
        let applied = |replica| self.statuses.get(replica).map(|status| status.applied_index);
        self.observed.cells.iter().filter_map(move |(cell, observed_cell)| {
            // A replica that waits for a quorum has applied nothing, like an empty one, but knows which ranges its cell
            // owned.
            let best =
                || observed_cell.statuses().max_by_key(|(replica, status)| (applied(*replica), status.ranges.len()));
            Some((cell, observed_cell.leader().or_else(best)?))
        })
    }
}

#[cfg(test)]
impl View {
    /// A cluster with one cell of one replica, which owns all keys.
    pub(crate) fn example() -> Self {
        use super::cluster_file::Addresses;
        use super::example::observed;

        let mut desired = Desired::default_of("local".parse().unwrap());
        desired.replicas = cell_types::ReplicaCount::One;
        let at = |port| std::net::SocketAddr::from(([127, 0, 0, 1], port));
        let addresses =
            Addresses { client: at(8080), peer: at(41000), admin: at(41001), metrics: at(41002), api: Some(at(41003)) };
        let replica: ReplicaName = "c0-0".parse().unwrap();
        let observed = observed(&[("c0", &["0-10000000000000000"])]);
        Self {
            cluster: ClusterFile::new(&desired, 1, at(8080), BTreeMap::from([(replica.clone(), addresses)])),
            health: assess_every_cell(&desired, &observed),
            desired,
            observed,
            statuses: BTreeMap::new(),
            gateways: BTreeMap::new(),
            pids: BTreeMap::from([(replica, 4242)]),
            failed: BTreeSet::new(),
        }
    }
}
