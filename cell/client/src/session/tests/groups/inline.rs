//! Messages that come with a large group's `head`, in place of a page.

use super::*;

/// In the group of [`reader`], the `eseq` of a message is its `cseq` plus two.
fn inline_head(useq: u64, cseqs: std::ops::RangeInclusive<u64>) -> ServerFrame {
    let (conversation, first, last) = (group(1), *cseqs.start(), *cseqs.end());
    let (cseq, eseq, since) = (Cseq::new(last), Eseq::new(last + 2), Eseq::new(first + 1));
    let messages = cseqs.map(|cseq| group_message(conversation, cseq)).collect();
    event_of(useq, 1, EventKind::InlineHead { conversation, cseq, eseq, since, messages })
}

fn inline_commands(rig: &Rig) -> Vec<u32> {
    let id = |frame: &ClientFrame| match frame.message {
        ClientMessage::Command { id, command: Command::Inline } => Some(id),
        _ => None,
    };
    rig.frames.iter().filter_map(id).collect()
}

#[test]
fn inline_is_requested_once_per_connection_with_the_first_page() {
    let mut rig = Rig::live(9);
    let ServerFrame::Welcome(plain) = welcome("k1", None) else { panic!("it is a welcome") };
    for (useq, features, expected) in [(10, None, vec![]), (12, Some(vec!["pins".to_owned()]), vec![2])] {
        rig.close(None);
        rig.connect();
        rig.clear();
        rig.server([ServerFrame::Welcome(Welcome { features, ..plain.clone() }), live(useq - 1)]);
        assert!(inline_commands(&rig).is_empty());
        rig.server([head(useq, group(1), useq, useq)]);
        rig.refuse(2, ErrorCode::Unavailable, None);
        rig.server([page(1, group(1), useq..=useq, false, useq), head(useq + 1, group(1), useq + 1, useq + 1)]);
        assert_eq!(inline_commands(&rig), expected);
        let [_, (id, ..)] = pulls(&mut rig)[..] else { panic!("a refusal does not stop the pages") };
        rig.server([page(id, group(1), useq + 1..=useq + 1, false, useq + 1)]);
        assert_eq!(messages(&rig.take_all()), [useq, useq + 1]);
    }
}

#[test]
fn inline_messages_need_no_page_and_their_head_is_acknowledged_after_them() {
    let mut rig = reader();
    rig.server([inline_head(11, 5..=6)]);
    assert_eq!(pulls(&mut rig), []);
    let events = rig.emit_all();
    assert_eq!(events[0], Update::Head { conversation: group(1), cseq: Cseq::new(6) });
    assert_eq!(messages(&events), [5, 6]);
    rig.take(2);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.acks(), Vec::<u64>::new());
    rig.take(1);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.acks(), [11]);
}

#[test]
fn inline_messages_that_a_page_has_delivered_are_not_emitted_again() {
    let mut rig = reader();
    rig.server([head(11, group(1), 5, 7)]);
    rig.server([page(2, group(1), 5..=6, false, 8)]);
    rig.take_all();
    rig.server([inline_head(12, 6..=7)]);
    let events = rig.take_all();
    assert_eq!((events.len(), messages(&events)), (2, vec![7]));
}

#[test]
fn inline_messages_after_a_gap_or_during_a_fetch_are_fetched_in_order() {
    let mut rig = reader();
    rig.server([inline_head(11, 6..=6)]);
    assert_eq!(pulls(&mut rig), [(2, group(1), 6)]);
    rig.server([inline_head(12, 5..=7)]);
    assert_eq!(messages(&rig.take_all()), Vec::<u64>::new());
    rig.server([page(2, group(1), 5..=7, false, 9)]);
    assert_eq!(messages(&rig.take_all()), [5, 6, 7]);
}
