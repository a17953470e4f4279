//! A local cluster for tests. It is started with the real binary, and stopped however the test ends.

use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::{Instant, sleep, timeout};

/// Long enough for elections and bootstrap on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(40);

/// Arguments of `up` for the smallest cluster, on free ports.
pub(crate) const ONE_REPLICA: &[&str] = &["--listen", "127.0.0.1:0", "--replicas", "1"];

const POLL_INTERVAL: Duration = Duration::from_millis(100);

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
        let mut command = Command::new(env!("CARGO_BIN_EXE_chatctl"));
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
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let (code, status) = self.status().await;
            if condition(code, &status) {
                return status;
            }
            assert!(
                Instant::now() < deadline,
                "never: {what}; the last status, exit code {code}: {status:#}\n{}",
                self.logs()
            );
            sleep(POLL_INTERVAL).await;
        }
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
        self.start_with(self.chatctl(&all))
    }

    /// Like [`Self::start`], with a command that executes `up`.
    pub(crate) fn start_with(&self, mut command: Command) -> Up {
        let mut child = command.kill_on_drop(true).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Up { child, lines, printed: Vec::new(), folder: self.path() }
    }

    /// The tails of the replicas' logs, for the message of a failing test.
    pub(crate) fn logs(&self) -> String {
        let mut text = String::new();
        for entry in std::fs::read_dir(self.path().join("logs")).into_iter().flatten().flatten() {
            let log = std::fs::read_to_string(entry.path()).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = &lines[lines.len().saturating_sub(15)..];
            text.push_str(&format!("--- {}\n{}\n", entry.path().display(), last.join("\n")));
        }
        text
    }
}

/// A running `chatctl up`.
pub(crate) struct Up {
    pub(crate) child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    printed: Vec<String>,
    folder: PathBuf,
}

impl Up {
    pub(crate) fn pid(&self) -> u32 {
        self.child.id().unwrap()
    }

    /// Waits for a line that contains `part`.
    pub(crate) async fn line_with(&mut self, part: &str) -> String {
        let wait = async {
            while let Some(line) = self.lines.next_line().await.unwrap() {
                self.printed.push(line.clone());
                if line.contains(part) {
                    return Some(line);
                }
            }
            None
        };
        match timeout(TIMEOUT, wait).await {
            Ok(Some(line)) => line,
            result => panic!("`up` never said `{part}` (ended: {}), but:\n{}", result.is_ok(), self.printed.join("\n")),
        }
    }

    /// Waits for the process to exit, and returns its exit code.
    pub(crate) async fn wait_for_exit(&mut self) -> Option<i32> {
        timeout(TIMEOUT, self.child.wait()).await.unwrap().unwrap().code()
    }

    /// Kills `up` and waits until its replicas have exited too, because they hold their directories and ports until
    /// then.
    pub(crate) async fn kill(mut self) {
        signal(self.pid(), Signal::KILL);
        self.wait_for_exit().await;
        let deadline = Instant::now() + TIMEOUT;
        while replica_pids(&self.folder).into_iter().any(is_alive) {
            assert!(Instant::now() < deadline, "replicas outlive `up`");
            sleep(POLL_INTERVAL).await;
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
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        kill_process(pid, signal).unwrap_or_default();
    }
}

pub(crate) fn is_alive(pid: u32) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/stat"))
        .is_ok_and(|stat| !stat.rsplit(')').next().unwrap_or_default().trim_start().starts_with('Z'))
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
