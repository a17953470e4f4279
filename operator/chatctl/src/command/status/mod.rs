//! `chatctl status`: queries the replicas of a local cluster directly and reports its health.

mod json;
mod table;

use std::process::ExitCode;

use operator_commands::status::{self, Output, Report, StatusArgs};

use super::EXIT_NOT_RUNNING;
use crate::cli::DataArgs;
use crate::local::view::View;

pub(crate) fn run(args: &StatusArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(status::run(args, async || report(args, data).await))
}

async fn report(args: &StatusArgs, data: &DataArgs) -> anyhow::Result<Report> {
    let existing = super::existing(data)?;
    let name = existing.as_ref().map(|(_, cluster)| cluster.cluster.clone());
    let running = match existing {
        Some((dir, cluster)) => Box::pin(View::observe(&dir, cluster)).await?,
        None => None,
    };
    let Some(view) = running else {
        let sections = match args.output {
            Output::Json => vec![vec![serde_json::to_string(&json::Report::not_running(name.as_ref()))?]],
            Output::Table if args.watch => vec![vec![super::not_running_message(data)]],
            Output::Table => {
                super::print_not_running(data);
                Vec::new()
            }
        };
        return Ok(Report { sections, exit_code: ExitCode::from(EXIT_NOT_RUNNING) });
    };
    let sections = match args.output {
        Output::Json => vec![vec![serde_json::to_string(&json::Report::of(&view))?]],
        Output::Table => table::summary(&view).sections(),
    };
    Ok(Report::new(sections, view.health.is_ready()))
}
