//! `chatctl backup`: calls the leaders of the running cluster, or reads a store directly.

use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

use anyhow::Context;
use cell_server::durability::restore::Source;
use cell_server::process::offline;
use cell_types::CellName;
use operator_commands::backup::{self, BackupCommand};
use operator_terminal::progress::Progress;
use planner::Observed;

use super::{EXIT_NOT_RUNNING, print_not_running, usage_error};
use crate::cli::{BackupArgs, DataArgs, StoreArgs};
use crate::local::cells::LocalCells;

pub(crate) fn run(args: BackupArgs) -> anyhow::Result<ExitCode> {
    let BackupArgs { command, store: StoreArgs { store, key_file, endpoint, region }, data } = args;
    super::runtime()?.block_on(async {
        let Some((store, key_file)) = store.zip(key_file) else { return Box::pin(in_cluster(command, &data)).await };
        let store = store.with_endpoint(endpoint.as_deref())?.with_region(region.as_deref())?;
        let open = || offline::open(&store, &key_file);
        match command {
            BackupCommand::Now => return Ok(usage_error("`backup now` needs a running cluster, and takes no --store")),
            BackupCommand::List(args) => args.print(&offline::list(&open()?).await?)?,
            BackupCommand::Verify(args) => verify(&open()?, args.cell.as_ref()).await?,
        }
        Ok(ExitCode::SUCCESS)
    })
}

async fn in_cluster(command: BackupCommand, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let Some((view, cells)) = super::observe(data).await?.zip(LocalCells::open(&data.data)?) else {
        print_not_running(data);
        return Ok(ExitCode::from(EXIT_NOT_RUNNING));
    };
    // Prefers the store, which also lists cells that have no leader. Without credentials in this shell, it queries the
    // leaders.
    if let BackupCommand::List(args) = &command
        && let Some(Ok(source)) = crate::local::backup::open(&view.desired)
    {
        args.print(&offline::list(&source).await?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let store = view.desired.backup.as_ref().map(|backup| backup.store.as_str());
    backup::run(command, cells, &existing_cells(&view.observed), store).await?;
    Ok(ExitCode::SUCCESS)
}

/// The cells that are bootstrapped and not decommissioned.
pub(super) fn existing_cells(observed: &Observed) -> BTreeSet<CellName> {
    let active = observed.cells.iter().filter(|(_, observed_cell)| {
        let is_decommissioned =
            observed_cell.decommission_confirmed || observed_cell.statuses().any(|(_, status)| status.decommissioned);
        (observed_cell.bootstrap_confirmed || observed_cell.leader().is_some()) && !is_decommissioned
    });
    active.map(|(cell, _)| cell.clone()).collect()
}

async fn verify(source: &Source, cell: Option<&CellName>) -> anyhow::Result<()> {
    let scratch = tempfile::tempdir().context("failed to create a scratch directory; set TMPDIR")?;
    let progress = Mutex::new((Progress::to_stdout(), Ok(())));
    let draw = |cell: &CellName, done, total| {
        let (progress, drawn) = &mut *progress.lock().unwrap_or_else(PoisonError::into_inner);
        let (line, milestone) = backup::progress_line(cell, done, total);
        if drawn.is_ok() {
            *drawn = progress.draw(&line, &milestone);
        }
    };
    let problems = offline::verify(source, cell, scratch.path(), &draw).await;
    let (mut progress, drawn) = progress.into_inner().unwrap_or_else(PoisonError::into_inner);
    drawn.and_then(|()| progress.close())?;
    backup::report_verification(&problems?)
}
