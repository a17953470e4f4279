//! A client of the server API, and a local cluster that serves it.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use e2e_kit::{LocalCluster, Options, await_condition};
use http::HeaderMap;
use http_body_util::{BodyExt, Full};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::timeout;

use crate::Fixture;
use crate::receiver::SECRET;

/// The longest pull, and the 15 s that any request may take.
const RESPONSE_LIMIT: Duration = Duration::from_secs(40);

/// A key applies within 5 s, and a new cluster raises its feature level soon after it starts.
const READY_LIMIT: Duration = Duration::from_secs(30);

/// A local cluster with an API key that has all scopes.
#[derive(Debug)]
pub struct ApiCluster {
    pub cluster: LocalCluster,
    pub fixture: Fixture,
    /// Calls the first replica.
    pub api: Api,
    /// Holds the manifest and the signing file.
    pub folder: TempDir,
}

impl ApiCluster {
    /// Starts a cluster with this `spec` of a `ChatCluster`. If the hook or a subscription has a `url` but no `signing`, it gets
    /// a file with [`SECRET`].
    pub async fn start(mut spec: Value, mut options: Options) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let (signing, manifest) = (folder.path().join("signing.key"), folder.path().join("cluster.yaml"));
        std::fs::write(&signing, SECRET)?;
        add_signing(&mut spec, &signing);
        if std::mem::take(&mut options.is_balance_manual) {
            spec["balance"] = "manual".into();
        }
        let cells = spec["cells"].as_u64();
        // A backup has the keys of the earlier clusters.
        let restored = format!("restored-{}", std::time::UNIX_EPOCH.elapsed()?.as_millis());
        let key_name = if spec["restore"].is_null() { "test" } else { &restored };
        let metadata = json!({"name": "local"});
        let document =
            json!({"apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "metadata": metadata, "spec": spec});
        std::fs::write(&manifest, document.to_string())?;
        options.arguments.extend(["-f".to_owned(), manifest.to_string_lossy().into_owned()]);

        let mut cluster = LocalCluster::start(options).await?;
        if let Some(cells) = cells {
            cluster.scale(cells.try_into()?).await?;
        }
        let api = Api::of(&cluster, &create_key(&cluster, key_name, &[]).await?).await?;
        api.wait_ready().await?;
        Ok(Self { fixture: Fixture::of(&mut cluster).await?, cluster, api, folder })
    }

    /// One replica, which is the cheapest cluster.
    pub async fn single(spec: Value) -> anyhow::Result<Self> {
        Self::start(spec, Options { replicas: 1, ..Options::default() }).await
    }

    /// Reads the addresses again, after scaling or a restart, and waits until every replica serves the API.
    pub async fn refresh(&mut self) -> anyhow::Result<()> {
        self.fixture = Fixture::of(&mut self.cluster).await?;
        self.api = Api::of(&self.cluster, &self.api.key).await?;
        self.api.wait_ready().await
    }

    pub async fn finish(self) -> anyhow::Result<()> {
        self.cluster.finish().await
    }
}

fn add_signing(value: &mut Value, file: &Path) {
    match value {
        Value::Object(fields) if fields.contains_key("url") => {
            fields.entry("signing").or_insert_with(|| json!({ "file": file }));
        }
        Value::Object(fields) => fields.values_mut().for_each(|field| add_signing(field, file)),
        Value::Array(items) => items.iter_mut().for_each(|item| add_signing(item, file)),
        _ => {}
    }
}

/// Runs `chatctl keys create`. Without scopes, the key has all of them. Replicas may take 5 s to accept it.
pub async fn create_key(cluster: &LocalCluster, name: &str, scopes: &[&str]) -> anyhow::Result<String> {
    let scopes = scopes.join(",");
    let mut arguments = vec!["keys", "create", name];
    if !scopes.is_empty() {
        arguments.extend(["--scopes", &scopes]);
    }
    Ok(chatctl(cluster, &arguments).await?.trim_end().to_owned())
}

/// The standard output of a `chatctl` command that must succeed.
pub async fn chatctl(cluster: &LocalCluster, arguments: &[&str]) -> anyhow::Result<String> {
    let output = timeout(READY_LIMIT, cluster.command(arguments).output()).await.context("chatctl timed out")??;
    anyhow::ensure!(output.status.success(), "chatctl {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Calls one replica with one key. Paths are sent as given, so the caller encodes them.
#[derive(Debug, Clone)]
pub struct Api {
    pub key: String,
    /// For example `http://127.0.0.1:8090`.
    pub url: String,
    replicas: Vec<Replica>,
    headers: Vec<(&'static str, String)>,
    client: Client<HttpConnector, Full<Bytes>>,
}

#[derive(Debug, Clone, serde::Deserialize)]
struct Replica {
    name: String,
    api: String,
}

impl Api {
    /// The messages of each page.
    pub async fn pages(&self, path: &str) -> anyhow::Result<Vec<Vec<Value>>> {
        let (mut pages, mut cursor) = (Vec::new(), String::new());
        loop {
            let page = self.get(&format!("{path}{cursor}")).await?.ok()?;
            pages.push(page["msgs"].as_array().context("a page has messages")?.clone());
            let Some(next) = page["next"].as_str() else { return Ok(pages) };
            cursor = format!("&cursor={next}");
        }
    }

    /// A client for the first replica of a running cluster.
    pub async fn of(cluster: &LocalCluster, key: &str) -> anyhow::Result<Self> {
        let status: Value = serde_json::from_str(&chatctl(cluster, &["status", "-o", "json"]).await?)?;
        let cells = status["cells"].as_array().context("the status has no cells")?;
        let replicas = cells.iter().filter_map(|cell| cell["replicas"].as_array()).flatten().cloned();
        let replicas: Vec<Replica> = replicas.map(serde_json::from_value).collect::<Result<_, _>>()?;
        let url = replicas.first().context("the status has no replicas")?.api.clone();
        let client = Client::builder(TokioExecutor::new()).build_http();
        Ok(Self { key: key.to_owned(), url, replicas, headers: Vec::new(), client })
    }

    /// Calls the replica with this index, modulo their number. The order is that of [`Fixture::gateways`].
    pub fn at(&self, index: usize) -> Self {
        Self { url: self.replicas[index % self.replicas.len()].api.clone(), ..self.clone() }
    }

    /// Calls the replica with this name.
    pub fn at_replica(&self, name: &str) -> anyhow::Result<Self> {
        Ok(self.at(self.replicas.iter().position(|replica| replica.name == name).context("no such replica")?))
    }

    /// With an empty key, requests have no `Authorization` header.
    pub fn with_key(&self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self.clone() }
    }

    pub fn idempotent(&self, key: &str) -> Self {
        let mut api = self.clone();
        api.headers.push(("idempotency-key", key.to_owned()));
        api
    }

    /// Waits until every replica accepts the key and has reached the feature level of the API.
    pub async fn wait_ready(&self) -> anyhow::Result<()> {
        for api in (0..self.replicas.len()).map(|index| self.at(index)) {
            await_condition("the API is ready", READY_LIMIT, async || match api.get("/v1/groups/unused").await {
                Ok(response) if matches!(response.status, 403 | 404) => Ok(()),
                other => Err(format!("{other:?}")),
            })
            .await?;
        }
        Ok(())
    }

    pub async fn get(&self, path: &str) -> anyhow::Result<Response> {
        self.request("GET", path, "").await
    }

    pub async fn delete(&self, path: &str) -> anyhow::Result<Response> {
        self.request("DELETE", path, "").await
    }

    pub async fn post(&self, path: &str, body: Value) -> anyhow::Result<Response> {
        self.request("POST", path, &body.to_string()).await
    }

    pub async fn put(&self, path: &str, body: Value) -> anyhow::Result<Response> {
        self.request("PUT", path, &body.to_string()).await
    }

    pub async fn patch(&self, path: &str, body: Value) -> anyhow::Result<Response> {
        self.request("PATCH", path, &body.to_string()).await
    }

    /// Sends the body byte for byte.
    pub async fn request(&self, method: &str, path: &str, body: &str) -> anyhow::Result<Response> {
        let mut request = http::Request::builder().method(method).uri(format!("{}{path}", self.url));
        if !self.key.is_empty() {
            request = request.header("authorization", format!("Bearer {}", self.key));
        }
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        let request = request.header("content-type", "application/json").body(Full::from(body.to_owned()))?;
        let exchange = async {
            let (head, body) = self.client.request(request).await?.into_parts();
            let text = String::from_utf8(body.collect().await?.to_bytes().into())?;
            let json = serde_json::from_str(&text).unwrap_or_default();
            anyhow::Ok(Response { status: head.status.as_u16(), headers: head.headers, text, json })
        };
        let response = timeout(RESPONSE_LIMIT, exchange).await.context("timed out").flatten();
        response.with_context(|| format!("{method} {path}"))
    }
}

#[derive(Debug, Clone)]
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    pub text: String,
    /// `null` if the text is not one JSON value.
    pub json: Value,
}

impl Response {
    /// The JSON of a 2xx response. Any other response is an error.
    pub fn ok(self) -> anyhow::Result<Value> {
        anyhow::ensure!((200..300).contains(&self.status), "{}: {}", self.status, self.text);
        Ok(self.json)
    }

    /// The status and the problem's `name`, to compare with, for example, `(404, "not_found")`.
    pub fn problem(&self) -> (u16, &str) {
        (self.status, self.json["name"].as_str().unwrap_or(&self.text))
    }
}
