//! Traefik as the Ingress and Gateway API controller. It runs beside the API server, from where it reaches all pods.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use tempfile::TempDir;
use tokio::process::{Child, Command};

use crate::cluster::run;
use crate::{Cluster, binaries, root, until};

const CRDS: &str = "e2e/kube/cluster/manifests/gateway-api.yaml";

const PORT: u16 = 19_480;
const TLS_PORT: u16 = 19_443;

const START_MAX: Duration = Duration::from_secs(60);

/// Stops when it is dropped.
pub struct Traefik<'a> {
    cluster: &'a Cluster,
    _process: Child,
    folder: TempDir,
}

impl<'a> Traefik<'a> {
    /// The Gateway whose listener is Traefik's HTTP port.
    pub const GATEWAY: &'static str = "public";

    /// Installs the Gateway API CRDs, the IngressClass `traefik` and [`Self::GATEWAY`], and returns when Traefik answers.
    ///
    /// # Errors
    /// If a download fails, or Traefik does not answer.
    pub async fn start(cluster: &'a Cluster) -> anyhow::Result<Self> {
        let mut download = Command::new(root().join("e2e/kube/cluster/build.sh"));
        download.arg("traefik");
        run(download, "build.sh traefik", "").await?;
        cluster.kubectl(&format!("apply --server-side -f {CRDS}")).await?;
        until("the Gateway exists", START_MAX, async || {
            cluster.kubectl_with("apply -f -", &classes_and_gateway()).await.map(|_| true)
        })
        .await?;
        let line = format!(
            "{} --global.checkNewVersion=false --global.sendAnonymousUsage=false --log.filePath=log --log.level=INFO \
             --entryPoints.web.address={} --entryPoints.websecure.address={} --entryPoints.websecure.http.tls=true \
             --providers.kubernetesIngress=true --providers.kubernetesGateway=true \
             --providers.providersThrottleDuration=200ms",
            binaries().join("traefik").display(),
            Self::address(),
            SocketAddr::new(Self::address().ip(), TLS_PORT),
        );
        let folder = TempDir::new()?;
        let traefik = Self { cluster, _process: cluster.spawn_inside(&line, folder.path())?, folder };
        traefik.await_status("http://nowhere.test/", 404).await?;
        Ok(traefik)
    }

    /// Where pods reach its HTTP port: the control plane's address on the bridge, as in `cluster/lib.sh`.
    pub fn address() -> SocketAddr {
        match std::env::var("IP_FAMILY").as_deref() {
            Ok("IPv6") => ([0xfd77, 0, 0, 0, 0, 0, 0, 1], PORT).into(),
            _ => ([10, 77, 0, 1], PORT).into(),
        }
    }

    /// Waits until Traefik answers `url` with this status, whatever host it names. An `https` URL must be served with
    /// the certificate of [`Self::create_certificate`].
    ///
    /// # Errors
    /// With the last status and Traefik's log.
    pub async fn await_status(&self, url: &str, expected: u16) -> anyhow::Result<()> {
        let (port, trust) = if url.starts_with("https:") {
            (TLS_PORT, format!("--cacert {}/tls.crt", self.folder.path().display()))
        } else {
            (PORT, String::new())
        };
        let line = format!(
            "curl --silent --show-error --noproxy * --max-time 5 --output /dev/null --write-out %{{http_code}} {trust} \
             --connect-to ::{} {url}",
            SocketAddr::new(Self::address().ip(), port),
        );
        let words: Vec<&str> = line.split_whitespace().collect();
        let what = format!("Traefik answers {url} with {expected}");
        let answered = until(&what, START_MAX, async || {
            let status = self.cluster.control("exec", &words).await?;
            ensure!(status == expected.to_string(), "the status is {status}");
            Ok(true)
        });
        let log = || std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_else(|error| error.to_string());
        answered.await.map(drop).with_context(|| format!("Traefik's log:\n{}", log()))
    }

    /// Creates a TLS Secret with a self-signed certificate for `host`.
    ///
    /// # Errors
    /// If `openssl` or `kubectl` fails.
    pub async fn create_certificate(&self, secret: &str, host: &str) -> anyhow::Result<()> {
        let folder = self.folder.path().display();
        let line = format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -subj /CN={host} \
             -addext subjectAltName=DNS:{host} -keyout {folder}/tls.key -out {folder}/tls.crt"
        );
        let mut openssl = Command::new("openssl");
        openssl.args(line.split_whitespace());
        run(openssl, "openssl req", "").await?;
        let create = format!("create secret tls {secret} --cert={folder}/tls.crt --key={folder}/tls.key");
        self.cluster.kubectl(&create).await.map(drop)
    }

    /// Stops Traefik and removes what [`Self::start`] installed.
    ///
    /// # Errors
    /// If `kubectl` fails.
    pub async fn uninstall(self) -> anyhow::Result<()> {
        let cluster = self.cluster;
        drop(self);
        cluster.kubectl_with("delete -f -", &classes_and_gateway()).await?;
        cluster.kubectl(&format!("delete -f {CRDS}")).await.map(drop)
    }
}

fn classes_and_gateway() -> String {
    let gateway = Traefik::GATEWAY;
    format!(
        "apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {{ name: traefik }}
spec: {{ controller: traefik.io/ingress-controller }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {{ name: traefik }}
spec: {{ controllerName: traefik.io/gateway-controller }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{ name: {gateway} }}
spec:
  gatewayClassName: traefik
  listeners: [{{ name: web, protocol: HTTP, port: {PORT} }}]
"
    )
}
