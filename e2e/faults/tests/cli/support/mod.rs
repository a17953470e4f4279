//! A data directory on which a test runs `chatctl` as its users do, with any arguments.

use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;

use e2e_kit::{Chatctl, Pid, Process, await_condition, logs};
use rustix::process::Signal;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

/// Long enough for elections and bootstrap on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(40);

/// Arguments of `up` for the smallest cluster, on free ports.
pub(crate) const ONE_REPLICA: &[&str] = &["--listen", "127.0.0.1:0", "--replicas", "1"];

pub(crate) fn program() -> PathBuf {
    Chatctl::find().unwrap().path().to_owned()
}

/// A temporary data directory for a cluster.
pub(crate) struct Folder {
    temp: tempfile::TempDir,
}

impl Folder {
    pub(crate) fn new() -> Self {
        Self { temp: tempfile::tempdir().unwrap() }
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.temp.path().join("data")
    }

    pub(crate) fn chatctl(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(program());
        command.args(arguments).arg("--data").arg(self.path()).kill_on_drop(true);
        command
    }

    pub(crate) async fn run(&self, arguments: &[&str]) -> Output {
        timeout(TIMEOUT, self.chatctl(arguments).stdin(Stdio::null()).output()).await.unwrap().unwrap()
    }

    /// Runs a command that must succeed, and returns its standard output.
    pub(crate) async fn run_ok(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments).await;
        assert!(output.status.success(), "{arguments:?}: {output:?}\n{}", self.logs());
        String::from_utf8(output.stdout).unwrap()
    }

    /// The exit code and the JSON output of `chatctl status`.
    pub(crate) async fn status(&self) -> (i32, Value) {
        let output = self.run(&["status", "-o", "json"]).await;
        (output.status.code().unwrap(), serde_json::from_slice(&output.stdout).unwrap())
    }

    /// Polls until the status satisfies `condition`, and returns it.
    pub(crate) async fn status_until(&self, what: &str, condition: impl Fn(i32, &Value) -> bool) -> Value {
        let reached = await_condition(what, TIMEOUT, async || match self.status().await {
            (code, status) if condition(code, &status) => Ok(status),
            (code, status) => Err(format!("exit code {code}: {status:#}")),
        });
        reached.await.unwrap_or_else(|error| panic!("{error}\n{}", self.logs()))
    }

    /// Starts a cluster and waits until it is ready.
    pub(crate) async fn up(&self, arguments: &[&str]) -> Up {
        let mut up = self.start(arguments);
        up.line_with("ready").await;
        up
    }

    /// Starts a cluster and does not wait.
    pub(crate) fn start(&self, arguments: &[&str]) -> Up {
        let mut all = vec!["up"];
        all.extend(arguments);
        self.start_with(self.chatctl(&all), Stdio::inherit())
    }

    /// Like [`Self::start`], with a command that executes `up`.
    pub(crate) fn start_with(&self, mut command: Command, errors: Stdio) -> Up {
        let log = tempfile::Builder::new().suffix(".out").tempfile_in(&self.temp).unwrap().keep().unwrap().1;
        Up { process: Process::start_with(command.as_std_mut(), &log, Some(errors)).unwrap(), folder: self.path() }
    }

    /// The tails of the replicas' logs, for the message of a failing test.
    pub(crate) fn logs(&self) -> String {
        logs::tails(&[&self.path()])
    }
}

/// A running `chatctl up`.
pub(crate) struct Up {
    process: Process,
    folder: PathBuf,
}

impl Up {
    pub(crate) fn pid(&self) -> u32 {
        self.process.pid().into()
    }

    /// Waits for a line that contains `part`.
    pub(crate) async fn line_with(&mut self, part: &str) -> String {
        self.process.line_with(part, TIMEOUT).await.unwrap()
    }

    /// Waits for the process to exit, and returns its exit code.
    pub(crate) async fn wait_for_exit(&mut self) -> Option<i32> {
        self.process.wait(TIMEOUT).await.unwrap().code()
    }

    /// Kills `up` and waits until its replicas have exited too, because they hold their directories and ports until
    /// then.
    pub(crate) async fn kill(mut self) {
        signal(self.pid(), Signal::KILL);
        self.wait_for_exit().await;
        for pid in replica_pids(&self.folder) {
            Pid::new(pid).wait_exited(TIMEOUT).await.unwrap();
        }
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        // The replicas exit with `up`, unless that mechanism is what is broken.
        for pid in replica_pids(&self.folder) {
            signal(pid, Signal::KILL);
        }
    }
}

fn replica_pids(folder: &Path) -> Vec<u32> {
    let run: Option<Value> =
        std::fs::read(folder.join("run.json")).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let Some(replicas) = run.as_ref().and_then(|run| run["replicas"].as_object()) else { return Vec::new() };
    replicas.values().filter_map(|pid| u32::try_from(pid.as_u64()?).ok()).collect()
}

/// Sends a signal, and ignores a process that has already exited.
pub(crate) fn signal(pid: u32, signal: Signal) {
    Pid::new(pid).signal(signal).unwrap_or_default();
}

pub(crate) fn is_alive(pid: u32) -> bool {
    Pid::new(pid).is_alive()
}

pub(crate) fn replicas(status: &Value) -> Vec<Value> {
    status["cells"][0]["replicas"].as_array().cloned().unwrap_or_default()
}

/// The names of all cells.
pub(crate) fn names(status: &Value) -> Vec<String> {
    let cells = status["cells"].as_array().into_iter().flatten();
    cells.filter_map(|cell| Some(cell["name"].as_str()?.to_owned())).collect()
}

/// The ranges of the cell at this index.
pub(crate) fn ranges(status: &Value, cell: usize) -> Vec<Value> {
    status["cells"][cell]["ranges"].as_array().cloned().unwrap_or_default()
}

pub(crate) fn pid_of(replica: &Value) -> u32 {
    u32::try_from(replica["pid"].as_u64().unwrap()).unwrap()
}

/// A user of `chatctl chat`, driven through pipes.
pub(crate) struct ChatUser {
    _child: Child,
    input: ChildStdin,
    lines: Lines<BufReader<ChildStdout>>,
    name: String,
    received: Vec<String>,
}

impl ChatUser {
    pub(crate) async fn connect(folder: &Folder, name: &str, to: &str) -> Self {
        let mut command = folder.chatctl(&["chat", name, "--to", to]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let input = child.stdin.take().unwrap();
        let mut user = Self { _child: child, input, lines, name: name.to_owned(), received: Vec::new() };
        user.expect_line("connected").await;
        user
    }

    pub(crate) async fn type_line(&mut self, line: &str) {
        self.input.write_all(format!("{line}\n").as_bytes()).await.unwrap();
    }

    /// Waits for exactly this line, and returns the lines up to it.
    pub(crate) async fn expect_line(&mut self, expected: &str) -> Vec<String> {
        let from = self.received.len();
        let wait = async {
            loop {
                let line = self.lines.next_line().await.unwrap()?;
                self.received.push(line.clone());
                if line.trim() == expected {
                    return Some(());
                }
            }
        };
        let result = timeout(TIMEOUT, wait).await;
        assert!(
            matches!(result, Ok(Some(()))),
            "{} never heard `{expected}`, but:\n{}",
            self.name,
            self.received.join("\n")
        );
        self.received[from..].to_vec()
    }
}
