//! One user's load can neither fill the cell's disk nor starve other users.

use std::time::Duration;

use e2e_conformance::session::{mid, to_conversation, to_user};
use e2e_conformance::{Fixture, Session};
use e2e_kit::{LocalCluster, Options, SmallDisk, await_condition};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::groups::{about, create_group, expect_ok};

/// A user's session, and a group of 256 members that the user has created.
async fn flooder(fixture: &Fixture) -> anyhow::Result<(Session, String)> {
    let mut session = fixture.open("flooder", "phone", 0).await?;
    let users: Vec<String> = (0..255).map(|number| format!("nobody-{number}")).collect();
    let group = create_group(&mut session, &users.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    Ok((session, group))
}

/// Sends 1,000 bytes at a time, and returns the first refusal.
async fn flood(session: &mut Session, group: &str, count_max: usize) -> anyhow::Result<Option<Value>> {
    for _ in 0..count_max {
        let response = session.request(to_conversation(group, &mid(), "x".repeat(1_000))).await?;
        if response["t"] == "err" {
            return Ok(Some(response));
        }
    }
    Ok(None)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_that_one_user_fills_refuses_messages_and_serves_everything_else_as_root() -> anyhow::Result<()> {
    let data = tempfile::Builder::new().prefix("chatcells-disks-").tempdir()?;
    let disks = ["c0-0", "c0-1", "c0-2"].iter().map(|name| SmallDisk::mount(&data.path().join(name), 192));
    let disks = disks.collect::<anyhow::Result<Vec<_>>>()?;
    let mut cluster = LocalCluster::start(Options { data: Some(data.path().to_owned()), ..Options::default() }).await?;
    disks.iter().try_for_each(|disk| disk.fill_except(80))?;
    let fixture = Fixture::of(&mut cluster).await?;
    let direct = fixture.open("alice", "phone", 1).await?.send_many("bob", 2, &json!("hello")).await?;

    let (mut flooder, group) = flooder(&fixture).await?;
    let refusal = flood(&mut flooder, &group, 2_000).await?.unwrap_or_default();
    assert!(refusal["code"] == 503 && refusal["retry_ms"].is_u64(), "{refusal}");
    assert!(refusal["msg"].to_string().contains("disk is nearly full"), "{refusal}");

    let mut alice = fixture.open("alice", "laptop", 2).await?;
    assert_eq!(alice.request(about(&direct, "hist", json!({}))).await?["msgs"][1]["body"], "hello");
    expect_ok(&mut alice, about(&direct, "del", json!({"cseq": 1}))).await?;
    cluster.wait_healthy(Duration::from_secs(1)).await?;

    disks.iter().try_for_each(SmallDisk::free)?;
    await_condition("messages are accepted again", Duration::from_secs(10), async || {
        let response = alice.request(to_user("bob", &mid(), "again")).await.map_err(|error| error.to_string())?;
        if response["t"] == "ok" { Ok(()) } else { Err(response.to_string()) }
    })
    .await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_exceeds_the_daily_quota_is_refused_and_others_are_not() -> anyhow::Result<()> {
    let spec = tempfile::NamedTempFile::new()?;
    let head = "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: { name: local }\n";
    std::fs::write(&spec, format!("{head}spec: {{ limits: {{ userDailyMb: 1 }} }}"))?;
    let arguments = vec!["-f".to_owned(), spec.path().to_string_lossy().into_owned()];
    let mut cluster = LocalCluster::start(Options { replicas: 1, arguments, ..Options::default() }).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    let (mut flooder, group) = flooder(&fixture).await?;

    // Twice the quota, in case the day ends in between.
    let refusal = flood(&mut flooder, &group, 10).await?.unwrap_or_default();
    assert!(refusal["code"] == 429 && refusal["msg"].to_string().contains("daily quota"), "{refusal}");
    fixture.open("alice", "phone", 0).await?.send_to("bob", "hello").await?;
    cluster.finish().await
}

async fn median_send(session: &mut Session) -> anyhow::Result<Duration> {
    let mut times = Vec::new();
    for _ in 0..200 {
        let began = Instant::now();
        session.send_to("bob", "how are you?").await?;
        times.push(began.elapsed());
        sleep(Duration::from_millis(20)).await;
    }
    times.sort();
    Ok(times[times.len() / 2])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn one_user_s_loop_slows_a_bystander_down_at_most_tenfold() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { is_exclusive: true, ..Options::default() }).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    let mut alice = fixture.open("alice", "phone", 1).await?;
    let quiet = median_send(&mut alice).await?;

    let (_, group) = flooder(&fixture).await?;
    let mut loops = tokio::task::JoinSet::new();
    for device in 0..30 {
        let (mut session, group) = (fixture.open("flooder", &format!("d{device}"), device % 3).await?, group.clone());
        loops.spawn(async move { while flood(&mut session, &group, 100).await.is_ok() {} });
    }
    let busy = median_send(&mut alice).await?;
    assert!(loops.try_join_next().is_none(), "a loop has failed");
    assert!(busy < 10 * quiet, "{quiet:?} when quiet, {busy:?} beside the loop");
    drop(loops);
    cluster.finish().await
}
