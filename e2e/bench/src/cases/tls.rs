//! What mutual TLS costs, in paired runs on the same two cells.

use anyhow::Context;
use cell_admin::tls::Mode;
use e2e_kit::certificates::{Authority, Edit, NAME};
use e2e_kit::key_delivery::deliver;
use e2e_kit::{MixedCluster, Release};
use e2e_load::chat::{Config, Load, Run};

const USER_PAIRS: u32 = 100;

/// For the connections between replicas to open, and the caches to fill.
const WARMUP_SECONDS: f64 = 2.0;

/// At full load, many frames share a TLS record. At 1,000 messages a second, few do.
const LOADS: [(&str, Load); 2] = [
    ("full load", Load::Closed { inflight: 8 }),
    ("1,000 messages/s", Load::Open { inflight: 8, per_sender_per_s: 10.0 }),
];

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Seconds of each run
    #[arg(long, default_value_t = 6.0)]
    seconds: f64,
    /// Pairs of runs for each load
    #[arg(long, default_value = "5")]
    rounds: std::num::NonZeroUsize,
}

pub(super) async fn run(Arguments { seconds, rounds }: Arguments) -> anyhow::Result<()> {
    let pairs = rounds.get();
    let (mut cluster, authority) = (MixedCluster::start_with(Release::New).await?, Authority::new("benchmark")?);
    let mut runs = 0;
    for (what, load) in LOADS {
        let mut ratios = Vec::new();
        for pair in 0..pairs {
            let mut cpu = [0.0; 2];
            // In this order, a machine that drifts affects both sides alike.
            for side in [pair % 2, 1 - pair % 2] {
                switch(&mut cluster, &authority, [Mode::Off, Mode::Require][side]).await?;
                runs += 1;
                let mut config = Config::new(cluster.target()?, &format!("tls-{runs}"), USER_PAIRS);
                (config.seconds, config.warmup_seconds) = (WARMUP_SECONDS + seconds, WARMUP_SECONDS);
                config.server_pids = cluster.pids().into_iter().map(u32::from).collect();
                cpu[side] = cpu_us_per_message(Config { load, verify: false, ..config }).await?;
            }
            let [plain, tls] = cpu;
            println!("{what}: {plain:.1} us of CPU per message without TLS, {tls:.1} us with it");
            ratios.push(tls / plain);
        }
        ratios.sort_by(f64::total_cmp);
        let median = f64::midpoint(ratios[(pairs - 1) / 2], ratios[pairs / 2]);
        println!("{what}: median ratio {median:.3} (target: at most 1.10) of {ratios:.3?}");
    }
    cluster.finish();
    Ok(())
}

/// Restarts the replicas, because turning TLS off leaves open connections encrypted.
async fn switch(cluster: &mut MixedCluster, authority: &Authority, mode: Mode) -> anyhow::Result<()> {
    let (replicas, mut secret) = (cluster.replicas(), cluster.secret_of("c0-0")?.clone());
    secret.trust(&[authority]).leaf(&authority.issue(NAME)?).mode(mode);
    for replica in &replicas {
        cluster.stop(replica).await?;
        cluster.mount(replica, &secret)?;
    }
    replicas.iter().try_for_each(|replica| cluster.spawn(replica, Release::New))?;
    for replica in &replicas {
        deliver(cluster, &[replica], &secret).await?;
        cluster.wait_healthy(replica).await?;
    }
    Ok(())
}

async fn cpu_us_per_message(config: Config) -> anyhow::Result<f64> {
    let run = Run::connect(config).await?;
    run.start();
    let report = run.finish().await;
    report.assert_clean();
    Ok(report.summary().server_cpu_s_per_1000.context("no message was delivered")? * 1_000.0)
}
