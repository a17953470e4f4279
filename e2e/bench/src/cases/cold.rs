//! What sealed history costs, against the same history while it is hot. The cold store is a folder, and the cell has one replica.

use std::os::unix::fs::MetadataExt;
use std::time::SystemTime;

use anyhow::Context;
use e2e_conformance::ApiCluster;
use e2e_kit::folder::{self, Store};
use e2e_kit::{BackupStore, Options};
use e2e_load::chat::{Config, Load, Run};
use e2e_load::measure::process::ProcessSample;
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::disk::text::Text;

const BATCH_LEN: usize = 250;
const BODY_LEN: usize = 100;
const SHORT_LEN: usize = 1_000;
const PAGES: usize = 500;

/// The search term. Only the oldest message of a conversation contains it.
const TERM: &str = "needle";

/// The conversations that are imported at the same time.
const IMPORTS: usize = 8;

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Messages in the long conversation, and in all short ones together
    #[arg(long, default_value_t = 1_000_000)]
    messages: usize,
    /// How many times the sealed history then grows
    #[arg(long, default_value_t = 10)]
    growth: usize,
}

struct Bench {
    cluster: ApiCluster,
    backups: BackupStore,
    conversations: usize,
}

pub(super) async fn run(Arguments { messages, growth }: Arguments) -> anyhow::Result<()> {
    Box::pin(short_conversations(messages)).await?;
    Box::pin(long_conversations(messages, growth)).await
}

async fn short_conversations(messages: usize) -> anyhow::Result<()> {
    let mut bench = Bench::start().await?;
    let empty = bench.state_bytes().await?;
    bench.import(messages / SHORT_LEN, SHORT_LEN).await?;
    let hot = bench.base_bytes().await?;
    bench.switch_on().await?;
    let quiet = bench.send_p99_ms("quiet", false).await?;
    compare("send p99 while sealing, ms", bench.send_p99_ms("sealing", true).await?, quiet);
    bench.cluster.finish().await?;

    // Without the senders' messages.
    let mut bench = Bench::start().await?;
    bench.import(messages / SHORT_LEN, SHORT_LEN).await?;
    bench.switch_on().await?;
    let sealed = bench.seal().await?;
    println!("hot bytes left per sealed message: {:.1}", (bench.state_bytes().await? - empty) / sealed);
    compare("bytes of a base backup", bench.base_bytes().await?, hot);
    bench.cluster.finish().await
}

async fn long_conversations(messages: usize, growth: usize) -> anyhow::Result<()> {
    let mut bench = Bench::start().await?;
    let conv = bench.import(1, messages).await?;
    bench.state_bytes().await?;
    let (page, searches) = bench.reads(&conv, messages).await?;
    bench.switch_on().await?;
    bench.seal().await?;
    let (sealed_page, sealed_searches) = bench.reads(&conv, messages).await?;
    compare("an uncached page, ms", sealed_page, page);
    compare("searches per CPU-second", sealed_searches, searches);

    let (seconds, megabytes) = bench.restart().await?;
    bench.import(growth - 1, messages).await?;
    bench.seal().await?;
    let (grown_seconds, grown_megabytes) = bench.restart().await?;
    compare("restart, s", grown_seconds, seconds);
    compare("memory, MiB", grown_megabytes, megabytes);
    println!("state file: {:.0} MB", bench.state_bytes().await? / 1e6);
    bench.cluster.finish().await
}

fn compare(title: &str, figure: f64, base: f64) {
    println!("{title}: {figure:.2} against {base:.2}: {:.3}", figure / base);
}

/// Counts the CPU time of all replicas.
async fn searches_per_cpu_second(cluster: &mut ApiCluster, conv: &str, seconds: f64) -> anyhow::Result<f64> {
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

impl Bench {
    async fn start() -> anyhow::Result<Self> {
        let backups = BackupStore::in_folder()?;
        let backup = json!({"store": format!("file://{}", backups.folder().display()), "keyFile": backups.key_file()});
        let options = Options { is_exclusive: true, replicas: 1, ..Options::default() };
        let cluster = ApiCluster::start(json!({"backup": backup}), options).await?;
        Ok(Self { cluster, backups, conversations: 0 })
    }

    async fn run_without_limit(&self, arguments: &[&str]) -> anyhow::Result<()> {
        let output = self.cluster.cluster.command(arguments).output().await?;
        anyhow::ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    async fn switch_on(&mut self) -> anyhow::Result<()> {
        let store = format!("file://{}", self.backups.path("cold").display());
        self.cluster.cluster.restart_with(&["--cold-storage", &store]).await?;
        self.cluster.refresh().await
    }

    /// Returns the last conversation.
    async fn import(&mut self, count: usize, len: usize) -> anyhow::Result<String> {
        let ts = u64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())? - 1_000 * 86_400_000;
        let (api, first, mut last) = (&self.cluster.api, self.conversations, Value::Null);
        let lane = async |lane: usize| {
            let (mut text, mut conv) = (Text::new(None), Value::Null);
            for number in (first + lane..first + count).step_by(IMPORTS) {
                let (users, mut ts) = ([format!("a{number}"), format!("b{number}")], ts);
                for after in (0..len).step_by(BATCH_LEN) {
                    let message = |index| {
                        let body = if index == 0 { TERM.into() } else { serde_json::from_slice(&text.body(BODY_LEN))? };
                        let (body, random): (Value, _) = (body, text.random());
                        ts += random % 60_000;
                        anyhow::Ok(json!({"from": users[(random >> 63) as usize], "ts": ts, "body": body}))
                    };
                    let msgs = (after..len.min(after + BATCH_LEN)).map(message).collect::<Result<Vec<_>, _>>()?;
                    let request = json!({"users": users, "after": after, "msgs": msgs});
                    conv = api.post("/v1/imports", request).await?.ok()?["conv"].take();
                }
            }
            anyhow::Ok(conv)
        };
        try_join_all((0..count.min(IMPORTS)).map(lane)).await?.into_iter().for_each(|conv| last = conv);
        self.conversations += count;
        Ok(last.as_str().context("an import names its conversation")?.to_owned())
    }

    /// Returns the number of sealed messages.
    async fn seal(&mut self) -> anyhow::Result<f64> {
        let began = Instant::now();
        self.run_without_limit(&["cold", "seal"]).await?;
        let status: Value = serde_json::from_str(&self.cluster.cluster.run("status -o json").await?)?;
        let figure = |name: &str| status["cold"][name].as_f64().context("the status has no `cold`");
        let (messages, seconds) = (figure("messages")?, began.elapsed().as_secs_f64());
        println!(
            "{messages} sealed after {seconds:.1} s, at {:.1} bytes each in the store",
            figure("bytes")? / messages
        );
        Ok(messages)
    }

    /// After a compaction.
    async fn state_bytes(&mut self) -> anyhow::Result<f64> {
        self.run_without_limit(&["compact"]).await?;
        Ok((Store::State.path(&self.cluster.cluster.folder_of("c0-0")).metadata()?.blocks() * 512) as f64)
    }

    async fn base_bytes(&mut self) -> anyhow::Result<f64> {
        self.cluster.cluster.run("backup now").await?;
        let earlier = folder::files(&self.backups.folder())?;
        self.cluster.cluster.run("backup now").await?;
        let added = folder::files(&self.backups.folder())?.into_iter().filter(|file| !earlier.contains(file));
        added.map(|file| Ok(file.metadata()?.len() as f64)).sum()
    }

    /// The seconds until it serves, and its memory then.
    async fn restart(&mut self) -> anyhow::Result<(f64, f64)> {
        self.state_bytes().await?;
        self.cluster.cluster.down().await?;
        let began = Instant::now();
        let status = self.cluster.cluster.up_again().await?;
        let seconds = began.elapsed().as_secs_f64();
        self.cluster.refresh().await?;
        let pid = status.replicas().find_map(|replica| replica.pid).context("no replica runs")?;
        Ok((seconds, ProcessSample::take(pid.into())?.rss_kib as f64 / 1_024.0))
    }

    /// The median time of pages that share no frame, in milliseconds, and the searches per CPU-second.
    async fn reads(&mut self, conv: &str, messages: usize) -> anyhow::Result<(f64, f64)> {
        self.restart().await?;
        let mut times = Vec::new();
        for after in (0..messages - 50).step_by((messages / PAGES).max(512)) {
            let (path, began) = (format!("/v1/conversations/{conv}/messages?after={after}&limit=50"), Instant::now());
            let page = self.cluster.api.get(&path).await?.ok()?;
            times.push(began.elapsed().as_secs_f64() * 1e3);
            assert_eq!(page["msgs"].as_array().map(Vec::len), Some(50));
        }
        times.sort_by(f64::total_cmp);
        Ok((times[times.len() / 2], searches_per_cpu_second(&mut self.cluster, conv, 3.0).await?))
    }

    async fn send_p99_ms(&mut self, name: &str, is_sealing: bool) -> anyhow::Result<f64> {
        let config = Config::new(self.cluster.cluster.target().await?, name, 100);
        let load = Load::Open { inflight: 8, per_sender_per_s: 5.0 };
        let run = Run::connect(Config { load, seconds: 5.0, warmup_seconds: 0.0, verify: false, ..config }).await?;
        run.start();
        if is_sealing {
            self.seal().await?;
        }
        let report = run.finish().await;
        report.assert_clean();
        Ok(report.summary().send_to_ack.p99_ms)
    }
}
