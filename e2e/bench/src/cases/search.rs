//! What a search costs, as ratios within one run.

use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use e2e_conformance::{ApiCluster, Session};
use e2e_kit::Options;
use e2e_load::chat::{Config, Load, Run};
use e2e_load::measure::process::ProcessSample;
use serde_json::{Value, json};
use tokio::process::Command;
use tokio::time::{Instant, sleep};

const BATCH_LEN: usize = 256;

/// Long enough for a searcher to use up the scheduler's burst.
const WARMUP_SECONDS: f64 = 2.0;

/// The search term. Only the oldest message contains it.
pub(super) const TERM: &str = "needle";

const WORDS: &str = "the be to of and a in that have I it for not on with he as you do at this but his by from they we say her she or an \
    will my one all would there their what so up out if about who get which go me when make can like time no just him know take people \
    Monday meeting order invoice delivery tomorrow thanks please photo weekend need";

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Messages of the searched conversation
    #[arg(long, default_value_t = 200_000)]
    messages: usize,
    /// Seconds of each measurement
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
}

pub(super) async fn run(Arguments { messages: count, seconds }: Arguments) -> anyhow::Result<()> {
    let mut cluster = ApiCluster::start(json!({}), Options { is_exclusive: true, ..Options::default() }).await?;
    let (texts, file) = (texts(count), cluster.folder.path().join("messages.txt"));
    let conv = import(&cluster, &texts).await?;
    std::fs::write(&file, texts.join("\n"))?;

    let by_grep = count as f64 * greps_per_cpu_second(&file).await?;
    let by_search = count as f64 * searches_per_cpu_second(&mut cluster, &conv, seconds).await?;
    println!(
        "messages per CPU-second: {by_search:.0} against grep's {by_grep:.0}: {:.3} (at least 0.1)",
        by_search / by_grep
    );

    let (mut searcher, mut answered) = (cluster.fixture.open("searcher", "phone", 0).await?, 0);
    let before = median_send_ms(&mut cluster, "before", seconds).await?;
    let beside = tokio::select! {
        median = median_send_ms(&mut cluster, "beside", seconds) => median?,
        failed = keep_searching(&mut searcher, &mut answered) => return failed,
    };
    let alone = f64::midpoint(before, median_send_ms(&mut cluster, "after", seconds).await?);
    assert!(answered > 0, "the searcher was served");
    println!(
        "median send beside {answered} pages: {beside:.2} ms against {alone:.2} ms: {:.2} (at most 1.5)",
        beside / alone
    );
    cluster.finish().await
}

/// Sentences of 3 to 26 words, about 65 bytes on average.
fn texts(count: usize) -> Vec<String> {
    let (words, mut state) = (WORDS.split_whitespace().collect::<Vec<_>>(), 1_u64);
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    let sentence = |_| (0..3 + below(24)).map(|_| words[below(words.len())]).collect::<Vec<_>>().join(" ");
    std::iter::once(TERM.to_uppercase()).chain((1..count).map(sentence)).collect()
}

async fn import(cluster: &ApiCluster, texts: &[String]) -> anyhow::Result<String> {
    let (ts, mut conv) = (u64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())? - 60_000, Value::Null);
    for (number, batch) in texts.chunks(BATCH_LEN).enumerate() {
        let msgs: Vec<_> = batch.iter().map(|text| json!({"from": "peer", "ts": ts, "body": {"text": text}})).collect();
        let request = json!({"users": ["searcher", "peer"], "after": number * BATCH_LEN, "msgs": msgs});
        conv = cluster.api.post("/v1/imports", request).await?.ok()?["conv"].take();
    }
    Ok(conv.as_str().context("an import names its conversation")?.to_owned())
}

async fn greps_per_cpu_second(file: &Path) -> anyhow::Result<f64> {
    const RUNS: u32 = 20;
    let script = format!(r#"TIMEFORMAT='%U %S'; time for _ in {{1..{RUNS}}}; do grep -ci {TERM} "$0"; done"#);
    let output = Command::new("bash").args(["-c", &script]).arg(file).env("LC_ALL", "C.UTF-8").output().await?;
    assert_eq!(String::from_utf8(output.stdout)?, "1\n".repeat(RUNS as usize));
    let times = String::from_utf8(output.stderr)?;
    Ok(f64::from(RUNS) / times.split_whitespace().map(str::parse::<f64>).sum::<Result<f64, _>>()?)
}

/// Counts the CPU time of all replicas.
pub(super) async fn searches_per_cpu_second(cluster: &mut ApiCluster, conv: &str, seconds: f64) -> anyhow::Result<f64> {
    let status = cluster.cluster.status().await?;
    let pids: Vec<u32> = status.replicas().filter_map(|replica| replica.pid).map(Into::into).collect();
    let cpu_ms = || ProcessSample::take_all(&pids).iter().map(|sample| sample.cpu_ms).sum::<u64>();
    let path = format!("/v1/conversations/{conv}/search?q={TERM}");
    let (began, cpu_before, mut searches) = (Instant::now(), cpu_ms(), 0.0);
    while began.elapsed().as_secs_f64() < seconds {
        assert_eq!(cluster.api.pages(&path).await?.concat().len(), 1);
        searches += 1.0;
    }
    Ok(searches * 1000.0 / (cpu_ms() - cpu_before) as f64)
}

async fn median_send_ms(cluster: &mut ApiCluster, name: &str, seconds: f64) -> anyhow::Result<f64> {
    let config = Config::new(cluster.cluster.target().await?, name, 40);
    let (load, seconds) = (Load::Open { inflight: 8, per_sender_per_s: 5.0 }, WARMUP_SECONDS + seconds);
    let run = Run::connect(Config { load, seconds, warmup_seconds: WARMUP_SECONDS, verify: false, ..config }).await?;
    run.start();
    let report = run.finish().await;
    report.assert_clean();
    Ok(report.summary().send_to_ack.p50_ms)
}

/// Returns only an error.
async fn keep_searching(searcher: &mut Session, answered: &mut u64) -> anyhow::Result<()> {
    let mut cursor = Value::Null;
    loop {
        let mut page = searcher.request(json!({"t": "search", "q": TERM, "cursor": cursor})).await?;
        if page["temp"] == true {
            sleep(Duration::from_millis(page["retry_ms"].as_u64().unwrap_or(100))).await;
        } else {
            anyhow::ensure!(page["t"] == "found", "a search was answered {page}");
            (cursor, *answered) = (page["next"].take(), *answered + 1);
        }
    }
}
