//! One replica's network is slow, and does not break.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::cell::sized_message;
use super::net::Delay;
use super::{Fixture, run};

#[test]
fn a_leader_whose_acks_arrive_after_its_lease_transfers_leadership() {
    for one_way_ms in [240, 300, 400] {
        run(|| async move {
            let mut fixture = Fixture::bootstrapped(3).await;
            fixture.send().await;
            let leader = fixture.leader().await;
            let delay = Delay { latency: Duration::from_millis(one_way_ms), ..Delay::default() };
            fixture.net.slow_down(fixture.slots[leader].name.clone(), delay);
            sleep(Duration::from_secs(1)).await;
            let began = Instant::now();
            fixture.send().await;
            assert!(began.elapsed() < Duration::from_secs(4), "{:?} at {one_way_ms} ms", began.elapsed());
        });
    }
}

#[test]
fn a_leader_whose_acks_arrive_in_time_stays() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let delay = Delay { latency: Duration::from_millis(75), ..Delay::default() };
        fixture.net.slow_down(fixture.slots[leader].name.clone(), delay);
        sleep(Duration::from_secs(20)).await;
        fixture.send().await;
        assert_eq!(fixture.leader().await, leader);
    });
}

#[test]
fn a_follower_on_a_slow_link_catches_up_after_an_append_has_timed_out() {
    run(|| async {
        let mut fixture = Fixture::bootstrapped(3).await;
        for n in 0..3 {
            fixture.kill(n);
            fixture.slots[n].log_tail_bytes = 32 << 20;
            fixture.start(n).await;
        }
        fixture.send().await;
        let follower = (fixture.leader().await + 1) % 3;
        let name = fixture.slots[follower].name.clone();
        let per_megabyte = |seconds| Delay { per_megabyte: Duration::from_secs(seconds), ..Delay::default() };
        fixture.net.slow_down(name.clone(), per_megabyte(8));
        for _ in 0..8 {
            fixture.send_many(400, 3_500).await;
        }
        sleep(Duration::from_secs(4)).await;
        fixture.net.slow_down(name, per_megabyte(1));
        fixture.converge().await;
        assert_eq!(fixture.net.bulk_carried(), 0, "it took the log");
    });
}

#[test]
fn a_follower_that_is_slower_than_its_cell_does_not_keep_the_whole_log() {
    run(|| async {
        let fixture = Fixture::bootstrapped(3).await;
        let leader = fixture.leader().await;
        let name = fixture.slots[(leader + 1) % 3].name.clone();
        // Each append is still acknowledged in time.
        fixture.net.slow_down(name.clone(), Delay { per_megabyte: Duration::from_secs(1), ..Delay::default() });
        while fixture.net.bulk_carried() == 0 {
            // 3.6 MB/s of repeats: the log grows, and the state does not.
            let repeats = vec![sized_message(1, 60_000); 30];
            for answer in fixture.replica(leader).propose_many(repeats).await {
                answer.unwrap();
            }
            sleep(Duration::from_millis(500)).await;
            let mib = fixture.status(leader).log_bytes >> 20;
            assert!(mib < 48, "the leader keeps {mib} MiB, and sends no snapshot");
        }
        fixture.net.slow_down(name, Delay::default());
        fixture.converge().await;
    });
}
