//! One replica's network is slow, and does not break.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::cell::sized_message;
use super::net::Slowness;
use super::{World, run};

#[test]
fn a_leader_whose_answers_come_after_its_lease_gives_way() {
    for one_way_ms in [240, 300, 400] {
        run(|| async move {
            let mut world = World::founded(3).await;
            world.send().await;
            let leader = world.leader().await;
            let slowness = Slowness { latency: Duration::from_millis(one_way_ms), ..Slowness::default() };
            world.net.slow_down(world.slots[leader].name.clone(), slowness);
            sleep(Duration::from_secs(1)).await;
            let began = Instant::now();
            world.send().await;
            assert!(began.elapsed() < Duration::from_secs(4), "{:?} at {one_way_ms} ms", began.elapsed());
        });
    }
}

#[test]
fn a_leader_whose_answers_come_in_time_stays() {
    run(|| async {
        let mut world = World::founded(3).await;
        let leader = world.leader().await;
        let slowness = Slowness { latency: Duration::from_millis(75), ..Slowness::default() };
        world.net.slow_down(world.slots[leader].name.clone(), slowness);
        sleep(Duration::from_secs(20)).await;
        world.send().await;
        assert_eq!(world.leader().await, leader);
    });
}

#[test]
fn a_follower_on_a_thin_link_catches_up_after_an_append_has_timed_out() {
    run(|| async {
        let mut world = World::founded(3).await;
        for n in 0..3 {
            world.kill(n);
            world.slots[n].log_tail_bytes = 32 << 20;
            world.start(n).await;
        }
        world.send().await;
        let follower = (world.leader().await + 1) % 3;
        let name = world.slots[follower].name.clone();
        let per_megabyte = |seconds| Slowness { per_megabyte: Duration::from_secs(seconds), ..Slowness::default() };
        world.net.slow_down(name.clone(), per_megabyte(8));
        for _ in 0..8 {
            world.send_many(400, 3_500).await;
        }
        sleep(Duration::from_secs(4)).await;
        world.net.slow_down(name, per_megabyte(1));
        world.agree().await;
        assert_eq!(world.net.bulk_carried(), 0, "it took the log");
    });
}

#[test]
fn a_follower_that_is_slower_than_its_cell_does_not_keep_the_whole_log() {
    run(|| async {
        let world = World::founded(3).await;
        let leader = world.leader().await;
        let name = world.slots[(leader + 1) % 3].name.clone();
        // Each append is still acknowledged in time.
        world.net.slow_down(name.clone(), Slowness { per_megabyte: Duration::from_secs(1), ..Slowness::default() });
        while world.net.bulk_carried() == 0 {
            // 3.6 MB/s of repeats: the log grows, and the state does not.
            let repeats = vec![sized_message(1, 60_000); 30];
            for answer in world.replica(leader).propose_many(repeats).await {
                answer.unwrap();
            }
            sleep(Duration::from_millis(500)).await;
            let mib = world.status(leader).log_bytes >> 20;
            assert!(mib < 48, "the leader keeps {mib} MiB, and sends no snapshot");
        }
        world.net.slow_down(name, Slowness::default());
        world.agree().await;
    });
}
