//! Tests checkpoints of the replicated state. After a power loss, the state must be at its last checkpoint, and the log
//! supplies the rest.

use std::io;

use bytes::Bytes;
use cell_core::record::{Found, Recipient, SendMessage};
use cell_core::{Batch, Chunk, Command, Error, LogPosition, State};
use cell_raft::open_database;
use cell_raft::seams::Volume;
use cell_types::{Body, Epoch, Incarnation, KeyRange, MessageId, NodeId, ReplicaName, Timestamp, UserId, VolumeId};
use rand::RngExt;
use rand::rngs::StdRng;

use super::Report;
use super::life::{Doing, End, Kept, Machine};
use super::past::{Content, Past};
use crate::disk::Disk;

const CACHE_BYTES: usize = 256 << 10;

/// A state that suffers power losses, and a reference copy on a disk without faults.
pub(super) struct Checkpoints {
    /// The log is replicated, so it is never lost.
    log: Vec<Batch>,
    twin: State,
    past: Past<Snapshot>,
}

/// All rows of a checkpoint, as another replica would receive them.
#[derive(PartialEq)]
struct Snapshot {
    applied: u64,
    rows: Chunk,
}

impl Checkpoints {
    pub(super) fn new() -> Self {
        let twin = open(&*Disk::new(0).mount()).expect("a disk without faults takes a new state");
        let mut past = Past::default();
        past.create(Snapshot::of(&twin).expect("a disk without faults is readable"));
        Self { log: vec![founding()], twin, past }
    }

    /// Applies the entries after the last checkpoint, and writes a new checkpoint.
    fn checkpoint(&mut self, state: &mut State) -> Result<(), Error> {
        catch_up(&mut self.twin, &self.log)?;
        write(&mut self.twin)?;
        self.past.attempt(Snapshot::of(&self.twin)?);
        catch_up(state, &self.log)?;
        write(state)?;
        self.past.acknowledge();
        Ok(())
    }
}

impl Kept for Checkpoints {
    fn process(&mut self, machine: &mut Machine, report: &mut Report) -> Result<(), End> {
        machine.doing = if self.past.is_acknowledged() { Doing::Opening } else { Doing::Creating };
        let mut state = open(&*machine.volume()).map_err(|error| machine.end("does not open", error))?;
        let found = Snapshot::of(&state).map_err(|error| machine.end("is not readable", error))?;
        self.past.settle(found).map_err(End::Broken)?;
        machine.doing = Doing::Writing;
        for _ in 0..machine.random.random_range(1..6) {
            for _ in 0..machine.random.random_range(1..3) {
                self.log.push(messages(&mut machine.random));
            }
            self.checkpoint(&mut state).map_err(|error| machine.end("does not write", error))?;
            report.commits += 1;
        }
        machine.disk.unmount();
        Ok(())
    }
}

impl Snapshot {
    fn of(state: &State) -> Result<Self, Error> {
        let reader = state.snapshot()?;
        let applied = reader.header().applied.map_or(0, |at| at.index);
        Ok(Self { applied, rows: reader.chunk(None, usize::MAX)? })
    }
}

impl Content for Snapshot {
    fn difference(&self, found: &Self) -> String {
        format!("entries up to {}, expected up to {}", found.applied, self.applied)
    }
}

fn open(volume: &dyn Volume) -> io::Result<State> {
    let database = open_database(volume, "state.redb", CACHE_BYTES, |_| Ok(()))?;
    State::open(database).map_err(io::Error::other)
}

fn catch_up(state: &mut State, log: &[Batch]) -> Result<(), Error> {
    let applied = state.applied_index();
    for (index, batch) in (1..).zip(log).skip_while(|(index, _)| *index <= applied) {
        state.apply(LogPosition { term: 1, node: NodeId::new(1), index }, batch, &mut Vec::new())?;
    }
    Ok(())
}

fn write(state: &mut State) -> Result<(), Error> {
    let checkpoint = state.begin_checkpoint().expect("one is made after the other");
    state.end_checkpoint(checkpoint.write()?);
    Ok(())
}

fn founding() -> Batch {
    let cell = "c0".parse().expect("a cell's name");
    let founder = (ReplicaName::in_cell(&cell, 0), VolumeId::new(0), NodeId::new(1));
    let found = Found {
        cluster: "power".parse().expect("a cluster's id"),
        cell,
        incarnation: Incarnation::new(1),
        ranges: vec![(KeyRange::ALL, Epoch::new(1))],
        founders: vec![founder],
        voters: 1,
    };
    Batch { stamp: Timestamp::from_millis(0), commands: vec![Command::Found(found)] }
}

/// Generates messages between a few users.
fn messages(random: &mut StdRng) -> Batch {
    let send = |_| {
        Command::Send(SendMessage {
            sender: user(random),
            to: Recipient::User(user(random)),
            mid: MessageId::from_u128(random.random()),
            body: Body::from_checked(Bytes::from(vec![b'.'; random.random_range(1..200)])),
            after: None,
            re: None,
        })
    };
    let commands = (0..4).map(send).collect();
    Batch { stamp: Timestamp::from_millis(0), commands }
}

fn user(random: &mut StdRng) -> UserId {
    format!("u{}", random.random_range(0..8)).parse().expect("a user's id")
}
