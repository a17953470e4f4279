//! `compact`: has each replica rewrite its state file, one after the other, and reports what that freed.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::time::Duration;

use anyhow::{bail, ensure};
use cell_admin::Client;
use cell_types::compaction::{Compaction, Outcome, Phase};
use cell_types::{CellName, ReplicaName, ReplicaStatus, Role};
use clap::Args;
use operator_terminal::amount::{bar, bytes, counted, percent, share};
use operator_terminal::output::print_line;
use operator_terminal::progress::Progress;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::Cells;
use crate::homes::is_retryable;
use crate::status::Output;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long to wait for a replica that does not respond. If only the connection is lost, its compaction continues.
const UNREACHABLE_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Args)]
pub struct CompactOptions {
    /// The cell to compact, such as c0 [default: all cells]
    #[arg(value_name = "CELL")]
    cell: Option<CellName>,
    /// Output format
    #[arg(short = 'o', long = "output", value_enum, default_value_t = Output::Table)]
    output: Output,
}

/// The result for one replica, or for a cell in which no replica responds.
struct Report {
    cell: CellName,
    replica: Option<ReplicaName>,
    outcome: Outcome,
}

/// Compacts the chosen cell, or all `existing` ones. A failure skips the rest of that cell.
///
/// # Errors
/// If the cell does not exist, and if any replica was not compacted.
pub async fn run(args: &CompactOptions, mut cells: impl Cells, existing: &BTreeSet<CellName>) -> anyhow::Result<()> {
    ensure!(!existing.is_empty(), "no cell is bootstrapped yet; see `{}`", cells.status_command());
    let chosen = match &args.cell {
        Some(cell) if !existing.contains(cell) => bail!("cell {cell} does not exist; see `{}`", cells.status_command()),
        Some(cell) => &BTreeSet::from([cell.clone()]),
        None => existing,
    };
    let reports = match args.output {
        Output::Table => compact_cells(&mut cells, chosen, Progress::to_stdout()).await?,
        Output::Json => compact_cells(&mut cells, chosen, Progress::hidden()).await?,
    };
    let freed = reports.iter().map(Report::bytes_freed).sum();
    let failures: Vec<_> = reports.iter().filter(|report| report.has_failed()).map(Report::line).collect();
    print_line(match args.output {
        Output::Table => format!("freed {} on {}", bytes(freed), counted(reports.len() - failures.len(), "replica")),
        Output::Json => {
            json!({"bytesFreed": freed, "replicas": Value::from_iter(reports.iter().map(Report::json))}).to_string()
        }
    })?;
    ensure!(failures.is_empty(), "the compaction is incomplete:\n  {}", failures.join("\n  "));
    Ok(())
}

async fn compact_cells(
    cells: &mut impl Cells,
    chosen: &BTreeSet<CellName>,
    mut progress: Progress<impl Write>,
) -> anyhow::Result<Vec<Report>> {
    let mut reports = Vec::new();
    for cell in chosen {
        let replicas = replicas_of(cell, &cells.statuses().await?);
        if replicas.is_empty() {
            let outcome = Outcome::Failed(format!("no replica answers; see `{}`", cells.status_command()));
            reports.push(Report { cell: cell.clone(), replica: None, outcome });
        }
        for replica in replicas {
            let outcome = compact_replica(cells, &replica, &mut progress).await?;
            let report = Report { cell: cell.clone(), replica: Some(replica.clone()), outcome };
            if report.has_failed() {
                reports.push(report);
                break;
            }
            progress.print_once(replica.as_str(), &report.line())?;
            reports.push(report);
        }
    }
    progress.close()?;
    Ok(reports)
}

/// The leader comes last, so that a problem shows on a follower first.
fn replicas_of(cell: &CellName, statuses: &BTreeMap<ReplicaName, ReplicaStatus>) -> Vec<ReplicaName> {
    let mut members: Vec<_> = statuses.iter().filter(|(_, status)| status.identity.cell == *cell).collect();
    members.retain(|(_, status)| matches!(status.role, Role::Leader | Role::Follower));
    members.sort_by_key(|(_, status)| status.role == Role::Leader);
    members.into_iter().map(|(replica, _)| replica.clone()).collect()
}

async fn compact_replica(
    cells: &mut impl Cells,
    replica: &ReplicaName,
    progress: &mut Progress<impl Write>,
) -> anyhow::Result<Outcome> {
    let (mut finished_before, mut responded_at) = (None, Instant::now());
    loop {
        match start_or_poll(cells.client(replica), finished_before).await {
            Ok(compaction) => {
                responded_at = Instant::now();
                if let Some(outcome) = outcome(&compaction, *finished_before.get_or_insert(compaction.ended())) {
                    return Ok(outcome);
                }
                draw(progress, replica, compaction.phase)?;
            }
            // This also picks up a new pod or new credentials.
            Err(error) if is_retryable(&error) && responded_at.elapsed() < UNREACHABLE_MAX => {
                drop(cells.statuses().await?)
            }
            Err(error) => return Ok(Outcome::Failed(crate::reason(error))),
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn start_or_poll(
    client: Option<&Client>,
    finished_before: Option<u64>,
) -> Result<Compaction, cell_admin::client::Error> {
    let client = client.ok_or_else(|| cell_admin::client::Error::Unreachable("it is not running".to_owned()))?;
    if finished_before.is_none() { client.compact().await } else { client.compaction().await }
}

/// The outcome of a request that was made when `finished_before` compactions had finished. `None` while it is in
/// progress.
fn outcome(compaction: &Compaction, finished_before: u64) -> Option<Outcome> {
    if compaction.ended() > finished_before {
        return compaction.last.clone();
    }
    let is_forgotten = compaction.phase == Phase::Idle || compaction.ended() < finished_before;
    is_forgotten.then(|| Outcome::Failed("the replica restarted; run the command again".to_owned()))
}

fn draw(progress: &mut Progress<impl Write>, replica: &ReplicaName, phase: Phase) -> std::io::Result<()> {
    let Phase::Copying { bytes_done, bytes_total } = phase else {
        return progress.draw(&format!("{replica}: waiting for its turn"), replica.as_str());
    };
    let permille = share(bytes_done.into(), bytes_total.into());
    progress
        .draw(&format!("{replica}: {} {}", bar(permille), percent(permille)), &format!("{replica} {}", permille / 250))
}

impl Report {
    fn has_failed(&self) -> bool {
        matches!(self.outcome, Outcome::Failed(_))
    }

    fn bytes_freed(&self) -> u64 {
        match self.outcome {
            Outcome::Compacted { bytes_before, bytes_after } => bytes_before.saturating_sub(bytes_after),
            Outcome::Wiped | Outcome::Failed(_) => 0,
        }
    }

    fn line(&self) -> String {
        let name = self.replica.as_ref().map_or_else(|| self.cell.to_string(), ToString::to_string);
        match &self.outcome {
            Outcome::Compacted { bytes_before, bytes_after } => {
                format!("{name}: compacted from {} to {}", bytes(*bytes_before), bytes(*bytes_after))
            }
            Outcome::Wiped => format!("{name}: wiped deleted data in place; the volume has no room for a compaction"),
            Outcome::Failed(why) => format!("{name}: {why}"),
        }
    }

    fn json(&self) -> Value {
        let Self { cell, replica, outcome } = self;
        match outcome {
            Outcome::Compacted { bytes_before, bytes_after } => {
                json!({"cell": cell, "replica": replica, "bytesBefore": bytes_before, "bytesAfter": bytes_after})
            }
            Outcome::Wiped => json!({"cell": cell, "replica": replica, "wipedInPlace": true}),
            Outcome::Failed(why) => json!({"cell": cell, "replica": replica, "error": why}),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_outcome_does_not_answer_a_request_and_a_restart_does() {
        let done = Outcome::Compacted { bytes_before: 9, bytes_after: 4 };
        let seen =
            |phase, completed| Compaction { phase, completed, last: Some(done.clone()), ..Compaction::default() };
        assert_eq!(outcome(&seen(Phase::Waiting, 2), 2), None);
        assert_eq!(outcome(&seen(Phase::Idle, 3), 2), Some(done.clone()));
        assert!(matches!(outcome(&seen(Phase::Idle, 0), 0), Some(Outcome::Failed(_))));
        assert!(matches!(outcome(&seen(Phase::Waiting, 0), 2), Some(Outcome::Failed(_))));
    }
}
