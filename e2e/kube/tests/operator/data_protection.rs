//! The data outlives hibernation, the deletion of every PVC, and the deletion of the namespace.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, until};
use serde_json::Value;

use crate::refusals::{chat_cluster, refusal};
use crate::runbook::{delete_cluster, wait_condition_of};
use crate::{HEAL_LIMIT, patch_spec, patch_spec_of, wait_settled};

/// Three replicas are replaced in turn, and a cell waits 10 s before it admits each successor.
const REBUILD_LIMIT: Duration = Duration::from_secs(180);

const RUNBOOK: &str = include_str!("../../../../docs/operations/deletion-protection.md");

async fn items(cluster: &Cluster, what: &str) -> anyhow::Result<Vec<Value>> {
    serde_json::from_value(cluster.get(what).await?["items"].take()).context("kubectl printed no list")
}

async fn uids(cluster: &Cluster, kinds: &str, chat: &str) -> anyhow::Result<BTreeSet<String>> {
    let objects = items(cluster, &format!("{kinds} -l chatcells.dev/cluster={chat}")).await?;
    Ok(objects.iter().map(|object| object["metadata"]["uid"].to_string()).collect())
}

/// The reasons of the warning events of a `ChatCluster`, sorted.
async fn warnings(cluster: &Cluster, chat: &str) -> anyhow::Result<Vec<String>> {
    let selector = format!("regarding.kind=ChatCluster,regarding.name={chat},type=Warning");
    let events = items(cluster, &format!("events.v1.events.k8s.io --field-selector={selector}")).await?;
    let mut reasons: Vec<_> = events.iter().filter_map(|event| event["reason"].as_str().map(str::to_owned)).collect();
    reasons.sort();
    Ok(reasons)
}

/// The checker keeps sending throughout, and backups are on.
pub(crate) async fn while_hibernated(cluster: &Cluster) -> anyhow::Result<()> {
    const CHAT: &str = "sleepy";
    let spec = r#"{"cells":2,"resources":{"cpu":"50m"},"backup":{"store":"cells"}}"#;
    cluster.kubectl_with("apply -f -", &chat_cluster(CHAT, spec)).await?;
    wait_condition_of(cluster, CHAT, "Ready", "AsWished").await?;
    wait_condition_of(cluster, CHAT, "BackedUp", "Current").await?;
    let load = Load::on(cluster, CHAT, "sleepy").await?;
    let (volumes, warned) = (uids(cluster, "pvc", CHAT).await?, warnings(cluster, CHAT).await?);

    patch_spec_of(cluster, CHAT, r#"{"hibernate":true}"#).await?;
    wait_condition_of(cluster, CHAT, "Hibernated", "Hibernated").await?;
    ensure!(uids(cluster, "pods", CHAT).await?.is_empty(), "a hibernated cluster has pods");
    let status = cluster.get(&format!("chatcluster {CHAT}")).await?["status"].take();
    ensure!(status["backup"]["restorableFrom"].is_string(), "the backups are not shown: {status}");
    until("no cell shows traffic", HEAL_LIMIT, async || {
        let cells = items(cluster, &format!("chatcells -l chatcells.dev/cluster={CHAT}")).await?;
        Ok(cells.len() == 2 && cells.iter().all(|cell| cell["status"]["load"]["messagesPerS"] == 0))
    })
    .await?;
    patch_spec_of(cluster, CHAT, r#"{"hibernate":false}"#).await?;
    wait_condition_of(cluster, CHAT, "Ready", "AsWished").await?;
    wait_condition_of(cluster, CHAT, "BackedUp", "Current").await?;
    load.finish().await?;

    ensure!(uids(cluster, "pvc", CHAT).await? == volumes, "a PVC was replaced");
    let logs = cluster.kubectl(&format!("logs -l chatcells.dev/cluster={CHAT} --tail=-1")).await?;
    let rebuilt = logs.lines().find(|line| line.contains("quarantin") || line.contains("stops serving"));
    ensure!(rebuilt.is_none(), "a replica did not accept its volume: {rebuilt:?}");
    let after = warnings(cluster, CHAT).await?;
    ensure!(after == warned, "the warnings were {warned:?}, and are now {after:?}");
    delete_cluster(cluster, CHAT).await
}

/// A replica gets an earlier volume of its own back, under a new PVC. The checker keeps sending throughout.
pub(crate) async fn with_a_copied_volume(cluster: &Cluster) -> anyhow::Result<()> {
    const CHAT: &str = "copied";
    const CLAIM: &str = "pvc/data-copied-c0-1";
    cluster.kubectl_with("apply -f -", &chat_cluster(CHAT, r#"{"resources":{"cpu":"50m"}}"#)).await?;
    wait_condition_of(cluster, CHAT, "Ready", "AsWished").await?;
    let load = Load::on(cluster, CHAT, "copied").await?;
    let volume = async || cluster.kubectl(&format!("get {CLAIM} -o jsonpath={{.spec.volumeName}}")).await;
    let old = volume().await?;
    let patch_old =
        async |spec: &str| cluster.kubectl(&format!(r#"patch pv {old} --type=merge -p {{"spec":{spec}}}"#)).await;
    patch_old(r#"{"persistentVolumeReclaimPolicy":"Retain"}"#).await?;
    for is_reattached in [false, true] {
        patch_spec_of(cluster, CHAT, r#"{"hibernate":true}"#).await?;
        wait_condition_of(cluster, CHAT, "Hibernated", "Hibernated").await?;
        cluster.kubectl(&format!("delete {CLAIM}")).await?;
        if is_reattached {
            patch_old(r#"{"claimRef":{"uid":null,"resourceVersion":null}}"#).await?;
        }
        patch_spec_of(cluster, CHAT, r#"{"hibernate":false}"#).await?;
        wait_condition_of(cluster, CHAT, "Ready", "AsWished").await?;
        ensure!((volume().await? == old) == is_reattached, "the PVC is bound to the wrong volume");
    }
    let log = cluster.kubectl("logs copied-c0-1").await?;
    ensure!(log.contains("quarantin"), "the copy was not recognized: {log}");
    load.finish().await?;
    patch_old(r#"{"persistentVolumeReclaimPolicy":"Delete"}"#).await?;
    delete_cluster(cluster, CHAT).await
}

/// Covers a cell of three replicas and a cell of one, concurrently.
pub(crate) async fn when_all_pvcs_are_deleted(cluster: &Cluster) -> anyhow::Result<()> {
    const SINGLE: &str = "single";
    cluster.kubectl_with("apply -f -", &chat_cluster(SINGLE, r#"{"replicas":1,"resources":{"cpu":"50m"}}"#)).await?;
    wait_condition_of(cluster, SINGLE, "Ready", "AsWished").await?;
    tokio::try_join!(survives_its_pvcs(cluster, "demo"), survives_its_pvcs(cluster, SINGLE))?;
    delete_cluster(cluster, SINGLE).await?;
    wait_settled(cluster).await.map(drop)
}

async fn survives_its_pvcs(cluster: &Cluster, chat: &str) -> anyhow::Result<()> {
    let load = Load::on(cluster, chat, &format!("pvcs-{chat}")).await?;
    let old = uids(cluster, "pvc", chat).await?;
    cluster.kubectl(&format!("delete pvc -l chatcells.dev/cluster={chat} --wait=false")).await?;
    wait_condition_of(cluster, chat, "Degraded", "VolumeDeleting").await?;
    until(&format!("every PVC of {chat} is replaced"), REBUILD_LIMIT, async || {
        Ok(uids(cluster, "pvc", chat).await?.is_disjoint(&old))
    })
    .await?;
    wait_condition_of(cluster, chat, "Ready", "AsWished").await?;
    let warned = warnings(cluster, chat).await?;
    ensure!(warned.iter().any(|reason| reason == "VolumeDeleting"), "{chat} has only the warnings {warned:?}");
    load.finish().await.map(drop)
}

pub(crate) async fn when_the_namespace_is_deleted(cluster: &Cluster) -> anyhow::Result<()> {
    const REFUSED: &str = "deletion protection is enabled for ChatCluster demo";
    let cluster = &cluster.in_namespace("doomed").await?;
    cluster.helm("install chatcells charts/chatcells --create-namespace --set replicas=1").await?;
    let spec = r#"{"cells":2,"replicas":1,"resources":{"cpu":"50m"},"deletionProtection":true}"#;
    cluster.kubectl_with("apply -f -", &chat_cluster("demo", spec)).await?;
    wait_settled(cluster).await?;
    Load::start(cluster, "doomed").await?.finish().await?;
    for object in ["pvc/data-demo-c0-0", "secret/demo-keys", "configmap/demo-cells", "namespace/doomed"] {
        refusal(cluster.kubectl(&format!("delete {object} --wait=false")).await, REFUSED)?;
    }
    cluster.kubectl("annotate pvc/data-demo-c1-0 chatcells.dev/allow-deletion=true").await?;
    cluster.kubectl("delete pvc/data-demo-c1-0 --dry-run=server").await?;
    cluster.kubectl("annotate pvc/data-demo-c1-0 chatcells.dev/allow-deletion-").await?;
    patch_spec(cluster, r#"{"cells":1}"#).await?;
    until("the operator has deleted a PVC", HEAL_LIMIT, async || Ok(uids(cluster, "pvc", "demo").await?.len() == 1))
        .await?;
    wait_settled(cluster).await?;
    let (kept, messages) = (uids(cluster, "pvc,secret,configmap", "demo").await?, export(cluster, "doomed").await?);

    // Simulates an API server that has not discovered the CRD yet.
    cluster.kubectl("delete validatingadmissionpolicybinding chatcells-doomed-deletion-of-namespaces").await?;
    until("the namespace is terminating", HEAL_LIMIT, async || {
        cluster.kubectl("delete namespace doomed --wait=false").await.map(|_| true)
    })
    .await?;
    until("Kubernetes has tried to delete the data", HEAL_LIMIT, async || {
        Ok(cluster.get("namespace doomed").await?["status"]["conditions"].to_string().contains(REFUSED))
    })
    .await?;
    ensure!(uids(cluster, "pvc,secret,configmap", "demo").await? == kept, "a protected object was deleted");

    move_to_a_new_namespace(cluster).await?;
    let restore = cluster.get("chatcluster demo").await?["status"]["restore"].take();
    ensure!(restore["phase"] == "Done", "volumes under new PVCs have not begun a new era: {restore}");
    let after = export(cluster, "doomed").await?;
    ensure!(after == messages, "the user had {messages}, and now has {after}");
    patch_spec(cluster, r#"{"deletionProtection":false}"#).await?;
    crate::deletion::remove_team(cluster).await
}

/// The number of messages in the export of one of the load's users.
pub(crate) async fn export(cluster: &Cluster, load: &str) -> anyhow::Result<String> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("export").display().to_string();
    let printed = cluster.kubectl(&format!("chat users export {load}-0a --out {file}")).await?;
    let count = printed.split_once(" messages").and_then(|(before, _)| before.rsplit(' ').next());
    let count = count.filter(|count| *count != "0").with_context(|| format!("the user has no messages: {printed}"))?;
    Ok(format!("{count} messages"))
}

/// The steps of [`RUNBOOK`].
async fn move_to_a_new_namespace(cluster: &Cluster) -> anyhow::Result<()> {
    let data = save(cluster, "pvc,secret,configmap -l chatcells.dev/cluster=demo").await?;
    let chat = save(cluster, "chatclusters --field-selector metadata.name=demo").await?;
    let volumes = cluster.kubectl("get pvc -o jsonpath={.items[*].spec.volumeName}").await?;
    let reclaim = async |policy: &str| {
        let patch = format!(r#"{{"spec":{{"persistentVolumeReclaimPolicy":"{policy}"}}}}"#);
        cluster.kubectl(&format!("patch pv {volumes} --type=merge -p {patch}")).await
    };
    reclaim("Retain").await?;
    patch_spec(cluster, r#"{"deletionProtection":false}"#).await?;
    cluster.kubectl("wait namespace/doomed --for=delete --timeout=120s").await?;

    cluster.kubectl("create namespace doomed").await?;
    let release = r#"[{"op":"remove","path":"/spec/claimRef/uid"}]"#;
    cluster.kubectl(&format!("patch pv {volumes} --type=json -p {release}")).await?;
    cluster.kubectl_with("create -f -", &data).await?;
    cluster.helm("install chatcells charts/chatcells --set replicas=1").await?;
    cluster.kubectl_with("create -f -", &chat).await?;
    wait_settled(cluster).await?;
    reclaim("Delete").await.map(drop)
}

/// Saves objects, cleaned with the runbook's own filter.
async fn save(cluster: &Cluster, what: &str) -> anyhow::Result<String> {
    let filter = RUNBOOK.split_once("clean='").and_then(|(_, rest)| rest.split('\'').next());
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, cluster.get(what).await?.to_string())?;
    let mut jq = tokio::process::Command::new("jq");
    let output = jq.arg(filter.context("the runbook has no filter")?).arg(file.path()).output().await?;
    ensure!(output.status.success(), "jq failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
