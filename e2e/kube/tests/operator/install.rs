//! Installation: the chart, its RBAC permissions, and a first cluster.

use std::time::Duration;

use anyhow::ensure;
use e2e_kube::{Cluster, Load, report_time};
use serde_json::json;
use tokio::time::Instant;

use crate::refusals::chat_cluster;
use crate::{is_settled, wait_settled};

/// From `apply` to `Ready`, with the images on the nodes.
const READY_MAX: Duration = Duration::from_secs(20);

/// The chart as it was before its version was raised.
pub(crate) const PREVIOUS_CHART: &str = "e2e/kube/tests/operator/chatcells-0.1.0.tgz";

/// Makes [`PREVIOUS_CHART`] run the images under test. The nodes have none with its own `appVersion`.
pub(crate) const CURRENT_IMAGES: &str =
    concat!("--set image.tag=", env!("CARGO_PKG_VERSION"), ",cellImage.tag=", env!("CARGO_PKG_VERSION"));

/// Installs the previous chart, and upgrades it as `docs/operations/upgrades.md` describes.
pub(crate) async fn the_operator(cluster: &Cluster) -> anyhow::Result<()> {
    create_namespace(cluster).await?;
    cluster.helm(&format!("install chatcells {PREVIOUS_CHART} {CURRENT_IMAGES}")).await?;
    cluster.kubectl("apply --server-side --force-conflicts -f crds/generated/chatcells.yaml").await?;
    cluster.helm("upgrade chatcells charts/chatcells --reset-values --wait --timeout 60s").await?;
    Ok(())
}

/// Another team's operator and chat, in a namespace of their own.
pub(crate) async fn for_another_team(cluster: &Cluster) -> anyhow::Result<()> {
    create_namespace(cluster).await?;
    cluster.helm("install chatcells charts/chatcells --set replicas=1").await?;
    // With the default of half a core per replica, the nodes have room for only one team.
    let chat = chat_cluster("demo", r#"{"resources":{"cpu":"50m"}}"#);
    // The cluster is part of the team's own chart. Helm waits by the rules of kstatus, as Flux does.
    let chart = tempfile::tempdir()?;
    std::fs::create_dir(chart.path().join("templates"))?;
    std::fs::write(chart.path().join("Chart.yaml"), "{ apiVersion: v2, name: team, version: 1.0.0 }")?;
    std::fs::write(chart.path().join("templates/chat.yaml"), chat)?;
    cluster.helm(&format!("install team {} --wait --timeout 90s", chart.path().display())).await?;
    let chat = cluster.get("chatcluster demo").await?;
    ensure!(chat["status"]["cells"] == 1, "helm has not waited: {}", chat["status"]);
    wait_settled(cluster).await.map(drop)
}

pub(crate) async fn create_namespace(cluster: &Cluster) -> anyhow::Result<String> {
    let metadata =
        json!({ "name": cluster.namespace(), "labels": { "pod-security.kubernetes.io/enforce": "restricted" } });
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": metadata });
    cluster.kubectl_with("apply -f -", &namespace.to_string()).await
}

/// Whether the operator has this RBAC permission.
pub(crate) async fn can_i(cluster: &Cluster, what: &str) -> bool {
    let line = format!("auth can-i {what} --as=system:serviceaccount:{}:chatcells-operator", cluster.namespace());
    cluster.kubectl(&line).await.is_ok_and(|output| output.trim() == "yes")
}

/// The operator has the permissions that it needs, and no more.
pub(crate) async fn least_privilege(cluster: &Cluster) -> anyhow::Result<()> {
    for what in ["patch statefulsets.apps", "get secrets"] {
        ensure!(can_i(cluster, what).await, "the operator may not {what}");
    }
    for what in [
        "list secrets",
        "get secrets -n default",
        "create pods -n default",
        "create pods --subresource=exec",
        "create rolebindings.rbac.authorization.k8s.io",
        "delete chatclusters.chatcells.dev",
        "list nodes",
    ] {
        ensure!(!can_i(cluster, what).await, "the operator may {what}");
    }
    Ok(())
}

pub(crate) async fn a_small_cluster(cluster: &Cluster) -> anyhow::Result<()> {
    let began = Instant::now();
    cluster.kubectl("apply -f charts/chatcells/samples/small.yaml").await?;
    cluster.kubectl("wait --for=condition=Ready chatcluster/demo --timeout=60s").await?;
    let took = began.elapsed();
    report_time(took, "from apply to Ready");
    ensure!(took < READY_MAX, "it took {took:?} to be ready");
    wait_settled(cluster).await?;
    Load::start(cluster, "first").await?.finish().await?;
    ensure!(is_settled(cluster).await?, "a quiet cluster is as wished");
    Ok(())
}
