//! Commands for homes that are down do not use up the session's limits.

use std::num::NonZeroU32;

use super::*;
use crate::home::Outage;
use crate::session::limits::{COMMAND_TIMEOUT_MS, HOME_RETRY_MS, STRANDED_CHECK_MS, STRANDED_MAX, UNROUTABLE_AFTER_MS};

const KEPT: u32 = STRANDED_MAX as u32;

pub(super) fn lose_bobs_conversation(fixture: &mut Fixture) {
    fixture.environment.outage = Arc::new(|key| (key == with_bob().home()).then_some(Outage(None)));
}

/// A user whose conversation with alice has a different home from bob's.
fn other_user() -> String {
    let is_elsewhere = |name: &String| ConversationId::direct(&user("alice"), &user(name)).home() != with_bob().home();
    (0..).map(|number| format!("u{number}")).find(is_elsewhere).unwrap()
}

fn unavailable(ids: std::ops::Range<u32>) -> Vec<String> {
    ids.map(|id| format!("err {id} unavailable")).collect()
}

#[test]
fn the_oldest_commands_stay_when_their_home_goes_down() {
    let mut fixture = Fixture::live_at(0);
    (0..40).for_each(|id| fixture.text(&send(id, "bob")));
    (40..60).for_each(|id| fixture.text(&send(id, &other_user())));
    fixture.advance(3_000);
    assert_eq!(fixture.frames(), [""; 0], "slow is not down");

    lose_bobs_conversation(&mut fixture);
    fixture.advance(STRANDED_CHECK_MS);
    assert_eq!(fixture.frames(), unavailable(KEPT..40));
    fixture.home_messages();
    fixture.reset(&[with_bob().home()]);
    assert_eq!(fixture.requests(), Vec::from_iter(1..=u64::from(KEPT)));
}

#[test]
fn further_ones_are_refused_at_once_and_take_nothing_of_the_users_rate() {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.user_rates = Some(crate::Rates::new(NonZeroU32::MIN));
    lose_bobs_conversation(&mut fixture);
    fixture.text(&send(0, "bob"));
    fixture.advance(STRANDED_CHECK_MS);
    (1..100).for_each(|id| fixture.text(&send(id, "bob")));
    assert_eq!(fixture.frames(), unavailable(KEPT..100));
    assert_eq!(fixture.requests().len(), STRANDED_MAX);

    fixture.text(&send(100, &other_user()));
    assert_eq!(fixture.requests(), [101]);
}

#[test]
fn a_home_that_may_be_back_has_a_moment_to_show_it() {
    let mut fixture = Fixture::live_at(0);
    lose_bobs_conversation(&mut fixture);
    (0..40).for_each(|id| fixture.text(&send(id, "bob")));
    fixture.advance(STRANDED_CHECK_MS - 1);
    assert_eq!((fixture.frames().len(), fixture.requests().len()), (0, 40));
}

#[test]
fn a_cell_that_stays_down_does_not_keep_another_from_showing_that_it_is_back() {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.outage =
        Arc::new(|key| Some(Outage((key == with_bob().home()).then(|| "c1".parse().unwrap()))));
    (0..KEPT).for_each(|id| fixture.text(&send(id, "bob")));
    fixture.advance(3_000);
    fixture.home_messages();
    (KEPT..KEPT + 20).for_each(|id| fixture.text(&send(id, &other_user())));
    assert_eq!((fixture.frames().len(), fixture.requests().len()), (0, 20));
}

#[test]
fn their_pages_leave_room_for_others() {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.outage = Arc::new(|_| Some(Outage(None)));
    (0..40).for_each(|id| fixture.text(&history(id)));
    fixture.advance(3_000);
    assert_eq!(fixture.requests().len(), STRANDED_MAX);

    fixture.environment.outage = Arc::new(|_| None);
    fixture.text(&history(40));
    assert_eq!(fixture.requests(), [41]);
}

fn group(number: u32) -> ConversationId {
    ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(number.into()))
}

fn history_of_group(id: u32, number: u32) -> String {
    json!({"t": "hist", "id": id, "conv": group(number).to_string()}).to_string()
}

/// Each of `cells` groups has its own cell, which is down, and `KEPT` pages were requested from each.
fn with_pages_for_lost_cells(cells: u32) -> Fixture {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.outage = Arc::new(move |key| {
        let cell = (0..cells).find(|number| group(*number).home() == key)?;
        Some(Outage(Some(format!("c{cell}").parse().unwrap())))
    });
    (0..cells * KEPT).for_each(|id| fixture.text(&history_of_group(id, id / KEPT)));
    fixture
}

#[test]
fn the_pages_of_many_cells_leave_room_for_others() {
    for cells in [4, 16] {
        let mut fixture = with_pages_for_lost_cells(cells);
        fixture.advance(3_000);
        fixture.home_messages();
        fixture.text(&history(100));
        assert_eq!(fixture.requests(), [u64::from(cells * KEPT) + 1], "{cells} cells");
    }
}

#[test]
fn many_cells_share_the_slots_and_another_still_gets_its_grace_period() {
    let mut fixture = with_pages_for_lost_cells(4);
    fixture.advance(3_000);
    assert_eq!(fixture.frames(), [2..4, 6..8, 10..12, 14..16].map(unavailable).concat());
    fixture.text(&history_of_group(16, 3));
    assert_eq!(fixture.frames(), unavailable(16..17), "the last cell is known to be down, like the first");

    let others = fixture.environment.outage.clone();
    fixture.environment.outage = Arc::new(move |key| others(key).or(Some(Outage(None))));
    fixture.home_messages();
    (20..30).for_each(|id| fixture.text(&send(id, "bob")));
    fixture.advance(STRANDED_CHECK_MS - 1);
    assert_eq!((fixture.frames().len(), fixture.requests().len()), (0, 10));
}

/// Rejects all commands as misrouted, as a source with a frozen range does.
fn reject_all(fixture: &mut Fixture, for_ms: u64) {
    for _ in 0..for_ms.div_ceil(HOME_RETRY_MS) {
        fixture.requests().into_iter().for_each(|request| fixture.home(failed(request, ErrorCode::Unavailable, true)));
        fixture.advance(HOME_RETRY_MS);
    }
}

#[test]
fn a_range_that_stays_frozen_counts_as_down_until_it_has_an_owner() {
    let mut fixture = Fixture::live_at(0);
    (0..40).for_each(|id| fixture.text(&send(id, "bob")));
    reject_all(&mut fixture, UNROUTABLE_AFTER_MS);
    assert_eq!(fixture.frames(), [""; 0], "a slow hand-over is no error");
    reject_all(&mut fixture, STRANDED_CHECK_MS);
    fixture.text(&send(40, "bob"));
    fixture.text(&send(41, &other_user()));
    assert_eq!(fixture.frames(), unavailable(KEPT..41));

    fixture.reset(&[with_bob().home()]);
    (42..60).for_each(|id| fixture.text(&send(id, "bob")));
    assert_eq!(fixture.frames(), [""; 0]);
}

#[test]
fn a_key_stays_unroutable_after_all_its_commands_have_expired() {
    let mut fixture = Fixture::live_at(0);
    (0..KEPT).for_each(|id| fixture.text(&send(id, "bob")));
    fixture.text(&send(KEPT, &other_user()));
    reject_all(&mut fixture, COMMAND_TIMEOUT_MS);
    assert_eq!(fixture.frames().len(), STRANDED_MAX + 1);
    fixture.home_messages();

    (10..30).for_each(|id| fixture.text(&send(id, &other_user())));
    fixture.advance(STRANDED_CHECK_MS);
    assert_eq!(fixture.frames(), unavailable(10 + KEPT..30));

    let first = fixture.requests()[0];
    fixture.home(done(first));
    (30..50).for_each(|id| fixture.text(&send(id, "bob")));
    fixture.advance(STRANDED_CHECK_MS);
    assert_eq!(fixture.frames(), ["ok 10"], "one answer shows that the range is back");
}

#[test]
fn a_short_freeze_is_no_error_for_commands_that_have_waited_for_long() {
    let mut fixture = Fixture::live_at(0);
    (0..40).for_each(|id| fixture.text(&send(id, "bob")));
    fixture.advance(UNROUTABLE_AFTER_MS);
    reject_all(&mut fixture, 1_000);
    assert_eq!(fixture.frames(), [""; 0]);
}

#[test]
fn a_frozen_range_does_not_block_the_other_ranges_of_a_source_that_appears_down() {
    let mut fixture = Fixture::live_at(0);
    (0..KEPT).for_each(|id| fixture.text(&send(id, "bob")));
    reject_all(&mut fixture, UNROUTABLE_AFTER_MS + STRANDED_CHECK_MS);
    fixture.environment.outage = Arc::new(|_| Some(Outage(Some("c0".parse().unwrap()))));
    fixture.home_messages();
    fixture.text(&send(KEPT, &other_user()));
    assert_eq!((fixture.frames().len(), fixture.requests()), (0, vec![u64::from(KEPT) + 1]));
}
