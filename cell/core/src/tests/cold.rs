//! Cold storage: a cell that seals must answer exactly as one that does not.

mod random;
mod unreadable;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use cell_store::Entity;
use cell_types::{ConversationId, Cseq, MessageId, Timestamp};

use super::test_cell::{DAY, START, TestCell, body, direct, user};
use crate::cold::{
    Built, Cursor, Damaged, ErasureStep, Live, Loaded, Need, Rules, Secret, Segment, SegmentBuilder, SegmentId, faulted,
};
use crate::messages::row::message::MessageBlockKey;
use crate::messages::view::{History, HistoryPage};
use crate::record::*;
use crate::scan::{Matcher, PageLimits, ScanResult, Span};
use crate::state::key::{ChatEntity, RowKey};
use crate::tests::changes::*;
use crate::{Command, Error, Rejection, Reply, State};

const OLD: Timestamp = Timestamp::from_millis(START.as_millis() - 100 * 86_400_000);

/// A cell with the leader's part of cold storage.
struct Sealing {
    cell: TestCell,
    store: BTreeMap<SegmentId, Bytes>,
    /// The requests to the store.
    fetches: usize,
    live: BTreeMap<SegmentId, Live>,
    numbers: u64,
    needs_room: bool,
}

impl Sealing {
    fn new() -> Self {
        Self {
            cell: TestCell::at_newest_level(),
            store: BTreeMap::new(),
            fetches: 0,
            live: BTreeMap::new(),
            numbers: 0,
            needs_room: true,
        }
    }

    /// Alice's old messages to Bob.
    fn with(texts: impl IntoIterator<Item = String>) -> Self {
        let mut sealing = Self::new();
        sealing.import(texts);
        sealing
    }

    fn import(&mut self, texts: impl IntoIterator<Item = String>) {
        let conversation = direct("alice", "bob");
        let message = |text| ImportedMessage {
            sender: user("alice"),
            ts: OLD,
            body: body(&format!("\"{text}\"")),
            re: None,
            reactions: vec![],
        };
        let after =
            self.cell.state.tables.conversations.get(&conversation).unwrap().map_or(Cseq::ZERO, |known| known.head);
        let messages = texts.into_iter().map(message).collect();
        self.apply(Import::new(conversation, Some((user("alice"), user("bob"))), after, messages));
    }

    fn fetch(&mut self, need: &Need) -> Vec<Loaded> {
        assert!(!need.fetches.is_empty());
        self.fetches += need.fetches.len();
        need.fetches.iter().map(|fetch| fetch.load(&self.store[&fetch.segment()][fetch.bytes()]).unwrap()).collect()
    }

    fn query<T>(&mut self, query: impl Fn(&State) -> Result<T, Error>) -> T {
        loop {
            match faulted(query(&self.cell.state)).unwrap() {
                Ok(result) => return result,
                Err(need) => drop(self.fetch(&need)),
            }
        }
    }

    fn thaw(&mut self, span: &crate::cold::Span) {
        while let Some(thaw) = self.query(|state| state.thaw(span)) {
            assert_eq!(self.cell.apply(thaw), Reply::Done);
        }
    }

    fn apply(&mut self, command: impl Into<Command>) -> Reply {
        let command = command.into();
        loop {
            let effects = self.cell.effects.len();
            let span = match self.cell.apply(command.clone()) {
                Reply::Sealed(span) => span,
                reply => return reply,
            };
            assert_eq!(self.cell.effects.len(), effects, "{command:?}");
            self.thaw(&span);
        }
    }

    /// Walks the cell, and writes a segment. Its commands are not applied yet.
    fn build(&mut self) -> Vec<Command> {
        self.cell.apply(Command::SweepDue(Vec::new()));
        self.cell.checkpoint();
        let rules = Rules {
            now: self.cell.state.log_time(),
            after: DAY,
            repack: Default::default(),
            needs_room: self.needs_room,
        };
        let (mut next, mut segment) = (Some(Cursor::default()), None);
        self.live.clear();
        while let Some(cursor) = next {
            let step = self.cell.state.cold_walk().step(self.cell.state.ranges()[0], cursor, &rules).unwrap().unwrap();
            step.live.into_iter().for_each(|(id, live)| *self.live.entry(id).or_default() += live);
            for (entity, span) in step.sweeps {
                self.thaw(&span);
                self.cell.apply(Command::SweepDue(vec![entity]));
            }
            for mut pending in step.erasures {
                loop {
                    match faulted(self.cell.state.continue_erasure(&mut pending)).unwrap() {
                        Ok(ErasureStep::Thaw(span)) => self.thaw(&span),
                        Ok(ErasureStep::End(command)) => break assert_eq!(self.cell.apply(command), Reply::Done),
                        Err(need) => drop(self.fetch(&need)),
                    }
                }
            }
            for job in step.jobs {
                let load = |it: &crate::cold::Fetch| it.load(&self.store[&it.segment()][it.bytes()]).unwrap();
                let earlier: Vec<_> = job.earlier_versions.iter().map(load).collect();
                if !earlier.is_empty() && !job.removes_data(&earlier) {
                    continue;
                }
                let loaded: Vec<_> = job.fetches.iter().map(load).collect();
                self.numbers += 1;
                let segment = segment
                    .get_or_insert_with(|| SegmentBuilder::new(SegmentId { home: job.home(), random: self.numbers }));
                segment.add(&job, &loaded, || Secret([self.numbers as u8; 32])).unwrap();
            }
            next = step.next;
        }
        let Some(Built { id, last, bytes, commands, .. }) = segment.and_then(SegmentBuilder::finish) else {
            return Vec::new();
        };
        let (len, store, usage) = (bytes.len() as u32, String::new(), Default::default());
        let row = Segment {
            last,
            len,
            checksum: 0,
            store,
            guest: None,
            opened: START,
            open_for: DAY,
            is_stored: false,
            usage,
            pieces: vec![],
        };
        self.cell.apply(ColdCommand::Open(id, row));
        self.store.insert(id, bytes);
        commands
    }

    /// Seals until nothing is due.
    fn seal(&mut self) {
        for _ in 0..3 {
            self.build().into_iter().for_each(|command| assert_eq!(self.cell.apply(command), Reply::Done));
        }
        assert_eq!(self.build(), []);
    }

    fn page(&mut self, page: HistoryPage, limit: usize) -> History {
        self.query(|state| state.history(&user("bob"), direct("alice", "bob"), page, limit, usize::MAX)).unwrap()
    }

    fn search(&mut self, id: ConversationId, term: &str) -> Vec<u64> {
        let (matcher, limits) = (Matcher::of_terms([term]), PageLimits { count: u32::MAX, bytes: u32::MAX });
        let mut result = ScanResult { next: Some(Cseq::new(u64::MAX)), ..ScanResult::default() };
        while let Some(newest) = result.next {
            let Ok(scan) = self.cell.state.scan(None, id, Span { newest, after: Cseq::ZERO, work: 500 }).unwrap()
            else {
                break;
            };
            let need;
            (result, need) = scan.find(&matcher, limits, result).unwrap();
            need.iter().for_each(|need| drop(self.fetch(need)));
        }
        result.messages.iter().map(|message| message.cseq.get()).collect()
    }

    fn amend(&mut self, cseq: u64, change: AmendKind) -> Reply {
        self.apply(client(user("alice"), Amend::new(direct("alice", "bob"), Cseq::new(cseq), change)))
    }

    fn edit(&mut self, cseq: u64, text: &str) -> Reply {
        self.numbers += 1;
        self.amend(
            cseq,
            AmendKind::Edit { mid: MessageId::from_u128(self.numbers.into()), body: body(&format!("\"{text}\"")) },
        )
    }

    fn hot_blocks(&self) -> Vec<u64> {
        let key = |block| MessageBlockKey { conversation: direct("alice", "bob"), block };
        self.cell.state.tables.messages.range(key(0), key(u64::MAX)).unwrap().map(|row| row.unwrap().0.block).collect()
    }

    fn extents(&self) -> Vec<usize> {
        self.cell
            .state
            .tables
            .extents_in(direct("alice", "bob"), 0..u64::MAX)
            .unwrap()
            .iter()
            .map(|it| it.blocks.len())
            .collect()
    }
}

fn numbered(count: usize) -> impl Iterator<Item = String> {
    (1..=count).map(|number| format!("message number{number}x"))
}

#[test]
fn only_full_old_blocks_leave_and_a_page_across_two_frames_takes_one_request() {
    let mut sealing = Sealing::with(numbered(1_000));
    let before = sealing.page(HistoryPage::Around(Cseq::new(256)), 50);
    sealing.cell.send_many("bob", "alice", 40);

    sealing.seal();

    assert_eq!(sealing.hot_blocks(), [62, 63, 64]);
    assert_eq!((sealing.page(HistoryPage::Around(Cseq::new(256)), 50).messages, sealing.fetches), (before.messages, 1));
    assert_eq!(sealing.live.values().map(|live| live.messages).collect::<Vec<_>>(), [992]);
    assert!(sealing.store.values().all(|bytes| memchr::memmem::find(bytes, b"number").is_none()));
}

#[test]
fn a_change_during_sealing_stays_and_is_sealed_next_time_under_another_key() {
    let mut sealing = Sealing::with(numbered(64));
    let commands = sealing.build();
    sealing.edit(20, "changed");

    commands.into_iter().for_each(|command| drop(sealing.cell.apply(command)));
    assert_eq!(sealing.hot_blocks(), [1]);
    sealing.seal();

    assert_eq!((sealing.hot_blocks(), sealing.search(direct("alice", "bob"), "changed")), (vec![], vec![20]));
    assert_eq!(
        (sealing.store.len(), sealing.live.keys().collect::<Vec<_>>()),
        (2, sealing.store.keys().skip(1).collect())
    );
}

#[test]
fn a_late_thaw_or_seal_undoes_no_later_change() {
    let mut sealing = Sealing::with(numbered(16));
    let first = sealing.build();
    first.iter().for_each(|command| drop(sealing.cell.apply(command.clone())));
    let span = crate::cold::Span { conversation: direct("alice", "bob"), blocks: 0..1 };
    let late = sealing.query(|state| state.thaw(&span)).unwrap();
    sealing.amend(1, AmendKind::Delete);
    sealing.seal();

    first.into_iter().chain([late]).for_each(|command| drop(sealing.cell.apply(command)));

    assert_eq!(sealing.page(HistoryPage::After(Cseq::ZERO), 1).messages[0].body, None);
}

#[test]
fn a_segment_takes_no_reference_after_its_deadline() {
    let mut sealing = Sealing::with(numbered(16));
    let command = sealing.build().remove(0);
    sealing.cell.wait(DAY + Duration::from_millis(1));

    assert!(matches!(sealing.cell.apply(command), Reply::Rejected(Rejection::Conflict(_))));
    assert_eq!(sealing.hot_blocks(), [0]);
}

#[test]
fn postings_spare_the_frames_without_the_word_and_a_thawed_block_is_still_searched() {
    let (mut sealing, id) = (Sealing::with(numbered(20_000)), direct("alice", "bob"));
    sealing.seal();
    assert_eq!(sealing.extents(), [1_024, 226]);

    assert_eq!(sealing.search(id, "BER777X"), [777]);
    assert_eq!(sealing.fetches, 3, "the short extent, the postings of the long one, and one frame");
    sealing.edit(9_000, "number777x");
    sealing.edit(777, "nothing");
    assert_eq!(sealing.search(id, "ber777x"), [9_000]);
}

#[test]
fn small_extents_are_merged() {
    let mut sealing = Sealing::new();
    for _ in 0..13 {
        sealing.import(numbered(16));
        sealing.seal();
    }

    assert_eq!((sealing.extents(), sealing.search(direct("alice", "bob"), "number2x").len()), (vec![8, 4, 1], 13));
}

#[test]
fn changed_or_missing_bytes_are_detected() {
    let mut sealing = Sealing::with(numbered(16));
    sealing.seal();
    let need = faulted(sealing.cell.state.retained_message(direct("alice", "bob"), Cseq::new(1))).unwrap().unwrap_err();
    let (fetch, mut bytes) = (&need.fetches[0], sealing.store.values().next().unwrap().to_vec());

    assert_eq!(fetch.load(&bytes[1..]).unwrap_err(), Damaged::Short);
    bytes[5] ^= 1;
    assert_eq!(fetch.load(&bytes).unwrap_err(), Damaged::Authentication);
}

/// Otherwise the result of `ForgetRows` depends on when a replica has written its checkpoint.
#[test]
fn a_segment_that_is_only_in_memory_is_found_from_any_earlier_entity() {
    let mut sealing = Sealing::with((0..64).map(|number| number.to_string()));
    sealing.build();
    let (tables, id) = (&sealing.cell.state.tables, *sealing.store.keys().next().unwrap());
    let placement = cell_types::PlacementKey::new(id.home.get() - 1);
    let earlier = Entity::user(cell_types::UserKey { placement, tag: u128::MAX });
    assert_eq!(tables.segments.layers.next_in_memory(earlier), Some(id.entity()));
}
