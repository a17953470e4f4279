//! Requests a base or a verification from the leaders, and follows the jobs through elections until each has an
//! outcome.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_types::restore::BackupProgress;
use cell_types::{CellName, ReplicaName, ReplicaStatus};
use operator_terminal::progress::Progress;
use tokio::time::{Instant, sleep};

use super::{Problems, leader_of, progress_line};
use crate::Cells;
use crate::homes::is_retryable;

/// Longer than an election and a store's retries together.
const STALLED_MAX: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Base,
    Verification,
}

/// One cell's job, until it has an outcome.
struct Job {
    request: Option<Request>,
    /// The highest progress so far. An attempt that starts over does not count as progress until it exceeds this value.
    bytes_done: u64,
    progressed_at: Instant,
    /// What to report if it stalls.
    obstacle: String,
}

/// A request, which only the leader that accepted it knows.
struct Request {
    leader: ReplicaName,
    term: u64,
    number: u64,
}

pub(super) async fn run(cells: &mut impl Cells, kind: Kind, chosen: &BTreeSet<CellName>) -> anyhow::Result<Problems> {
    let job = || Job { request: None, bytes_done: 0, progressed_at: Instant::now(), obstacle: String::new() };
    let mut open: BTreeMap<&CellName, Job> = chosen.iter().map(|cell| (cell, job())).collect();
    let (mut outcomes, mut progress) = (Problems::new(), Progress::to_stdout());
    while !open.is_empty() {
        let statuses = cells.statuses().await?;
        for (cell, job) in &mut open {
            let outcome = job.advance(cells, kind, leader_of(cell, &statuses)).await;
            outcomes.extend(outcome.or_else(|| job.stall()).map(|problems| ((*cell).clone(), problems)));
        }
        open.retain(|cell, _| !outcomes.contains_key(*cell));
        let running = open.keys().find_map(|cell| Some((cell, progress_of(leader_of(cell, &statuses)?.1)?)));
        if let Some((cell, BackupProgress { bytes_done, bytes_total })) = running {
            let (line, milestone) = progress_line(cell, bytes_done, bytes_total);
            progress.draw(&format!("{line} ({} of {} cells done)", outcomes.len(), chosen.len()), &milestone)?;
        }
        if !open.is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    }
    progress.close()?;
    Ok(outcomes)
}

impl Job {
    /// Returns the job's problems once it has finished.
    async fn advance(
        &mut self,
        cells: &impl Cells,
        kind: Kind,
        leader: Option<(&ReplicaName, &ReplicaStatus)>,
    ) -> Option<Vec<String>> {
        let Some((leader, status)) = leader else {
            self.obstacle = format!("the cell has no leader; see `{}`", cells.status_command());
            return None;
        };
        let request = self.request.as_ref().filter(|sent| sent.leader == *leader && sent.term == status.raft_term);
        if let Some(request) = request {
            return self.follow(kind, request.number, status);
        }
        let client = cells.client(leader)?;
        let response = match kind {
            Kind::Base => client.backup_now().await,
            Kind::Verification => client.backup_verify().await,
        };
        match response {
            Ok(number) => {
                self.request = Some(Request { leader: leader.clone(), term: status.raft_term, number });
                self.bytes_done = 0;
            }
            Err(error) if is_retryable(&error) => self.obstacle = error.to_string(),
            Err(error) => return Some(vec![crate::reason(error)]),
        }
        None
    }

    fn follow(&mut self, kind: Kind, number: u64, status: &ReplicaStatus) -> Option<Vec<String>> {
        let backup = status.durability.backup.as_ref()?;
        if let Some(progress) = backup.progress.filter(|progress| progress.bytes_done > self.bytes_done) {
            (self.bytes_done, self.progressed_at) = (progress.bytes_done, Instant::now());
        }
        self.obstacle = backup.problem.as_ref().map_or("the leader reports no error", |(_, why)| why).to_owned();
        match kind {
            Kind::Base => (backup.base_index > number).then(Vec::new),
            Kind::Verification => {
                backup.verification.as_ref().filter(|done| done.number >= number).map(|done| done.problems.clone())
            }
        }
    }

    fn stall(&self) -> Option<Vec<String>> {
        let is_stalled = self.progressed_at.elapsed() > STALLED_MAX;
        is_stalled.then(|| vec![format!("no progress for {} s: {}", STALLED_MAX.as_secs(), self.obstacle)])
    }
}

fn progress_of(status: &ReplicaStatus) -> Option<BackupProgress> {
    status.durability.backup.as_ref()?.progress
}
