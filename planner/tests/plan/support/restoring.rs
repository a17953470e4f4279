//! Model cells of one replica that respond to a restore's actions as real ones do, and panic on a step that is out of
//! order.

use std::collections::BTreeMap;

use cell_types::restore::{CellRestore, Load, LoadState, Loaded, RestoreStage, RestoreStep, Revocation};
use cell_types::{
    CellName, Epoch, Era, KeyRange, Lifecycle, MovePhase, ReplicaName, ReplicaStatus, Timestamp, UserId, VolumeId,
};
use planner::restore::{self, Order, Phase, Refusal, Restore, Source};
use planner::{Action, Backup, Desired, Observed, Process, Slot, Verb, plan};

use super::cluster::spec;
use super::example::{self, cell, in_flight, range};

pub(crate) const NOW_S: u64 = 1_800_000_000;

#[derive(Clone)]
pub(crate) struct Restoring {
    pub(crate) desired: Desired,
    pub(crate) observed: Observed,
    /// The result of loading each cell. A cell without an entry loads no data.
    pub(crate) sources: BTreeMap<CellName, LoadState>,
    pub(crate) revoked: Vec<(CellName, Revocation)>,
    pub(crate) erased: Vec<UserId>,
    /// The `since` of the last resync.
    pub(crate) since: Option<Era>,
}

pub(crate) fn from_backup(cells: &[&str]) -> Order {
    Order { cells: cells.iter().map(|name| (cell(name), Source::Backup { at: None })).collect(), ..Order::default() }
}

pub(crate) fn copies(copies: &[(&str, u64)]) -> Loaded {
    let copies = copies.iter().map(|(text, epoch)| (range(text), Epoch::new(*epoch))).collect();
    Loaded { until: Some(Timestamp::from_millis(1_000)), copies, ..Loaded::default() }
}

impl Restoring {
    pub(crate) fn new(cells: &[(&str, &[&str])]) -> Self {
        let mut desired = spec(u32::try_from(cells.len()).unwrap().max(1), 1);
        desired.backup = Some(Backup::new("cells".to_owned()));
        let (state, sources) = (example::observed(cells), BTreeMap::new());
        Self { desired, observed: state, sources, revoked: Vec::new(), erased: Vec::new(), since: None }
    }

    pub(crate) fn status(&mut self, name: &str) -> &mut ReplicaStatus {
        example::status(&mut self.observed, name)
    }

    /// Replaces the cell's volume by an empty one.
    pub(crate) fn lose(&mut self, name: &str, backup: Loaded) {
        let volume = VolumeId::new(self.status(name).volume.get() + 1);
        *self.status(name) = ReplicaStatus { volume, ..super::status(0, Lifecycle::Empty) };
        self.sources.insert(cell(name), LoadState::Loaded(backup));
    }

    pub(crate) fn sends(&mut self, name: &str, text: &str, to: &str, phase: MovePhase) {
        self.status(name).moves.push(in_flight(text, to, phase, 0));
    }

    pub(crate) fn order(&mut self, order: &Order) -> Result<(), Refusal> {
        restore::begin(&self.observed, order, NOW_S).map(|record| self.observed.restore = Some(record))
    }

    pub(crate) fn record(&self) -> &Restore {
        self.observed.restore.as_ref().unwrap()
    }

    pub(crate) fn plan(&self) -> Vec<Action> {
        plan(&self.desired, &self.observed)
    }

    /// Performs one action of the plan, as if the executor crashed after it.
    pub(crate) fn step(&mut self) -> Verb {
        let mut verbs = self.plan().into_iter().map(|action| action.verb);
        let verb = verbs.rfind(|verb| !matches!(verb, Verb::Wait { .. } | Verb::Blocked { .. }));
        let verb = verb.unwrap_or_else(|| panic!("the restore is stuck: {:#?}", self.plan()));
        self.perform(&verb);
        verb
    }

    /// Returns the actions that it took.
    pub(crate) fn run_until(&mut self, phase: Phase) -> Vec<Verb> {
        let mut verbs = Vec::new();
        while self.record().phase != phase {
            assert!(verbs.len() < 200 && self.record().is_open(), "{phase} is not reached: {verbs:#?}");
            verbs.push(self.step());
        }
        verbs
    }

    /// Each cell's ranges as `CELL RANGE`, followed by ` new` in the latest era.
    pub(crate) fn owners(&self) -> Vec<String> {
        let owned = self.observed.cells.iter().flat_map(|(name, state)| {
            state.leader().into_iter().flat_map(move |(_, status)| status.ranges.iter().map(move |owned| (name, owned)))
        });
        let mark = |epoch| if Era::of_epoch(epoch) == self.record().era { " new" } else { "" };
        owned.map(|(name, (range, epoch))| format!("{name} {range}{}", mark(*epoch))).collect()
    }

    pub(crate) fn perform(&mut self, verb: &Verb) {
        match verb {
            Verb::RecordRestore(record) => self.store(record),
            Verb::RestoreStep { cell, era, step, .. } => self.commit(cell, *era, step),
            Verb::Load { replica, era, .. } => {
                let name = replica.cell().unwrap();
                let state = self.sources.get(&name).cloned().unwrap_or(LoadState::Loaded(Loaded::default()));
                self.status(name.as_str()).durability.load = Some(Load { era: *era, state });
            }
            Verb::RestartReplica { replica, .. } => self.restart(replica),
            Verb::RepeatErasure { era, user, .. } => {
                self.erased.push(user.clone());
                self.observed.restore.as_mut().unwrap().note_erased(*era, user);
            }
            Verb::AbortMove { cell, range, .. } => {
                self.status(cell.as_str()).moves.retain(|outgoing| outgoing.range != *range)
            }
            Verb::Activate { cell, level, .. } => self.status(cell.as_str()).level = *level,
            Verb::ConfirmBootstrap { cell } => self.observed.cells.get_mut(cell).unwrap().bootstrap_confirmed = true,
            Verb::StartReplica { replica } => {
                let status = Some(super::status(0, Lifecycle::Empty));
                let slot = Slot { volume_exists: true, process: Process::Running, status, ..Slot::default() };
                self.observed.cells.entry(replica.cell().unwrap()).or_default().slots.insert(replica.clone(), slot);
            }
            verb => panic!("a restore must not {verb}"),
        }
    }

    fn store(&mut self, record: &Restore) {
        self.observed.restore = Some(serde_json::from_str(&serde_json::to_string(record).unwrap()).unwrap());
        for (name, recovery) in &record.recoveries {
            let state = self.observed.cells.get_mut(name).unwrap();
            if state.recovery.replace(recovery.clone()).as_ref() != Some(recovery) {
                state.slots.values_mut().for_each(|slot| slot.of_earlier_incarnation = true);
            }
        }
    }

    fn restart(&mut self, replica: &ReplicaName) {
        let state = self.observed.cells.get_mut(&replica.cell().unwrap()).unwrap();
        let recovery = state.recovery.clone().expect("a healthy cell is never restarted");
        let slot = state.slots.get_mut(replica).unwrap();
        if !std::mem::take(&mut slot.of_earlier_incarnation) || slot.status.as_ref().unwrap().volume != recovery.from {
            return;
        }
        let mut status = ReplicaStatus { volume: recovery.from, serving: false, ..example::leader(replica, &[]) };
        status.ranges = recovery.claims.iter().map(|claim| (claim.range, claim.epoch)).collect();
        let (era, stage) = (Era::of_incarnation(recovery.incarnation), RestoreStage::Fenced);
        status.durability.restore = Some(CellRestore { era, cells: [].into(), stage, copies: Vec::new() });
        slot.status = Some(status);
    }

    fn commit(&mut self, name: &CellName, era: Era, step: &RestoreStep) {
        let status = example::status(&mut self.observed, name.as_str());
        let stage = status.durability.restore.as_ref().filter(|of| of.era == era).map(|of| of.stage);
        let (from, to) = match step {
            RestoreStep::Fence { cells } if stage <= Some(RestoreStage::Fenced) => {
                status.moves.retain(|of| !cells.contains(&of.to) || of.phase != MovePhase::Copying);
                let whole = status.moves.iter().filter(|of| of.phase != MovePhase::Copying && of.permille == 0);
                let copies = whole.map(|of| (of.range, Epoch::new(1))).collect();
                let (cells, stage) = (cells.clone(), RestoreStage::Fenced);
                status.durability.restore = Some(CellRestore { era, cells, stage, copies });
                return;
            }
            RestoreStep::Fence { .. } => return,
            RestoreStep::Enter { .. } => (RestoreStage::Fenced, RestoreStage::Entered),
            RestoreStep::Resync { .. } => (RestoreStage::Entered, RestoreStage::Resynced),
            RestoreStep::Sweep => (RestoreStage::Resynced, RestoreStage::Swept),
            RestoreStep::Finish => (RestoreStage::Swept, RestoreStage::Done),
        };
        if stage >= Some(to) {
            return;
        }
        assert_eq!(stage, Some(from), "{step:?} is out of turn in {name}");
        status.durability.restore.as_mut().unwrap().stage = to;
        match step {
            RestoreStep::Enter { ranges, revocations } => {
                enter(status, era, ranges);
                self.revoked.extend(revocations.iter().map(|revocation| (name.clone(), revocation.clone())));
            }
            RestoreStep::Resync { since, .. } => self.since = Some(*since),
            _ => {}
        }
    }
}

fn enter(status: &mut ReplicaStatus, era: Era, ranges: &[KeyRange]) {
    let moves = std::mem::take(&mut status.moves);
    status
        .ranges
        .retain(|(range, _)| !ranges.contains(range) && !moves.iter().any(|outgoing| outgoing.range == *range));
    status.ranges.extend(ranges.iter().map(|range| (*range, era.epoch())));
    status.ranges.sort();
    status.serving = true;
}
