//! Deleting a cluster, with and without its data.

use anyhow::ensure;
use e2e_kube::{Cluster, Load, report, until};
use serde_json::Value;

use crate::refusals::refusal;
use crate::{HEAL_LIMIT, patch_spec, wait_settled};

async fn volumes(cluster: &Cluster) -> anyhow::Result<Vec<Value>> {
    let claims = cluster.get("pvc").await?;
    let claims = claims["items"].as_array().cloned().unwrap_or_default();
    Ok(claims.iter().map(|claim| claim["metadata"]["uid"].clone()).collect())
}

async fn no_pods(cluster: &Cluster) -> anyhow::Result<bool> {
    let pods = cluster.get("pods -l chatcells.dev/cluster=demo").await?;
    Ok(pods["items"].as_array().is_some_and(Vec::is_empty))
}

/// The API server refuses the deletion, regardless of the caller.
pub(crate) async fn refused_while_protected(cluster: &Cluster) -> anyhow::Result<()> {
    let protect =
        async |is_enabled: bool| patch_spec(cluster, &format!(r#"{{"deletionProtection":{is_enabled}}}"#)).await;
    protect(true).await?;
    refusal(cluster.kubectl("delete chatcluster demo").await, "set spec.deletionProtection to false first")?;
    protect(false).await?;
    wait_settled(cluster).await?;
    Ok(())
}

/// The volumes are retained, and a new cluster with the same name continues with them.
pub(crate) async fn recreate_on_retained_volumes(cluster: &Cluster) -> anyhow::Result<()> {
    let before = volumes(cluster).await?;
    cluster.kubectl("delete chatcluster demo").await?;
    until("no pod is left", HEAL_LIMIT, async || no_pods(cluster).await).await?;
    ensure!(volumes(cluster).await? == before, "the volumes are not what they were");
    cluster.kubectl("apply -f charts/chatcells/samples/small.yaml").await?;
    wait_settled(cluster).await?;
    ensure!(volumes(cluster).await? == before, "the cluster went on with other volumes");
    Load::start(cluster, "again").await?.finish().await?;
    run_user_commands(cluster).await
}

/// Runs the `users` commands on a user of the load that has just finished.
async fn run_user_commands(cluster: &Cluster) -> anyhow::Result<()> {
    const USER: &str = "again-0a";
    let folder = tempfile::tempdir()?;
    let file = |name: &str| folder.path().join(name).display().to_string();
    let export = async |file: &str| cluster.kubectl(&format!("chat users export {USER} --out {file}")).await;
    let exported = export(&file("before")).await?;
    ensure!(exported.contains(" 1 conversation, ") && !exported.contains(" 0 messages"), "{exported}");
    let located = cluster.kubectl(&format!("chat users locate {USER}")).await?;
    ensure!(located.contains(" is at home in c"), "{located}");
    for command in ["pushes", "revoke"] {
        report(cluster.chatctl(&format!("users {command} {USER}")).await?.trim());
    }
    let erased = cluster.kubectl(&format!("chat users erase {USER} --yes")).await?;
    ensure!(erased.contains("an export of again-0a is now empty"), "{erased}");
    let exported = export(&file("after")).await?;
    ensure!(exported.contains("0 devices, 0 conversations, 0 messages"), "{exported}");
    Ok(())
}

async fn wait_expanded(cluster: &Cluster) -> anyhow::Result<()> {
    wait_settled(cluster).await?;
    until("every volume has grown", HEAL_LIMIT, async || {
        let claims = cluster.get("pvc").await?;
        let mut claims = claims["items"].as_array().into_iter().flatten();
        Ok(claims.all(|claim| claim["status"]["capacity"]["storage"] == "11Gi"))
    })
    .await?;
    Ok(())
}

pub(crate) async fn delete_everything(cluster: &Cluster) -> anyhow::Result<()> {
    patch_spec(cluster, r#"{"storage":{"size":"11Gi","whenDeleted":"Delete"}}"#).await?;
    wait_expanded(cluster).await?;
    refusal(patch_spec(cluster, r#"{"storage":{"size":"9Gi"}}"#).await, "volumes cannot shrink")?;
    cluster.kubectl("delete chatcluster demo").await?;
    until("no volume and no secret is left", HEAL_LIMIT, async || {
        let left = cluster.get("pvc,secrets,configmaps -l chatcells.dev/cluster=demo").await?;
        Ok(no_pods(cluster).await? && left["items"].as_array().is_some_and(Vec::is_empty))
    })
    .await?;
    cluster.helm("uninstall chatcells --wait --timeout 60s").await?;
    until("nothing is left", HEAL_LIMIT, async || {
        let left = cluster.get("all,pvc,pdb,networkpolicies,leases,roles,rolebindings").await?;
        Ok(left["items"].as_array().is_some_and(Vec::is_empty))
    })
    .await?;
    Ok(())
}

/// Removes a team's installation, to make room for the scenarios that need the whole Kubernetes cluster.
pub(crate) async fn remove_team(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.kubectl("delete chatcluster demo").await?;
    cluster.helm("uninstall chatcells").await?;
    until("no pod is left", HEAL_LIMIT, async || no_pods(cluster).await).await?;
    cluster.kubectl(&format!("delete namespace {} --wait=false", cluster.namespace())).await.map(drop)
}

/// A first installation, without any earlier chart.
pub(crate) async fn fresh_install(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.kubectl("delete -f crds/generated/chatcells.yaml").await?;
    cluster.helm("install chatcells charts/chatcells --create-namespace").await?;
    cluster.kubectl("apply -f charts/chatcells/samples/small.yaml").await?;
    cluster.kubectl("wait --for=condition=Ready chatcluster/demo --timeout=60s").await.map(drop)
}
