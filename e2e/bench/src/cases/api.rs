//! What the server API, subscriptions, the hook and imports cost, as ratios within one run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use anyhow::Context;
use e2e_conformance::ApiCluster;
use e2e_kit::Options;
use e2e_load::backend::{Posts, allow_all};
use e2e_load::chat::{Config, Load, Run, Summary};
use e2e_load::measure::process::peak_rss_kib;
use serde_json::{Value, json};
use tokio::net::TcpListener;

const CONNECTIONS: u32 = 100;
const WARMUP_SECONDS: f64 = 1.0;
const BATCH_LEN: u64 = 256;

/// As JSON, it has the 150 bytes of the load generator's messages.
fn body(number: u64) -> String {
    format!("\"{number:0>148}\"")
}

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Seconds of each measurement
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// How often each is repeated
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// Undelivered events in the measurement of memory, each in a conversation of its own
    #[arg(long, default_value_t = 1_000_000)]
    events: u64,
}

pub(super) async fn run(Arguments { seconds, rounds, events }: Arguments) -> anyhow::Result<()> {
    Box::pin(throughput_and_latency(seconds, rounds)).await?;
    Box::pin(memory_with_undelivered_events(events)).await
}

async fn throughput_and_latency(seconds: u64, rounds: u32) -> anyhow::Result<()> {
    let (listener, requests) = (TcpListener::bind("127.0.0.1:0").await?, Arc::new(AtomicU64::new(0)));
    let url = format!("http://{}", listener.local_addr()?);
    tokio::spawn(allow_all(listener, requests.clone()));
    let dead = format!("http://{}", TcpListener::bind("127.0.0.1:0").await?.local_addr()?);
    let webhook = |url: &str| json!({"subscriptions": [{"name": "bench", "url": url}]});
    let (full, paced) = (Load::Closed { inflight: 8 }, Load::Open { inflight: 8, per_sender_per_s: 5.0 });
    let mut ratios = BTreeMap::<&str, Vec<f64>>::new();
    for _ in 0..rounds {
        let mut note = |what, with: f64, without: f64| {
            println!("{what}: {with:.2} against {without:.2}");
            ratios.entry(what).or_default().push(with / without);
        };
        // The baseline is measured between the two that it is compared with.
        let mut healthy = start(webhook(&url)).await?;
        let with_healthy = chat(&mut healthy, "full", full, seconds).await?.done_per_s;
        assert!(requests.swap(0, Ordering::Relaxed) > 0, "the webhook was called");
        healthy.finish().await?;
        let mut plain = start(json!({})).await?;
        let baseline = chat(&mut plain, "full", full, seconds).await?.done_per_s;
        plain.finish().await?;
        let mut failing = start(webhook(&dead)).await?;
        note(
            "messages/s, dead webhook (at least 0.90)",
            chat(&mut failing, "full", full, seconds).await?.done_per_s,
            baseline,
        );
        note("messages/s, healthy webhook (at least 0.90)", with_healthy, baseline);
        failing.finish().await?;

        let mut hooked = start(json!({"beforeSend": {"url": url, "onFailure": "deny"}})).await?;
        let with_hook = chat(&mut hooked, "paced", paced, seconds).await?.send_to_ack.p50_ms;
        assert!(requests.swap(0, Ordering::Relaxed) > 0, "the hook was called");
        hooked.finish().await?;
        let mut plain = start(json!({})).await?;
        let without_hook = chat(&mut plain, "paced", paced, seconds).await?.send_to_ack.p50_ms;
        note("median ms, hook (at most 1.5)", with_hook, without_hook);
        let by_socket = chat(&mut plain, "single", Load::Closed { inflight: 1 }, seconds).await?.acked_per_s;
        note("sends/s, API against WebSocket (at least 0.5)", send(&plain, seconds).await?, by_socket);
        note("messages/s, import against chat (at least 2)", import(&plain, seconds).await?, baseline);
        plain.finish().await?;
    }
    for (what, mut ratios) in ratios {
        ratios.sort_by(f64::total_cmp);
        println!("{what}: median {:.2} of {ratios:.2?}", ratios[ratios.len() / 2]);
    }
    Ok(())
}

async fn memory_with_undelivered_events(events: u64) -> anyhow::Result<()> {
    let dead = format!("http://{}", TcpListener::bind("127.0.0.1:0").await?.local_addr()?);
    for spec in [json!({}), json!({"subscriptions": [{"name": "bench", "url": dead}]})] {
        let mut cluster =
            ApiCluster::start(spec.clone(), Options { replicas: 1, is_exclusive: true, ..Options::default() }).await?;
        wait_until_active(&cluster).await?;
        let requests_per_connection = events / u64::from(CONNECTIONS);
        let posts = Posts { requests_per_connection, ..posts(&cluster, 3_600)? };
        let message = |from, to| format!(r#"{{"from":"a{from}","to":{{"user":"b{to}"}},"body":{}}}"#, body(to));
        posts.run(Arc::new(message)).await?;
        let peak_mib =
            peak_rss_kib(cluster.cluster.leader().await?.pid.context("the leader has no pid")?.into())? >> 10;
        let listed = cluster.api.get("/v1/subscriptions").await?.ok()?;
        println!("{events} messages: peak memory {peak_mib} MiB (target: at most 50 more with a backlog), {listed}");
        cluster.finish().await?;
    }
    Ok(())
}

async fn start(spec: Value) -> anyhow::Result<ApiCluster> {
    let cluster = ApiCluster::start(spec, Options { is_exclusive: true, ..Options::default() }).await?;
    wait_until_active(&cluster).await?;
    Ok(cluster)
}

async fn wait_until_active(cluster: &ApiCluster) -> anyhow::Result<()> {
    e2e_kit::await_condition("the subscriptions are active", Duration::from_secs(30), async || {
        let listed = cluster.api.get("/v1/subscriptions").await.map_err(|error| error.to_string())?;
        let all = listed.json["subscriptions"].as_array();
        all.filter(|all| all.iter().all(|it| it["active"] == true)).map(drop).ok_or(listed.text)
    })
    .await
}

async fn chat(cluster: &mut ApiCluster, name: &str, load: Load, seconds: u64) -> anyhow::Result<Summary> {
    let config = Config::new(cluster.cluster.target().await?, name, CONNECTIONS);
    let seconds = WARMUP_SECONDS + seconds as f64;
    let run = Run::connect(Config { load, seconds, warmup_seconds: WARMUP_SECONDS, verify: false, ..config }).await?;
    run.start();
    let report = run.finish().await;
    report.assert_clean();
    Ok(report.summary())
}

async fn send(cluster: &ApiCluster, seconds: u64) -> anyhow::Result<f64> {
    let message = |pair, number| format!(r#"{{"from":"a{pair}","to":{{"user":"b{pair}"}},"body":{}}}"#, body(number));
    Ok(posts(cluster, seconds)?.run(Arc::new(message)).await?)
}

async fn import(cluster: &ApiCluster, seconds: u64) -> anyhow::Result<f64> {
    let ts = SystemTime::UNIX_EPOCH.elapsed()?.as_millis() - 60_000;
    let batch = move |pair, number| {
        let message = format!(r#"{{"from":"c{pair}","ts":{ts},"body":{}}}"#, body(number));
        let (after, messages) = (number * BATCH_LEN, vec![message; BATCH_LEN as usize].join(","));
        format!(r#"{{"users":["c{pair}","d{pair}"],"after":{after},"msgs":[{messages}]}}"#)
    };
    let posts = Posts { path: "/v1/imports", connections: 8, ..posts(cluster, seconds)? };
    Ok(posts.run(Arc::new(batch)).await? * BATCH_LEN as f64)
}

fn posts(cluster: &ApiCluster, seconds: u64) -> anyhow::Result<Posts> {
    let address = |index| cluster.api.at(index).url.trim_start_matches("http://").parse();
    Ok(Posts {
        replicas: (0..3).map(address).collect::<Result<_, _>>()?,
        key: cluster.api.key.clone(),
        path: "/v1/messages",
        connections: CONNECTIONS as usize,
        duration: Duration::from_secs(seconds),
        requests_per_connection: u64::MAX,
    })
}
