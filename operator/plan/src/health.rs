//! The health of a cluster, as conditions for administrators and tools.

use std::fmt;

use cell_types::{CellName, ReplicaName};

use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::ledger::Ledger;
use crate::{
    Action, Desired, Observed, Policy, Verb, backend, backup, balance, deleting, drain, key_set, ownership,
    plan_following, relief, renew, restore, room,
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
}

impl Health {
    pub fn is_ready(&self) -> bool {
        self.conditions.iter().any(|condition| condition.kind == ConditionKind::Ready && condition.holds)
    }
}

/// Derives the conditions from the observed state. A new cell that owns nothing yet does not affect `Ready`, because
/// all users are served.
pub fn assess(desired: &Desired, observed: &Observed) -> Health {
    assess_but_for(desired, observed, has_nothing_yet)
}

/// Like [`assess`], but `Ready` also requires a leader in each new cell, as `chatctl status` guarantees.
pub fn assess_every_cell(desired: &Desired, observed: &Observed) -> Health {
    assess_but_for(desired, observed, |_| false)
}

fn assess_but_for(desired: &Desired, observed: &Observed, is_excused: fn(&Cell<'_>) -> bool) -> Health {
    // An administrator may have requested a move that unbalances the load, and such a move is not aborted.
    let actions = plan_following(desired, observed, Policy::Manual);
    let cells = Cells::of(desired, observed);
    let mut conditions = vec![
        restore::not_ready(desired, observed).unwrap_or_else(|| ready(&cells.all, is_excused)),
        progressing(&cells.all, &actions, desired.updates),
        degraded(&cells.all, &actions),
        balanced(&cells, desired.balance),
        blocked(&actions),
        key_set::condition(desired, &cells.all),
        relief::condition(&cells),
        backup::condition(desired, observed),
    ];
    conditions.extend(backend::condition(desired, observed));
    conditions.extend(backup::foreign_files(observed));
    Health { conditions }
}

fn ready(cells: &[Cell<'_>], is_excused: fn(&Cell<'_>) -> bool) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::Ready, holds, reason, message };
    let seen = || cells.iter().map(|cell| (&cell.name, cell.seen));
    let mut directory = ownership::directory(seen());
    let is_owned = ownership::first_gap(&directory).is_none();
    for cell in cells.iter().filter(|cell| counts(cell) && !(is_owned && is_excused(cell))) {
        if let Some(why) = cell.seen.rolled_back() {
            return condition(false, "NotServing", format!("{} was rolled back: {why}", cell.name));
        }
        let Some((leader, status)) = cell.leader() else {
            return condition(false, "NoLeader", format!("{} has no leader{}", cell.name, last_resort(cell)));
        };
        if !status.serving {
            return condition(
                false,
                "NotServing",
                format!("{leader} is the leader of {} but is not serving yet{}", cell.name, last_resort(cell)),
            );
        }
        if !cell.seen.has_quorum(&status.voters) {
            let message = format!("{leader} is the leader of {} but has no quorum{}", cell.name, last_resort(cell));
            return condition(false, "NoQuorum", message);
        }
    }
    if !is_owned {
        let silent = |cell: &&Cell<'_>| cell.purpose == Purpose::Leaves && cell.leader().is_none();
        if let Some(cell) = cells.iter().find(silent) {
            return condition(
                false,
                "NoLeader",
                format!("{} has no leader, and may own ranges that no other cell serves", cell.name),
            );
        }
        ownership::add_moving(&mut directory, seen(), |_| true);
    }
    match ownership::first_gap(&directory) {
        Some(key) => condition(false, "NoOwner", format!("no cell owns the range starting at {key}")),
        None => condition(true, "Serving", "every cell has a leader and every range has an owner".to_owned()),
    }
}

/// Advice for an administrator if so many voters are permanently unreachable that the rest cannot replace them.
/// Otherwise empty.
fn last_resort(cell: &Cell<'_>) -> String {
    let knowing = cell.answers().map(|(_, status)| status).filter(|status| !status.voters.is_empty());
    let Some(status) = knowing.max_by_key(|status| status.raft_term) else { return String::new() };
    let lost: Vec<&str> = status.voters.iter().filter(|voter| cell.is_gone(voter)).map(ReplicaName::as_str).collect();
    if status.voters.len() - lost.len() > status.voters.len() / 2 {
        return String::new();
    }
    format!(
        "; bring back {}. If they are permanently lost, run `restore {name} --accept-loss` to use the backup, or \
         `recover {name}` from the replica with the longest log; data that only the lost replicas held is discarded",
        lost.join(", "),
        name = cell.name
    )
}

/// Whether an outage of this cell affects users, now or soon.
fn counts(cell: &Cell<'_>) -> bool {
    match cell.purpose {
        Purpose::Serves | Purpose::Offline => true,
        Purpose::Leaves => cell.leader().is_some_and(|(_, status)| !status.ranges.is_empty()),
        Purpose::Over => false,
    }
}

/// A new cell is not needed until it owns a range.
fn has_nothing_yet(cell: &Cell<'_>) -> bool {
    !cell.is_founded() || cell.leader().is_some_and(|(_, status)| status.ranges.is_empty())
}

fn progressing(cells: &[Cell<'_>], actions: &[Action], updates: Policy) -> Condition {
    let first = actions.iter().find(|action| !matches!(action.verb, Verb::Blocked { .. }));
    let outdated =
        || cells.iter().filter(|cell| cell.purpose != Purpose::Over).find_map(|cell| renew::outdated(cell).pop());
    let (reason, message) = match first {
        Some(action) => ("Acting", format!("{}{action}", comings_and_goings(cells))),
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

fn comings_and_goings(cells: &[Cell<'_>]) -> String {
    let say = |what: &str, is_one: &dyn Fn(&Cell<'_>) -> bool| {
        let names: Vec<&str> = cells.iter().filter(|cell| is_one(cell)).map(|cell| cell.name.as_str()).collect();
        match names.split_at_checked(NAMES_MAX) {
            _ if names.is_empty() => String::new(),
            Some((first, more)) if !more.is_empty() => {
                format!("{what}: {} and {} more; ", first.join(", "), more.len())
            }
            _ => format!("{what}: {}; ", names.join(", ")),
        }
    };
    let joins = |cell: &Cell<'_>| cell.cluster_has_begun && cell.purpose == Purpose::Serves && !cell.is_founded();
    let leaves = |cell: &Cell<'_>| matches!(cell.purpose, Purpose::Leaves | Purpose::Over);
    say("joining", &joins) + &say("leaving", &leaves)
}

fn balanced(cells: &Cells<'_>, balance: Policy) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::Balanced, holds, reason, message };
    let mut ledger = Ledger::of(cells);
    let heaviest = (0..ledger.carriers.len()).max_by(|a, b| ledger.weight(*a).total_cmp(&ledger.weight(*b)));
    let Some(heaviest) = heaviest else {
        return condition(false, "Unknown", "no cell is reporting its load".to_owned());
    };
    let carries = format!("{} carries {}", ledger.carriers[heaviest].cell.name, ledger.times_mean(heaviest));
    // A move to a cell that is down makes no progress, so the condition reports the outage instead.
    let is_served = |cell: &CellName| ledger.carriers.iter().any(|carrier| carrier.cell.name == *cell);
    let moves =
        ledger.carriers.iter().flat_map(|carrier| &carrier.status.moves).filter(|one| is_served(&one.to)).count();
    let (drains, moves_wanted) = (drain::give_away(&mut ledger), balance::even_out(&mut ledger, Policy::Automatic));
    match drains.first().or(moves_wanted.first()).or(room::stay_empty(&ledger).first()) {
        _ if moves > 0 => condition(false, "Moving", format!("range moves in progress: {moves}; {carries}")),
        None if let Some(cell) = cells.all.iter().find(|cell| cell.is_founded_and_down()) => {
            condition(false, "Unknown", format!("{} has no serving leader, so its load is unknown", cell.name))
        }
        None if is_in_a_lull(cells) => condition(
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
fn is_in_a_lull(cells: &Cells<'_>) -> bool {
    let mut ledger = Ledger::of(cells);
    ledger.heeds_peaks = false;
    !balance::even_out(&mut ledger, Policy::Automatic).is_empty()
}

fn degraded(cells: &[Cell<'_>], actions: &[Action]) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::Degraded, holds, reason, message };
    if let Some(action) = actions.iter().find(|action| gate_of(action) == Some(crate::action::Gate::QuorumLost)) {
        return condition(true, "QuorumLost", action.to_string());
    }
    if let Some(message) = deleting::describe(cells) {
        return condition(true, "VolumeDeleting", message);
    }
    for cell in cells.iter().filter(|cell| cell.purpose != Purpose::Over) {
        let unwell = unwell(cell);
        let unplaced = |replica: &ReplicaName| {
            Some(format!("{replica} cannot be scheduled: {}", cell.slot(replica).unplaced.as_ref()?))
        };
        if let Some(why) = unwell.iter().find_map(unplaced) {
            return condition(true, "NoNodeTakes", why);
        }
        let unwell: Vec<String> = unwell.iter().map(ToString::to_string).collect();
        if !unwell.is_empty() {
            return condition(
                true,
                "ReplicasDown",
                format!("unhealthy replicas in {}: {}", cell.name, unwell.join(", ")),
            );
        }
    }
    condition(false, "AllWell", "all replicas are healthy".to_owned())
}

fn unwell(cell: &Cell<'_>) -> Vec<ReplicaName> {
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
