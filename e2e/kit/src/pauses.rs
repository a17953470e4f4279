//! Reports the benchmark figures of moves: the waits that senders saw, matched with the cutovers in the cells' logs.

use std::time::Duration;

use anyhow::Context;
use e2e_load::chat::{Config, Load, Run};
use e2e_load::measure::{Gap, StallProbe, stalled_ms};
use e2e_load::net::Target;
use tokio::time::sleep;

use crate::{LocalCluster, Verdict};

/// The warm-up before the first move, in which the planner measures the load.
const SECONDS_BEFORE: f64 = 5.0;

/// Longer than any benchmark waits for its moves.
const SECONDS_MAX: f64 = 3_600.0;

/// A wait that begins this soon after a cutover is attributed to it: sessions move to the new cell, and held commands
/// arrive in a burst.
const AFTERMATH_MS: u64 = 250;

/// The time between cutovers is divided into parts about as long as one cutover plus `AFTERMATH_MS`.
const PART_MS: u16 = 300;

/// The target: no sender should wait this long.
const TARGET_MS: u64 = 100;

/// An open-loop chat with a fixed total rate, regardless of response times.
pub fn steady(target: Target, run: &str, senders: u32, rate: u32) -> Config {
    Config {
        load: Load::Open { inflight: 32, per_sender_per_s: f64::from(rate) / f64::from(senders) },
        warmup_seconds: SECONDS_BEFORE,
        seconds: SECONDS_MAX,
        ..Config::new(target, run, senders)
    }
}

/// Runs `moves` after the warm-up of a [`steady`] chat, then stops the chat and prints the figures. Returns an error if
/// the moves fail or no range has moved. Panics if a guarantee was violated.
pub async fn during(
    cluster: &mut LocalCluster,
    config: Config,
    moves: impl AsyncFnOnce(&mut LocalCluster) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    config.check()?;
    let Load::Open { per_sender_per_s, .. } = config.load else { anyhow::bail!("the chat has no fixed rate") };
    let warm = (config.warmup_seconds * per_sender_per_s * config.senders_count() as f64) as u64;
    let earlier = cutovers(cluster)?.len();
    let run = Run::connect(config).await?;
    let probe = StallProbe::start()?;
    run.start();
    let (mut progress, stopper) = (run.progress(), run.stopper());
    let moves = async {
        progress.wait_for(|now| now.counters.acked >= warm).await?;
        let moved = moves(cluster).await;
        // Waits just after the last cutover are attributed to it.
        sleep(Duration::from_millis(AFTERMATH_MS)).await;
        stopper.stop();
        moved
    };
    let (moved, report) = tokio::join!(moves, run.finish());
    let verdict = Verdict { report, stalls: probe.finish()? };
    print!("{}", verdict.report.summary());
    let printed = cutovers(cluster).and_then(|all| print(&verdict, &all[earlier..]));
    // Checked first, so that a timeout or a missing figure cannot hide a lost message.
    verdict.assert_clean();
    moved.and(printed)
}

fn print(verdict: &Verdict, cutovers: &[(u64, u64)]) -> anyhow::Result<()> {
    let frozen: Vec<_> = cutovers.iter().map(|(_, frozen)| frozen).collect();
    let waits = |(end, frozen): &(u64, u64)| verdict.report.waits.longest_ms(end - frozen..=end + AFTERMATH_MS);
    let waits: Vec<_> = cutovers.iter().filter_map(waits).collect();
    println!("{:<34} {frozen:?}\n{:<34} {waits:?}", "ranges were frozen for, ms", "longest wait of a sender then, ms");
    let stalled = |(end, frozen): &(u64, u64)| {
        stalled_ms(Gap { start_unix_ms: end - frozen, length_ms: frozen + AFTERMATH_MS }, &verdict.stalls)
    };
    let stalled: Vec<_> = cutovers.iter().map(stalled).collect();
    println!("{:<34} {stalled:?}", "the machine stood still then, ms");
    print_waits_throughout(verdict, cutovers)?;
    let longest = verdict.stalls.iter().map(|stall| stall.length_ms).max().unwrap_or(0);
    println!("{:<34} {}, the longest {longest} ms", "stalls of the machine", verdict.stalls.len());
    Ok(())
}

/// Prints the waits from the first cutover to the last. A cutover waits for a quiet moment, so it does not show the
/// cost of the copies around it.
fn print_waits_throughout(verdict: &Verdict, cutovers: &[(u64, u64)]) -> anyhow::Result<()> {
    let ((first, _), (last, _)) = cutovers.first().zip(cutovers.last()).context("no range has moved")?;
    let longest = verdict.report.waits.longest_by_part_ms(*first..=*last, PART_MS);
    let median = longest.get(longest.len() / 2).context("nothing was acked while ranges moved")?;
    let percent = longest.iter().filter(|ms| **ms >= TARGET_MS).count() * 100 / longest.len();
    let title = format!("longest wait in each {PART_MS} ms, ms");
    if first < last {
        println!("{title:<34} p50 {median}; {TARGET_MS} or more in {percent} %, from the first hand-over to the last");
    }
    let seconds = |unix_ms: u64| (unix_ms as f64 - *first as f64) / 1_000.0;
    let times: Vec<_> = cutovers.iter().map(|(end, _)| seconds(*end)).collect();
    println!("{:<34} {times:.1?}", "hand-overs at, s");
    for wait in verdict.report.waits.at_least(TARGET_MS) {
        let (at, stalled) = (seconds(wait.start_unix_ms), stalled_ms(wait, &verdict.stalls));
        println!("  a wait of {} ms at {at:.1} s; the machine stood still for {stalled} of them", wait.length_ms);
    }
    Ok(())
}

/// The end of each cutover in Unix milliseconds and its duration, from the sources' logs. Includes aborted cutovers,
/// but not those during which the leader was killed.
fn cutovers(cluster: &LocalCluster) -> anyhow::Result<Vec<(u64, u64)>> {
    let mut all = Vec::new();
    for log in std::fs::read_dir(cluster.data().join("logs"))? {
        for line in
            std::fs::read_to_string(log?.path())?.lines().filter(|line| line.contains("the range is no longer paused"))
        {
            let parts = line.split_once(' ').zip(line.rsplit_once("millis="));
            let ((at, _), (_, millis)) = parts.with_context(|| format!("no time or length in `{line}`"))?;
            all.push((at.parse::<jiff::Timestamp>()?.as_millisecond().try_into()?, millis.parse()?));
        }
    }
    all.sort_unstable();
    Ok(all)
}
