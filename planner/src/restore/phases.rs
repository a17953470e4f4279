//! The next actions in each phase of a restore.
//!
//! Every cell passes through the same stages, and takes a step only when all cells have reached the stage before it.

use std::collections::BTreeMap;

use cell_types::planted::{Planted, is_planted};
use cell_types::restore::{LoadState, Loaded, RestoreStage, RestoreStep};
use cell_types::{CellName, Era, KeyRange, Level, MovePhase, ReplicaName, ReplicaStatus};

use super::copies::{self, Holdings};
use super::{Phase, Restore, list};
use crate::action::Gate;
use crate::cells::UNOBSERVED;
use crate::custody::Custody;
use crate::{Action, Desired, Object, Observed, ObservedCell, Recovery, Verb, moves, ownership};

/// An erasure mostly waits for the cells, so several run at once.
const ERASURES_AT_ONCE: usize = 32;

/// The actions that must complete before a phase can finish.
type Pending = Vec<Action>;

/// The elected leader of a cell that takes part.
#[derive(Clone, Copy)]
struct Leader<'a> {
    cell: &'a CellName,
    replica: &'a ReplicaName,
    status: &'a ReplicaStatus,
}

struct Run<'a> {
    restore: &'a Restore,
    observed: &'a Observed,
}

pub(super) fn next(restore: &Restore, desired: &Desired, observed: &Observed) -> Vec<Action> {
    let run = Run { restore, observed };
    let outcome = match restore.phase {
        Phase::Fencing => run.fence(),
        Phase::Loading => run.load(Custody::after(restore, desired, observed)),
        Phase::Starting => run.start(),
        Phase::Resyncing => run.resync(),
        Phase::Failed => Err(run.blocked()),
        Phase::Done => Err(Vec::new()),
    };
    outcome.map_or_else(|pending| pending, |record| vec![record])
}

/// A replica's progress in loading the state for this restore.
pub(super) fn load_state<'a>(
    restore: &Restore,
    observed: &'a Observed,
    replica: &ReplicaName,
) -> Option<&'a LoadState> {
    let load = status_of(observed, replica)?.durability.load.as_ref()?;
    (load.era == restore.era).then_some(&load.state)
}

fn status_of<'a>(observed: &'a Observed, replica: &ReplicaName) -> Option<&'a ReplicaStatus> {
    observed.cells.get(&replica.cell()?)?.slots.get(replica)?.status.as_ref()
}

impl<'a> Run<'a> {
    fn fence(&self) -> Result<Action, Pending> {
        self.fenced_others()?;
        require(self.restore.loaders.iter().filter_map(|(cell, loader)| self.fence_serving(cell, loader)).collect())?;
        Ok(record(Restore { phase: Phase::Loading, ..self.restore.clone() }, "the other cells are fenced"))
    }

    /// A cell that is recovered while it serves must stop first, or it would acknowledge writes that the loaded state lacks.
    fn fence_serving(&self, cell: &'a CellName, loader: &ReplicaName) -> Option<Action> {
        let is_fenced = status_of(self.observed, loader).is_some_and(|status| self.stage(status).is_some());
        if is_fenced || !self.restore.order.even_if_serving {
            return None;
        }
        let Some((replica, status)) = self.observed.cells.get(cell)?.elected_leader() else {
            return Some(wait(Object::Cell(cell.clone()), format!("{cell} needs a leader to stop serving")));
        };
        let cells = self.restore.order.cells.keys().cloned().collect();
        Some(self.step(Leader { cell, replica, status }, RestoreStep::Fence { cells }))
    }

    /// The leaders of the healthy cells, once their ranges cannot change any more.
    fn fenced_others(&self) -> Result<Vec<Leader<'a>>, Pending> {
        let leaders = self.fenced(self.restore.order.others(self.observed))?;
        let mut open = Vec::new();
        for Leader { cell, replica, status } in &leaders {
            for outgoing in status.moves.iter().filter(|outgoing| !self.restore.order.cells.contains_key(&outgoing.to))
            {
                match outgoing.phase {
                    MovePhase::Copying => open.push(Action {
                        verb: Verb::AbortMove {
                            cell: (*cell).clone(),
                            leader: (*replica).clone(),
                            range: outgoing.range,
                        },
                        why: "a restore does not wait for a range that is being copied".to_owned(),
                    }),
                    MovePhase::HandingOver | MovePhase::TakingBack => open.push(moves::wait_for(cell, outgoing)),
                    MovePhase::CleaningUp => {}
                }
            }
        }
        require(open).map(|()| leaders)
    }

    /// The leaders of these cells, once each has committed the fence.
    fn fenced(
        &self,
        cells: impl Iterator<Item = (&'a CellName, &'a ObservedCell)>,
    ) -> Result<Vec<Leader<'a>>, Pending> {
        let (mut leaders, mut pending) = (Vec::new(), Vec::new());
        let active = crate::levels(self.observed).active;
        for (cell, state) in cells {
            let Some((replica, status)) = state.elected_leader() else {
                pending.push(wait(Object::Cell(cell.clone()), format!("the restore needs a leader in {cell}")));
                continue;
            };
            let leader = Leader { cell, replica, status };
            let restore = status.durability.restore.as_ref().filter(|progress| progress.era == self.restore.era);
            // A loaded state can be older than the cluster's level, and would refuse what the resync delivers.
            let level =
                active.filter(|_| self.restore.loaders.contains_key(cell)).unwrap_or_default().max(Level::OLDEST);
            if restore.is_some_and(|progress| !progress.cells.is_empty()) {
                leaders.push(leader);
            } else if restore.is_none() && self.restore.loaders.contains_key(cell) {
                pending.push(wait(Object::Cell(cell.clone()), format!("{cell} has not started in the new era yet")));
            } else if status.level < level {
                let verb = Verb::Activate { cell: cell.clone(), leader: replica.clone(), level };
                pending.push(Action { verb, why: "a restore finalizes the upgrade first".to_owned() });
            } else {
                let cells = self.restore.order.cells.keys().cloned().collect();
                pending.push(self.step(leader, RestoreStep::Fence { cells }));
            }
        }
        require(pending).map(|()| leaders)
    }

    /// The leaders of all participating cells, from [`Phase::Starting`] on.
    fn fenced_all(&self) -> Result<Vec<Leader<'a>>, Pending> {
        let named =
            self.restore.loaders.keys().map(|cell| (cell, self.observed.cells.get(cell).unwrap_or(&UNOBSERVED)));
        self.fenced(self.restore.order.others(self.observed).chain(named))
    }

    fn load(&self, custody: Custody) -> Result<Action, Pending> {
        let (mut loaded, mut pending) = (BTreeMap::new(), Vec::new());
        for (cell, source) in &self.restore.order.cells {
            let Some(replica) = self.restore.loaders.get(cell) else { continue };
            let wait = |why| wait(Object::Replica(replica.clone()), why);
            match load_state(self.restore, self.observed, replica) {
                Some(LoadState::Loaded(result)) => drop(loaded.insert(cell.clone(), result.clone())),
                Some(LoadState::Failed(why)) => return Ok(self.fail(format!("failed to load {cell}: {why}"))),
                Some(LoadState::Running { .. }) => pending.push(wait(format!("{replica} is loading {cell}"))),
                None if status_of(self.observed, replica).is_none() => {
                    pending.push(wait(format!("{replica} must respond to load {cell}; a new order chooses again")));
                }
                None => pending.push(Action {
                    verb: Verb::Load { replica: replica.clone(), era: self.restore.era, source: source.into() },
                    why: format!("{cell} is being restored"),
                }),
            }
        }
        require(pending)?;
        // This observation is later than the one that ended the fencing, so each move shows as ended at both of its cells.
        Ok(self.decide(&self.fenced_others()?, &loaded, custody))
    }

    fn decide(&self, others: &[Leader<'_>], loaded: &BTreeMap<CellName, Loaded>, custody: Custody) -> Action {
        if let Some((cell, later)) = loaded.iter().find(|(_, loaded)| loaded.highest_era > self.restore.era) {
            return self
                .fail(format!("the source of {cell} knows the later era {}; check the clock", later.highest_era));
        }
        if let Some(why) = loaded.values().find_map(|loaded| self.restore.order.lacks_notes(loaded)) {
            return self.fail(why);
        }
        let healthy: Vec<_> = others.iter().map(|leader| Holdings::reported(leader.cell, leader.status)).collect();
        let choice = copies::choose(&healthy, loaded);
        let until = loaded.iter().map(|(cell, loaded)| (cell.clone(), loaded.until)).collect();
        let mut next = Restore { until, empty: choice.empty.clone(), ..self.restore.clone() };
        let refused = self.restore.order.not_allowed_empty(&choice.empty, loaded);
        let Some(claims) = copies::claims(self.restore, self.observed, &choice).filter(|_| refused.is_empty()) else {
            let ranges = list(if refused.is_empty() { &choice.empty } else { &refused });
            return failed(
                next,
                format!("no copy is left of {ranges}; with `--empty RANGE` or `--allow-empty` such ranges begin empty"),
            );
        };
        next.claims = claims;
        next.recoveries = loaded.keys().filter_map(|cell| Some((cell.clone(), self.recovery(&next, cell)?))).collect();
        collect_repeats(&mut next, loaded);
        next.warnings.extend(loaded.iter().filter_map(|(cell, it)| Some(format!("{cell}: {}", it.warning.as_ref()?))));
        record(
            Restore { phase: Phase::Starting, custody, ..next },
            "every cell is loaded, and every range has an owner",
        )
    }

    fn recovery(&self, decided: &Restore, cell: &CellName) -> Option<Recovery> {
        let loader = decided.loaders.get(cell)?;
        let leader = self.observed.cells.get(cell)?.serving_leader().map(|(leader, _)| leader);
        Some(Recovery {
            incarnation: decided.era.incarnation(),
            from: status_of(self.observed, loader)?.volume,
            leader: leader.filter(|leader| *leader == loader).cloned(),
            claims: decided.claims.iter().filter(|claim| claim.cell == *cell).cloned().collect(),
            without: Vec::new(),
        })
    }

    fn start(&self) -> Result<Action, Pending> {
        if let Some(why) = self.lost_loader() {
            return Ok(self.fail(why));
        }
        let leaders = self.fenced_all()?;
        if let Some(why) = leaders.iter().find_map(|leader| self.lost_copy(*leader)) {
            return Ok(self.fail(why));
        }
        self.enter(&leaders)?;
        let next = Restore { phase: Phase::Resyncing, revocations: Vec::new(), ..self.restore.clone() };
        Ok(record(next, "every cell has entered the new era"))
    }

    /// The loaded volume was replaced before any other replica had its state.
    fn lost_loader(&self) -> Option<String> {
        self.restore.loaders.iter().find_map(|(cell, loader)| {
            let is_replaced = status_of(self.observed, loader)?.volume != self.restore.recoveries.get(cell)?.from;
            let mut statuses = self.observed.cells.get(cell)?.statuses();
            let has_started = statuses.any(|(_, status)| self.stage(status).is_some());
            (is_replaced && !has_started)
                .then(|| format!("the volume of {loader}, which held the loaded state, was lost"))
        })
    }

    fn lost_copy(&self, leader: Leader<'_>) -> Option<String> {
        let restore =
            leader.status.durability.restore.as_ref().filter(|progress| progress.stage == RestoreStage::Fenced)?;
        let missing =
            copies::uncovered(copies::uncovered(self.won_by(leader.cell), &restore.copies), &leader.status.ranges);
        Some(format!("{} no longer has its copy of {}", leader.cell, missing.first()?))
    }

    fn won_by(&self, cell: &CellName) -> Vec<KeyRange> {
        self.restore.claims.iter().filter(|claim| claim.cell == *cell).map(|claim| claim.range).collect()
    }

    fn enter(&self, leaders: &[Leader<'_>]) -> Result<(), Pending> {
        self.advance(leaders, RestoreStage::Fenced, RestoreStage::Entered, |leader| {
            let ranges = self.won_by(leader.cell);
            let all = self.restore.revocations.iter();
            let revocations = all
                .filter(|revocation| ranges.iter().any(|range| range.contains(revocation.user.placement())))
                .cloned()
                .collect();
            RestoreStep::Enter { ranges, revocations }
        })
    }

    fn resync(&self) -> Result<Action, Pending> {
        let leaders = self.fenced_all()?;
        // For a cell whose bootstrap has completed meanwhile. It owns nothing.
        self.enter(&leaders)?;
        let eras = eras(&leaders)?;
        let resync = |_: Leader<'_>| RestoreStep::Resync { since: self.restore.since, eras: eras.clone() };
        self.advance(&leaders, RestoreStage::Entered, RestoreStage::Resynced, resync)?;
        self.advance(&leaders, RestoreStage::Resynced, RestoreStage::Swept, |_| RestoreStep::Sweep)?;
        // Only now does every mailbox know all conversations of its user.
        let restored: Vec<_> =
            eras.iter().filter(|(_, era)| *era >= self.restore.since).map(|(range, _)| *range).collect();
        let erase = |user: &cell_types::UserId| Action {
            verb: Verb::RepeatErasure {
                era: self.restore.era,
                user: user.clone(),
                erased_at: self.restore.erased_at.get(user).copied(),
                ranges: restored.clone(),
            },
            why: "the user was erased after the restore point".to_owned(),
        };
        require(self.restore.erasures.iter().take(ERASURES_AT_ONCE).map(erase).collect())?;
        self.advance(&leaders, RestoreStage::Swept, RestoreStage::Done, |_| RestoreStep::Finish)?;
        Ok(record(Restore { phase: Phase::Done, ..self.restore.clone() }, "every cell has finished the restore"))
    }

    /// Sends a step to the cells at stage `from`, and succeeds once all have reached stage `to`.
    fn advance(
        &self,
        leaders: &[Leader<'_>],
        from: RestoreStage,
        to: RestoreStage,
        step: impl Fn(Leader<'_>) -> RestoreStep,
    ) -> Result<(), Pending> {
        let behind = leaders.iter().filter(|leader| self.stage(leader.status) < Some(to));
        let next = |leader: &Leader<'_>| match self.stage(leader.status) == Some(from) {
            true => self.step(*leader, step(*leader)),
            false => wait(Object::Cell(leader.cell.clone()), format!("{} is resynchronizing", leader.cell)),
        };
        require(behind.map(next).collect())
    }

    fn stage(&self, status: &ReplicaStatus) -> Option<RestoreStage> {
        status
            .durability
            .restore
            .as_ref()
            .filter(|progress| progress.era == self.restore.era)
            .map(|progress| progress.stage)
    }

    fn step(&self, Leader { cell, replica, .. }: Leader<'_>, step: RestoreStep) -> Action {
        let verb = Verb::RestoreStep { cell: cell.clone(), leader: replica.clone(), era: self.restore.era, step };
        Action { verb, why: format!("restoring {}", list(self.restore.order.cells.keys())) }
    }

    fn fail(&self, why: String) -> Action {
        failed(self.restore.clone(), why)
    }

    fn blocked(&self) -> Pending {
        let why = format!("the restore has failed: {}", self.restore.message.as_deref().unwrap_or_default());
        let remedy = "Fix the cause and run `restore` again".to_owned();
        let object = self.restore.order.cells.keys().next().cloned().map_or(Object::Range(KeyRange::ALL), Object::Cell);
        vec![Action { verb: Verb::Blocked { gate: Gate::RestoreFailed, object, remedy }, why }]
    }
}

/// Adds the notes of the store. An erased user of a healthy cell can have messages in a restored range, so every erasure counts.
fn collect_repeats(restore: &mut Restore, loaded: &BTreeMap<CellName, Loaded>) {
    let noted = loaded.values().flat_map(|loaded| &loaded.revocations).chain(&restore.revocations);
    let is_restored = |key| restore.claims.iter().any(|claim| claim.range.contains(key));
    let mut revocations: Vec<_> =
        noted.filter(|revocation| is_restored(revocation.user.placement())).cloned().collect();
    // The latest revocation of a user or device includes the earlier ones.
    revocations.sort_by(|a, b| (&a.user, &a.device, b.before).cmp(&(&b.user, &b.device, a.before)));
    revocations.dedup_by(|a, b| (&a.user, &a.device) == (&b.user, &b.device));
    restore.revocations = revocations;
    restore.message = loaded.values().find_map(|loaded| loaded.notes_error.as_ref()).map(|error| {
        format!(
            "warning: failed to read the erasures and revocations from after the restore point ({error}), so run those \
             `users erase --search` and `users revoke` commands again"
        )
    });
    if !is_planted(Planted::ErasureNotRepeated) {
        restore.erasures.extend(loaded.values().flat_map(|loaded| loaded.erasures.clone()));
        for (user, erased_at) in loaded.values().flat_map(|loaded| &loaded.erased_at) {
            let last = restore.erased_at.entry(user.clone()).or_default();
            *last = (*erased_at).max(*last);
        }
    }
}

/// Every range that was ever restored. The sweep deletes by this list, so it must come from a complete view.
fn eras(leaders: &[Leader<'_>]) -> Result<Vec<(KeyRange, Era)>, Pending> {
    let owned = leaders.iter().flat_map(|leader| &leader.status.ranges);
    let mut eras: Vec<_> = owned.map(|(range, epoch)| (*range, Era::of_epoch(*epoch))).collect();
    eras.sort();
    let gaps = ownership::between(eras.iter().map(|(range, _)| *range)).into_iter();
    require(gaps.map(|gap| wait(Object::Range(gap), "no cell reports this range yet".to_owned())).collect())?;
    eras.retain(|(_, era)| *era > Era::ZERO);
    Ok(eras)
}

fn require(pending: Pending) -> Result<(), Pending> {
    if pending.is_empty() { Ok(()) } else { Err(pending) }
}

fn record(restore: Restore, why: &str) -> Action {
    Action { verb: Verb::RecordRestore(Box::new(restore)), why: why.to_owned() }
}

fn failed(restore: Restore, why: String) -> Action {
    let verb = Verb::RecordRestore(Box::new(Restore { phase: Phase::Failed, message: Some(why.clone()), ..restore }));
    Action { verb, why }
}

fn wait(object: Object, why: String) -> Action {
    Action { verb: Verb::Wait { object }, why }
}
