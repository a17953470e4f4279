//! How an empty volume gets a node ID: by bootstrap, or by joining its peers' cell.

use std::sync::Arc;
use std::time::Duration;

use cell_types::Level;
use cell_types::{NodeId, ReplicaName};
use tokio::sync::{mpsc, oneshot};

use super::Base;
use crate::error::Error;
use crate::founding::FoundingRecord;
use crate::network::{ASK_TIMEOUT, JoinAnswer, Links, Request, Response};
use crate::options::Options;
use crate::runtime::run_blocking;
use crate::seams::Entropy;

/// The pause between two rounds of join requests. Up to 50 % of jitter is added, so that slots do not retry in
/// lockstep.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

/// A bootstrap request, with the channel for its result.
pub(crate) struct FoundOrder {
    pub(crate) record: FoundingRecord,
    pub(crate) level: Level,
    pub(crate) done: oneshot::Sender<Result<(), Error>>,
}

/// The node id that the record gives to this volume.
fn founder(record: &FoundingRecord, options: &Options, base: &Base) -> Result<NodeId, Error> {
    let is_ours =
        record.cluster == options.cluster && record.cell == options.cell && record.incarnation == options.incarnation;
    if !is_ours {
        return Err(Error::FoundedOtherwise);
    }
    // Node IDs follow this order, so two records that list the initial members differently would give one ID to two
    // volumes.
    if !record.founders.is_sorted_by(|one, next| one.0 < next.0) {
        return Err(Error::NotInOrder);
    }
    let own = (options.replica.clone(), base.store.identity.volume);
    let place = record.founders.iter().position(|founder| *founder == own).ok_or(Error::NotListed)?;
    Ok(NodeId::new(place as u64 + 1))
}

/// Stores a bootstrap request durably. This is idempotent. Returns `None` if the request is refused.
///
/// # Errors
///
/// Fails if the volume fails. The state on disk is then unknown, and this process must exit.
pub(super) async fn obey(order: FoundOrder, options: &Options, base: &Arc<Base>) -> std::io::Result<Option<NodeId>> {
    let FoundOrder { record, level, done } = order;
    let (answer, outcome) = match write_down(record, level, options, base).await {
        Ok(Ok(node)) => (Ok(()), Ok(Some(node))),
        Ok(Err(refusal)) => (Err(refusal), Ok(None)),
        Err(error) => (Err(Error::Stopped(error.to_string())), Err(error)),
    };
    // The request takes effect even if the caller has stopped waiting.
    drop(done.send(answer));
    outcome
}

async fn write_down(
    record: FoundingRecord,
    level: Level,
    options: &Options,
    base: &Arc<Base>,
) -> std::io::Result<Result<NodeId, Error>> {
    let node = match founder(&record, options, base) {
        Ok(node) => node,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let (base, level) = (base.clone(), level.min(options.level_supported));
    let written = run_blocking(move || match base.store.founding()? {
        Some(known) => std::io::Result::Ok(known == record),
        // The volume has already joined the cell.
        None if base.store.node()?.is_some_and(|own| own != node) => Ok(false),
        None => {
            base.store.set_founding(&record, level, node)?;
            Ok(true)
        }
    });
    Ok(if written.await? { Ok(node) } else { Err(Error::FoundedOtherwise) })
}

/// How the wait for a node ID ended.
pub(super) enum Given {
    Node(NodeId),
    /// The volume registered earlier but was absent for too long, and must rejoin as a new volume.
    Retired,
}

/// Waits for a bootstrap request, and meanwhile asks the peers to join. `report` publishes the reason for a delay.
pub(super) async fn wait_for_node(
    options: &Options,
    entropy: &dyn Entropy,
    links: &Links,
    base: &Arc<Base>,
    orders: &mut mpsc::Receiver<FoundOrder>,
    say: impl Fn(String),
) -> std::io::Result<Given> {
    let mut leader: Option<ReplicaName> = None;
    loop {
        let peers: Vec<_> = leader.iter().chain(options.others()).cloned().collect();
        tokio::select! {
            biased;
            Some(order) = orders.recv() => {
                if let Some(node) = obey(order, options, base).await? {
                    return Ok(Given::Node(node));
                }
            }
            answer = ask_round(options, links, base, &peers) => match answer {
                Some(JoinAnswer::Registered(node)) => {
                    let kept = base.clone();
                    run_blocking(move || kept.store.set_node(node)).await?;
                    return Ok(Given::Node(node));
                }
                Some(JoinAnswer::Retired) => return Ok(Given::Retired),
                Some(JoinAnswer::NotLeader(hint)) => {
                    say("waiting for the cell's leader".to_owned());
                    // Retries immediately if a peer has named a new leader.
                    let is_news = hint.is_some() && hint != leader;
                    leader = hint;
                    if !is_news {
                        pause(entropy).await;
                    }
                }
                Some(JoinAnswer::Refused(why)) => {
                    say(format!("the cell rejected this replica's join request: {why}"));
                    pause(entropy).await;
                }
                None => {
                    say("empty volume: waiting for bootstrap; no peer knows the cell yet".to_owned());
                    pause(entropy).await;
                }
            }
        }
    }
}

async fn pause(entropy: &dyn Entropy) {
    let half = u64::try_from(ROUND_PAUSE.as_millis()).expect("a second") / 2;
    tokio::time::sleep(ROUND_PAUSE + Duration::from_millis(entropy.u64() % half)).await;
}

/// Returns the first useful response of one round. Peers that are empty themselves have none.
async fn ask_round(options: &Options, links: &Links, base: &Base, peers: &[ReplicaName]) -> Option<JoinAnswer> {
    let request = Request::Join { replica: options.replica.clone(), volume: base.store.identity.volume };
    let mut hint = None;
    for peer in peers {
        match links.ask(peer, &request, ASK_TIMEOUT).await {
            Ok(Response::Join(JoinAnswer::NotLeader(leader))) => hint = Some(JoinAnswer::NotLeader(leader)).or(hint),
            Ok(Response::Join(answer)) => return Some(answer),
            Ok(_) | Err(_) => {}
        }
    }
    hint
}
