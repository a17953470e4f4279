//! Tests the checker: it detects each planted bug of the fake server, and passes a correct server through any
//! disruption.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, its helpers too")]

mod fake;

use std::time::Duration;

use e2e_load::chat::{Config, Load, Report, Run, Senders, run};
use e2e_load::check::Kind;
use e2e_load::net::Target;
use fake::{Behavior, Bug, FakeServer, KEY};

fn config(server: &FakeServer) -> Config {
    let target = Target::new(server.urls(), KEY).unwrap();
    Config {
        seconds: 2.0,
        messages_per_sender: Some(150),
        devices: 2,
        senders: Senders::Both,
        load: Load::Closed { inflight: 4 },
        answer_limit_ms: 1_000,
        tail_limit_ms: 1_000,
        backoff_max_ms: 20,
        ..Config::new(target, "t", 3)
    }
}

async fn report_on(behavior: Behavior, change: impl FnOnce(&mut Config)) -> Report {
    let server = FakeServer::start(behavior, 2).await;
    let mut config = config(&server);
    change(&mut config);
    run(config).await.unwrap()
}

/// For tests that count every message: the time limit must not end the run first, even if the machine stalls.
fn ends_by_count(config: &mut Config) {
    config.seconds = 60.0;
}

/// Runs against a server that has this bug and regularly breaks connections.
async fn run_with_bug(bug: Bug) -> Report {
    report_on(Behavior { bug: Some(bug), breaks_every: Some(101), ..Behavior::default() }, |_| {}).await
}

#[track_caller]
fn assert_detected(report: &Report, kinds: &[Kind]) {
    for kind in kinds {
        assert!(report.violations.count(*kind) > 0, "{kind:?} was not seen, but {:#?}", report.violations);
    }
}

#[tokio::test]
async fn a_correct_server_passes() {
    let report = report_on(Behavior::default(), ends_by_count).await;
    report.assert_clean();
    assert_eq!((report.total.sent, report.total.acked, report.total.done), (900, 900, 900));
    assert_eq!((report.total.delivered, report.total.echoed), (1800, 1800));
    assert_eq!((report.history.conversations, report.history.messages), (3, 900));
    assert_eq!((report.total.retries, report.unanswered), (0, 0));
}

#[tokio::test]
async fn a_correct_server_passes_through_broken_connections_refusals_and_goaways() {
    let behavior =
        Behavior { breaks_every: Some(37), refuses_every: Some(23), goaway_after: Some(29), ..Behavior::default() };
    let report = report_on(behavior, ends_by_count).await;
    report.assert_clean();
    assert_eq!((report.total.acked, report.total.done, report.history.messages), (900, 900, 900));
    let total = report.total;
    assert!(total.reconnects > 0 && total.resumed > 0 && total.retries > 0 && total.goaways > 0, "{total:?}");
    assert!(total.acked_again > 0, "{total:?}");
    assert!(report.errors.contains_key("unavailable") && report.errors.contains_key("out_of_order"));
}

#[tokio::test]
async fn a_run_can_break_all_connections_and_reports_the_time_to_reconnect() {
    let report = report_on(Behavior::default(), |config| {
        config.messages_per_sender = None;
        config.break_at_seconds = Some(1.0);
    })
    .await;
    report.assert_clean();
    let summary = report.summary();
    assert_eq!((report.total.reconnects, summary.lost_to_live.count), (12, 12));
    assert!(summary.lost_to_live.max_ms < 900.0, "{:?}", summary.lost_to_live);
}

#[tokio::test]
async fn a_correct_server_passes_when_all_connections_break_at_once() {
    let server = FakeServer::start(Behavior::default(), 2).await;
    let run = Run::connect(Config { messages_per_sender: None, ..config(&server) }).await.unwrap();
    run.start();
    let mut progress = run.progress();
    let stopper = run.stopper();
    let breaker = async {
        for round in 1..=5_u64 {
            let enough = progress.wait_for(|progress| progress.counters.acked > round * 200).await;
            enough.expect("the run goes on");
            server.cut_all();
        }
        stopper.stop();
    };
    let (report, ()) = tokio::join!(run.finish(), breaker);
    report.assert_clean();
    assert!(report.total.resumed >= 12 && report.total.fresh == 12, "{:?}", report.total);
}

#[tokio::test]
async fn devices_that_cannot_reconnect_are_detected_with_nothing_in_transit() {
    let server = FakeServer::start(Behavior { bug: Some(Bug::DropsEveryResume), ..Behavior::default() }, 2).await;
    let run = Run::connect(Config { seconds: 0.2, ..config(&server) }).await.unwrap();
    run.progress().wait_for(|progress| progress.live == 12).await.unwrap();
    server.cut_all();
    run.progress().wait_for(|progress| progress.live == 0).await.unwrap();
    run.start();
    assert_detected(&run.finish().await, &[Kind::TimedOut]);
}

#[tokio::test]
async fn an_open_loop_keeps_its_schedule() {
    let (open, began) = (Load::Open { inflight: 16, per_sender_per_s: 50.0 }, tokio::time::Instant::now());
    let report = report_on(Behavior::default(), |config| {
        config.load = open;
        config.messages_per_sender = Some(100);
        ends_by_count(config);
    })
    .await;
    report.assert_clean();
    // 6 senders at 50/s each, for 2 s. Ack latency counts from when a message was due, so it includes any stall of the
    // machine.
    assert_eq!(report.total.sent, 600);
    let (to_ack, seconds) = (report.to_ack.quantiles(), report.measured_seconds);
    assert!(began.elapsed().as_secs_f64() >= 1.97, "{seconds} s");
    assert!(seconds - 1.01 * to_ack.max_ms / 1000.0 < 2.05, "{seconds} s, {to_ack:?}");
    assert!(to_ack.p50_ms < 500.0);
}

#[tokio::test]
async fn a_server_that_acks_and_drops_is_detected() {
    assert_detected(&run_with_bug(Bug::DropsAnAckedMessage).await, &[Kind::Reordered, Kind::Lost]);
}

#[tokio::test]
async fn a_message_delivered_twice_is_detected() {
    assert_detected(&run_with_bug(Bug::DeliversOneTwice).await, &[Kind::Duplicated]);
}

#[tokio::test]
async fn a_message_stored_twice_is_detected() {
    assert_detected(&run_with_bug(Bug::StoresOneTwice).await, &[Kind::Duplicated, Kind::CseqMismatch]);
}

#[tokio::test]
async fn two_swapped_events_are_detected() {
    assert_detected(&run_with_bug(Bug::SwapsTwoEvents).await, &[Kind::UseqGap, Kind::UseqRepeated, Kind::Reordered]);
}

#[tokio::test]
async fn two_messages_stored_in_the_wrong_order_are_detected() {
    // Uses one sender, because no order is guaranteed between two.
    let behavior = Behavior { bug: Some(Bug::SwapsTwoMessages), ..Behavior::default() };
    assert_detected(&report_on(behavior, |config| config.senders = Senders::One).await, &[Kind::Reordered]);
}

#[tokio::test]
async fn a_skipped_useq_is_detected() {
    assert_detected(&run_with_bug(Bug::SkipsAUseq).await, &[Kind::UseqGap]);
}

#[tokio::test]
async fn a_resume_that_is_off_by_one_is_detected() {
    assert_detected(&run_with_bug(Bug::ResumesTooLate).await, &[Kind::UseqGap]);
    assert_detected(&run_with_bug(Bug::ResumesTooEarly).await, &[Kind::UseqRepeated]);
}

#[tokio::test]
async fn an_event_lost_at_a_reconnect_is_detected() {
    assert_detected(&run_with_bug(Bug::LosesOneAtReconnect).await, &[Kind::HeadTooLow, Kind::UseqGap]);
}

#[tokio::test]
async fn a_changed_body_is_detected() {
    assert_detected(&run_with_bug(Bug::ChangesABody).await, &[Kind::WrongContent]);
}

#[tokio::test]
async fn an_ack_with_another_number_is_detected() {
    assert_detected(&run_with_bug(Bug::AcksAnotherCseq).await, &[Kind::CseqMismatch]);
}

#[tokio::test]
async fn a_message_missing_from_the_history_is_detected() {
    assert_detected(&run_with_bug(Bug::HidesOneFromHistory).await, &[Kind::CseqGap, Kind::Lost]);
}

#[tokio::test]
async fn a_delivery_reported_before_its_ack_is_detected() {
    assert_detected(&run_with_bug(Bug::ReportsDeliveryTooEarly).await, &[Kind::DeliveredTooEarly]);
}

#[tokio::test]
async fn a_message_forgotten_after_its_ack_is_detected() {
    assert_detected(&run_with_bug(Bug::ForgetsTheNewest).await, &[Kind::Duplicated, Kind::Lost]);
}

#[tokio::test]
async fn a_refused_cursor_is_the_only_violation_detected() {
    let report = run_with_bug(Bug::RefusesToResume).await;
    assert_detected(&report, &[Kind::ResumeRefused]);
    assert_eq!(report.violations.total(), report.violations.count(Kind::ResumeRefused), "{:#?}", report.violations);
}

#[tokio::test]
async fn a_skipped_device_is_detected() {
    assert_detected(&run_with_bug(Bug::SkipsADevice).await, &[Kind::UseqGap]);
}

#[tokio::test]
async fn unreachable_servers_are_named() {
    let target = Target::new(vec!["127.0.0.1:1".parse().unwrap()], KEY).unwrap();
    let config = Config { connect_limit_ms: 300, ..Config::new(target, "t", 1) };
    let error = run(config).await.unwrap_err().to_string();
    assert!(error.starts_with("0 of 2 sessions became live") && error.contains("127.0.0.1:1"), "{error}");
}

#[tokio::test]
async fn a_stop_ends_the_sending_early() {
    let server = FakeServer::start(Behavior::default(), 1).await;
    let run = Run::connect(Config { seconds: 60.0, messages_per_sender: None, ..config(&server) }).await.unwrap();
    run.start();
    run.stopper().stop();
    let report = tokio::time::timeout(Duration::from_secs(20), run.finish()).await.unwrap();
    report.assert_clean();
}
