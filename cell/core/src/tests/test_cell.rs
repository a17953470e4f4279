//! A cell for tests. It has helpers for common commands, renders results as text, and keeps its log for replays.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cell_types::*;
use redb::backends::InMemoryBackend;
use redb::{Database, StorageBackend};

pub(crate) use super::changes::*;
use super::describe::{describe, describe_message};
use crate::cell::stored::Setting;
use crate::mailboxes::view::{MailboxPage, SessionStart};
use crate::messages::view::{History, HistoryPage};
use crate::record::*;
use crate::{Batch, Command, Effect, Error, LogPosition, Rejection, Reply, SnapshotReader, SnapshotWriter, State};
use cell_types::{Cseq, HistoryEpoch, Useq};

/// A disk that outlives the database on it, and the bytes read from it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Memory(Arc<InMemoryBackend>, pub(crate) Arc<AtomicUsize>);

impl StorageBackend for Memory {
    fn len(&self) -> Result<u64, redb::BackendError> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), redb::BackendError> {
        self.1.fetch_add(out.len(), Ordering::Relaxed);
        self.0.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), redb::BackendError> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> Result<(), redb::BackendError> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), redb::BackendError> {
        self.0.write(offset, data)
    }
}

impl Memory {
    pub(crate) fn database(&self) -> Database {
        Database::builder().set_cache_size(16 << 20).create_with_backend(self.clone()).unwrap()
    }
}

/// Noon of some day.
pub(crate) const START: Timestamp = Timestamp::from_millis(1_790_000_000_000);

pub(crate) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

pub(crate) struct TestCell {
    pub(crate) state: State,
    pub(crate) memory: Memory,
    pub(crate) log: Vec<(LogPosition, Batch)>,
    pub(crate) effects: Vec<Effect>,
    now: Timestamp,
    mids: u128,
}

impl TestCell {
    /// A bootstrapped cell that owns the whole key space.
    pub(crate) fn new() -> Self {
        let mut cell = Self::empty();
        assert_eq!(cell.apply(bootstrap_command(vec![(KeyRange::ALL, Epoch::new(1))])), Reply::Done);
        cell.effects.clear();
        cell
    }

    pub(crate) fn at_newest_level() -> Self {
        Self::at_level(Level::NEWEST)
    }

    pub(crate) fn at_level(level: Level) -> Self {
        let mut cell = Self::new();
        assert_eq!(cell.apply(Activate { level }), Reply::Done);
        cell.effects.clear();
        cell
    }

    /// A bootstrapped cell that owns only these users' keys.
    pub(crate) fn owning(users: &[&str]) -> Self {
        let mut cell = Self::empty();
        let ranges = users.iter().map(|id| {
            let key = user(id).placement();
            (KeyRange::new(key, u128::from(key.get()) + 1).unwrap(), Epoch::new(1))
        });
        assert_eq!(cell.apply(bootstrap_command(ranges.collect())), Reply::Done);
        cell.effects.clear();
        cell
    }

    /// A cell with this name that owns these ranges at epoch 1.
    pub(crate) fn named(name: &str, ranges: &[&str]) -> Self {
        let mut cell = Self::empty();
        let ranges = ranges.iter().map(|range| (range.parse().unwrap(), Epoch::new(1))).collect();
        assert_eq!(cell.apply(bootstrap_command_for(name, ranges)), Reply::Done);
        cell.effects.clear();
        cell
    }

    pub(crate) fn empty() -> Self {
        let memory = Memory::default();
        let state = State::open(memory.database()).unwrap();
        Self { state, memory, log: Vec::new(), effects: Vec::new(), now: START, mids: 0 }
    }

    /// Rolls the cell back to this many log entries.
    pub(crate) fn roll_back_to(&mut self, entries: usize) {
        let earlier = Self::empty();
        (self.state, self.memory) = (earlier.state, earlier.memory);
        self.log.truncate(entries);
        for (at, batch) in &self.log {
            self.state.apply(*at, batch, &mut Vec::new()).unwrap();
        }
        self.effects.clear();
    }

    pub(crate) fn wait(&mut self, time: Duration) {
        self.now = self.now.plus(time);
    }

    pub(crate) fn try_apply(&mut self, commands: Vec<Command>) -> Result<Vec<Reply>, Error> {
        let at = position(self.log.last().map_or(1, |(at, _)| at.index + 1));
        let batch = Batch { stamp: self.now, commands };
        self.log.push((at, batch.clone()));
        self.state.apply(at, &batch, &mut self.effects)
    }

    pub(crate) fn apply(&mut self, command: impl Into<Command>) -> Reply {
        self.try_apply(vec![command.into()]).unwrap().remove(0)
    }

    /// A message with a fresh id, not sent yet.
    pub(crate) fn message(&mut self, from: &str, to: &str, text: &str) -> Sending {
        self.mids += 1;
        Sending {
            sender: user(from),
            to: Recipient::User(user(to)),
            mid: MessageId::from_u128(self.mids),
            body: body(text),
            after: None,
            re: None,
            files: Vec::new(),
        }
    }

    pub(crate) fn send(&mut self, from: &str, to: &str, text: &str) -> Reply {
        let send = self.message(from, to, text);
        self.apply(Command::from(send))
    }

    /// Sends a message to a group.
    pub(crate) fn send_to_group(&mut self, id: ConversationId, from: &str, text: &str) -> Reply {
        let send = Sending { to: Recipient::Conversation(id), ..self.message(from, from, text) };
        self.apply(Command::from(send))
    }

    pub(crate) fn send_many(&mut self, from: &str, to: &str, count: u64) {
        let commands = (0..count).map(|n| Command::from(self.message(from, to, &n.to_string()))).collect();
        self.try_apply(commands).unwrap();
    }

    /// Creates a group of this size that Alice owns.
    pub(crate) fn group_of(&mut self, members: usize) -> ConversationId {
        let users = (1..members).map(|n| user(&format!("u{n}"))).collect();
        let (maker, mid) = (user("alice"), MessageId::from_u128(1));
        match self.apply(client(maker, MakeGroup::new(mid, "town".to_owned(), GroupHistory::All, users))) {
            Reply::Created { conversation } => conversation,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn read(&mut self, reader: &str, with: &str, upto: u64) -> Reply {
        self.apply(client(user(reader), MarkRead::new(direct(reader, with), Cseq::new(upto))))
    }

    pub(crate) fn ack(&mut self, id: &str, device: &str, useq: u64) -> Reply {
        let ack = DeviceAck { user: user(id), device: device.parse().unwrap(), acked: Useq::new(useq) };
        self.apply(Acknowledge { devices: vec![ack] })
    }

    /// Sweeps everything once.
    pub(crate) fn sweep(&mut self) {
        let mut from = Vec::new();
        for _ in 0..1_000 {
            let Reply::Swept { next } = self.apply(Sweep { from, entities_max: 100 }) else { panic!("not swept") };
            if next.is_empty() {
                return;
            }
            from = next;
        }
        panic!("the sweep does not end");
    }

    /// What the cell owns, as `START-END EPOCH`.
    pub(crate) fn ranges(&self) -> Vec<String> {
        self.state.ranges().iter().map(|(range, epoch)| format!("{range} {epoch}")).collect()
    }

    pub(crate) fn start_move(&mut self, range: &str, to: &str) -> Attempt {
        match self.apply(StartMove { range: range.parse().unwrap(), to: to.parse().unwrap() }) {
            Reply::Moving { attempt } => attempt,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn set(&mut self, setting: Setting) -> Reply {
        self.apply(Command::ChangeSetting(setting))
    }

    /// The effects since the last call. Mailbox entries are rendered as `alice 2: message 1 hello`.
    pub(crate) fn take_effects(&mut self) -> Vec<String> {
        let names: Vec<_> = ["alice", "bob", "carol", "dave"].iter().map(|id| (user(id).key(), *id)).collect();
        let name = |key: &UserKey| names.iter().find(|(known, _)| known == key).map_or("somebody", |(_, id)| id);
        std::mem::take(&mut self.effects)
            .iter()
            .map(|effect| match effect {
                Effect::Appended { user, useq, entry } => format!("{} {useq}: {}", name(user), describe(entry)),
                Effect::Trimmed { user, floor } => format!("{} trimmed to {floor}", name(user)),
                Effect::Rewound { user } => format!("{} starts over", name(user)),
                Effect::CellChanged => "cell changed".to_owned(),
                Effect::RangeArrived { range, load } => format!("{range} came with {load}"),
                Effect::KeyringChanged => "keyring changed".to_owned(),
                Effect::DeliveryPending(key) if key.group().is_some() => "a big group grew".to_owned(),
                Effect::DeliveryPending(_) => "something is due".to_owned(),
                Effect::PushPending { user } => format!("{} is to be pushed to", name(user)),
                Effect::Revoked { user, .. } => format!("{}'s tokens revoked", name(user)),
                Effect::RoomChanged(_) => "room changed".to_owned(),
                Effect::Banned { user } => format!("{} banned", name(user)),
                Effect::AudienceChanged { user } => format!("others see {} anew", name(user)),
            })
            .collect()
    }

    /// The mailbox after the floor.
    pub(crate) fn mailbox(&self, id: &str) -> Vec<String> {
        let floor = self.state.tables.users.get(&user(id).key()).unwrap().map_or(Useq::ZERO, |user| user.floor);
        self.mailbox_after(id, floor.get()).expect("the floor itself is covered")
    }

    /// None if it was trimmed.
    pub(crate) fn mailbox_after(&self, id: &str, after: u64) -> Option<Vec<String>> {
        match self.state.mailbox(&user(id), Useq::new(after), usize::MAX, usize::MAX).unwrap() {
            MailboxPage::Entries(entries) => {
                Some(entries.iter().map(|(useq, entry)| format!("{useq}: {}", describe(entry))).collect())
            }
            MailboxPage::Trimmed => None,
        }
    }

    /// A page of a direct conversation's history.
    pub(crate) fn page(&self, requester: &str, with: &str, page: HistoryPage, limit: usize) -> History {
        self.state.history(&user(requester), direct(requester, with), page, limit, usize::MAX).unwrap().unwrap()
    }

    pub(crate) fn messages(&self, one: &str, other: &str) -> Vec<String> {
        let page = self.page(one, other, HistoryPage::After(Cseq::ZERO), usize::MAX);
        page.messages.iter().map(describe_message).collect()
    }

    pub(crate) fn open(&self, id: &str, cursor: Option<(u64, u64)>) -> SessionStart {
        let cursor = cursor.map(|(ep, useq)| Cursor { ep: HistoryEpoch::new(ep), useq: Useq::new(useq) });
        self.state.open_session(&user(id), cursor).unwrap().unwrap()
    }

    pub(crate) fn checkpoint(&mut self) {
        let checkpoint = self.state.begin_checkpoint().expect("none is under way");
        self.state.end_checkpoint(checkpoint.write().unwrap());
    }

    /// Continues as a replica that has received everything so far as a snapshot.
    pub(crate) fn replace_by_snapshot(&mut self) {
        self.checkpoint();
        let memory = Memory::default();
        self.state = installed(&self.state.snapshot().unwrap(), &memory, 400);
        self.memory = memory;
    }

    /// Loses what is not durable, and replays the log from there.
    pub(crate) fn crash_and_replay(&mut self) {
        // The old database must release the disk first.
        self.state = State::open(Memory::default().database()).unwrap();
        self.state = State::open(self.memory.database()).unwrap();
        let durable = self.state.durable().0.map_or(0, |at| at.index);
        for (at, batch) in self.log.iter().filter(|(at, _)| at.index > durable) {
            self.state.apply(*at, batch, &mut Vec::new()).unwrap();
        }
    }

    /// Every row of the state, after a checkpoint.
    pub(crate) fn dump(&mut self) -> Vec<(Vec<u8>, Vec<u8>)> {
        self.checkpoint();
        durable_rows(&self.state)
    }
}

/// Every row of the last checkpoint. Also asserts that the state has counted their bytes correctly.
pub(crate) fn durable_rows(state: &State) -> Vec<(Vec<u8>, Vec<u8>)> {
    let (moving, _) = state.range_reader().rows(KeyRange::ALL, &[], usize::MAX).unwrap();
    let bytes = moving.iter().map(|(key, value)| key.len() + value.as_ref().unwrap().len()).sum::<usize>();
    assert_eq!(state.bytes(KeyRange::ALL), bytes as u64, "bytes were counted wrong");
    rows(&state.snapshot().unwrap(), usize::MAX)
}

/// All rows of a snapshot, read in pieces.
pub(crate) fn rows(snapshot: &SnapshotReader, bytes_max: usize) -> Vec<(Vec<u8>, Vec<u8>)> {
    let (mut rows, mut after) = (Vec::new(), None);
    loop {
        let chunk = snapshot.chunk(after.as_deref(), bytes_max).unwrap();
        rows.extend(chunk.rows);
        match chunk.next {
            Some(next) => after = Some(next),
            None => return rows,
        }
    }
}

pub(crate) fn user(id: &str) -> UserId {
    id.parse().unwrap()
}

pub(crate) fn key(number: u64) -> PlacementKey {
    PlacementKey::new(number)
}

pub(crate) fn body(text: &str) -> Body {
    Body::from_checked(Bytes::copy_from_slice(text.as_bytes()))
}

pub(crate) fn direct(one: &str, other: &str) -> ConversationId {
    ConversationId::direct(&user(one), &user(other))
}

pub(crate) fn position(index: u64) -> LogPosition {
    LogPosition { term: 1, node: NodeId::new(1), index }
}

pub(crate) fn bootstrap_command(ranges: Vec<(KeyRange, Epoch)>) -> Command {
    bootstrap_command_for("c0", ranges)
}

fn bootstrap_command_for(cell: &str, ranges: Vec<(KeyRange, Epoch)>) -> Command {
    let cell: CellName = cell.parse().unwrap();
    let initial_member =
        |n: u32| (ReplicaName::in_cell(&cell, n), VolumeId::new(n.into()), NodeId::new(u64::from(n) + 1));
    Command::Bootstrap(Bootstrap {
        cluster: "test".parse().unwrap(),
        cell: cell.clone(),
        incarnation: Incarnation::new(1),
        ranges,
        initial_members: (0..3).map(initial_member).collect(),
        voters: 3,
    })
}

pub(crate) fn sent(cseq: u64) -> impl PartialEq<Reply> + std::fmt::Debug {
    ExpectedSent { cseq, again: false }
}

pub(crate) fn sent_again(cseq: u64) -> impl PartialEq<Reply> + std::fmt::Debug {
    ExpectedSent { cseq, again: true }
}

pub(crate) fn rejected(rejection: Rejection) -> Reply {
    Reply::Rejected(rejection)
}

#[derive(Debug)]
struct ExpectedSent {
    cseq: u64,
    again: bool,
}

impl PartialEq<Reply> for ExpectedSent {
    fn eq(&self, reply: &Reply) -> bool {
        matches!(reply, Reply::Sent { cseq, again, .. } if cseq.get() == self.cseq && *again == self.again)
    }
}

macro_rules! into_command {
    ($($name:ident),*) => {$(
        impl From<$name> for Command {
            fn from(command: $name) -> Self {
                Self::$name(command)
            }
        }
    )*};
}
into_command!(
    Bootstrap,
    Acknowledge,
    Sweep,
    Activate,
    CompareDigest,
    RegisterVolume,
    ReportBoot,
    RetireNode,
    SplitRange,
    MergeRanges,
    StartMove,
    NoteCopied,
    FreezeRange,
    AbortMove,
    ReleaseRange,
    ForgetRows,
    OfferRange,
    StageRows,
    InstallRange,
    RefuseRange,
    ApplyDeliveries,
    AckDeliveries,
    BroadcastHead,
    SettlePushes
);

/// The state that results from sending a snapshot in chunks of this size.
pub(crate) fn installed(reader: &SnapshotReader, memory: &Memory, chunk_bytes: usize) -> State {
    let mut writer = SnapshotWriter::create(memory.database(), reader.header().clone()).unwrap();
    while !writer.is_complete() {
        writer.write_chunk(&reader.chunk(writer.after(), chunk_bytes).unwrap()).unwrap();
    }
    State::open(writer.finish().unwrap()).unwrap()
}
