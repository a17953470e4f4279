//! Tests checkpoints of the replicated state. After a power loss, the state must be at its last checkpoint, and the log
//! supplies the rest.

use std::io;

use bytes::Bytes;
use cell_core::record::{Activate, Actor, Bootstrap, Change, Recipient, SendMessage};
use cell_core::{Batch, Chunk, Command, Error, LogPosition, State};
use cell_raft::open_database;
use cell_raft::seams::Volume;
use cell_types::{
    Body, Epoch, Incarnation, KeyRange, Level, MessageId, NodeId, ReplicaName, Timestamp, UserId, VolumeId,
};
use rand::RngExt;
use rand::rngs::StdRng;

use super::Report;
use super::expected::{Content, Expected};
use super::trial::{Activity, Failure, Machine, Store};
use crate::disk::Disk;

const CACHE_BYTES: usize = 256 << 10;

/// A state that suffers power losses, and a reference copy on a disk without faults.
pub(super) struct Checkpoints {
    /// The log is replicated, so it is never lost.
    log: Vec<Batch>,
    reference: State,
    expected: Expected<Snapshot>,
}

/// All rows of a checkpoint, as another replica would receive them.
#[derive(PartialEq)]
struct Snapshot {
    applied: u64,
    rows: Chunk,
}

impl Checkpoints {
    pub(super) fn new() -> Self {
        crate::simulation::use_small_runs();
        let reference = open(&*Disk::new(0).mount()).expect("a disk without faults takes a new state");
        let mut expected = Expected::default();
        expected.create(Snapshot::of(&reference).expect("a disk without faults is readable"));
        Self { log: vec![bootstrap_batch()], reference, expected }
    }

    /// Applies the entries after the last checkpoint, and writes a new checkpoint.
    fn checkpoint(&mut self, state: &mut State) -> Result<(), Error> {
        catch_up(&mut self.reference, &self.log)?;
        write(&mut self.reference)?;
        self.expected.attempt(Snapshot::of(&self.reference)?);
        catch_up(state, &self.log)?;
        write(state)?;
        self.expected.acknowledge();
        Ok(())
    }
}

impl Store for Checkpoints {
    fn process(&mut self, machine: &mut Machine, report: &mut Report) -> Result<(), Failure> {
        machine.activity = if self.expected.is_acknowledged() { Activity::Opening } else { Activity::Creating };
        let mut state = open(&*machine.volume()).map_err(|error| machine.classify("does not open", error))?;
        let actual = Snapshot::of(&state).map_err(|error| machine.classify("is not readable", error))?;
        self.expected.verify(actual).map_err(Failure::Violation)?;
        machine.activity = Activity::Writing;
        for _ in 0..machine.random.random_range(1..6) {
            for _ in 0..machine.random.random_range(1..3) {
                self.log.push(messages(&mut machine.random));
            }
            self.checkpoint(&mut state).map_err(|error| machine.classify("does not write", error))?;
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
    fn difference(&self, actual: &Self) -> String {
        format!("entries up to {}, expected up to {}", actual.applied, self.applied)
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

fn bootstrap_batch() -> Batch {
    let cell = "c0".parse().expect("a cell's name");
    let member = (ReplicaName::in_cell(&cell, 0), VolumeId::new(0), NodeId::new(1));
    let bootstrap = Bootstrap {
        cluster: "power".parse().expect("a cluster's id"),
        cell,
        incarnation: Incarnation::new(1),
        ranges: vec![(KeyRange::ALL, Epoch::new(1))],
        initial_members: vec![member],
        voters: 1,
    };
    Batch {
        stamp: Timestamp::from_millis(0),
        commands: vec![Command::Bootstrap(bootstrap), Command::Activate(Activate { level: Level::NEWEST })],
    }
}

/// Generates messages between a few users.
fn messages(random: &mut StdRng) -> Batch {
    let send = |_| {
        Command::from(Change::new(
            Actor::User(user(random)),
            SendMessage::new(
                Recipient::User(user(random)),
                MessageId::from_u128(random.random()),
                Body::from_checked(Bytes::from(vec![b'.'; random.random_range(1..200)])),
            ),
        ))
    };
    let commands = (0..4).map(send).collect();
    Batch { stamp: Timestamp::from_millis(0), commands }
}

fn user(random: &mut StdRng) -> UserId {
    format!("u{}", random.random_range(0..8)).parse().expect("a user's id")
}
