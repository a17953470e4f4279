//! Commands that one cell's leader sends to another's: range moves, and deliveries to the other cell's mailboxes.
//!
//! They are the core's own commands, so that both sides interpret them identically. A cell accepts only the commands
//! that another cell is allowed to issue.

mod admit;
mod channel;
mod client;

mod serve;

use bytes::Bytes;
use cell_core::ranges::CopyProgress;
use cell_core::record::DeliveryAck;
use cell_core::{Command, Reply};
use cell_types::{Claim, Level, ReplicaName, UserId};
use serde::{Deserialize, Serialize};

use crate::cluster::peers::{DecodeError, Purpose};
use crate::cluster::rpc::Numbered;

pub(crate) use admit::{CopyAdmission, records_all};
pub(crate) use client::{CallError, Caller, CellClient, ClientPool};
pub(crate) use serve::{Host, serve};

/// The result of one command from another cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CommandResult {
    Copied(CopyProgress),
    Installed,
    Refused,
    Taken(Vec<DeliveryAck>),
    /// The code and the message of a `Rejection`.
    Rejected(String, String),
    Acknowledged,
    Blockers(Vec<UserId>),
}

/// One frame to another cell.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Call {
    pub(crate) commands: Vec<Command>,
    /// The call is part of a cutover, so users are waiting for it.
    pub(crate) is_urgent: bool,
}

impl Call {
    /// The sending cell's level follows the call.
    fn encode(&self, level: Level) -> Bytes {
        postcard::serialize_with_flavor(&(self, level), Command::buffer_for(&self.commands))
            .expect("commands are plain data")
            .into()
    }

    /// The call's number follows the level. Its encoding is that of an `Option`.
    fn numbered(frame: &[u8], number: u64) -> Bytes {
        let number = postcard::to_vec(&Some(number)).expect("a number is plain data");
        [frame, &number].concat().into()
    }

    fn decode(frame: &[u8]) -> Result<(Self, Level, Option<u64>), DecodeError> {
        postcard::from_bytes(frame)
    }

    /// Whether it offers, copies or installs a range. Its rows may use anything that the sender's level has.
    fn carries_range(&self) -> bool {
        let carries = |command: &Command| {
            matches!(command, Command::OfferRange(_) | Command::StageRows(_) | Command::InstallRange(_))
        };
        self.commands.iter().any(carries)
    }
}

/// The response to one frame of commands.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Response {
    Results(Vec<CommandResult>),
    /// Nothing was executed. The caller should try this leader, if it is known.
    NotLeader(Option<ReplicaName>),
    /// The commands may or may not have been executed.
    Unknown,
}

/// The fields that follow a response.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Trailer {
    /// The owners of keys that were sent to the wrong cell.
    owners: Vec<Claim>,
    /// In response to rows of a range: no user of this cell is receiving messages, so the rows delay no one.
    is_idle: bool,
    /// In response to rows of a range: they were refused, because the volume is nearly full.
    lacks_space: bool,
    /// The call's number.
    number: Option<u64>,
}

impl Response {
    fn encode(&self, trailer: &Trailer) -> Bytes {
        postcard::to_vec(&(self, trailer)).expect("answers are plain data").into()
    }

    fn decode(frame: &[u8]) -> Result<(Self, Trailer), DecodeError> {
        postcard::from_bytes(frame)
    }
}

impl Numbered for (Response, Trailer) {
    const PURPOSE: Purpose = Purpose::Commands;

    /// No call has the number 0.
    fn decode(frame: Bytes) -> Result<(u64, Self), DecodeError> {
        Response::decode(&frame).map(|(response, trailer)| (trailer.number.unwrap_or(0), (response, trailer)))
    }
}

impl CommandResult {
    /// `None` for replies to commands that no other cell may issue.
    fn of(reply: Reply) -> Option<Self> {
        Some(match reply {
            Reply::Copied(progress) => Self::Copied(progress),
            Reply::Installed => Self::Installed,
            Reply::Refused => Self::Refused,
            Reply::Delivered(receipts) => Self::Taken(receipts),
            Reply::Blockers(users) => Self::Blockers(users),
            Reply::Acknowledged { .. } => Self::Acknowledged,
            Reply::Rejected(rejection) => Self::Rejected(rejection.code().to_owned(), rejection.to_string()),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_and_responses_have_their_golden_bytes() {
        let call = Call { commands: Vec::new(), is_urgent: true };
        assert_eq!(*Call::numbered(&call.encode(Level::OLDEST), 9), [0, 1, 7, 1, 9]);
        let results = vec![
            CommandResult::Copied(CopyProgress { next: 7, after: vec![8], is_swept: true, as_of: 9 }),
            CommandResult::Installed,
            CommandResult::Refused,
            CommandResult::Taken(vec![DeliveryAck::Upto(9), DeliveryAck::NotOwner]),
            CommandResult::Rejected("a".into(), "b".into()),
            CommandResult::Acknowledged,
        ];
        let trailer = Trailer { is_idle: true, number: Some(9), ..Trailer::default() };
        let bytes = [0, 6, 0, 7, 1, 8, 1, 9, 1, 2, 3, 2, 0, 9, 1, 4, 1, b'a', 1, b'b', 5, 0, 1, 0, 1, 9];
        assert_eq!(*Response::Results(results).encode(&trailer), bytes);
        assert_eq!(*Response::NotLeader(None).encode(&trailer), [1, 0, 0, 1, 0, 1, 9]);
        assert_eq!(*Response::Unknown.encode(&trailer), [2, 0, 1, 0, 1, 9]);
    }

    #[test]
    fn the_frames_of_the_last_release_are_understood() {
        use crate::released_frames::assert_all;
        assert_all("commands > data", |frame| {
            let (call, level, number) = Call::decode(frame).unwrap();
            Call::numbered(&call.encode(level), number.unwrap()) == frame
        });
        assert_all("commands < data", |frame| {
            Response::decode(frame).is_ok_and(|(response, trailer)| response.encode(&trailer) == frame)
        });
    }
}
