//! A custom certificate on the client port, tokens from an identity provider, and a push provider.

use anyhow::ensure;
use e2e_conformance::Client;
use e2e_conformance::tls::Certificate;
use e2e_conformance::token::{ISSUER, SigningKey};
use e2e_kube::{Cluster, until};
use serde_json::{Value, json};

use crate::refusals::refusal;
use crate::{HEAL_LIMIT, patch_spec, wait_settled};

const PODS: [&str; 2] = ["demo-c0-0", "demo-c0-1"];

pub(crate) async fn custom_certificate_and_jwks(cluster: &Cluster) -> anyhow::Result<()> {
    let (first, one) = (Certificate::new()?, SigningKey::new("one")?);
    publish(cluster, &first, &one).await?;
    let spec = json!({
        "gateway": { "tlsSecret": "chat-tls" },
        "tokens": { "jwksConfigMap": "chat-keys", "issuer": ISSUER, "audience": "*" },
        "push": { "secret": "chat-push" },
        // Every namespace has it.
        "authoritiesConfigMap": "kube-root-ca.crt",
    });
    patch_spec(cluster, &spec.to_string()).await?;
    wait_settled(cluster).await?;
    let logs = cluster.kubectl(&format!("logs {}", PODS[0])).await?;
    ensure!(logs.contains("loaded a custom CA bundle"), "the platform's authority is not trusted:\n{logs}");
    let get_page = async |scheme: &str| cluster.http_get(&format!("{scheme}demo-c0-0:8080"), "/").await;
    let (secured, plain) = (get_page("https:").await, get_page("").await);
    let is_page =
        |page_response: &anyhow::Result<String>| page_response.as_ref().is_ok_and(|page| page.contains("page.js"));
    ensure!(is_page(&secured), "there is no chat page by TLS: {secured:?}");
    ensure!(!is_page(&plain), "the clients' port speaks without TLS: {plain:?}");
    refusal(cluster.kubectl("chat token alice").await, "only accepts tokens from its identity provider")?;
    let forged = hello_response(cluster, &first, &SigningKey::new("one")?).await?;
    ensure!(forged["code"] == 401, "a forged token is answered {forged}");

    let forwards = [cluster.forward(PODS[0]).await?, cluster.forward(PODS[1]).await?];
    let mut alice = Client::connect_trusting(forwards[0].address, &first).await?;
    let mut bob = Client::connect_trusting(forwards[1].address, &first).await?;
    for (client, user) in [(&mut alice, "alice"), (&mut bob, "bob")] {
        let welcome = client.hello(&one.token(user), "phone").await?;
        ensure!(welcome["t"] == "welcome", "{user} is answered {welcome}");
        client.expect_that(|frame| frame["t"] == "live").await?;
    }
    write(&mut alice, &mut bob, 1).await?;
    alice.send(&json!({ "t": "push.reg", "id": 9, "provider": "webhook", "token": "phone" })).await?;
    let registered = alice.expect_that(|frame| frame["id"] == 9).await?;
    ensure!(registered["t"] == "ok", "the provider of pushes is not known: {registered}");

    let (second, two) = (Certificate::new()?, SigningKey::new("two")?);
    publish(cluster, &second, &two).await?;
    // A kubelet refreshes a pod's files within a minute or two, and immediately when the pod changes.
    cluster.kubectl(&format!("annotate pod {} renewed=true", PODS[0])).await?;
    until("the renewed certificate and the new key are taken", HEAL_LIMIT, async || {
        Ok(hello_response(cluster, &second, &two).await?["t"] == "welcome")
    })
    .await?;
    // Uses the connections that were opened before the renewal.
    write(&mut alice, &mut bob, 2).await?;

    patch_spec(cluster, r#"{"gateway":null,"tokens":null,"push":null,"authoritiesConfigMap":null}"#).await?;
    wait_settled(cluster).await?;
    cluster.kubectl("delete secret/chat-tls secret/chat-push configmap/chat-keys").await.map(drop)
}

async fn publish(cluster: &Cluster, certificate: &Certificate, key: &SigningKey) -> anyhow::Result<()> {
    let tls = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": { "name": "chat-tls" },
        "stringData": { "tls.crt": certificate.public(), "tls.key": certificate.secret() },
    });
    let providers = json!({ "webhook": { "url": "http://127.0.0.1:9/push", "secret": "sixteen bytes or more" } });
    let push = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "chat-push" }, "stringData": { "push.json": providers.to_string() },
    });
    let keys = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "chat-keys" },
        "data": { "jwks.json": json!({ "keys": [key.public] }).to_string() },
    });
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": [tls, push, keys] });
    cluster.kubectl_with("apply -f -", &list.to_string()).await.map(drop)
}

/// The response to a `hello`, over a new port-forward, because a refused handshake may close it.
async fn hello_response(cluster: &Cluster, trusted: &Certificate, key: &SigningKey) -> anyhow::Result<Value> {
    let forward = cluster.forward(PODS[0]).await?;
    Client::connect_trusting(forward.address, trusted).await?.hello(&key.token("carol"), "phone").await
}

/// Returns when Bob has the message.
pub(crate) async fn write(alice: &mut Client, bob: &mut Client, number: u32) -> anyhow::Result<()> {
    let mid = format!("00000000-0000-4000-8000-{number:012}");
    // The server closes a connection that is idle for too long.
    bob.send(&json!({})).await?;
    alice.send(&json!({ "t": "send", "id": number, "to": { "user": "bob" }, "mid": mid, "body": "hello" })).await?;
    bob.expect_that(|frame| frame["k"] == "msg" && frame["mid"] == *mid).await.map(drop)
}
