//! Users edit, delete, react to, reply to, hide and expire messages while successive leaders are killed.

use std::process;

use e2e_kit::{HEAL_LIMIT, LocalCluster};
use e2e_load::modes::amend::{self, Config};

const PAIRS: u32 = 12;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn message_changes_survive_leader_failures_on_every_device() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let config = Config {
        target: cluster.target().await?,
        run: format!("amend-{}", process::id()),
        pairs: PAIRS,
        rate_per_s: Some(36.0),
        seconds: 15.0,
        answer_limit_ms: 5_000,
        tail_limit_ms: 60_000,
        seed: 1,
    };
    let workload = tokio::spawn(amend::run(config));
    while !workload.is_finished() {
        let old = cluster.leader().await?;
        cluster.pid(&old.name).await?.kill().await?;
        cluster.wait_new_leader(&old).await?;
        cluster.wait_healthy(HEAL_LIMIT).await?;
    }
    let report = workload.await?;
    println!("{report}");
    assert!(report.violations.is_empty(), "{:#?}", report.violations.examples);
    let counts = report.counts;
    assert!(
        counts.reconnects > 0 && [counts.edited, counts.deleted, counts.reacted, counts.hidden].iter().all(|n| *n > 0)
    );
    cluster.finish().await
}
