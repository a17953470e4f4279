//! The accepting side: proposes the commands of another cell's leader, and responds.

use std::sync::Arc;

use bytes::Bytes;
use cell_core::record::{DeliveryAck, DeviceAck};
use cell_core::{Command, Rejection, Reply};
use cell_raft::seams::Connection;
use cell_raft::{Replica, Role, Unavailable};
use cell_types::planted::{Planted, is_planted};
use cell_types::{Claim, Level, ReplicaName};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::admit::{CopyAdmission, clamp_log_time, is_nearly_full, would_miss_events};
use super::{Call, CommandResult, Response, Trailer};
use crate::cluster::gossip::DescriptorSet;
use crate::common::application::Subscription;

/// The leader's in-memory state that other cells' commands depend on or affect.
pub(crate) trait Host {
    /// Whether no user of this cell is receiving messages, so that rows may arrive at any rate.
    fn is_idle(&self) -> bool;

    /// Queues acks that a log entry has applied only in part. They are proposed again with this cell's own acks.
    fn requeue_acks(&self, acks: Vec<DeviceAck>);

    /// Reports that a range was refused because its copy failed verification.
    fn report_copy_mismatch(&self);

    /// The subscriptions in this replica's configuration.
    fn subscriptions(&self) -> &[Subscription];
}

/// The most calls of one connection that run concurrently. Further calls wait in the connection. A cell has up to 13
/// deliveries in flight.
const CALLS_MAX: usize = 64;

/// Serves one connection until it breaks. Each call gets its response when it completes.
/// The rows of an incoming range wait for `admission`.
pub(crate) async fn serve(
    replica: Replica,
    descriptors: Arc<DescriptorSet>,
    admission: CopyAdmission,
    host: Arc<impl Host>,
    from: ReplicaName,
    Connection { outgoing, mut incoming }: Connection,
) {
    let callee = Callee { replica, descriptors, admission, host, from };
    let mut running = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            Some(to_response) = running.next() => if outgoing.send(to_response).await.is_err() {
                break;
            },
            frame = incoming.recv(), if running.len() < CALLS_MAX => match frame.and_then(|frame| callee.read(frame)) {
                Some(received) => running.push(callee.execute(received)),
                None => break,
            },
        }
    }
    // Proposed commands have effects in this cell, whether or not their responses reach the caller.
    while let Some(to_response) = running.next().await {
        if outgoing.send(to_response).await.is_err() {
            tracing::debug!(from = %callee.from, "peer disconnected before the reply was sent");
        }
    }
}

struct Callee<H> {
    replica: Replica,
    descriptors: Arc<DescriptorSet>,
    admission: CopyAdmission,
    host: Arc<H>,
    from: ReplicaName,
}

struct Received {
    frame: Bytes,
    call: Call,
    /// The calling cell's feature level.
    level: Level,
    number: Option<u64>,
}

impl<H: Host> Callee<H> {
    /// `None` ends the connection.
    fn read(&self, frame: Bytes) -> Option<Received> {
        let from = &self.from;
        match Call::decode(&frame) {
            Ok((call, level, number)) if call.commands.iter().all(is_allowed_from_other_cell) => {
                return Some(Received { frame, call, level, number });
            }
            Ok(_) => tracing::error!(%from, "rejected a command that the sending cell is not allowed to issue"),
            Err(error) => {
                tracing::error!(%error, %from, "failed to decode commands from another cell; check that both cells run compatible versions");
            }
        }
        None
    }

    /// Returns the encoded response.
    async fn execute(&self, received: Received) -> Bytes {
        let (Self { replica, descriptors, admission, host, from }, Received { frame, mut call, level, number }) =
            (self, received);
        clamp_log_time(&mut call.commands, replica.time());
        let are_rows = call.commands.iter().all(|command| matches!(command, Command::StageRows(_)));
        // Only the bulk copy waits for space. During a cutover, users would have to wait too.
        let is_offer = matches!(call.commands[..], [Command::OfferRange(_)]);
        let is_admitted = match (are_rows, call.is_urgent) {
            _ if is_offer => !would_miss_events(replica, host.subscriptions()),
            (true, true) => !is_nearly_full(replica),
            (true, false) => admission.admit(replica).await,
            // Refused deliveries stay in the sender's backlog, as if this cell were down.
            (false, _) => !(matches!(call.commands[..], [Command::ApplyDeliveries(_)]) && replica.is_full()),
        };
        let is_leader = || replica.status().borrow().role == Role::Leader;
        let response = if call.carries_range() && level > replica.level() {
            tracing::debug!(%from, %level, "refusing a range from a cell at a higher feature level");
            match is_leader() {
                true => to_response(
                    call.commands.iter().map(|_| Ok(Reply::Rejected(Rejection::NeedsLevel(level)))).collect(),
                ),
                false => Response::NotLeader(replica.status().borrow().leader.clone()),
            }
        } else if is_planted(Planted::ReleaseBeforeInstall)
            && matches!(call.commands.last(), Some(Command::InstallRange(_)))
            && is_leader()
        {
            let results = call.commands.iter().map(|_| CommandResult::Installed).collect();
            call.commands.into_iter().for_each(|command| replica.submit(command, drop));
            Response::Results(results)
        } else if is_admitted {
            let replies = replica.propose_many(call.commands).await;
            if let Some(acks) = unsettled(&frame, &replies) {
                host.requeue_acks(acks);
            }
            // The target reports it too: the source may have stopped waiting for the response, or have another leader
            // by now.
            if replies.iter().any(|reply| matches!(reply, Ok(Reply::Rejected(Rejection::RangeDiffers)))) {
                host.report_copy_mismatch();
                tracing::error!(%from, "the copy of an incoming range failed verification; the range stays in the source cell");
            }
            to_response(replies)
        } else if !is_leader() {
            Response::NotLeader(replica.status().borrow().leader.clone())
        } else {
            tracing::debug!(%from, "deferring data from another cell: the Raft log is too long, the volume is nearly full, or the subscriptions are not set yet");
            Response::Unknown
        };
        let (is_idle, lacks_space) = (are_rows && host.is_idle(), !is_admitted && is_nearly_full(replica));
        response.encode(&Trailer { owners: owners(descriptors, &frame, &response), is_idle, lacks_space, number })
    }
}

/// The owners of the recipients whose delivery records reached the wrong cell. Gossip would take a second to report
/// them, and their messages would be delayed as long.
fn owners(descriptors: &DescriptorSet, request: &[u8], response: &Response) -> Vec<Claim> {
    let Response::Results(results) = response else { return Vec::new() };
    let [CommandResult::Taken(receipts)] = &results[..] else { return Vec::new() };
    if !receipts.contains(&DeliveryAck::NotOwner) {
        return Vec::new();
    }
    let [Command::ApplyDeliveries(take)] = &decode_again(request)[..] else { return Vec::new() };
    let misrouted = take.records.iter().zip(receipts).filter(|(_, receipt)| **receipt == DeliveryAck::NotOwner);
    descriptors.claims_of(misrouted.map(|(record, _)| record.destination()))
}

/// The acks that were applied only in part. The user's former home cell sends them only once, and the devices may have
/// disconnected.
fn unsettled(request: &[u8], replies: &[Result<Reply, Unavailable>]) -> Option<Vec<DeviceAck>> {
    let [Ok(Reply::Acknowledged { again })] = replies else { return None };
    let [Command::Acknowledge(acks)] = &decode_again(request)[..] else { return None };
    Some(again.iter().map(|index| acks.devices[*index].clone()).collect())
}

/// Decodes the frame again, because its commands were moved into the log. Few are needed afterwards, so they are not
/// cloned in advance.
fn decode_again(request: &[u8]) -> Vec<Command> {
    postcard::from_bytes::<Call>(request).expect("they have been read before").commands
}

fn is_allowed_from_other_cell(command: &Command) -> bool {
    matches!(
        command,
        Command::OfferRange(_)
            | Command::StageRows(_)
            | Command::InstallRange(_)
            | Command::RefuseRange(_)
            | Command::ApplyDeliveries(_)
            | Command::Acknowledge(_)
            | Command::FindBlockers(_)
    )
}

fn to_response(replies: Vec<Result<Reply, Unavailable>>) -> Response {
    let mut results = Vec::with_capacity(replies.len());
    for reply in replies {
        match reply {
            Ok(reply) => results.push(CommandResult::of(reply).expect("only commands with such replies were taken")),
            // If an earlier command was executed, it returns the same result when it is repeated.
            Err(Unavailable::NotLeader { leader }) => return Response::NotLeader(leader),
            Err(Unavailable::Overloaded | Unavailable::Unknown) => return Response::Unknown,
        }
    }
    Response::Results(results)
}

#[cfg(test)]
mod tests {
    use cell_core::mailboxes::Lineage;
    use cell_core::record::{Acknowledge, ApplyDeliveries, DeliveryKind, DeliveryRecord};
    use cell_types::{ConversationId, Cseq, Epoch, KeyRange, Useq, UserId};

    use super::*;

    #[test]
    fn a_partly_applied_forwarded_ack_is_requeued() {
        let ack = |user: &str| DeviceAck {
            user: user.parse().unwrap(),
            device: "phone".parse().unwrap(),
            acked: Useq::new(5_000),
        };
        let commands = vec![Command::Acknowledge(Acknowledge { devices: vec![ack("alice"), ack("bob")] })];
        let request = postcard::to_vec(&Call { commands, is_urgent: false }).unwrap();
        assert_eq!(unsettled(&request, &[Ok(Reply::Acknowledged { again: vec![1] })]), Some(vec![ack("bob")]));
    }

    #[test]
    fn only_the_owners_of_moved_recipients_are_named_and_each_once() {
        let users: Vec<UserId> = ["alice", "bob", "bob"].map(|name| name.parse().unwrap()).into();
        let claim = |user: &UserId| {
            let (key, cell) = (user.placement(), "c1".parse().unwrap());
            Claim { range: KeyRange::new(key, u128::from(key.get()) + 9).unwrap(), cell, epoch: Epoch::new(2) }
        };
        let descriptors = DescriptorSet::default();
        descriptors.merge_claims(&users.iter().map(claim).collect::<Vec<_>>());
        let record = |to: &UserId| DeliveryRecord {
            conversation: ConversationId::direct(to, to),
            lineage: Lineage::FIRST,
            to: to.clone(),
            kind: DeliveryKind::Read { of: to.clone(), upto: Cseq::new(1) },
        };
        let take = ApplyDeliveries { contents: Vec::new(), records: users.iter().map(record).collect() };
        let request =
            postcard::to_vec(&Call { commands: vec![Command::ApplyDeliveries(take)], is_urgent: false }).unwrap();
        let named = |receipts| owners(&descriptors, &request, &Response::Results(vec![CommandResult::Taken(receipts)]));

        assert_eq!(named(vec![DeliveryAck::Upto(1), DeliveryAck::NotOwner, DeliveryAck::NotOwner]), [claim(&users[1])]);
        assert_eq!(named(vec![DeliveryAck::Upto(1); 3]), []);
    }
}
