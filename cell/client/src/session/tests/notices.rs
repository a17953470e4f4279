//! Notices and features.

use cell_types::Notice;

use super::*;
use crate::error::StopReason;
use crate::session::ACK_DELAY_MAX;
use crate::update::Update;

fn clear(upto: u64) -> Notice {
    Notice::Clear { conv: conversation("bob"), upto: Cseq::new(upto) }
}

fn notice(useq: u64) -> ServerFrame {
    event_of(useq, 1, EventKind::Notice(clear(useq)))
}

fn acks_after_delay(rig: &mut Rig) -> Vec<u64> {
    rig.perform();
    rig.advance(ACK_DELAY_MAX);
    rig.acks()
}

#[test]
fn notices_arrive_once_in_mailbox_order_and_are_acked_only_when_taken() {
    let mut rig = Rig::live(9);
    rig.server([notice(10), event(11), notice(10), notice(12)]);
    let updates: Vec<_> = std::iter::from_fn(|| rig.session.next_update()).collect();
    let between = Update::Message(message("bob", 11, 11));
    assert_eq!(updates, [Update::Notice(clear(10)), between, Update::Notice(clear(12))]);
    assert!(acks_after_delay(&mut rig).is_empty());
    rig.take(2);
    assert_eq!(acks_after_delay(&mut rig), [11]);
    rig.take(1);
    assert_eq!(acks_after_delay(&mut rig), [12]);
}

#[test]
fn the_features_are_those_of_the_latest_welcome() {
    let mut rig = Rig::live(9);
    let ServerFrame::Welcome(plain) = welcome("k1", None) else { panic!("it is a welcome") };
    for features in [Some(vec!["pins".to_owned()]), None] {
        rig.close(None);
        rig.connect();
        rig.server([ServerFrame::Welcome(Welcome { features: features.clone(), ..plain.clone() }), live(9)]);
        assert_eq!(rig.session.features(), features.unwrap_or_default());
    }
}

#[test]
fn a_system_message_is_marked() {
    let (mut rig, system) = (Rig::live(9), message("bob", 10, 10).with(|message| message.system = true));
    rig.server([event_of(10, 1, EventKind::Message(system)), event(11)]);
    let is_system = |update| matches!(update, Update::Message(message) if message.system);
    assert_eq!(std::iter::from_fn(|| rig.session.next_update()).map(is_system).collect::<Vec<_>>(), [true, false]);
}

#[test]
fn a_ban_stops_the_client_and_is_named() {
    let (mut rig, error) = (Rig::live(9), ErrorFrame::new(None, ErrorCode::Banned, None, "no".into()));
    rig.server([ServerFrame::Error(error)]);
    rig.close(4403);
    assert_eq!(rig.session.next_update(), Some(Update::Stopped { why: StopReason::Banned }));
}
