//! How an empty volume gets a node ID: by bootstrap, or by joining its peers' cell.

use std::sync::Arc;
use std::time::Duration;

use cell_types::Level;
use cell_types::{NodeId, ReplicaName};
use tokio::sync::{mpsc, oneshot};

use super::Storage;
use crate::bootstrap::BootstrapRecord;
use crate::error::Error;
use crate::network::{JoinResponse, Links, REQUEST_TIMEOUT, Request, Response};
use crate::options::Options;
use crate::runtime::run_blocking;
use crate::seams::Entropy;

/// The pause between two rounds of join requests. Up to 50 % of jitter is added, so that slots do not retry in
/// lockstep.
const ROUND_PAUSE: Duration = Duration::from_secs(1);

/// A bootstrap request, with the channel for its result.
pub(crate) struct BootstrapRequest {
    pub(crate) record: BootstrapRecord,
    pub(crate) level: Level,
    pub(crate) done: oneshot::Sender<Result<(), Error>>,
}

/// The node id that the record gives to this volume.
fn initial_node_id(record: &BootstrapRecord, options: &Options, storage: &Storage) -> Result<NodeId, Error> {
    let is_ours =
        record.cluster == options.cluster && record.cell == options.cell && record.incarnation == options.incarnation;
    if !is_ours {
        return Err(Error::BootstrapConflict);
    }
    // Node IDs follow this order, so two records that list the initial members differently would give one ID to two
    // volumes.
    if !record.initial_members.is_sorted_by(|one, next| one.0 < next.0) {
        return Err(Error::NotInOrder);
    }
    let own = (options.replica.clone(), storage.store.identity.volume);
    let position = record.initial_members.iter().position(|member| *member == own).ok_or(Error::NotListed)?;
    Ok(NodeId::new(position as u64 + 1))
}

/// Stores a bootstrap request durably. This is idempotent. Returns `None` if the request is refused.
///
/// # Errors
///
/// Fails if the volume fails. The state on disk is then unknown, and this process must exit.
pub(super) async fn handle_bootstrap(
    request: BootstrapRequest,
    options: &Options,
    storage: &Arc<Storage>,
) -> std::io::Result<Option<NodeId>> {
    let BootstrapRequest { record, level, done } = request;
    let (answer, outcome) = match store_bootstrap(record, level, options, storage).await {
        Ok(Ok(node)) => (Ok(()), Ok(Some(node))),
        Ok(Err(refusal)) => (Err(refusal), Ok(None)),
        Err(error) => (Err(Error::Stopped(error.to_string())), Err(error)),
    };
    // The request takes effect even if the caller has stopped waiting.
    drop(done.send(answer));
    outcome
}

async fn store_bootstrap(
    record: BootstrapRecord,
    level: Level,
    options: &Options,
    storage: &Arc<Storage>,
) -> std::io::Result<Result<NodeId, Error>> {
    let node = match initial_node_id(&record, options, storage) {
        Ok(node) => node,
        Err(refusal) => return Ok(Err(refusal)),
    };
    let (storage, level) = (storage.clone(), level.min(options.level_supported));
    let written = run_blocking(move || match storage.store.bootstrap_record()? {
        Some(known) => std::io::Result::Ok(known == record),
        // The volume has already joined the cell.
        None if storage.store.node()?.is_some_and(|own| own != node) => Ok(false),
        None => {
            storage.store.set_bootstrap_record(&record, level, node)?;
            Ok(true)
        }
    });
    Ok(if written.await? { Ok(node) } else { Err(Error::BootstrapConflict) })
}

/// How the wait for a node ID ended.
pub(super) enum Assignment {
    Node(NodeId),
    /// The volume registered earlier but was absent for too long, and must rejoin as a new volume.
    Retired,
}

/// Waits for a bootstrap request, and meanwhile asks the peers to join. `report` publishes the reason for a delay.
pub(super) async fn wait_for_node(
    options: &Options,
    entropy: &dyn Entropy,
    links: &Links,
    storage: &Arc<Storage>,
    requests: &mut mpsc::Receiver<BootstrapRequest>,
    report: impl Fn(String),
) -> std::io::Result<Assignment> {
    let mut leader: Option<ReplicaName> = None;
    loop {
        let peers: Vec<_> = leader.iter().chain(options.others()).cloned().collect();
        tokio::select! {
            biased;
            Some(request) = requests.recv() => {
                if let Some(node) = handle_bootstrap(request, options, storage).await? {
                    return Ok(Assignment::Node(node));
                }
            }
            answer = request_join(options, links, storage, &peers) => match answer {
                Some(JoinResponse::Registered(node)) => {
                    let kept = storage.clone();
                    run_blocking(move || kept.store.set_node(node)).await?;
                    return Ok(Assignment::Node(node));
                }
                Some(JoinResponse::Retired) => return Ok(Assignment::Retired),
                Some(JoinResponse::NotLeader(hint)) => {
                    report("waiting for the cell's leader".to_owned());
                    // Retries immediately if a peer has named a new leader.
                    let is_new_leader = hint.is_some() && hint != leader;
                    leader = hint;
                    if !is_new_leader {
                        pause(entropy).await;
                    }
                }
                Some(JoinResponse::Refused(why)) => {
                    report(format!("the cell rejected this replica's join request: {why}"));
                    pause(entropy).await;
                }
                None => {
                    report("empty volume: waiting for bootstrap; no peer knows the cell yet".to_owned());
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
async fn request_join(
    options: &Options,
    links: &Links,
    storage: &Storage,
    peers: &[ReplicaName],
) -> Option<JoinResponse> {
    let request = Request::Join { replica: options.replica.clone(), volume: storage.store.identity.volume };
    let mut hint = None;
    for peer in peers {
        match links.request(peer, &request, REQUEST_TIMEOUT).await {
            Ok(Response::Join(JoinResponse::NotLeader(leader))) => {
                hint = Some(JoinResponse::NotLeader(leader)).or(hint)
            }
            Ok(Response::Join(answer)) => return Some(answer),
            Ok(_) | Err(_) => {}
        }
    }
    hint
}
