//! Another image, one replica at a time, though the operator dies half-way; and another chart.

use std::time::Duration;

use anyhow::ensure;
use e2e_kube::{Cluster, Load, until};

use crate::deaths::kill_the_operator;
use crate::install::may;
use crate::runbook::says;
use crate::{HEAL_LIMIT, settles, wish};

const NEXT: &str = "docker.io/chatcells/cell:next";

/// What a sender feels: leadership changes hands once, in order.
const PAUSE_MAX: Duration = Duration::from_secs(2);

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

/// Back to the previous chart, whose rights are too few for this operator, and on to all namespaces. No replica notices.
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
