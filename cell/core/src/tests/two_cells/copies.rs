//! Copies that take long, and copies that are aborted.

use super::*;
use crate::ranges::reader::{StagedRow, weigh};

/// A move of the lower half, which has one conversation, to the second cell.
struct Copying {
    two: TwoCells,
    offer: OfferRange,
    /// All rows as of the start of the move.
    rows: Vec<StagedRow>,
    progress: CopyProgress,
}

pub(super) fn lower_users() -> [&'static str; 2] {
    let mut ids = ["alice", "bob", "carol", "dave"];
    ids.sort_by_key(|id| user(id).placement());
    [ids[0], ids[1]]
}

impl Copying {
    fn new() -> Self {
        Self::of("before")
    }

    fn of(text: &str) -> Self {
        let (mut two, [one, other]) = (TwoCells::new(), lower_users());
        two.send(one, other, text);
        let attempt = two.cells[0].start_move(&halves()[0], "c1");
        let (range, epoch) = two.cells[0].state.ranges()[0];
        let offer = OfferRange { source: "c0".parse().unwrap(), attempt, range, epoch, term: 1 };
        let Reply::Copied(progress) = two.cells[1].apply(offer.clone()) else { panic!("the offer was refused") };
        two.cells[0].checkpoint();
        let (rows, _) = two.cells[0].state.range_reader().rows(range, &[], usize::MAX).unwrap();
        Self { two, offer, rows, progress }
    }

    /// Index of the source's last entry.
    fn applied(&self) -> u64 {
        self.two.cells[0].state.applied_index()
    }

    fn stage(&mut self, rows: Vec<StagedRow>) {
        let last = rows.iter().map(|(key, _)| key.to_vec()).max().unwrap_or_default();
        let after = last.max(self.progress.after.clone());
        let next = CopyProgress { next: self.progress.next + 1, after, ..self.progress.clone() };
        self.progress = self.two.stage(1, (&self.offer.source, self.offer.attempt), rows, next);
    }

    /// The whole range in one step, as the source's leader of this term sends it.
    fn stage_all(&mut self, term: u64) -> Reply {
        let OfferRange { source, attempt, .. } = self.offer.clone();
        let progress = CopyProgress { next: 1, is_swept: true, ..self.progress.clone() };
        self.two.cells[1].apply(StageRows { source, attempt, term, rows: self.rows.clone(), progress })
    }

    fn install(&mut self, term: u64) -> Reply {
        let (OfferRange { source, attempt, range, epoch, .. }, state) = (self.offer.clone(), &self.two.cells[0].state);
        let (digest, log_time) = (state.range_reader().digest(range).unwrap(), state.log_time());
        self.two.cells[1].apply(InstallRange { source, attempt, range, epoch, term, digest, log_time, load: 0 })
    }
}

#[test]
fn a_copy_with_one_other_letter_is_not_installed() {
    for (text, reply) in [("before", Reply::Installed), ("Before", rejected(Rejection::RangeDiffers))] {
        let mut copying = Copying { rows: Copying::of(text).rows, ..Copying::new() };
        copying.stage_all(1);
        assert!(!copying.two.cells[1].state.transfers().incoming[0].is_damaged, "only the sum can tell");
        assert_eq!(copying.install(1), reply);
    }
}

#[test]
fn a_deposed_leader_of_the_source_neither_offers_nor_copies_nor_installs() {
    let mut copying = Copying::new();
    let nothing_yet = Reply::Copied(copying.progress.clone());
    assert_eq!(copying.two.cells[1].apply(OfferRange { term: 2, ..copying.offer.clone() }), nothing_yet);
    assert_eq!(copying.two.cells[1].apply(copying.offer.clone()), rejected(Rejection::NoSuchMove));
    assert_eq!(copying.stage_all(1), nothing_yet);
    assert_ne!(copying.stage_all(2), nothing_yet);
    assert_eq!([1, 2].map(|term| copying.install(term)), [rejected(Rejection::NoSuchMove), Reply::Installed]);
}

#[test]
fn time_does_not_go_back_for_a_range_whose_new_cell_is_behind() {
    let mut two = TwoCells::new();
    two.cells[0].wait(DAY);
    assert_eq!(two.move_range(&halves()[0], 0, |_| {}), Reply::Installed);
    assert!(two.cells[1].state.log_time() >= START.plus(DAY));
}

#[test]
fn a_cell_that_is_receiving_its_first_range_cannot_be_decommissioned() {
    let mut cell = TestCell::named("c1", &[]);
    assert!(matches!(cell.apply(Copying::new().offer), Reply::Copied(_)));
    assert_eq!(cell.apply(Command::Decommission), rejected(Rejection::CellInUse));
}

#[test]
fn changes_to_the_copied_part_may_be_sent_before_the_rest_is_copied() {
    for copied in 1..Copying::new().rows.len() {
        let (mut copying, [one, other]) = (Copying::new(), lower_users());
        let OfferRange { attempt, range, .. } = copying.offer;
        copying.stage(copying.rows[..copied].to_vec());
        copying.two.send(other, one, "meanwhile");
        copying.two.cells[0].checkpoint();

        let (source, swept) = (&copying.two.cells[0].state, &copying.progress.after);
        let changed = source.changed_rows(attempt, copying.progress.as_of).unwrap();
        let changed = source.rows(changed.keys_upto(Some(swept)), usize::MAX).unwrap().unwrap();
        let (rest, _) = source.range_reader().rows(range, swept, usize::MAX).unwrap();
        let digest = source.range_reader().digest(range).unwrap();
        copying.stage(changed);
        copying.stage(rest);
        assert_eq!(copying.two.cells[1].state.transfers().incoming[0].digest, digest, "after {copied} rows");
    }
}

#[test]
fn a_round_does_not_grow_with_more_messages_between_two_users() {
    let keys_after = |messages| {
        let (mut copying, [one, other]) = (Copying::new(), lower_users());
        let horizon = copying.applied();
        (0..messages).for_each(|_| drop(copying.two.send(one, other, "more")));
        let changed = || copying.two.cells[0].state.changed_rows(copying.offer.attempt, horizon).unwrap();
        (changed().without_transient_after(horizon).keys().count(), changed().keys().count())
    };
    let ((few, all_of_few), (many, all_of_many)) = (keys_after(2), keys_after(5));
    assert_eq!((many - few, all_of_many - all_of_few), (0, 2 * 3));
}

#[test]
fn no_row_is_skipped_that_the_target_has_from_a_checkpoint_or_a_round() {
    const STEPS: u32 = 5;
    for scenario in 0..3_u32.pow(STEPS) {
        let (mut copying, [one, other]) = (Copying::new(), lower_users());
        let OfferRange { attempt, range, .. } = copying.offer;
        let (mut as_of, mut horizon, mut is_swept) = (copying.progress.as_of, copying.applied(), false);
        for step in (0..STEPS).map(|index| scenario / 3_u32.pow(index) % 3).chain([2, 2]) {
            let source = &mut copying.two.cells[0];
            match step {
                0 => drop(source.send(one, other, "more")),
                1 => source.checkpoint(),
                _ if !std::mem::replace(&mut is_swept, true) => {
                    let (rows, _) = source.state.range_reader().rows(range, &[], usize::MAX).unwrap();
                    copying.stage(rows);
                }
                _ => {
                    let changed = source.state.changed_rows(attempt, as_of).unwrap().without_transient_after(horizon);
                    let rows = source.state.rows(changed.keys(), usize::MAX).unwrap().unwrap();
                    copying.stage(rows);
                    (as_of, horizon) = (copying.applied(), copying.applied());
                }
            }
        }
        let [source, target] = &mut copying.two.cells;
        source.checkpoint();
        let digest = source.state.range_reader().digest(range).unwrap();
        assert_eq!(target.state.transfers().incoming[0].digest, digest, "life {scenario}");
    }
}

#[test]
fn an_aborted_copy_leaves_nothing_whichever_rows_had_arrived() {
    for (index, is_on_disk) in (0..Copying::new().rows.len()).flat_map(|index| [(index, false), (index, true)]) {
        let mut copying = Copying::new();
        copying.stage(vec![copying.rows[index].clone()]);
        let (OfferRange { source, attempt, range, epoch, .. }, mut two) = (copying.offer, copying.two);
        if is_on_disk {
            (0..2).for_each(|_| two.cells[1].checkpoint());
        }
        two.cells[1].apply(RefuseRange { source, attempt, range, epoch });
        two.forget_all(1);
        // Rows of the cell itself begin with 0.
        assert!(two.cells[1].dump().iter().all(|(key, _)| key[0] != 1), "row {index} is left");
    }
}

#[test]
fn a_transient_row_at_the_source_leaves_the_target_nothing_to_write() {
    let mut copying = Copying::new();
    copying.stage(copying.rows[1..].to_vec());
    copying.two.cells[1].checkpoint();
    let changed = [0, 1].map(|index| {
        copying.stage(vec![(copying.rows[index].0.clone(), None)]);
        copying.two.cells[1].state.stats().rows_changed
    });
    assert_eq!(changed, [0, 1]);
}

#[test]
fn rows_are_counted_as_they_are_skipped_and_as_they_are_removed() {
    let Copying { mut two, offer: OfferRange { attempt, range, .. }, rows, .. } = Copying::new();
    let (reader, len) = (two.cells[0].state.range_reader(), rows[1].0.len() + rows[1].1.as_ref().unwrap().len());
    let skipped = [len, len + 1, usize::MAX].map(|bytes| reader.skip(range, &rows[0].0, bytes).unwrap());
    assert_eq!(skipped, [Some((1, rows[1].0.to_vec())), Some((2, rows[2].0.to_vec())), None]);
    two.cells[0].apply(FreezeRange { attempt });
    two.cells[0].apply(ReleaseRange { attempt });
    let epoch = two.cells[0].state.transfers().leftovers[0].epoch;
    let first = rows.iter().filter(|(key, _)| key[..25] == rows[0].0[..25]).count();
    two.cells[0].apply(ForgetRows { range, epoch, rows_max: first as u32 });
    let upto = two.cells[0].state.transfers().leftovers[0].removed_upto();
    assert_eq!(reader.skip(range, &upto, 1).unwrap(), Some((1, rows[first].0.to_vec())));
    two.forget_all(0);
    assert_eq!(two.cells[0].state.rows_forgotten(), rows.len() as u64);
}

#[test]
fn a_copy_is_aborted_even_after_a_later_attempt_was() {
    let Copying { mut two, offer: OfferRange { source, attempt, range, epoch, .. }, .. } = Copying::new();
    let later = cell_types::Attempt::new(attempt.get() + 1);
    two.cells[1].apply(RefuseRange { source: source.clone(), attempt: later, range, epoch: epoch.next() });
    two.cells[1].apply(RefuseRange { source, attempt, range, epoch });
    assert_eq!(two.cells[1].state.transfers().incoming, []);
}

#[test]
fn a_row_of_an_unknown_kind_spoils_the_copy_and_not_the_cell() {
    let mut copying = Copying::new();
    copying.stage(copying.rows.clone());
    let (key, value) = copying.rows[0].clone();
    copying.stage(vec![([&key[..25], &[0xEE][..]].concat().into(), value)]);
    assert!(copying.two.cells[1].state.transfers().incoming[0].is_damaged);
}

#[test]
fn rows_are_read_up_to_a_number_of_bytes() {
    let Copying { two, rows, .. } = Copying::new();
    let read = |bytes_max| two.cells[0].state.rows(rows.iter().map(|(key, _)| key.clone()), bytes_max).unwrap();
    let bytes = rows.iter().map(weigh).sum();
    assert_eq!((read(bytes).as_ref(), read(bytes - 1)), (Some(&rows), None));
}

#[test]
fn transient_rows_fill_a_digest_too() {
    let mut digest = RunningDigest::of(TwoCells::new().cells[0].state.range_reader(), KeyRange::ALL).unwrap();
    let mut deleted = (0..2_000_000_u128).map(|key| (Bytes::copy_from_slice(&key.to_be_bytes()), None));
    let is_full_after = |row| digest.change(&[row]).unwrap().is_empty() && digest.is_full();
    assert_eq!(deleted.position(is_full_after), Some(1_799_999));
}

#[test]
fn a_snapshot_carries_a_copy_in_progress_and_leftovers() {
    let (mut two, [one, other]) = (TwoCells::new(), lower_users());
    let remote = ["alice", "bob", "carol", "dave"].into_iter().find(|id| ![one, other].contains(id)).unwrap();
    two.send(one, other, "before");
    two.send(one, remote, "due");
    let moved = two.move_range(&halves()[0], 0, |two| {
        two.cells[1].replace_by_snapshot();
        two.send(one, other, "meanwhile");
    });
    assert_eq!(moved, Reply::Installed);
    two.cells[0].replace_by_snapshot();
    assert_eq!(two.cells[0].state.transfers().leftovers.len(), 1);
    two.forget_all(0);
    two.deliver(0);
    assert_eq!(two.cells[1].messages(one, other), ["1 before", "2 meanwhile"]);
    assert_eq!(two.cells[1].mailbox(remote).last().unwrap(), "2: message 1 due");
}
