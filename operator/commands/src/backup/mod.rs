//! `backup now`, `backup list` and `backup verify`, as calls to the leaders of a running cluster.

mod jobs;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};
use cell_backup::summary::rfc3339;
use cell_backup::{CellSummary, Summary};
use cell_types::{CellName, Era, ReplicaName, ReplicaStatus, Role, Timestamp};
use clap::{Args, Subcommand};
use operator_terminal::amount::{bar, bytes, counted, percent, share};
use operator_terminal::output::print_line;
use operator_terminal::table::align;

use crate::Cells;
use crate::status::Output;
use jobs::Kind;

/// For each cell, what is wrong with its backup: one line for each bad object or piece.
pub type Problems = BTreeMap<CellName, Vec<String>>;

#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Write a new base backup of every cell, and wait until all are stored
    #[command(after_help = "Examples:
  chatctl backup now
  kubectl chat -n chat backup now")]
    Now,
    /// Show up to which time each cell is stored
    #[command(after_help = "Examples:
  chatctl backup list
  kubectl chat -n chat backup list -o json")]
    List(ListArgs),
    /// Check the newest backup, and with --store also replay it; exits with 1 and names what is damaged
    #[command(after_help = "Examples:
  chatctl backup verify
  kubectl chat -n chat backup verify --cell c1")]
    Verify(VerifyArgs),
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Output format
    #[arg(short = 'o', long = "output", value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Debug, Args)]
pub struct VerifyArgs {
    /// Verify only this cell [default: all cells]
    #[arg(long, value_name = "CELL")]
    pub cell: Option<CellName>,
}

/// Carries out a command for the `expected` cells. `store` is `spec.backup.store`.
///
/// # Errors
/// If backups are off, if a cell fails or makes no progress, and if a verification finds a problem.
pub async fn run(
    command: BackupCommand,
    mut cells: impl Cells,
    expected: &BTreeSet<CellName>,
    store: Option<&str>,
) -> anyhow::Result<()> {
    let Some(store) = store else { bail!("backups are off; set spec.backup.store to turn them on") };
    ensure!(!expected.is_empty(), "no cell is bootstrapped yet; see `{}`", cells.status_command());
    match command {
        BackupCommand::Now => {
            let failures = lines(&jobs::run(&mut cells, Kind::Base, expected).await?);
            ensure!(failures.is_empty(), "the backup failed:\n{}", failures.join("\n"));
            print_line(format_args!("stored: a new base of {} in {store}", counted(expected.len(), "cell")))?;
            Ok(())
        }
        BackupCommand::List(args) => {
            let statuses = cells.statuses().await?;
            let listed: Vec<_> = expected.iter().map(|cell| summarize(cell, &statuses)).collect();
            let starts: Option<Vec<_>> = listed.iter().map(|cell| cell.restorable_from).collect();
            let restorable_from = starts.into_iter().flatten().max();
            // On Kubernetes, the name starts with the namespace.
            let cluster = cells.cluster().rsplit('/').next().unwrap_or_default().parse()?;
            args.print(&Summary { cluster, restorable_from, cells: listed })
        }
        BackupCommand::Verify(VerifyArgs { cell }) => {
            let chosen = match cell {
                Some(cell) if !expected.contains(&cell) => bail!("cell {cell} does not exist"),
                Some(cell) => BTreeSet::from([cell]),
                None => expected.clone(),
            };
            report_verification(&jobs::run(&mut cells, Kind::Verification, &chosen).await?)
        }
    }
}

impl ListArgs {
    /// # Errors
    /// If standard output cannot be written.
    pub fn print(&self, summary: &Summary) -> anyhow::Result<()> {
        print_line(match self.output {
            Output::Json => serde_json::to_string(summary)?,
            Output::Table => table(summary).join("\n"),
        })?;
        Ok(())
    }
}

/// Prints the cells that passed.
///
/// # Errors
/// With every problem, if there is any.
pub fn report_verification(problems: &Problems) -> anyhow::Result<()> {
    for (cell, _) in problems.iter().filter(|(_, problems)| problems.is_empty()) {
        print_line(format_args!("verified: the backup of {cell} can be restored"))?;
    }
    let lines = lines(problems);
    ensure!(lines.is_empty(), "the verification failed:\n{}", lines.join("\n"));
    Ok(())
}

/// A line for [`operator_terminal::progress::Progress::draw`], and its milestone.
pub fn progress_line(cell: &CellName, bytes_done: u64, bytes_total: u64) -> (String, String) {
    let permille = share(bytes_done.into(), bytes_total.into());
    let line = format!("{cell}: {} {} of {}", bar(permille), percent(permille), bytes(bytes_total));
    (line, format!("{cell} {}", permille / 250))
}

fn lines(problems: &Problems) -> Vec<String> {
    problems.iter().flat_map(|(cell, lines)| lines.iter().map(move |line| format!("  {cell}: {line}"))).collect()
}

pub(crate) fn leader_of<'a>(
    cell: &CellName,
    statuses: &'a BTreeMap<ReplicaName, ReplicaStatus>,
) -> Option<(&'a ReplicaName, &'a ReplicaStatus)> {
    let leaders = statuses.iter().filter(|(_, status)| status.identity.cell == *cell && status.role == Role::Leader);
    leaders.max_by_key(|(_, status)| (status.identity.incarnation, status.raft_term))
}

/// The times of a cell without a leader are unknown.
fn summarize(cell: &CellName, statuses: &BTreeMap<ReplicaName, ReplicaStatus>) -> CellSummary {
    let leader = leader_of(cell, statuses).map(|(_, status)| status);
    let backup = leader.and_then(|status| status.durability.backup.clone()).unwrap_or_default();
    CellSummary {
        name: cell.clone(),
        era: leader.map_or(0, |status| Era::of_incarnation(status.identity.incarnation).get().into()),
        base_at: backup.base_at,
        stored_until: backup.stored_until,
        bytes: backup.bytes,
        restorable_from: backup.restorable_from,
    }
}

fn table(summary: &Summary) -> Vec<String> {
    let time = |time: Option<Timestamp>| time.map_or_else(|| "-".to_owned(), rfc3339);
    let mut rows = vec![["CELL", "ERA", "BASE", "STORED UNTIL", "SIZE"].map(str::to_owned)];
    rows.extend(summary.cells.iter().map(|cell| {
        [cell.name.to_string(), cell.era.to_string(), time(cell.base_at), time(cell.stored_until), bytes(cell.bytes)]
    }));
    let reach = summary.restorable_from.map_or_else(
        || "not every cell is known to have a base".to_owned(),
        |from| format!("restorable from {}", rfc3339(from)),
    );
    [vec![format!("cluster {}: {reach}", summary.cluster)], align(&rows)].concat()
}
