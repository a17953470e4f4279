//! `chatctl status`: how the cluster of a folder is, asked from its replicas themselves.

mod json;
mod table;

use std::io::IsTerminal;
use std::process::ExitCode;
use std::time::Duration;

use operator_show::output::say;
use operator_show::terminal::CLEAR;
use tokio::signal::unix::{SignalKind, signal};

use super::EXIT_NOTHING_RUNS;
use crate::cli::{Output, StatusArgs};
use crate::local::view::View;

/// Something runs, and is not ready.
const EXIT_NOT_READY: u8 = 3;

const WATCH_PERIOD: Duration = Duration::from_secs(1);

pub(crate) fn run(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(async { if args.watch { watch(args).await } else { once(args).await } })
}

async fn watch(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    let clear = if args.output == Output::Table && std::io::stdout().is_terminal() { CLEAR } else { "" };
    // One for all rounds, so that Ctrl-C during a look is kept.
    let mut interrupt = signal(SignalKind::interrupt())?;
    loop {
        let text = look(args).await?.0.unwrap_or_else(|| super::nothing_runs(&args.data));
        if !say(format_args!("{clear}{text}"))? {
            return Ok(ExitCode::SUCCESS);
        }
        tokio::select! {
            _ = interrupt.recv() => return Ok(ExitCode::SUCCESS),
            () = tokio::time::sleep(WATCH_PERIOD) => {}
        }
    }
}

async fn once(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    let (text, code) = look(args).await?;
    match text {
        Some(text) => drop(say(text)?),
        None => super::say_that_nothing_runs(&args.data),
    }
    Ok(code)
}

/// What is to be printed, and the exit code. There is no table if nothing runs.
async fn look(args: &StatusArgs) -> anyhow::Result<(Option<String>, ExitCode)> {
    let existing = super::existing(&args.data)?;
    let name = existing.as_ref().map(|(_, cluster)| cluster.cluster.clone());
    let running = match existing {
        Some((dir, cluster)) => View::look(&dir, cluster).await?,
        None => None,
    };
    let Some(view) = running else {
        let text = match args.output {
            Output::Json => Some(serde_json::to_string(&json::Report::of_nothing(name.as_ref()))?),
            Output::Table => None,
        };
        return Ok((text, ExitCode::from(EXIT_NOTHING_RUNS)));
    };
    let text = match args.output {
        Output::Json => serde_json::to_string(&json::Report::of(&view))?,
        Output::Table => table::of(&view),
    };
    Ok((Some(text), if view.health.is_ready() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_NOT_READY) }))
}
