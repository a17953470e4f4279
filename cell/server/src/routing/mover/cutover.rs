//! The cutover, the only step of a move that users can notice: the range is not served from the freeze until the target
//! owns it.

use std::time::Duration;

use cell_core::ranges::Outgoing;
use cell_core::record::{FreezeRange, InstallRange, RefuseRange, ReleaseRange, StageRows};
use cell_core::{Command, Reply};
use cell_raft::Unavailable;
use cell_types::Backoff;
use cell_types::Claim;
use cell_types::planted::{Planted, is_planted};
use cell_types::sim_limits::Limit;
use tokio::time::{Instant, sleep, timeout};

use super::context::MoverContext;
use super::copy::{Ready, free};
use super::messages::messages;
use crate::cluster::calls::{CallError, CellClient, CommandResult};

/// A range whose cutover takes longer stays in this cell, and is retried later.
const CUTOVER_TIMEOUT: Duration = Duration::from_secs(1);

/// The size limit of the rows that are read after the freeze, before they become patches. The whole cell waits
/// meanwhile.
const LAST_BYTES_MAX: usize = 64 << 20;

/// The bounds of the backoff between queries to the target. The range's users wait meanwhile.
const RETRY: Backoff = Backoff { first: Duration::from_millis(5), max: Duration::from_millis(200) };

/// The most attempts to notify a target of an aborted move. The target also abandons a stalled move by itself.
const REFUSALS_MAX: usize = 3;

/// Freezes the range, sends the last rows, and makes the target install it.
pub(super) async fn run(
    context: &MoverContext,
    client: &mut CellClient,
    outgoing: &Outgoing,
    term: u64,
    mut ready: Ready,
) {
    let Some(began) = freeze(context, outgoing).await else { return free(ready.digest) };
    let since = Some(began);
    let frozen = began.elapsed();
    let Some(messages) = last_messages(context, outgoing, term, &mut ready) else {
        free(ready.digest);
        return conclude(context, client, outgoing, term, since).await;
    };
    let read = began.elapsed();
    let rows: usize = messages.iter().flatten().map(rows_of).sum();
    let bytes: u64 = messages.iter().flatten().map(Command::weight).sum();
    let installed = timeout(CUTOVER_TIMEOUT, send_all(client, messages)).await;
    free(ready.digest);
    let [freeze_ms, read_ms, target_ms] = [frozen, read - frozen, began.elapsed() - read].map(|part| part.as_millis());
    tracing::info!(range = %outgoing.range, freeze_ms, read_ms, target_ms, rows, bytes, "cutover timings");
    if installed.is_err() {
        context.progress.record_too_slow(outgoing.range);
    }
    match installed.map(|results| results.map(|mut results| results.pop())) {
        Ok(Ok(Some(CommandResult::Installed))) if is_still_open(context, outgoing).await => {
            release(context, outgoing, since).await
        }
        other => {
            if let Ok(Ok(Some(CommandResult::Rejected(code, why)))) = &other
                && code == "range_differs"
            {
                context.home.leader.meters.count_copy_mismatch();
                tracing::error!(range = %outgoing.range, to = %outgoing.to, %why, "the target's copy of a range failed verification; the range stays in this cell");
            }
            if is_planted(Planted::TwoOwnersAfterAbort) {
                return context.abort(outgoing.attempt, true).await;
            }
            conclude(context, client, outgoing, term, since).await;
        }
    }
}

/// Returns when the freeze was proposed, if it succeeded.
async fn freeze(context: &MoverContext, outgoing: &Outgoing) -> Option<Instant> {
    let first = Instant::now();
    loop {
        let (began, freeze) = (Instant::now(), FreezeRange { attempt: outgoing.attempt });
        match context.caller.replica.propose(Command::FreezeRange(freeze)).await {
            Ok(Reply::Done) => return Some(began),
            // Starting over would read the whole range again, in the very cell that the move should relieve.
            Err(Unavailable::Overloaded) if first.elapsed() < CUTOVER_TIMEOUT => sleep(RETRY.first).await,
            // The move was aborted meanwhile, or this replica lost leadership. The current leader handles it.
            _ => return None,
        }
    }
}

fn rows_of(command: &Command) -> usize {
    if let Command::StageRows(stage) = command { stage.rows.len() } else { 0 }
}

/// Sends the messages, and returns the results of the last one.
async fn send_all(client: &mut CellClient, messages: Vec<Vec<Command>>) -> Result<Vec<CommandResult>, CallError> {
    let mut results = Vec::new();
    for commands in messages {
        results = client.call_urgent(commands).await?;
    }
    Ok(results)
}

/// The rows that the target still lacks, followed by the command to install the range. They usually fit into one
/// message.
fn last_messages(
    context: &MoverContext,
    outgoing: &Outgoing,
    term: u64,
    ready: &mut Ready,
) -> Option<Vec<Vec<Command>>> {
    let Ready { ref progress, horizon, ref mut digest, load } = *ready;
    let Outgoing { attempt, range, epoch, .. } = *outgoing;
    let found = context.caller.replica.query(|state| {
        let Some(changed) = state.changed_rows(attempt, progress.as_of) else { return Ok(None) };
        let (changed, as_of) = (changed.without_transient_after(horizon), state.applied_index());
        Ok(Some((state.rows(changed.keys(), Limit::LastBytes.or(LAST_BYTES_MAX))?, as_of, state.log_time())))
    });
    let (Some(rows), as_of, log_time) = found?? else {
        tracing::warn!(%range, "too many rows changed since the last copy round; the range stays in this cell");
        context.progress.record_too_slow(range);
        return None;
    };
    let rows =
        digest.change(&rows).inspect_err(|error| tracing::error!(%error, %range, "failed to read a range")).ok()?;
    let source = context.caller.mesh.identity().cell.clone();
    let stage =
        |(rows, progress)| Command::StageRows(StageRows { source: source.clone(), attempt, term, rows, progress });
    let messages = messages(rows, progress, as_of).into_iter();
    let mut messages: Vec<Vec<_>> = messages.map(|parts| parts.into_iter().map(stage).collect()).collect();
    let source = source.clone();
    let install = InstallRange { source, attempt, range, epoch, term, digest: digest.digest(), log_time, load };
    messages.last_mut()?.push(Command::InstallRange(install));
    Some(messages)
}

/// Determines the outcome for a frozen range, however long that takes, because only the target knows it. `since` is
/// when the range was frozen, if this leader froze it.
pub(super) async fn conclude(
    context: &MoverContext,
    client: &mut CellClient,
    outgoing: &Outgoing,
    term: u64,
    since: Option<Instant>,
) {
    let mut pause = RETRY.first;
    let Outgoing { range, epoch, .. } = *outgoing;
    let own = Claim { range, cell: context.caller.mesh.identity().cell.clone(), epoch };
    while context.term() == Some(term) && context.outgoing(outgoing.attempt).is_some() {
        // A later epoch can only result from the target's decision, which other cells may have learned sooner.
        let later = context.caller.descriptors.successors(&own);
        let results = if later.is_empty() {
            client.call(vec![refusal(context, outgoing)]).await.map(|mut results| results.pop())
        } else {
            Ok(Some(if later.contains(&own.cell) { CommandResult::Refused } else { CommandResult::Installed }))
        };
        match results {
            Ok(Some(CommandResult::Installed)) if is_still_open(context, outgoing).await => {
                return release(context, outgoing, since).await;
            }
            Ok(Some(CommandResult::Refused)) => {
                context.home.leader.meters.count_aborted_move();
                context.abort(outgoing.attempt, true).await;
                if let Some(since) = since.filter(|_| context.outgoing(outgoing.attempt).is_none()) {
                    let millis = since.elapsed().as_millis();
                    tracing::info!(%range, millis, "cutover rolled back; the range is no longer paused");
                }
                return;
            }
            other => {
                tracing::debug!(?other, range = %outgoing.range, "the target has not reported the outcome of the cutover")
            }
        }
        sleep(pause).await;
        pause = RETRY.after(pause);
    }
}

/// Whether no other leader has ended the attempt. If one has, a later epoch may stem from a later move of a part of the
/// range, and a directory keeps the first claim that it receives for an epoch.
async fn is_still_open(context: &MoverContext, outgoing: &Outgoing) -> bool {
    context.caller.replica.read_index().await.is_ok() && context.outgoing(outgoing.attempt).is_some()
}

/// Notifies the target of a move that has ended.
pub(super) async fn refuse(client: &mut CellClient, context: &MoverContext, outgoing: &Outgoing) {
    for _ in 0..REFUSALS_MAX {
        if client.call(vec![refusal(context, outgoing)]).await.is_ok() {
            return;
        }
        sleep(RETRY.max).await;
    }
}

fn refusal(context: &MoverContext, outgoing: &Outgoing) -> Command {
    let Outgoing { attempt, range, epoch, .. } = *outgoing;
    Command::RefuseRange(RefuseRange { source: context.caller.mesh.identity().cell.clone(), attempt, range, epoch })
}

/// Routes all traffic to the new owner, and releases the range.
async fn release(context: &MoverContext, outgoing: &Outgoing, since: Option<Instant>) {
    if let Some(pause) = since.map(|since| since.elapsed()) {
        let (range, to, millis) = (outgoing.range, &outgoing.to, pause.as_millis());
        tracing::info!(%range, %to, millis, "range move completed; the range is no longer paused");
        context.progress.record_completed(outgoing, pause);
    }
    let claim = Claim { range: outgoing.range, cell: outgoing.to.clone(), epoch: outgoing.epoch.next() };
    context.caller.descriptors.merge_claims(&[claim]);
    let release = Command::ReleaseRange(ReleaseRange { attempt: outgoing.attempt });
    if let Err(error) = context.caller.replica.propose(release).await {
        tracing::debug!(%error, "failed to release a moved range; will retry");
    }
}
