//! Commands that one cell's leader sends to another's: range moves, and deliveries to the other cell's mailboxes.
//!
//! They are the core's own commands, so that both sides interpret them identically. A cell accepts only the commands
//! that another cell is allowed to issue.

mod admit;
mod line;
mod serve;
mod trunk;
mod way;

use bytes::Bytes;
use cell_core::record::Receipt;
use cell_core::transfer::CopyProgress;
use cell_core::{Command, Reply};
use cell_types::{Claim, Level, ReplicaName, UserId};
use serde::{Deserialize, Serialize};

use crate::peers::take_if_there;

pub(crate) use admit::{Room, records_all};
pub(crate) use line::{Caller, Failed, Line, SharedLines};
pub(crate) use serve::{Host, serve};

/// The result of one command from another cell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Told {
    Copied(CopyProgress),
    Installed,
    Refused,
    Taken(Vec<Receipt>),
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
    pub(crate) is_awaited: bool,
}

impl Call {
    /// The sending cell's level follows the call.
    fn encode(&self, level: Level) -> Bytes {
        postcard::to_extend(&(self, level), Command::buffer_for(&self.commands))
            .expect("commands are plain data")
            .into()
    }

    /// On a shared connection, the call's number follows the level.
    fn numbered(frame: &[u8], number: u64) -> Bytes {
        let number = postcard::to_stdvec(&Some(number)).expect("a number is plain data");
        [frame, &number].concat().into()
    }

    fn decode(frame: &[u8]) -> postcard::Result<(Self, Level, Option<u64>)> {
        let (call, rest) = postcard::take_from_bytes(frame)?;
        let (level, rest) = take_if_there(rest)?;
        Ok((call, level, take_if_there(rest)?.0))
    }

    /// Whether it offers, copies or installs a range. Its rows may use anything that the sender's level has.
    fn brings_a_range(&self) -> bool {
        let brings = |command: &Command| {
            matches!(command, Command::OfferRange(_) | Command::StageRows(_) | Command::InstallRange(_))
        };
        self.commands.iter().any(brings)
    }
}

/// The response to one frame of commands.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Answer {
    Told(Vec<Told>),
    /// Nothing was executed. The caller should try this leader, if it is known.
    NotLeading(Option<ReplicaName>),
    /// The commands may or may not have been executed.
    Unknown,
}

/// Fields that follow a response, where older versions ignore them. Older versions omit the last fields, or all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
struct Postscript {
    /// The owners of keys that were sent to the wrong cell.
    owners: Vec<Claim>,
    /// In response to rows of a range: no user of this cell is receiving messages, so the rows delay no one.
    is_idle: bool,
    /// In response to rows of a range: they were refused, because the volume is nearly full.
    lacks_room: bool,
    /// The call's number, if it had one.
    #[serde(skip_serializing_if = "Option::is_none")]
    number: Option<u64>,
}

impl Answer {
    fn encode(&self, postscript: &Postscript) -> Bytes {
        postcard::to_stdvec(&(self, postscript)).expect("answers are plain data").into()
    }

    fn decode(frame: &[u8]) -> postcard::Result<(Self, Postscript)> {
        let (answer, rest) = postcard::take_from_bytes(frame)?;
        let (owners, rest) = take_if_there(rest)?;
        let (is_idle, rest) = take_if_there(rest)?;
        let (lacks_room, rest) = take_if_there(rest)?;
        let (number, _) = take_if_there(rest)?;
        Ok((answer, Postscript { owners, is_idle, lacks_room, number }))
    }
}

impl Told {
    /// `None` for replies to commands that no other cell may issue.
    fn of(reply: Reply) -> Option<Self> {
        Some(match reply {
            Reply::Copied(progress) => Self::Copied(progress),
            Reply::Installed => Self::Installed,
            Reply::Refused => Self::Refused,
            Reply::Taken(receipts) => Self::Taken(receipts),
            Reply::Blockers(users) => Self::Blockers(users),
            Reply::Acknowledged { .. } => Self::Acknowledged,
            Reply::Rejected(rejection) => Self::Rejected(rejection.code().to_owned(), rejection.to_string()),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, KeyRange};

    use super::*;

    #[test]
    fn calls_and_answers_have_their_golden_bytes() {
        let call = Call { commands: Vec::new(), is_awaited: true };
        assert_eq!(
            (&*call.encode(Level::OLDEST), Call::decode(&[0, 1, 6]).unwrap().1),
            (&[0, 1, 6][..], Level::OLDEST)
        );
        let told = vec![
            Told::Copied(CopyProgress { next: 7, after: vec![8], is_swept: true, as_of: 9 }),
            Told::Installed,
            Told::Refused,
            Told::Taken(vec![Receipt::Upto(9), Receipt::Elsewhere]),
            Told::Rejected("a".into(), "b".into()),
            Told::Acknowledged,
        ];
        let postscript = Postscript { is_idle: true, ..Postscript::default() };
        let bytes = [0, 6, 0, 7, 1, 8, 1, 9, 1, 2, 3, 2, 0, 9, 1, 4, 1, b'a', 1, b'b', 5, 0, 1, 0];
        assert_eq!(*Answer::Told(told).encode(&postscript), bytes);
        assert_eq!(*Answer::NotLeading(None).encode(&postscript), [1, 0, 0, 1, 0]);
        assert_eq!(*Answer::Unknown.encode(&postscript), [2, 0, 1, 0]);
        assert_eq!(*Call::numbered(&call.encode(Level::OLDEST), 9), [0, 1, 6, 1, 9]);
        assert_eq!(*Answer::Unknown.encode(&Postscript { number: Some(9), ..postscript }), [2, 0, 1, 0, 1, 9]);
    }

    #[test]
    fn newer_programs_and_older_ones_understand_each_other() {
        let answer = || Answer::Told(vec![Told::Taken(vec![Receipt::Elsewhere])]);
        let owners = vec![Claim { range: KeyRange::ALL, cell: "c1".parse().unwrap(), epoch: Epoch::new(2) }];
        let all = Postscript { owners: owners.clone(), is_idle: true, lacks_room: true, number: Some(7) };
        let (newer, older) = (answer().encode(&all), postcard::to_stdvec(&(answer(), &owners)).unwrap());
        let oldest = postcard::to_stdvec(&answer()).unwrap();
        assert_eq!(Answer::decode(&newer), Ok((answer(), all)));
        assert_eq!(
            Answer::decode(&older),
            Ok((answer(), Postscript { owners: owners.clone(), ..Postscript::default() }))
        );
        assert_eq!(Answer::decode(&oldest), Ok((answer(), Postscript::default())));
        assert_eq!(postcard::from_bytes(&newer), Ok((answer(), owners)));
        assert_eq!(postcard::from_bytes(&newer), Ok(answer()));
    }

    #[test]
    fn the_frames_of_the_last_release_are_understood() {
        use crate::released_frames::assert_all;
        assert_all("commands > data", |frame| {
            let (call, level, number) = Call::decode(frame).unwrap();
            let encoded = call.encode(level);
            number.map_or(encoded.clone(), |number| Call::numbered(&encoded, number)) == frame
        });
        assert_all("commands < data", |frame| {
            Answer::decode(frame).is_ok_and(|(answer, postscript)| answer.encode(&postscript) == frame)
        });
    }
}
