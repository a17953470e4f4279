//! Scaling cells and replicas up and down under chat load.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, Outcome, report, until};
use tokio::time::timeout;

use crate::failures::kill_the_operator;
use crate::refusals::refusal;
use crate::{HEAL_LIMIT, wait_settled};

/// A sixteenth of the key space. By their names, some users of the load `sizes` are in it.
const RANGE: &str = "0-1000000000000000";

/// Shorter than the time that a removed replica takes to disconnect its clients, during which it must still serve them.
const LEAVING_WAIT_MAX: Duration = Duration::from_millis(2_500);

pub(crate) async fn another_cell_and_back(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "sizes").await?;
    cluster.kubectl("scale chatcluster/demo --replicas=2").await?;
    wait_cells(cluster, 2).await?;
    // The names of decommissioned cells are not reused.
    let second = cluster.kubectl("get chatcluster demo -o jsonpath={.status.members[1].name}").await?;
    move_and_revert_a_range(cluster, &second).await?;
    wait_settled(cluster).await?;
    offline_and_back(cluster, &second).await?;
    manual_rebalance(cluster).await?;
    refusal(cluster.chatctl("scale 10001").await, "less than or equal to 10000")?;
    cluster.chatctl("scale 1").await?;
    until("nothing is left of the second cell", HEAL_LIMIT, async || {
        let left = cluster.get(&format!("statefulsets,pvc,services,pdb -l chatcells.dev/cell={second}")).await?;
        Ok(left["items"].as_array().is_some_and(Vec::is_empty))
    })
    .await?;
    wait_settled(cluster).await?;
    load.finish().await?;
    let claims = cluster.get("pvc").await?;
    ensure!(claims["items"].as_array().is_some_and(|claims| claims.len() == 3), "volumes are left");
    Ok(())
}

/// Scales out, partly in, out again, and in. The operator is killed while ranges move.
pub(crate) async fn three_cells_with_reversals(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "three").await?;
    begin_scaling(cluster, 3).await?;
    kill_the_operator(cluster).await?;
    wait_cells(cluster, 3).await?;
    begin_scaling(cluster, 1).await?;
    crate::patch_spec(cluster, r#"{"cells":3}"#).await?;
    wait_cells(cluster, 3).await?;
    begin_scaling(cluster, 1).await?;
    kill_the_operator(cluster).await?;
    wait_cells(cluster, 1).await?;
    load.finish().await?;
    Ok(())
}

/// Requests this many cells, and returns when the first move has started.
async fn begin_scaling(cluster: &Cluster, cells: usize) -> anyhow::Result<()> {
    let begun = async || {
        let logs = cluster.kubectl("logs -l chatcells.dev/cluster=demo --tail=-1").await?;
        anyhow::Ok(
            logs.lines().filter(|line| line.contains("range move started")).map(str::to_owned).collect::<BTreeSet<_>>(),
        )
    };
    let before = begun().await?;
    cluster.kubectl(&format!("scale chatcluster/demo --replicas={cells}")).await?;
    until("range move started", HEAL_LIMIT, async || Ok(!begun().await?.is_subset(&before))).await?;
    Ok(())
}

pub(crate) async fn wait_cells(cluster: &Cluster, cells: usize) -> anyhow::Result<()> {
    until(&format!("{cells} cells own ranges, and no others are there"), HEAL_LIMIT, async || {
        let all = cluster.get("chatcells").await?;
        let all = all["items"].as_array().cloned().unwrap_or_default();
        Ok(all.len() == cells && all.iter().all(|cell| cell["status"]["ranges"].as_i64() > Some(0)))
    })
    .await?;
    wait_settled(cluster).await.map(drop)
}

/// Takes a cell offline and back with `drain`, as an on-call engineer would.
async fn offline_and_back(cluster: &Cluster, cell: &str) -> anyhow::Result<()> {
    let output = cluster.chatctl(&format!("drain {cell}")).await?;
    ensure!(output.contains(&format!("{cell} is offline")), "{output}");
    // An election may happen in between.
    until("the cluster is ready without it", HEAL_LIMIT, async || {
        let status = cluster.chatctl("status").await?;
        ensure!(status.contains("cluster demo: ready") && status.contains(&format!("{cell} (offline)")), "{status}");
        report(&status);
        Ok(true)
    })
    .await?;
    cluster.kubectl(&format!("chat drain {cell} --undo")).await?;
    until("the cell owns something again", HEAL_LIMIT, async || {
        let cell = cluster.get(&format!("chatcell demo-{cell}")).await?;
        Ok(cell["status"]["ranges"].as_i64().is_some_and(|ranges| ranges > 0))
    })
    .await?;
    Ok(())
}

/// Rebalances on request, with automatic rebalancing turned off.
async fn manual_rebalance(cluster: &Cluster) -> anyhow::Result<()> {
    crate::patch_spec(cluster, r#"{"balance":"manual"}"#).await?;
    for options in ["--dry-run", ""] {
        report(cluster.chatctl(&format!("rebalance {options}")).await?);
        let chat = cluster.get("chatcluster demo").await?;
        let rebalance = &chat["status"]["rebalance"];
        let request = rebalance["asked"].as_str().unwrap_or_default();
        ensure!(rebalance["done"] == true && request.starts_with("dry-run") != options.is_empty(), "{rebalance}");
    }
    report(cluster.chatctl("rebalance --cancel").await?);
    until("the operator has forgotten the rebalance", HEAL_LIMIT, async || {
        Ok(cluster.get("chatcluster demo").await?["status"]["rebalance"].is_null())
    })
    .await?;
    crate::patch_spec(cluster, r#"{"balance":null}"#).await?;
    Ok(())
}

/// A held move is approved, and then reverted.
async fn move_and_revert_a_range(cluster: &Cluster, second: &str) -> anyhow::Result<()> {
    let wait_phase = async |name: &str, phase: &str| {
        until(&format!("the RangeMove {name} is {phase}"), HEAL_LIMIT, async || {
            let range_move = cluster.get(&format!("rangemove {name}")).await?;
            Ok(range_move["status"]["phase"] == *phase)
        })
        .await
    };
    report(timeout(HEAL_LIMIT, cluster.chatctl(&format!("move {RANGE} --to {second}"))).await??.trim());
    let output = cluster.chatctl(&format!("move {RANGE} --to c0 --hold")).await?;
    let wanted = output.split(['/', ' ']).nth(1).with_context(|| format!("no RangeMove is named: {output}"))?;
    wait_phase(wanted, "Held").await?;
    for (state, phase) in [("Go", "Done"), ("Back", "WentBack")] {
        cluster
            .kubectl(&format!(r#"patch rangemove {wanted} --type=merge -p {{"spec":{{"state":"{state}"}}}}"#))
            .await?;
        wait_phase(wanted, phase).await?;
    }
    let status = &cluster.get(&format!("rangemove {wanted}")).await?["status"];
    report(format!("the way there: {} bytes, {} ms", status["copiedBytes"], status["pauseMs"]));
    ensure!(status["copiedBytes"].as_i64() > Some(0), "{status}");
    ensure!(status["pauseMs"].as_i64().is_some_and(|pause| pause < 2_000), "{status}");
    refusal(cluster.chatctl(&format!("move {RANGE} --to c0 --hold -c dmeo")).await, "ChatCluster dmeo not found")?;
    refusal(cluster.chatctl(&format!("move {RANGE} --to c99")).await, "c99 cannot accept ranges")?;
    let refused = cluster.kubectl(r#"get rangemoves -o jsonpath={.items[?(@.spec.to=="c99")].status.phase}"#).await?;
    ensure!(refused == "Refused", "the move to no cell is `{refused}`");
    cluster.kubectl("delete rangemoves --all").await?;
    Ok(())
}

/// The existing replicas must learn of the new ones, one at a time.
pub(crate) async fn five_replicas_and_three_again(cluster: &Cluster) -> anyhow::Result<()> {
    let outcome = scale_replicas(cluster, [5, 3]).await?;
    ensure!(outcome.sender_gap < LEAVING_WAIT_MAX, "a sender waited too long: {outcome:?}");
    Ok(())
}

/// The remaining replica was started without peers, and must restart before others can join it.
pub(crate) async fn one_replica_and_three_again(cluster: &Cluster) -> anyhow::Result<()> {
    scale_replicas(cluster, [1, 3]).await.map(drop)
}

async fn scale_replicas(cluster: &Cluster, numbers: [usize; 2]) -> anyhow::Result<Outcome> {
    let load = Load::start(cluster, "replicas").await?;
    for replicas in numbers {
        crate::patch_spec(cluster, &format!(r#"{{"replicas":{replicas}}}"#)).await?;
        until(&format!("{replicas} replicas serve, and no others are there"), HEAL_LIMIT, async || {
            let chat = cluster.get("chatcluster demo").await?;
            let pods = cluster.get("pods -l chatcells.dev/cell=c0").await?;
            let claims = cluster.get("pvc -l chatcells.dev/cell=c0").await?;
            let count = |list: &serde_json::Value| list["items"].as_array().map_or(0, Vec::len);
            let serve = chat["status"]["replicas"] == format!("{replicas}/{replicas}");
            Ok(serve && (count(&pods), count(&claims)) == (replicas, replicas))
        })
        .await?;
        wait_settled(cluster).await?;
    }
    load.finish().await
}
