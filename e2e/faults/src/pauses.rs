//! What senders felt of moves, held against the hand-overs in the cells' logs: the figures of the benchmarks.

use anyhow::Context;
use e2e_load::measure::{Gap, stalled_ms};

use crate::{LocalCluster, Verdict};

/// Waits that begin so soon after a hand-over count for it: sessions follow their users, and what was held comes all at once.
const AFTERMATH_MS: u64 = 250;

/// The time between hand-overs is cut into parts that are about as long as one of them with its aftermath.
const PART_MS: u16 = 300;

/// No sender is to wait so long.
const TARGET_MS: u64 = 100;

/// Errors if no range has moved during the chat.
pub fn print(cluster: &LocalCluster, verdict: &Verdict) -> anyhow::Result<()> {
    let hand_overs = hand_overs(cluster)?;
    let frozen: Vec<_> = hand_overs.iter().map(|(_, frozen)| frozen).collect();
    let felt = |(end, frozen): &(u64, u64)| verdict.report.waits.longest_ms(end - frozen..=end + AFTERMATH_MS);
    let felt: Vec<_> = hand_overs.iter().filter_map(felt).collect();
    println!("{:<34} {frozen:?}\n{:<34} {felt:?}", "ranges were frozen for, ms", "longest wait of a sender then, ms");
    let stalled = |(end, frozen): &(u64, u64)| {
        stalled_ms(Gap { start_unix_ms: end - frozen, length_ms: frozen + AFTERMATH_MS }, &verdict.stalls)
    };
    let stalled: Vec<_> = hand_overs.iter().map(stalled).collect();
    println!("{:<34} {stalled:?}", "the machine stood still then, ms");
    print_all_the_while(verdict, &hand_overs)?;
    let longest = verdict.stalls.iter().map(|stall| stall.length_ms).max().unwrap_or(0);
    println!("{:<34} {}, the longest {longest} ms", "stalls of the machine", verdict.stalls.len());
    Ok(())
}

/// A hand-over waits for a calm moment, so it says little of the copies around it.
fn print_all_the_while(verdict: &Verdict, hand_overs: &[(u64, u64)]) -> anyhow::Result<()> {
    let ((first, _), (last, _)) = hand_overs.first().zip(hand_overs.last()).context("no range has moved")?;
    let longest = verdict.report.waits.longest_by_part_ms(*first..=*last, PART_MS);
    let median = longest.get(longest.len() / 2).context("nothing was acked while ranges moved")?;
    let percent = longest.iter().filter(|ms| **ms >= TARGET_MS).count() * 100 / longest.len();
    let title = format!("longest wait in each {PART_MS} ms, ms");
    println!("{title:<34} p50 {median}; {TARGET_MS} or more in {percent} %, from the first hand-over to the last");
    let seconds = |unix_ms: u64| (unix_ms as f64 - *first as f64) / 1_000.0;
    let times: Vec<_> = hand_overs.iter().map(|(end, _)| seconds(*end)).collect();
    println!("{:<34} {times:.1?}", "hand-overs at, s");
    for wait in verdict.report.waits.at_least(TARGET_MS) {
        let (at, stalled) = (seconds(wait.start_unix_ms), stalled_ms(wait, &verdict.stalls));
        println!("  a wait of {} ms at {at:.1} s; the machine stood still for {stalled} of them", wait.length_ms);
    }
    Ok(())
}

/// When each ended, in Unix milliseconds, and how many it took, as the sources' logs say: also one that was called off, but none whose
/// leader was killed in it.
fn hand_overs(cluster: &LocalCluster) -> anyhow::Result<Vec<(u64, u64)>> {
    let mut all = Vec::new();
    for log in std::fs::read_dir(cluster.data().join("logs"))? {
        for line in std::fs::read_to_string(log?.path())?.lines().filter(|line| line.contains("nobody was served")) {
            let parts = line.split_once(' ').zip(line.rsplit_once("millis="));
            let ((at, _), (_, millis)) = parts.with_context(|| format!("no time or length in `{line}`"))?;
            all.push((at.parse::<jiff::Timestamp>()?.as_millisecond().try_into()?, millis.parse()?));
        }
    }
    all.sort_unstable();
    Ok(all)
}
