//! The token key and the peer token are replaced while the cluster runs.

use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_conformance::{Client, token};
use e2e_kube::{Cluster, Load, until};
use serde_json::{Value, json};

use crate::refusals::refusal;
use crate::{HEAL_LIMIT, patch_spec, wait_settled};

const PODS: [&str; 3] = ["demo-c0-0", "demo-c0-1", "demo-c0-2"];

/// The operator polls Secrets every five seconds, and prompts the kubelets, which would otherwise take over a minute.
const ROTATION_LIMIT: Duration = Duration::from_secs(45);

const VALUES: [&str; 3] = [
    "first-0123456789abcdef0123456789abcdef",
    "second-0123456789abcdef0123456789abcdef",
    "third-0123456789abcdef0123456789abcdef",
];

pub(crate) async fn both_keys_under_load(cluster: &Cluster) -> anyhow::Result<()> {
    let (load, before) = (Load::start(cluster, "rotation").await?, processes(cluster).await?);
    let old = cluster.kubectl("chat token carol").await?;

    set_entry(cluster, "demo-keys", "peer-token", VALUES[0]).await?;
    wait_keys_condition(cluster, "KeysOverlap", "the new peer-token is in use").await?;
    cluster.kubectl("chat rotate token-key").await?;
    let new = cluster.kubectl("chat token carol").await?;
    for token in [&old, &new] {
        ensure!(is_accepted(cluster, token).await?, "a token is refused during the overlap");
    }
    cluster.kubectl("chat rotate peer-token --now").await?;
    let after = processes(cluster).await?;
    ensure!(after == before, "a rotation restarted pods: `{before}` became `{after}`");

    // It must reach its peers with the new peer token, and still know the previous token key.
    cluster.kubectl(&format!("delete pod {}", PODS[2])).await?;
    until("the restarted replica accepts the previous key", HEAL_LIMIT, async || is_accepted(cluster, &old).await)
        .await?;
    wait_settled(cluster).await?;
    load.finish().await?;

    patch_spec(cluster, r#"{"keyRotation":{"overlapS":0}}"#).await?;
    wait_keys_condition(cluster, "KeysLoaded", "").await?;
    ensure!(is_refused(cluster, &old).await?, "the previous token key outlasts the overlap");
    patch_spec(cluster, r#"{"keyRotation":null}"#).await?;
    wait_settled(cluster).await.map(drop)
}

pub(crate) async fn key_in_an_existing_secret(cluster: &Cluster) -> anyhow::Result<()> {
    let before = processes(cluster).await?;
    patch_spec(cluster, r#"{"tokens":{"keySecret":{"name":"app","key":"jwt"}}}"#).await?;
    wait_keys_condition(cluster, "TokenSecretUnusable", "app of spec.tokens.keySecret does not exist").await?;
    cluster.kubectl("create secret generic app --from-literal=jwt=short").await?;
    wait_keys_condition(cluster, "TokenSecretUnusable", "5 bytes").await?;

    let [first, second] = [signed(VALUES[1])?, signed(VALUES[2])?];
    set_entry(cluster, "app", "jwt", VALUES[1]).await?;
    wait_keys_condition(cluster, "KeysOverlap", "token-key").await?;
    let forward = cluster.forward(PODS[0]).await?;
    let mut forger = Client::connect(forward.address).await?;
    let welcome = forger.hello(&first, "stolen").await?;
    let resume = welcome["rt"].as_str().with_context(|| format!("the key of the Secret is answered {welcome}"))?;

    refusal(cluster.kubectl("chat rotate token-key").await, "change it there")?;
    set_entry(cluster, "app", "jwt", VALUES[2]).await?;
    cluster.kubectl("chat rotate token-key --revoke-previous").await?;
    let code = forger.wait_closed().await?;
    ensure!(code == 4001, "a session of the revoked key is closed with {code}");
    let forward = cluster.forward(PODS[0]).await?;
    let resumed = Client::connect(forward.address).await?.hello(resume, "stolen").await?;
    ensure!(resumed["code"] == 401, "a resume token of the revoked key is answered {resumed}");
    ensure!(is_refused(cluster, &first).await?, "the revoked key is still valid");
    for token in [second, cluster.kubectl("chat token carol").await?] {
        ensure!(is_accepted(cluster, &token).await?, "the new key of the Secret is refused");
    }

    patch_spec(cluster, r#"{"tokens":null}"#).await?;
    wait_settled(cluster).await?;
    let after = processes(cluster).await?;
    ensure!(after == before, "spec.tokens.keySecret restarted pods: `{before}` became `{after}`");
    cluster.kubectl("delete secret app").await.map(drop)
}

/// A step of the upgrade scenario, in which the new operator rotates the token of the previous release's replicas.
pub(crate) async fn rotate_peer_token(cluster: &Cluster) -> anyhow::Result<()> {
    wait_keys_condition(cluster, "KeysLoaded", "").await?;
    let before = processes(cluster).await?;
    set_entry(cluster, "demo-keys", "peer-token", VALUES[0]).await?;
    wait_keys_condition(cluster, "KeysOverlap", "the new peer-token is in use").await?;
    cluster.kubectl("chat rotate peer-token --now").await?;
    wait_keys_condition(cluster, "KeysLoaded", "").await?;
    let after = processes(cluster).await?;
    ensure!(after == before, "a rotation restarted pods: `{before}` became `{after}`");
    wait_settled(cluster).await.map(drop)
}

async fn set_entry(cluster: &Cluster, secret: &str, entry: &str, value: &str) -> anyhow::Result<String> {
    cluster
        .kubectl(&format!("patch secret {secret} --type=merge -p {}", json!({ "stringData": { entry: value } })))
        .await
}

/// Waits until `KeysInSync` has this reason, and a message that contains `words`.
async fn wait_keys_condition(cluster: &Cluster, reason: &str, words: &str) -> anyhow::Result<Duration> {
    until(&format!("KeysInSync is {reason} {words}"), ROTATION_LIMIT, async || {
        let chat = cluster.get("chatcluster demo").await?;
        let mut conditions = chat["status"]["conditions"].as_array().into_iter().flatten();
        let keys = conditions.find(|condition| condition["type"] == "KeysInSync").context("it is missing")?;
        ensure!(keys["reason"] == reason && keys["message"].to_string().contains(words), "it is {keys}");
        Ok(true)
    })
    .await
}

fn signed(key: &str) -> anyhow::Result<String> {
    token::sign(Default::default(), key, &token::claims("carol"))
}

async fn is_accepted(cluster: &Cluster, token: &str) -> anyhow::Result<bool> {
    Ok(responses(cluster, token).await?.iter().all(|response| response["t"] == "welcome"))
}

async fn is_refused(cluster: &Cluster, token: &str) -> anyhow::Result<bool> {
    Ok(responses(cluster, token).await?.iter().all(|response| response["code"] == 401))
}

/// Each replica's response to a `hello`.
async fn responses(cluster: &Cluster, token: &str) -> anyhow::Result<Vec<Value>> {
    let mut responses = Vec::new();
    for pod in PODS {
        let forward = cluster.forward(pod).await?;
        responses.push(Client::connect(forward.address).await?.hello(token.trim(), "phone").await?);
    }
    Ok(responses)
}

/// Changes if a pod is replaced or its container restarts.
async fn processes(cluster: &Cluster) -> anyhow::Result<String> {
    let fields = "{.items[*].metadata.uid},{.items[*].status.containerStatuses[*].restartCount}";
    cluster.kubectl(&format!("get pods -l chatcells.dev/cluster=demo -o jsonpath={fields}")).await
}
