//! The status of a local cluster for people.

use cell_types::{KeyRange, Level, ReplicaName};
use operator_commands::status::summary::{self, Summary};
use operator_terminal::amount::{bytes, thousandths};
use operator_terminal::table::align;

use crate::local::api;
use crate::local::view::View;
use crate::show::{backups, moves};
use planner::manual_moves::{Ownership, unowned};
use planner::{Condition, ConditionKind, Levels, Policy, capacity, levels};

pub(super) fn summary(view: &View) -> Summary {
    let (desired, observed, conditions) = (&view.desired, &view.observed, &view.health.conditions);
    let not_ready = conditions.iter().find(|condition| condition.kind == ConditionKind::Ready && !condition.holds);
    let condition = |it: &Condition| summary::Condition {
        kind: it.kind.to_string(),
        holds: it.holds,
        reason: it.reason.to_owned(),
        message: it.message.clone(),
    };
    let api =
        view.pids.keys().find_map(|replica| api::url(&view.cluster, replica)).map(|url| format!("server API at {url}"));
    let rebalancing = view.cluster.rebalancing.then(|| "a rebalance is in progress".to_owned());
    Summary {
        cluster: view.cluster.cluster.to_string(),
        why_not_ready: not_ready.map(|condition| condition.message.clone()),
        stale: None,
        conditions: conditions.iter().map(condition).collect(),
        backup: planner::view::backup(desired, observed).map(|it| summary::Backup {
            store: it.store,
            restorable_from: it.restorable_from,
            last_verified: it.last_verified,
        }),
        restore: planner::view::restore(observed).map(|it| summary::Restore {
            era: it.era,
            cells: it.cells,
            phase: it.phase,
            message: it.message,
            empty_ranges: it.empty_ranges,
        }),
        cold: planner::view::cold(desired, observed).map(|it| summary::Cold {
            store: it.store,
            messages: it.messages,
            bytes: it.bytes,
        }),
        capacity: capacity::assess(desired, observed, desired.capacity_target()).map(|it| summary::Capacity {
            used: it.used,
            bound_by: it.bound_by.to_string(),
            cell: it.cell.to_string(),
            cells_needed: it.cells_needed.into(),
            full_in_days: it.full_in_days,
            message: it.message,
        }),
        autoscaling: view.autoscaling().map(|it| (it.desired_cells.into(), it.message)),
        level: level(view),
        notes: api.into_iter().chain(rebalancing).chain(view.drained()).collect(),
        tables: tables(view),
    }
}

/// None while no bootstrapped cell responds.
fn level(view: &View) -> Option<(Level, Option<String>)> {
    let Levels { active, supported } = levels(&view.observed);
    let state = match view.desired.finalize {
        Policy::Automatic => "is being finalized",
        Policy::Manual => "is waiting to be finalized: restart `chatctl up -f` with `spec.upgrade.finalize: automatic`",
    };
    Some((active?, supported.filter(|_| supported > active).map(|next| format!("the upgrade to level {next} {state}"))))
}

/// Replicas, gateways, ranges, moves, backups, and the replicas' status messages.
fn tables(view: &View) -> Vec<Vec<String>> {
    let headers = ["REPLICA", "ROLE", "STATE", "PID", "CLIENT", "CONNS", "COMMITTED", "APPLIED"];
    let mut rows = vec![headers.map(str::to_owned)];
    rows.extend(
        view.cluster.replicas.iter().map(|(replica, addresses)| row(view, replica, addresses.client.to_string())),
    );
    let ranges = if view.observed.cells.is_empty() { Vec::new() } else { ranges(&view.owned()) };
    let messages = view
        .statuses
        .iter()
        .flat_map(|(replica, status)| status.messages.iter().map(move |message| format!("{replica}: {message}")));
    let (replicas, gateways) = (align(&rows), view.gateway_lines());
    vec![replicas, gateways, ranges, moves::lines(view).collect(), backups::table(view), messages.collect()]
}

fn row(view: &View, replica: &ReplicaName, client: String) -> [String; 8] {
    let none = || "-".to_owned();
    let pid = view.pids.get(replica).map_or_else(none, ToString::to_string);
    let role = view.role(replica).to_string();
    match view.statuses.get(replica) {
        None => [replica.to_string(), role, none(), pid, client, none(), none(), none()],
        Some(status) => [
            replica.to_string(),
            role,
            status.lifecycle.to_string(),
            pid,
            client,
            status.connections.to_string(),
            status.committed_index.to_string(),
            status.applied_index.to_string(),
        ],
    }
}

/// The range table. It includes the keys whose owner does not respond, because their users are affected.
fn ranges(owned: &[Ownership<'_>]) -> Vec<String> {
    let headers = ["RANGE", "CELL", "EPOCH", "MESSAGES/S", "SIZE", "SESSIONS"];
    let row = |owned: &Ownership<'_>| {
        let mut row = [owned.range.to_string(), owned.cell.to_string(), owned.epoch.to_string()].to_vec();
        row.extend(match owned.load() {
            None => ["-".to_owned(), "-".to_owned(), "-".to_owned()],
            Some(load) => [thousandths(load.millimessages_per_s), bytes(load.bytes), load.sessions.to_string()],
        });
        <[String; 6]>::try_from(row).expect("three and three are six")
    };
    let unknown = |range: KeyRange| [&range.to_string(), "unknown", "-", "-", "-", "-"].map(str::to_owned);
    let mut rows: Vec<_> = owned.iter().map(|owned| (owned.range, row(owned))).collect();
    rows.extend(unowned(owned).into_iter().map(|range| (range, unknown(range))));
    rows.sort_by_key(|(range, _)| *range);
    align(&[headers.map(str::to_owned)].into_iter().chain(rows.into_iter().map(|(_, row)| row)).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use planner::manual_moves::owned;

    use super::*;
    use crate::local::example::{observed, status};

    fn render(view: &View) -> Vec<Vec<String>> {
        summary(view).sections()
    }

    #[test]
    fn the_level_is_shown_and_so_is_an_upgrade_that_is_waiting_to_be_finalized() {
        let mut view = View::example();
        let line = |view: &View| render(view).concat().into_iter().find(|line| line.contains("feature level")).unwrap();
        assert_eq!(line(&view), format!("  feature level {}", Level::NEWEST));

        let replica = status(&mut view.observed, "c0");
        (replica.level, replica.level_supported) = (Level::OLDEST, Level::NEWEST);
        assert_eq!(line(&view), "  feature level 7; the upgrade to level 8 is being finalized");
        view.desired.finalize = Policy::Manual;
        assert!(line(&view).contains("level 8 is waiting to be finalized"));
    }

    #[test]
    fn a_rebalance_has_a_line_while_it_is_in_progress() {
        let is_shown = |view: &View| render(view)[0].iter().any(|line| line.ends_with("a rebalance is in progress"));
        let mut view = View::example();
        assert!(!is_shown(&view));
        view.cluster.rebalancing = true;
        assert!(is_shown(&view));
    }

    #[test]
    fn a_drained_cell_has_a_line() {
        let mut view = View::example();
        view.desired.offline.insert("c0".parse().unwrap());
        assert_eq!(
            render(&view)[0].last().unwrap(),
            "  c0 is offline: it accepts no ranges until you run `chatctl drain c0 --undo`"
        );
    }

    #[test]
    fn every_range_has_a_line_in_the_order_of_the_keys() {
        let lines = ranges(&owned(&observed(&[("c0", &["8-10000000000000000", "0-4"]), ("c1", &["4-8"])])));
        let cells: Vec<&str> = lines.iter().filter_map(|line| line.split_whitespace().nth(1)).collect();
        assert_eq!(cells, ["CELL", "c0", "c1", "c0"]);
    }

    #[test]
    fn keys_without_a_responding_owner_have_a_line_too() {
        let lines = ranges(&owned(&observed(&[("c0", &["4-8", "8-a"]), ("c1", &["c-e"])])));
        let cells: Vec<&str> = lines.iter().filter_map(|line| line.split_whitespace().nth(1)).collect();
        assert_eq!(cells, ["CELL", "unknown", "c0", "c0", "unknown", "c1", "unknown"]);
        assert!(lines[4].starts_with("000000000000000a-000000000000000c "), "{lines:#?}");
        assert!(lines[6].starts_with("000000000000000e-10000000000000000 "), "{lines:#?}");
    }
}
