//! A rolling update to another image, during which the operator is killed, and an upgrade of the chart.

use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, until};
use tokio::time::sleep;

use crate::failures::kill_the_operator;
use crate::install::can_i;
use crate::runbook::wait_condition;
use crate::scaling::wait_cells;
use crate::{HEAL_LIMIT, patch_spec, wait_settled};

const NEXT: &str = "docker.io/chatcells/cell:next";

/// The longest pause for senders, who see one orderly leadership transfer.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// An upgrade that was not halted would have restarted the next replica by then.
const HALTED_FOR: Duration = Duration::from_secs(10);

pub(crate) async fn one_replica_at_a_time(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "upgrade").await?;
    let updated = async || {
        let images = cluster
            .kubectl("get pods -l chatcells.dev/cluster=demo -o jsonpath={.items[*].spec.containers[0].image}")
            .await?;
        anyhow::Ok(images.matches(NEXT).count())
    };
    patch_spec(cluster, &format!(r#"{{"image":"{NEXT}"}}"#)).await?;
    until("a pod runs the next image", HEAL_LIMIT, async || Ok(updated().await? > 0)).await?;
    kill_the_operator(cluster).await?;
    cluster.kubectl("wait --for=condition=Ready chatcluster/demo --timeout=90s").await?;
    ensure!(updated().await? == 3, "it says Ready in the middle of an upgrade");
    wait_settled(cluster).await?;
    let outcome = load.finish().await?;
    ensure!(outcome.longest_gap < PAUSE_MAX, "nobody was answered for {:?}", outcome.longest_gap);
    let failed = cluster.kubectl("get events --field-selector=reason=FailedPreStopHook").await?;
    ensure!(failed.is_empty(), "a replica was not drained: {failed}");
    Ok(())
}

/// An image that cannot be pulled, exits immediately or hangs affects only one of nine replicas until it is reverted. A
/// working image is rolled out to the whole first cell before any other.
pub(crate) async fn canary(cluster: &Cluster) -> anyhow::Result<()> {
    let pod_fields = async |field: &str, cells: &str| {
        let line = format!(
            "get pods -l chatcells.dev/cluster=demo,chatcells.dev/cell{cells} -o jsonpath={{.items[*].{field}}}"
        );
        anyhow::Ok(cluster.kubectl(&line).await?.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
    };
    let images = async || pod_fields("spec.containers[0].image", "").await;
    let set_image = async |image: &str| patch_spec(cluster, &format!(r#"{{"image":"{image}"}}"#)).await;
    patch_spec(cluster, r#"{"cells":3}"#).await?;
    wait_cells(cluster, 3).await?;
    let load = Load::start(cluster, "canary").await?;
    let good = images().await?.pop().context("there are pods")?;
    let held = cluster.kubectl("get node n1 -o jsonpath={.status.images[*].names[*]}").await?;
    let hangs = held.split(' ').find(|name| name.contains("/pause:")).context("a node has the image of sandboxes")?;
    for bad in ["127.0.0.1:9/cell:missing", concat!("docker.io/chatcells/operator:", env!("CARGO_PKG_VERSION")), hangs]
    {
        set_image(bad).await?;
        let hit = async || anyhow::Ok(images().await?.iter().filter(|image| *image == bad).count());
        until(&format!("a pod has {bad}"), HEAL_LIMIT, async || Ok(hit().await? > 0)).await?;
        sleep(HALTED_FOR).await;
        wait_condition(cluster, "Degraded", "ReplicasDown").await?;
        ensure!(hit().await? == 1, "the upgrade went on: {:?}", images().await?);
        set_image(&good).await?;
        wait_settled(cluster).await?;
    }

    let next = if good == NEXT { concat!("docker.io/chatcells/cell:", env!("CARGO_PKG_VERSION")) } else { NEXT };
    set_image(next).await?;
    until("all pods run the next image", HEAL_LIMIT * 2, async || Ok(images().await? == [next; 9])).await?;
    wait_settled(cluster).await?;
    let created_at = async |cells| pod_fields("metadata.creationTimestamp", cells).await;
    let (canary, others) = (created_at("=c0").await?, created_at("!=c0").await?);
    ensure!(canary.iter().max() <= others.iter().min(), "c0 was renewed at {canary:?}, and the others at {others:?}");
    load.finish().await?;
    patch_spec(cluster, r#"{"cells":1}"#).await?;
    wait_cells(cluster, 1).await
}

/// Rolls back to the previous chart, whose RBAC permissions are insufficient for this operator, and then upgrades to
/// all namespaces. No replica restarts.
pub(crate) async fn chart_rollback_and_upgrade(cluster: &Cluster) -> anyhow::Result<()> {
    const UPGRADE: &str = "upgrade chatcells charts/chatcells --wait --timeout 90s --set allNamespaces=";
    let pods =
        async || cluster.kubectl("get pods -l chatcells.dev/cluster=demo -o jsonpath={.items[*].metadata.uid}").await;
    let (before, load) = (pods().await?, Load::start(cluster, "chart").await?);
    cluster.helm("rollback chatcells 1").await?;
    patch_spec(cluster, r#"{"paused":false}"#).await?;
    wait_condition(cluster, "Blocked", "Forbidden").await?;
    cluster.helm(&format!("{UPGRADE}true")).await?;
    wait_settled(cluster).await?;

    let spec = r#"{"replicas":1,"placement":{"zones":["zone-2"]},"imagePullSecrets":["registry"],"storage":{"whenDeleted":"Delete"}}"#;
    cluster.kubectl_with("apply -n default -f -", &crate::refusals::chat_cluster("other", spec)).await?;
    cluster.kubectl("wait -n default --for=condition=Blocked chatcluster/other --timeout=60s").await?;
    cluster.helm(&format!("{UPGRADE}true,secretNamespaces={{default}}")).await?;
    cluster.kubectl("wait -n default --for=condition=Ready chatcluster/other --timeout=60s").await?;
    for what in ["get secrets", "get configmaps", "create statefulsets.apps", "delete pods", "delete pvc"] {
        ensure!(
            !can_i(cluster, &format!("{what} -n kube-system")).await,
            "the operator may {what} where nobody let it"
        );
    }
    let fields = "{.spec.nodeName},{.spec.serviceAccountName},{.spec.imagePullSecrets[0].name}";
    let pod = cluster.kubectl(&format!("get -n default pod other-c0-0 -o jsonpath={fields}")).await?;
    ensure!(pod == "n2,other-replicas,registry", "{pod}");
    cluster.kubectl("delete -n default chatcluster other").await?;

    cluster.helm(&format!("{UPGRADE}false")).await?;
    wait_settled(cluster).await?;
    ensure!(pods().await? == before, "replicas were restarted");
    load.finish().await?;
    Ok(())
}
