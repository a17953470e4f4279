//! Cold storage that is switched on for a running cluster of two cells.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, S3, until};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::refusals::refusal;
use crate::restore::{create, create_secret, plugin, status, wait_ready};
use crate::runbook::{delete_cluster, delete_with_volumes};
use crate::{HEAL_LIMIT, patch_spec_of};

const CHAT: &str = "archive";
const MESSAGES: usize = 64;

pub(crate) async fn on_other_cells(cluster: &Cluster) -> anyhow::Result<()> {
    seal_and_read(cluster, 1, json!({ "store": "cells" }), async || Ok(())).await
}

/// The code is 2+1, so the history survives the second loss only if the first was repaired.
pub(crate) async fn with_lost_volumes(cluster: &Cluster) -> anyhow::Result<()> {
    seal_and_read(cluster, 3, json!({ "store": "cells" }), async || {
        for ordinal in 0..2 {
            let before = repairs(cluster).await?;
            delete_with_volumes(cluster, &[&format!("{CHAT}-c0-{ordinal}"), &format!("{CHAT}-c1-{ordinal}")]).await?;
            until("the lost piece is rebuilt", HEAL_LIMIT * 2, async || {
                Ok(!repairs(cluster).await?.is_subset(&before))
            })
            .await?;
            wait_ready(cluster, CHAT).await?;
        }
        Ok(())
    })
    .await
}

pub(crate) async fn in_s3(cluster: &Cluster) -> anyhow::Result<()> {
    let _server = S3::start(cluster).await?;
    create_secret(cluster).await?;
    let store = json!({ "store": "s3://backups/cold", "endpoint": S3::endpoint(), "secret": "backup" });
    seal_and_read(cluster, 1, store, async || Ok(())).await?;
    cluster.kubectl("delete secret/backup").await.map(drop)
}

/// `fault` runs between the sealing and the reading.
async fn seal_and_read(
    cluster: &Cluster,
    replicas: u32,
    cold: Value,
    fault: impl AsyncFnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    create(cluster, CHAT, json!({ "replicas": replicas, "api": { "enabled": true } })).await?;
    let key = plugin(cluster, CHAT, "keys create backend --scopes read,write,import").await?;
    // The new pods also load the key.
    patch_spec_of(cluster, CHAT, &json!({ "coldStorage": cold }).to_string()).await?;
    cluster.kubectl(&format!("wait chatcluster/{CHAT} --for=condition=ColdStorageHealthy --timeout=120s")).await?;
    wait_ready(cluster, CHAT).await?;

    let msgs = vec![json!({ "from": "alice", "ts": 1_700_000_000_000_u64, "body": "old" }); MESSAGES];
    let import = json!({ "users": ["alice", "bob"], "after": 0, "msgs": msgs });
    let imported = call(cluster, &key, "/v1/imports", Some(import)).await?;
    let path = format!(
        "/v1/conversations/{}/messages?after=0",
        imported["conv"].as_str().with_context(|| imported.to_string())?
    );
    let before = call(cluster, &key, &path, None).await?;
    until("the status shows them sealed", HEAL_LIMIT, async || {
        plugin(cluster, CHAT, "cold seal").await?;
        Ok(status(cluster, CHAT).await?["cold"]["messages"] == MESSAGES)
    })
    .await?;
    fault().await?;
    plugin(cluster, CHAT, "cold verify").await?;
    let after = call(cluster, &key, &path, None).await?;
    ensure!(after["msgs"][0]["body"] == "old" && after == before, "{after}");

    refusal(patch_spec_of(cluster, CHAT, r#"{"coldStorage":null}"#).await, "cannot be changed or removed")?;
    delete_cluster(cluster, CHAT).await
}

/// A POST if there is a body, otherwise a GET.
async fn call(cluster: &Cluster, key: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
    let forward = cluster.forward_port(&format!("service/{CHAT}-api"), 8090).await?;
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--noproxy", "*", "--max-time", "20", "--oauth2-bearer", key.trim()]);
    if let Some(body) = body {
        curl.args(["--json", &body.to_string()]);
    }
    let output = curl.arg(format!("http://{}{path}", forward.address)).output().await?;
    serde_json::from_slice(&output.stdout).with_context(|| format!("{path}: {output:?}"))
}

/// The lines in which the replicas have logged a repair.
async fn repairs(cluster: &Cluster) -> anyhow::Result<BTreeSet<String>> {
    let logs = cluster.kubectl(&format!("logs -l chatcells.dev/cluster={CHAT} --tail=-1")).await?;
    Ok(logs.lines().filter(|line| line.contains("rebuilt pieces of a segment")).map(str::to_owned).collect())
}
