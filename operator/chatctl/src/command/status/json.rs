//! The status as JSON. External tools read it, so every field name is a stable interface.

use std::net::SocketAddr;

use cell_types::{CellName, ClusterId, KeyRange, Level, MoveStatus, ReplicaName, Role};
use operator_terminal::amount::WHOLE;
use planner::capacity::{self, Capacity, CellUsage};
use planner::manual_moves::{Ownership, RequestedMove};
use planner::view::{self, CellBackup, ClusterBackup, RestoreStatus};
use planner::{Condition, Levels, ObservedCell, levels};
use serde::Serialize;

use crate::local::api;
use crate::local::gateway_view::GatewayJson;
use crate::local::view::View;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    /// Null if no cluster was ever started in the data directory.
    cluster: Option<String>,
    ready: bool,
    /// The cluster's feature level. Null while no bootstrapped cell responds.
    level: Option<Level>,
    /// Above `level` while an upgrade is waiting to be finalized. Null while a replica does not respond.
    supported_level: Option<Level>,
    conditions: Vec<ConditionJson>,
    /// Null while no cell has a serving leader.
    capacity: Option<Capacity>,
    /// Only if autoscaling is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    autoscaling: Option<crate::local::autoscaling::Summary>,
    cells: Vec<CellJson>,
    gateways: Vec<GatewayJson>,
    /// The unfinished moves.
    moves: Vec<MoveJson>,
    /// Only if backups are on.
    #[serde(skip_serializing_if = "Option::is_none")]
    backup: Option<ClusterBackup>,
    /// Only if cold storage is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    cold: Option<view::ClusterCold>,
    /// The most recent restore, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    restore: Option<RestoreStatus>,
}

#[derive(Serialize)]
struct ConditionJson {
    #[serde(rename = "type")]
    kind: String,
    status: &'static str,
    reason: String,
    message: String,
}

#[derive(Serialize)]
struct CellJson {
    name: CellName,
    leader: Option<ReplicaName>,
    ranges: Vec<RangeJson>,
    replicas: Vec<ReplicaJson>,
    /// Only if the cell has a serving leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    capacity: Option<CellUsage>,
    /// Only if it is drained.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    offline: bool,
    /// Only if backups are on and the cell has a leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    backup: Option<CellBackup>,
}

#[derive(Serialize)]
struct RangeJson {
    #[serde(flatten)]
    bounds: BoundsJson,
    epoch: u64,
}

/// The bounds of a range in hexadecimal. The end is exclusive.
#[derive(Serialize)]
struct BoundsJson {
    start: String,
    end: String,
}

#[derive(Serialize)]
struct MoveJson {
    range: BoundsJson,
    from: CellName,
    to: CellName,
    /// A [`cell_types::MovePhase`], or `Waiting`.
    phase: String,
    /// 0 to 1.
    progress: f64,
}

#[derive(Serialize)]
struct ReplicaJson {
    name: ReplicaName,
    role: Role,
    pid: Option<u32>,
    client: SocketAddr,
    admin: SocketAddr,
    metrics: String,
    /// Base URL of the server API, unless that is off.
    #[serde(skip_serializing_if = "Option::is_none")]
    api: Option<String>,
}

impl Report {
    pub(super) fn of(view: &View) -> Self {
        let owned = view.owned();
        // In a ready cluster, a cell without a leader owns nothing and is being decommissioned.
        let is_shown = |cell: &CellName| !view.health.is_ready() || view.observed.cells[cell].leader().is_some();
        let cells = view.observed.cells.iter().filter(|(name, _)| is_shown(name));
        let in_progress =
            view.moves().filter(|(from, _)| is_shown(from)).map(|(from, in_progress)| MoveJson::of(from, in_progress));
        let waiting = view.waiting_moves().into_iter().map(|(from, wanted)| MoveJson::waiting(from, wanted));
        let Levels { active, supported } = levels(&view.observed);
        Self {
            cluster: Some(view.cluster.cluster.to_string()),
            ready: view.health.is_ready(),
            level: active,
            supported_level: supported,
            conditions: view.health.conditions.iter().map(condition).collect(),
            capacity: capacity::assess(&view.desired, &view.observed, view.desired.capacity_target()),
            cells: cells.map(|(name, cell)| CellJson::of(view, &owned, name, cell)).collect(),
            autoscaling: view.autoscaling(),
            gateways: view.gateways_json(),
            moves: in_progress.chain(waiting).collect(),
            backup: view::backup(&view.desired, &view.observed),
            cold: view::cold(&view.desired, &view.observed),
            restore: view::restore(&view.observed),
        }
    }

    /// The report for a cluster that is not running.
    pub(super) fn not_running(cluster: Option<&ClusterId>) -> Self {
        let condition = ConditionJson {
            kind: "Ready".to_owned(),
            status: "False",
            reason: "NotRunning".to_owned(),
            message: "the cluster is not running".to_owned(),
        };
        Self {
            cluster: cluster.map(ToString::to_string),
            ready: false,
            level: None,
            supported_level: None,
            conditions: vec![condition],
            capacity: None,
            cells: Vec::new(),
            autoscaling: None,
            gateways: Vec::new(),
            moves: Vec::new(),
            backup: None,
            cold: None,
            restore: None,
        }
    }
}

fn condition(condition: &Condition) -> ConditionJson {
    ConditionJson {
        kind: condition.kind.to_string(),
        status: if condition.holds { "True" } else { "False" },
        reason: condition.reason.to_owned(),
        message: condition.message.clone(),
    }
}

impl CellJson {
    fn of(view: &View, owned: &[Ownership<'_>], name: &CellName, cell: &ObservedCell) -> Self {
        let leader = cell.leader();
        let ranges = owned.iter().filter(|owned| owned.cell == name);
        let replicas = view.cluster.replicas.iter().filter(|(replica, _)| replica.cell().as_ref() == Some(name));
        Self {
            name: name.clone(),
            offline: view.desired.offline.contains(name),
            backup: view::cell_backup(cell),
            capacity: CellUsage::of(&view.desired, cell),
            leader: leader.map(|(replica, _)| replica.clone()),
            ranges: ranges
                .map(|owned| RangeJson { bounds: BoundsJson::from(owned.range), epoch: owned.epoch.get() })
                .collect(),
            replicas: replicas
                .map(|(replica, addresses)| ReplicaJson {
                    name: replica.clone(),
                    role: view.role(replica),
                    pid: view.pids.get(replica).copied(),
                    client: addresses.client,
                    admin: addresses.admin,
                    metrics: format!("http://{}/metrics", addresses.metrics),
                    api: api::url(&view.cluster, replica),
                })
                .collect(),
        }
    }
}

impl From<KeyRange> for BoundsJson {
    fn from(range: KeyRange) -> Self {
        Self { start: range.start().to_string(), end: format!("{:016x}", range.end()) }
    }
}

impl MoveJson {
    fn of(from: &CellName, in_progress: &MoveStatus) -> Self {
        let MoveStatus { range, to, phase, permille } = in_progress;
        Self {
            range: (*range).into(),
            from: from.clone(),
            to: to.clone(),
            phase: phase.to_string(),
            progress: f64::from(*permille) / f64::from(WHOLE),
        }
    }

    fn waiting(from: &CellName, RequestedMove { range, to }: RequestedMove) -> Self {
        Self { range: range.into(), from: from.clone(), to, phase: "Waiting".to_owned(), progress: 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use cell_types::MovePhase;
    use planner::assess_every_cell;

    use super::*;
    use crate::local::example::{in_flight, observed, status};

    #[test]
    fn the_shape_is_the_one_that_tools_read() {
        let mut report = serde_json::to_value(Report::of(&View::example())).unwrap();
        let mut conditions = report["conditions"].as_array().unwrap().clone();
        let ready = conditions.remove(0);
        assert_eq!((&ready["type"], &ready["status"]), (&"Ready".into(), &"True".into()));
        assert!(ready["reason"].is_string() && ready["message"].is_string());
        assert_eq!((&report["cluster"], &report["ready"]), (&"local".into(), &true.into()));
        assert_eq!(report["moves"], serde_json::json!([]));
        assert_eq!(
            report["capacity"],
            serde_json::json!({ "used": 0.0, "boundBy": "messages", "cell": "c0", "cellsNeeded": 1, "fullInDays": null })
        );
        let usage = report["cells"][0].as_object_mut().unwrap().remove("capacity").unwrap();
        assert_eq!(usage["disk"], serde_json::json!({ "used": 0.0, "limit": 5e11 }));
        assert_eq!(
            report["cells"],
            serde_json::json!([{
                "name": "c0",
                "leader": "c0-0",
                "ranges": [{"start": "0000000000000000", "end": "10000000000000000", "epoch": 1}],
                "replicas": [{
                    "name": "c0-0", "role": "down", "pid": 4242, "client": "127.0.0.1:8080", "admin": "127.0.0.1:41001",
                    "metrics": "http://127.0.0.1:41002/metrics", "api": "http://127.0.0.1:41003"
                }]
            }])
        );
    }

    #[test]
    fn the_levels_show_an_upgrade_that_is_waiting_to_be_finalized() {
        let shown = |report: Report| {
            let report = serde_json::to_value(report).unwrap();
            serde_json::json!([report.get("level").unwrap(), report.get("supportedLevel").unwrap()])
        };
        let mut view = View::example();
        let replica = status(&mut view.observed, "c0");
        (replica.level, replica.level_supported) = (Level::OLDEST, Level::NEWEST);
        assert_eq!(shown(Report::of(&view)), serde_json::json!([7, 8]));
        assert_eq!(shown(Report::not_running(None)), serde_json::json!([null, null]));
    }

    #[test]
    fn a_move_reports_its_source_and_progress() {
        let mut view = View::example();
        status(&mut view.observed, "c0").moves = vec![in_flight("0-8000000000000000", "c1", MovePhase::Copying, 400)];
        assert_eq!(
            serde_json::to_string(&Report::of(&view).moves).unwrap(),
            r#"[{"range":{"start":"0000000000000000","end":"8000000000000000"},"from":"c0","to":"c1","phase":"Copying","progress":0.4}]"#
        );
    }

    #[test]
    fn a_requested_move_is_listed_once_until_it_completes() {
        let (mut view, half) = (View::example(), "0-8000000000000000");
        view.cluster.moves.add(RequestedMove { range: half.parse().unwrap(), to: "c1".parse().unwrap() }).unwrap();
        let phases = |view: &View| Report::of(view).moves.into_iter().map(|listed| listed.phase).collect::<Vec<_>>();
        assert_eq!(phases(&view), ["Waiting"]);
        assert!(crate::show::moves::lines(&view).any(|line| line.contains("c0 to c1: waiting")));
        view.observed = observed(&[("c0", &[half, "8000000000000000-10000000000000000"])]);
        status(&mut view.observed, "c0").moves = vec![in_flight(half, "c1", MovePhase::Copying, 400)];
        assert_eq!(phases(&view), ["Copying"]);
        view.observed = observed(&[("c0", &["8000000000000000-10000000000000000"]), ("c1", &[half])]);
        assert_eq!(phases(&view), [""; 0]);
    }

    #[test]
    fn ranges_and_moves_are_listed_through_an_election() {
        let mut view = View::example();
        let follower = status(&mut view.observed, "c0");
        follower.moves = vec![in_flight("0-10000000000000000", "c1", MovePhase::Copying, 0)];
        follower.role = Role::Follower;
        view.health = assess_every_cell(&view.desired, &view.observed);
        let Report { cells, moves, .. } = Report::of(&view);
        assert_eq!((&cells[0].leader, cells[0].ranges.len(), moves.len()), (&None, 1, 1));
    }

    #[test]
    fn a_surviving_replica_reports_its_cells_ranges_whatever_its_slot() {
        let mut view = View::example();
        view.statuses.clear();
        status(&mut view.observed, "c0").role = Role::Down;
        let slots = &mut view.observed.cells.values_mut().next().unwrap().slots;
        let mut empty = slots.values().next().unwrap().clone();
        empty.status.as_mut().unwrap().ranges.clear();
        slots.insert("c0-2".parse().unwrap(), empty);
        assert_eq!(view.owned().len(), 1);
    }

    #[test]
    fn every_cell_that_a_ready_cluster_lists_has_a_leader() {
        let mut view = View::example();
        let decommissioned =
            ObservedCell { bootstrap_confirmed: true, decommission_confirmed: true, ..ObservedCell::default() };
        view.observed.cells.insert("c1".parse().unwrap(), decommissioned);
        view.health = assess_every_cell(&view.desired, &view.observed);
        let Report { ready, cells, .. } = Report::of(&view);
        assert_eq!((ready, cells.len()), (true, 1));
    }

    #[test]
    fn a_missing_leader_and_a_missing_process_are_null() {
        let mut view = View::example();
        view.observed.cells.values_mut().for_each(|cell| cell.slots.clear());
        view.health = assess_every_cell(&view.desired, &view.observed);
        view.pids.clear();
        let report = serde_json::to_value(Report::of(&view)).unwrap();
        assert!(report["cells"][0]["leader"].is_null() && report["cells"][0]["replicas"][0]["pid"].is_null());
        assert_eq!(report["cells"][0]["ranges"], serde_json::json!([]));
    }
}
