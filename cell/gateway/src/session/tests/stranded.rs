//! Commands for homes that are down do not use up the session's limits.

use std::num::NonZeroU32;

use super::*;
use crate::home::Outage;
use crate::session::limits::{ANSWER_MS, HOME_RETRY_MS, STRANDED_LOOK_MS, STRANDED_MAX, TURNED_AWAY_MS};

const KEPT: u32 = STRANDED_MAX as u32;

pub(super) fn lose_bobs_conversation(rig: &mut Rig) {
    rig.environment.outage = Arc::new(|key| (key == with_bob().home()).then_some(Outage(None)));
}

/// A user whose conversation with alice has a different home from bob's.
fn somebody_else() -> String {
    let is_elsewhere = |name: &String| ConversationId::direct(&user("alice"), &user(name)).home() != with_bob().home();
    (0..).map(|number| format!("u{number}")).find(is_elsewhere).unwrap()
}

fn unavailable(ids: std::ops::Range<u32>) -> Vec<String> {
    ids.map(|id| format!("err {id} unavailable")).collect()
}

#[test]
fn of_those_that_wait_when_their_home_goes_down_the_oldest_stay() {
    let mut rig = Rig::live_at(0);
    (0..40).for_each(|id| rig.text(&send(id, "bob")));
    (40..60).for_each(|id| rig.text(&send(id, &somebody_else())));
    rig.pass(3_000);
    assert_eq!(rig.frames(), [""; 0], "slow is not down");

    lose_bobs_conversation(&mut rig);
    rig.pass(STRANDED_LOOK_MS);
    assert_eq!(rig.frames(), unavailable(KEPT..40));
    rig.home_messages();
    rig.reset(&[with_bob().home()]);
    assert_eq!(rig.requests(), Vec::from_iter(1..=u64::from(KEPT)));
}

#[test]
fn further_ones_are_refused_at_once_and_take_nothing_of_the_users_rate() {
    let mut rig = Rig::live_at(0);
    rig.environment.user_rates = Some(crate::Rates::new(NonZeroU32::MIN));
    lose_bobs_conversation(&mut rig);
    rig.text(&send(0, "bob"));
    rig.pass(STRANDED_LOOK_MS);
    (1..100).for_each(|id| rig.text(&send(id, "bob")));
    assert_eq!(rig.frames(), unavailable(KEPT..100));
    assert_eq!(rig.requests().len(), STRANDED_MAX);

    rig.text(&send(100, &somebody_else()));
    assert_eq!(rig.requests(), [101]);
}

#[test]
fn a_home_that_may_be_back_has_a_moment_to_show_it() {
    let mut rig = Rig::live_at(0);
    lose_bobs_conversation(&mut rig);
    (0..40).for_each(|id| rig.text(&send(id, "bob")));
    rig.pass(STRANDED_LOOK_MS - 1);
    assert_eq!((rig.frames().len(), rig.requests().len()), (0, 40));
}

#[test]
fn a_cell_that_stays_down_does_not_keep_another_from_showing_that_it_is_back() {
    let mut rig = Rig::live_at(0);
    rig.environment.outage = Arc::new(|key| Some(Outage((key == with_bob().home()).then(|| "c1".parse().unwrap()))));
    (0..KEPT).for_each(|id| rig.text(&send(id, "bob")));
    rig.pass(3_000);
    rig.home_messages();
    (KEPT..KEPT + 20).for_each(|id| rig.text(&send(id, &somebody_else())));
    assert_eq!((rig.frames().len(), rig.requests().len()), (0, 20));
}

#[test]
fn their_pages_leave_room_for_others() {
    let mut rig = Rig::live_at(0);
    rig.environment.outage = Arc::new(|_| Some(Outage(None)));
    (0..40).for_each(|id| rig.text(&history(id)));
    rig.pass(3_000);
    assert_eq!(rig.requests().len(), STRANDED_MAX);

    rig.environment.outage = Arc::new(|_| None);
    rig.text(&history(40));
    assert_eq!(rig.requests(), [41]);
}

fn group(number: u32) -> ConversationId {
    ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(number.into()))
}

fn history_of_group(id: u32, number: u32) -> String {
    json!({"t": "hist", "id": id, "conv": group(number).to_string()}).to_string()
}

/// Each of `cells` groups has its own cell, which is down, and `KEPT` pages were requested from each.
fn with_pages_for_lost_cells(cells: u32) -> Rig {
    let mut rig = Rig::live_at(0);
    rig.environment.outage = Arc::new(move |key| {
        let cell = (0..cells).find(|number| group(*number).home() == key)?;
        Some(Outage(Some(format!("c{cell}").parse().unwrap())))
    });
    (0..cells * KEPT).for_each(|id| rig.text(&history_of_group(id, id / KEPT)));
    rig
}

#[test]
fn the_pages_of_many_cells_leave_room_for_others() {
    for cells in [4, 16] {
        let mut rig = with_pages_for_lost_cells(cells);
        rig.pass(3_000);
        rig.home_messages();
        rig.text(&history(100));
        assert_eq!(rig.requests(), [u64::from(cells * KEPT) + 1], "{cells} cells");
    }
}

#[test]
fn many_cells_share_the_places_and_one_more_has_its_moment_too() {
    let mut rig = with_pages_for_lost_cells(4);
    rig.pass(3_000);
    assert_eq!(rig.frames(), [2..4, 6..8, 10..12, 14..16].map(unavailable).concat());
    rig.text(&history_of_group(16, 3));
    assert_eq!(rig.frames(), unavailable(16..17), "the last cell is known to be down, like the first");

    let others = rig.environment.outage.clone();
    rig.environment.outage = Arc::new(move |key| others(key).or(Some(Outage(None))));
    rig.home_messages();
    (20..30).for_each(|id| rig.text(&send(id, "bob")));
    rig.pass(STRANDED_LOOK_MS - 1);
    assert_eq!((rig.frames().len(), rig.requests().len()), (0, 10));
}

/// Rejects all commands as misrouted, as a source with a frozen range does.
fn turn_all_away(rig: &mut Rig, for_ms: u64) {
    for _ in 0..for_ms.div_ceil(HOME_RETRY_MS) {
        rig.requests().into_iter().for_each(|request| rig.home(failed(request, ErrorCode::Unavailable, true)));
        rig.pass(HOME_RETRY_MS);
    }
}

#[test]
fn a_range_that_stays_frozen_counts_as_down_until_it_has_an_owner() {
    let mut rig = Rig::live_at(0);
    (0..40).for_each(|id| rig.text(&send(id, "bob")));
    turn_all_away(&mut rig, TURNED_AWAY_MS);
    assert_eq!(rig.frames(), [""; 0], "a slow hand-over is no error");
    turn_all_away(&mut rig, STRANDED_LOOK_MS);
    rig.text(&send(40, "bob"));
    rig.text(&send(41, &somebody_else()));
    assert_eq!(rig.frames(), unavailable(KEPT..41));

    rig.reset(&[with_bob().home()]);
    (42..60).for_each(|id| rig.text(&send(id, "bob")));
    assert_eq!(rig.frames(), [""; 0]);
}

#[test]
fn it_is_not_learnt_anew_for_a_conversation_whose_commands_have_all_gone() {
    let mut rig = Rig::live_at(0);
    (0..KEPT).for_each(|id| rig.text(&send(id, "bob")));
    rig.text(&send(KEPT, &somebody_else()));
    turn_all_away(&mut rig, ANSWER_MS);
    assert_eq!(rig.frames().len(), STRANDED_MAX + 1);
    rig.home_messages();

    (10..30).for_each(|id| rig.text(&send(id, &somebody_else())));
    rig.pass(STRANDED_LOOK_MS);
    assert_eq!(rig.frames(), unavailable(10 + KEPT..30));

    let first = rig.requests()[0];
    rig.home(done(first));
    (30..50).for_each(|id| rig.text(&send(id, "bob")));
    rig.pass(STRANDED_LOOK_MS);
    assert_eq!(rig.frames(), ["ok 10"], "one answer shows that the range is back");
}

#[test]
fn a_short_freeze_is_no_error_for_commands_that_have_waited_for_long() {
    let mut rig = Rig::live_at(0);
    (0..40).for_each(|id| rig.text(&send(id, "bob")));
    rig.pass(TURNED_AWAY_MS);
    turn_all_away(&mut rig, 1_000);
    assert_eq!(rig.frames(), [""; 0]);
}

#[test]
fn a_frozen_range_keeps_nothing_from_the_others_of_a_source_that_has_said_nothing_else() {
    let mut rig = Rig::live_at(0);
    (0..KEPT).for_each(|id| rig.text(&send(id, "bob")));
    turn_all_away(&mut rig, TURNED_AWAY_MS + STRANDED_LOOK_MS);
    rig.environment.outage = Arc::new(|_| Some(Outage(Some("c0".parse().unwrap()))));
    rig.home_messages();
    rig.text(&send(KEPT, &somebody_else()));
    assert_eq!((rig.frames().len(), rig.requests()), (0, vec![u64::from(KEPT) + 1]));
}
