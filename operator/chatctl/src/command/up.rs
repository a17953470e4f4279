//! `chatctl up`: runs a cluster in the foreground until it receives a stop signal.

use std::path::Path;
use std::process::ExitCode;

use anyhow::Context;
use cell_types::{ReplicaCount, ReplicaName};
use crds::ChatCluster;
use crds::backup::Backup;
use crds::chat_cluster::{Limits, Push, Spec, Tokens};
use crds::cold_storage::ColdStorage;
use crds::network::Gateway;
use futures_util::future::OptionFuture;
use operator_terminal::amount::counted;
use planner::key_set::KeySet;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::LocalSet;

use crate::cli::UpArgs;
use crate::local::control::{Call, Control, Response};
use crate::local::data_dir::DataDir;
use crate::local::execute::Executor;
use crate::local::lock::Lock;
use crate::local::prepare::{self, Prepared, StartOptions};
use crate::local::processes::{Processes, Stopped};
use crate::local::reconcile::Reconciler;
use crate::local::report::Report;
use crate::local::run_file::RunFile;
use crate::local::{addresses, api, orphans, whole_cluster};

pub(crate) fn run(args: UpArgs) -> anyhow::Result<ExitCode> {
    // `up` holds two file descriptors for each replica.
    cell_server::process::os::process::raise_open_files().context("failed to raise the open file limit")?;
    let runtime = super::runtime()?;
    let result = LocalSet::new().block_on(&runtime, up(args));
    // A write of an error message may still be blocked on its reader.
    runtime.shutdown_background();
    result
}

async fn up(args: UpArgs) -> anyhow::Result<ExitCode> {
    // Installs the signal handlers first, so that a signal cannot interrupt a step halfway.
    let mut signals = StopSignals::new()?;
    let mut child_exited = signal(SignalKind::child())?;
    let file = args.file.as_deref().map(read_file).transpose()?;
    let key_file = args.backup_key_file.as_deref().map(absolute).transpose()?;
    let store = args.backup.as_ref().map(ToString::to_string);
    let backup = (store.is_some() || key_file.is_some()).then(|| Backup { store, key_file, ..Backup::default() });
    let dir = DataDir::create(&args.data.data)?;
    let lock = Lock::acquire(&dir).await?;
    let mut report = Report::to_stdout()?;
    for line in orphans::wait_for_exit(&dir).await {
        report.line(&line);
    }
    let (connections_max, move_rate_mb) = (args.connections_max, args.move_rate_mb);
    let flags = Spec {
        cells: args.cells,
        replicas: args.replicas,
        gateway: Some(Gateway::of_local(args.gateways)),
        limits: Some(Limits { connections_max, move_rate_mb, ..Limits::default() }),
        tokens: (args.sign_in || args.no_sign_in).then(|| Tokens { sign_in: Some(args.sign_in), ..Tokens::default() }),
        origins: args.origins.map(|origins| origins.into_iter().collect()),
        push: args.push.as_deref().map(absolute).transpose()?.map(|file| Push { file: Some(file), secret: None }),
        backup,
        cold_storage: args
            .cold_storage
            .map(|store| ColdStorage { store: Some(store.to_string()), ..ColdStorage::default() }),
        ..Spec::default()
    };
    let options = StartOptions { file, flags, listen: args.listen, log: args.log, ..StartOptions::default() };
    let (options, restore_notes) = tokio::select! {
        options = whole_cluster::complete(&dir, options) => options?,
        name = signals.next() => anyhow::bail!("{name}: stopped while checking the backup store"),
    };
    let Prepared { executor, notes } = prepare::prepare(dir.clone(), options, addresses::is_free)?;
    print_banner(&mut report, &executor, &args.data.data);
    restore_notes.iter().chain(&notes).for_each(|note| report.line(note));

    let mut control = Control::open(&dir)?;
    let mut reconciler = Reconciler::new(executor)?;
    let mut call: Option<Call> = None;
    let result = loop {
        let step = tokio::select! {
            biased;
            name = signals.next() => break Ok(name),
            step = reconciler.step(&mut report) => step,
        };
        let step = match step {
            Ok(step) => step,
            Err(error) => break Err(error),
        };
        if step.became_ready {
            print_getting_started(&mut report, &reconciler.executor, &args.data.data);
        }
        if let Some(call) = call.take() {
            let answer = match call.is_abandoned() {
                true => Response::Refused { why: "the caller disconnected".to_owned() },
                false => reconciler.handle(call.request.clone()),
            };
            call.respond(answer);
            continue;
        }
        tokio::select! {
            name = signals.next() => break Ok(name),
            // The call is answered after the next reconcile pass, whose observation is at least as recent as the
            // caller's.
            Some(next) = control.next() => call = Some(next),
            _ = child_exited.recv() => {}
            () = tokio::time::sleep(step.next_in) => {}
        }
    };
    drop((call, control));
    if let Ok(name) = &result {
        report.line(&format!("{name}: stopping; press Ctrl-C to force"));
    }
    let forced = stop(&mut reconciler.executor.processes, &mut signals, &mut report).await;
    RunFile::remove(&dir)?;
    drop(lock);
    result?;
    report.line(&format!("stopped; run `chatctl up{}` to resume with the same data", data_option(&args.data.data)));
    Ok(if forced { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// The absolute path of a file that the spec refers to, because the next `up` may run in another directory.
pub(super) fn absolute(file: &Path) -> anyhow::Result<String> {
    let file = file.canonicalize().with_context(|| format!("failed to find {}", file.display()))?;
    Ok(file.to_str().with_context(|| format!("the path {} is not valid UTF-8", file.display()))?.to_owned())
}

fn read_file(path: &Path) -> anyhow::Result<ChatCluster> {
    let bytes = cell_admin::input::read(path, crds::yaml::FILE_LEN_MAX);
    let bytes = bytes.with_context(|| format!("failed to read {}", path.display()))?;
    let mut cluster = crds::yaml::from_bytes(&bytes).with_context(|| path.display().to_string())?;
    for file in cluster.spec.signing_files_mut() {
        *file = absolute(Path::new(file)).context("invalid signing.file")?;
    }
    if let Some(file) = cluster.spec.files.as_mut().and_then(|files| files.credentials_file_mut()) {
        *file = absolute(Path::new(file)).context("invalid spec.files.s3.credentials.file")?;
    }
    let Spec { push, backup, restore, .. } = &mut cluster.spec;
    let push = push.as_mut().and_then(|push| push.file.as_mut());
    for file in push.into_iter().chain(backup.as_mut().and_then(|backup| backup.key_file.as_mut())) {
        *file = absolute(Path::new(file))?;
    }
    // This file need not exist once the cluster is restored.
    if let Some(file) = restore.as_mut().and_then(|restore| restore.key_file.as_mut()) {
        let path = std::path::absolute(&file).context("invalid spec.restore.keyFile")?;
        *file = path.to_str().context("the path of spec.restore.keyFile is not valid UTF-8")?.to_owned();
    }
    Ok(cluster)
}

/// Stops all processes. Returns true if a Ctrl-C forced the stop.
async fn stop<W: std::io::Write>(processes: &mut Processes, signals: &mut StopSignals, report: &mut Report<W>) -> bool {
    let stopped = tokio::select! {
        stopped = processes.stop_all() => Some(stopped),
        () = signals.force() => None,
    };
    let Some(stopped) = stopped else {
        report.line("forced: killing all replicas");
        processes.kill_all().await;
        return true;
    };
    for (replica, outcome) in stopped {
        match outcome {
            Ok(Stopped::Gracefully) => {}
            Ok(Stopped::Killed) => report.line(&format!("{replica} did not exit in time and was killed")),
            Err(error) => report.line(&format!("failed to stop {replica}: {error}")),
        }
    }
    false
}

fn print_banner<W: std::io::Write>(report: &mut Report<W>, executor: &Executor, data: &Path) {
    let Executor { desired, .. } = executor;
    let (cells, replicas) = (desired.cells(), desired.replicas);
    report.line(&format!(
        "cluster {}: {} of {}, data in {}",
        desired.cluster,
        counted(cells, "cell"),
        counted(replicas.get(), "replica"),
        data.display()
    ));
    if replicas == ReplicaCount::One {
        report.line(
            "warning: one replica has no failover, and losing its files loses every message; use --replicas 3 for redundancy",
        );
    }
}

fn print_getting_started<W: std::io::Write>(report: &mut Report<W>, executor: &Executor, data: &Path) {
    let program = std::env::args_os().next().map_or_else(|| "chatctl".to_owned(), |path| quote(Path::new(&path)));
    let data = data_option(data);
    report.line("ready");
    // Omits slots that are about to be removed.
    let is_desired = |replica: &ReplicaName| replica.ordinal().is_some_and(|n| n < executor.desired.replicas.get());
    for (replica, url) in
        super::websocket_urls(&executor.cluster).into_iter().filter(|(replica, _)| is_desired(replica))
    {
        report.line(&format!("  {replica}  {url}"));
    }
    for (gateway, addresses) in &executor.cluster.gateways {
        report.line(&format!("  {gateway}  ws://{}/v1/ws", addresses::reachable(addresses.client)));
    }
    if let Some((_, address)) = executor.cluster.replicas.iter().next() {
        report.line(&format!("chat in a browser: http://{}/", address.client));
    }
    if let Some(jwks) = KeySet::of(&executor.desired).and_then(KeySet::url) {
        report.line(&format!("users need a token signed with one of the keys at {jwks}"));
    } else {
        report.line("or in two other terminals:");
        report.line(&format!("  {program} chat alice --to bob{data}"));
        report.line(&format!("  {program} chat bob --to alice{data}"));
    }
    if let Some(url) = executor.cluster.replicas.keys().find_map(|replica| api::url(&executor.cluster, replica)) {
        let key = format!("$({program} keys create curl-example --replace --scopes write{data})");
        let message = r#"{"from":"alice","to":{"user":"bob"},"body":"hello"}"#;
        report.line(&format!("console: {url}/console (sign in with a key from `{program} keys create NAME{data}`)"));
        report.line(&format!("server API: {url}"));
        report.line(&format!(
            "  curl {url}/v1/messages -H \"Authorization: Bearer {key}\" -H 'Content-Type: application/json' -d '{message}'"
        ));
    }
    report.line(&format!("stop with Ctrl-C or `{program} down{data}`"));
}

/// The option that a printed command needs to find this data directory.
pub(super) fn data_option(data: &Path) -> String {
    if data == Path::new("./.chatcells") { String::new() } else { format!(" --data {}", quote(data)) }
}

/// Quotes a path as one word of a shell command.
fn quote(path: &Path) -> String {
    shlex::try_quote(&path.to_string_lossy()).expect("an argument contains no NUL").into_owned()
}

/// The signals by which a user or a supervisor stops the program.
struct StopSignals {
    interrupt: Signal,
    terminate: Signal,
    /// None under `nohup`.
    hangup: Option<Signal>,
}

impl StopSignals {
    fn new() -> anyhow::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: (!ignores_hangup()).then(|| signal(SignalKind::hangup())).transpose()?,
        })
    }

    /// Cancel-safe.
    async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "Ctrl-C",
            _ = self.terminate.recv() => "SIGTERM",
            Some(_) = OptionFuture::from(self.hangup.as_mut().map(Signal::recv)) => "SIGHUP",
        }
    }

    /// Only Ctrl-C forces the stop. A closing terminal may send SIGHUP twice, and a script may run `down` after its
    /// SIGTERM.
    async fn force(&mut self) {
        self.interrupt.recv().await;
    }
}

/// Whether SIGHUP is ignored, as under `nohup`. It is the lowest bit of the `SigIgn` mask (`proc_pid_status(5)`).
fn ignores_hangup() -> bool {
    // Without `/proc`, the sign of `nohup` is that it redirects the output.
    let Ok(status) = std::fs::read_to_string("/proc/self/status") else {
        return !std::io::IsTerminal::is_terminal(&std::io::stdout());
    };
    let mask = status.lines().find_map(|line| u128::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_a_printed_data_directory_as_it_was_given() {
        for path in ["/srv/plain", "my chats", "it's $(here); `now` *"] {
            assert_eq!(shlex::split(&data_option(Path::new(path))).unwrap(), ["--data", path]);
        }
        assert_eq!(data_option(Path::new("./.chatcells")), "");
    }
}
