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

use super::Storage;
use crate::network::{BootResponse, Links, REQUEST_TIMEOUT, Request, Response};
use crate::options::Options;
use crate::runtime::run_blocking;
use crate::volume::{KnownBoot, Store};

/// The pause between two rounds of requests. It is short, so that peers that start together reach each other quickly.
const ROUND_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Confirmation {
    Confirmed,
    RolledBack,
    ForeignVolume,
    /// The voters that this volume knows have confirmed it, as a sole voter always does, but most of the cell's
    /// replicas know another volume.
    Disputed,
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
    storage: &Storage,
    node: NodeId,
    (options, voters): (&Options, &BTreeSet<ReplicaName>),
    last_log: u64,
) -> Confirmation {
    let own = &options.replica;
    let others: BTreeSet<_> = voters.iter().chain(&options.peers).filter(|peer| *peer != own).collect();
    let needed = (voters.len() / 2 + 1).saturating_sub(usize::from(voters.contains(own)));
    let (mut confirmed, mut disputing) = (BTreeSet::new(), BTreeSet::new());
    loop {
        let volume = storage.store.identity.volume;
        let request = Request::CheckBoot { node, volume, boot: storage.boot(), start: storage.start, last_log };
        let request = &request;
        let mut pending: FuturesUnordered<_> = others
            .iter()
            .filter(|peer| !confirmed.contains(**peer))
            .map(|peer| async move { (*peer, links.request(peer, request, REQUEST_TIMEOUT).await) })
            .collect();
        let mut confirmations = Vec::new();
        while let Some((peer, answer)) = pending.next().await {
            match answer {
                Ok(Response::Boot(BootResponse::RolledBack)) => return Confirmation::RolledBack,
                Ok(Response::Boot(BootResponse::ForeignVolume)) => drop(disputing.insert(peer.clone())),
                _ if !voters.contains(peer) => {}
                // The whole round is awaited: one peer that knows of a later start outweighs any number of
                // confirmations.
                Ok(Response::Boot(BootResponse::Confirmed)) => confirmations.push(peer.clone()),
                Ok(_) | Err(_) => {}
            }
        }
        confirmed.extend(confirmations);
        if confirmed.len() >= needed {
            let replicas = others.len() + 1;
            return if disputing.len() > replicas / 2 { Confirmation::Disputed } else { Confirmation::Confirmed };
        }
        if disputing.intersection(voters).count() > voters.len() / 2 {
            return Confirmation::ForeignVolume;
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
    claimed: KnownBoot,
) -> std::io::Result<BootResponse> {
    if committed.is_some_and(|volume| volume != claimed.volume) {
        return Ok(BootResponse::ForeignVolume);
    }
    run_blocking(move || {
        let known = store.known_boot(node)?.filter(|known| committed.is_none_or(|volume| volume == known.volume));
        Ok(match classify(known, claimed) {
            Verdict::Newer => {
                store.set_known_boot(node, claimed)?;
                BootResponse::Confirmed
            }
            Verdict::Known => BootResponse::Confirmed,
            Verdict::Behind => BootResponse::RolledBack,
            Verdict::OtherVolume => BootResponse::ForeignVolume,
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
    OtherVolume,
}

fn classify(known: Option<KnownBoot>, claimed: KnownBoot) -> Verdict {
    match known {
        None => Verdict::Newer,
        Some(known) if claimed.volume != known.volume => Verdict::OtherVolume,
        Some(known) if claimed.boot > known.boot => Verdict::Newer,
        Some(known) if claimed.start == known.start => Verdict::Known,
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

    fn classified(boot: u64, number: u64) -> Verdict {
        classify(Some(start(9, 5, 77)), start(9, boot, number))
    }

    #[test]
    fn a_later_start_is_accepted_and_the_same_one_may_ask_again() {
        assert_eq!(classify(None, start(9, 1, 1)), Verdict::Newer);
        assert_eq!(classified(6, 78), Verdict::Newer);
        assert_eq!(classified(5, 77), Verdict::Known);
        assert_eq!(classified(4, 77), Verdict::Known);
    }

    #[test]
    fn another_start_with_a_count_that_was_seen_before_is_a_rolled_back_volume() {
        assert_eq!(classified(5, 78), Verdict::Behind);
        assert_eq!(classified(2, 78), Verdict::Behind);
    }

    #[test]
    fn another_volume_is_foreign_whatever_its_boot_counter() {
        assert_eq!(classify(Some(start(9, 5, 77)), start(8, 50, 78)), Verdict::OtherVolume);
    }
}
