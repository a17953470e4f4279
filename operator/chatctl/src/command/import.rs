//! `chatctl import`: imports a Slack or Telegram export through the server API.

use std::path::PathBuf;
use std::process::ExitCode;

use cell_types::Timestamp;
use cell_types::backend::Scope;
use clap::Args;
use operator_import::{Api, Export, Options, Report, dry_run, read_key, upload};
use operator_terminal::output::print_line;
use operator_terminal::progress::Progress;

use super::{EXIT_NOT_RUNNING, print_not_running, usage_error};
use crate::cli::{DataArgs, Output};
use crate::local::api::running_urls;
use crate::local::api_keys::TemporaryKey;
use crate::local::clock::unix_seconds;

const KEY_VARIABLE: &str = "CHATCELLS_API_KEY";

#[derive(Debug, Args)]
pub(crate) struct ImportArgs {
    #[command(flatten)]
    options: Options,
    /// Read the export and report what would be imported, without contacting a cluster
    #[arg(long)]
    dry_run: bool,
    /// Address of a cluster's server API; needs --key-file or CHATCELLS_API_KEY [default: the local cluster]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// File with an API key that has the scopes read, write, users, moderate and import
    #[arg(long, value_name = "FILE", requires = "url")]
    key_file: Option<PathBuf>,
    /// Output format
    #[arg(short = 'o', long = "output", value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    data: DataArgs,
}

pub(crate) fn run(args: &ImportArgs) -> anyhow::Result<ExitCode> {
    let report = if args.dry_run {
        dry_run(Export::read(&args.options, now())?)
    } else if let Some(url) = &args.url {
        let key = match (&args.key_file, std::env::var(KEY_VARIABLE)) {
            (Some(file), _) => read_key(file)?,
            (None, Ok(key)) => key,
            (None, Err(_)) => return Ok(usage_error(format!("--url needs --key-file or {KEY_VARIABLE}"))),
        };
        let api = Api::new(std::slice::from_ref(url), &key)?;
        send(args, Export::read(&args.options, now())?, &api)?
    } else {
        let Some(report) = send_to_local(args)? else {
            print_not_running(&args.data);
            return Ok(ExitCode::from(EXIT_NOT_RUNNING));
        };
        report
    };
    match args.output {
        Output::Table => print_line(report.lines().join("\n"))?,
        Output::Json => print_line(serde_json::to_string_pretty(&report)?)?,
    };
    Ok(if report.is_complete(&args.options) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// None if no cluster is running.
fn send_to_local(args: &ImportArgs) -> anyhow::Result<Option<Report>> {
    let export = Export::read(&args.options, now())?;
    let Some((dir, cluster)) = super::existing(&args.data)? else { return Ok(None) };
    let urls = running_urls(&dir, &cluster)?;
    if urls.is_empty() {
        return Ok(None);
    }
    let key = TemporaryKey::create(
        &dir,
        &cluster,
        &[Scope::Read, Scope::Write, Scope::Users, Scope::Moderate, Scope::Import],
    )?;
    send(args, export, &Api::new(&urls, key.secret())?).map(Some)
}

/// Ctrl-C returns normally, so that a temporary key is revoked.
fn send(args: &ImportArgs, export: Export, api: &Api) -> anyhow::Result<Report> {
    let import = Box::pin(async {
        match args.output {
            Output::Table => upload(export, api, &mut Progress::to_stdout()).await,
            Output::Json => upload(export, api, &mut Progress::hidden()).await,
        }
    });
    super::runtime()?.block_on(async {
        tokio::select! {
            report = import => Ok(report?),
            Ok(()) = tokio::signal::ctrl_c() => anyhow::bail!("interrupted; run the same command again to continue"),
        }
    })
}

fn now() -> Timestamp {
    Timestamp::from_millis(1_000 * unix_seconds())
}
