//! The capacity that a real cluster reports, and `chatctl capacity` against a real run.

use std::time::Duration;

use anyhow::Context;
use e2e_kit::chatctl::Chatctl;
use e2e_kit::{LocalCluster, Options, await_condition};
use e2e_load::chat::{Config, Load, Run, Senders};
use serde_json::Value;

const PAIRS: u32 = 50;
const PER_SENDER_PER_S: u32 = 7;
const BODY_BYTES: usize = 100;

/// The message rate needs 90 s to come within 5%, and the growth is known after 105 s.
const SECONDS: u32 = 120;

const TOLERANCE: f64 = 0.25;
const LIMIT: Duration = Duration::from_secs(150);

async fn start(capacity: &str) -> anyhow::Result<(LocalCluster, tempfile::NamedTempFile)> {
    let manifest = tempfile::NamedTempFile::new()?;
    let head = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }";
    std::fs::write(&manifest, format!("{head}\nspec: {{ capacity: {capacity} }}\n"))?;
    let arguments = vec!["-f".into(), manifest.path().display().to_string()];
    Ok((LocalCluster::start(Options { replicas: 1, arguments, ..Options::default() }).await?, manifest))
}

async fn chat(cluster: &mut LocalCluster, pairs: u32, rate: u32, seconds: u32) -> anyhow::Result<Run> {
    let mut config = Config::new(cluster.target().await?, "capacity", pairs);
    config.senders = Senders::Both;
    config.load = Load::Open { inflight: 32, per_sender_per_s: rate.into() };
    (config.body_len, config.seconds) = (BODY_BYTES, f64::from(2 * seconds));
    config.messages_per_sender = Some(rate * seconds);
    let run = Run::connect(config).await?;
    run.start();
    Ok(run)
}

/// The first status in which the value at `pointer` is accepted.
async fn status_with(cluster: &LocalCluster, pointer: &str, accept: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
    await_condition(pointer, LIMIT, async || {
        let text = cluster.run("status -o json").await.map_err(|error| format!("{error:#}"))?;
        let status: Value = serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))?;
        if status.pointer(pointer).is_some_and(&accept) { Ok(status) } else { Err(text) }
    })
    .await
}

fn number(json: &Value, pointer: &str) -> anyhow::Result<f64> {
    json.pointer(pointer).and_then(Value::as_f64).with_context(|| format!("no number at {pointer} in {json}"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn one_conversation_that_fills_a_cell_is_reported_and_needs_no_further_cell() -> anyhow::Result<()> {
    let (mut cluster, _manifest) = start("{ messagesPerSecond: 4 }").await?;
    let run = chat(&mut cluster, 1, 50, 2).await?;
    run.finish().await.assert_clean();

    let status = status_with(&cluster, "/capacity/used", |used| used.as_f64() > Some(2.0)).await?;
    let (capacity, cell) = (&status["capacity"], &status["cells"][0]["capacity"]);
    assert_eq!((&capacity["boundBy"], &capacity["cellsNeeded"]), (&"messages".into(), &1.into()), "{capacity}");
    assert!(capacity["message"].as_str().is_some_and(|text| text.starts_with("one conversation")), "{capacity}");
    assert!(number(cell, "/memory/limit")? > 1e6 && number(cell, "/disk/limit")? > 1e6, "{cell}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_estimate_is_within_a_quarter_of_a_real_run() -> anyhow::Result<()> {
    let users = 2 * PAIRS;
    let (per_day, years) = (users * PER_SENDER_PER_S * 86_400, f64::from(SECONDS) / 86_400.0 / 365.25);
    let words = format!(
        "capacity --users {users} --online 100% --messages-per-day {per_day} --bytes {BODY_BYTES} --years {years} \
         --peak 1 --replicas 1 --cell-size 10M -o json"
    );
    let output = tokio::process::Command::new(Chatctl::find()?.path()).args(words.split(' ')).output().await?;
    let estimate: Value = serde_json::from_slice(&output.stdout).with_context(|| format!("{output:?}"))?;

    let (mut cluster, _manifest) = start("{ bytes: 10M, connections: 1000 }").await?;
    let run = chat(&mut cluster, PAIRS, PER_SENDER_PER_S, SECONDS).await?;
    let busy = status_with(&cluster, "/capacity/fullInDays", Value::is_number).await?;
    run.finish().await.assert_clean();
    // Sizes are those of the last checkpoint, and a replica writes one when it stops.
    cluster.down().await?;
    let file = std::fs::metadata(cluster.folder_of("c0-0").join("state.redb"))?.len();
    cluster.up_again().await?;
    let stored = status_with(&cluster, "/capacity/boundBy", |bound| bound == "disk").await?;

    assert_eq!(estimate["cells"]["boundBy"], "disk");
    let figures = [
        ("messages per second", "/cells/needs/0/used", number(&busy, "/cells/0/capacity/messages/used")?),
        ("connections", "/cells/needs/1/used", number(&busy, "/cells/0/capacity/connections/used")?),
        ("bytes of data", "/disk/dataBytes", number(&stored, "/cells/0/capacity/disk/used")?),
        ("bytes on disk", "/disk/bytes", file as f64),
        ("cells", "/cells/count", number(&stored, "/capacity/cellsNeeded")?),
    ];
    for (what, pointer, real) in figures {
        let estimated = number(&estimate, pointer)?;
        eprintln!("{what}: estimated {estimated}, real {real:.0}");
        assert!((estimated - real).abs() <= TOLERANCE * real, "{what}: estimated {estimated}, real {real}");
    }
    cluster.finish().await
}
