//! A certificate of the platform's own on the clients' port, and tokens signed with its keys.

use anyhow::ensure;
use e2e_kube::{Cluster, until};
use rcgen::{CertifiedKey, generate_simple_self_signed};
use serde_json::json;

use crate::{HEAL_LIMIT, settles, wish};

/// A key that nobody has the secret of: here it only has to arrive.
const KEY: &str =
    r#"{"kty":"OKP","crv":"Ed25519","kid":"one","use":"sig","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}"#;

pub(crate) async fn by_tls_and_published_keys(cluster: &Cluster) -> anyhow::Result<()> {
    let CertifiedKey { cert, signing_key } = generate_simple_self_signed(["chat.example".to_owned()])?;
    let files = json!({ "tls.crt": cert.pem(), "tls.key": signing_key.serialize_pem() });
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": { "name": "chat-tls" }, "stringData": files,
    });
    let keys = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "chat-keys" },
        "data": { "jwks.json": format!(r#"{{"keys":[{KEY}]}}"#) },
    });
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": [secret, keys] });
    cluster.kubectl_with("apply -f -", &list.to_string()).await?;
    wish(cluster, r#"{"gateway":{"tlsSecret":"chat-tls"},"tokens":{"jwksConfigMap":"chat-keys"}}"#).await?;
    settles(cluster).await?;

    let ask = async |scheme: &str| cluster.ask(&format!("{scheme}demo-c0-0:8080"), "/").await;
    let (secured, plain) = (ask("https:").await, ask("").await);
    let is_page = |answer: &anyhow::Result<String>| answer.as_ref().is_ok_and(|page| page.contains("page.js"));
    ensure!(is_page(&secured), "there is no chat page by TLS: {secured:?}");
    ensure!(!is_page(&plain), "the clients' port speaks without TLS: {plain:?}");
    until("the replica knows the published key", HEAL_LIMIT, async || {
        let logs = cluster.kubectl("logs demo-c0-0").await?;
        Ok(logs.contains("users' tokens are checked with these keys"))
    })
    .await?;

    wish(cluster, r#"{"gateway":null,"tokens":null}"#).await?;
    settles(cluster).await?;
    cluster.kubectl("delete secret/chat-tls configmap/chat-keys").await?;
    Ok(())
}
