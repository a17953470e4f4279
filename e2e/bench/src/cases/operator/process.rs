//! The operator's process and its resource use.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use e2e_kit::Process;
use e2e_load::measure::ProcessSample;
use e2e_load::measure::process::peak_rss_kib;
use tempfile::TempDir;

/// The operator's process, which is terminated on drop.
pub(crate) struct Operator {
    process: Process,
    _folder: TempDir,
}

impl Operator {
    /// Starts the operator against an API server on this local port.
    pub(crate) fn start(binary: &Path, port: u16) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let config = folder.path().join("kubeconfig");
        std::fs::write(
            &config,
            format!(
                "{{apiVersion: v1, kind: Config, current-context: here, contexts: [{{name: here, context: {{cluster: here, user: me}}}}], \
                 clusters: [{{name: here, cluster: {{server: 'http://127.0.0.1:{port}'}}}}], users: [{{name: me, user: {{}}}}]}}"
            ),
        )?;
        let mut command = Command::new(binary);
        command
            .env("KUBECONFIG", &config)
            // This matches the Helm chart.
            .env("MALLOC_ARENA_MAX", "1")
            .args(["--watch-namespace", "chat", "--cell-image", "cell", "--metrics", "127.0.0.1:0", "--log", "warn"]);
        let process = Process::start_with(
            &mut command,
            &folder.path().join("operator.log"),
            Some(std::process::Stdio::inherit()),
        )?;
        Ok(Self { process, _folder: folder })
    }

    /// The current and peak resident memory, in MiB.
    pub(crate) fn memory(&self) -> Result<(u64, u64)> {
        let pid = self.process.pid().into();
        Ok((ProcessSample::take(pid)?.rss_kib / 1024, peak_rss_kib(pid)? / 1024))
    }

    /// The CPU time since its start.
    pub(crate) fn cpu_time(&self) -> Result<Duration> {
        Ok(Duration::from_millis(ProcessSample::take(self.process.pid().into())?.cpu_ms))
    }
}
