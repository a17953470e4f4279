//! Acks: cumulative, never beyond what this connection was sent.

use super::*;

fn acknowledge(upto: u64) -> (PlacementKey, ToHome) {
    (key("alice"), ToHome::Acknowledge { session: ID, upto: Useq::new(upto) })
}

#[test]
fn an_ack_is_forwarded_only_when_it_rises() {
    let mut fixture = Fixture::live_at(5);
    fixture.home(events([6, 7]));
    fixture.text("{\"t\":\"ack\",\"u\":6}");
    assert_eq!(fixture.home_messages(), [acknowledge(6)]);
    fixture.text("{\"t\":\"ack\",\"u\":6}\n{\"a\":5}");
    assert_eq!(fixture.home_messages(), []);
    fixture.text("{\"t\":\"ping\",\"id\":1,\"a\":7}");
    assert_eq!(fixture.home_messages(), [acknowledge(7)]);
}

#[test]
fn only_the_last_ack_of_a_step_is_forwarded() {
    let mut fixture = Fixture::live_at(0);
    fixture.home(events(1..=9));
    fixture.text("{\"a\":1}\n{\"a\":2}\n{\"a\":9}");
    assert_eq!(fixture.home_messages(), [acknowledge(9)]);
}

#[test]
fn a_snapshot_and_a_cursor_count_as_acked() {
    let mut fixture = Fixture::live_at(5);
    fixture.text("{\"t\":\"ack\",\"u\":5}");
    assert_eq!(fixture.home_messages(), []);

    let mut fixture = Fixture::connected();
    fixture.text(&hello(&valid_token(), Some(("k1", 5))));
    fixture.home(resumed(1, 9));
    fixture.home_messages();
    fixture.text("{\"t\":\"ack\",\"u\":5}");
    assert_eq!(fixture.home_messages(), []);
    fixture.assert_open();
}

#[test]
fn acks_before_live_open_the_window() {
    let mut fixture = Fixture::opening();
    fixture.home(fresh(1, 0, 1000));
    fixture.home(events(1..=512));
    fixture.text("{\"a\":512}");
    assert_eq!(fixture.home_messages(), [acknowledge(512)]);
}

#[test]
fn an_ack_above_what_was_sent_is_refused_with_the_command_that_carries_it() {
    let mut fixture = Fixture::live_at(5);
    fixture.text("{\"t\":\"ack\",\"u\":6}");
    assert_eq!(fixture.frames(), ["err null bad_request"]);
    let with_ack = send(3, "bob").replacen('{', "{\"a\":6,", 1);
    fixture.text(&with_ack);
    assert_eq!(fixture.frames(), ["err 3 bad_request"]);
    fixture.text("{\"t\":\"dance\",\"id\":4,\"a\":6}");
    assert_eq!(fixture.frames(), ["err 4 bad_request"]);
    assert_eq!(fixture.home_messages(), []);
    fixture.assert_open();
}

#[test]
fn an_ack_beside_an_unknown_command_counts() {
    let mut fixture = Fixture::live_at(0);
    fixture.home(events([1]));
    fixture.text("{\"t\":\"dance\",\"id\":4,\"a\":1}");
    assert_eq!(fixture.home_messages(), [acknowledge(1)]);
}
