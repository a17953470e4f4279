//! Tests of large groups: the messages that a head announces are pulled, emitted once and in order, and acked when
//! taken.

mod changes;

use cell_protocol::{Conversation, Page, PageMore};
use cell_types::{Eseq, MemberChange, MemberRole};

use super::*;

mod inline;

fn group(number: u128) -> ConversationId {
    ConversationId::group(&user("alice"), MessageId::from_u128(number))
}

fn head(useq: u64, group: ConversationId, cseq: u64, eseq: u64) -> ServerFrame {
    event_of(useq, 1, EventKind::Head { conversation: group, cseq: Cseq::new(cseq), eseq: Eseq::new(eseq) })
}

fn group_message(group: ConversationId, cseq: u64) -> Message {
    message("bob", cseq, cseq.into()).with(|it| it.conversation = group)
}

/// The first group, with `head` messages.
fn team(head: u64) -> Conversation {
    Conversation::new(group(1)).with(|it| {
        it.name = Some("team".into());
        it.members = Some(300);
        it.head = Cseq::new(head);
    })
}

fn page(id: u32, group: ConversationId, cseqs: std::ops::RangeInclusive<u64>, more: bool, eseq: u64) -> ServerFrame {
    let messages = cseqs.map(|cseq| group_message(group, cseq)).collect();
    let more = PageMore::Since { more, eseq: Eseq::new(eseq) };
    ServerFrame::Answer { id, answer: Answer::Page { conversation: group, messages, more, notices: Vec::new() } }
}

/// The pulls since the last call, each as the command's ID, the group, and the event after which it starts.
fn pulls(rig: &mut Rig) -> Vec<(u32, ConversationId, u64)> {
    let pull = |frame: &ClientFrame| match &frame.message {
        ClientMessage::Command {
            id,
            command: Command::History { conversation: Ok(group), page, limit: Some(100) },
        } => {
            let Page::Since(eseq) = page else { panic!("{page:?}") };
            Some((*id, *group, eseq.get()))
        }
        _ => None,
    };
    std::mem::take(&mut rig.frames).iter().filter_map(pull).collect()
}

/// A live session that has emitted the first group's messages up to number 4, which was event 6.
fn reader() -> Rig {
    let mut rig = Rig::live(9);
    rig.server([head(10, group(1), 4, 6)]);
    assert_eq!(pulls(&mut rig), [(1, group(1), 5)]);
    rig.server([page(1, group(1), 4..=4, false, 6)]);
    assert_eq!(messages(&rig.take_all()), [4]);
    rig.advance(Duration::from_millis(200));
    assert_eq!(rig.acks(), [10]);
    rig
}

/// The group announces messages 5 and 6, and the pull is refused.
fn refused(code: ErrorCode, retry_ms: Option<u64>) -> Rig {
    let mut rig = reader();
    rig.server([head(11, group(1), 6, 8)]);
    rig.take_all();
    rig.refuse(2, code, retry_ms);
    rig
}

/// The store's state after this run.
fn saved(rig: &Rig, mut before: Saved) -> Saved {
    rig.records.iter().for_each(|record| before.apply(record));
    before
}

/// Starts the next run, with no missed events.
fn restart(saved: &Saved) -> Rig {
    let mut next = Rig::with(saved.clone(), |_| {});
    next.connect();
    next.clear();
    next.server([welcome("k1", None), live(11)]);
    next
}

#[test]
fn a_head_triggers_a_pull_from_the_last_emitted_event() {
    let mut rig = reader();
    rig.server([head(11, group(1), 7, 10)]);
    assert_eq!(pulls(&mut rig), [(2, group(1), 6)]);
    rig.server([page(2, group(1), 5..=8, false, 11)]);
    let events = rig.take_all();
    assert_eq!(events[0], Update::Head { conversation: group(1), cseq: Cseq::new(7) });
    assert_eq!(messages(&events), [5, 6, 7, 8]);

    rig.server([head(12, group(1), 8, 11)]);
    assert_eq!(pulls(&mut rig), [], "it was shown already");
}

#[test]
fn a_group_is_pulled_one_page_at_a_time_until_the_last() {
    let mut rig = reader();
    rig.server([head(11, group(1), 300, 310), head(12, group(1), 301, 311)]);
    assert_eq!(pulls(&mut rig), [(2, group(1), 6)]);
    rig.server([page(2, group(1), 5..=104, true, 110)]);
    assert_eq!(pulls(&mut rig), [(3, group(1), 110)]);
    assert_eq!(messages(&rig.take_all()), (5..=104).collect::<Vec<_>>());
    rig.server([head(13, group(1), 302, 312)]);
    assert_eq!(pulls(&mut rig), []);
    rig.server([page(3, group(1), 105..=301, false, 311)]);
    assert_eq!(pulls(&mut rig), [(4, group(1), 311)], "there was news after the last page was asked for");
    rig.server([page(4, group(1), 302..=302, false, 312)]);
    assert_eq!(pulls(&mut rig), []);
    assert_eq!(messages(&rig.take_all()), (105..=302).collect::<Vec<_>>());
}

#[test]
fn a_head_is_acked_when_its_messages_were_taken_and_other_events_do_not_wait_for_them() {
    let mut rig = reader();
    rig.server([head(11, group(1), 6, 8), event(12)]);
    assert_eq!(messages(&rig.take_all()), [12]);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.acks(), Vec::<u64>::new());

    rig.server([page(2, group(1), 5..=6, false, 8)]);
    assert_eq!(messages(&rig.emit_all()), [5, 6]);
    rig.take(1);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.acks(), Vec::<u64>::new());
    rig.take(1);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.acks(), [12]);
}

#[test]
fn a_failed_pull_delays_no_ack_and_is_retried() {
    let mut rig = refused(ErrorCode::Unavailable, Some(500));
    rig.advance(Duration::from_millis(499));
    assert_eq!(rig.acks(), [11]);
    rig.advance(Duration::from_secs(1));
    assert_eq!(pulls(&mut rig), [(3, group(1), 6)]);
    rig.server([page(3, group(1), 5..=6, false, 8)]);
    assert_eq!(messages(&rig.take_all()), [5, 6]);
}

#[test]
fn a_failed_pull_is_retried_after_a_restart() {
    let mut rig = refused(ErrorCode::Unavailable, None);
    rig.advance(Duration::from_secs(1));
    let first = saved(&rig, Saved::default());
    assert_eq!(first.cursor, Some(cursor("k1", 11)), "its head counts as taken");

    let mut next = restart(&first);
    assert_eq!(pulls(&mut next), [(1, group(1), 6)]);
    next.server([page(1, group(1), 5..=6, false, 8)]);
    assert_eq!(messages(&next.take_all()), [5, 6]);
    next.advance(Duration::from_secs(1));
    assert_eq!(pulls(&mut restart(&saved(&next, first))), [], "it owes nothing any more");
}

#[test]
fn entries_during_a_backoff_delay_no_ack_and_are_recorded_as_owed() {
    for frame in [head(12, group(1), 7, 9), event_of(12, 1, EventKind::Message(group_message(group(1), 7)))] {
        let mut rig = refused(ErrorCode::Unavailable, Some(20_000));
        rig.server([frame]);
        assert_eq!(messages(&rig.take_all()), Vec::<u64>::new());
        rig.advance(Duration::from_secs(1));
        assert_eq!(rig.acks(), [12]);
        assert_eq!(saved(&rig, Saved::default()).owed, [(group(1), Cseq::new(7))].into());
    }
}

#[test]
fn a_head_during_a_retry_triggers_another_pull() {
    let mut rig = refused(ErrorCode::Unavailable, Some(500));
    pulls(&mut rig);
    rig.advance(Duration::from_secs(1));
    assert_eq!(pulls(&mut rig), [(3, group(1), 6)]);
    rig.server([head(12, group(1), 7, 9), page(3, group(1), 5..=6, false, 8)]);
    assert_eq!(pulls(&mut rig), [(4, group(1), 8)]);
}

#[test]
fn a_failed_pull_of_a_change_is_retried_after_a_restart() {
    let mut rig = reader();
    rig.server([head(11, group(1), 4, 7)]);
    rig.take_all();
    rig.refuse(2, ErrorCode::Unavailable, None);
    rig.advance(Duration::from_secs(1));
    assert_eq!(pulls(&mut restart(&saved(&rig, Saved::default()))), [(1, group(1), 6)]);
}

#[test]
fn a_group_that_owes_its_first_message_does_not_begin_with_all_its_history() {
    let saved = Saved { cursor: Some(cursor("k1", 11)), owed: [(group(1), Cseq::new(900))].into(), ..Saved::default() };
    assert_eq!(pulls(&mut restart(&saved)), [(1, group(1), 899)]);
}

#[test]
fn a_group_that_the_user_has_left_since_owes_nothing() {
    let mut rig = refused(ErrorCode::Unavailable, None);
    rig.advance(Duration::from_secs(1));
    let first = saved(&rig, Saved::default());
    let mut next = restart(&first);
    assert_eq!(pulls(&mut next), [(1, group(1), 6)]);
    next.refuse(1, ErrorCode::NotFound, None);
    next.advance(Duration::from_secs(1));
    assert_eq!(saved(&next, first).owed, [].into());
}

#[test]
fn a_group_that_the_user_has_left_is_not_pulled_again() {
    let mut rig = refused(ErrorCode::NotFound, None);
    rig.clear();
    rig.advance(Duration::from_secs(20));
    assert_eq!(pulls(&mut rig), []);
    assert_eq!(rig.session.position.resume(), Some(&cursor("k1", 11)));
}

#[test]
fn a_page_without_progress_is_retried_after_a_backoff() {
    let mut rig = reader();
    rig.server([head(11, group(1), 6, 8)]);
    pulls(&mut rig);
    rig.server([page(2, group(1), 1..=4, true, 6)]);
    assert_eq!(pulls(&mut rig), []);
    rig.advance(Duration::from_millis(200));
    assert_eq!(pulls(&mut rig), [(3, group(1), 6)]);
}

#[test]
fn a_pull_on_a_lost_connection_is_retried_on_the_next() {
    let mut rig = reader();
    rig.server([head(11, group(1), 6, 8)]);
    rig.take_all();
    rig.close(None);
    rig.connect();
    assert_eq!(rig.hello().resume, Some(cursor("k1", 10)), "its messages were not taken");
    rig.clear();
    rig.server([welcome("k1", None), head(11, group(1), 6, 8), live(11)]);
    assert_eq!(pulls(&mut rig), [(1, group(1), 6)]);
    rig.server([page(1, group(1), 5..=6, false, 8)]);
    assert_eq!(messages(&rig.take_all()), [5, 6]);
}

#[test]
fn a_snapshot_sets_the_positions_of_its_groups() {
    let mut rig = Rig::new();
    rig.connect();
    let view = team(40).with(|it| it.last = vec![group_message(group(1), 40)]);
    let snapshot = Snapshot {
        at: Useq::new(9),
        conversations: vec![view],
        next: None,
        shown_to: Default::default(),
        unread: None,
    };
    rig.server([welcome("k1", Some(WhyFresh::New)), ServerFrame::Snapshot(snapshot), live(9)]);
    rig.server([head(10, group(1), 42, 52)]);
    // The event of message 40 is not known; its number is at least 40.
    assert_eq!(pulls(&mut rig), [(1, group(1), 40)]);
    rig.server([page(1, group(1), 31..=35, true, 45)]);
    rig.server([page(2, group(1), 36..=42, false, 52)]);
    let events = rig.take_all();
    assert_eq!(messages(&events), [41, 42]);
    assert!(!events.iter().any(|event| matches!(event, Update::Changed(_))));
}

#[test]
fn a_group_that_the_snapshot_left_out_starts_with_the_messages_since_then() {
    let mut rig = left_out();
    let mut next = restart(&Saved { cursor: Some(cursor("k1", 11)), ..saved(&rig, Saved::default()) });
    next.server([head(12, group(2), 300, 310)]);
    assert_eq!(pulls(&mut next), [(1, group(2), 110)], "also for the next start");

    let message_at = |cseq, ms| group_message(group(1), cseq).with(|it| it.ts = Timestamp::from_millis(ms));
    let messages_of = [(296, 3_000), (297, 7_000), (298, 10_100), (299, 10_200), (300, 1_000)];
    let messages_of = messages_of.map(|(cseq, ms)| message_at(cseq, ms)).to_vec();
    let more = PageMore::Since { more: false, eseq: Eseq::new(310) };
    rig.server([ServerFrame::Answer {
        id: 1,
        answer: Answer::Page { conversation: group(1), messages: messages_of, more, notices: Vec::new() },
    }]);
    assert_eq!(messages(&rig.take_all()), [298, 299, 300], "what told of the group counts whatever its clock said");

    rig.server([head(11, group(1), 301, 311)]);
    assert_eq!(pulls(&mut rig), [(2, group(1), 310)]);
}

#[test]
fn a_restart_resumes_a_group_from_the_last_taken_position() {
    let mut rig = reader();
    rig.server([head(11, group(1), 6, 8)]);
    rig.server([page(2, group(1), 5..=6, false, 8)]);
    rig.emit_all();
    rig.take(1);
    rig.advance(Duration::from_secs(1));
    let saved = saved(&rig, Saved::default());
    assert_eq!(saved.groups[&group(1)], GroupPlace { cseq: Cseq::new(4), eseq: Eseq::new(6) }, "6 was not taken");

    let mut next = Rig::with(saved, |_| {});
    next.connect();
    next.clear();
    let newest = EventKind::Head { conversation: group(1), cseq: Cseq::new(9), eseq: Eseq::new(12) };
    next.server([welcome("k1", None), event_of(15, 5, newest), live(15)]);
    assert_eq!(pulls(&mut next), [(1, group(1), 6)], "a head replaces those before it");
}

#[test]
fn group_positions_are_dropped_when_history_was_rewritten() {
    let mut rig = reader();
    rig.advance(Duration::from_secs(1));
    let before = saved(&rig, Saved::default());
    let mut next = Rig::with(before.clone(), |_| {});
    next.connect();
    next.clear();
    let snapshot = Snapshot {
        at: Useq::new(9),
        conversations: Vec::new(),
        next: None,
        shown_to: Default::default(),
        unread: None,
    };
    next.server([welcome("k7", Some(WhyFresh::Epoch)), ServerFrame::Snapshot(snapshot), live(9)]);
    assert_eq!(saved(&next, before).groups, [].into());
    next.server([head(10, group(1), 3, 4)]);
    assert_eq!(pulls(&mut next), [(1, group(1), 3)], "message 4 was shown, and is lost");
}

#[test]
fn a_client_that_is_closed_with_4301_detects_rewritten_history_by_the_epoch() {
    let mut rig = reader();
    rig.close(Some(4301));
    rig.connect();
    rig.take_all();
    let snapshot = Snapshot {
        at: Useq::new(9),
        conversations: Vec::new(),
        next: None,
        shown_to: Default::default(),
        unread: None,
    };
    rig.server([welcome("k7", Some(WhyFresh::New)), ServerFrame::Snapshot(snapshot), live(9)]);
    assert!(rig.take_all().iter().any(|event| matches!(event, Update::Reset { why: WhyFresh::Epoch, .. })));
    rig.server([head(10, group(1), 3, 4)]);
    assert_eq!(pulls(&mut rig), [(1, group(1), 3)]);
}

#[test]
fn a_head_without_a_new_message_brings_what_has_changed() {
    let mut rig = reader();
    rig.server([head(11, group(1), 4, 7)]);
    assert_eq!(pulls(&mut rig), [(2, group(1), 6)]);
    let deleted = group_message(group(1), 4).with(|it| {
        it.body = None;
        it.rev = 1;
        it.deleted = true;
    });
    let more = PageMore::Since { more: false, eseq: Eseq::new(7) };
    let answer = Answer::Page { conversation: group(1), messages: vec![deleted.clone()], more, notices: Vec::new() };
    rig.server([ServerFrame::Answer { id: 2, answer }]);
    assert_eq!(rig.take_all()[1..], [Update::Changed(deleted)]);
}

#[test]
fn pages_leave_room_for_a_whole_window_while_the_application_takes_nothing() {
    let mut rig = reader();
    rig.server([head(11, group(1), 9_000, 9_002)]);
    while let [(id, _, since)] = pulls(&mut rig)[..] {
        rig.server([page(id, group(1), since - 1..=since + 98, true, since + 100)]);
    }
    rig.server((12..12 + 512).map(event));
    assert!(rig.session.wants_text());
}

#[test]
fn overdue_pulls_do_not_block_other_groups() {
    let mut rig = Rig::live(0);
    rig.server((1..=3).map(|n| head(n, group(n.into()), 5, 5)));
    assert_eq!(pulls(&mut rig).len(), 2);
    rig.advance(Duration::from_millis(250));
    assert_eq!(pulls(&mut rig), [(3, group(3), 4)]);
}

#[test]
fn a_new_member_gets_the_messages_since_joining() {
    let mut rig = Rig::live(9);
    rig.server([event_of(10, 1, EventKind::Conversation(team(40))), head(11, group(1), 43, 50)]);
    assert_eq!(pulls(&mut rig), [(1, group(1), 40)]);
    rig.server([page(1, group(1), 41..=43, false, 50)]);
    assert_eq!(messages(&rig.take_all()), [41, 42, 43]);
}

#[test]
fn a_mailbox_message_waits_for_earlier_pulled_ones() {
    let mut rig = reader();
    rig.server([head(11, group(1), 5, 7)]);
    rig.server([event_of(12, 1, EventKind::Message(group_message(group(1), 6)))]);
    assert_eq!(messages(&rig.take_all()), Vec::<u64>::new());
    pulls(&mut rig);
    rig.server([page(2, group(1), 5..=5, false, 7)]);
    assert_eq!(pulls(&mut rig), [(3, group(1), 7)]);
    rig.server([page(3, group(1), 6..=6, false, 8), event_of(13, 1, EventKind::Message(group_message(group(1), 7)))]);
    assert_eq!(messages(&rig.take_all()), [5, 6, 7]);
}

#[test]
fn two_groups_are_pulled_at_a_time_in_round_robin_order() {
    let mut rig = Rig::live(0);
    rig.server((1..=3).map(|n| head(n, group(n.into()), 5, 5)));
    assert_eq!(pulls(&mut rig), [(1, group(1), 4), (2, group(2), 4)]);
    rig.server([page(1, group(1), 5..=9, true, 9)]);
    assert_eq!(pulls(&mut rig), [(3, group(3), 4)]);
    rig.server([page(2, group(2), 5..=5, false, 5)]);
    assert_eq!(pulls(&mut rig), [(4, group(1), 9)]);
}

#[test]
fn a_pulled_own_message_completes_its_send() {
    let mut rig = reader();
    rig.input(Input::Send { request: 1, to: group(1).into(), body: to_body("hi").unwrap(), re: None });
    let mid = rig.mid(1);
    rig.server([head(11, group(1), 5, 7)]);
    let own = group_message(group(1), 5).with(|it| {
        it.from = user("alice");
        it.mid = Some(mid);
    });
    let more = PageMore::Since { more: false, eseq: Eseq::new(7) };
    let answer = Answer::Page { conversation: group(1), messages: vec![own], more, notices: Vec::new() };
    rig.server([ServerFrame::Answer { id: 3, answer }]);
    assert!(matches!(&rig.sent[..], [(1, Ok(sent))] if sent.mid == mid && sent.cseq.get() == 5), "{:?}", rig.sent);
}

#[test]
fn nothing_is_pulled_after_the_stream_is_dropped() {
    let mut rig = reader();
    rig.server([head(11, group(1), 6, 8)]);
    pulls(&mut rig);
    rig.input(Input::Unheard);
    rig.server([page(2, group(1), 5..=6, true, 8), head(12, group(1), 9, 11)]);
    rig.advance(Duration::from_millis(200));
    assert_eq!(rig.frames, [ClientFrame { ack: Some(Useq::new(12)), message: ClientMessage::Ack }]);
}

#[test]
fn membership_changes_are_reported() {
    let mut rig = Rig::live(9);
    let (by, ts) = (user("carol"), Timestamp::from_millis(5));
    let (change, role) = (MemberChange::Role, Some(MemberRole::Admin));
    let change = |conversation| EventKind::Member { conversation, user: user("bob"), change, role, by: by.clone(), ts };
    rig.server([event_of(10, 1, change(group(1)))]);
    let [Update::Member { conversation, user: member, role, .. }] = &rig.take_all()[..] else { panic!("one event") };
    assert_eq!((*conversation, member, *role), (group(1), &user("bob"), Some(MemberRole::Admin)));
}

/// The snapshot, made at 10 s, left the first group out. A head then announces 300 messages, and the session pulls the
/// last 200 events.
fn left_out() -> Rig {
    let mut rig = Rig::new();
    rig.connect();
    let ServerFrame::Welcome(mut at_ten) = welcome("k1", Some(WhyFresh::New)) else { panic!() };
    at_ten.now = Timestamp::from_millis(10_000);
    let next = Some("more".into());
    let snapshot =
        Snapshot { at: Useq::new(9), conversations: vec![], next, shown_to: Default::default(), unread: None };
    rig.server([ServerFrame::Welcome(at_ten), ServerFrame::Snapshot(snapshot), live(9)]);
    rig.server([head(10, group(1), 300, 310)]);
    assert_eq!(pulls(&mut rig), [(1, group(1), 110)]);
    rig
}

/// A page of the first group, whose messages after the seventh were sent since that snapshot.
fn page_around_snapshot(id: u32, cseqs: impl Iterator<Item = u64>, eseq: u64) -> ServerFrame {
    let ts = |cseq| Timestamp::from_millis(if cseq > 7 { 11_000 } else { 1_000 });
    let messages = cseqs.map(|cseq| group_message(group(1), cseq).with(|it| it.ts = ts(cseq))).collect();
    let more = PageMore::Since { more: true, eseq: Eseq::new(eseq) };
    ServerFrame::Answer { id, answer: Answer::Page { conversation: group(1), messages, more, notices: Vec::new() } }
}

#[test]
fn a_group_that_the_snapshot_left_out_is_searched_back_to_the_snapshot() {
    let mut rig = left_out();
    rig.server([page_around_snapshot(1, [3].into_iter().chain(101..200), 210)]);
    assert_eq!(pulls(&mut rig), [(2, group(1), 0)], "the third is there for a reaction that was taken back");
    rig.server([page_around_snapshot(2, 1..=100, 110)]);
    assert_eq!(messages(&rig.take_all()), (8..=100).collect::<Vec<_>>());
}
