//! Two cells that share the key space: deliveries between them, and range moves under traffic.

mod accounts;
mod backend;
mod backlog;
mod copies;
mod erasing;
mod expiry;
mod fences;
mod files;
mod groups;
mod import;
mod lost_moves;
mod member_settings;
mod notices;
mod patches;
mod recovery;
mod restore;
mod retention;
mod searching;
mod sizes;
mod subscriptions;
mod views;

use std::collections::BTreeMap;

use bytes::Bytes;
use cell_types::*;

use crate::mailboxes::view::{FreshReason, SessionStart};
use crate::ranges::digest::{RangeDigest, RunningDigest};
use crate::ranges::transfer::CopyProgress;
use crate::record::*;
use crate::tests::test_cell::*;
use crate::{BacklogKey, BacklogReader, Command, PendingDelivery, PendingKind, Rejection, Reply, State};

/// The key space in two parts, with two of the four users in each.
fn halves() -> [String; 2] {
    let mut keys = ["alice", "bob", "carol", "dave"].map(|id| user(id).placement());
    keys.sort_unstable();
    [format!("{}-{}", key(0), keys[2]), format!("{}-10000000000000000", keys[2])]
}

struct TwoCells {
    cells: [TestCell; 2],
    restores: restore::Restores,
}

/// The whole backlog, as one command for the other cell.
fn pending_batch(state: &State) -> (Vec<BacklogKey>, ApplyDeliveries) {
    let (mut keys, mut batch) = (Vec::new(), ApplyDeliveries { contents: Vec::new(), records: Vec::new() });
    for key in state.backlog_keys(None, usize::MAX) {
        let Some(PendingDelivery { conversation, lineage, to, kind }) =
            state.pending_delivery(&key, 1_000, &mut BacklogReader::default()).unwrap()
        else {
            continue;
        };
        let kind = match kind {
            PendingKind::Read { of, upto } => DeliveryKind::Read { of, upto },
            PendingKind::Delivered { of, upto } => DeliveryKind::Delivered { of, upto },
            PendingKind::Own(kind) => kind,
            PendingKind::Settings(update) => DeliveryKind::Settings(update),
            PendingKind::Withdrawn { messages, upto } => DeliveryKind::Withdrawn { messages, upto },
            PendingKind::Events { introduction, prev, events, restored, imported } => {
                let mut content = |(eseq, entry)| {
                    batch.contents.push(entry);
                    (eseq, u32::try_from(batch.contents.len() - 1).unwrap())
                };
                let events = events.into_iter().map(&mut content).collect();
                DeliveryKind::events(introduction, prev, events, restored, imported)
            }
        };
        keys.push(key);
        batch.records.push(DeliveryRecord { conversation, lineage, to, kind });
    }
    (keys, batch)
}

impl TwoCells {
    fn new() -> Self {
        let [lower, upper] = halves();
        Self {
            cells: [TestCell::named("c0", &[&lower]), TestCell::named("c1", &[&upper])],
            restores: restore::Restores::default(),
        }
    }

    fn home(&mut self, key: PlacementKey) -> &mut TestCell {
        let owns = |cell: &TestCell| cell.state.ranges().iter().any(|(range, _)| range.contains(key));
        self.cells.iter_mut().find(|cell| owns(cell)).expect("somebody owns it")
    }

    fn send(&mut self, from: &str, to: &str, text: &str) -> Reply {
        self.home(direct(from, to).home()).send(from, to, text)
    }

    /// Sends a message to a group.
    fn send_to_group(&mut self, id: ConversationId, from: &str, text: &str) -> Reply {
        self.home(id.home()).send_to_group(id, from, text)
    }

    /// Delivers until the backlog is empty. The first `lost_acks` acknowledgements are dropped.
    fn deliver(&mut self, mut lost_acks: usize) {
        for _ in 0..1_000 {
            if self.cells.iter().all(|cell| cell.state.backlog_len() == 0) {
                return;
            }
            self.deliver_round(&mut lost_acks);
        }
        panic!("due for ever: {:?}", self.cells.each_ref().map(|cell| pending_batch(&cell.state).1));
    }

    fn deliver_round(&mut self, lost_acks: &mut usize) {
        for from in 0..2 {
            for group in self.cells[from].state.backlog_keys(None, usize::MAX).iter().filter_map(BacklogKey::group) {
                let cell = &self.cells[from].state;
                if cell.heads_per_turn(group, cell.log_time()).unwrap().is_none() {
                    self.cells.iter_mut().for_each(|cell| cell.wait(std::time::Duration::from_secs(1)));
                }
                self.cells[from].apply(BroadcastHead { conversation: group });
            }
            let (keys, batch) = pending_batch(&self.cells[from].state);
            if keys.is_empty() {
                continue;
            }
            let mut acked = BTreeMap::new();
            for cell in &mut self.cells {
                let Reply::Delivered(acks) = cell.apply(batch.clone()) else { panic!("not taken") };
                for (key, ack) in keys.iter().zip(acks) {
                    if let DeliveryAck::Upto(upto) = ack {
                        acked.insert(key.clone(), upto);
                    }
                }
            }
            if *lost_acks > 0 {
                *lost_acks -= 1;
                continue;
            }
            self.cells[from].apply(AckDeliveries { acked: acked.into_iter().collect() });
        }
    }

    /// Moves a range while `meanwhile` happens between the copy and the freeze.
    fn move_range(&mut self, range: &str, from: usize, meanwhile: impl FnOnce(&mut Self)) -> Reply {
        let to = 1 - from;
        let attempt = self.cells[from].start_move(range, &format!("c{to}"));
        let (range, epoch) = {
            let outgoing = &self.cells[from].state.transfers().outgoing[0];
            (outgoing.range, outgoing.epoch)
        };
        let source: CellName = format!("c{from}").parse().unwrap();
        let offer = OfferRange { source: source.clone(), attempt, range, epoch, term: 1 };
        let Reply::Copied(mut progress) = self.cells[to].apply(offer) else { panic!("the offer was refused") };
        self.cells[from].checkpoint();
        let reader = self.cells[from].state.range_reader();
        while !progress.is_swept {
            let (rows, is_end) = reader.rows(range, &progress.after, 400).unwrap();
            let after = rows.last().map_or(progress.after.clone(), |(key, _)| key.to_vec());
            let next = CopyProgress { next: progress.next + 1, after, is_swept: is_end, as_of: progress.as_of };
            progress = self.stage(to, (&source, attempt), rows, next);
        }
        meanwhile(self);
        self.cells[from].apply(FreezeRange { attempt });
        let state = &self.cells[from].state;
        let changed = state.changed_rows(attempt, progress.as_of).unwrap();
        let rows = state.rows(changed.keys(), usize::MAX).unwrap().unwrap();
        let mut digest = RunningDigest::of(reader, range).unwrap();
        let rows = digest.change(&rows).unwrap();
        let digest = digest.digest();
        let (as_of, log_time) = (state.applied_index(), state.log_time());
        let next = CopyProgress { next: progress.next + 1, as_of, ..progress };
        self.stage(to, (&source, attempt), rows, next);
        let install = InstallRange { source, attempt, range, epoch, term: 1, digest, log_time, load: 0 };
        let installed = self.cells[to].apply(install.clone());
        if installed == Reply::Installed {
            assert_eq!(self.cells[to].apply(install), Reply::Installed, "asked again");
            self.cells[from].apply(ReleaseRange { attempt });
        }
        installed
    }

    fn stage(
        &mut self,
        to: usize,
        of: (&CellName, Attempt),
        rows: Vec<crate::ranges::reader::StagedRow>,
        progress: CopyProgress,
    ) -> CopyProgress {
        let stage = StageRows { source: of.0.clone(), attempt: of.1, term: 1, rows, progress };
        let Reply::Copied(progress) = self.cells[to].apply(stage.clone()) else { panic!("not staged") };
        assert_eq!(self.cells[to].apply(stage), Reply::Copied(progress.clone()), "it is taken once");
        progress
    }

    fn forget_all(&mut self, of: usize) {
        while let Some(left) = self.cells[of].state.transfers().leftovers.first().cloned() {
            self.cells[of].apply(ForgetRows { range: left.range, epoch: left.epoch, rows_max: 7 });
        }
    }
}

#[test]
fn a_message_crosses_once_whatever_answers_are_lost() {
    let mut two = TwoCells::new();
    for text in ["one", "two", "three"] {
        two.send("alice", "bob", text);
        two.send("bob", "alice", text);
    }
    two.deliver(3);
    for id in ["alice", "bob"] {
        let mailbox = two.home(user(id).placement()).mailbox(id);
        let messages = mailbox.iter().filter(|entry| entry.contains(": message")).count();
        assert_eq!((mailbox.len(), messages), (7, 6), "{mailbox:?}");
    }
}

#[test]
fn the_backlog_is_indexed_although_a_move_begins_and_ends_in_the_same_entry() {
    let mut two = TwoCells::new();
    let home = two.home(direct("alice", "bob").home());
    let (first, second) = (home.message("alice", "bob", "one"), home.message("alice", "bob", "two"));
    let start = StartMove { range: home.state.ranges()[0].0, to: "c9".parse().unwrap() };
    let attempt = Attempt::new(home.log.last().unwrap().0.index + 1);
    let end = AbortMove { attempt, is_refused: false };
    home.try_apply(vec![Command::from(first), start.into(), Command::from(second), end.into()]).unwrap();
    assert_eq!(home.state.backlog_len(), 1);
    two.deliver(0);
}

#[test]
fn receipts_reach_the_other_cell() {
    let mut two = TwoCells::new();
    two.send("alice", "bob", "hello");
    two.deliver(0);
    two.home(user("bob").placement()).ack("bob", "phone", 2);
    two.deliver(0);
    let conversation = direct("alice", "bob");
    let read = client(user("bob"), MarkRead::new(conversation, Cseq::new(1)));
    two.home(conversation.home()).apply(read);
    two.deliver(1);
    let alice = two.home(user("alice").placement()).mailbox("alice");
    assert_eq!(alice[2..], ["3: bob got 1", "4: bob read 1"]);
    let bob = two.home(user("bob").placement()).mailbox("bob");
    assert_eq!(bob[2..], ["3: bob read 1"]);
}

#[test]
fn a_range_moves_completely_under_traffic() {
    let mut two = TwoCells::new();
    let first = two.home(direct("alice", "bob").home()).message("alice", "bob", "before");
    two.home(direct("alice", "bob").home()).apply(Command::from(first.clone()));
    for n in 0..40 {
        two.send("carol", "alice", &n.to_string());
    }
    two.deliver(0);
    let moved = two.move_range(&halves()[0], 0, |two| {
        two.send("alice", "carol", "while it is copied");
        two.send("alice", "bob", "this one too");
    });
    assert_eq!(moved, Reply::Installed);
    assert_eq!(two.cells[0].send("alice", "bob", "to the old home"), rejected(Rejection::NotOwner));
    two.deliver(0);
    let home = &mut two.cells[1];
    assert_eq!(home.ranges(), [halves()[0].clone() + " 2", halves()[1].clone() + " 1"]);
    assert_eq!(sent_again(1), home.apply(Command::from(first)), "a repeat is known in the new home");
    let before = home.mailbox("alice").len() as u64;
    home.send("carol", "alice", "after");
    assert_eq!(home.mailbox("alice").last().unwrap(), &format!("{}: message 42 after", before + 1));
    assert_eq!(home.messages("alice", "bob").len(), 2);
    two.forget_all(0);
    // Rows of the cell itself begin with 0.
    let left: Vec<_> = two.cells[0].dump().into_iter().filter(|(key, _)| key[0] == 1).collect();
    assert!(left.is_empty(), "{} rows are left behind", left.len());
}

#[test]
fn replicas_agree_on_leftovers_regardless_of_checkpoints() {
    let mut two = TwoCells::new();
    two.send("alice", "carol", "one");
    two.deliver(0);
    two.move_range(&halves()[0], 0, |_| {});
    let home = &mut two.cells[0];
    while let Some(left) = home.state.transfers().leftovers.first().cloned() {
        home.apply(ForgetRows { range: left.range, epoch: left.epoch, rows_max: 2 });
        home.apply(Sweep { from: Vec::new(), entities_max: 1 });
    }
    let mut other = State::open(Memory::default().database()).unwrap();
    for (at, batch) in &home.log {
        other.apply(*at, batch, &mut Vec::new()).unwrap();
    }
    assert_eq!(other.digest(), home.state.digest());
    assert_eq!(other.transfers(), home.state.transfers());
}

#[test]
fn a_range_moves_away_and_back() {
    let mut two = TwoCells::new();
    two.send("alice", "carol", "one");
    assert_eq!(two.move_range(&halves()[0], 0, |_| {}), Reply::Installed);
    let busy = OfferRange {
        source: "c1".parse().unwrap(),
        attempt: Attempt::new(9),
        range: halves()[0].parse().unwrap(),
        epoch: Epoch::new(2),
        term: 1,
    };
    assert_eq!(two.cells[0].apply(busy), rejected(Rejection::RangeBusy), "while its rows are being removed");
    two.forget_all(0);
    assert_eq!(sent(2), two.send("alice", "carol", "two"));
    assert_eq!(two.move_range(&halves()[0], 1, |_| {}), Reply::Installed);
    assert_eq!(two.cells[0].ranges(), [halves()[0].clone() + " 3"]);
    assert_eq!(two.home(direct("alice", "carol").home()).messages("alice", "carol"), ["1 one", "2 two"]);
}

#[test]
fn an_install_that_differs_from_its_source_is_rejected() {
    let mut cell = TestCell::named("c1", &[]);
    let (source, attempt, range): (CellName, _, _) = ("c0".parse().unwrap(), Attempt::new(3), KeyRange::ALL);
    cell.apply(OfferRange { source: source.clone(), attempt, range, epoch: Epoch::new(1), term: 1 });
    let progress = CopyProgress { next: 1, is_swept: true, ..CopyProgress::default() };
    cell.apply(StageRows { source: source.clone(), attempt, term: 1, rows: Vec::new(), progress });
    let digest = RangeDigest { rows: 1, sum: 7 };
    let install = InstallRange {
        source: source.clone(),
        attempt,
        range,
        epoch: Epoch::new(1),
        term: 1,
        digest,
        log_time: START,
        load: 0,
    };
    assert_eq!(cell.apply(install.clone()), rejected(Rejection::RangeDiffers));
    let refuse = RefuseRange { source: source.clone(), attempt, range, epoch: Epoch::new(1) };
    assert_eq!(cell.apply(refuse.clone()), Reply::Refused);
    assert_eq!(cell.apply(refuse), Reply::Refused, "the answer never changes");
    assert_eq!(cell.apply(install), Reply::Refused);
    let late = OfferRange { source, attempt, range, epoch: Epoch::new(1), term: 2 };
    assert_eq!(cell.apply(late), rejected(Rejection::OldOffer));
}

#[test]
fn only_an_empty_cell_is_decommissioned_and_then_refuses_offers() {
    let mut two = TwoCells::new();
    assert_eq!(two.cells[0].apply(Command::Decommission), rejected(Rejection::CellInUse));
    two.move_range(&halves()[0], 0, |_| {});
    assert_eq!(two.cells[0].apply(Command::Decommission), rejected(Rejection::CellInUse), "rows are left");
    two.forget_all(0);
    assert_eq!(two.cells[0].apply(Command::Decommission), Reply::Done);
    let offer = OfferRange {
        source: "c1".parse().unwrap(),
        attempt: Attempt::new(9),
        range: halves()[0].parse().unwrap(),
        epoch: Epoch::new(2),
        term: 1,
    };
    assert_eq!(two.cells[0].apply(offer), rejected(Rejection::CellDecommissioned));
}

#[test]
fn changed_rows_are_known_to_a_new_leader_but_not_after_a_restart() {
    let mut two = TwoCells::new();
    let attempt = two.cells[0].start_move(&halves()[0], "c1");
    let start = attempt.get();
    for (from, to) in [("alice", "bob"), ("alice", "carol"), ("carol", "dave"), ("bob", "dave")] {
        two.send(from, to, "hello");
    }
    assert!(two.cells[0].state.changed_rows(attempt, start).is_some_and(|rows| rows.keys().count() > 5));
    let noted = two.cells[0].log.last().unwrap().0.index;
    two.cells[0].apply(NoteCopied { attempt, as_of: noted });
    assert!(two.cells[0].state.changed_rows(attempt, start).is_none());
    assert_eq!(two.cells[0].state.changed_rows(attempt, noted).unwrap().keys().count(), 0);
    two.cells[0].checkpoint();
    two.cells[0].crash_and_replay();
    assert!(two.cells[0].state.changed_rows(attempt, noted).is_none());
}

#[test]
fn a_group_over_two_cells_has_one_order_for_all_members() {
    let mut two = TwoCells::new();
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let users = ["bob", "carol", "dave"].map(user).to_vec();
    let make = client(maker, MakeGroup::new(mid, "trip".to_owned(), GroupHistory::Join, users));
    let id = ConversationId::group(&user("alice"), MessageId::from_u128(1));
    assert_eq!(two.home(id.home()).apply(make), Reply::Created { conversation: id });
    for (n, from) in ["alice", "bob", "carol", "dave"].iter().enumerate() {
        two.send_to_group(id, from, &n.to_string());
    }
    two.home(id.home()).apply(members("alice", id, MemberChange::Remove, &["bob"]));
    two.deliver(2);
    let expected =
        ["group trip of 4", "message 1 0", "message 2 1", "message 3 2", "message 4 3", "Remove bob by alice"];
    for name in ["alice", "bob", "carol", "dave"] {
        let mailbox = two.home(user(name).placement()).mailbox(name);
        let entries: Vec<_> = mailbox.iter().map(|entry| entry.split_once(": ").unwrap().1).collect();
        assert_eq!(entries, expected, "{name}");
    }
}

#[test]
fn a_removed_member_gets_the_removal_and_no_later_event() {
    // With 300 others the group is large, and its members do not receive every event.
    for others in [0, 300] {
        let mut two = TwoCells::new();
        let (maker, mid) = (user("alice"), MessageId::from_u128(1));
        let removed = ["bob", "carol", "dave"];
        let others = (0..others).map(|number| user(&format!("m{number}")));
        let users: Vec<_> = removed.map(user).into_iter().chain(others).collect();
        let make = client(maker, MakeGroup::new(mid, "trip".to_owned(), GroupHistory::Join, users));
        let id = ConversationId::group(&user("alice"), MessageId::from_u128(1));
        assert_eq!(two.home(id.home()).apply(make), Reply::Created { conversation: id });
        two.deliver(0);
        two.home(id.home()).apply(members("alice", id, MemberChange::Remove, &removed));
        two.send_to_group(id, "alice", "later");
        two.deliver(2);
        for name in removed {
            let mailbox = two.home(user(name).placement()).mailbox(name);
            let last = mailbox.last().unwrap();
            assert!(last.ends_with(&format!("Remove {name} by alice")), "{name}: {mailbox:?}");
        }
    }
}

#[test]
fn a_change_in_a_large_group_reaches_the_affected_member_in_any_cell() {
    let mut two = TwoCells::new();
    let (maker, mid) = (user("alice"), MessageId::from_u128(1));
    let others = (0..300).map(|number| user(&format!("m{number}")));
    let users: Vec<_> = ["bob", "carol", "dave"].map(user).into_iter().chain(others).collect();
    let make = client(maker, MakeGroup::new(mid, "trip".to_owned(), GroupHistory::Join, users));
    let id = ConversationId::group(&user("alice"), MessageId::from_u128(1));
    assert_eq!(two.home(id.home()).apply(make), Reply::Created { conversation: id });
    two.deliver(0);
    for name in ["bob", "carol", "dave"] {
        two.send_to_group(id, "alice", "before");
        two.home(id.home()).apply(members("alice", id, MemberChange::Role, &[name]));
        two.send_to_group(id, "alice", "after");
    }
    two.deliver(2);
    for name in ["bob", "carol", "dave"] {
        let mailbox = two.home(user(name).placement()).mailbox(name);
        let entries: Vec<_> = mailbox.iter().map(|entry| entry.split_once(": ").unwrap().1).collect();
        assert!(entries.contains(&format!("Role {name} by alice").as_str()), "{name}: {entries:?}");
        assert_eq!(entries.last(), Some(&"head 6"), "{name}: {entries:?}");
        assert_eq!(entries.iter().filter(|entry| entry.starts_with("Role")).count(), 1, "{name}: {entries:?}");
    }
}

/// Two users in different cells. The first one's cell is the home of their conversation.
fn users_in_different_cells(two: &TwoCells) -> (&'static str, &'static str) {
    let names = ["alice", "bob", "carol", "dave"];
    let cell = |key| two.cells.iter().position(|cell| cell.state.owns(key)).expect("somebody owns it");
    let is_apart = |(near, far): &(&str, &str)| {
        let home = cell(direct(near, far).home());
        near != far && home == cell(user(near).placement()) && home != cell(user(far).placement())
    };
    names.iter().flat_map(|near| names.map(|far| (*near, far))).find(is_apart).expect("there are such")
}
