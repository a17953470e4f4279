//! The health of a cluster, as conditions for administrators and tools.

use std::fmt;

use cell_types::{CellName, ReplicaName};

use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::load_map::LoadMap;
use crate::{
    Action, Desired, Observed, Policy, Verb, backend, backup, balance, custody, deleting, drain, key_set, ownership,
    plan_with_policy, relief, restore, rolling_update, space,
};

/// The most cell names that a message lists.
const NAMES_MAX: usize = 3;

/// The conditions in a cluster's status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    pub conditions: Vec<Condition>,
}

/// One condition, in the form that Kubernetes uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Condition {
    pub kind: ConditionKind,
    pub holds: bool,
    /// One word in camel case.
    pub reason: &'static str,
    /// A human-readable explanation.
    pub message: String,
}

/// The condition types of this version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConditionKind {
    /// Every cell has a leader and every range an owner.
    Ready,
    /// There are actions to perform or to wait for.
    Progressing,
    /// Fewer voters are healthy than the spec requires.
    Degraded,
    /// No range is moving, and no move is needed.
    Balanced,
    /// An administrator has to act.
    Blocked,
    /// Replicas cannot verify tokens, or accept those of other applications. It does not affect `Ready`.
    TokenWarning,
    /// A volume is nearly full. It does not affect `Ready`.
    StorageLow,
    /// Every cell has a complete and current backup. It does not affect `Ready`.
    BackedUp,
    /// The replicas apply the settings for the application's backend. Absent unless the spec has such settings.
    BackendActive,
    /// Present, and false, while another cluster owns the attachment store. It does not affect `Ready`.
    AttachmentsOwned,
    /// Present while cold storage is in use: its store works, and every segment is whole. It does not affect `Ready`.
    ColdStorageHealthy,
    /// Present, false and first, while the cluster is a guest or has a successor.
    Owner,
    /// Present, and false, while deleted data has been on a volume for more than a week. It does not affect `Ready`.
    Wiped,
}

impl Health {
    pub fn is_ready(&self) -> bool {
        self.conditions.iter().any(|condition| condition.kind == ConditionKind::Ready && condition.holds)
    }
}

/// Derives the conditions from the observed state. A new cell that owns nothing yet does not affect `Ready`, because
/// all users are served.
pub fn assess(desired: &Desired, observed: &Observed) -> Health {
    assess_except(desired, observed, is_new_and_empty)
}

/// Like [`assess`], but `Ready` also requires a leader in each new cell, as `chatctl status` guarantees.
pub fn assess_every_cell(desired: &Desired, observed: &Observed) -> Health {
    assess_except(desired, observed, |_| false)
}

fn assess_except(desired: &Desired, observed: &Observed, is_exempt: fn(&Cell<'_>) -> bool) -> Health {
    // An administrator may have requested a move that unbalances the load, and such a move is not aborted.
    let actions = plan_with_policy(desired, observed, Policy::Manual);
    let cells = Cells::of(desired, observed);
    let mut conditions = Vec::from_iter(custody::condition(observed));
    let replaced = |message| Condition { kind: ConditionKind::Ready, holds: false, reason: "Replaced", message };
    conditions.extend([
        custody::replaced(observed)
            .map(replaced)
            .or_else(|| restore::not_ready(desired, observed))
            .unwrap_or_else(|| ready(&cells.all, is_exempt)),
        progressing(&cells.all, &actions, desired.updates),
        degraded(&cells.all, &actions),
        balanced(&cells, desired.balance),
        blocked(&actions),
        key_set::condition(desired, &cells.all),
        relief::condition(&cells),
        backup::condition(desired, observed),
    ]);
    conditions.extend(backend::condition(desired, observed));
    conditions.extend(backup::foreign_files(observed));
    conditions.extend(crate::cold::condition(desired, observed));
    conditions.extend(wipe_overdue(observed));
    Health { conditions }
}

fn wipe_overdue(observed: &Observed) -> Option<Condition> {
    let mut statuses = observed.cells.values().flat_map(crate::ObservedCell::statuses);
    let message = statuses
        .find_map(|(replica, status)| Some(format!("{replica}: {}", status.durability.wipe_overdue.as_ref()?)))?;
    Some(Condition { kind: ConditionKind::Wiped, holds: false, reason: "Overdue", message })
}

fn ready(cells: &[Cell<'_>], is_exempt: fn(&Cell<'_>) -> bool) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::Ready, holds, reason, message };
    let state = || cells.iter().map(|cell| (&cell.name, cell.observed));
    let mut directory = ownership::directory(state());
    let is_owned = ownership::first_gap(&directory).is_none();
    for cell in cells.iter().filter(|cell| affects_users(cell) && !(is_owned && is_exempt(cell))) {
        if let Some(why) = cell.observed.rolled_back() {
            return condition(false, "NotServing", format!("{} was rolled back: {why}", cell.name));
        }
        let why = || cell.observed.why_leaderless(&cell.name);
        if cell.is_bootstrapped() && cell.observed.silence().is_some() {
            return condition(false, "NotAnswering", why());
        }
        let Some((leader, status)) = cell.leader() else {
            return condition(false, "NoLeader", why() + &recovery_advice(cell));
        };
        if !status.serving {
            return condition(
                false,
                "NotServing",
                format!("{leader} is the leader of {} but is not serving yet{}", cell.name, recovery_advice(cell)),
            );
        }
        if !cell.observed.has_quorum(&status.voters) {
            let message = format!("{leader} is the leader of {} but has no quorum{}", cell.name, recovery_advice(cell));
            return condition(false, "NoQuorum", message);
        }
    }
    if !is_owned {
        let unresponsive = |cell: &&Cell<'_>| cell.purpose == Purpose::Leaving && cell.leader().is_none();
        if let Some(cell) = cells.iter().find(unresponsive) {
            let reason = if cell.observed.silence().is_some() { "NotAnswering" } else { "NoLeader" };
            let why = cell.observed.why_leaderless(&cell.name);
            return condition(false, reason, format!("{why}, and it may own ranges that no other cell serves"));
        }
        ownership::add_moving(&mut directory, state(), |_| true);
    }
    match ownership::first_gap(&directory) {
        Some(key) => condition(false, "NoOwner", format!("no cell owns the range starting at {key}")),
        None => condition(true, "Serving", "every cell has a leader and every range has an owner".to_owned()),
    }
}

/// Advice for an administrator if so many voters are permanently unreachable that the rest cannot replace them.
/// Otherwise empty.
fn recovery_advice(cell: &Cell<'_>) -> String {
    let informed = cell.statuses().map(|(_, status)| status).filter(|status| !status.voters.is_empty());
    let Some(status) = informed.max_by_key(|status| status.raft_term) else { return String::new() };
    let lost: Vec<&str> =
        status.voters.iter().filter(|voter| cell.is_unreachable(voter)).map(ReplicaName::as_str).collect();
    if status.voters.len() - lost.len() > status.voters.len() / 2 {
        return String::new();
    }
    format!(
        "; bring back {}. If they are permanently lost, run `restore {name} --accept-loss` to use the backup, or \
         add `--from` and the replica with the longest log; data that only the lost replicas held is discarded",
        lost.join(", "),
        name = cell.name
    )
}

/// Whether an outage of this cell affects users, now or soon.
fn affects_users(cell: &Cell<'_>) -> bool {
    match cell.purpose {
        Purpose::Serving | Purpose::Offline => true,
        Purpose::Leaving => cell.leader().is_some_and(|(_, status)| !status.ranges.is_empty()),
        Purpose::Obsolete => false,
    }
}

/// A new cell is not needed until it owns a range.
fn is_new_and_empty(cell: &Cell<'_>) -> bool {
    !cell.is_bootstrapped() || cell.leader().is_some_and(|(_, status)| status.ranges.is_empty())
}

fn progressing(cells: &[Cell<'_>], actions: &[Action], updates: Policy) -> Condition {
    let first = actions.iter().find(|action| !matches!(action.verb, Verb::Blocked { .. }));
    let outdated = || {
        cells
            .iter()
            .filter(|cell| cell.purpose != Purpose::Obsolete)
            .find_map(|cell| rolling_update::outdated(cell).pop())
    };
    let (reason, message) = match first {
        Some(action) => ("Acting", format!("{}{action}", scaling_summary(cells))),
        None if updates == Policy::Manual
            && let Some(replica) = outdated() =>
        {
            let why = "its settings or image are outdated, and the update is waiting for a manual restart or a \
                 maintenance window";
            ("UpdatesWait", format!("{replica} needs a restart: {why}"))
        }
        None => ("Converged", "no changes are pending".to_owned()),
    };
    Condition { kind: ConditionKind::Progressing, holds: first.is_some(), reason, message }
}

fn scaling_summary(cells: &[Cell<'_>]) -> String {
    let describe = |what: &str, matches_cell: &dyn Fn(&Cell<'_>) -> bool| {
        let names: Vec<&str> = cells.iter().filter(|cell| matches_cell(cell)).map(|cell| cell.name.as_str()).collect();
        match names.split_at_checked(NAMES_MAX) {
            _ if names.is_empty() => String::new(),
            Some((first, more)) if !more.is_empty() => {
                format!("{what}: {} and {} more; ", first.join(", "), more.len())
            }
            _ => format!("{what}: {}; ", names.join(", ")),
        }
    };
    let joins =
        |cell: &Cell<'_>| cell.cluster_is_created && cell.purpose == Purpose::Serving && !cell.is_bootstrapped();
    let leaves = |cell: &Cell<'_>| matches!(cell.purpose, Purpose::Leaving | Purpose::Obsolete);
    describe("joining", &joins) + &describe("leaving", &leaves)
}

fn balanced(cells: &Cells<'_>, balance: Policy) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::Balanced, holds, reason, message };
    let mut load_map = LoadMap::of(cells);
    let heaviest = (0..load_map.entries.len()).max_by(|a, b| load_map.weight(*a).total_cmp(&load_map.weight(*b)));
    let Some(heaviest) = heaviest else {
        return condition(false, "Unknown", "no cell is reporting its load".to_owned());
    };
    let carries = format!("{} carries {}", load_map.entries[heaviest].cell.name, load_map.times_mean(heaviest));
    // A move to a cell that is down makes no progress, so the condition reports the outage instead.
    let is_served = |cell: &CellName| load_map.entries.iter().any(|entry| entry.cell.name == *cell);
    let moves = load_map.entries.iter().flat_map(|entry| &entry.status.moves).filter(|one| is_served(&one.to)).count();
    let (drains, moves_wanted) = (drain::drain(&mut load_map), balance::rebalance(&mut load_map, Policy::Automatic));
    match drains.first().or(moves_wanted.first()).or(space::report_unfillable(&load_map).first()) {
        _ if moves > 0 => condition(false, "Moving", format!("range moves in progress: {moves}; {carries}")),
        None if let Some(cell) = cells.all.iter().find(|cell| cell.is_down()) => {
            condition(false, "Unknown", format!("{} has no serving leader, so its load is unknown", cell.name))
        }
        None if is_held_by_peaks(cells) => condition(
            true,
            "Even",
            format!(
                "{carries}, but the less loaded cells were equally busy within the last hour; run `rebalance` to \
                 move ranges anyway"
            ),
        ),
        None => condition(true, "Even", format!("no range move would improve the balance: {carries}")),
        Some(action) if matches!(action.verb, Verb::Wait { .. }) => condition(false, "Unknown", action.to_string()),
        Some(_) if drains.is_empty() && balance == Policy::Manual => condition(
            false,
            "Manual",
            format!("{carries}, and automatic rebalancing is off or outside its maintenance window"),
        ),
        Some(action) => condition(false, "Uneven", action.to_string()),
    }
}

/// Whether ranges would move if only the current load counted, without recent peaks.
fn is_held_by_peaks(cells: &Cells<'_>) -> bool {
    let mut load_map = LoadMap::of(cells);
    load_map.uses_peaks = false;
    !balance::rebalance(&mut load_map, Policy::Automatic).is_empty()
}

fn degraded(cells: &[Cell<'_>], actions: &[Action]) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::Degraded, holds, reason, message };
    if let Some(action) = actions.iter().find(|action| gate_of(action) == Some(crate::action::Gate::QuorumLost)) {
        return condition(true, "QuorumLost", action.to_string());
    }
    if let Some(message) = deleting::describe(cells) {
        return condition(true, "VolumeDeleting", message);
    }
    for cell in cells.iter().filter(|cell| cell.purpose != Purpose::Obsolete) {
        let unhealthy = unhealthy(cell);
        let unschedulable = |replica: &ReplicaName| {
            Some(format!("{replica} cannot be scheduled: {}", cell.slot(replica).unschedulable.as_ref()?))
        };
        if let Some(why) = unhealthy.iter().find_map(unschedulable) {
            return condition(true, "NoNodeTakes", why);
        }
        let unhealthy: Vec<String> = unhealthy.iter().map(ToString::to_string).collect();
        if !unhealthy.is_empty() {
            return condition(
                true,
                "ReplicasDown",
                format!("unhealthy replicas in {}: {}", cell.name, unhealthy.join(", ")),
            );
        }
    }
    condition(false, "AllWell", "all replicas are healthy".to_owned())
}

fn unhealthy(cell: &Cell<'_>) -> Vec<ReplicaName> {
    cell.slots_of(cell.desired.replicas).into_iter().filter(|replica| !cell.serves(replica)).collect()
}

fn blocked(actions: &[Action]) -> Condition {
    let first = actions.iter().find_map(|action| gate_of(action).map(|gate| (gate, action)));
    let (reason, message) = match first {
        Some((gate, action)) => (gate.reason(), action.to_string()),
        None => ("NotBlocked", "no manual intervention is needed".to_owned()),
    };
    Condition { kind: ConditionKind::Blocked, holds: first.is_some(), reason, message }
}

fn gate_of(action: &Action) -> Option<crate::action::Gate> {
    match &action.verb {
        Verb::Blocked { gate, .. } => Some(*gate),
        _ => None,
    }
}

impl fmt::Display for ConditionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}
