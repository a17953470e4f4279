//! Changes to old messages of large groups, and groups that a snapshot left out.

use super::*;

#[test]
fn a_deletion_in_the_history_of_a_left_out_group_is_reported() {
    let (mut rig, deleted) = (
        left_out(),
        group_message(group(1), 299).with(|it| {
            it.rev = 1;
            it.deleted = true;
            it.body = None;
        }),
    );
    let more = PageMore::Since { more: false, eseq: Eseq::new(310) };
    let messages = vec![group_message(group(1), 298), deleted.clone()];
    rig.server([ServerFrame::Answer {
        id: 1,
        answer: Answer::Page { conversation: group(1), messages, more, notices: Vec::new() },
    }]);
    assert_eq!(rig.take_all().pop(), Some(Update::Changed(deleted)));
}

#[test]
fn a_position_in_the_history_of_a_left_out_group_is_not_persisted() {
    let mut rig = left_out();
    rig.server([page_around_snapshot(1, 1..=5, 210)]);
    assert!(messages(&rig.take_all()).is_empty());
    rig.refuse(2, ErrorCode::Unavailable, None);
    rig.advance(Duration::from_millis(200));
    assert_eq!((rig.acks(), saved(&rig, Saved::default()).groups.get(&group(1))), (vec![10], None));
}

#[test]
fn a_removed_reaction_is_reported_even_after_a_restart() {
    let mut next = restart(&Saved { cursor: Some(cursor("k1", 11)), ..saved(&reader(), Saved::default()) });
    next.server([head(12, group(1), 4, 7)]);
    assert_eq!(pulls(&mut next), [(1, group(1), 6)]);
    next.server([page(1, group(1), 4..=4, false, 7)]);
    assert!(next.take_all().contains(&Update::Changed(group_message(group(1), 4))));
}
