//! A cluster with a file store and a gateway, and `curl` to talk to it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use cell_backup::S3Store;
use cell_backup::files::{FileStore, FolderFiles};
use cell_backup::location::Bucket;
use cell_backup::store::{AccessKey, Credentials, SharedAccessKey};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;

use crate::{BackupStore, HEAL_LIMIT, LocalCluster, Options, await_condition};

pub const ACCESS_KEY: &str = r#"{"accessKeyId":"id","secretAccessKey":"secret"}"#;

pub struct FileCluster {
    pub cluster: LocalCluster,
    /// Base URLs.
    pub api: String,
    pub client: String,
    pub gateway: String,
    pub store: Box<dyn FileStore>,
    authorization: String,
    folder: TempDir,
}

/// A reserved file.
pub struct File {
    pub conversation: String,
    pub id: String,
    pub upload_url: String,
}

#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    /// With lower-case names.
    headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
    pub sent_bytes: u64,
    pub seconds: f64,
}

impl FileCluster {
    /// Without a server, the files are in the data directory.
    pub async fn start(mut spec: Value, server: Option<&BackupStore>, options: Options) -> anyhow::Result<Self> {
        let (folder, endpoint) = (tempfile::tempdir()?, server.and_then(BackupStore::endpoint));
        if let Some(endpoint) = endpoint {
            let file = folder.path().join("s3.json");
            std::fs::write(&file, ACCESS_KEY)?;
            let s3 = &mut spec["files"]["s3"];
            (s3["endpoint"], s3["bucket"]) = (endpoint.into(), "backups".into());
            s3["credentials"] = json!({"file": file});
        }
        let manifest = folder.path().join("cluster.json");
        let (version, metadata) = ("chatcells.dev/v1alpha1", json!({"name": "local"}));
        let object = json!({"apiVersion": version, "kind": "ChatCluster", "metadata": metadata, "spec": spec});
        std::fs::write(&manifest, object.to_string())?;
        let arguments = ["-f", &manifest.to_string_lossy(), "--gateways", "1"].map(str::to_owned).into();
        let cluster = LocalCluster::start(Options { arguments, ..options }).await?;

        let key = String::from_utf8(cluster.command(&["keys", "create", "test"]).output().await?.stdout)?;
        let status: Value = serde_json::from_slice(&cluster.command(&["status", "-o", "json"]).output().await?.stdout)?;
        let replica = &status["cells"][0]["replicas"][0];
        let store: Box<dyn FileStore> = match endpoint {
            None => Box::new(FolderFiles::new(cluster.data().join("files"))),
            Some(_) => {
                let key = SharedAccessKey::default();
                key.replace(Some(AccessKey::parse(ACCESS_KEY.as_bytes())?));
                Box::new(S3Store::new(
                    &Bucket::new("backups", "files", endpoint, None)?,
                    &Credentials::from_env().with_shared_key(key),
                )?)
            }
        };
        let this = Self {
            api: text(&replica["api"])?,
            client: format!("http://{}", text(&replica["client"])?),
            gateway: format!("http://{}", text(&status["gateways"][0]["client"])?),
            authorization: format!("Authorization: Bearer {}", key.trim()),
            store,
            cluster,
            folder,
        };
        let reserve = async || this.reserve("first", 1).await.map(drop).map_err(|error| format!("{error:#}"));
        await_condition("the key is loaded and files can be reserved", HEAL_LIMIT, reserve).await?;
        Ok(this)
    }

    /// The same API key and files, with another cluster.
    pub async fn replace_cluster(self, options: Options) -> anyhow::Result<Self> {
        self.cluster.forget();
        let cluster = LocalCluster::start(options).await?;
        let status: Value = serde_json::from_str(&cluster.run("status -o json").await?)?;
        let replica = &status["cells"][0]["replicas"][0];
        Ok(Self {
            api: text(&replica["api"])?,
            client: format!("http://{}", text(&replica["client"])?),
            cluster,
            ..self
        })
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub async fn call(&self, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        let body = body.map(|body| body.to_string());
        let mut arguments = vec!["-X", method, "-H", &self.authorization];
        arguments.extend(body.iter().flat_map(|body| ["--data-binary", body]));
        curl(&format!("{}{path}", self.api), &arguments).await?.expect(200)?.json()
    }

    pub async fn reserve(&self, name: &str, size: usize) -> anyhow::Result<File> {
        let request = json!({"from": "alice", "to": {"user": "bob"}, "name": name, "size": size});
        let reserved = self.call("POST", "/v1/files", Some(request)).await?;
        Ok(File {
            conversation: text(&reserved["conv"])?,
            id: text(&reserved["file"])?,
            upload_url: text(&reserved["url"])?,
        })
    }

    /// Reserves and uploads.
    pub async fn upload(&self, name: &str, bytes: &[u8]) -> anyhow::Result<File> {
        let file = self.reserve(name, bytes.len()).await?;
        put(&format!("{}{}", self.client, file.upload_url), bytes, &[]).await?.expect(200)?;
        Ok(file)
    }

    pub async fn download_url(&self, file: &File) -> anyhow::Result<String> {
        text(
            &self.call("GET", &format!("/v1/conversations/{}/files/{}", file.conversation, file.id), None).await?["url"],
        )
    }

    /// Waits until the store has `count` objects of the file.
    pub async fn await_objects(&self, file: &File, count: usize) -> anyhow::Result<()> {
        await_condition(&format!("the file has {count} objects"), HEAL_LIMIT, async || {
            let mut objects = self.store.list(None, 1_000).await.map_err(|error| error.to_string())?;
            objects.retain(|listed| listed.object.key.file.to_string() == file.id);
            if objects.len() == count { Ok(()) } else { Err(format!("{objects:?}")) }
        })
        .await
    }
}

impl Reply {
    /// Empty if there is none.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    pub fn json(&self) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.body)?)
    }

    /// An error status must come with problem details.
    pub fn expect(self, status: u16) -> anyhow::Result<Self> {
        let start = String::from_utf8_lossy(&self.body[..self.body.len().min(500)]);
        ensure!(self.status == status, "expected {status}, but got {}: {start}", self.status);
        let is_problem = || self.header("content-type") == "application/problem+json";
        ensure!(status < 400 || (is_problem() && self.json()?["status"] == status), "no problem details: {start}");
        Ok(self)
    }
}

pub async fn put(url: &str, bytes: &[u8], arguments: &[&str]) -> anyhow::Result<Reply> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, bytes)?;
    curl(url, &[&["-T", &file.path().to_string_lossy()], arguments].concat()).await
}

pub async fn curl(url: &str, arguments: &[&str]) -> anyhow::Result<Reply> {
    let (head, mut command) = (tempfile::NamedTempFile::new()?, Command::new("curl"));
    command.args([
        "-q",
        "-sS",
        "--noproxy",
        "*",
        "--max-time",
        "300",
        "-w",
        "%{stderr}%{http_code} %{size_upload} %{time_total}",
    ]);
    let output = command.arg("-D").arg(head.path()).args(arguments).arg(url).kill_on_drop(true).output().await?;
    let (report, head) = (String::from_utf8(output.stderr)?, std::fs::read_to_string(&head)?);
    let (true, [status, sent, seconds]) = (output.status.success(), &report.split(' ').collect::<Vec<_>>()[..]) else {
        anyhow::bail!("curl {arguments:?} {url}: {report}");
    };
    let headers = head.lines().filter_map(|line| line.split_once(": "));
    let headers = headers.map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned())).collect();
    Ok(Reply {
        status: status.parse()?,
        headers,
        body: output.stdout,
        sent_bytes: sent.parse()?,
        seconds: seconds.parse()?,
    })
}

/// Bytes that do not compress, and that are the same for each seed.
pub fn noise(len: usize, seed: u64) -> Vec<u8> {
    let next = |state: &u64| Some(state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
    std::iter::successors(Some(seed), next).flat_map(u64::to_be_bytes).take(len).collect()
}

fn text(value: &Value) -> anyhow::Result<String> {
    value.as_str().map(str::to_owned).with_context(|| format!("expected a string, but got {value}"))
}
