//! A model cluster that executes plans: it bootstraps cells, moves ranges (sometimes unsuccessfully) and removes
//! volumes. It panics on any action that a planner must not request.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{
    CellName, Epoch, KeyRange, Level, Lifecycle, MovePhase, MoveStatus, NodeId, PlacementKey, ReplicaName,
    ReplicaStatus, Role, Space, VolumeId,
};
use planner::{
    Action, BootstrapRecord, Desired, Health, Limits, Observed, ObservedCell, Process, Slot, Tokens, Verb, assess, plan,
};

use super::count;
use super::users::{Rng, Users, apply_past_loads};

/// The number of rounds that a move takes.
const MOVE_ROUNDS: u32 = 4;

/// How measurements differ from the real load.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Noise {
    None,
    /// Independent noise for each range and each observation.
    Ranges(f64),
    /// All ranges of a cell vary together, in a wave with a period of its own for each cell.
    Waves(f64),
}

#[derive(Default)]
pub(crate) struct ModelCell {
    bootstrap: Option<BootstrapRecord>,
    confirmed: bool,
    decommission_confirmed: bool,
    /// Each replica's volume, and whether it has received the bootstrap request.
    volumes: BTreeMap<ReplicaName, (VolumeId, bool)>,
    pub(crate) decommissioned: bool,
    pub(crate) level: Level,
    /// The highest level that the program of its replicas supports.
    pub(crate) level_supported: Level,
    pub(crate) ranges: BTreeMap<KeyRange, Epoch>,
    pub(crate) moves: Vec<Moving>,
    /// The size of its volumes, and the bytes on them beside its ranges. None: it reports no space.
    pub(crate) disk: Option<Space>,
}

pub(crate) struct Moving {
    pub(crate) range: KeyRange,
    pub(crate) to: CellName,
    pub(crate) rounds: u32,
    pub(crate) phase: MovePhase,
}

pub(crate) struct Cluster {
    pub(crate) desired: Desired,
    pub(crate) cells: BTreeMap<CellName, ModelCell>,
    pub(crate) users: Users,
    /// Earlier loads that the cells remember as peaks. The first one determines the stored bytes.
    pub(crate) past_loads: Vec<Users>,
    pub(crate) noise: Noise,
    /// A cell that does not respond.
    pub(crate) unresponsive: Option<CellName>,
    /// One in this many moves fails. With 0, none does.
    pub(crate) fail_one_in: usize,
    pub(crate) moves_begun: usize,
    pub(crate) round: u32,
    /// The highest level that the program of new cells supports.
    pub(crate) level_supported: Level,
    was_owned: bool,
    next_cell: u32,
    volumes_made: u128,
    rng: Rng,
}

pub(crate) fn name(number: u32) -> CellName {
    format!("c{number}").parse().unwrap()
}

pub(crate) fn spec(cells: u32, replicas: u32) -> Desired {
    Desired::new("local".parse().unwrap(), cells, count(replicas), Tokens::default(), Limits::default()).unwrap()
}

impl Cluster {
    /// A cluster in which nothing has been started yet.
    pub(crate) fn new(cells: u32, replicas: u32, users: Users) -> Self {
        Self {
            desired: spec(cells, replicas),
            cells: BTreeMap::new(),
            users,
            past_loads: Vec::new(),
            noise: Noise::None,
            unresponsive: None,
            fail_one_in: 0,
            moves_begun: 0,
            round: 0,
            level_supported: Level::NEWEST,
            was_owned: false,
            next_cell: 0,
            volumes_made: 0,
            rng: Rng::new(7),
        }
    }

    /// A converged cluster with one replica in each cell.
    pub(crate) fn settled(cells: u32, users: Users) -> Self {
        let mut cluster = Self::new(cells, 1, users);
        cluster.settle();
        cluster
    }

    pub(crate) fn scale(&mut self, cells: u32) -> &mut Self {
        let scaled = spec(cells, self.desired.replicas.get());
        let before = std::mem::replace(&mut self.desired, scaled);
        (self.desired.offline, self.desired.balance) = (before.offline, before.balance);
        self.desired.finalize = before.finalize;
        self
    }

    /// Steps until the plan is empty.
    pub(crate) fn settle(&mut self) -> &mut Self {
        for _ in 0..20_000 {
            if self.step().is_empty() {
                return self;
            }
        }
        panic!("does not settle: {:#?}", self.planned());
    }

    pub(crate) fn steps(&mut self, rounds: usize) -> &mut Self {
        for _ in 0..rounds {
            self.step();
        }
        self
    }

    /// Observes, plans and performs the whole plan, then advances time.
    pub(crate) fn step(&mut self) -> Vec<Action> {
        let actions = self.plan();
        self.check(&actions);
        for action in &actions {
            assert!(action.why.len() > 10, "{action:?}");
            self.perform(&action.verb);
        }
        if actions.iter().any(|action| matches!(action.verb, Verb::Move { .. })) {
            // The moves of an unresponsive cell are unknown to the planner.
            let responsive = self.cells.iter().filter(|(name, _)| self.unresponsive.as_ref() != Some(*name));
            let in_flight: usize = responsive.map(|(_, cell)| cell.moves.len()).sum();
            assert!(in_flight <= self.cells.len().div_ceil(4), "{in_flight} moves among {} cells", self.cells.len());
        }
        self.pass_time();
        self.check_ownership();
        actions
    }

    pub(crate) fn plan(&mut self) -> Vec<Action> {
        let observed = self.observed();
        plan(&self.desired, &observed)
    }

    pub(crate) fn planned(&mut self) -> Vec<String> {
        self.plan().iter().map(ToString::to_string).collect()
    }

    pub(crate) fn health(&mut self) -> Health {
        let observed = self.observed();
        assess(&self.desired, &observed)
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.cells.keys().map(ToString::to_string).collect()
    }

    pub(crate) fn owned(&self, cell: u32) -> Vec<KeyRange> {
        self.cells[&name(cell)].ranges.keys().copied().collect()
    }

    /// The part of the key space that each cell owns.
    pub(crate) fn key_parts(&self) -> Vec<f64> {
        let part = |cell: &ModelCell| cell.ranges.keys().map(|range| range.len() as f64).sum::<f64>();
        self.cells.values().map(|cell| part(cell) / KeyRange::ALL.len() as f64).collect()
    }

    /// The real message rate of the heaviest cell, as a multiple of the mean.
    pub(crate) fn heaviest_by_mean(&self) -> f64 {
        let cells: Vec<f64> = self.cells.values().map(|cell| self.messages_per_s(cell)).collect();
        cells.iter().copied().fold(0.0, f64::max) / (cells.iter().sum::<f64>() / cells.len() as f64)
    }

    pub(crate) fn messages_per_s(&self, cell: &ModelCell) -> f64 {
        cell.ranges.keys().map(|range| self.users.messages_per_s(*range)).sum()
    }

    pub(crate) fn observed(&mut self) -> Observed {
        let noise: BTreeMap<CellName, f64> = self.cells.keys().map(|name| (name.clone(), self.wave(name))).collect();
        let Self { cells, users, past_loads, rng, noise: kind, .. } = self;
        let mut factor = |cell: &CellName, rng: &mut Rng| match kind {
            Noise::Ranges(swing) => 1.0 + *swing * (2.0 * rng.fraction() - 1.0),
            Noise::None | Noise::Waves(_) => noise[cell],
        };
        let mut observed = Observed { cells: BTreeMap::new(), next_cell: self.next_cell, ..Observed::default() };
        for (name, cell) in cells.iter() {
            let owned: Vec<KeyRange> = cell.ranges.keys().copied().collect();
            let loads = cell.ranges.iter().map(|(range, epoch)| users.load(*range, *epoch, &owned, factor(name, rng)));
            let mut status = cell.status();
            status.loads = loads.collect();
            apply_past_loads(&mut status.loads, past_loads, &owned);
            let bytes: u64 = status.loads.iter().map(|load| load.bytes).sum();
            status.space = cell.disk.map(|disk| Space { used_bytes: disk.used_bytes + bytes, ..disk });
            let incoming = cells.values().flat_map(|from| &from.moves).filter(|moving| moving.is_received_by(name));
            status.incoming = incoming.map(|moving| moving.range).collect();
            observed.cells.insert(name.clone(), cell.observed(&status));
        }
        if let Some(unresponsive) =
            self.unresponsive.as_ref().and_then(|unresponsive| observed.cells.get_mut(unresponsive))
        {
            unresponsive.slots.values_mut().for_each(|slot| slot.status = None);
        }
        observed
    }

    fn wave(&self, cell: &CellName) -> f64 {
        let Noise::Waves(swing) = self.noise else { return 1.0 };
        let number: f64 = cell.as_str()[1..].parse().unwrap();
        let period = 40.0 + 17.0 * (number % 11.0);
        1.0 + swing * (f64::from(self.round) * std::f64::consts::TAU / period + number * 2.4).sin()
    }

    /// Asserts that no two actions touch the same range.
    fn check(&self, actions: &[Action]) {
        let mut touched: Vec<(CellName, KeyRange)> = Vec::new();
        let idle_range = |cell: &CellName, key: PlacementKey| {
            let owner = &self.cells[cell];
            let range = *owner.ranges.keys().find(|range| range.contains(key)).expect("somebody else's range");
            assert!(owner.moves.iter().all(|moving| !moving.range.overlaps(range)), "{range} is on its way");
            (cell.clone(), range)
        };
        for action in actions {
            match &action.verb {
                Verb::Move { cell, range, .. } => touched.push(idle_range(cell, range.start())),
                Verb::Split { cell, at, .. } => touched.push(idle_range(cell, *at)),
                Verb::Merge { cell, at, .. } => {
                    touched.push(idle_range(cell, *at));
                    touched.push(idle_range(cell, PlacementKey::new(at.get() - 1)));
                }
                _ => {}
            }
        }
        let distinct: BTreeSet<_> = touched.iter().collect();
        assert_eq!(distinct.len(), touched.len(), "touched twice: {touched:?}");
    }

    fn perform(&mut self, verb: &Verb) {
        match verb {
            Verb::StartReplica { replica } => {
                let cell: CellName = replica.as_str().rsplit_once('-').unwrap().0.parse().unwrap();
                let number: u32 = cell.as_str()[1..].parse().unwrap();
                assert!(self.cells.contains_key(&cell) || number >= self.next_cell, "{cell} was used before");
                self.next_cell = self.next_cell.max(number + 1);
                self.volumes_made += 1;
                let volume = VolumeId::new(self.volumes_made);
                let new = ModelCell { level_supported: self.level_supported, ..ModelCell::default() };
                self.cells.entry(cell).or_insert(new).volumes.entry(replica.clone()).or_insert((volume, false));
            }
            Verb::RecordInitialMembers(record) => {
                let owners = self.cells.values().filter_map(|cell| cell.bootstrap.as_ref());
                assert!(record.ranges.is_empty() || owners.count() == 0, "the key space is given away twice");
                self.cells.get_mut(&record.cell).unwrap().bootstrap = Some(record.clone());
            }
            Verb::Bootstrap { replica, record, level } => {
                let cell = self.cells.get_mut(&record.cell).unwrap();
                cell.volumes.get_mut(replica).unwrap().1 = true;
                cell.set_level(*level);
            }
            Verb::Activate { cell, level, .. } => self.cells.get_mut(cell).unwrap().set_level(*level),
            Verb::ConfirmBootstrap { cell } => self.cells.get_mut(cell).unwrap().confirmed = true,
            Verb::ConfirmDecommission { cell } => {
                let cell = self.cells.get_mut(cell).unwrap();
                assert!(cell.decommissioned, "an end that never came is remembered");
                cell.decommission_confirmed = true;
            }
            Verb::ReleaseVolume { replica } => {
                let cell: CellName = replica.as_str().rsplit_once('-').unwrap().0.parse().unwrap();
                let cell = self.cells.get_mut(&cell).unwrap();
                assert!(cell.decommissioned || cell.bootstrap.is_none(), "{replica} goes and its cell has not ended");
                cell.volumes.remove(replica).unwrap();
            }
            Verb::ForgetCell { cell } => {
                assert!(self.cells.remove(cell).unwrap().volumes.is_empty(), "{cell} has volumes");
            }
            Verb::Decommission { cell, .. } => {
                assert!(!self.is_involved(cell), "{cell} is not done");
                self.cells.get_mut(cell).unwrap().decommissioned = true;
            }
            Verb::Move { cell, range, to, .. } => self.begin_move(cell, *range, to),
            Verb::AbortMove { cell, range, .. } => {
                let cell = self.cells.get_mut(cell).unwrap();
                cell.moves.retain(|moving| moving.range != *range);
                *cell.ranges.get_mut(range).unwrap() = cell.ranges[range].next();
            }
            Verb::Split { cell, at, .. } => {
                let ranges = &mut self.cells.get_mut(cell).unwrap().ranges;
                let range = *ranges.keys().find(|range| range.contains(*at)).unwrap();
                let (first, second) = range.split(*at).expect("a cut leaves two ranges");
                let epoch = ranges.remove(&range).unwrap();
                ranges.extend([(first, epoch), (second, epoch)]);
            }
            Verb::Merge { cell, at, .. } => {
                let ranges = &mut self.cells.get_mut(cell).unwrap().ranges;
                let second = *ranges.keys().find(|range| range.start() == *at).unwrap();
                let first = *ranges.keys().find(|range| range.end() == u128::from(at.get())).unwrap();
                let epoch = ranges.remove(&first).max(ranges.remove(&second)).unwrap();
                ranges.insert(first.join(second).unwrap(), epoch);
            }
            Verb::Wait { .. } => {}
            verb => panic!("nothing here asks for: {verb}"),
        }
    }

    fn is_involved(&self, name: &CellName) -> bool {
        let cell = &self.cells[name];
        let is_target = self.cells.values().flat_map(|from| &from.moves).any(|moving| moving.is_received_by(name));
        !cell.ranges.is_empty() || !cell.moves.is_empty() || is_target
    }

    fn begin_move(&mut self, from: &CellName, range: KeyRange, to: &CellName) {
        let copies = |moving: &&Moving| moving.phase == MovePhase::Copying;
        assert_eq!(self.cells[from].moves.iter().filter(copies).count(), 0, "{from} sends two ranges at one time");
        let to_there =
            self.cells.values().flat_map(|cell| &cell.moves).filter(copies).filter(|moving| moving.to == *to);
        assert_eq!(to_there.count(), 0, "{to} receives two ranges at one time");
        assert!(!self.cells[to].decommissioned && self.cells[to].is_bootstrapped(), "{to} takes nothing");
        assert!(self.cells[to].level >= self.cells[from].level, "{to} is at a lower level than {from}");
        let source = self.cells.get_mut(from).unwrap();
        assert!(source.ranges.contains_key(&range), "{from} has no range {range}");
        source.moves.push(Moving { range, to: to.clone(), rounds: MOVE_ROUNDS, phase: MovePhase::Copying });
        self.moves_begun += 1;
    }

    fn pass_time(&mut self) {
        self.round += 1;
        let mut arrived = Vec::new();
        for cell in self.cells.values_mut() {
            cell.moves.retain(|moving| moving.phase != MovePhase::CleaningUp);
            for moving in &mut cell.moves {
                moving.rounds -= 1;
            }
            let fails = self.fail_one_in > 0 && self.rng.below(self.fail_one_in) == 0;
            for moving in cell.moves.iter_mut().filter(|moving| moving.rounds == 0) {
                let epoch = cell.ranges.remove(&moving.range).unwrap().next();
                moving.phase = MovePhase::CleaningUp;
                if fails {
                    cell.ranges.insert(moving.range, epoch);
                } else {
                    arrived.push((moving.to.clone(), moving.range, epoch));
                }
            }
            if fails {
                cell.moves.retain(|moving| moving.phase != MovePhase::CleaningUp);
            }
        }
        for (to, range, epoch) in arrived {
            self.cells.get_mut(&to).unwrap().ranges.insert(range, epoch);
        }
        for cell in self.cells.values_mut().filter(|cell| !cell.confirmed && cell.is_bootstrapped()) {
            let initial_ranges = cell.bootstrap.iter().flat_map(|record| record.ranges.clone());
            if cell.ranges.is_empty() {
                cell.ranges = initial_ranges.collect();
            }
        }
    }

    /// Asserts that every key has exactly one owner, from the bootstrap on.
    fn check_ownership(&mut self) {
        let mut owned: Vec<KeyRange> = self.cells.values().flat_map(|cell| cell.ranges.keys().copied()).collect();
        owned.sort();
        let joined = owned.iter().copied().reduce(|all, next| all.join(next).expect("a gap, or two owners"));
        assert!(joined.is_none_or(|all| all == KeyRange::ALL), "{owned:?}");
        assert!(joined.is_some() || !self.was_owned, "everything is lost");
        self.was_owned = joined.is_some();
    }
}

impl Moving {
    fn is_received_by(&self, cell: &CellName) -> bool {
        self.to == *cell && self.phase == MovePhase::Copying
    }
}

impl ModelCell {
    fn is_bootstrapped(&self) -> bool {
        self.bootstrap.is_some() && self.volumes.values().all(|(_, is_initialized)| *is_initialized)
    }

    fn set_level(&mut self, level: Level) {
        assert!(self.level <= level && level <= self.level_supported, "level {level} is lower, or not supported");
        self.level = level;
    }

    fn status(&self) -> ReplicaStatus {
        let permille = |moving: &Moving| 1_000 - moving.rounds * 1_000 / MOVE_ROUNDS;
        let moves = self.moves.iter().map(|moving| MoveStatus {
            range: moving.range,
            to: moving.to.clone(),
            phase: moving.phase,
            permille: permille(moving),
        });
        let mut status = super::status(0, Lifecycle::Empty);
        if self.is_bootstrapped() {
            status.lifecycle = Lifecycle::Running;
            status.voters = self.volumes.keys().cloned().collect();
            status.desired_voters = self.bootstrap.as_ref().map(|record| record.voters);
        }
        status.ranges = self.ranges.iter().map(|(range, epoch)| (*range, *epoch)).collect();
        status.moves = moves.collect();
        status.decommissioned = self.decommissioned;
        (status.level, status.level_supported) = (self.level, self.level_supported);
        status
    }

    /// The first replica leads.
    fn observed(&self, leads: &ReplicaStatus) -> ObservedCell {
        let slot = |(index, (replica, (volume, is_initialized))): (usize, (&ReplicaName, &(VolumeId, bool)))| {
            let mut status = ReplicaStatus { volume: *volume, ..leads.clone() };
            if self.is_bootstrapped() {
                status.node = Some(NodeId::new(index as u64 + 1));
                status.role = if index == 0 { Role::Leader } else { Role::Follower };
                status.serving = true;
            } else if *is_initialized {
                status.lifecycle = Lifecycle::Bootstrapping;
            }
            (
                replica.clone(),
                Slot { volume_exists: true, process: Process::Running, status: Some(status), ..Slot::default() },
            )
        };
        ObservedCell {
            bootstrap: self.bootstrap.clone(),
            bootstrap_confirmed: self.confirmed,
            decommission_confirmed: self.decommission_confirmed,
            forgotten: false,
            recovery: None,
            slots: self.volumes.iter().enumerate().map(slot).collect(),
        }
    }
}
