//! Rollback detection: before Raft starts, a quorum must confirm that it knows of no later start of this volume.
//!
//! A volume that was restored from an earlier copy has lost votes and entries that it had acknowledged. A volume from
//! another cell of the same name never had them, and its node ID belongs to another volume here.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cell_types::{NodeId, ReplicaName, VolumeId};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::Base;
use crate::network::{ASK_TIMEOUT, BootAnswer, Links, Request, Response};
use crate::options::Options;
use crate::runtime::run_blocking;
use crate::volume::{KnownBoot, Store};

/// The pause between two rounds of requests. It is short, so that peers that start together reach each other quickly.
const ROUND_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Confirmation {
    Confirmed,
    RolledBack,
    Stranger,
    /// The voters that this volume knows have confirmed it, as a sole voter always does, but most of the cell's
    /// replicas know another volume.
    Disowned,
}

/// Queries the peers until one of these holds:
///
/// * A majority of `voters`, including this replica, has confirmed this start.
/// * One peer knows of a later start.
/// * A majority knows another volume. One peer is not enough, because its own volume may be the foreign one.
///
/// Every peer is queried at least once, because this volume may date from before the others became voters.
pub(super) async fn confirm(
    links: &Links,
    base: &Base,
    node: NodeId,
    (options, voters): (&Options, &BTreeSet<ReplicaName>),
    last_log: u64,
) -> Confirmation {
    let own = &options.replica;
    let others: BTreeSet<_> = voters.iter().chain(&options.peers).filter(|peer| *peer != own).collect();
    let needed = (voters.len() / 2 + 1).saturating_sub(usize::from(voters.contains(own)));
    let (mut confirmed, mut estranged) = (BTreeSet::new(), BTreeSet::new());
    loop {
        let volume = base.store.identity.volume;
        let question = Request::CheckBoot { node, volume, boot: base.boot(), start: base.start, last_log };
        let question = &question;
        let mut asked: FuturesUnordered<_> = others
            .iter()
            .filter(|peer| !confirmed.contains(**peer))
            .map(|peer| async move { (*peer, links.ask(peer, question, ASK_TIMEOUT).await) })
            .collect();
        let mut heard = Vec::new();
        while let Some((peer, answer)) = asked.next().await {
            match answer {
                Ok(Response::Boot(BootAnswer::RolledBack)) => return Confirmation::RolledBack,
                Ok(Response::Boot(BootAnswer::Stranger)) => drop(estranged.insert(peer.clone())),
                _ if !voters.contains(peer) => {}
                // The whole round is awaited: one peer that knows of a later start outweighs any number of
                // confirmations.
                Ok(Response::Boot(BootAnswer::Confirmed)) => heard.push(peer.clone()),
                Ok(_) | Err(_) => {}
            }
        }
        confirmed.extend(heard);
        if confirmed.len() >= needed {
            let replicas = others.len() + 1;
            return if estranged.len() > replicas / 2 { Confirmation::Disowned } else { Confirmation::Confirmed };
        }
        if estranged.intersection(voters).count() > voters.len() / 2 {
            return Confirmation::Stranger;
        }
        tokio::time::sleep(ROUND_PAUSE).await;
    }
}

/// Handles a peer's boot check. A start that is not stale is recorded durably before it is confirmed. `committed` is
/// the volume that the cell has committed for the node, and overrides any record left by a foreign volume.
pub(crate) async fn check(
    store: Arc<Store>,
    node: NodeId,
    committed: Option<VolumeId>,
    said: KnownBoot,
) -> std::io::Result<BootAnswer> {
    if committed.is_some_and(|volume| volume != said.volume) {
        return Ok(BootAnswer::Stranger);
    }
    run_blocking(move || {
        let known = store.known_boot(node)?.filter(|known| committed.is_none_or(|volume| volume == known.volume));
        Ok(match judge(known, said) {
            Verdict::Newer => {
                store.set_known_boot(node, said)?;
                BootAnswer::Confirmed
            }
            Verdict::Known => BootAnswer::Confirmed,
            Verdict::Behind => BootAnswer::RolledBack,
            Verdict::Another => BootAnswer::Stranger,
        })
    })
    .await
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Newer,
    /// The same start repeats its request.
    Known,
    Behind,
    /// The node ID belongs to another volume, and IDs are never reused.
    Another,
}

fn judge(known: Option<KnownBoot>, said: KnownBoot) -> Verdict {
    match known {
        None => Verdict::Newer,
        Some(known) if said.volume != known.volume => Verdict::Another,
        Some(known) if said.boot > known.boot => Verdict::Newer,
        Some(known) if said.start == known.start => Verdict::Known,
        Some(_) => Verdict::Behind,
    }
}

#[cfg(test)]
mod tests {
    use cell_types::BootCount;

    use super::*;

    fn start(volume: u128, boot: u64, start: u64) -> KnownBoot {
        KnownBoot { volume: VolumeId::new(volume), boot: BootCount::new(boot), start }
    }

    fn judged(boot: u64, number: u64) -> Verdict {
        judge(Some(start(9, 5, 77)), start(9, boot, number))
    }

    #[test]
    fn a_later_start_is_taken_and_the_same_one_may_ask_again() {
        assert_eq!(judge(None, start(9, 1, 1)), Verdict::Newer);
        assert_eq!(judged(6, 78), Verdict::Newer);
        assert_eq!(judged(5, 77), Verdict::Known);
        assert_eq!(judged(4, 77), Verdict::Known);
    }

    #[test]
    fn another_start_with_a_count_that_was_seen_before_is_a_rolled_back_volume() {
        assert_eq!(judged(5, 78), Verdict::Behind);
        assert_eq!(judged(2, 78), Verdict::Behind);
    }

    #[test]
    fn another_volume_is_a_stranger_however_often_it_was_started() {
        assert_eq!(judge(Some(start(9, 5, 77)), start(8, 50, 78)), Verdict::Another);
    }
}
