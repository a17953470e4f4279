//! A replica's admin API, which the planner calls.

use std::collections::BTreeSet;
use std::sync::Arc;

use cell_admin::files::{CheckedFiles, Orphans};
use cell_admin::users::StepCall;
use cell_admin::{Admin, Bootstrap, MoveRange, Refusal, SetVoters, StoredCluster, TransferLeadership};
use cell_core::cell::Setting;
use cell_core::{Command, Rejection, Reply};
use cell_gateway::token::JwtKeys;
use cell_protocol::ErrorCode;
use cell_raft::{BootstrapRecord, Provenance, RaiseLevelError, Replica, Unavailable};
use cell_types::cold::ColdTask;
use cell_types::compaction::Compaction;
use cell_types::custody::Promotion;
use cell_types::restore::{CopiedVolume, LoadSource, Loaded, RestoreStep};
use cell_types::{
    CellIdentity, Claim, Durability, Era, KeyRange, Level, Lifecycle, OperatorTerm, PlacementKey, RangeLoad,
    ReplicaCount, ReplicaName, ReplicaStatus, Role, VolumeId,
};

use crate::chat::accounts::data::UserData;
use crate::chat::home::Home;
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::FencingState;
use crate::cluster::ranges::{self, Ranges};
use crate::common::health::ReplicaHealth;
use crate::durability::backup::{Backups, Refused};
use crate::durability::custody::Custody;
use crate::durability::restore::{self, Restorer};
use crate::process::assembly::Assembly;
use crate::process::capacity_monitor::CapacityMonitor;
use crate::process::os::key_files::KeyFiles;
use crate::process::os::process;
use crate::routing::mover::Progress;

const NO_TOKEN_KEYS: &str = "clients cannot sign in: no identity provider keys are loaded; see the replica's log";

const CONTESTED: &str =
    "another cell owns some of this cell's ranges at a later epoch, as after a volume restore; see the replica's log";

/// Serves the planner's requests.
pub struct ReplicaAdmin {
    identity: CellIdentity,
    replica_name: ReplicaName,
    replica: Replica,
    health: Arc<ReplicaHealth>,
    home: Arc<Home>,
    users: UserData,
    descriptors: Arc<DescriptorSet>,
    ranges: Ranges,
    moves: Arc<Progress>,
    token_keys: JwtKeys,
    backups: Arc<Backups>,
    custody: Arc<Custody>,
    restorer: Arc<Restorer>,
    fencing: Arc<FencingState>,
    key_files: Option<KeyFiles>,
    capacity: Option<Arc<CapacityMonitor>>,
}

impl ReplicaAdmin {
    /// Creates the admin API of the named replica, which `assembly` runs.
    pub fn new(identity: CellIdentity, replica_name: ReplicaName, assembly: &Assembly) -> Self {
        let Assembly {
            replica,
            health,
            home,
            descriptors,
            ranges,
            moves,
            token_keys,
            backups,
            custody,
            restorer,
            fencing,
            ..
        } = assembly.clone();
        Self {
            users: UserData::new(home.clone(), backups.clone()),
            identity,
            replica_name,
            replica,
            health,
            home,
            descriptors,
            ranges,
            moves,
            token_keys,
            backups,
            custody,
            restorer,
            fencing,
            key_files: None,
            capacity: None,
        }
    }

    /// Adds the keys loaded from these files to the status. A simulated replica has no key files.
    #[must_use]
    pub fn with_key_files(self, key_files: KeyFiles) -> Self {
        Self { key_files: Some(key_files), ..self }
    }

    /// Adds capacity measurements to the status. A simulated replica has none.
    pub(crate) fn with_capacity(self, monitor: Arc<CapacityMonitor>) -> Self {
        Self { capacity: Some(monitor), ..self }
    }

    fn loads(&self, ranges: &[cell_types::OwnedRange]) -> Vec<RangeLoad> {
        let mut loads = self.home.loads(ranges);
        self.replica.read(|state| loads.iter_mut().for_each(|load| load.bytes = state.stored_bytes_of(load.range)));
        loads
    }

    fn superseding_claims(&self, ranges: &[cell_types::OwnedRange]) -> Vec<Claim> {
        let own = ranges.iter().map(|&(range, epoch)| Claim { range, cell: self.identity.cell.clone(), epoch });
        own.flat_map(|own| self.descriptors.superseding_claims(&own)).collect()
    }

    fn durability(&self, status: &cell_raft::Status) -> Durability {
        let is_foreign = status.provenance == Provenance::Foreign;
        let copied = || CopiedVolume { is_foreign, now: self.replica.time(), backup_end: self.backups.stored_end() };
        Durability {
            log_term: status.last_log_term,
            copied: (is_foreign || status.provenance == Provenance::Copy).then(copied),
            store_use: self.backups.store_use(),
            cold: self.home.leader.cold.status(),
            foreign_files: self.home.attachments.why_files_are_foreign(),
            restore: self.restorer.restore_status(),
            load: self.restorer.load_status(),
            backup: self.backups.status(),
            rolled_back: self.fencing.rolled_back(),
            standing: self.custody.standing(),
            successor: self.custody.successor(),
            wipe_overdue: self.replica.compaction().and_then(|compaction| compaction.overdue()),
        }
    }
}

impl Admin for ReplicaAdmin {
    fn identity(&self) -> CellIdentity {
        self.identity.clone()
    }

    async fn status(&self) -> ReplicaStatus {
        let status = self.replica.status().borrow().clone();
        // Reads ranges and transfers together. Between two reads, a range that is being installed could be missing from
        // both.
        let holdings = self.replica.holdings();
        let voters_wanted = holdings.as_ref().and_then(|holdings| ReplicaCount::try_from(holdings.voters).ok());
        let (ranges, transfers) = holdings.map(|holdings| (holdings.ranges, holdings.transfers)).unwrap_or_default();
        let is_leader = status.role == cell_raft::Role::Leader;
        let lacks_token_keys = self.token_keys.is_empty();
        let keyless = lacks_token_keys.then(|| NO_TOKEN_KEYS.to_owned());
        let contested = self.home.leader.meters.has_contested_ranges().then(|| CONTESTED.to_owned());
        let halted = self.fencing.why_halted();
        let keys = self.key_files.as_ref().map(KeyFiles::loaded);
        let durability = self.durability(&status);
        ReplicaStatus {
            identity: self.identity.clone(),
            replica: self.replica_name.clone(),
            volume: status.volume.unwrap_or(VolumeId::new(0)),
            node: status.node,
            lifecycle: lifecycle(&status),
            role: role(status.role),
            leader: status.leader,
            raft_term: status.term,
            loads: if is_leader { self.loads(&ranges) } else { Vec::new() },
            measuring: is_leader && self.home.is_measuring(),
            moves: self.moves.of(&transfers),
            arrived: if is_leader { self.moves.arrived() } else { Vec::new() },
            cutover_timeouts: if is_leader { self.moves.took_too_long() } else { Vec::new() },
            superseding_claims: if contested.is_some() { self.superseding_claims(&ranges) } else { Vec::new() },
            incoming: transfers.incoming.iter().map(|incoming| incoming.range).collect(),
            decommissioned: transfers.is_decommissioned,
            ranges,
            voters: status.voters.into_iter().collect::<BTreeSet<_>>(),
            desired_voters: voters_wanted,
            log_index: status.last_log,
            committed_index: status.committed,
            applied_index: status.applied,
            durable_index: status.durable,
            space: self.replica.space(),
            serving: self.health.why_not_ready().is_none(),
            lacks_token_keys,
            damaged: status.is_damaged,
            level: self.replica.level(),
            level_supported: self.replica.level_supported(),
            catching_up: !status.has_caught_up || (status.is_cut_off && !is_leader),
            messages: status
                .messages
                .into_iter()
                .chain(status.fatal)
                .chain(keyless)
                .chain(contested)
                .chain(halted)
                .chain(keys.iter().flat_map(|keys| keys.errors.clone()))
                .collect(),
            connections: self.health.connections(),
            capacity: self.capacity.as_ref().map(|monitor| monitor.report()).unwrap_or_default(),
            process: process::id(),
            operator_term: OperatorTerm::default(),
            durability,
            keys,
        }
    }

    fn report_pvc(&self, uid: String) {
        self.replica.report_pvc(uid);
    }

    async fn bootstrap(&self, request: Bootstrap) -> Result<(), Refusal> {
        let record = BootstrapRecord {
            cluster: self.identity.cluster.clone(),
            cell: self.identity.cell.clone(),
            incarnation: self.identity.incarnation,
            initial_members: request.initial_members.into_iter().collect(),
            voters: request.voters.get(),
            ranges: request.ranges,
        };
        self.replica.bootstrap(record, request.level).await.map_err(|error| Refusal::Conflict(error.to_string()))
    }

    async fn transfer_leadership(&self, request: TransferLeadership) -> Result<(), Refusal> {
        self.replica.transfer_leadership(request.to).await.map_err(|error| unavailable(&error))
    }

    async fn set_voters(&self, set: SetVoters) -> Result<(), Refusal> {
        committed(self.replica.propose(Command::ChangeSetting(Setting::Voters(set.voters.get()))).await)
    }

    async fn activate(&self, level: Level) -> Result<(), Refusal> {
        self.replica.activate(level).await.map_err(|error| match error {
            RaiseLevelError::Unavailable(error) => unavailable(&error),
            unsupported @ RaiseLevelError::Unsupported { .. } => Refusal::Unavailable(unsupported.to_string()),
        })
    }

    async fn split(&self, at: PlacementKey) -> Result<(), Refusal> {
        self.ranges.split(at).await.map_err(range_refusal)
    }

    async fn merge(&self, at: PlacementKey) -> Result<(), Refusal> {
        self.ranges.merge(at).await.map_err(range_refusal)
    }

    async fn move_range(&self, move_range: MoveRange) -> Result<(), Refusal> {
        self.ranges.move_range(move_range.range, move_range.to).await.map_err(range_refusal)
    }

    async fn abort_move(&self, range: KeyRange) -> Result<(), Refusal> {
        self.ranges.abort_move(range).await.map_err(range_refusal)
    }

    async fn decommission(&self) -> Result<(), Refusal> {
        self.ranges.decommission().await.map_err(range_refusal)
    }

    async fn restore_step(&self, era: Era, step: RestoreStep) -> Result<(), Refusal> {
        if step == RestoreStep::Finish && self.home.leader.cold.is_recovering() {
            return Err(Refusal::Unavailable("sealed history is still being copied from the backup".to_owned()));
        }
        committed(self.restorer.step(era, step).await)
    }

    async fn inspect(&self, source: LoadSource) -> Result<Loaded, Refusal> {
        self.restorer.inspect(source).await.map_err(not_restorable)
    }

    async fn load(&self, era: Era, source: LoadSource) -> Result<(), Refusal> {
        self.restorer.load(era, source).map_err(not_restorable)
    }

    async fn stored_cluster(&self) -> Result<StoredCluster, Refusal> {
        let contents = self.restorer.check_other_store(None).await.map_err(not_restorable)?;
        let settings = contents
            .settings
            .as_ref()
            .map(|settings| serde_json::to_string(settings).expect("settings are plain data"));
        let (highest_era, names_used) = (contents.highest_era, contents.names_used);
        Ok(StoredCluster { cells: contents.cells.into_keys().collect(), highest_era, names_used, settings })
    }

    async fn backup_now(&self) -> Result<u64, Refusal> {
        self.backups.request_base().map_err(not_started)
    }

    async fn backup_verify(&self) -> Result<u64, Refusal> {
        self.backups.request_verification().map_err(not_started)
    }

    async fn cold(&self, task: ColdTask) -> Result<u64, Refusal> {
        self.home.leader.cold.request(task).map_err(|error| match error {
            crate::durability::cold::Error::Unavailable(error) => unavailable(&error),
            error => Refusal::Conflict(error.to_string()),
        })
    }

    async fn promote(&self, promotion: Promotion) -> Result<(), Refusal> {
        self.custody.promote(promotion).await.map_err(|error| Refusal::Conflict(error.to_string()))
    }

    /// After `Unavailable`, the caller finds the key's current owner, and retries there.
    async fn user_step(&self, call: StepCall) -> Result<Vec<u8>, Refusal> {
        self.users.step(call).await.map(|json| json.0.into()).map_err(|failure| match failure.code {
            ErrorCode::Unavailable | ErrorCode::SlowDown => Refusal::Unavailable(failure.message),
            _ => Refusal::Conflict(failure.message),
        })
    }

    async fn check_file_store(&self, cursor: Option<String>, orphans: Orphans) -> Result<CheckedFiles, Refusal> {
        // The router has already retried for as long as a failover takes.
        let checked = self.home.attachments.check_file_store(cursor.as_deref(), orphans).await;
        checked.map_err(|error| Refusal::Conflict(error.to_string()))
    }

    async fn compact(&self) -> Result<Compaction, Refusal> {
        self.replica.compact().ok_or_else(not_running)
    }

    async fn compaction(&self) -> Result<Compaction, Refusal> {
        self.replica.compaction().ok_or_else(not_running)
    }
}

fn not_running() -> Refusal {
    Refusal::Unavailable("the replica is not running yet".to_owned())
}

fn committed(outcome: Result<Reply, Unavailable>) -> Result<(), Refusal> {
    match outcome {
        Ok(Reply::Rejected(rejection)) => Err(Refusal::Conflict(rejection.to_string())),
        Ok(_) => Ok(()),
        Err(error) => Err(unavailable(&error)),
    }
}

fn not_restorable(error: restore::Error) -> Refusal {
    if error.is_retryable() { Refusal::Unavailable(error.to_string()) } else { Refusal::Conflict(error.to_string()) }
}

fn not_started(range_refusal: Refused) -> Refusal {
    match range_refusal {
        Refused::NotLeader => Refusal::NotLeader { leader: None },
        Refused::Off | Refused::Store(_) => Refusal::Conflict(range_refusal.to_string()),
    }
}

fn range_refusal(error: ranges::Error) -> Refusal {
    match error {
        ranges::Error::Unavailable(error) => unavailable(&error),
        ranges::Error::Rejected(Rejection::RangeBusy) => Refusal::Unavailable(Rejection::RangeBusy.to_string()),
        ranges::Error::Rejected(rejection) => Refusal::Conflict(rejection.to_string()),
    }
}

fn unavailable(error: &Unavailable) -> Refusal {
    match error {
        Unavailable::NotLeader { leader } => Refusal::NotLeader { leader: leader.clone() },
        Unavailable::Overloaded | Unavailable::Unknown => Refusal::Unavailable(error.to_string()),
    }
}

fn role(role: cell_raft::Role) -> Role {
    match role {
        cell_raft::Role::Down => Role::Down,
        cell_raft::Role::Learner => Role::Learner,
        cell_raft::Role::Follower | cell_raft::Role::Candidate => Role::Follower,
        cell_raft::Role::Leader => Role::Leader,
    }
}

fn lifecycle(status: &cell_raft::Status) -> Lifecycle {
    match status.lifecycle {
        cell_raft::Lifecycle::Starting | cell_raft::Lifecycle::Empty => Lifecycle::Empty,
        cell_raft::Lifecycle::Confirming => Lifecycle::Joining,
        cell_raft::Lifecycle::Running if status.voter => Lifecycle::Running,
        cell_raft::Lifecycle::Running => Lifecycle::Joining,
        cell_raft::Lifecycle::Failed | cell_raft::Lifecycle::Stopped => Lifecycle::Failed,
    }
}
