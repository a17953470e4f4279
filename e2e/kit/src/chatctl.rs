//! Locates the binary under test, and runs its short-lived commands.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, bail};
use cell_types::Level;
use tokio::process::Command;
use tokio::time::timeout;

use crate::status::Status;

/// The environment variable with the binary's path, if it is not beside the tests.
pub const VARIABLE: &str = "CHATCTL";

/// Names the directory with the binaries of the previous release.
const OLD_VARIABLE: &str = "OLD_BINARIES";

/// `status` queries processes that may be stopped, and must report that within its own timeouts.
const STATUS_LIMIT: Duration = Duration::from_secs(20);

/// The exit code of `status` if no cluster runs in the directory.
const EXIT_NOT_RUNNING: i32 = 4;

/// Which binaries a test runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    /// The previous release, which `./test upgrade` builds.
    Old,
    /// The code under test.
    New,
}

impl Release {
    /// The highest feature level of the previous release, at which its clusters start.
    pub const OLD_LEVEL: Level = Level::OLDEST;

    /// Its `chatctl`. The other binaries are in the same directory.
    pub fn chatctl(self) -> anyhow::Result<Chatctl> {
        match self {
            Self::New => Chatctl::find(),
            Self::Old => {
                let folder = std::env::var_os(OLD_VARIABLE);
                let folder = folder.with_context(|| format!("{OLD_VARIABLE} is not set: run `./test upgrade`"))?;
                Ok(Chatctl(Path::new(&folder).join("chatctl")))
            }
        }
    }
}

/// The `chatctl` under test.
#[derive(Debug, Clone)]
pub struct Chatctl(PathBuf);

impl Chatctl {
    /// `$CHATCTL`, or the binary in the profile's folder above this test's.
    pub fn find() -> anyhow::Result<Self> {
        if let Some(path) = std::env::var_os(VARIABLE) {
            let path = PathBuf::from(path);
            anyhow::ensure!(path.is_file(), "{VARIABLE} names {}, which is no file", path.display());
            return Ok(Self(path));
        }
        let this = std::env::current_exe().context("failed to find this test's own folder")?;
        let mut candidates = this.ancestors().skip(1).take(2).map(|folder| folder.join("chatctl"));
        match candidates.find(|path| path.is_file()) {
            Some(path) => Ok(Self(path)),
            None => bail!(
                "there is no chatctl beside {}: run `cargo build --release` first, or set {VARIABLE}",
                this.display()
            ),
        }
    }

    pub fn at(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Runs `chatctl scale`, and optionally waits for completion.
    pub async fn scale(&self, data: &Path, cells: u32, waits: bool, limit: Duration) -> anyhow::Result<()> {
        let cells = cells.to_string();
        let arguments: &[&str] = if waits { &["scale", &cells] } else { &["scale", &cells, "--no-wait"] };
        self.run(data, arguments, limit).await
    }

    /// Runs `chatctl move`, and optionally waits for completion.
    pub async fn move_range(
        &self,
        data: &Path,
        range: &str,
        to: &str,
        waits: bool,
        limit: Duration,
    ) -> anyhow::Result<()> {
        let arguments: &[&str] =
            if waits { &["move", range, "--to", to] } else { &["move", range, "--to", to, "--no-wait"] };
        self.run(data, arguments, limit).await
    }

    /// Runs `chatctl restore`, and waits until the cell serves again.
    pub async fn recover(&self, data: &Path, arguments: &str, limit: Duration) -> anyhow::Result<()> {
        let arguments: Vec<_> = ["restore", "--accept-loss"].into_iter().chain(arguments.split(' ')).collect();
        self.run(data, &arguments, limit).await
    }

    pub fn command(&self, data: &Path, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.0);
        command.args(arguments).arg("--data").arg(data).stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        command
    }

    async fn run(&self, data: &Path, arguments: &[&str], limit: Duration) -> anyhow::Result<()> {
        let mut command = self.command(data, arguments);
        let command_line = arguments.join(" ");
        let output =
            timeout(limit, command.output()).await.with_context(|| format!("{command_line} took over {limit:?}"))??;
        anyhow::ensure!(output.status.success(), "{command_line} failed: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    /// The parsed output of `chatctl status`, or `None` if no cluster runs in `data`.
    pub async fn status(&self, data: &Path) -> anyhow::Result<Option<Status>> {
        self.status_text(data, &["-o", "json"]).await?.as_deref().map(Status::parse).transpose()
    }

    /// The output of `chatctl status` with these flags, or `None` if no cluster runs in `data`.
    pub async fn status_text(&self, data: &Path, flags: &[&str]) -> anyhow::Result<Option<String>> {
        let mut command = self.command(data, &[&["status"], flags].concat());
        let output = timeout(STATUS_LIMIT, command.output()).await.context("chatctl status did not end")??;
        match output.status.code() {
            Some(EXIT_NOT_RUNNING) => Ok(None),
            Some(0 | 3) => Ok(Some(String::from_utf8_lossy(&output.stdout).into_owned())),
            _ => bail!("chatctl status ended with {}: {}", output.status, String::from_utf8_lossy(&output.stderr)),
        }
    }

    /// `chatctl down`: asks the `up` process to stop everything and waits for it.
    pub async fn down(&self, data: &Path, limit: Duration) -> anyhow::Result<()> {
        let mut command = self.command(data, &["down"]);
        let output = timeout(limit, command.output()).await.context("chatctl down did not end")??;
        let stderr = String::from_utf8_lossy(&output.stderr);
        anyhow::ensure!(output.status.success(), "chatctl down ended with {}: {stderr}", output.status);
        Ok(())
    }
}
