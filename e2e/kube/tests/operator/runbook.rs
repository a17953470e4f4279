//! Causes failures that need an administrator, and resolves them as `docs/operations/troubleshooting.md` describes.

use std::sync::OnceLock;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, report, until};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::data_protection::export;
use crate::refusals::{chat_cluster, refusal};
use crate::scaling::wait_cells;
use crate::{HEAL_LIMIT, leader, patch_spec, patch_spec_of, wait_settled};

const VICTIMS: [&str; 2] = ["demo-c0-1", "demo-c0-2"];

/// The CRDs were upgraded, but the operator was not. The previous status is kept.
pub(crate) async fn a_field_of_a_later_version(cluster: &Cluster) -> anyhow::Result<()> {
    const FIELD: &str = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/later";
    let define = async |op: &str| {
        let patch = json!([{ "op": op, "path": FIELD, "value": { "type": "boolean" } }]);
        cluster.kubectl(&format!("patch crd chatclusters.chatcells.dev --type=json -p {patch}")).await
    };
    define("add").await?;
    until("the field is taken", HEAL_LIMIT, async || {
        patch_spec(cluster, r#"{"later":true}"#).await?;
        Ok(cluster.get("chatcluster demo").await?["spec"]["later"] == true)
    })
    .await?;
    ensure!(
        wait_condition_of(cluster, "demo", "Blocked", "InvalidSpec").await?.contains("field later"),
        "the field is not named"
    );
    wait_condition(cluster, "Available", "Serving").await?;
    refusal(cluster.chatctl("status").await, "cluster demo: not ready: ")?;
    patch_spec(cluster, r#"{"later":null}"#).await?;
    define("remove").await?;
    wait_settled(cluster).await.map(drop)
}

/// A volume is lost before its cell's bootstrap is recorded. That window is a fraction of a second, so the test resets
/// the cluster-state ConfigMap to it.
pub(crate) async fn an_initial_member_is_lost(cluster: &Cluster) -> anyhow::Result<()> {
    let begin = async || {
        cluster.kubectl_with("apply -f -", &chat_cluster("young", r#"{"replicas":1}"#)).await?;
        wait_condition_of(cluster, "young", "Ready", "AsWished").await
    };
    begin().await?;
    delete_with_volumes(cluster, &["young-c0-0"]).await?;
    wait_condition_of(cluster, "young", "Blocked", "QuorumLost").await?;
    cluster.kubectl(r#"patch configmap/young-cells --type=merge -p {"data":{"c0.founded":null}}"#).await?;
    // The operator does not watch that ConfigMap, so this triggers a reconciliation.
    patch_spec_of(cluster, "young", r#"{"paused":false}"#).await?;
    wait_condition_of(cluster, "young", "Blocked", "FoundingOnce").await?;
    delete_cluster(cluster, "young").await?;
    begin().await?;
    delete_cluster(cluster, "young").await
}

/// Every cell is offline, so no cell can accept their ranges.
pub(crate) async fn all_cells_are_offline(cluster: &Cluster) -> anyhow::Result<()> {
    patch_spec(cluster, r#"{"offline":["c0"]}"#).await?;
    wait_condition(cluster, "Blocked", "NobodyTakes").await?;
    patch_spec(cluster, r#"{"offline":null}"#).await?;
    wait_settled(cluster).await?;
    Ok(())
}

/// Five replicas on three nodes, and no two of them may share one.
pub(crate) async fn replicas_are_unschedulable(cluster: &Cluster) -> anyhow::Result<()> {
    patch_spec(cluster, r#"{"replicas":5,"placement":{"spread":"Required"}}"#).await?;
    wait_condition(cluster, "Degraded", "NoNodeTakes").await?;
    patch_spec(cluster, r#"{"replicas":null,"placement":null}"#).await?;
    wait_settled(cluster).await?;
    Ok(())
}

/// One replica fails to restart. The others keep serving, and the rolling update waits for it.
pub(crate) async fn a_missing_secret(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "secret").await?;
    patch_spec(cluster, r#"{"gateway":{"tlsSecret":"nowhere"}}"#).await?;
    wait_condition(cluster, "Degraded", "ReplicasDown").await?;
    patch_spec(cluster, r#"{"gateway":null}"#).await?;
    wait_settled(cluster).await?;
    load.finish().await?;
    Ok(())
}

/// Corrupts the operator's ConfigMap and Secret, and restores them.
pub(crate) async fn operator_state_is_corrupt(cluster: &Cluster) -> anyhow::Result<()> {
    for (object, key, reason) in
        [("configmap/demo-cells", "nextCell", "RecordDamaged"), ("secret/demo-keys", "peer-token", "KeysUnusable")]
    {
        let good = cluster.get(object).await?["data"][key].clone();
        let write = async |value: Value, mark: &str| {
            cluster.kubectl(&format!("patch {object} --type=merge -p {}", json!({ "data": { key: value } }))).await?;
            // The operator watches neither object. The annotation makes it read them now instead of within ten minutes.
            cluster.kubectl(&format!("annotate chatcluster/demo --overwrite tried={mark}")).await
        };
        write(json!("junk"), "spoiled").await?;
        wait_condition(cluster, "Blocked", reason).await?;
        refusal(timeout(HEAL_LIMIT, cluster.chatctl("restore c0 --accept-loss")).await?, "cannot reconcile")?;
        write(good, "mended").await?;
        wait_settled(cluster).await?;
    }
    Ok(())
}

/// A quota forbids what the spec requires.
pub(crate) async fn kubernetes_refuses(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.kubectl("create quota ports --hard=services.nodeports=0").await?;
    cluster.kubectl("wait quota/ports --for=jsonpath={.status.hard} --timeout=60s").await?;
    patch_spec(cluster, r#"{"gateway":{"type":"NodePort"}}"#).await?;
    let why = wait_condition_of(cluster, "demo", "Progressing", "Failing").await?;
    ensure!(why.matches("exceeded quota").count() == 1, "the API server's words are not there once");
    let status = cluster.chatctl("status").await;
    ensure!(status.as_ref().is_err_and(|error| error.to_string().contains("not ready: ")), "its status is {status:?}");
    cluster.kubectl("delete quota/ports").await?;
    wait_settled(cluster).await?;
    patch_spec(cluster, r#"{"gateway":null}"#).await?;
    wait_settled(cluster).await.map(drop)
}

/// Two of three PVCs are deleted. Their volumes were retained, and are bound again.
pub(crate) async fn most_pvcs_are_deleted(cluster: &Cluster) -> anyhow::Result<()> {
    Load::start(cluster, "volumes").await?.finish().await?;
    let messages = export(cluster, "volumes").await?;
    let mut volumes = Vec::new();
    for victim in VICTIMS {
        let claim = cluster.get(&format!("pvc data-{victim}")).await?;
        let volume = claim["spec"]["volumeName"].as_str().context("the claim has a volume")?.to_owned();
        let keep = r#"{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}"#;
        cluster.kubectl(&format!("patch pv {volume} --type=merge -p {keep}")).await?;
        volumes.push((victim, volume));
    }
    // Otherwise the first replica would be rebuilt from its peers before the second volume is deleted.
    cluster.kubectl("cordon n1 n2 n3").await?;
    delete_with_volumes(cluster, &VICTIMS).await?;
    until("both volumes are given up", HEAL_LIMIT, async || {
        let mut released = 0;
        for (_, volume) in &volumes {
            released += usize::from(cluster.get(&format!("pv {volume}")).await?["status"]["phase"] == "Released");
        }
        Ok(released == volumes.len())
    })
    .await?;
    cluster.kubectl("uncordon n1 n2 n3").await?;
    wait_condition(cluster, "Degraded", "QuorumLost").await?;
    wait_condition(cluster, "Blocked", "QuorumLost").await?;

    for (victim, volume) in &volumes {
        let claim = json!({ "namespace": cluster.namespace(), "name": format!("data-{victim}") });
        let patch = format!(r#"[{{"op":"replace","path":"/spec/claimRef","value":{claim}}}]"#);
        cluster.kubectl(&format!("patch pv {volume} --type=json -p {patch}")).await?;
    }
    // A pod that is scheduled before its PVC is bound may land on a different node than its volume, and never start.
    cluster.kubectl("cordon n1 n2 n3").await?;
    delete_with_volumes(cluster, &VICTIMS).await?;
    until("the claims have the volumes that were kept", HEAL_LIMIT, async || {
        let mut bound = 0;
        for (victim, volume) in &volumes {
            let claim = cluster.get(&format!("pvc data-{victim}")).await?;
            bound += usize::from(claim["spec"]["volumeName"] == **volume && claim["status"]["phase"] == "Bound");
        }
        Ok(bound == volumes.len())
    })
    .await?;
    cluster.kubectl("uncordon n1 n2 n3").await?;
    wait_settled(cluster).await?;
    // The new PVCs count as copies, so the cell is in a new era, with every message.
    ensure!(export(cluster, "volumes").await? == messages);
    Load::start(cluster, "reattached").await?.finish().await?;
    Ok(())
}

/// Two of three volumes are lost permanently. The cell is recovered from the leader's.
pub(crate) async fn most_volumes_are_lost(cluster: &Cluster) -> anyhow::Result<()> {
    let leader = leader(cluster).await?;
    // This recovery is premature. It must not run later, when the volumes are lost.
    let command = format!("restore c0 --accept-loss --from {}", leader.trim_start_matches("demo-"));
    refusal(timeout(HEAL_LIMIT, cluster.chatctl(&command)).await?, "does not need recovery")?;
    let lost: Vec<&str> =
        ["demo-c0-0", "demo-c0-1", "demo-c0-2"].into_iter().filter(|replica| *replica != leader).collect();
    lose_together(cluster, "demo", &lost).await?;
    // It is refused while a new replica has not reported yet that its volume is empty.
    until("the cell is recovered", HEAL_LIMIT, async || {
        cluster.kubectl(&format!("chat {command}")).await.map(|_| true)
    })
    .await?;
    wait_settled(cluster).await?;
    Load::start(cluster, "recovered").await?.finish().await?;
    Ok(())
}

/// Like [`most_volumes_are_lost`], with a second cell, whose ranges are passed to the recovering replicas.
pub(crate) async fn one_of_two_cells_is_lost(cluster: &Cluster) -> anyhow::Result<()> {
    patch_spec(cluster, r#"{"cells":2}"#).await?;
    wait_cells(cluster, 2).await?;
    most_volumes_are_lost(cluster).await?;
    let arguments = cluster.kubectl("get pod demo-c0-0 -o jsonpath={.spec.containers[0].args}").await?;
    ensure!(arguments.contains("--recover-claims="), "{arguments}");
    patch_spec(cluster, r#"{"cells":1}"#).await?;
    wait_cells(cluster, 1).await
}

/// Nothing is left of one of two cells. It starts again empty.
pub(crate) async fn a_lost_cell_restarts_empty(cluster: &Cluster) -> anyhow::Result<()> {
    patch_spec(cluster, r#"{"cells":2}"#).await?;
    wait_cells(cluster, 2).await?;
    let cells = async || cluster.kubectl("get chatcells -o jsonpath={.items[*].spec.cell}").await;
    let before = cells().await?;
    let lost = before.split_whitespace().find(|cell| *cell != "c0").context("there is no second cell")?;
    let pods = [0, 1, 2].map(|ordinal| format!("demo-{lost}-{ordinal}"));
    lose_together(cluster, "demo", &pods.each_ref().map(String::as_str)).await?;
    refusal(cluster.kubectl(&format!("chat restore {lost} --accept-loss")).await, "--from nothing")?;
    // It is refused while a new replica has not reported yet that its volume is empty.
    let command = format!("chat restore {lost} --accept-loss --from nothing");
    until("the cell starts again", HEAL_LIMIT, async || cluster.kubectl(&command).await.map(|_| true)).await?;
    let restore = cluster.get("chatcluster demo").await?["status"]["restore"].take();
    ensure!(restore["cells"] == json!([lost]) && restore["emptyRanges"][0].is_string(), "{restore}");
    wait_cells(cluster, 2).await?;
    Load::start(cluster, "given-up").await?.finish().await?;
    patch_spec(cluster, r#"{"cells":1}"#).await?;
    wait_cells(cluster, 1).await
}

/// Deletes these replicas' volumes together, and waits until the operator reports the loss of quorum.
pub(crate) async fn lose_together(cluster: &Cluster, chat: &str, lost: &[&str]) -> anyhow::Result<()> {
    let claims = async || {
        let mut uids = Vec::new();
        for victim in lost {
            let claim = cluster.kubectl(&format!("get pvc data-{victim} --ignore-not-found -o json")).await?;
            uids.push(serde_json::from_str::<Value>(&claim).unwrap_or_default()["metadata"]["uid"].clone());
        }
        anyhow::Ok(uids)
    };
    let before = claims().await?;
    cluster.kubectl("cordon n1 n2 n3").await?;
    delete_with_volumes(cluster, lost).await?;
    until("the volumes are gone", HEAL_LIMIT, async || {
        Ok(claims().await?.iter().zip(&before).all(|(now, before)| now != before))
    })
    .await?;
    cluster.kubectl("uncordon n1 n2 n3").await?;
    wait_condition_of(cluster, chat, "Blocked", "QuorumLost").await.map(drop)
}

pub(crate) async fn delete_with_volumes(cluster: &Cluster, victims: &[&str]) -> anyhow::Result<()> {
    let objects: Vec<String> = victims.iter().map(|victim| format!("pvc/data-{victim} pod/{victim}")).collect();
    cluster.kubectl(&format!("delete {} --wait=false", objects.join(" "))).await?;
    Ok(())
}

/// Waits until `demo` has a true condition of this type and reason.
pub(crate) async fn wait_condition(cluster: &Cluster, kind: &str, reason: &str) -> anyhow::Result<()> {
    wait_condition_of(cluster, "demo", kind, reason).await.map(drop)
}

/// Like [`wait_condition`], for any cluster. Returns the condition's message.
pub(crate) async fn wait_condition_of(
    cluster: &Cluster,
    chat: &str,
    kind: &str,
    reason: &str,
) -> anyhow::Result<String> {
    let message = OnceLock::new();
    until(&format!("{kind} says {reason}"), HEAL_LIMIT, async || {
        let chat = cluster.get(&format!("chatcluster {chat}")).await?;
        let mut conditions = chat["status"]["conditions"].as_array().into_iter().flatten();
        let condition =
            conditions.find(|one| one["type"] == *kind && one["reason"] == *reason && one["status"] == "True");
        Ok(condition.is_some_and(|one| message.set(one["message"].to_string()).is_ok()))
    })
    .await?;
    let message = message.into_inner().context("it was said")?;
    report(&message);
    Ok(message)
}

/// Deletes a cluster and its retained PVCs, ConfigMaps and Secrets.
pub(crate) async fn delete_cluster(cluster: &Cluster, chat: &str) -> anyhow::Result<()> {
    cluster.kubectl(&format!("delete chatcluster {chat}")).await?;
    cluster.kubectl(&format!("delete pvc,configmap,secret -l chatcells.dev/cluster={chat}")).await.map(drop)
}
