//! Three NATS servers on loopback that sync every write before they acknowledge it, and the installation of their program.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use e2e_kit::Process;
use e2e_kit::manual::free_addresses;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use super::{POLL_INTERVAL, WAIT_MAX};

/// The newest 2.15 release that Go 1.27 builds.
const VERSION: &str = "2.15.4";

const SERVERS: usize = 3;

/// Builds the pinned `nats-server` with `go install`, once, into the cache that `./test` uses for its programs.
pub(crate) fn install() -> anyhow::Result<PathBuf> {
    let cache = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = cache.or_else(|| Some(std::env::home_dir()?.join(".cache"))).context("HOME is not set")?;
    let folder = cache.join(format!("chatcells/programs/nats-server-{VERSION}/bin"));
    let program = folder.join("nats-server");
    if !program.exists() {
        let module = format!("github.com/nats-io/nats-server/v2@v{VERSION}");
        eprintln!("go install {module}");
        let status =
            Command::new("go").args(["install", &module]).env("GOBIN", &folder).env("CGO_ENABLED", "0").status();
        let status = status.context("failed to run `go`: install Go 1.27 or later, or pass --nats-server")?;
        ensure!(status.success(), "`go install {module}` failed ({status})");
    }
    Ok(program)
}

/// For example `NATS 2.15.4`.
pub(super) fn name(program: &Path) -> anyhow::Result<String> {
    let output = Command::new(program).arg("--version").output();
    let output = output.with_context(|| format!("failed to run {}", program.display()))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let version = text.trim().strip_prefix("nats-server: v");
    Ok(format!("NATS {}", version.with_context(|| format!("{} is not nats-server", program.display()))?))
}

#[derive(Debug)]
pub(super) struct NatsCluster {
    processes: Vec<Process>,
    pub(super) websockets: Vec<SocketAddr>,
}

impl NatsCluster {
    /// Returns when the servers listen. JetStream elects its leader later.
    pub(super) async fn start(program: &Path, folder: &Path) -> anyhow::Result<Self> {
        let addresses = free_addresses::<{ SERVERS * 2 }>().context("failed to find free ports")?;
        let (routes, websockets) = addresses.split_at(SERVERS);
        let mut processes = Vec::new();
        for (index, websocket) in websockets.iter().enumerate() {
            let file = folder.join(format!("n{index}.conf"));
            std::fs::write(&file, configuration(index, routes, *websocket))?;
            let mut command = Command::new(program);
            command.arg("--config").arg(file).arg("--store_dir").arg(folder.join(format!("n{index}")));
            processes.push(Process::start(&mut command, &folder.join(format!("n{index}.log")))?);
        }
        let deadline = Instant::now() + WAIT_MAX;
        for (process, websocket) in processes.iter_mut().zip(websockets) {
            while TcpStream::connect(websocket).await.is_err() {
                process.check()?;
                ensure!(Instant::now() < deadline, "NATS does not listen on {websocket}");
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok(Self { processes, websockets: websockets.to_vec() })
    }

    pub(super) fn pids(&self) -> Vec<u32> {
        self.processes.iter().map(|process| process.pid().into()).collect()
    }

    pub(super) fn stop(mut self) -> anyhow::Result<()> {
        self.processes.iter_mut().try_for_each(|process| process.check().and_then(|()| process.terminate(WAIT_MAX)))
    }
}

/// Everything else has its default.
fn configuration(index: usize, routes: &[SocketAddr], websocket: SocketAddr) -> String {
    let urls: Vec<String> = routes.iter().map(|route| format!("\"nats://{route}\"")).collect();
    format!(
        "server_name: n{index}\nhost: 127.0.0.1\nport: -1\n\
         jetstream {{ sync_interval: always }}\n\
         cluster {{ name: bench, listen: \"{}\", routes: [{}] }}\n\
         websocket {{ listen: \"{websocket}\", no_tls: true }}\n",
        routes[index],
        urls.join(", "),
    )
}
