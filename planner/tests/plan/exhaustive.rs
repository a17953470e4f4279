//! Explores every interleaving of steps, crashes, wipes and stale plans in a small bootstrap. It must happen only once,
//! and it must complete.
//!
//! The model executes the planner's actions on slots that behave as replicas do. A plan may be performed late (after
//! the state has changed), in part, or twice. Processes may exit at any time, and volumes may vanish while their
//! process is down.

use std::collections::{BTreeMap, HashSet, VecDeque};

use cell_types::{Lifecycle, ReplicaName, ReplicaStatus, VolumeId};
use planner::{BootstrapRecord, ObservedCell, Process, Slot, Verb};

use crate::support::{CellFixture, count, replica};

/// The cell's size, and the total number of faults to inject.
#[derive(Clone, Copy)]
struct Budget {
    replicas: u32,
    crashes: u8,
    wipes: u8,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Machine {
    running: bool,
    /// The volume's ID and its replica's lifecycle state.
    volume: Option<(VolumeId, Lifecycle)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Model {
    machines: BTreeMap<ReplicaName, Machine>,
    record: Option<BootstrapRecord>,
    confirmed: bool,
    /// An action that was planned earlier and may still be performed.
    pending: Option<PlannedVerb>,
    /// The initial members of the cell, once its bootstrap is committed.
    bootstrapped_by: Option<BTreeMap<ReplicaName, VolumeId>>,
    crashes: u8,
    wipes: u8,
    volumes_made: u8,
}

/// [`Verb`] without the parts that cannot be hashed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum PlannedVerb {
    Start(ReplicaName),
    Record(BootstrapRecord),
    Bootstrap(ReplicaName, BootstrapRecord),
    Confirm,
}

impl Model {
    fn new(budget: Budget) -> Self {
        let machine = Machine { running: false, volume: None };
        Self {
            machines: (0..budget.replicas).map(|ordinal| (replica(ordinal), machine.clone())).collect(),
            record: None,
            confirmed: false,
            pending: None,
            bootstrapped_by: None,
            crashes: 0,
            wipes: 0,
            volumes_made: 0,
        }
    }

    /// The planner's observation, with at most one slot that does not respond in time.
    fn observe(&self, unresponsive: Option<&ReplicaName>) -> CellFixture {
        let mut cell =
            ObservedCell { bootstrap: self.record.clone(), bootstrap_confirmed: self.confirmed, ..Default::default() };
        for (name, machine) in &self.machines {
            let process = if machine.running { Process::Running } else { Process::Absent };
            let mut slot = Slot { volume_exists: machine.volume.is_some(), process, status: None, ..Slot::default() };
            if machine.running && unresponsive != Some(name) {
                slot.status = machine.volume.map(|(volume, lifecycle)| self.status(name, volume, lifecycle));
            }
            cell.slots.insert(name.clone(), slot);
        }
        CellFixture(cell)
    }

    fn status(&self, name: &ReplicaName, volume: VolumeId, lifecycle: Lifecycle) -> ReplicaStatus {
        let mut status = crate::support::status(name.ordinal().unwrap(), lifecycle);
        status.volume = volume;
        if lifecycle == Lifecycle::Bootstrapping && name.ordinal() == Some(1) {
            // A replica may also report that it is running once it was called, although it knows of no committed
            // bootstrap.
            status.lifecycle = Lifecycle::Running;
        }
        if lifecycle == Lifecycle::Running {
            status.voters = self.machines.keys().cloned().collect();
            status.desired_voters = Some(count(u32::try_from(self.machines.len()).unwrap()));
            if self.leader() == Some(name) {
                status.role = cell_types::Role::Leader;
                status.serving = true;
            }
        }
        status
    }

    /// The first live member, if members are a majority.
    fn leader(&self) -> Option<&ReplicaName> {
        let live = |machine: &Machine| machine.running && machine.volume.is_some_and(|(_, l)| l == Lifecycle::Running);
        let members: Vec<_> = self.machines.iter().filter(|(_, machine)| live(machine)).map(|(name, _)| name).collect();
        (members.len() > self.machines.len() / 2).then(|| members[0])
    }

    fn plans(&self, budget: Budget, unresponsive: Option<&ReplicaName>) -> Vec<PlannedVerb> {
        let state = self.observe(unresponsive);
        let actions = state.actions(budget.replicas);
        let verbs: Vec<PlannedVerb> = actions
            .into_iter()
            .filter_map(|action| match action.verb {
                Verb::StartReplica { replica } => Some(PlannedVerb::Start(replica)),
                Verb::RecordInitialMembers(record) => Some(PlannedVerb::Record(record)),
                Verb::Bootstrap { replica, record, .. } => Some(PlannedVerb::Bootstrap(replica, record)),
                Verb::ConfirmBootstrap { .. } => Some(PlannedVerb::Confirm),
                Verb::Wait { .. } | Verb::Blocked { .. } => None,
                verb => panic!("nothing is to be stopped or changed here, but: {verb}"),
            })
            .collect();
        for verb in &verbs {
            if let PlannedVerb::Record(_) = verb {
                assert!(self.record.is_none() && !self.confirmed && unresponsive.is_none(), "recorded twice: {self:?}");
                let empty =
                    |machine: &Machine| machine.volume.is_some_and(|(_, lifecycle)| lifecycle == Lifecycle::Empty);
                assert!(self.machines.values().all(empty), "a volume was not asked: {self:?}");
            }
            if let PlannedVerb::Bootstrap(_, sent) = verb {
                assert_eq!(Some(sent), self.record.as_ref(), "told what is not recorded: {self:?}");
            }
        }
        verbs
    }

    fn perform(&mut self, verb: &PlannedVerb) {
        match verb {
            PlannedVerb::Start(name) => self.start(name),
            PlannedVerb::Record(record) => {
                self.record.get_or_insert_with(|| record.clone());
            }
            PlannedVerb::Bootstrap(name, record) => {
                let machine = self.machines.get_mut(name).unwrap();
                let own = record.initial_members[name];
                if machine.running && machine.volume == Some((own, Lifecycle::Empty)) {
                    machine.volume = Some((own, Lifecycle::Bootstrapping));
                }
            }
            PlannedVerb::Confirm => self.confirmed = true,
        }
        self.settle();
    }

    fn start(&mut self, name: &ReplicaName) {
        let made = self.volumes_made;
        let machine = self.machines.get_mut(name).unwrap();
        machine.running = true;
        if machine.volume.is_none() {
            machine.volume = Some((VolumeId::new(u128::from(made) + 1), Lifecycle::Empty));
            self.volumes_made += 1;
        }
    }

    /// Models what replicas do by themselves: commit a bootstrap that a majority has accepted, and join a live cell.
    fn settle(&mut self) {
        let accepted: BTreeMap<_, _> = self
            .machines
            .iter()
            .filter(|(_, machine)| machine.running)
            .filter_map(|(name, machine)| Some((name.clone(), machine.volume?)))
            .filter(|(_, (_, lifecycle))| matches!(lifecycle, Lifecycle::Bootstrapping | Lifecycle::Running))
            .map(|(name, (volume, _))| (name, volume))
            .collect();
        if accepted.len() <= self.machines.len() / 2 {
            return;
        }
        let recorded = self.record.as_ref().map(|record| record.initial_members.clone());
        if self.bootstrapped_by.is_none() {
            self.bootstrapped_by.clone_from(&recorded);
        }
        assert_eq!(self.bootstrapped_by, recorded, "founded twice");
        for (_, machine) in self.machines.iter_mut().filter(|(_, machine)| machine.running) {
            // Members participate, and an empty volume discovers the cell and joins.
            machine.volume = machine.volume.map(|(volume, _)| (volume, Lifecycle::Running));
        }
    }

    fn next(&self, budget: Budget) -> Vec<Self> {
        let mut next = Vec::new();
        let mut push = |change: &dyn Fn(&mut Self)| {
            let mut model = self.clone();
            change(&mut model);
            next.push(model);
        };
        let candidates = self.machines.keys().map(Some).chain([None]);
        for unresponsive in candidates {
            for verb in self.plans(budget, unresponsive) {
                push(&|model| model.pending = Some(verb.clone()));
            }
        }
        if let Some(verb) = &self.pending {
            // The action stays pending, so it may be performed again later.
            push(&|model| model.perform(verb));
        }
        for (name, machine) in &self.machines {
            if machine.running && self.crashes < budget.crashes {
                push(&|model| {
                    model.crashes += 1;
                    model.machines.get_mut(name).unwrap().running = false;
                });
            }
            if !machine.running && machine.volume.is_some() && self.wipes < budget.wipes {
                push(&|model| {
                    model.wipes += 1;
                    model.machines.get_mut(name).unwrap().volume = None;
                });
            }
        }
        next
    }

    /// Performs whole plans without further faults, until only waits are left.
    fn heal(mut self, budget: Budget) -> Self {
        for _ in 0..12 {
            for verb in self.plans(budget, None) {
                self.perform(&verb);
            }
        }
        self
    }
}

/// Visits every state, and heals each.
fn explore(budget: Budget) -> usize {
    let start = Model::new(budget);
    let (mut visited, mut queue) = (HashSet::from([start.clone()]), VecDeque::from([start]));
    while let Some(model) = queue.pop_front() {
        check_healed(&model, model.clone().heal(budget), budget);
        for next in model.next(budget) {
            if visited.insert(next.clone()) {
                queue.push_back(next);
            }
        }
    }
    visited.len()
}

fn check_healed(from: &Model, healed: Model, budget: Budget) {
    let left = healed.observe(None).actions(budget.replicas);
    let blocked = left.iter().any(|action| matches!(action.verb, Verb::Blocked { .. }));
    if healed.wipes == 0 {
        assert!(left.is_empty(), "does not converge: {from:?}\nleft: {left:?}");
    } else if blocked {
        let lost_its_volume =
            |(name, volume): (&ReplicaName, &VolumeId)| healed.machines[name].volume.map(|(id, _)| id) != Some(*volume);
        let lost = healed
            .record
            .iter()
            .flat_map(|record| &record.initial_members)
            .filter(|member| lost_its_volume(*member))
            .count();
        assert!(lost > 0, "blocked, and nothing is gone: {from:?}\nleft: {left:?}");
        assert!(
            !from.confirmed || lost * 2 >= healed.machines.len(),
            "a confirmed founding that lost a minority heals: {from:?}\nleft: {left:?}"
        );
    } else {
        assert!(left.is_empty(), "neither converges nor says what blocks: {from:?}\nleft: {left:?}");
    }
}

#[test]
fn a_cell_of_one_is_bootstrapped_once_despite_crashes_and_wipes() {
    let states = explore(Budget { replicas: 1, crashes: 3, wipes: 2 });
    assert!(states > 50, "{states}");
}

#[test]
fn a_cell_of_three_is_bootstrapped_once_despite_any_crash() {
    let states = explore(Budget { replicas: 3, crashes: 2, wipes: 0 });
    assert!(states > 500, "{states}");
}

#[test]
fn a_cell_of_three_is_bootstrapped_once_despite_any_wipe() {
    let states = explore(Budget { replicas: 3, crashes: 1, wipes: 1 });
    assert!(states > 500, "{states}");
}
