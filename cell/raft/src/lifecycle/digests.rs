//! Detects a replica whose state has diverged. A replica stops if its digest differs from the one in a `CompareDigest`,
//! so the leader first checks that its own state is not the divergent one (ADR 0052).

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use cell_core::Command;
use cell_core::record::CompareDigest;
use cell_types::ReplicaName;
use futures_util::future::join_all;
use tokio::time::sleep;

use super::{Inner, Running};
use crate::fault::Fault;
use crate::network::{REQUEST_TIMEOUT, Request, Response};

/// A divergent replica is detected within this time, if there is traffic.
const PERIOD: Duration = Duration::from_secs(10);

/// The number of retries, and their interval, while neither digest has a majority.
const RETRIES_MAX: usize = 5;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Another voter's digest, and the leader's digest after the same entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Comparison {
    index: u64,
    theirs: u64,
    own: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// A majority has the leader's digest after this entry.
    Confirmed(CompareDigest),
    /// A majority differs from the leader. This is one of its members.
    Outvoted(Comparison),
    /// Too few voters have responded.
    Undecided,
}

/// Runs until it is dropped.
pub(super) async fn run(inner: Arc<Inner>, running: Arc<Running>) {
    let mut compared_at = 0;
    loop {
        sleep(PERIOD).await;
        // The comparison is itself an entry, and does not count as traffic.
        if running.is_leader() && own(&running).is_some_and(|own| own.index > compared_at + 1) {
            compare(&inner, &running).await;
            compared_at = own(&running).map_or(compared_at, |own| own.index);
        }
    }
}

/// This replica's digest after the last applied entry.
pub(super) fn own(running: &Running) -> Option<CompareDigest> {
    running.machine.read(|state| Some(CompareDigest { index: state.applied().0?.index, digest: state.digest() }))
}

async fn compare(inner: &Inner, running: &Running) {
    let mut verdict = poll_voters(inner, running).await;
    for _ in 0..RETRIES_MAX {
        if verdict == Verdict::Undecided && running.voters().len() > 1 {
            sleep(RETRY_PAUSE).await;
            verdict = poll_voters(inner, running).await;
        }
    }
    let compare = match verdict {
        Verdict::Confirmed(compare) => Some(compare),
        Verdict::Outvoted(Comparison { index, theirs, own }) => {
            let error = cell_core::Error::Diverged { index, own, cells: theirs };
            return running.faults.raise(Fault::Diverged(error.to_string()));
        }
        // Replicas that differ must not continue together, even if it is unknown which is right.
        Verdict::Undecided => own(running),
    };
    if let Some(compare) = compare
        && let Err(error) = inner.propose(Command::CompareDigest(compare)).await
    {
        tracing::debug!(%error, "failed to compare digests; will retry");
    }
}

async fn poll_voters(inner: &Inner, running: &Running) -> Verdict {
    let membership = running.metrics().membership_config;
    let others = membership.voter_ids().filter(|id| *id != running.node.get());
    let voters = others.filter_map(|id| membership.get_node(&id));
    let comparisons = join_all(voters.map(|voter| comparison(inner, running, &voter.replica))).await;
    tally(comparisons.into_iter().flatten().collect(), membership.voter_ids().count())
}

async fn comparison(inner: &Inner, running: &Running, peer: &ReplicaName) -> Option<Comparison> {
    let answer = inner.links.request(peer, &Request::Digest, REQUEST_TIMEOUT).await;
    let Ok(Response::Digest(Some(CompareDigest { index, digest }))) = answer else { return None };
    // A follower may apply sooner than its leader.
    running
        .raft
        .wait(Some(REQUEST_TIMEOUT))
        .applied_index_at_least(Some(index), "what a voter has applied")
        .await
        .ok()?;
    Some(Comparison { index, theirs: digest, own: running.machine.read(|state| state.digest_after(index))? })
}

/// `voters` includes the leader. A voter that agrees after an entry also agrees after all earlier ones, and one that
/// differs also differs after all later ones.
fn tally(comparisons: Vec<Comparison>, voters: usize) -> Verdict {
    let (mut agreeing, differing): (Vec<_>, Vec<_>) = comparisons.into_iter().partition(|it| it.theirs == it.own);
    agreeing.sort_by_key(|comparison| Reverse(comparison.index));
    let last_needed = (voters / 2).checked_sub(1).and_then(|position| agreeing.get(position));
    match last_needed {
        Some(&Comparison { index, own, .. }) => Verdict::Confirmed(CompareDigest { index, digest: own }),
        None if differing.len() > voters / 2 => Verdict::Outvoted(differing[0]),
        None => Verdict::Undecided,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agrees(index: u64) -> Comparison {
        Comparison { index, theirs: 7, own: 7 }
    }

    fn differs(index: u64) -> Comparison {
        Comparison { index, theirs: 8, own: 7 }
    }

    #[test]
    fn the_last_entry_is_compared_that_a_majority_agrees_on() {
        let confirmed = |index| Verdict::Confirmed(CompareDigest { index, digest: 7 });
        assert_eq!(tally(vec![agrees(4), agrees(9)], 3), confirmed(9));
        assert_eq!(tally(vec![agrees(4), differs(9)], 3), confirmed(4));
        assert_eq!(tally(vec![agrees(4), agrees(9), agrees(6)], 5), confirmed(6));
    }

    #[test]
    fn only_a_majority_outvotes_the_leader() {
        assert_eq!(tally(vec![differs(4), differs(9)], 3), Verdict::Outvoted(differs(4)));
        assert_eq!(tally(vec![differs(4)], 3), Verdict::Undecided);
        assert_eq!(tally(vec![differs(4)], 2), Verdict::Undecided);
        assert_eq!(tally(vec![differs(4), differs(4), agrees(4)], 5), Verdict::Undecided);
        assert_eq!(tally(vec![], 3), Verdict::Undecided);
    }
}
