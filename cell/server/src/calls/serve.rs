//! The accepting side: proposes the commands of another cell's leader, and responds.

use std::sync::Arc;

use bytes::Bytes;
use cell_core::record::{DeviceAck, Receipt};
use cell_core::{Command, Rejection, Reply};
use cell_raft::seams::Connection;
use cell_raft::{Replica, Role, Unavailable};
use cell_types::planted::{Planted, is_planted};
use cell_types::{Claim, Level, ReplicaName};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use super::admit::{Room, is_nearly_full, keep_own_time, would_miss_events};
use super::{Answer, Call, Postscript, Told};
use crate::application::Subscription;
use crate::gossip::Board;

/// The leader's in-memory state that other cells' commands depend on or affect.
pub(crate) trait Host {
    /// Whether no user of this cell is receiving messages, so that rows may arrive at any rate.
    fn is_idle(&self) -> bool;

    /// Queues acks that a log entry has applied only in part. They are proposed again with this cell's own acks.
    fn go_on_with(&self, acks: Vec<DeviceAck>);

    /// Reports that a range was refused because its copy failed verification.
    fn copy_differs(&self);

    /// The subscriptions in this replica's configuration.
    fn subscriptions(&self) -> &[Subscription];
}

/// The most calls of one connection that run concurrently. Further calls wait in the connection. A cell has up to 13
/// deliveries in flight.
const CALLS_MAX: usize = 64;

/// Serves one connection until it breaks. Each call gets its response when it completes, so only a caller that numbers
/// its calls may send several at once. The rows of an incoming range wait for `admission`.
pub(crate) async fn serve(
    replica: Replica,
    board: Arc<Board>,
    room: Room,
    host: Arc<impl Host>,
    from: ReplicaName,
    Connection { outgoing, mut incoming }: Connection,
) {
    let callee = Callee { replica, board, room, host, from };
    let mut running = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            Some(answer) = running.next() => if outgoing.send(answer).await.is_err() {
                break;
            },
            frame = incoming.recv(), if running.len() < CALLS_MAX => match frame.and_then(|frame| callee.read(frame)) {
                Some(received) => running.push(callee.carry_out(received)),
                None => break,
            },
        }
    }
    // Proposed commands have effects in this cell, whether or not their responses reach the caller.
    while let Some(answer) = running.next().await {
        if outgoing.send(answer).await.is_err() {
            tracing::debug!(from = %callee.from, "peer disconnected before the reply was sent");
        }
    }
}

struct Callee<H> {
    replica: Replica,
    board: Arc<Board>,
    room: Room,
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
            Ok((call, level, number)) if call.commands.iter().all(may_come_from_elsewhere) => {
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
    async fn carry_out(&self, received: Received) -> Bytes {
        let (Self { replica, board, room, host, from }, Received { frame, mut call, level, number }) = (self, received);
        keep_own_time(&mut call.commands, replica.time());
        let are_rows = call.commands.iter().all(|command| matches!(command, Command::StageRows(_)));
        // Only the bulk copy waits for space. During a cutover, users would have to wait too.
        let is_offer = matches!(call.commands[..], [Command::OfferRange(_)]);
        let is_taken = match (are_rows, call.is_awaited) {
            _ if is_offer => !would_miss_events(replica, host.subscriptions()),
            (true, true) => !is_nearly_full(replica),
            (true, false) => room.is_there(replica).await,
            // Refused deliveries stay in the sender's backlog, as if this cell were down.
            (false, _) => !(matches!(call.commands[..], [Command::TakeParcels(_)]) && replica.is_full()),
        };
        let is_leader = || replica.status().borrow().role == Role::Leader;
        let answer = if call.brings_a_range() && level > replica.level() {
            tracing::debug!(%from, %level, "refusing a range from a cell at a higher feature level");
            match is_leader() {
                true => {
                    answer(call.commands.iter().map(|_| Ok(Reply::Rejected(Rejection::NeedsLevel(level)))).collect())
                }
                false => Answer::NotLeading(replica.status().borrow().leader.clone()),
            }
        } else if is_planted(Planted::ReleaseBeforeInstall)
            && matches!(call.commands.last(), Some(Command::InstallRange(_)))
            && is_leader()
        {
            let told = call.commands.iter().map(|_| Told::Installed).collect();
            call.commands.into_iter().for_each(|command| replica.submit(command, drop));
            Answer::Told(told)
        } else if is_taken {
            let replies = replica.propose_many(call.commands).await;
            if let Some(acks) = unsettled(&frame, &replies) {
                host.go_on_with(acks);
            }
            // The target reports it too: the source may have stopped waiting for the response, or have another leader
            // by now.
            if replies.iter().any(|reply| matches!(reply, Ok(Reply::Rejected(Rejection::RangeDiffers)))) {
                host.copy_differs();
                tracing::error!(%from, "the copy of an incoming range failed verification; the range stays in the source cell");
            }
            answer(replies)
        } else if !is_leader() {
            Answer::NotLeading(replica.status().borrow().leader.clone())
        } else {
            tracing::debug!(%from, "deferring data from another cell: the Raft log is too long, the volume is nearly full, or the subscriptions are not set yet");
            Answer::Unknown
        };
        let (is_idle, lacks_room) = (are_rows && host.is_idle(), !is_taken && is_nearly_full(replica));
        answer.encode(&Postscript { owners: owners(board, &frame, &answer), is_idle, lacks_room, number })
    }
}

/// The owners of the recipients whose delivery records reached the wrong cell. Gossip would take a second to report
/// them, and their messages would be delayed as long.
fn owners(board: &Board, asked: &[u8], answer: &Answer) -> Vec<Claim> {
    let Answer::Told(told) = answer else { return Vec::new() };
    let [Told::Taken(receipts)] = &told[..] else { return Vec::new() };
    if !receipts.contains(&Receipt::Elsewhere) {
        return Vec::new();
    }
    let [Command::TakeParcels(take)] = &read_again(asked)[..] else { return Vec::new() };
    let in_vain = take.parcels.iter().zip(receipts).filter(|(_, receipt)| **receipt == Receipt::Elsewhere);
    board.claims_of(in_vain.map(|(parcel, _)| parcel.to.placement()))
}

/// The acks that were applied only in part. The user's former home cell sends them only once, and the devices may have
/// disconnected.
fn unsettled(asked: &[u8], replies: &[Result<Reply, Unavailable>]) -> Option<Vec<DeviceAck>> {
    let [Ok(Reply::Acknowledged { again })] = replies else { return None };
    let [Command::Acknowledge(acks)] = &read_again(asked)[..] else { return None };
    Some(again.iter().map(|place| acks.devices[*place].clone()).collect())
}

/// Decodes the frame again, because its commands were moved into the log. Few are needed afterwards, so they are not
/// cloned in advance.
fn read_again(asked: &[u8]) -> Vec<Command> {
    postcard::from_bytes::<Call>(asked).expect("they have been read before").commands
}

fn may_come_from_elsewhere(command: &Command) -> bool {
    matches!(
        command,
        Command::OfferRange(_)
            | Command::StageRows(_)
            | Command::InstallRange(_)
            | Command::RefuseRange(_)
            | Command::TakeParcels(_)
            | Command::Acknowledge(_)
            | Command::FindBlockers(_)
    )
}

fn answer(replies: Vec<Result<Reply, Unavailable>>) -> Answer {
    let mut told = Vec::with_capacity(replies.len());
    for reply in replies {
        match reply {
            Ok(reply) => told.push(Told::of(reply).expect("only commands with such replies were taken")),
            // If an earlier command was executed, it returns the same result when it is repeated.
            Err(Unavailable::NotLeader { leader }) => return Answer::NotLeading(leader),
            Err(Unavailable::Overloaded | Unavailable::Unknown) => return Answer::Unknown,
        }
    }
    Answer::Told(told)
}

#[cfg(test)]
mod tests {
    use cell_core::record::{Acknowledge, Parcel, ParcelKind, TakeParcels};
    use cell_core::stored::Lineage;
    use cell_types::{ConversationId, Cseq, Epoch, KeyRange, Useq, UserId};

    use super::*;

    #[test]
    fn a_long_ack_that_has_followed_its_user_goes_on_here() {
        let ack = |user: &str| DeviceAck {
            user: user.parse().unwrap(),
            device: "phone".parse().unwrap(),
            acked: Useq::new(5_000),
        };
        let commands = vec![Command::Acknowledge(Acknowledge { devices: vec![ack("alice"), ack("bob")] })];
        let asked = postcard::to_stdvec(&Call { commands, is_awaited: false }).unwrap();
        assert_eq!(unsettled(&asked, &[Ok(Reply::Acknowledged { again: vec![1] })]), Some(vec![ack("bob")]));
    }

    #[test]
    fn the_owners_of_those_who_have_gone_are_named_once_and_no_others() {
        let users: Vec<UserId> = ["alice", "bob", "bob"].map(|name| name.parse().unwrap()).into();
        let claim = |user: &UserId| {
            let (key, cell) = (user.placement(), "c1".parse().unwrap());
            Claim { range: KeyRange::new(key, u128::from(key.get()) + 9).unwrap(), cell, epoch: Epoch::new(2) }
        };
        let board = Board::default();
        board.take_claims(&users.iter().map(claim).collect::<Vec<_>>());
        let parcel = |to: &UserId| Parcel {
            conversation: ConversationId::direct(to, to),
            lineage: Lineage::FIRST,
            to: to.clone(),
            what: ParcelKind::Read { of: to.clone(), upto: Cseq::new(1) },
        };
        let take = TakeParcels { contents: Vec::new(), parcels: users.iter().map(parcel).collect() };
        let asked =
            postcard::to_stdvec(&Call { commands: vec![Command::TakeParcels(take)], is_awaited: false }).unwrap();
        let named = |receipts| owners(&board, &asked, &Answer::Told(vec![Told::Taken(receipts)]));

        assert_eq!(named(vec![Receipt::Upto(1), Receipt::Elsewhere, Receipt::Elsewhere]), [claim(&users[1])]);
        assert_eq!(named(vec![Receipt::Upto(1); 3]), []);
    }
}
