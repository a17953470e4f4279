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
use crate::network::{ASK_TIMEOUT, Request, Response};

/// A divergent replica is detected within this time, if there is traffic.
const PERIOD: Duration = Duration::from_secs(10);

/// The number of retries, and their interval, while neither digest has a majority.
const ASKED_AGAIN_MAX: usize = 5;
const ASKED_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Another voter's digest, and the leader's digest after the same entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Opinion {
    index: u64,
    theirs: u64,
    own: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// A majority has the leader's digest after this entry.
    Confirmed(CompareDigest),
    /// A majority differs from the leader. This is one of its members.
    Outvoted(Opinion),
    /// Too few voters have responded.
    Open,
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
    let mut verdict = ask(inner, running).await;
    for _ in 0..ASKED_AGAIN_MAX {
        if verdict == Verdict::Open && running.voters().len() > 1 {
            sleep(ASKED_AGAIN_AFTER).await;
            verdict = ask(inner, running).await;
        }
    }
    let compare = match verdict {
        Verdict::Confirmed(compare) => Some(compare),
        Verdict::Outvoted(Opinion { index, theirs, own }) => {
            let error = cell_core::Error::Diverged { index, own, cells: theirs };
            return running.faults.raise(Fault::Diverged(error.to_string()));
        }
        // Replicas that differ must not continue together, even if it is unknown which is right.
        Verdict::Open => own(running),
    };
    if let Some(compare) = compare
        && let Err(error) = inner.propose(Command::CompareDigest(compare)).await
    {
        tracing::debug!(%error, "failed to compare digests; will retry");
    }
}

async fn ask(inner: &Inner, running: &Running) -> Verdict {
    let membership = running.metrics().membership_config;
    let others = membership.voter_ids().filter(|id| *id != running.node.get());
    let asked = others.filter_map(|id| membership.get_node(&id));
    let opinions = join_all(asked.map(|voter| opinion(inner, running, &voter.replica))).await;
    judge(opinions.into_iter().flatten().collect(), membership.voter_ids().count())
}

async fn opinion(inner: &Inner, running: &Running, of: &ReplicaName) -> Option<Opinion> {
    let answer = inner.links.ask(of, &Request::Digest, ASK_TIMEOUT).await;
    let Ok(Response::Digest(Some(CompareDigest { index, digest }))) = answer else { return None };
    // A follower may apply sooner than its leader.
    running.raft.wait(Some(ASK_TIMEOUT)).applied_index_at_least(Some(index), "what a voter has applied").await.ok()?;
    Some(Opinion { index, theirs: digest, own: running.machine.read(|state| state.digest_after(index))? })
}

/// `voters` includes the leader. A voter that agrees after an entry also agrees after all earlier ones, and one that
/// differs also differs after all later ones.
fn judge(opinions: Vec<Opinion>, voters: usize) -> Verdict {
    let (mut agreeing, differing): (Vec<_>, Vec<_>) = opinions.into_iter().partition(|it| it.theirs == it.own);
    agreeing.sort_by_key(|opinion| Reverse(opinion.index));
    let last_needed = (voters / 2).checked_sub(1).and_then(|place| agreeing.get(place));
    match last_needed {
        Some(&Opinion { index, own, .. }) => Verdict::Confirmed(CompareDigest { index, digest: own }),
        None if differing.len() > voters / 2 => Verdict::Outvoted(differing[0]),
        None => Verdict::Open,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agrees(index: u64) -> Opinion {
        Opinion { index, theirs: 7, own: 7 }
    }

    fn differs(index: u64) -> Opinion {
        Opinion { index, theirs: 8, own: 7 }
    }

    #[test]
    fn the_last_entry_is_compared_that_a_majority_agrees_on() {
        let confirmed = |index| Verdict::Confirmed(CompareDigest { index, digest: 7 });
        assert_eq!(judge(vec![agrees(4), agrees(9)], 3), confirmed(9));
        assert_eq!(judge(vec![agrees(4), differs(9)], 3), confirmed(4));
        assert_eq!(judge(vec![agrees(4), agrees(9), agrees(6)], 5), confirmed(6));
    }

    #[test]
    fn only_a_majority_outvotes_the_leader() {
        assert_eq!(judge(vec![differs(4), differs(9)], 3), Verdict::Outvoted(differs(4)));
        assert_eq!(judge(vec![differs(4)], 3), Verdict::Open);
        assert_eq!(judge(vec![differs(4)], 2), Verdict::Open);
        assert_eq!(judge(vec![differs(4), differs(4), agrees(4)], 5), Verdict::Open);
        assert_eq!(judge(vec![], 3), Verdict::Open);
    }
}
