//! The leader runs the erasure jobs of its users.
//!
//! The replicated state lists the running jobs and locks their users out. A job needs no other state, because erased
//! data drops out of the listings. So the next leader, or the user's next home cell, simply runs the job again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cell_admin::users::{Erased, Erasure, ErasureOutcome};
use cell_core::ErasureState;
use cell_core::record::{Account, AccountChange, Actor, Change};
use cell_protocol::Failure;
use cell_raft::Unavailable;
use cell_raft::runtime::spawn;
use cell_types::UserId;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::cluster::Cluster;
use crate::chat::home::Home;

const CHECK_PERIOD: Duration = Duration::from_millis(500);

/// The most jobs that one leader runs at once. Each has one command in flight.
const JOBS_MAX: usize = 32;

/// The delay after a failed pass. Elections and cutovers do not fail a pass, so the cause is likely to last.
const RETRY_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("a cell did not complete a step: {0}")]
    Step(#[from] Failure),
    #[error("{0}")]
    NoteMissing(String),
    #[error("failed to read the job's state: {0}")]
    Record(#[from] Unavailable),
}

/// Runs for one term.
pub(super) async fn run(home: Arc<Home>) {
    // A job's task ends when its sender is dropped, and closes the channel when it ends.
    let mut jobs = BTreeMap::<UserId, oneshot::Sender<()>>::new();
    loop {
        sleep(CHECK_PERIOD).await;
        let running = home.leader.replica.query(|state| state.running_erasures(JOBS_MAX)).unwrap_or_default();
        jobs.retain(|user, job| running.contains(user) && !job.is_closed());
        for user in running {
            jobs.entry(user).or_insert_with_key(|user| start(home.clone(), user.clone()));
        }
    }
}

fn start(home: Arc<Home>, user: UserId) -> oneshot::Sender<()> {
    let (job, cancelled) = oneshot::channel();
    spawn(async move {
        let passes = async {
            while let Err(error) = pass(&home, &user).await {
                tracing::warn!(%user, %error, "failed to finish an erasure; will retry");
                sleep(RETRY_AFTER).await;
            }
        };
        tokio::select! {
            biased;
            _ = cancelled => {}
            () = passes => {}
        }
    });
    job
}

/// If the job is still running afterwards, it is started again: here after a further request, and elsewhere after a move.
async fn pass(home: &Home, user: &UserId) -> Result<(), Error> {
    let (replica, router) = (&home.leader.replica, home.leader.router.clone());
    // A leader that lags must not repeat a job that is done: the ID may be in use again.
    replica.read_index().await?;
    let Some(Ok(ErasureState::Running { since, requests })) = replica.query(|state| state.erasure(user)) else {
        return Ok(());
    };
    let mut erasure = Erasure::new(user, Cluster(router));
    erasure.lock_out(replica.time().since(since), || Ok(())).await?;
    match erasure.erase_all(|_| Ok(())).await? {
        // Messages that others sent since the last round are newer than the request, so they are kept like all later
        // ones.
        ErasureOutcome::Empty | ErasureOutcome::KeptArriving => {}
        ErasureOutcome::CellUnreachable(failure) => return Err(failure.into()),
    }
    if let Some(why) = erasure.missing_note() {
        return Err(Error::NoteMissing(why.to_owned()));
    }
    let finish = Account::new(user.clone(), AccountChange::FinishErasure { requests });
    home.executor.run(Change::new(Actor::Administrator, finish)).await?;
    let Erased { conversations, messages, reactions } = erasure.erased;
    tracing::info!(%user, conversations, messages, reactions, "erased a user");
    Ok(())
}
