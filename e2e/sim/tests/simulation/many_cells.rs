//! The measurements of `cargo sim cells`, at sizes that take seconds.

use std::time::Duration;

use e2e_sim::machine::Seed;
use e2e_sim::many_cells::{chat, control};

/// Every process has sessions at every cell, so there are four times as many links among twice as many cells. Both sizes are
/// above ten, where leaders start to visit witnesses.
#[test]
#[ignore = "long"]
fn idle_traffic_per_process_is_flat_and_a_move_costs_in_proportion_to_the_cells() {
    let [small, large] = [12, 24].map(|cells| control(cells, 100, Seed(1)).unwrap());

    let [idle_small, idle_large] = [&small, &large].map(|run| run.idle.rate(run.cells).0["gossip"].bytes);
    assert!(idle_large < 1.3 * idle_small, "{idle_small} and {idle_large} bytes per second");
    let [move_small, move_large] = [&small, &large].map(|run| run.caused_by_move().total().frames);
    assert!(move_small > 0.0 && move_large < 2.6 * move_small, "{move_small} and {move_large} messages");
}

#[test]
fn every_message_of_the_measured_chat_is_delivered() {
    let chat = chat(4, Duration::from_secs(1), Seed(1), || Duration::ZERO).unwrap();

    assert_eq!(chat.delivered, 400);
    assert!(chat.traffic.traffic.0["commands"].frames > 0.0, "no message crossed cells");
}
