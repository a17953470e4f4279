//! `cold seal`, `cold verify` and `cold lose`: has every cell's leader run the task, and waits for all.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{bail, ensure};
use cell_admin::Refusal;
use cell_admin::client::Error;
use cell_types::cold::{ColdRun, ColdTask};
use cell_types::{CellName, ReplicaName};
use clap::Subcommand;
use operator_terminal::amount::{bar, counted, percent};
use operator_terminal::output::print_line;
use operator_terminal::progress::Progress;
use tokio::time::{Instant, sleep};

use crate::Cells;
use crate::backup::leader_of;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long to wait for a cell that has no leader, or whose leader does not take the request.
const UNREACHABLE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, Subcommand)]
pub enum ColdCommand {
    /// Seal all history that is due, and wait until it is stored; `compact` then returns the space
    #[command(after_help = "Examples:
  chatctl cold seal
  kubectl chat -n chat cold seal")]
    Seal,
    /// Read every segment in use, and repair pieces; exits with 1 and names what is missing or damaged
    #[command(after_help = "Examples:
  chatctl cold verify
  kubectl chat -n chat cold verify")]
    Verify,
    /// Replace the messages of missing or damaged segments with placeholders, for good
    #[command(after_help = "Examples:
  chatctl cold lose --accept-loss
  kubectl chat -n chat cold lose --accept-loss")]
    Lose {
        /// Confirm that no copy of these segments is left
        #[arg(long, required = true)]
        accept_loss: bool,
    },
}

/// The task in one cell.
struct Job {
    /// The leader that has taken the request, with its term, and the request's number.
    accepted: Option<((ReplicaName, u64), u64)>,
    run: ColdRun,
    heard_at: Instant,
}

/// # Errors
/// If cold storage is off, and if any cell fails or finds a problem.
pub async fn run(command: ColdCommand, mut cells: impl Cells, expected: &BTreeSet<CellName>) -> anyhow::Result<()> {
    ensure!(!expected.is_empty(), "no cell is bootstrapped yet; see `{}`", cells.status_command());
    match command {
        ColdCommand::Seal => report(ColdTask::Seal, &await_task(ColdTask::Seal, &mut cells, expected).await?),
        ColdCommand::Verify => report(ColdTask::Verify, &await_task(ColdTask::Verify, &mut cells, expected).await?),
        ColdCommand::Lose { .. } => {
            // It tells every cell which segments are damaged.
            for (cell, run) in await_task(ColdTask::Verify, &mut cells, expected).await? {
                run.problems.iter().try_for_each(|why| print_line(format_args!("{cell}: {why}")).map(drop))?;
            }
            report(ColdTask::Seal, &await_task(ColdTask::Lose, &mut cells, expected).await?)?;
            // A segment counts as unused only after every cell has walked again.
            await_task(ColdTask::Lose, &mut cells, expected).await?;
            report(ColdTask::Verify, &await_task(ColdTask::Verify, &mut cells, expected).await?)
        }
    }
}

async fn await_task<'a>(
    task: ColdTask,
    cells: &mut impl Cells,
    expected: &'a BTreeSet<CellName>,
) -> anyhow::Result<BTreeMap<&'a CellName, ColdRun>> {
    let verb = verb(task);
    let job = || Job { accepted: None, run: ColdRun::default(), heard_at: Instant::now() };
    let (mut jobs, mut progress): (BTreeMap<_, _>, _) =
        (expected.iter().map(|cell| (cell, job())).collect(), Progress::to_stdout());
    while jobs.values().any(|job| !job.run.is_finished) {
        sleep(POLL_INTERVAL).await;
        let statuses = cells.statuses().await?;
        for (cell, job) in jobs.iter_mut().filter(|(_, job)| !job.run.is_finished) {
            if let Some((leader, status)) = leader_of(cell, &statuses) {
                let run = status.durability.cold.as_ref().and_then(|cold| cold.run(task));
                job.advance(&*cells, task, (leader.clone(), status.raft_term), run).await?;
            }
            if job.heard_at.elapsed() > UNREACHABLE_MAX {
                job.run.problems.push(format!("no leader answers; see `{}`", cells.status_command()));
                job.run.is_finished = true;
            }
        }
        let permille = jobs.values().map(|job| if job.run.is_finished { 1_000 } else { job.run.permille }).sum::<u32>()
            / jobs.len() as u32;
        let done = amount(task, jobs.values().map(|job| job.run.count).sum());
        progress
            .draw(&format!("{verb}: {} {}, {done}", bar(permille), percent(permille)), &(permille / 100).to_string())?;
    }
    progress.close()?;
    Ok(jobs.into_iter().map(|(cell, job)| (cell, job.run)).collect())
}

fn report(task: ColdTask, runs: &BTreeMap<&CellName, ColdRun>) -> anyhow::Result<()> {
    let problems: Vec<_> =
        runs.iter().flat_map(|(cell, run)| run.problems.iter().map(move |why| format!("  {cell}: {why}"))).collect();
    let (count, repaired) =
        runs.values().fold((0, 0), |(count, repaired), run| (count + run.count, repaired + run.repaired));
    if repaired > 0 {
        print_line(format_args!("repaired: {}", counted(repaired, "piece")))?;
    }
    ensure!(problems.is_empty(), "{} failed:\n{}", verb(task), problems.join("\n"));
    print_line(format_args!(
        "{}: {}",
        if task == ColdTask::Seal { "sealed" } else { "verified" },
        amount(task, count)
    ))?;
    Ok(())
}

impl Job {
    /// A new leader knows nothing of the request, and gets it again.
    async fn advance(
        &mut self,
        cells: &impl Cells,
        task: ColdTask,
        leader: (ReplicaName, u64),
        run: Option<&ColdRun>,
    ) -> anyhow::Result<()> {
        if let Some((_, number)) = self.accepted.as_ref().filter(|(accepted, _)| *accepted == leader) {
            self.run = run.filter(|run| run.number >= *number).cloned().unwrap_or_default();
            self.heard_at = Instant::now();
            return Ok(());
        }
        let Some(client) = cells.client(&leader.0) else { return Ok(()) };
        match client.cold(task).await {
            Ok(number) => (self.accepted, self.heard_at) = (Some((leader, number)), Instant::now()),
            Err(Error::Refused(Refusal::Conflict(why))) => bail!(why),
            Err(error) if crate::homes::is_retryable(&error) => {}
            Err(error) => bail!("{}: {error}", leader.0),
        }
        Ok(())
    }
}

fn verb(task: ColdTask) -> &'static str {
    if task == ColdTask::Verify { "verifying" } else { "sealing" }
}

fn amount(task: ColdTask, count: u64) -> String {
    counted(count, if task == ColdTask::Verify { "segment" } else { "message" })
}
