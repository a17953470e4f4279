//! A rolling update to another image, during which the operator is killed, and an upgrade of the chart.

use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, until};
use tokio::time::sleep;

use crate::deaths::kill_the_operator;
use crate::install::may;
use crate::runbook::says;
use crate::sizes::has_cells;
use crate::{HEAL_LIMIT, settles, wish};

const NEXT: &str = "docker.io/chatcells/cell:next";

/// The longest pause for senders, who see one orderly leadership transfer.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// An upgrade that was not halted would have restarted the next replica by then.
const HALTED_FOR: Duration = Duration::from_secs(10);

pub(crate) async fn one_replica_at_a_time(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "upgrade").await?;
    let renewed = async || {
        let images = cluster
            .kubectl("get pods -l chatcells.dev/cluster=demo -o jsonpath={.items[*].spec.containers[0].image}")
            .await?;
        anyhow::Ok(images.matches(NEXT).count())
    };
    wish(cluster, &format!(r#"{{"image":"{NEXT}"}}"#)).await?;
    until("a pod runs the next image", HEAL_LIMIT, async || Ok(renewed().await? > 0)).await?;
    kill_the_operator(cluster).await?;
    cluster.kubectl("wait --for=condition=Ready chatcluster/demo --timeout=90s").await?;
    ensure!(renewed().await? == 3, "it says Ready in the middle of an upgrade");
    settles(cluster).await?;
    let outcome = load.end().await?;
    ensure!(outcome.longest_gap < PAUSE_MAX, "nobody was answered for {:?}", outcome.longest_gap);
    let failed = cluster.kubectl("get events --field-selector=reason=FailedPreStopHook").await?;
    ensure!(failed.is_empty(), "a replica was not drained: {failed}");
    Ok(())
}

/// An image that cannot be pulled, exits immediately or hangs affects only one of nine replicas until it is reverted. A
/// working image is rolled out to the whole first cell before any other.
pub(crate) async fn by_way_of_a_canary(cluster: &Cluster) -> anyhow::Result<()> {
    let of_pods = async |field: &str, cells: &str| {
        let line = format!(
            "get pods -l chatcells.dev/cluster=demo,chatcells.dev/cell{cells} -o jsonpath={{.items[*].{field}}}"
        );
        anyhow::Ok(cluster.kubectl(&line).await?.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
    };
    let images = async || of_pods("spec.containers[0].image", "").await;
    let goes_to = async |image: &str| wish(cluster, &format!(r#"{{"image":"{image}"}}"#)).await;
    wish(cluster, r#"{"cells":3}"#).await?;
    has_cells(cluster, 3).await?;
    let load = Load::start(cluster, "canary").await?;
    let good = images().await?.pop().context("there are pods")?;
    let held = cluster.kubectl("get node n1 -o jsonpath={.status.images[*].names[*]}").await?;
    let hangs = held.split(' ').find(|name| name.contains("/pause:")).context("a node has the image of sandboxes")?;
    for bad in ["127.0.0.1:9/cell:missing", concat!("docker.io/chatcells/operator:", env!("CARGO_PKG_VERSION")), hangs]
    {
        goes_to(bad).await?;
        let hit = async || anyhow::Ok(images().await?.iter().filter(|image| *image == bad).count());
        until(&format!("a pod has {bad}"), HEAL_LIMIT, async || Ok(hit().await? > 0)).await?;
        sleep(HALTED_FOR).await;
        says(cluster, "Degraded", "ReplicasDown").await?;
        ensure!(hit().await? == 1, "the upgrade went on: {:?}", images().await?);
        goes_to(&good).await?;
        settles(cluster).await?;
    }

    let next = if good == NEXT { concat!("docker.io/chatcells/cell:", env!("CARGO_PKG_VERSION")) } else { NEXT };
    goes_to(next).await?;
    until("all pods run the next image", HEAL_LIMIT * 2, async || Ok(images().await? == [next; 9])).await?;
    settles(cluster).await?;
    let made = async |cells| of_pods("metadata.creationTimestamp", cells).await;
    let (canary, others) = (made("=c0").await?, made("!=c0").await?);
    ensure!(canary.iter().max() <= others.iter().min(), "c0 was renewed at {canary:?}, and the others at {others:?}");
    load.end().await?;
    wish(cluster, r#"{"cells":1}"#).await?;
    has_cells(cluster, 1).await
}

/// Rolls back to the previous chart, whose RBAC permissions are insufficient for this operator, and then upgrades to
/// all namespaces. No replica restarts.
pub(crate) async fn of_the_chart(cluster: &Cluster) -> anyhow::Result<()> {
    const UPGRADE: &str = "upgrade chatcells charts/chatcells --wait --timeout 90s --set allNamespaces=";
    let pods =
        async || cluster.kubectl("get pods -l chatcells.dev/cluster=demo -o jsonpath={.items[*].metadata.uid}").await;
    let (before, load) = (pods().await?, Load::start(cluster, "chart").await?);
    cluster.helm("rollback chatcells 1").await?;
    wish(cluster, r#"{"paused":false}"#).await?;
    says(cluster, "Blocked", "Forbidden").await?;
    cluster.helm(&format!("{UPGRADE}true")).await?;
    settles(cluster).await?;

    let spec = r#"{"replicas":1,"placement":{"zones":["zone-2"]},"imagePullSecrets":["registry"],"storage":{"whenDeleted":"Delete"}}"#;
    cluster.kubectl_with("apply -n default -f -", &crate::refusals::chat_cluster("other", spec)).await?;
    cluster.kubectl("wait -n default --for=condition=Blocked chatcluster/other --timeout=60s").await?;
    cluster.helm(&format!("{UPGRADE}true,secretNamespaces={{default}}")).await?;
    cluster.kubectl("wait -n default --for=condition=Ready chatcluster/other --timeout=60s").await?;
    for what in ["get secrets", "get configmaps", "create statefulsets.apps", "delete pods", "delete pvc"] {
        ensure!(!may(cluster, &format!("{what} -n kube-system")).await, "the operator may {what} where nobody let it");
    }
    let fields = "{.spec.nodeName},{.spec.serviceAccountName},{.spec.imagePullSecrets[0].name}";
    let pod = cluster.kubectl(&format!("get -n default pod other-c0-0 -o jsonpath={fields}")).await?;
    ensure!(pod == "n2,other-replicas,registry", "{pod}");
    cluster.kubectl("delete -n default chatcluster other").await?;

    cluster.helm(&format!("{UPGRADE}false")).await?;
    settles(cluster).await?;
    ensure!(pods().await? == before, "replicas were restarted");
    load.end().await?;
    Ok(())
}
