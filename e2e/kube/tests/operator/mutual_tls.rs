//! Mutual TLS under load: switching it, rotating its certificates, a cert-manager Secret, and the previous release.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use e2e_kube::{Cluster, Load, until};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

use crate::refusals::{chat_cluster, refusal};
use crate::runbook::delete_cluster;
use crate::{HEAL_LIMIT, patch_spec, patch_spec_of, wait_settled};

const PEER_PORT: u16 = 7000;
const ADMIN_PORT: u16 = 7001;

/// A replica closes a connection that it refuses at once, and an idle one after two seconds or more.
const REFUSAL_MAX: Duration = Duration::from_millis(1_800);

pub(crate) async fn switched_and_rotated(cluster: &Cluster) -> anyhow::Result<()> {
    wait_tls_status(cluster, "demo", "Required", "TlsRequired").await?;
    let (load, before) = (Load::start(cluster, "tls").await?, processes(cluster).await?);

    patch_spec(cluster, r#"{"mutualTls":{"enabled":false}}"#).await?;
    wait_tls_status(cluster, "demo", "Disabled", "").await?;
    ensure!(answers_plain_text(cluster).await?, "the admin port refuses plain text although TLS is off");
    refusal(cluster.kubectl("chat rotate ca").await, "does not use mutual TLS")?;

    patch_spec(cluster, r#"{"mutualTls":{"enabled":true}}"#).await?;
    wait_tls_status(cluster, "demo", "Required", "TlsRequired").await?;
    ensure!(!answers_plain_text(cluster).await?, "the admin port answers plain text although TLS is required");

    for (target, replaced) in [("certificate", "demo-keys:peer-tls.crt"), ("ca", "demo-operator-ca:ca.crt")] {
        let old = entry(cluster, replaced).await?;
        let rotation = format!("chat rotate {target}");
        timeout(HEAL_LIMIT, cluster.kubectl(&rotation)).await.with_context(|| format!("`{rotation}` hangs"))??;
        ensure!(entry(cluster, replaced).await? != old, "`{rotation}` has not replaced {replaced}");
        cluster.kubectl("chat users locate alice").await?;
    }
    patch_spec(cluster, r#"{"mutualTls":null}"#).await?;
    wait_settled(cluster).await?;
    wait_tls_status(cluster, "demo", "Required", "TlsRequired").await?;
    finish_undisturbed(cluster, load, &before).await
}

pub(crate) async fn from_a_secret(cluster: &Cluster) -> anyhow::Result<()> {
    let (load, before) = (Load::start(cluster, "issued").await?, processes(cluster).await?);
    let [name, neighbor] = ["demo", "neighbor"].map(|chat| format!("peers.{chat}.{}.svc", cluster.namespace()));
    let (first, second) = (Ca::new("first")?, Ca::new("second")?);

    patch_spec(cluster, r#"{"mutualTls":{"secret":"issued"}}"#).await?;
    wait_tls_status(cluster, "demo", "Required", "TlsSecretUnusable").await?;
    for ca in [&first, &second] {
        let working = entry(cluster, "demo-keys:peer-tls.crt").await?;
        ca.publish(cluster, &neighbor).await?;
        until("the wrong name is reported", HEAL_LIMIT, async || {
            Ok(condition(&cluster.get("chatcluster demo").await?)["message"].to_string().contains(&name))
        })
        .await?;
        ensure!(entry(cluster, "demo-keys:peer-tls.crt").await? == working, "an unusable certificate was copied");

        ca.publish(cluster, &name).await?;
        wait_tls_status(cluster, "demo", "Required", "TlsRequired").await?;
        let (copy, original) =
            (entry(cluster, "demo-keys:peer-tls.crt").await?, entry(cluster, "issued:tls.crt").await?);
        ensure!(copy == original, "the certificate of the Secret is not in use");
        cluster.kubectl("chat users locate alice").await?;
    }
    refusal(cluster.kubectl("chat rotate ca").await, "comes from the Secret issued")?;
    for port in [PEER_PORT, ADMIN_PORT] {
        for (what, ca, subject, expected) in [
            ("the cluster's certificate", &second, &name, true),
            ("another cluster's certificate from the same CA", &second, &neighbor, false),
            ("a certificate from the previous CA", &first, &name, false),
        ] {
            let is_accepted = accepts(cluster, port, (&second, &name), (ca, subject)).await?;
            ensure!(is_accepted == expected, "port {port}, {what}: accepted is {is_accepted}");
        }
    }

    patch_spec(cluster, r#"{"mutualTls":null}"#).await?;
    wait_settled(cluster).await?;
    wait_tls_status(cluster, "demo", "Required", "TlsRequired").await?;
    cluster.kubectl("delete secret issued").await?;
    finish_undisturbed(cluster, load, &before).await
}

/// A new cluster on the image of the previous release, an upgrade, and a rollback. TLS stays required throughout.
pub(crate) async fn with_the_previous_image(cluster: &Cluster) -> anyhow::Result<()> {
    let (old, new) = ("docker.io/chatcells/cell:old", "docker.io/chatcells/cell:next");
    cluster.load_old_images().await?;
    let spec = json!({ "image": old, "upgrade": { "finalize": "manual" }, "resources": { "cpu": "50m" } });
    cluster.kubectl_with("apply -f -", &chat_cluster("mixed", &spec.to_string())).await?;
    wait_ready_with_image(cluster, old).await?;
    wait_tls_status(cluster, "mixed", "Required", "TlsRequired").await?;
    let load = Load::on(cluster, "mixed", "mixed").await?;
    for image in [new, old] {
        patch_spec_of(cluster, "mixed", &json!({ "image": image }).to_string()).await?;
        tokio::select! {
            rolled_out = wait_ready_with_image(cluster, image) => rolled_out?,
            mode = leaves_required(cluster) => bail!("mutual TLS was {} during the update to {image}", mode?),
        }
        wait_tls_status(cluster, "mixed", "Required", "TlsRequired").await?;
        cluster.kubectl("chat -c mixed users locate alice").await?;
    }
    let outcome = load.finish().await?;
    ensure!(outcome.longest_gap < Duration::from_secs(3), "the cell stopped serving: {outcome:?}");
    delete_cluster(cluster, "mixed").await
}

/// Returns the first mode of the cluster `mixed` that is not `Required`.
async fn leaves_required(cluster: &Cluster) -> anyhow::Result<Value> {
    loop {
        let mode = cluster.get("chatcluster mixed").await?["status"]["mutualTls"]["mode"].clone();
        if mode != "Required" {
            return Ok(mode);
        }
        sleep(Duration::from_millis(500)).await;
    }
}

/// Waits until the cluster `mixed` is ready with this image.
async fn wait_ready_with_image(cluster: &Cluster, image: &str) -> anyhow::Result<()> {
    let images = "get pods -l chatcells.dev/cluster=mixed -o jsonpath={.items[*].spec.containers[0].image}";
    until(&format!("mixed is ready with {image}"), HEAL_LIMIT, async || {
        let is_rolled_out = cluster.kubectl(images).await? == [image; 3].join(" ");
        Ok(is_rolled_out && cluster.kubectl("wait chatcluster/mixed --for=condition=Ready --timeout=0").await.is_ok())
    })
    .await
    .map(drop)
}

/// Waits for this mode, and this reason of the condition. An empty reason stands for no condition.
async fn wait_tls_status(cluster: &Cluster, chat: &str, mode: &str, reason: &str) -> anyhow::Result<()> {
    until(&format!("mutual TLS is {mode} {reason}"), HEAL_LIMIT, async || {
        let chat = cluster.get(&format!("chatcluster {chat}")).await?;
        let (status, condition) = (&chat["status"]["mutualTls"], condition(&chat));
        let is_expected = status["mode"] == mode && condition["reason"].as_str().unwrap_or_default() == reason;
        ensure!(is_expected, "the status is {status}, and the condition is {condition}");
        Ok(true)
    })
    .await
    .map(drop)
}

fn condition(chat: &Value) -> Value {
    let mut conditions = chat["status"]["conditions"].as_array().into_iter().flatten();
    conditions.find(|one| one["type"] == "MutualTls").cloned().unwrap_or_default()
}

/// `place` is `SECRET:ENTRY`.
async fn entry(cluster: &Cluster, place: &str) -> anyhow::Result<Value> {
    let (secret, entry) = place.split_once(':').context("a place has a colon")?;
    Ok(cluster.get(&format!("secret {secret}")).await?["data"][entry].take())
}

/// Changes if a pod is replaced or its container restarts.
async fn processes(cluster: &Cluster) -> anyhow::Result<String> {
    let fields = "{.items[*].metadata.uid},{.items[*].status.containerStatuses[*].restartCount}";
    cluster.kubectl(&format!("get pods -l chatcells.dev/cluster=demo -o jsonpath={fields}")).await
}

async fn finish_undisturbed(cluster: &Cluster, load: Load<'_>, before: &str) -> anyhow::Result<()> {
    let (outcome, after) = (load.finish().await?, processes(cluster).await?);
    ensure!(after == before, "pods restarted: `{before}` became `{after}`");
    ensure!(outcome.refused == 0 && outcome.failed_connects == 0, "calls were refused: {outcome:?}");
    Ok(())
}

/// Whether the admin port responds to the start of an HTTP/2 connection.
async fn answers_plain_text(cluster: &Cluster) -> anyhow::Result<bool> {
    let forward = cluster.forward_port("demo-c0-0", ADMIN_PORT).await?;
    let mut socket = TcpStream::connect(forward.address).await?;
    socket.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await?;
    Ok(timeout(HEAL_LIMIT, socket.read_exact(&mut [0; 9])).await?.is_ok())
}

/// Whether a port keeps a connection open. Each pair is a CA and a name: the server's, and the client's.
async fn accepts(cluster: &Cluster, port: u16, server: (&Ca, &str), client: (&Ca, &str)) -> anyhow::Result<bool> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(server.0.0.der().clone())?;
    let (certificate, key) = client.0.issue(client.1)?;
    let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
    #[expect(deprecated, reason = "the replicas use the same provider")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![certificate.der().clone()], key)?;
    let forward = cluster.forward_port("demo-c0-0", port).await?;
    let socket = TcpStream::connect(forward.address).await?;
    // In TLS 1.3 the client finishes its handshake before the server has seen its certificate.
    let mut stream = TlsConnector::from(Arc::new(config)).connect(server.1.to_owned().try_into()?, socket).await?;
    Ok(timeout(REFUSAL_MAX, stream.read_to_end(&mut Vec::new())).await.is_err())
}

/// Stands in for an issuer of cert-manager.
struct Ca(CertifiedIssuer<'static, KeyPair>);

impl Ca {
    fn new(name: &str) -> anyhow::Result<Self> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Ok(Self(CertifiedIssuer::self_signed(params, KeyPair::generate()?)?))
    }

    fn issue(&self, name: &str) -> anyhow::Result<(rcgen::Certificate, KeyPair)> {
        let key = KeyPair::generate()?;
        Ok((CertificateParams::new([name.to_owned()])?.signed_by(&key, &self.0)?, key))
    }

    /// Writes a certificate for this name into the Secret `issued`.
    async fn publish(&self, cluster: &Cluster, name: &str) -> anyhow::Result<()> {
        let (certificate, key) = self.issue(name)?;
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": { "name": "issued" },
            "stringData": { "tls.crt": certificate.pem(), "tls.key": key.serialize_pem(), "ca.crt": self.0.pem() },
        });
        cluster.kubectl_with("apply -f -", &secret.to_string()).await.map(drop)
    }
}
