//! Clients on gateways without storage lose nothing while gateways and replicas fail, ranges move and cells are restored.

use std::collections::BTreeSet;

use e2e_sim::plan::{GatewayFault, GatewayFaultKind, GatewayPlan, Plan, Sizes};
use e2e_sim::reached::Reached;
use e2e_sim::restore::{self, Scenario};
use e2e_sim::simulation::{self, TraceMode};

fn seeds() -> std::ops::Range<u64> {
    if std::env::var_os("LONG").is_some() { 1..101 } else { 1..7 }
}

#[test]
fn clients_on_gateways_lose_nothing_through_faults_and_moves() {
    let (mut moves, mut sessions, mut faults) = (0, 0, BTreeSet::new());
    for seed in seeds() {
        let outcome = simulation::run(&Plan::of(seed).with_gateways(), &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "cargo sim replay --trace --gateways --seed {seed}");
        moves += outcome.reached.of(Reached::RangeMoved);
        sessions += outcome.gateway_sessions;
        faults.extend(outcome.faults);
    }
    assert!(moves > 0 && sessions > 0, "{moves} moves, {sessions} sessions");
    assert!(GatewayFaultKind::ALL.iter().all(|fault| faults.contains(fault.kind())), "{faults:?}");
}

#[test]
#[ignore = "long"]
fn gateways_follow_restores() {
    for seed in seeds() {
        let outcome = restore::run(&Scenario::of(seed).with_gateways(), &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "restore scenario {seed} with gateways");
    }
}

#[test]
fn a_gateway_that_reaches_no_cell_becomes_unready_and_disconnects_its_clients() {
    // The gateway must have clients by then.
    let faults = vec![GatewayFault { after_ms: 5_000, for_ms: 40_000, what: GatewayFaultKind::CutOff }];
    let gateways = vec![GatewayPlan { faults, ..GatewayPlan::default() }];
    let plan = Plan::without_faults(1, Sizes { gateways, users: 6, chaos_ms: 5_000, ..Sizes::typical() });
    let logs = "cell_server=warn,e2e_sim::client::tap=trace".into();
    let outcome = simulation::run(&plan, &TraceMode::Verbose { logs });
    assert_eq!(outcome.findings, []);
    let first = |words: &str| outcome.trace.iter().position(|line| line.contains(words)).expect(words);
    let order = ["is cut off from", r#""t":"goaway""#, r#"unready: Some("no cell accepts"#].map(first);
    assert!(order.is_sorted(), "{order:?}");
}

#[test]
#[ignore = "long"]
fn gateways_serve_through_a_rolling_upgrade() {
    let mut plan = Plan { faults: Vec::new(), ..Plan::of(1).with_rollout() };
    plan.sizes.gateways = vec![GatewayPlan::default()];
    let outcome = simulation::run(&plan, &TraceMode::Silent);
    assert_eq!(outcome.findings, []);
    assert!(outcome.gateway_sessions > 0);
}

#[test]
#[ignore = "long"]
fn a_run_with_gateways_replays_by_its_seed() {
    let [first, second] =
        [(); 2].map(|()| simulation::run(&Plan::of(1).with_cells(2).with_gateways(), &TraceMode::Silent).hash);
    assert_eq!(first, second);
}
