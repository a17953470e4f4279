//! The application's backend: the server API over TLS, its keys, a signing Secret and a pulled subscription.

use std::io::Write;

use anyhow::{Context, ensure};
use e2e_conformance::tls::Certificate;
use e2e_kube::{Cluster, Forward, until};
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::process::Command;

use crate::refusals::chat_cluster;
use crate::runbook::delete_cluster;
use crate::{HEAL_LIMIT, patch_spec_of};

const CHAT: &str = "shop";

/// A client that reaches the API through its Service.
struct Backend<'a> {
    cluster: &'a Cluster,
    ca: NamedTempFile,
    key: String,
}

pub(crate) async fn through_the_server_api(cluster: &Cluster) -> anyhow::Result<()> {
    let certificate = Certificate::new()?;
    create_secret(cluster, "api-tls", json!({ "tls.crt": certificate.public(), "tls.key": certificate.secret() }))
        .await?;
    let webhook = json!({ "name": "crm", "url": "http://127.0.0.1:9/events", "signing": { "secret": "shop-signing" } });
    let spec = json!({
        "replicas": 1,
        "resources": { "cpu": "50m", "memory": "256Mi" },
        "storage": { "size": "1Gi" },
        "api": { "enabled": true, "tlsSecret": "api-tls" },
        "subscriptions": [{ "name": "warehouse", "types": ["message.created"] }, webhook],
    });
    cluster.kubectl_with("apply -f -", &chat_cluster(CHAT, &spec.to_string())).await?;
    wait_for(cluster, r#"jsonpath={.status.conditions[?(@.type=="Blocked")].reason}=BackendSecretUnusable"#).await?;
    create_secret(cluster, "shop-signing", json!({ "signing.key": format!("whsec_{}", "AQEB".repeat(8)) })).await?;
    wait_for(cluster, "condition=Ready").await?;
    wait_for(cluster, "condition=BackendActive").await?;

    let key = keys(cluster, "create backend --scopes write,events").await?.trim().to_owned();
    let mut backend = Backend { cluster, ca: NamedTempFile::new()?, key };
    backend.ca.write_all(certificate.public().as_bytes())?;
    until("the key is accepted and the subscriptions are active", HEAL_LIMIT, async || {
        Ok(backend.call("/v1/subscriptions", None).await?["subscriptions"][0]["active"] == true)
    })
    .await?;
    let message = json!({ "from": "alice", "to": { "user": "bob" }, "body": "hello" });
    let sent = backend.call("/v1/messages", Some(message)).await?;
    ensure!(sent["cseq"] == 1, "{sent}");
    let pulled = backend.call("/v1/subscriptions/warehouse/pull", Some(json!({ "wait_ms": 10_000 }))).await?;
    ensure!(pulled["events"][0]["data"]["msg"]["body"] == "hello", "{pulled}");

    let (forward, url) = cluster.chatctl_forward(&format!("console -c {CHAT}")).await?;
    ensure!(url == format!("https://{}/console", forward.address), "the console is at {url}");
    let page = backend.request(&forward, "/console", None).await?;
    ensure!(page.contains("console.js"), "the console is not served: {page}");

    ensure!(keys(cluster, "list").await?.contains("write,events"), "the key is not listed");
    keys(cluster, "revoke backend").await?;
    until("the revoked key is refused", HEAL_LIMIT, async || {
        Ok(backend.call("/v1/subscriptions", None).await?["status"] == 401)
    })
    .await?;

    patch_spec_of(cluster, CHAT, r#"{"api":null}"#).await?;
    cluster.kubectl(&format!("wait service/{CHAT}-api --for=delete --timeout=60s")).await?;
    cluster.kubectl("delete secret api-tls shop-signing").await?;
    delete_cluster(cluster, CHAT).await
}

impl Backend<'_> {
    /// A POST if there is a body, otherwise a GET.
    async fn call(&self, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        let forward = self.cluster.forward_port(&format!("service/{CHAT}-api"), 8090).await?;
        let answer = self.request(&forward, path, body).await?;
        serde_json::from_str(&answer).with_context(|| format!("{path}: {answer}"))
    }

    async fn request(&self, forward: &Forward, path: &str, body: Option<Value>) -> anyhow::Result<String> {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--show-error", "--noproxy", "*", "--max-time", "20", "--cacert"]).arg(self.ca.path());
        curl.args(["--header", &format!("Authorization: Bearer {}", self.key)]);
        if let Some(body) = body {
            curl.args(["--header", "Content-Type: application/json", "--data", &body.to_string()]);
        }
        // The certificate is for this name.
        curl.args(["--connect-to", &format!("chat.example:443:{}", forward.address)]);
        let output = curl.arg(format!("https://chat.example{path}")).output().await?;
        ensure!(output.status.success(), "{path}: {output:?}");
        Ok(String::from_utf8(output.stdout)?)
    }
}

/// Also annotates the pod, so that its kubelet refreshes the mounted Secret at once.
async fn keys(cluster: &Cluster, line: &str) -> anyhow::Result<String> {
    let printed = cluster.kubectl(&format!("chat keys {line} -c {CHAT}")).await?;
    cluster.kubectl(&format!("annotate pod {CHAT}-c0-0 --overwrite keys={}", line.replace([' ', ','], "-"))).await?;
    Ok(printed)
}

async fn create_secret(cluster: &Cluster, name: &str, entries: Value) -> anyhow::Result<()> {
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": entries });
    cluster.kubectl_with("create -f -", &secret.to_string()).await.map(drop)
}

async fn wait_for(cluster: &Cluster, what: &str) -> anyhow::Result<()> {
    cluster.kubectl(&format!("wait chatcluster/{CHAT} --for={what} --timeout=90s")).await.map(drop)
}
