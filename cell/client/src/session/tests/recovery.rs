//! Tests of the confirmed messages that a restore has lost.

use super::*;
use crate::error::SendFailure;
use crate::session::{COPIES_LEN_MAX, LOST, is_probe};
use crate::store::SavedWrite;

/// A live session whose messages 1 to `count` are confirmed and have had their events.
fn sender(count: u64) -> Rig {
    let mut rig = Rig::live(0);
    for n in 1..=count {
        rig.send(n, "bob");
        let own = message("alice", n, rig.mid(n).as_u128());
        rig.server([event_of(n, 1, EventKind::Message(own))]);
        let id = rig.sends()[0].0;
        rig.ok(id, n);
        rig.take_all();
    }
    rig
}

/// A session that continues from what this one has stored.
fn restarted(rig: &Rig) -> Rig {
    let mut saved = Saved::default();
    for record in &rig.records {
        saved.apply(&match record {
            Record::Write(write) => Record::Write(SavedWrite::from_json(write.id, &write.to_json()).unwrap()),
            other => other.clone(),
        });
    }
    let mut next = Rig::with(saved, |_| {});
    next.in_outbox.clone_from(&rig.in_outbox);
    next
}

/// Connects to a server that has only the messages up to `kept`, and answers the probes. Returns their number.
fn restore(rig: &mut Rig, kept: u64) -> usize {
    rig.close(None);
    rig.connect();
    rig.frames.clear();
    rig.server([welcome("k2", Some(WhyFresh::Epoch)), snapshot(0), live(0)]);
    let is_asking =
        |frame: &ClientFrame| matches!(&frame.message, ClientMessage::Command { command, .. } if is_probe(command));
    let mut probes = 0;
    while rig.frames.iter().any(is_asking) {
        let (id, request, _) = rig.sends()[0];
        rig.refuse(id, if request <= kept { ErrorCode::MidReuse } else { ErrorCode::NotFound }, None);
        probes += 1;
    }
    probes
}

fn resent(rig: &mut Rig) -> Vec<RequestId> {
    rig.sends().into_iter().map(|(_, request, _)| request).collect()
}

fn failed(updates: Vec<Update>) -> Vec<MessageId> {
    let lost = |update: Update| match update {
        Update::SendFailed { mid, why: SendFailure::Refused { name, .. }, .. } if name == LOST => Some(mid),
        _ => None,
    };
    updates.into_iter().filter_map(lost).collect()
}

#[test]
fn lost_messages_are_sent_again_in_order_before_unsent_ones() {
    let mut rig = sender(4);
    rig.send(5, "bob");

    assert_eq!(restore(&mut rig, 2), 3);

    assert_eq!(resent(&mut rig), [3, 4, 5]);
    assert!(failed(rig.take_all()).is_empty());
}

#[test]
fn a_deleted_message_stays_away_and_an_edited_one_fails() {
    let mut rig = sender(3);
    let (conversation, rev, ts) = (conversation("bob"), 1, Timestamp::from_millis(1));
    let body = to_body("better").unwrap();
    rig.server([
        event_of(4, 1, EventKind::Deleted { conversation, cseq: Cseq::new(1), rev, ts }),
        event_of(5, 1, EventKind::Edited { conversation, cseq: Cseq::new(2), rev, body, ts }),
    ]);

    restore(&mut rig, 0);

    assert_eq!(resent(&mut rig), [3]);
    assert_eq!(failed(rig.take_all()), [rig.mid(2)]);
}

#[test]
fn a_client_that_was_not_running_reports_its_lost_messages_until_the_application_takes_that() {
    let mut before = sender(2);
    let mut rig = restarted(&before);

    restore(&mut rig, 1);

    assert!(resent(&mut rig).is_empty());
    assert_eq!(failed(rig.emit_all()), [before.mid(2)]);
    before.records.append(&mut rig.records);
    let mut next = restarted(&before);
    assert_eq!(failed(next.take_all()), [before.mid(2)]);
    before.records.append(&mut next.records);
    assert!(failed(restarted(&before).take_all()).is_empty());
}

#[test]
fn a_restart_continues_the_resending() {
    let mut rig = sender(2);
    restore(&mut rig, 0);

    let mut next = restarted(&rig);

    assert_eq!(restore(&mut next, 0), 0);
    assert_eq!(resent(&mut next), [1, 2]);
}

#[test]
fn the_store_keeps_only_the_newest_copies() {
    let rig = sender(COPIES_LEN_MAX as u64 + 2);
    let mut saved = Saved::default();
    rig.records.iter().for_each(|record| saved.apply(record));
    assert_eq!((saved.writes.len(), saved.sends.len()), (COPIES_LEN_MAX, 0));
}
