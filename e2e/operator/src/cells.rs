//! Fake cells that execute admin calls and record invariant violations.

mod restore;

use std::collections::{BTreeMap, BTreeSet};

use cell_admin::{Bootstrap, MoveRange, Refusal, SetVoters};
use cell_types::restore::{CellRestore, Load, StoreUse};
use cell_types::{
    CellIdentity, CellName, ClusterId, Durability, Epoch, Era, KeyRange, Level, Lifecycle, MoveStatus, NodeId,
    OperatorTerm, ReplicaCount, ReplicaName, ReplicaStatus, Role, Space, UserId, VolumeId,
};
use operator_admin_bridge::Call;
use serde_json::{Value, json};

use crate::api::{Api, text};
use crate::controllers;
use restore::started_as;

/// The image whose replicas support only the first feature level. All other images support the newest one.
pub const PREVIOUS_IMAGE: &str = "previous";

/// The cells of one `ChatCluster`.
#[derive(Debug, Clone)]
pub struct Cells {
    cluster: ClusterId,
    /// The cells that have ever received a call.
    pub cells: BTreeMap<CellName, Cell>,
    /// The invariant violations so far.
    pub violations: Vec<String>,
    /// The PVC UIDs of the volumes that were lost through no fault of the operator.
    pub destroyed: BTreeSet<String>,
    /// The volume usage that every replica reports.
    pub space: Option<Space>,
    /// The message rate of the whole cluster, spread evenly over the keys. None: cells report no load.
    pub messages_per_s: Option<u64>,
    /// Running replicas that their leader has not reached.
    pub unreached: BTreeSet<ReplicaName>,
    /// Running replicas that do not answer the operator.
    pub silent: BTreeSet<ReplicaName>,
    /// Whether the kubelets have yet to probe any pod successfully.
    pub probes_lag: bool,
    /// Replicas that lack most of the log, and do not know it.
    pub behind: BTreeSet<ReplicaName>,
    /// The ranges of each cell in the store of `spec.restore`.
    pub other_store: BTreeMap<CellName, BTreeMap<KeyRange, Epoch>>,
    /// The settings in that store, as JSON.
    pub other_settings: Option<String>,
    /// What the store of `spec.backup` held before this cluster.
    pub store_use: StoreUse,
    /// Users whose erasure the stores have a note of.
    pub noted_erasures: Vec<UserId>,
    /// Users whom the operator has erased.
    pub erased: Vec<UserId>,
    term: u64,
}

/// One cell with all its replicas.
#[derive(Debug, Clone, Default)]
pub struct Cell {
    /// The volumes of the initial members that have received the bootstrap call.
    called: BTreeSet<String>,
    /// The PVC UID of each voter's volume. The map is empty before bootstrap.
    voters: BTreeMap<ReplicaName, String>,
    wanted: u32,
    leader: Option<ReplicaName>,
    /// The ranges that it owns.
    pub ranges: BTreeMap<KeyRange, Epoch>,
    /// Moves that it reports as in progress, and that their targets do not know yet. Requested moves complete at once.
    pub moves: Vec<MoveStatus>,
    /// Whether it is decommissioned.
    pub is_decommissioned: bool,
    /// Its feature level.
    pub level: Level,
    /// The eras in which it was restored, oldest first.
    pub eras: Vec<Era>,
    restore: Option<CellRestore>,
    /// What each replica has loaded, with the UID of its PVC.
    loads: BTreeMap<ReplicaName, (String, Load)>,
}

/// Derives a volume ID from a UID such as `uid-12`.
fn volume_id(uid: &str) -> VolumeId {
    VolumeId::new(uid.trim_start_matches("uid-").parse().expect("the API server numbers its objects"))
}

/// The pod of a replica.
fn pod<'a>(api: &'a Api, cluster: &ClusterId, replica: &ReplicaName) -> Option<&'a Value> {
    api.get("pods", &format!("{cluster}-{replica}"))
}

/// The UID of a replica's PVC.
fn claim<'a>(api: &'a Api, cluster: &ClusterId, replica: &ReplicaName) -> Option<&'a str> {
    api.get("persistentvolumeclaims", &format!("data-{cluster}-{replica}")).map(|claim| text(&claim["metadata"]["uid"]))
}

/// The UID of a replica's PVC, if the replica is running.
fn volume(api: &Api, cluster: &ClusterId, replica: &ReplicaName) -> Option<String> {
    let runs = pod(api, cluster, replica).is_some_and(|pod| !pod["status"]["podIP"].is_null());
    claim(api, cluster, replica).filter(|_| runs).map(str::to_owned)
}

/// The feature level that a replica's image supports. None if it has no pod.
fn level_supported(api: &Api, cluster: &ClusterId, replica: &ReplicaName) -> Option<Level> {
    let image = text(&pod(api, cluster, replica)?["spec"]["containers"][0]["image"]);
    Some(if image == PREVIOUS_IMAGE { Level::OLDEST } else { Level::NEWEST })
}

impl Cell {
    /// The shares of its ranges in the cluster's message rate.
    fn range_loads(&self, messages_per_s: u64) -> Vec<cell_types::RangeLoad> {
        let load = |(range, epoch): (&KeyRange, &Epoch)| cell_types::RangeLoad {
            range: *range,
            epoch: *epoch,
            millimessages_per_s: (1e3 * messages_per_s as f64 * range.len() as f64 / KeyRange::ALL.len() as f64) as u64,
            peak_millimessages_per_s: 0,
            bytes: 0,
            sessions: 0,
            middle: None,
        };
        self.ranges.iter().map(load).collect()
    }

    /// Adds or removes one voter. Only replicas that are listed in the leader's pod spec can join.
    fn change_voters(&mut self, api: &Api, cluster: &ClusterId, name: &CellName) {
        let Some(leader) = &self.leader else { return };
        if self.voters.len() > self.wanted as usize {
            let last = self.voters.keys().rfind(|replica| *replica != leader).cloned();
            last.map(|last| self.voters.remove(&last));
            return;
        }
        let leader_spec = pod(api, cluster, leader).map(|pod| pod["spec"].to_string()).unwrap_or_default();
        let joins = |replica: &ReplicaName| {
            !self.voters.contains_key(replica)
                && started_as(api, cluster, replica) == self.incarnation()
                && leader_spec.contains(&format!("{cluster}-{replica}."))
        };
        let mut slots = (0..self.wanted).map(|ordinal| ReplicaName::in_cell(name, ordinal)).filter(joins);
        let joined = slots.find_map(|replica| Some((replica.clone(), volume(api, cluster, &replica)?)));
        self.voters.extend(joined);
    }
}

impl Default for Cells {
    fn default() -> Self {
        Self::of("demo".parse().expect("this is a name"))
    }
}

impl Cells {
    /// Creates a cluster that is not bootstrapped yet.
    pub fn of(cluster: ClusterId) -> Self {
        Self {
            cluster,
            cells: BTreeMap::new(),
            violations: Vec::new(),
            destroyed: BTreeSet::new(),
            space: None,
            messages_per_s: None,
            unreached: BTreeSet::new(),
            silent: BTreeSet::new(),
            probes_lag: false,
            behind: BTreeSet::new(),
            other_store: BTreeMap::new(),
            other_settings: None,
            store_use: StoreUse::Vacant,
            noted_erasures: Vec::new(),
            erased: Vec::new(),
            term: 0,
        }
    }

    /// Advances time: voters rejoin, leaders are elected, and violations are recorded.
    pub fn tick(&mut self, api: &Api) {
        let cluster = &self.cluster;
        for (name, cell) in &mut self.cells {
            cell.begin_era(api, cluster);
            let lost = cell.voters.iter().find(|(replica, uid)| claim(api, cluster, replica) != Some(uid));
            if let Some((lost, uid)) =
                lost.map(|(lost, uid)| (lost.clone(), uid.clone())).filter(|_| !cell.is_decommissioned)
            {
                if !self.destroyed.contains(&uid) {
                    cell.voters.remove(&lost);
                    self.violations.push(format!("the volume of {lost} was deleted, and {name} needs it"));
                } else if let Some(empty) = volume(api, cluster, &lost).filter(|_| cell.leader.is_some()) {
                    // A cell admits the replacement volume by itself.
                    cell.voters.insert(lost, empty);
                }
            }
            let pod = |replica: &ReplicaName| pod(api, cluster, replica);
            let is_terminating = |replica: &&ReplicaName| {
                pod(replica).is_some_and(|pod| !pod["metadata"]["deletionTimestamp"].is_null())
            };
            let is_away = |replica: &&ReplicaName| {
                !is_terminating(replica) && pod(replica).is_none_or(|pod| pod["status"]["podIP"].is_null())
            };
            let (terminating, away) =
                (cell.voters.keys().filter(is_terminating).count(), cell.voters.keys().filter(is_away).count());
            let is_lost =
                cell.voters.values().filter(|uid| self.destroyed.contains(*uid)).count() * 2 > cell.voters.len();
            if terminating > 0 && (terminating + away) * 2 > cell.voters.len() && !cell.is_decommissioned && !is_lost {
                self.violations
                    .push(format!("{name} lost its majority: {terminating} end, and {away} are not back yet"));
            }
            let is_too_old =
                |replica: &&ReplicaName| level_supported(api, cluster, replica).is_some_and(|level| level < cell.level);
            if let Some(old) = cell.voters.keys().find(is_too_old) {
                self.violations
                    .push(format!("{name} is at level {}, which the image of {old} does not support", cell.level));
            }
            cell.change_voters(api, cluster, name);
            let runs = |replica: &ReplicaName, uid: &String| volume(api, cluster, replica).as_ref() == Some(uid);
            let running: Vec<&ReplicaName> =
                cell.voters.iter().filter(|(at, uid)| runs(at, uid)).map(|(at, _)| at).collect();
            let has_quorum = 2 * running.len() > cell.voters.len();
            let stays = cell.leader.as_ref().is_some_and(|leader| running.contains(&leader));
            if !has_quorum || !stays {
                cell.leader = running.first().filter(|_| has_quorum).map(|first| (*first).clone());
            }
        }
        self.check_owners();
    }

    /// Simulates the readiness probes. A replica is ready when it serves.
    pub fn answer_probes(&self, api: &mut Api) {
        for name in controllers::names(api, "pods", |pod| !pod["status"]["podIP"].is_null()) {
            let replica = name.strip_prefix(&format!("{}-", self.cluster)).and_then(|replica| replica.parse().ok());
            let serves = replica.and_then(|replica| self.status(api, &replica)).is_some_and(|status| status.serving);
            let ready =
                json!([{ "type": "Ready", "status": if serves && !self.probes_lag { "True" } else { "False" } }]);
            if api.get("pods", &name).is_some_and(|pod| pod["status"]["conditions"] != ready) {
                api.change("pods", &name, |pod| pod["status"]["conditions"] = ready);
            }
        }
    }

    fn check_owners(&mut self) {
        let mut all: Vec<(KeyRange, &CellName)> =
            self.cells.iter().flat_map(|(name, cell)| cell.ranges.keys().map(move |range| (*range, name))).collect();
        all.sort();
        let twice = all.windows(2).find(|pair| pair[0].0.overlaps(pair[1].0));
        if let Some([(range, one), (_, other)]) = twice {
            self.violations.push(format!("{one} and {other} both own {range}"));
        }
    }

    /// Returns `None` while no cell owns that key.
    pub fn owner_of_the_first_key(&self) -> Option<&CellName> {
        let owns = |cell: &Cell| cell.ranges.keys().any(|range| range.start().get() == 0);
        self.cells.iter().find(|(_, cell)| owns(cell)).map(|(name, _)| name)
    }

    /// The number of cells that are bootstrapped and not decommissioned.
    pub fn active(&self) -> usize {
        self.cells.values().filter(|cell| !cell.is_decommissioned && !cell.voters.is_empty()).count()
    }

    /// A replica's status, or `None` if it is not running.
    pub fn status(&self, api: &Api, replica: &ReplicaName) -> Option<ReplicaStatus> {
        if replica.is_gateway() {
            return self.gateway_status(api, replica);
        }
        let uid = volume(api, &self.cluster, replica)?;
        let (name, nothing) = (replica.cell()?, Cell::default());
        let cell = self.cells.get(&name).unwrap_or(&nothing);
        let is_voter = cell.voters.get(replica) == Some(&uid);
        let leads = is_voter && cell.leader.as_ref() == Some(replica);
        let lifecycle = match (is_voter, cell.called.contains(&uid)) {
            (true, _) => Lifecycle::Running,
            (false, true) => Lifecycle::Bootstrapping,
            (false, false) => Lifecycle::Empty,
        };
        let ranges = cell.ranges.iter().map(|(range, epoch)| (*range, *epoch));
        let incarnation = started_as(api, &self.cluster, replica);
        let index = if self.behind.contains(replica) { 1 } else { 10_000 };
        Some(ReplicaStatus {
            identity: CellIdentity { cluster: self.cluster.clone(), cell: name, incarnation },
            replica: replica.clone(),
            volume: volume_id(&uid),
            node: is_voter.then(|| NodeId::new(1)),
            lifecycle,
            role: if leads { Role::Leader } else { Role::Follower },
            leader: cell.leader.clone(),
            raft_term: 1,
            level: if is_voter { cell.level } else { Level::default() },
            level_supported: level_supported(api, &self.cluster, replica)?,
            ranges: if is_voter { ranges.collect() } else { Vec::new() },
            loads: self.messages_per_s.filter(|_| leads).map(|rate| cell.range_loads(rate)).unwrap_or_default(),
            moves: cell.moves.clone(),
            arrived: Vec::new(),
            cutover_timeouts: Vec::new(),
            superseding_claims: Vec::new(),
            measuring: false,
            incoming: Vec::new(),
            decommissioned: is_voter && cell.is_decommissioned,
            voters: cell.voters.keys().cloned().collect(),
            desired_voters: ReplicaCount::try_from(cell.wanted).ok().filter(|_| is_voter),
            log_index: index,
            committed_index: index,
            applied_index: index,
            durable_index: index,
            space: self.space,
            serving: is_voter && cell.leader.is_some() && !cell.awaits_enter(),
            lacks_token_keys: false,
            damaged: false,
            catching_up: self.unreached.contains(replica),
            messages: Vec::new(),
            connections: 0,
            durability: Durability {
                store_use: (lifecycle == Lifecycle::Empty).then(|| self.store_use.clone()),
                ..cell.durability(api, &self.cluster, replica, &uid)
            },
            capacity: cell_types::CapacityReport::default(),
            process: 1,
            operator_term: OperatorTerm::new(self.term),
            keys: None,
        })
    }

    /// A gateway serves while a replica does. The fields that the operator does not read are that replica's.
    fn gateway_status(&self, api: &Api, gateway: &ReplicaName) -> Option<ReplicaStatus> {
        let leader = self.cells.values().find_map(|cell| cell.leader.as_ref())?;
        let level_supported = level_supported(api, &self.cluster, gateway)?;
        Some(ReplicaStatus { replica: gateway.clone(), level_supported, ..self.status(api, leader)? })
    }

    /// Executes an admin call on a replica.
    ///
    /// # Errors
    /// If a real replica would refuse the call.
    ///
    /// # Panics
    /// If the replica does not belong to a cell.
    pub fn execute(&mut self, api: &Api, replica: &ReplicaName, term: u64, call: &Call) -> Result<(), Refusal> {
        let status = self.status(api, replica).ok_or_else(|| Refusal::Unavailable("it does not run".into()))?;
        if term < self.term {
            return Err(Refusal::StaleTerm(format!("{term} is older than {}", self.term)));
        }
        self.term = term;
        let name = replica.cell().expect("a replica's name says its cell");
        if let Call::Bootstrap(request) = call {
            return self.bootstrap(&name, replica, request);
        }
        if let Call::Load(era, source) = call {
            return self.load(api, &name, replica, *era, *source);
        }
        if status.role != Role::Leader {
            return Err(Refusal::NotLeader { leader: status.leader });
        }
        let cell = self.cells.get_mut(&name).expect("it has a leader");
        match call {
            Call::TransferLeadership(transfer) => {
                cell.leader = transfer.to.clone().filter(|to| cell.voters.contains_key(to)).or(cell.leader.take())
            }
            Call::Split(key) => {
                let range = *cell
                    .ranges
                    .keys()
                    .find(|range| range.contains(*key))
                    .ok_or_else(|| Refusal::Conflict("not here".into()))?;
                let epoch = cell.ranges.remove(&range).unwrap_or_default();
                let (first, second) = range.split(*key).ok_or_else(|| Refusal::Conflict("it begins there".into()))?;
                cell.ranges.extend([(first, epoch), (second, epoch)]);
            }
            Call::Merge(key) => {
                let second = cell.ranges.keys().find(|range| range.start() == *key).copied();
                let first = cell.ranges.keys().find(|range| range.end() == u128::from(key.get())).copied();
                let (Some(first), Some(second)) = (first, second) else {
                    return Err(Refusal::Conflict("not here".into()));
                };
                let epoch = cell.ranges.remove(&first).max(cell.ranges.remove(&second)).unwrap_or_default();
                cell.ranges.extend(first.join(second).map(|joined| (joined, epoch)));
            }
            Call::MoveRange(MoveRange { range, to }) => {
                let epoch = cell.ranges.remove(range).ok_or_else(|| Refusal::Conflict("not here".into()))?;
                let level = cell.level;
                let target = self.cells.entry(to.clone()).or_default();
                if target.level < level {
                    self.violations.push(format!("{range} moved from level {level} to {to} at level {}", target.level));
                }
                target.ranges.insert(*range, epoch.next());
            }
            Call::SetVoters(SetVoters { voters }) => cell.wanted = voters.get(),
            Call::Activate(level) => {
                if cell.voters.keys().any(|voter| level_supported(api, &self.cluster, voter) < Some(*level)) {
                    return Err(Refusal::Unavailable(format!("a voter does not support level {level}")));
                }
                cell.level = cell.level.max(*level);
            }
            Call::RestoreStep(era, step) => cell.take_step(*era, step)?,
            Call::Decommission if !cell.ranges.is_empty() => return Err(Refusal::Conflict("it owns something".into())),
            Call::Decommission => cell.is_decommissioned = true,
            _ => {}
        }
        Ok(())
    }

    fn bootstrap(&mut self, name: &CellName, replica: &ReplicaName, request: &Bootstrap) -> Result<(), Refusal> {
        let gives_all = !request.ranges.is_empty();
        let others_own = self.cells.iter().any(|(other, cell)| other != name && !cell.ranges.is_empty());
        if gives_all && others_own {
            self.violations.push(format!("{name} is founded with keys that others own"));
        }
        let cell = self.cells.entry(name.clone()).or_default();
        if cell.is_decommissioned {
            self.violations.push(format!("{name} has ended, and its name is used again"));
        }
        if !cell.voters.is_empty() && !cell.called.contains(&uid(request, replica)) {
            self.violations.push(format!("{name} is founded twice"));
        }
        cell.called.insert(uid(request, replica));
        if cell.voters.is_empty()
            && request.initial_members.keys().all(|replica| cell.called.contains(&uid(request, replica)))
        {
            cell.voters =
                request.initial_members.keys().map(|replica| (replica.clone(), uid(request, replica))).collect();
            cell.wanted = request.voters.get();
            cell.level = request.level;
            cell.ranges = request.ranges.iter().copied().collect();
        }
        Ok(())
    }
}

/// The PVC UID of an initial member's volume.
fn uid(request: &Bootstrap, replica: &ReplicaName) -> String {
    let digits = request.initial_members[replica].to_string();
    format!("uid-{}", u128::from_str_radix(&digits, 16).expect("a volume's id is written in hexadecimal digits"))
}
