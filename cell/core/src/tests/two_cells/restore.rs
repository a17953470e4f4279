//! The restore procedure as a planner and the leaders run it, and what must hold when it is done.

mod random;

use crate::record::*;
use std::collections::BTreeSet;

use cell_types::restore::{RestoreStage, RestoreStep, Revocation};

use super::*;
use crate::NewEra;
use crate::cell::stored::Identity;
use crate::mailboxes::summary::{ConversationSummary, Counterpart};
use crate::messages::view::HistoryPage;

/// The planner's state.
#[derive(Default)]
pub(super) struct Restores {
    era: Era,
    /// The era of the oldest unfinished restore.
    since: Option<Era>,
    revocations: Vec<Revocation>,
    /// For each cell: after how many entries it began an era, and with which ranges. The log does not record that.
    begun: [Vec<(usize, Era, Vec<KeyRange>)>; 2],
}

fn name(cell: usize) -> CellName {
    format!("c{cell}").parse().unwrap()
}

fn begin_era(state: &mut State, cell: usize, era: Era, ranges: &[KeyRange]) {
    let identity = Identity { cluster: "test".parse().unwrap(), cell: name(cell), incarnation: era.incarnation() };
    let replica = ReplicaName::in_cell(&name(cell), 0);
    state.begin_era(&NewEra { identity, replica, volume: VolumeId::new(era.get().into()), ranges }).unwrap();
}

impl TwoCells {
    pub(super) fn activate(&mut self) {
        self.cells.iter_mut().for_each(|cell| drop(cell.apply(Activate { level: Level::NEWEST })));
    }

    /// Restores the home of a key to this many log entries, up to the step at which it serves again.
    pub(super) fn start_restore(&mut self, key: PlacementKey, entries: usize) {
        let lost = self.cells.each_ref().map(|cell| cell.state.owns(key).then_some(entries));
        self.start_restores(lost);
    }

    /// The same for each cell that has a number of entries in `lost`.
    pub(super) fn start_restores(&mut self, lost: [Option<usize>; 2]) {
        let won = self.load(lost);
        for (cell, ranges) in won.into_iter().enumerate() {
            self.step(cell, RestoreStep::Enter { ranges, revocations: self.restores.revocations.clone() });
        }
    }

    /// Everything before `Enter`. Returns the ranges that each cell has won.
    fn load(&mut self, lost: [Option<usize>; 2]) -> [Vec<KeyRange>; 2] {
        let era = Era::after(self.restores.era, 1_800_000_000);
        self.restores.era = era;
        self.restores.since.get_or_insert(era);
        let cells: BTreeSet<_> = (0..2).filter(|cell| lost[*cell].is_some()).map(name).collect();
        for (cell, entries) in lost.into_iter().enumerate() {
            if let Some(entries) = entries {
                self.roll_back(cell, entries);
            } else {
                self.cells[cell].apply(Activate { level: Level::ERAS });
                self.step(cell, RestoreStep::Fence { cells: cells.clone() });
            }
        }
        let won = self.decide(lost.map(|entries| entries.is_some()));
        for cell in (0..2).filter(|cell| lost[*cell].is_some()) {
            // Twice, as after a kill.
            (0..2).for_each(|_| begin_era(&mut self.cells[cell].state, cell, era, &won[cell]));
            self.restores.begun[cell].push((self.cells[cell].log.len(), era, won[cell].clone()));
            self.step(cell, RestoreStep::Fence { cells: cells.clone() });
        }
        won
    }

    fn roll_back(&mut self, cell: usize, entries: usize) {
        let (of, begun) = (&mut self.cells[cell], &mut self.restores.begun[cell]);
        let mut log = std::mem::take(&mut of.log);
        log.truncate(entries);
        begun.retain(|(after, ..)| *after < log.len());
        of.roll_back_to(0);
        for (applied, (at, batch)) in log.iter().enumerate() {
            for (_, era, ranges) in begun.iter().filter(|(after, ..)| *after == applied) {
                begin_era(&mut of.state, cell, *era, ranges);
            }
            of.state.apply(*at, batch, &mut Vec::new()).unwrap();
        }
        of.log = log;
    }

    /// A healthy cell keeps what it serves; otherwise the copy with the highest epoch wins; otherwise the range begins empty.
    fn decide(&self, is_lost: [bool; 2]) -> [Vec<KeyRange>; 2] {
        let mut won = [Vec::new(), Vec::new()];
        for (half, range) in halves().map(|half| half.parse::<KeyRange>().unwrap()).into_iter().enumerate() {
            let serves = |state: &State| {
                state.ranges().iter().any(|(owned, _)| *owned == range) && !state.transfers().is_frozen(range.start())
            };
            if (0..2).any(|cell| !is_lost[cell] && serves(&self.cells[cell].state)) {
                continue;
            }
            let epoch = |cell: usize| {
                self.cells[cell].state.copies().into_iter().find(|(copy, _)| *copy == range).map(|(_, epoch)| epoch)
            };
            let winner = (0..2).max_by_key(|cell| (epoch(*cell), is_lost[*cell], *cell == half)).unwrap();
            won[winner].push(range);
        }
        won
    }

    /// Twice, because every step may be repeated.
    fn step(&mut self, cell: usize, step: RestoreStep) {
        let command = Command::Restore(self.restores.era, step);
        assert_eq!(self.cells[cell].try_apply(vec![command.clone(), command]).unwrap(), [Reply::Done, Reply::Done]);
    }

    fn walk(&mut self, cell: usize) {
        while self.cells[cell].apply(Command::WalkRestored(self.restores.era)) == Reply::InProgress {}
    }

    /// Runs one delivery from a cell. Returns the acknowledgements, which the cell has not applied yet.
    fn deliver_once(&mut self, from: usize) -> AckDeliveries {
        for conversation in self.cells[from].state.backlog_keys(None, usize::MAX).iter().filter_map(BacklogKey::group) {
            self.cells[from].apply(BroadcastHead { conversation });
        }
        let ((keys, batch), mut acked) = (pending_batch(&self.cells[from].state), Vec::new());
        for cell in &mut self.cells {
            let Reply::Delivered(acks) = cell.apply(batch.clone()) else { panic!("not taken") };
            for (key, ack) in keys.iter().zip(acks) {
                if let DeliveryAck::Upto(upto) = ack {
                    acked.push((key.clone(), upto));
                }
            }
        }
        AckDeliveries { acked }
    }

    fn begin_resync(&mut self) {
        let ranges = self.cells.iter().flat_map(|cell| cell.state.ranges());
        let eras = ranges.map(|(range, epoch)| (*range, Era::of_epoch(*epoch)));
        let eras: Vec<_> = eras.filter(|(_, era)| *era > Era::ZERO).collect();
        for cell in 0..2 {
            self.step(cell, RestoreStep::Resync { since: self.restores.since.unwrap(), eras: eras.clone() });
            self.walk(cell);
        }
    }

    /// Delivers only until the leaders would end the resync.
    pub(super) fn finish_restore(&mut self) {
        self.begin_resync();
        for cell in 0..2 {
            let state = &self.cells[cell].state;
            let keys = state.backlog_keys(None, usize::MAX);
            let mut marks: Vec<_> = keys.into_iter().map(|key| state.backlog_mark(key).unwrap()).collect();
            for round in 0.. {
                marks.retain(|mark| !self.cells[cell].state.is_delivered(mark).unwrap());
                if marks.is_empty() {
                    break;
                }
                assert!(round < 200, "the resync does not end: {:?}", pending_batch(&self.cells[cell].state).1);
                let acks = self.deliver_once(cell);
                self.cells[cell].apply(acks);
            }
            self.cells[cell].apply(Command::EndResync(self.restores.era));
        }
        for cell in 0..2 {
            self.step(cell, RestoreStep::Sweep);
            self.walk(cell);
        }
        (0..2).for_each(|cell| self.step(cell, RestoreStep::Finish));
        self.restores.since = None;
    }

    pub(super) fn ep(&mut self, who: &str) -> HistoryEpoch {
        let SessionStart::Fresh { ep, .. } = self.home(user(who).placement()).open(who, None) else {
            panic!("resumed")
        };
        ep
    }

    /// Compares a user's list with what the homes of these conversations hold. The list has no other conversation.
    pub(super) fn assert_list_agrees(&mut self, who: &str, conversations: &[ConversationId]) {
        let state = &self.home(user(who).placement()).state;
        let list = state.conversations(&user(who), None, 100, usize::MAX).unwrap().unwrap().conversations;
        let listed: Vec<_> = list.iter().map(|shown| (shown.id, shown.with.clone(), shown.head, shown.ttl)).collect();
        let expected: Vec<_> =
            conversations.iter().filter_map(|id| expected_entry(&self.home(id.home()).state, who, *id)).collect();
        let is_same = listed.len() == expected.len() && expected.iter().all(|row| listed.contains(row));
        assert!(is_same, "{who} has {listed:?}, the homes have {expected:?}");
        for shown in &list {
            assert_details_agree(&self.home(shown.id.home()).state, who, shown);
        }
    }
}

/// The entry that a user's list should have for a conversation, if any.
fn expected_entry(
    state: &State,
    who: &str,
    id: ConversationId,
) -> Option<(ConversationId, Counterpart, Cseq, Option<Ttl>)> {
    let conversation = state.tables.conversations.get(&id).unwrap()?;
    let with = if let Some(group) = state.tables.group(id).unwrap() {
        group.member(user(who).key())?;
        Counterpart::Group { name: group.name.clone(), members: group.present_count().try_into().unwrap() }
    } else {
        let index =
            conversation.index_of(&user(who)).filter(|at| conversation.participants[*at].since < conversation.head)?;
        Counterpart::User(conversation.peer_of(index).clone())
    };
    Some((id, with, conversation.head, conversation.ttl))
}

fn assert_details_agree(home: &State, who: &str, shown: &ConversationSummary) {
    let conversation = home.tables.conversations.get(&shown.id).unwrap().unwrap();
    let own = conversation.index_of(&user(who)).map(|index| &conversation.participants[index]);
    // A read watermark that only the conversation's home has lost stays in the list. The user sees nothing up to
    // `since`, so all watermarks up to there are equal.
    let (read, since) = own.map_or((Cseq::ZERO, Cseq::ZERO), |own| (own.read, own.since));
    assert!((read..=shown.head).contains(&shown.read.max(since)), "{who}: {own:?}, {shown:?}");
    assert_eq!(shown.own.blocked, own.is_some_and(|own| own.blocks), "{who}: {shown:?}");
    let history = home.history(&user(who), shown.id, HistoryPage::Newest, 50, usize::MAX).unwrap().unwrap().messages;
    assert!(shown.last.len() <= history.len(), "{who}: {shown:?}");
    for (listed, stored) in shown.last.iter().rev().zip(history.iter().rev()) {
        let is_hidden = listed.flags.hidden && listed.body.is_none();
        assert!(
            listed.cseq == stored.cseq && (is_hidden || listed.body == stored.body),
            "{who}: {shown:?}, {stored:?}"
        );
    }
}

#[test]
fn a_step_takes_effect_only_in_its_turn_and_era() {
    let mut two = TwoCells::new();
    two.load([None, Some(1)]);
    let (era, out_of_turn) = (two.restores.era, rejected(Rejection::RestoreOutOfTurn));
    let (cell, older) = (&mut two.cells[0], Era::new(era.get() - 1));
    for step in [RestoreStep::Resync { since: era, eras: Vec::new() }, RestoreStep::Sweep, RestoreStep::Finish] {
        assert_eq!(cell.apply(Command::Restore(era, step)), out_of_turn);
    }
    assert_eq!(cell.apply(Command::Restore(older, RestoreStep::Fence { cells: BTreeSet::new() })), out_of_turn);
    let enter = RestoreStep::Enter { ranges: vec![halves()[1].parse().unwrap()], revocations: Vec::new() };
    assert_eq!(cell.apply(Command::Restore(era, enter)), rejected(Rejection::NoSuchRange), "it has no such copy");
    assert_eq!(cell.state.restore().unwrap().stage, RestoreStage::Fenced);
    assert_eq!(cell.state.fences(), [(name(1), era)].into());
}

#[test]
fn a_restored_cell_does_not_serve_before_it_has_the_revocations_even_if_the_restore_is_replaced() {
    let mut two = TwoCells::new();
    let who =
        ["alice", "bob", "carol", "dave"].map(user).into_iter().find(|who| two.cells[1].state.owns(who.placement()));
    let who = who.unwrap();
    two.restores.revocations.push(Revocation { user: who.clone(), device: None, before: START });
    for lost in [[None, Some(1)], [Some(1), None]] {
        two.load(lost);
        assert_eq!(two.cells[1].state.open_session(&who, None).unwrap(), Err(Rejection::NotOwner));
    }
    two.step(1, RestoreStep::Enter { ranges: Vec::new(), revocations: two.restores.revocations.clone() });
    assert!(two.cells[1].take_effects().contains(&format!("{who}'s tokens revoked")));
    assert!(two.cells[1].state.open_session(&who, None).unwrap().is_ok());
}

#[test]
fn a_mailbox_that_begins_empty_is_not_filled_with_what_its_user_had_erased() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    two.send(near, far, "before the erasure");
    two.deliver(0);
    erasing::erase(&mut two, far);
    two.start_restore(user(far).placement(), 0);
    two.finish_restore();
    two.assert_list_agrees(far, &[direct(near, far)]);
    assert!(two.home(user(far).placement()).mailbox(far).iter().all(|entry| !entry.contains("before the erasure")));
}

#[test]
fn a_mailbox_that_begins_empty_gets_a_head_for_a_long_history() {
    let mut two = TwoCells::new();
    let (near, far) = users_in_different_cells(&two);
    let (id, home) = (direct(near, far), direct(near, far).home());
    let is_present = |mid: &MessageId| two.home(home).state.owns(ConversationId::group(&user(near), *mid).home());
    let mid = (1..).map(MessageId::from_u128).find(is_present).unwrap();
    let (group, users) = (ConversationId::group(&user(near), mid), vec![user(far), user("eve")]);
    let cell = two.home(home);
    cell.apply(client(user(near), MakeGroup::new(mid, "trip".to_owned(), GroupHistory::All, users)));
    (0..1_001).for_each(|_| drop(cell.send_to_group(group, near, "hello")));
    cell.apply(members(near, group, MemberChange::Remove, &["eve"]));
    cell.send_many(near, far, 1_001);
    cell.apply(client(user(near), SetTimer::new(id, Ttl::try_from(60_000).ok())));
    two.deliver(0);
    two.start_restore(user(far).placement(), 0);
    two.finish_restore();
    two.assert_list_agrees(far, &[id, group]);
    two.send(near, far, "new");
    two.send_to_group(group, near, "new");
    two.deliver(0);
    let mailbox = two.home(user(far).placement()).mailbox(far);
    let count = |text| mailbox.iter().filter(|entry| entry.contains(text)).count();
    assert_eq!([": head 1001", ": message", ": message 1002 new"].map(count), [2, 2, 2], "{mailbox:?}");
}
