//! Three nodes with a real API server, kubelets and containers, either in network namespaces on this machine or created
//! by kind.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command as Blocking, Stdio};
use std::sync::Arc;

use anyhow::{Context, ensure};
use serde_json::Value;
use tempfile::NamedTempFile;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use crate::images;

/// A handle to the cluster, scoped to one namespace, which is the default for `kubectl` and `helm`.
pub struct Cluster {
    namespace: String,
    kubeconfig: NamedTempFile,
    nodes: Arc<Nodes>,
}

/// A port-forward. It stops on drop, and may stop when a connection is reset.
pub struct Forward {
    pub address: SocketAddr,
    _kubectl: Streaming,
}

/// A process that is killed on drop, and the lines of its standard output.
type Streaming = (Child, Lines<BufReader<ChildStdout>>);

/// Shuts the nodes down on drop, even if a test fails.
struct Nodes;

impl Cluster {
    /// Starts the cluster, with the project's images on every node. Does not create the namespace.
    ///
    /// # Errors
    /// If a program or an image is missing, or no node becomes ready.
    pub async fn up(namespace: &str) -> anyhow::Result<Self> {
        let images = images::build().await?;
        script("down", &[]).await?;
        script("up", &[]).await?;
        let nodes = Arc::new(Nodes);
        let images: Vec<&str> = images.iter().map(String::as_str).collect();
        script("load", &images).await?;
        Self::of(nodes, namespace).await
    }

    /// Loads the images of the previous release onto every node, with the tag `old`.
    ///
    /// # Errors
    /// If `OLD_BINARIES` is not set, or lacks a binary.
    pub async fn load_old_images(&self) -> anyhow::Result<()> {
        let images = images::build_old().await?;
        let images: Vec<&str> = images.iter().map(String::as_str).collect();
        script("load", &images).await.map(drop)
    }

    /// A handle to the same cluster for another namespace. Does not create the namespace.
    ///
    /// # Errors
    /// If no kubeconfig can be written.
    pub async fn in_namespace(&self, namespace: &str) -> anyhow::Result<Self> {
        Self::of(Arc::clone(&self.nodes), namespace).await
    }

    async fn of(nodes: Arc<Nodes>, namespace: &str) -> anyhow::Result<Self> {
        let kubeconfig = NamedTempFile::new()?;
        std::fs::copy(script("kubeconfig", &[]).await?.trim(), &kubeconfig).context("failed to copy the kubeconfig")?;
        let cluster = Self { namespace: namespace.to_owned(), kubeconfig, nodes };
        cluster.kubectl(&format!("config set-context --current --namespace={namespace}")).await?;
        Ok(cluster)
    }

    /// This handle's default namespace.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Sends an HTTP GET to a pod through the API server's proxy. `pod` is `[https:]NAME:PORT`.
    ///
    /// # Errors
    /// If `kubectl` fails.
    pub async fn http_get(&self, pod: &str, path: &str) -> anyhow::Result<String> {
        self.kubectl(&format!("get --raw /api/v1/namespaces/{}/pods/{pod}/proxy{path}", self.namespace)).await
    }

    /// Runs a subcommand of `cluster.sh` or `kind.sh`, to inject a fault or control a component.
    ///
    /// # Errors
    /// If the script fails.
    pub async fn control(&self, verb: &str, arguments: &[&str]) -> anyhow::Result<String> {
        script(verb, arguments).await
    }

    /// Starts a program in the control plane's network namespace, with `folder` as its working directory. It is killed
    /// when the result is dropped.
    ///
    /// # Errors
    /// If the provider's script cannot be run.
    pub fn spawn_inside(&self, line: &str, folder: &Path) -> anyhow::Result<Child> {
        let mut command = Command::new(provider());
        command.arg("exec").args(line.split_whitespace()).current_dir(folder).kill_on_drop(true);
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().with_context(|| format!("failed to run `{line}`"))
    }

    /// # Errors
    /// If `kubectl` fails.
    pub async fn kubectl(&self, line: &str) -> anyhow::Result<String> {
        self.kubectl_with(line, "").await
    }

    /// Runs `kubectl` with this standard input.
    ///
    /// # Errors
    /// If `kubectl` fails.
    pub async fn kubectl_with(&self, line: &str, input: &str) -> anyhow::Result<String> {
        run(self.command("kubectl", line), line, input).await
    }

    /// # Errors
    /// If `kubectl` fails.
    pub async fn get(&self, what: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(&self.kubectl(&format!("get {what} -o json")).await?)?)
    }

    /// # Errors
    /// If `helm` fails.
    pub async fn helm(&self, line: &str) -> anyhow::Result<String> {
        run(self.command("helm", line), line, "").await
    }

    /// # Errors
    /// If `chatctl` fails.
    pub async fn chatctl(&self, line: &str) -> anyhow::Result<String> {
        run(self.chatctl_command(line)?, line, "").await
    }

    /// Runs the shell blocks of a page of the manual in this namespace, and returns what they printed.
    ///
    /// # Errors
    /// If a command fails, or does not print what the page shows.
    pub async fn run_page(&self, page: &str) -> anyhow::Result<String> {
        let runner = root().join("e2e/manual/run_page.py").display().to_string();
        run(self.command(&runner, &format!("--namespace {} {page}", self.namespace)), page, "").await
    }

    /// Starts a command of `chatctl` that forwards a local port, and returns the URL that it prints.
    ///
    /// # Errors
    /// If it prints no URL.
    pub async fn chatctl_forward(&self, line: &str) -> anyhow::Result<(Forward, String)> {
        let (child, mut lines) = spawn_streaming(self.chatctl_command(line)?, line)?;
        let url = lines.next_line().await?.with_context(|| format!("`{line}` has exited"))?;
        let address =
            url.split('/').find_map(|part| part.parse().ok()).with_context(|| format!("no address: {url}"))?;
        Ok((Forward { address, _kubectl: (child, lines) }, url))
    }

    /// Runs a long-running `chatctl` command until it has printed `words` twice, and returns its output.
    ///
    /// # Errors
    /// If it exits before that.
    pub async fn chatctl_until_repeated(&self, line: &str, words: &str) -> anyhow::Result<String> {
        let (_child, mut lines) = spawn_streaming(self.chatctl_command(line)?, line)?;
        let mut output = String::new();
        while output.matches(words).count() < 2 {
            output += &lines.next_line().await?.with_context(|| format!("`{line}` has ended: {output}"))?;
            output.push('\n');
        }
        Ok(output)
    }

    /// Forwards a loopback port to a pod's client port through the API server.
    ///
    /// # Errors
    /// If `kubectl port-forward` prints no address.
    pub async fn forward(&self, pod: &str) -> anyhow::Result<Forward> {
        self.forward_port(pod, 8080).await
    }

    /// Like [`Self::forward`], for any port of a pod.
    ///
    /// # Errors
    /// If `kubectl port-forward` prints no address.
    pub async fn forward_port(&self, pod: &str, port: u16) -> anyhow::Result<Forward> {
        let line = format!("port-forward --address=127.0.0.1 {pod} :{port}");
        let (child, mut lines) = spawn_streaming(self.command("kubectl", &line), &line)?;
        let output = lines.next_line().await?.with_context(|| format!("`{line}` has ended"))?;
        let address = output.split(' ').find_map(|word| word.parse().ok());
        Ok(Forward { address: address.with_context(|| format!("no address: {output}"))?, _kubectl: (child, lines) })
    }

    fn chatctl_command(&self, line: &str) -> anyhow::Result<Command> {
        Ok(self.command(&crate::images::chatctl()?, &format!("{line} -n {}", self.namespace)))
    }

    /// A command for one of the Kubernetes programs by name, or for any program by absolute path.
    fn command(&self, program: &str, line: &str) -> Command {
        let mut command = Command::new(binaries().join(program));
        command.args(line.split_whitespace()).env("KUBECONFIG", self.kubeconfig.path()).current_dir(root());
        // `kubectl chat` is found beside CHATCTL.
        let plugins = crate::images::chatctl().ok().and_then(|chatctl| Some(Path::new(&chatctl).parent()?.to_owned()));
        let path = std::env::var_os("PATH").unwrap_or_default();
        let folders = plugins.into_iter().chain([binaries()]).chain(std::env::split_paths(&path));
        command.env("PATH", std::env::join_paths(folders).unwrap_or(path));
        command
    }

    /// Prints objects, events and logs, for diagnosing a failure.
    pub async fn dump(&self) {
        for line in [
            "get chatclusters,statefulsets,deployments,hpa,pods,pvc,leases -A -o wide",
            "get chatclusters -A -o yaml",
            "get events -A --sort-by=.lastTimestamp",
            "logs -l app.kubernetes.io/name=chatcells-operator --tail=60 --prefix",
            "logs -l app.kubernetes.io/name=chatcells --tail=15 --prefix",
        ] {
            let output = self.kubectl(line).await.unwrap_or_else(|error| format!("{error:#}"));
            eprintln!("$ kubectl {line}\n{output}");
        }
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        let provider = provider();
        let status = Blocking::new(&provider).arg("down").status();
        if !status.as_ref().is_ok_and(std::process::ExitStatus::success) {
            eprintln!("failed to take the cluster down: {status:?}; try `{} down`", provider.display());
        }
    }
}

/// The provider's script. `PROVIDER=kind` selects kind. Both scripts have the same subcommands.
fn provider() -> PathBuf {
    let is_kind = std::env::var("PROVIDER").is_ok_and(|name| name == "kind");
    scripts().join(if is_kind { "kind.sh" } else { "cluster.sh" })
}

fn scripts() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("cluster")
}

/// The repository's root, to which the paths of charts and samples are relative.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Where `build.sh` puts Kubernetes' own programs.
pub fn binaries() -> PathBuf {
    let cache = std::env::var("CACHE").map_or_else(
        |_| {
            let home = std::env::var("HOME").unwrap_or_else(|_| "/root".into());
            std::env::var("XDG_CACHE_HOME")
                .map_or_else(|_| Path::new(&home).join(".cache"), PathBuf::from)
                .join("chatcells-k8s")
        },
        PathBuf::from,
    );
    cache.join("bin")
}

async fn script(verb: &str, arguments: &[&str]) -> anyhow::Result<String> {
    let mut command = Command::new(provider());
    command.arg(verb).args(arguments);
    run(command, &format!("{} {verb}", provider().display()), "").await
}

fn spawn_streaming(mut command: Command, line: &str) -> anyhow::Result<Streaming> {
    command.stdout(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().with_context(|| format!("failed to run `{line}`"))?;
    let lines = BufReader::new(child.stdout.take().context("it has a standard output")?).lines();
    Ok((child, lines))
}

pub(crate) async fn run(mut command: Command, line: &str, input: &str) -> anyhow::Result<String> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().with_context(|| format!("failed to run `{line}`"))?;
    let mut stdin = child.stdin.take().context("it has a standard input")?;
    stdin.write_all(input.as_bytes()).await?;
    drop(stdin);
    let output = child.wait_with_output().await?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(
        output.status.success(),
        "`{line}` failed: {}",
        if stderr.is_empty() { &printed } else { &stderr[..] }.trim()
    );
    Ok(printed)
}
