//! The accepting side: proposes what a neighbour's leader has, and answers.

use std::sync::Arc;
use std::time::Duration;

use cell_core::record::Receipt;
use cell_core::{Command, Reply};
use cell_raft::seams::Connection;
use cell_raft::{Replica, Role, Unavailable};
use cell_types::{Claim, ReplicaName};
use tokio::time::{sleep, timeout};

use super::{Answer, Postscript, Told};
use crate::gossip::Board;

/// Rows wait for so long until the log is shorter; then their source is to ask again. Less than a caller's patience.
const ROOM_WITHIN: Duration = Duration::from_secs(2);

/// Between looks whether there is room.
const ROOM_PAUSE: Duration = Duration::from_millis(20);

/// Serves one connection until it breaks, one frame after the other. Rows that are copied here wait while the log is longer
/// than `log_bytes_max`, and their source is told whether this cell `is_idle`.
pub(crate) async fn serve(
    replica: Replica,
    board: Arc<Board>,
    log_bytes_max: u64,
    is_idle: impl Fn() -> bool,
    from: ReplicaName,
    mut connection: Connection,
) {
    while let Some(frame) = connection.incoming.recv().await {
        let commands: Vec<Command> = match postcard::from_bytes(&frame) {
            Ok(commands) => commands,
            Err(error) => {
                tracing::error!(%error, %from, "another cell sent commands that cannot be read; is it of another version?");
                return;
            }
        };
        if !commands.iter().all(may_come_from_elsewhere) {
            tracing::error!(%from, "another cell sent a command that is not its business");
            return;
        }
        // Nothing else waits for room: at a hand-over, people do.
        let are_rows = commands.iter().all(|command| matches!(command, Command::StageRows(_)));
        let answer = if !are_rows || has_room(&replica, log_bytes_max).await {
            answer(replica.propose_many(commands).await)
        } else {
            tracing::debug!(%from, "rows of a range are not taken now: the log is too long");
            Answer::Unknown
        };
        let postscript = Postscript { owners: owners(&board, &frame, &answer), is_idle: are_rows && is_idle() };
        if connection.outgoing.send(answer.encode(&postscript)).await.is_err() {
            return;
        }
    }
}

/// Where those are at home for whom parcels came here in vain. Gossip would take a second to say so, and their messages as long.
fn owners(board: &Board, asked: &[u8], answer: &Answer) -> Vec<Claim> {
    let Answer::Told(told) = answer else { return Vec::new() };
    let [Told::Taken(receipts)] = &told[..] else { return Vec::new() };
    if !receipts.contains(&Receipt::Elsewhere) {
        return Vec::new();
    }
    // The log has taken the commands; this is seldom, so they are read once more.
    let commands: Vec<Command> = postcard::from_bytes(asked).expect("they have been read before");
    let [Command::TakeParcels(take)] = &commands[..] else { return Vec::new() };
    let in_vain = take.parcels.iter().zip(receipts).filter(|(_, receipt)| **receipt == Receipt::Elsewhere);
    board.claims_of(in_vain.map(|(parcel, _)| parcel.to.placement()))
}

/// Whether rows of a range may go into the log now. The log gets shorter with each checkpoint, and a fast copy comes faster than those.
async fn has_room(replica: &Replica, log_bytes_max: u64) -> bool {
    let status = replica.status();
    let is_full = || {
        let status = status.borrow();
        status.log_bytes > log_bytes_max && status.role == Role::Leader
    };
    let room = async {
        while is_full() {
            sleep(ROOM_PAUSE).await;
        }
    };
    timeout(ROOM_WITHIN, room).await.is_ok()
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
    )
}

fn answer(replies: Vec<Result<Reply, Unavailable>>) -> Answer {
    let mut told = Vec::with_capacity(replies.len());
    for reply in replies {
        match reply {
            Ok(reply) => told.push(Told::of(reply).expect("only commands with such replies were taken")),
            // If an earlier one was done, it says so again when it is repeated.
            Err(Unavailable::NotLeader { leader }) => return Answer::NotLeading(leader),
            Err(Unavailable::Overloaded | Unavailable::Unknown) => return Answer::Unknown,
        }
    }
    Answer::Told(told)
}

#[cfg(test)]
mod tests {
    use cell_core::record::{Parcel, ParcelKind, TakeParcels};
    use cell_core::view::Lineage;
    use cell_types::{ConversationId, Cseq, Epoch, KeyRange, UserId};

    use super::*;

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
        let asked = postcard::to_stdvec(&vec![Command::TakeParcels(take)]).unwrap();
        let named = |receipts| owners(&board, &asked, &Answer::Told(vec![Told::Taken(receipts)]));

        assert_eq!(named(vec![Receipt::Upto(1), Receipt::Elsewhere, Receipt::Elsewhere]), [claim(&users[1])]);
        assert_eq!(named(vec![Receipt::Upto(1); 3]), []);
    }
}
