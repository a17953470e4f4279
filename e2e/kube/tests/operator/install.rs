//! The first day: the chart, its rights, a cluster.

use std::time::Duration;

use anyhow::ensure;
use e2e_kube::{Cluster, Load};
use tokio::time::Instant;

use crate::{is_settled, settles};

/// From `apply` to `Ready`, with the images on the nodes.
const READY_MAX: Duration = Duration::from_secs(20);

/// As it was before its version was raised.
const PREVIOUS_CHART: &str = "e2e/kube/tests/operator/chatcells-0.1.0.tgz";

/// By way of the previous chart, as `docs/kubernetes.md` says that one upgrades.
pub(crate) async fn the_operator(cluster: &Cluster) -> anyhow::Result<()> {
    let namespace = r#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"chat","labels":{"pod-security.kubernetes.io/enforce":"restricted"}}}"#;
    cluster.kubectl_with("apply -f -", namespace).await?;
    cluster.helm(&format!("install chatcells {PREVIOUS_CHART} -n chat")).await?;
    cluster.kubectl("apply --server-side --force-conflicts -f crds/generated/chatcells.yaml").await?;
    cluster.helm("upgrade chatcells charts/chatcells -n chat --wait --timeout 60s").await?;
    Ok(())
}

/// Whether the operator has a right.
pub(crate) async fn may(cluster: &Cluster, what: &str) -> bool {
    let asked = format!("auth can-i {what} --as=system:serviceaccount:chat:chatcells-operator");
    cluster.kubectl(&asked).await.is_ok_and(|said| said.trim() == "yes")
}

/// What it needs, and no more.
pub(crate) async fn few_rights(cluster: &Cluster) -> anyhow::Result<()> {
    for what in ["patch statefulsets.apps -n chat", "get secrets -n chat"] {
        ensure!(may(cluster, what).await, "the operator may not {what}");
    }
    for what in [
        "list secrets -n chat",
        "get secrets -n default",
        "create pods -n chat",
        "create pods --subresource=exec -n chat",
        "create rolebindings.rbac.authorization.k8s.io -n chat",
        "delete chatclusters.chatcells.dev -n chat",
        "list nodes",
    ] {
        ensure!(!may(cluster, what).await, "the operator may {what}");
    }
    Ok(())
}

pub(crate) async fn a_small_cluster(cluster: &Cluster) -> anyhow::Result<()> {
    let began = Instant::now();
    cluster.kubectl("apply -n chat -f charts/chatcells/samples/small.yaml").await?;
    cluster.kubectl("wait -n chat --for=condition=Ready chatcluster/demo --timeout=60s").await?;
    let took = began.elapsed();
    println!("{:>6.1} s  from apply to Ready", took.as_secs_f64());
    ensure!(took < READY_MAX, "it took {took:?} to be ready");
    settles(cluster).await?;
    Load::start(cluster, "first").await?.end().await?;
    ensure!(is_settled(cluster).await?, "a quiet cluster is as wished");
    Ok(())
}
