//! Requests outside the cluster's spec: concurrent moves, reverting a move, and recovery.

use cell_types::{KeyRange, MovePhase, MoveStatus, Space};
use serde_json::{Value, json};

use crate::fault::{Fault, Mode};
use crate::life::{Operator, in_its_time};

/// Creates two cells with manual balancing, of which c1 owns the first keys.
async fn two_cells() -> Operator {
    let operator = Operator::settled(r#"{"cells":2}"#).await;
    operator.wish(r#"{"cells":2,"balance":"manual"}"#);
    operator
}

fn status(operator: &Operator, kind: &str, name: &str) -> Value {
    operator.server.way().kubernetes.api.get(kind, name).unwrap()["status"].clone()
}

#[test]
fn the_way_back_of_a_later_move_ends_where_the_earlier_one_left_the_range() {
    in_its_time(async {
        let mut operator = two_cells().await;
        operator.ask_for_move("first", "c0");
        operator.ask_for_move("second", "c1");
        operator.look_often(40).await;
        let second = status(&operator, "rangemoves", "second");
        assert_eq!((&second["phase"], &second["origins"][0]["cell"]), (&json!("Done"), &json!("c0")), "{second}");
    });
}

#[test]
fn a_way_back_that_began_in_time_is_gone_to_its_end() {
    for (looks_in_time, phase) in [(0, "Done"), (1, "WentBack")] {
        in_its_time(async {
            let mut operator = two_cells().await;
            operator.move_range("Go");
            operator.look_often(20).await;
            operator.move_range("Back");
            operator.look_often(looks_in_time).await;
            let long_ago = |wanted: &mut Value| wanted["status"]["doneAt"] = json!("1969-01-01T00:00:00Z");
            operator.server.way().kubernetes.api.change("rangemoves", "wanted", long_ago);
            operator.look_often(20).await;
            assert_eq!(status(&operator, "rangemoves", "wanted")["phase"], phase);
        });
    }
}

#[test]
fn a_cell_that_is_taken_offline_says_that_a_range_is_on_its_way_before_it_knows_itself() {
    in_its_time(async {
        let mut operator = two_cells().await;
        let begun = |range: &KeyRange| MoveStatus {
            range: *range,
            to: "c0".parse().unwrap(),
            phase: MovePhase::Copying,
            permille: 0,
        };
        if let Some(c1) = operator.server.way().kubernetes.cells.cells.get_mut(&"c1".parse().unwrap()) {
            c1.moves = c1.ranges.keys().take(1).map(begun).collect();
        }
        let offline = |cell: &mut Value| cell["spec"]["offline"] = json!(true);
        operator.server.way().kubernetes.api.change("chatcells", "demo-c0", offline);
        operator.look().await;
        let cell = operator.server.way().kubernetes.api.get("chatcells", "demo-c0").cloned().unwrap();
        assert_eq!((&cell["status"]["observedGeneration"], &cell["status"]["arriving"]), (&json!(2), &json!(1)));
    });
}

#[test]
fn a_move_to_a_nearly_full_cell_says_that_it_waits_for_a_person() {
    in_its_time(async {
        let mut operator = two_cells().await;
        operator.ask_for_move("wanted", "c0");
        for (used_bytes, phase, words) in [(999, "Blocked", "nearly full"), (1, "Done", "c0 owns the range")] {
            operator.server.way().kubernetes.cells.space = Some(Space { used_bytes, size_bytes: 1_000 });
            operator.look_often(20).await;
            let wanted = status(&operator, "rangemoves", "wanted");
            assert!(wanted["phase"] == phase && wanted["message"].as_str().unwrap().contains(words), "{wanted}");
        }
    });
}

#[test]
fn one_order_to_recover_does_not_stand_for_several() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let order = |cell: &mut Value| cell["spec"]["recovery"] = json!({ "incarnation": 5 });
        operator.server.way().kubernetes.api.change("chatcells", "demo-c0", order);
        operator.look_often(2).await;
        let why = status(&operator, "chatcells", "demo-c0")["notRecovered"].to_string();
        assert!(why.contains("must be 2"), "{why}");
    });
}

/// Delays the last write of the reconciliation that follows `request`, so that it arrives after `correct`.
async fn corrected_meanwhile(ask: impl Fn(&Operator), correct: impl Fn(&Operator)) -> Operator {
    let looked = async |fault: Option<Fault>| {
        let mut operator = two_cells().await;
        operator.look_often(2).await;
        ask(&operator);
        operator.server.way().fault = fault;
        operator.look().await;
        operator
    };
    let last_write = *looked(None).await.server.way().writes.last().unwrap();
    let operator = looked(Some(Fault { at: last_write, mode: Mode::Late })).await;
    let late = operator.server.way().late.take().expect("both lives are alike");
    correct(&operator);
    operator.server.way().kubernetes.api.answer(&late);
    operator
}

#[test]
fn a_move_that_is_made_anew_does_not_get_the_refusal_of_the_former_one() {
    in_its_time(async {
        let correct = |operator: &Operator| {
            operator.server.way().kubernetes.api.remove("rangemoves", "wanted");
            operator.ask_for_move("wanted", "c0");
        };
        let mut operator = corrected_meanwhile(|operator| operator.ask_for_move("wanted", "no cell"), correct).await;
        operator.look_often(20).await;
        assert_eq!(status(&operator, "rangemoves", "wanted")["phase"], "Done");
    });
}

#[test]
fn a_corrected_order_to_recover_is_not_withdrawn_in_place_of_the_former_one() {
    in_its_time(async {
        let order = |incarnation: u32| {
            move |operator: &Operator| {
                let order = |cell: &mut Value| cell["spec"]["recovery"] = json!({ "incarnation": incarnation });
                operator.server.way().kubernetes.api.change("chatcells", "demo-c0", order);
            }
        };
        let operator = corrected_meanwhile(order(5), order(2)).await;
        let cell = operator.server.way().kubernetes.api.get("chatcells", "demo-c0").cloned().unwrap();
        assert_eq!(cell["spec"]["recovery"]["incarnation"], 2);
    });
}
