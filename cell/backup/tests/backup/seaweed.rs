//! A SeaweedFS server on loopback, and the tests of the S3 store against it. `weed` must be on the `PATH`.

use std::fs::File;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cell_backup::store::Cause;
use cell_backup::{Catalog, Credentials, Key, Log, Salt, State, Store, Target};
use cell_types::Level;
use futures_util::{StreamExt, TryStreamExt, stream};
use http::StatusCode;
use tempfile::{TempDir, TempPath};
use tokio::time::{Instant, sleep};

use crate::s3::{Proxy, access_key, open};
use crate::support::{KEY, assert_contract, at, cell, names, noise, writer};

const IDENTITIES: &str = r#"{"identities": [{"name": "test", "credentials": [{"accessKey": "id", "secretKey": "secret"}],
    "actions": ["Admin", "Read", "List", "Write"]}]}"#;

const START_TIMEOUT: Duration = Duration::from_secs(90);

struct Seaweed {
    process: Child,
    endpoint: String,
    folder: TempDir,
    /// SeaweedFS creates these Unix sockets at fixed paths, and does not remove them when it is killed.
    _sockets: Vec<TempPath>,
}

impl Seaweed {
    /// Returns once the bucket `backups` accepts objects.
    async fn start() -> std::io::Result<Self> {
        let folder = tempfile::tempdir()?;
        std::fs::write(folder.path().join("s3.json"), IDENTITIES)?;
        let mut command = Command::new("weed");
        command.current_dir(folder.path()).env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.args([
            "-logtostderr",
            "server",
            "-dir=.",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            "-master.telemetry=false",
        ]);
        command.args([
            "-master.peers=none",
            "-master.volumeSizeLimitMB=64",
            "-volume.max=32",
            "-volume.minFreeSpace=0",
        ]);
        command.args([
            "-filer",
            "-filer.localSocket=filer.sock",
            "-s3",
            "-s3.config=s3.json",
            "-s3.localSocket=s3.sock",
        ]);
        command.args(["-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0"]);
        let (mut listeners, mut sockets, mut endpoint) = (Vec::new(), Vec::new(), String::new());
        for server in ["master", "volume", "filer", "s3"] {
            let (http, grpc) = (TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?);
            let (port, grpc_port) = (http.local_addr()?.port(), grpc.local_addr()?.port());
            command.args([format!("-{server}.port={port}"), format!("-{server}.port.grpc={grpc_port}")]);
            // SeaweedFS creates these sockets in a fixed directory.
            sockets.push(TempPath::try_from_path(
                Path::new("/tmp").join(format!("seaweedfs-{server}-grpc-{grpc_port}.sock")),
            )?);
            if server == "s3" {
                endpoint = format!("http://127.0.0.1:{port}");
            }
            listeners.extend([http, grpc]);
        }
        drop(listeners);
        let process = command.stdout(Stdio::null()).stderr(File::create(folder.path().join("log"))?).spawn()?;
        let seaweed = Self { process, endpoint, folder, _sockets: sockets };

        // The first write creates the bucket. SeaweedFS then blocks further writes until it has run for 15 s.
        let (store, deadline) = (seaweed.store("ready"), Instant::now() + START_TIMEOUT);
        while let Err(error) = store.put("first", noise(1)).await.and(store.put("second", noise(1)).await) {
            assert!(
                Instant::now() < deadline,
                "{error}\n{}",
                std::fs::read_to_string(seaweed.folder.path().join("log"))?
            );
            sleep(Duration::from_millis(100)).await;
        }
        Ok(seaweed)
    }

    fn store(&self, prefix: &str) -> Arc<dyn Store> {
        open(&format!("s3://backups/{prefix}"), &self.endpoint, &access_key("secret"))
    }
}

impl Drop for Seaweed {
    fn drop(&mut self) {
        if let Err(error) = self.process.kill().and_then(|()| self.process.wait()) {
            eprintln!("failed to stop SeaweedFS: {error}");
        }
    }
}

/// One test, because the server takes seconds to start.
#[tokio::test]
#[ignore = "long"]
async fn the_s3_store_works_against_seaweedfs() {
    let seaweed = Seaweed::start().await.expect("`weed` of SeaweedFS is on the PATH");

    assert_contract(&*seaweed.store("team/chat")).await;
    assert_eq!(names(&*seaweed.store("team/ch"), "").await, [""; 0]);
    a_listing_continues_over_pages(&*seaweed.store("pages")).await;
    damage_is_reported_with_the_objects_name(&*seaweed.store("damage")).await;
    misconfiguration_is_reported(&seaweed).await;
    the_store_recovers_from_503s_and_a_full_bucket(&seaweed).await;
}

async fn a_listing_continues_over_pages(store: &dyn Store) {
    let written: Vec<_> = (0..1_010).map(|number| format!("c1/{number:04}")).collect();
    let puts = stream::iter(&written).map(|name| store.put(name, noise(1))).buffer_unordered(8);
    assert_eq!(puts.try_collect::<()>().await, Ok(()));

    assert_eq!(names(store, "c1/").await, written);
}

async fn damage_is_reported_with_the_objects_name(store: &dyn Store) {
    let base = writer(0, 1).base(0, at(0));
    let chunk = KEY.seal(&base.chunk(1), &noise(8 << 20), Salt(1)).expect("a chunk is within the limit");
    assert_eq!(store.put(&base.chunk(1), chunk.clone()).await, Ok(()));
    assert_eq!(store.put(&base.done(), noise(1)).await, Ok(()));
    let mut logs = Vec::new();
    for index in 1..=3 {
        let state = State { level: Level::INITIAL, time: at(index), digest: 0, ranges: Vec::new() };
        let log = Log { state, first_time: at(index), entries: vec![noise(100)] };
        let name = log.name(&base.writer, index);
        assert_eq!(store.put(&name.to_string(), log.seal(&KEY, &name, Salt(1)).expect("it seals")).await, Ok(()));
        logs.push(name.to_string());
    }
    let read = async |key: &Key, name: &str| {
        let sealed = store.get(name).await.map_err(|error| error.to_string())?;
        key.open(name, &sealed).map(|content| content.len()).map_err(|error| error.to_string())
    };
    let name = base.chunk(1);
    assert_eq!(read(&KEY, &name).await, Ok(8 << 20));

    let wrong_key = format!("wrong key: {name} was encrypted with another backup key");
    assert_eq!(read(&Key::from_bytes([2; 32]), &name).await, Err(wrong_key));

    let mut flipped = chunk.to_vec();
    flipped[5 << 20] ^= 1;
    assert_eq!(store.put(&name, flipped.into()).await, Ok(()));
    assert!(read(&KEY, &name).await.is_err_and(|error| error.starts_with(&format!("{name} is damaged"))));

    assert_eq!(store.delete(&logs[1]).await, Ok(()));
    assert_eq!(read(&KEY, &logs[1]).await, Err(format!("failed to read {}: the object does not exist", logs[1])));
    let chain = Catalog::new(&store.list("c1/").await.expect("it lists")).chain(&cell("c1"), Target::Newest);
    let gap = format!("the entries 2 to 2 are missing between {} and {}", logs[0], logs[2]);
    assert!(chain.is_err_and(|error| error.to_string().contains(&gap)));
}

async fn misconfiguration_is_reported(seaweed: &Seaweed) {
    let error = async |location: &str, credentials: Credentials| {
        let store = open(location, &seaweed.endpoint, &credentials);
        store.get("cluster.json").await.expect_err("the configuration is wrong").to_string()
    };

    let denied = error("s3://backups", access_key("wrong")).await;
    assert!(
        denied.starts_with("failed to read cluster.json: access was denied: HTTP 403 SignatureDoesNotMatch"),
        "{denied}"
    );
    assert_eq!(
        error("s3://absent", access_key("secret")).await,
        "failed to read cluster.json: the bucket absent does not exist"
    );
}

async fn the_store_recovers_from_503s_and_a_full_bucket(seaweed: &Seaweed) {
    let proxy = Proxy::start(Some(seaweed.endpoint.clone())).await;
    let store = open("s3://backups/storm", &proxy.endpoint, &access_key("secret"));

    proxy.fail(3, StatusCode::SERVICE_UNAVAILABLE, "SlowDown");
    assert_eq!(store.put("c1/a", noise(100)).await, Ok(()));
    assert_eq!(proxy.requests.load(Ordering::SeqCst), 4);

    proxy.fail(100, StatusCode::SERVICE_UNAVAILABLE, "SlowDown");
    assert!(store.put("c1/b", noise(100)).await.is_err_and(|error| error.is_retryable()));
    proxy.fail(1, StatusCode::FORBIDDEN, "QuotaExceeded");
    assert!(store.put("c1/b", noise(100)).await.is_err_and(|error| matches!(error.cause, Cause::Full(_))));

    assert_eq!(names(&*store, "").await, ["c1/a"]);
    assert_eq!(store.get("c1/a").await, Ok(noise(100)));
}
