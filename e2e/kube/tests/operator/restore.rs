//! Backups and restores, each on a cluster of its own with two cells of one replica.

use anyhow::{Context, ensure};
use e2e_conformance::Client;
use e2e_kube::{Cluster, S3, report, until};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::HEAL_LIMIT;
use crate::refusals::{chat_cluster, refusal};
use crate::runbook::{delete_cluster, lose_together, wait_condition_of};

/// Conversations of one sender. They are spread over both cells.
const RECIPIENTS: u32 = 24;

/// The only volume of a cell is lost, and the cell comes back from the pieces on the other one.
pub(crate) async fn cell_from_other_cells(cluster: &Cluster) -> anyhow::Result<()> {
    const CHAT: &str = "pieces";
    create(cluster, CHAT, json!({ "backup": { "store": "cells" } })).await?;
    let sent = send_and_back_up(cluster, CHAT).await?;
    let located = plugin(cluster, CHAT, "users locate alice").await?;
    let lost = if located.contains("in c0,") { "c0" } else { "c1" };
    let healthy = format!("pod {CHAT}-{}-0", if lost == "c0" { "c1" } else { "c0" });
    let process = async || {
        let pod = cluster.get(&healthy).await?;
        anyhow::Ok([pod["metadata"]["uid"].clone(), pod["status"]["containerStatuses"][0]["restartCount"].clone()])
    };
    let (before, command) = (process().await?, format!("restore {lost} --accept-loss"));
    refusal(plugin(cluster, CHAT, &command).await, lost)?;

    lose_together(cluster, CHAT, &[&format!("{CHAT}-{lost}-0")]).await?;
    // The new pod may need a moment to answer.
    let dry_run = format!("{command} --dry-run");
    until("the dry run passes", HEAL_LIMIT, async || Ok(plugin(cluster, CHAT, &dry_run).await?.contains(lost))).await?;
    ensure!(status(cluster, CHAT).await?["restore"].is_null(), "a refusal or a dry run has started a restore");
    report(plugin(cluster, CHAT, &command).await?);
    let restore = status(cluster, CHAT).await?["restore"].clone();
    ensure!(restore["phase"] == "Done" && restore["cells"] == json!([lost]), "{restore}");

    expect_history(cluster, CHAT, &sent).await?;
    ensure!(process().await? == before, "the healthy cell was restarted");
    delete_cluster(cluster, CHAT).await
}

/// A cluster is deleted with its volumes and keys, and one of another name continues from its bucket.
pub(crate) async fn cluster_from_s3(cluster: &Cluster) -> anyhow::Result<()> {
    let _server = S3::start(cluster).await?;
    let store = |prefix: &str| json!({ "store": format!("s3://backups/{prefix}"), "endpoint": S3::endpoint(), "secret": "backup" });
    apply(cluster, "first", json!({ "backup": store("first") })).await?;
    wait_condition_of(cluster, "first", "Blocked", "BackupSecretUnusable").await?;
    create_secret(cluster).await?;
    wait_ready(cluster, "first").await?;
    let sent = send_and_back_up(cluster, "first").await?;
    delete_cluster(cluster, "first").await?;

    create(cluster, "second", json!({ "restore": store("first"), "backup": store("second") })).await?;
    until("the restore is done", HEAL_LIMIT, async || {
        Ok(status(cluster, "second").await?["restore"]["phase"] == "Done")
    })
    .await?;
    expect_history(cluster, "second", &sent).await?;
    wait_backed_up(cluster, "second").await?;
    delete_cluster(cluster, "second").await?;
    cluster.kubectl("delete secret/backup").await.map(drop)
}

/// The namespace is deleted with everything in it, and the manifest is applied again.
pub(crate) async fn deleted_namespace(cluster: &Cluster) -> anyhow::Result<()> {
    const CHAT: &str = "demo";
    let _server = S3::start(cluster).await?;
    let store =
        json!({ "store": "s3://backups/chat", "endpoint": S3::endpoint(), "region": "eu-west-1", "secret": "backup" });
    let install = async || {
        let cluster = cluster.in_namespace("lost").await?;
        cluster.helm("install chatcells charts/chatcells --create-namespace --set replicas=1").await?;
        create_secret(&cluster).await.map(|()| cluster)
    };
    let lost = &install().await?;
    let (permissions, api) = (json!({ "createGroups": false }), json!({ "enabled": true }));
    create(lost, CHAT, json!({ "backup": store, "permissions": permissions, "api": api })).await?;
    plugin(lost, CHAT, "keys create backend --scopes write").await?;
    // The API key reaches the backup through the replicas' mounted Secret.
    lost.kubectl("delete pods -l chatcells.dev/cluster=demo").await?;
    until("the pods are back", HEAL_LIMIT, async || plugin(lost, CHAT, "backup now").await.map(|_| true)).await?;
    let sent = send_and_back_up(lost, CHAT).await?;
    lost.kubectl("delete namespace lost --timeout=120s").await?;

    let new = &install().await?;
    apply(new, CHAT, json!({ "backup": store })).await?;
    wait_condition_of(new, CHAT, "Blocked", "StoreHoldsBackup").await?;
    ensure!(!is_true(&status(new, CHAT).await?, "Available"), "an empty cluster serves");

    create(new, CHAT, json!({ "backup": store, "restore": store })).await?;
    expect_history(new, CHAT, &sent).await?;
    let restored = new.get("chatcluster demo").await?;
    ensure!(restored["spec"]["permissions"]["createGroups"] == false, "{}", restored["spec"]);
    ensure!(restored["status"]["restore"].to_string().contains("the token key"), "{}", restored["status"]);
    ensure!(plugin(new, CHAT, "keys list").await?.contains("backend"), "the API key is lost");
    send_and_back_up(new, CHAT).await?;
    crate::deletion::remove_team(new).await
}

pub(crate) async fn create_secret(cluster: &Cluster) -> anyhow::Result<()> {
    let secret = format!(
        "create secret generic backup --from-literal=backup.key={} --from-literal=AWS_ACCESS_KEY_ID={} \
         --from-literal=AWS_SECRET_ACCESS_KEY={}",
        "5a".repeat(32),
        S3::ACCESS_KEY_ID,
        S3::SECRET_ACCESS_KEY
    );
    cluster.kubectl(&secret).await.map(drop)
}

async fn apply(cluster: &Cluster, chat: &str, mut spec: Value) -> anyhow::Result<()> {
    (spec["cells"], spec["replicas"]) = (json!(2), json!(spec["replicas"].as_u64().unwrap_or(1)));
    spec["resources"] = json!({ "cpu": "50m", "memory": "512Mi" });
    cluster.kubectl_with("apply -f -", &chat_cluster(chat, &spec.to_string())).await.map(drop)
}

pub(crate) async fn create(cluster: &Cluster, chat: &str, spec: Value) -> anyhow::Result<()> {
    apply(cluster, chat, spec).await?;
    wait_ready(cluster, chat).await
}

/// Both cells own ranges, and nothing is left to do.
pub(crate) async fn wait_ready(cluster: &Cluster, chat: &str) -> anyhow::Result<()> {
    until("the cluster is ready", HEAL_LIMIT * 2, async || {
        let status = status(cluster, chat).await?;
        let owners =
            status["members"].as_array().into_iter().flatten().filter(|cell| cell["ranges"].as_i64() > Some(0));
        Ok(owners.count() == 2 && is_true(&status, "Ready") && !is_true(&status, "Progressing"))
    })
    .await
    .map(drop)
}

async fn wait_backed_up(cluster: &Cluster, chat: &str) -> anyhow::Result<()> {
    until("BackedUp is true", HEAL_LIMIT, async || Ok(is_true(&status(cluster, chat).await?, "BackedUp")))
        .await
        .map(drop)
}

/// Returns the acknowledgements.
async fn send_and_back_up(cluster: &Cluster, chat: &str) -> anyhow::Result<Vec<Value>> {
    wait_backed_up(cluster, chat).await?;
    let sent = send(cluster, chat).await?;
    plugin(cluster, chat, "backup now").await?;
    plugin(cluster, chat, "backup verify").await?;
    let list: Value = serde_json::from_str(&plugin(cluster, chat, "backup list -o json").await?)?;
    ensure!(list["cells"].as_array().map(Vec::len) == Some(2) && list["restorableFrom"].is_string(), "{list}");
    Ok(sent)
}

/// The same messages again are duplicates, at their old positions.
async fn expect_history(cluster: &Cluster, chat: &str, sent: &[Value]) -> anyhow::Result<()> {
    wait_ready(cluster, chat).await?;
    for (again, first) in send(cluster, chat).await?.iter().zip(sent) {
        let is_same = ["conv", "cseq", "ts"].iter().all(|field| again[field] == first[field]);
        ensure!(again["dup"] == true && is_same, "{first} was lost: its retry is answered {again}");
    }
    Ok(())
}

/// Alice sends one message to each recipient, with the same `mid` every time.
async fn send(cluster: &Cluster, chat: &str) -> anyhow::Result<Vec<Value>> {
    let token = plugin(cluster, chat, "token alice").await?;
    let forward = cluster.forward(&format!("{chat}-c0-0")).await?;
    let mut alice = Client::connect(forward.address).await?;
    let welcome = alice.hello(token.trim(), "phone").await?;
    ensure!(welcome["t"] == "welcome", "alice is answered {welcome}");
    alice.expect_that(|frame| frame["t"] == "live").await?;
    let mut responses = Vec::new();
    for id in 1..=RECIPIENTS {
        let (user, mid) = (format!("user-{id}"), format!("00000000-0000-4000-8000-{id:012}"));
        alice.send(&json!({ "t": "send", "id": id, "to": { "user": user }, "mid": mid, "body": "hello" })).await?;
        let response = alice.expect_that(|frame| frame["id"] == id).await?;
        ensure!(response["t"] == "ok", "a message to {user} is answered {response}");
        responses.push(response);
    }
    Ok(responses)
}

pub(crate) async fn plugin(cluster: &Cluster, chat: &str, line: &str) -> anyhow::Result<String> {
    let ran = timeout(HEAL_LIMIT * 2, cluster.kubectl(&format!("chat {line} -c {chat}"))).await;
    ran.with_context(|| format!("`kubectl chat {line}` did not return"))?
}

pub(crate) async fn status(cluster: &Cluster, chat: &str) -> anyhow::Result<Value> {
    Ok(cluster.get(&format!("chatcluster {chat}")).await?["status"].take())
}

fn is_true(status: &Value, kind: &str) -> bool {
    status["conditions"].as_array().into_iter().flatten().any(|one| one["type"] == *kind && one["status"] == "True")
}
