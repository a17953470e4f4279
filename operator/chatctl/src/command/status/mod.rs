//! `chatctl status`: queries the replicas of a local cluster directly and reports its health.

mod json;
mod table;

use std::process::ExitCode;
use std::time::Duration;

use operator_terminal::output::print_sections;
use operator_terminal::screen::Screen;
use tokio::signal::unix::{SignalKind, signal};

use super::EXIT_NOT_RUNNING;
use crate::cli::{Output, StatusArgs};
use crate::local::view::View;

/// The exit code if the cluster is running but not ready.
const EXIT_NOT_READY: u8 = 3;

const WATCH_PERIOD: Duration = Duration::from_secs(1);

pub(crate) fn run(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(async { if args.watch { watch(args).await } else { once(args).await } })
}

async fn watch(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    let mut screen = Screen::default();
    // One listener for all iterations, so that a Ctrl-C during a poll is not lost.
    let mut interrupt = signal(SignalKind::interrupt())?;
    loop {
        let sections = render(args).await?.0.unwrap_or_else(|| vec![vec![super::not_running_message(&args.data)]]);
        let is_open = match args.output {
            Output::Json => print_sections(&sections)?,
            Output::Table => screen.draw(&sections)?,
        };
        if !is_open {
            return Ok(ExitCode::SUCCESS);
        }
        tokio::select! {
            _ = interrupt.recv() => return Ok(ExitCode::SUCCESS),
            () = tokio::time::sleep(WATCH_PERIOD) => {}
        }
    }
}

async fn once(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    let (sections, code) = render(args).await?;
    match sections {
        Some(sections) => drop(print_sections(&sections)?),
        None => super::print_not_running(&args.data),
    }
    Ok(code)
}

/// The sections to print, and the exit code. There is no table if the cluster is not running.
async fn render(args: &StatusArgs) -> anyhow::Result<(Option<Vec<Vec<String>>>, ExitCode)> {
    let existing = super::existing(&args.data)?;
    let name = existing.as_ref().map(|(_, cluster)| cluster.cluster.clone());
    let running = match existing {
        Some((dir, cluster)) => Box::pin(View::observe(&dir, cluster)).await?,
        None => None,
    };
    let Some(view) = running else {
        let text = match args.output {
            Output::Json => Some(vec![vec![serde_json::to_string(&json::Report::not_running(name.as_ref()))?]]),
            Output::Table => None,
        };
        return Ok((text, ExitCode::from(EXIT_NOT_RUNNING)));
    };
    let text = match args.output {
        Output::Json => vec![vec![serde_json::to_string(&json::Report::of(&view))?]],
        Output::Table => table::render(&view),
    };
    Ok((Some(text), if view.health.is_ready() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_NOT_READY) }))
}
