//! Runs the real planner over the status of every replica, and performs its calls.

use anyhow::{Context, bail};
use cell_admin::Admin;
use cell_server::process::admin::ReplicaAdmin;
use cell_types::{CellIdentity, ReplicaCount};
use futures_util::future::try_join_all;
use operator_admin_bridge::{Call, Observation};
use planner::manual_moves::{ManualMoves, RequestedMove};
use planner::{Action, Desired, Limits, Observed, Policy, Process, Tokens, Verb, plan};

use super::fleet::{Fleet, INCARNATION, Node, cluster, inside};

/// One reconciliation with these requested moves and no automatic rebalancing. Returns true if the cluster has converged.
pub(super) async fn reconcile(fleet: &Fleet, wanted: &[RequestedMove]) -> anyhow::Result<bool> {
    let cells = u32::try_from(fleet.nodes.len())?;
    let mut desired = Desired::new(cluster(), cells, ReplicaCount::One, Tokens::default(), Limits::default())?;
    desired.balance = Policy::Manual;
    let observed = observe(fleet).await?;
    let mut manual_moves = ManualMoves::default();
    manual_moves.add(wanted, &observed);
    let actions = manual_moves.merge_into(plan(&desired, &observed));
    for action in actions.iter().filter(|action| !matches!(action.verb, Verb::Wait { .. })) {
        perform(fleet, action).await.with_context(|| format!("failed to perform the action: {action}"))?;
    }
    Ok(actions.is_empty())
}

async fn observe(fleet: &Fleet) -> anyhow::Result<Observed> {
    let status = async |node: &Node| {
        let admin = admin(node);
        anyhow::Ok((node.slot.name(), inside(&node.process, async move { admin.status().await }).await?))
    };
    let nodes = || fleet.nodes.iter();
    let observation = Observation {
        volumes: nodes().map(|node| node.slot.name()).collect(),
        processes: nodes().map(|node| (node.slot.name(), Process::Running)).collect(),
        statuses: try_join_all(nodes().map(status)).await?.into_iter().collect(),
        bootstrap_records: nodes().map(|node| (node.record.cell.clone(), node.record.clone())).collect(),
        bootstrapped: nodes().map(|node| node.record.cell.clone()).collect(),
        ..Observation::default()
    };
    Ok(observation.into())
}

async fn perform(fleet: &Fleet, action: &Action) -> anyhow::Result<()> {
    let Some((replica, call)) = Call::of(&action.verb) else { bail!("a healthy cluster needs only admin calls") };
    let node = fleet.nodes.iter().find(|node| node.slot.name() == *replica).context("the replica does not exist")?;
    let admin = admin(node);
    Ok(inside(&node.process, async move { call.send_local(&admin).await }).await??)
}

fn admin(node: &Node) -> ReplicaAdmin {
    let identity = CellIdentity { cluster: cluster(), cell: node.record.cell.clone(), incarnation: INCARNATION };
    ReplicaAdmin::new(identity, node.slot.name(), &node.assembly)
}
