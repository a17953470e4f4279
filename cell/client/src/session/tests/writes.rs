//! Tests of the writes that the outbox keeps besides its sends.

use cell_types::Ttl;

use super::*;
use crate::store::SavedWrite;

fn timer(rig: &mut Rig, request: RequestId, millis: u64) {
    let command =
        Command::SetTimer { mid: None, conversation: Ok(conversation("bob")), ttl: Ttl::try_from(millis).ok() };
    rig.input(Input::Write { request, command });
}

/// The commands transmitted since the last call.
fn commands(rig: &mut Rig) -> Vec<(u32, Command)> {
    let command = |frame: ClientFrame| match frame.message {
        ClientMessage::Command { id, command } if command != Command::Ping => Some((id, command)),
        _ => None,
    };
    std::mem::take(&mut rig.frames).into_iter().filter_map(command).collect()
}

fn only(rig: &mut Rig) -> (u32, Command) {
    let [command] = commands(rig).try_into().unwrap();
    command
}

/// A live session that continues from what this one has stored, as a compacted store returns it.
fn restarted(rig: &Rig) -> Rig {
    let replay = |records: &[Record]| {
        let mut saved = Saved::default();
        for record in records {
            saved.apply(&match record {
                Record::Write(write) => Record::Write(SavedWrite::from_json(write.id, &write.to_json()).unwrap()),
                other => other.clone(),
            });
        }
        saved
    };
    let mut next = Rig::with(replay(&replay(&rig.records).to_records()), |_| {});
    next.connect();
    next.go_live_from_snapshot(0);
    next
}

#[test]
fn a_timer_from_an_outage_keeps_its_place_among_the_messages_after_a_restart() {
    let mut offline = Rig::new();
    offline.send(1, "bob");
    timer(&mut offline, 2, 60_000);
    offline.send(3, "bob");

    let mut rig = restarted(&offline);

    let (id, before) = only(&mut rig);
    assert!(matches!(before, Command::Send { mid, .. } if mid == offline.mid(1)));
    rig.ok(id, 1);
    let (id, change) = only(&mut rig);
    assert!(matches!(change, Command::SetTimer { mid: Some(_), .. }), "{change:?}");
    rig.server([ServerFrame::Answer { id, answer: Answer::Done }]);
    assert!(matches!(only(&mut rig).1, Command::Send { mid, .. } if mid == offline.mid(3)));
}

#[test]
fn a_message_behind_a_refused_timer_is_not_sent() {
    let mut offline = Rig::new();
    timer(&mut offline, 1, 60_000);
    offline.send(2, "bob");
    let mut rig = restarted(&offline);
    rig.take_all();

    let (id, _) = only(&mut rig);
    rig.refuse(id, ErrorCode::Denied, None);

    assert_eq!(commands(&mut rig), []);
    let updates = rig.take_all();
    assert!(
        matches!(updates[..], [Update::SendFailed { .. }, Update::WriteFailed { command: "timer", .. }]),
        "{updates:?}"
    );
    assert_eq!(rig.records.iter().filter(|record| matches!(record, Record::Done(_))).count(), 2);
}

#[test]
fn a_write_is_retried_with_its_mid_before_the_next_one_and_outlives_its_caller() {
    let mut rig = Rig::live(0);
    timer(&mut rig, 1, 60_000);
    timer(&mut rig, 2, 0);
    let (id, first) = only(&mut rig);

    rig.refuse(id, ErrorCode::Unavailable, Some(40_000));
    rig.advance(Duration::from_secs(41));

    assert!(matches!(rig.answers[..], [(1, Err(Error::TimedOut)), (2, Err(Error::TimedOut))]));
    let (id, retry) = only(&mut rig);
    assert_eq!(retry, first);
    rig.server([ServerFrame::Answer { id, answer: Answer::Done }]);
    assert!(matches!(only(&mut rig).1, Command::SetTimer { ttl: None, .. }));
}
