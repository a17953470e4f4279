//! What a message takes on one replica's disk. It runs the state machine alone, without a server.

pub(super) mod text;

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cell_core::messages::HistoryPage;
use cell_core::record::{Actor, Change, *};
use cell_core::{Batch, Command, LogPosition, Reply, State};
use cell_types::*;

use self::text::Text;

/// As in a replica at full load.
const SENDS_PER_ENTRY: u64 = 50;
const SENDS_PER_CHECKPOINT: u64 = 50_000;
const CACHE_BYTES: usize = 64 << 20;

/// Past the deduplication window and the expiry of mailbox entries.
const AGE: Duration = Duration::from_secs(36 * 24 * 60 * 60);

const HISTORY_PAGES: u64 = 5_000;

#[derive(Clone, Copy)]
struct Load {
    messages: u64,
    pairs: u64,
    body_len: usize,
}

/// Per message, except for the history page.
struct Figures {
    fresh: u64,
    fresh_compacted: u64,
    old_compacted: u64,
    written: u64,
    checkpoint: Duration,
    history_page: Duration,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Direct messages to store
    #[arg(long, default_value_t = 300_000, value_parser = clap::value_parser!(u64).range(1_000..1 << 32))]
    messages: u64,
    /// Conversations that hold them
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    pairs: u64,
    /// Bytes of a body, separated by commas
    #[arg(long, value_delimiter = ',', default_value = "100,180", value_parser = clap::value_parser!(u16).range(2..))]
    sizes: Vec<u16>,
    /// Take bodies from this text file [default: words drawn by their frequency in English]
    #[arg(long, value_name = "FILE")]
    text: Option<PathBuf>,
}

pub(super) fn run(Arguments { messages, pairs, sizes, text }: Arguments) -> anyhow::Result<()> {
    let text = text.map(std::fs::read_to_string).transpose()?;
    println!("{messages} messages in {pairs} conversations; allocated or written bytes and CPU time per message");
    println!("body  fresh  compacted  old, compacted  written  checkpoint  history page");
    for body_len in sizes.into_iter().map(usize::from) {
        let Figures { fresh, fresh_compacted, old_compacted, written, checkpoint, history_page } =
            measure(Load { messages, pairs, body_len }, Text::new(text.as_deref()));
        let sizes = format!("{fresh:>6} {fresh_compacted:>10} {old_compacted:>15}");
        println!("{body_len:>4} {sizes} {written:>8} {checkpoint:>11.1?} {history_page:>13.1?}");
    }
    Ok(())
}

fn measure(load: Load, text: Text) -> Figures {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut replica = Replica::bootstrap(folder.path().join("state"));
    let written_before = bytes_written();
    let checkpoint = replica.send(load, text) / u32::try_from(load.messages).expect("fewer than 2^32 messages");
    let written = (bytes_written() - written_before) / load.messages;
    let (mut replica, fresh) = replica.restart();
    let history_page = replica.read_history(load);
    replica.compact();
    let (mut replica, fresh_compacted) = replica.restart();
    replica.age();
    replica.compact();
    let (_, old_compacted) = replica.restart();
    let [fresh, fresh_compacted, old_compacted] =
        [fresh, fresh_compacted, old_compacted].map(|all| all / load.messages);
    Figures { fresh, fresh_compacted, old_compacted, written, checkpoint, history_page }
}

struct Replica {
    state: State,
    path: PathBuf,
    now: Timestamp,
}

impl Replica {
    fn bootstrap(path: PathBuf) -> Self {
        let state = State::open(database(&path)).expect("an empty state");
        let mut replica = Self { state, path, now: Timestamp::from_millis(1_790_000_000_000) };
        let command = Command::Bootstrap(Bootstrap {
            cluster: "bench".parse().expect("a name"),
            cell: "c0".parse().expect("a name"),
            incarnation: Incarnation::new(1),
            ranges: vec![(KeyRange::ALL, Epoch::new(1))],
            initial_members: vec![("c0-0".parse().expect("a name"), VolumeId::new(1), NodeId::new(1))],
            voters: 1,
        });
        assert_eq!(
            replica.apply(vec![command, Command::Activate(Activate { level: Level::NEWEST })]),
            [Reply::Done, Reply::Done]
        );
        replica
    }

    /// Returns the CPU time of the checkpoints.
    fn send(&mut self, load: Load, mut text: Text) -> Duration {
        let mut writing = Duration::ZERO;
        for entry in 1..=load.messages / SENDS_PER_ENTRY {
            // Half a second between two messages of a conversation, so that their times do not compress too well.
            self.now =
                self.now.plus(Duration::from_millis(1 + text.random() % (SENDS_PER_ENTRY * 1_000 / load.pairs + 1)));
            let sends = (0..SENDS_PER_ENTRY).map(|_| self.message(load, &mut text)).collect();
            assert!(self.apply(sends).iter().all(|reply| matches!(reply, Reply::Sent { again: false, .. })));
            if (entry * SENDS_PER_ENTRY).is_multiple_of(SENDS_PER_CHECKPOINT) {
                writing += self.checkpoint();
            }
        }
        writing + self.checkpoint()
    }

    /// With a UUID of version 7, as the clients make them.
    fn message(&self, load: Load, text: &mut Text) -> Command {
        let mut users = users(text.random() % load.pairs);
        users.rotate_left(text.random() as usize % 2);
        let [sender, other] = users;
        let (high, low) = (self.now.as_millis() << 16 | 0x7000 | text.random() >> 52, 1 << 63 | text.random() >> 2);
        let mid = MessageId::from_u128(u128::from(high) << 64 | u128::from(low));
        let body = Body::from_checked(text.body(load.body_len).into());
        Command::from(Change::new(Actor::User(sender), SendMessage::new(Recipient::User(other), mid, body)))
    }

    /// The mean CPU time of a page of 50 messages at a random place. The cache is cold at first.
    fn read_history(&self, load: Load) -> Duration {
        let (mut text, before) = (Text::new(None), cpu_time());
        for _ in 0..HISTORY_PAGES {
            let [one, other] = users(text.random() % load.pairs);
            let page = HistoryPage::Before(Cseq::new(51 + text.random() % (load.messages / load.pairs).max(1)));
            let history = self.state.history(&one, ConversationId::direct(&one, &other), page, 50, 1 << 20);
            drop(std::hint::black_box(history.expect("a readable state")));
        }
        (cpu_time() - before) / HISTORY_PAGES as u32
    }

    /// Advances log time, and sweeps everything.
    fn age(&mut self) {
        self.now = self.now.plus(AGE);
        let mut from = Vec::new();
        loop {
            match self.apply(vec![Command::Sweep(Sweep { from, entities_max: 256 })]).remove(0) {
                Reply::Swept { next } if next.is_empty() => break,
                Reply::Swept { next } => from = next,
                other => panic!("the sweep was answered {other:?}"),
            }
            if self.state.stats().rows_changed > 20_000 {
                self.checkpoint();
            }
        }
        self.checkpoint();
    }

    fn compact(&mut self) {
        let path = self.path.with_extension("new");
        let mut rewrite = self.state.begin_rewrite(database(&path)).expect("no checkpoint is under way");
        while !rewrite.step(16 << 20).expect("a step") {}
        let file = rewrite.finish().expect("a complete copy");
        std::fs::rename(path, &self.path).expect("a rename");
        drop(self.state.switch_file(file).expect("the same checkpoint"));
    }

    /// Also returns the bytes that the file system has allocated for the file after a clean stop.
    fn restart(self) -> (Self, u64) {
        let Self { state, path, now } = self;
        drop(state);
        let allocated = std::fs::metadata(&path).expect("the file").blocks() * 512;
        (Self { state: State::open(database(&path)).expect("a state"), path, now }, allocated)
    }

    fn apply(&mut self, commands: Vec<Command>) -> Vec<Reply> {
        let at = LogPosition { term: 1, node: NodeId::new(1), index: self.state.applied_index() + 1 };
        self.state.apply(at, &Batch { stamp: self.now, commands }, &mut Vec::new()).expect("a healthy state")
    }

    /// Returns its CPU time.
    fn checkpoint(&mut self) -> Duration {
        let (checkpoint, before) = (self.state.begin_checkpoint().expect("none is under way"), cpu_time());
        self.state.end_checkpoint(checkpoint.write().expect("a writable file"));
        cpu_time() - before
    }
}

fn database(path: &Path) -> redb::Database {
    redb::Database::builder().set_cache_size(CACHE_BYTES).create(path).expect("a database")
}

fn users(pair: u64) -> [UserId; 2] {
    ["a", "b"].map(|side| format!("user-{pair}-{side}").parse().expect("a user ID"))
}

/// The bytes that this thread has written.
fn bytes_written() -> u64 {
    let io = std::fs::read_to_string("/proc/thread-self/io").expect("Linux");
    io.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok()).expect("a line for written bytes")
}

/// The CPU time of this thread.
fn cpu_time() -> Duration {
    let times = std::fs::read_to_string("/proc/thread-self/schedstat").expect("Linux");
    Duration::from_nanos(times.split(' ').next().and_then(|nanos| nanos.parse().ok()).expect("nanoseconds"))
}
