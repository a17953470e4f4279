//! The accepting side: proposes what a neighbour's leader has, and answers.

use std::time::Duration;

use bytes::Bytes;
use cell_core::{Command, Reply};
use cell_raft::seams::Connection;
use cell_raft::{Replica, Role, Unavailable};
use cell_types::ReplicaName;
use tokio::time::{sleep, timeout};

use super::{Answer, Told};

/// Rows wait for so long until the log is shorter; then their source is to ask again. Less than a caller's patience.
const ROOM_WITHIN: Duration = Duration::from_secs(2);

/// Between looks whether there is room.
const ROOM_PAUSE: Duration = Duration::from_millis(20);

/// Serves one connection until it breaks, one frame after the other. Rows that are copied here wait while the log is longer
/// than `log_bytes_max`.
pub(crate) async fn serve(replica: Replica, log_bytes_max: u64, from: ReplicaName, mut connection: Connection) {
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
        let answer = if has_room(&replica, log_bytes_max, &commands).await {
            answer(replica.propose_many(commands).await)
        } else {
            tracing::debug!(%from, "rows of a range are not taken now: the log is too long");
            Answer::Unknown
        };
        let frame = postcard::to_stdvec(&answer).expect("answers are plain data");
        if connection.outgoing.send(Bytes::from(frame)).await.is_err() {
            return;
        }
    }
}

/// Whether these commands may go into the log now. The log gets shorter with each checkpoint, and a fast copy comes faster than
/// those. Nothing else waits: at a hand-over, people do.
async fn has_room(replica: &Replica, log_bytes_max: u64, commands: &[Command]) -> bool {
    if !commands.iter().all(|command| matches!(command, Command::StageRows(_))) {
        return true;
    }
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
