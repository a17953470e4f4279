//! Backup stores for tests: a folder with its key, and an S3 server on loopback.

use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::Context;
use cell_backup::{Credentials, Location};
use serde_json::json;
use tempfile::{TempDir, TempPath};
use tokio::process::{Child, Command};

use crate::chatctl::Chatctl;
use crate::cluster::{HEAL_LIMIT, Options};
use crate::wait::await_condition;

const KEY: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n";

const IDENTITIES: &str = r#"{"identities": [{"name": "test", "credentials": [{"accessKey": "id", "secretKey": "secret"}],
    "actions": ["Admin", "Read", "List", "Write"]}]}"#;

const WEED_ARGUMENTS: &str = "-logtostderr server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false \
    -master.peers=none -master.volumeSizeLimitMB=64 -volume.max=32 -volume.minFreeSpace=0 -filer -filer.localSocket=filer.sock \
    -s3 -s3.config=s3.json -s3.localSocket=s3.sock -s3.ip.bind=127.0.0.1 -s3.port.iceberg=0";

/// A store and its key, which outlive the clusters of a test.
#[derive(Debug)]
pub struct BackupStore {
    seaweed: Option<Seaweed>,
    root: TempDir,
}

#[derive(Debug)]
struct Seaweed {
    endpoint: String,
    _process: Child,
    /// SeaweedFS creates these Unix sockets at fixed paths, and does not remove them when it is killed.
    _sockets: Vec<TempPath>,
}

impl BackupStore {
    pub fn in_folder() -> anyhow::Result<Self> {
        let store = Self { seaweed: None, root: tempfile::tempdir()? };
        std::fs::write(store.key_file(), KEY)?;
        Ok(store)
    }

    /// Starts `weed` from the `PATH`, and creates the bucket.
    pub async fn in_bucket() -> anyhow::Result<Self> {
        let mut store = Self::in_folder()?;
        std::fs::write(store.path("s3.json"), IDENTITIES)?;
        let mut command = Command::new("weed");
        command.current_dir(&store.root).env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.args(WEED_ARGUMENTS.split_whitespace());
        let (mut listeners, mut sockets, mut endpoint) = (Vec::new(), Vec::new(), String::new());
        for server in ["master", "volume", "filer", "s3"] {
            let (http, grpc) = (TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?);
            let (port, grpc_port) = (http.local_addr()?.port(), grpc.local_addr()?.port());
            command.args([format!("-{server}.port={port}"), format!("-{server}.port.grpc={grpc_port}")]);
            // SeaweedFS creates these sockets in a fixed directory.
            sockets.push(TempPath::try_from_path(
                Path::new("/tmp").join(format!("seaweedfs-{server}-grpc-{grpc_port}.sock")),
            )?);
            listeners.extend([http, grpc]);
            endpoint = format!("http://127.0.0.1:{port}");
        }
        drop(listeners);
        command.stdout(Stdio::null()).stderr(File::create(store.path("weed.log"))?).kill_on_drop(true);
        let process = command.spawn().context("failed to start `weed` of SeaweedFS")?;
        let location = "s3://backups/ready".parse::<Location>()?.with_endpoint(Some(&endpoint))?;
        store.seaweed = Some(Seaweed { endpoint, _process: process, _sockets: sockets });
        // The first write creates the bucket. SeaweedFS then blocks further writes until it has run for 15 s.
        let bucket = location.open(&Credentials::default().with(store.credentials()))?;
        for name in ["first", "second"] {
            let put = async || bucket.put(name, "x".into()).await.map_err(|error| error.to_string());
            await_condition("SeaweedFS accepts objects", HEAL_LIMIT, put).await?;
        }
        Ok(store)
    }

    /// A path beside the store, for the test's own use.
    pub fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    /// The endpoint of the S3 server, whose bucket is `backups`.
    pub fn endpoint(&self) -> Option<&str> {
        self.seaweed.as_ref().map(|seaweed| seaweed.endpoint.as_str())
    }

    pub fn folder(&self) -> PathBuf {
        self.path("objects")
    }

    pub fn key_file(&self) -> PathBuf {
        self.path("backup.key")
    }

    /// Options for a cluster that backs up to this store and does not rebalance automatically.
    pub fn options(&self, replicas: u8) -> anyhow::Result<Options> {
        let endpoint = self.seaweed.as_ref().map(|seaweed| &seaweed.endpoint);
        // One object, so that a bucket is never named without its endpoint on loopback.
        let backup = json!({"store": self.url(), "endpoint": endpoint, "keyFile": self.key_file()});
        let manifest = json!({
            "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "metadata": {"name": "local"},
            "spec": {"balance": "manual", "backup": backup},
        });
        std::fs::write(self.path("cluster.json"), manifest.to_string())?;
        let arguments = vec!["-f".to_owned(), self.path("cluster.json").display().to_string()];
        Ok(Options { replicas, arguments, environment: self.credentials(), ..Options::default() })
    }

    /// `chatctl` with these words, and the flags that name this store.
    pub fn command(&self, words: &str, data: &Path) -> anyhow::Result<Command> {
        let mut command = Chatctl::find()?.command(data, &words.split(' ').collect::<Vec<_>>());
        command.args(["--store", &self.url(), "--key-file"]).arg(self.key_file()).envs(self.credentials());
        command.args(self.seaweed.iter().flat_map(|seaweed| ["--endpoint", &seaweed.endpoint]));
        Ok(command)
    }

    pub fn credentials(&self) -> Vec<(&'static str, &'static str)> {
        self.seaweed.iter().flat_map(|_| [("AWS_ACCESS_KEY_ID", "id"), ("AWS_SECRET_ACCESS_KEY", "secret")]).collect()
    }

    fn url(&self) -> String {
        match self.seaweed {
            Some(_) => "s3://backups/chat".to_owned(),
            None => format!("file://{}", self.folder().display()),
        }
    }
}
