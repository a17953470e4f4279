//! The current binaries open the data directories of earlier versions. `fixtures/README.md` describes their contents.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use cell_types::{Level, PlacementKey};
use e2e_kit::{Chatctl, Ledger, LocalCluster, Options, Poller, expect_exit};
use e2e_load::net::Target;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::lost_cluster::wait_done;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures");

const MINUTE_MS: u64 = 60_000;

/// Mailbox entries are kept for 30 days. The archive was written within a minute of its oldest entry.
const MAILBOX_AGE_MAX_MS: u64 = 30 * 24 * 60 * MINUTE_MS - MINUTE_MS;

/// The timer that the archive sets: 365 days.
const TTL_MS: u64 = 31_536_000_000;

/// `expected.json`: what the writing version answered before it was killed.
#[derive(Deserialize)]
struct Expected {
    written_ms: u64,
    phases: Vec<Phase>,
    users: Vec<User>,
}

/// The users and conversations of one phase: the checkpointed one, or the one that is only in the log.
#[derive(Deserialize)]
struct Phase {
    /// Also the owner of `group`, and a member of `timed`.
    blocker: String,
    blocked: String,
    timed: String,
    group: String,
}

#[derive(Deserialize)]
struct User {
    user: String,
    ep: String,
    queries: Vec<Query>,
    events: Vec<Value>,
}

#[derive(Deserialize)]
struct Query {
    command: Value,
    response: Value,
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_0_1_0_is_served_unchanged_and_gains_the_new_features() -> anyhow::Result<()> {
    check("0.1.0").await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_level_2_is_served_unchanged() -> anyhow::Result<()> {
    check("level-2").await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_level_3_is_served_unchanged() -> anyhow::Result<()> {
    check("level-3").await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_level_4_is_served_unchanged() -> anyhow::Result<()> {
    check("level-4").await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_level_5_is_served_unchanged() -> anyhow::Result<()> {
    check("level-5").await
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_level_6_is_served_unchanged() -> anyhow::Result<()> {
    check("level-6").await
}

#[tokio::test(flavor = "multi_thread")]
async fn three_killed_replicas_of_0_2_0_serve_their_data_and_continue_their_backup() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let expected = unpack(&format!("{FIXTURES}/0.2.0.tar.gz"), folder.path())?;
    let root = folder.path().display();
    let arguments = vec![format!("--backup=file://{root}/backup"), format!("--backup-key-file={root}/backup.key")];
    let mut cluster =
        serve(&expected, Options { data: Some(folder.path().join("data")), arguments, ..Options::default() }).await?;
    cluster.wait_stored(&Ledger::default()).await?;
    cluster.run("backup verify").await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_of_0_2_0_is_verified_and_restored() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let expected = unpack(&format!("{FIXTURES}/0.2.0.tar.gz"), folder.path())?;
    let (root, data) = (folder.path().display(), folder.path().join("restored"));
    for words in [&["backup", "verify"][..], &["restore"]] {
        let mut command = Chatctl::find()?.command(&data, words);
        command.args([format!("--store=file://{root}/backup"), format!("--key-file={root}/backup.key")]);
        expect_exit(command, 0).await?;
    }
    let mut cluster = LocalCluster::start(Options { replicas: 1, data: Some(data), ..Options::default() }).await?;
    wait_done(&mut cluster).await?;
    for User { user, queries, .. } in &expected.users {
        let device = Poller::new(&cluster.target().await?, user)?;
        let now_ms = device.welcome().await?["now"].as_u64().context("the welcome has no time")?;
        for Query { command, response } in queries.iter().filter(|query| query.command["t"] == "hist") {
            let actual = device.request(command.clone()).await?;
            assert_same(&actual["msgs"], &response["msgs"], now_ms, &format!("{command} by {user}"));
        }
    }
    cluster.finish().await
}

async fn check(name: &str) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let expected = unpack(&format!("{FIXTURES}/{name}.tar.gz"), folder.path())?;
    serve(&expected, Options { replicas: 1, data: Some(folder.path().join("data")), ..Options::default() })
        .await?
        .finish()
        .await
}

async fn serve(expected: &Expected, options: Options) -> anyhow::Result<LocalCluster> {
    let mut cluster = LocalCluster::start(options).await?;
    let status = cluster.status().await?;
    let homes = status.cells.iter().filter(|cell| {
        let mut keys = expected.users.iter().map(|user| PlacementKey::of_user(&user.user));
        keys.any(|key| cell.owns(key))
    });
    assert_eq!(homes.count(), 2, "the users are spread over both cells");

    cluster.wait_level(Level::NEWEST).await?;
    let target = cluster.target().await?;
    for user in &expected.users {
        check_reads(&target, user, expected.written_ms).await?;
    }
    for phase in &expected.phases {
        check_writes(&target, phase).await?;
    }
    Ok(cluster)
}

fn unpack(archive: &str, folder: &Path) -> anyhow::Result<Expected> {
    let status = Command::new("tar").args(["-xzf", archive, "-C"]).arg(folder).status().context("failed to run tar")?;
    ensure!(status.success(), "failed to unpack {archive}: {status}");
    Ok(serde_json::from_slice(&std::fs::read(folder.join("expected.json"))?)?)
}

/// The user's conversations, histories, member lists and mailbox are as the writing version returned them.
async fn check_reads(target: &Target, expected: &User, written_ms: u64) -> anyhow::Result<()> {
    let User { user, ep, queries, events } = expected;
    let device = Poller::new(target, user)?;
    let welcome = device.welcome().await?;
    assert_eq!(welcome["ep"], *ep, "the cursors of {user} stay valid");
    let now_ms = welcome["now"].as_u64().context("the welcome has no time")?;

    for Query { command, response } in queries {
        let actual = device.request(command.clone()).await?;
        // A later release may add fields to a response.
        for (field, value) in response.as_object().context("a response is an object")? {
            if field == "unread" {
                continue;
            }
            assert_same(&actual[field], value, now_ms, &format!("`{field}` of {command} by {user}"));
        }
        for (listed, recorded) in conversations(&actual).zip(conversations(response)) {
            // A message that was deleted below level 3 still counts.
            let (exact, unread) = (count_unread(listed, queries, now_ms)? as u64, listed["unread"].as_u64());
            let expected = Some(exact)..=recorded["unread"].as_u64();
            assert!(expected.contains(&unread), "{user} has {unread:?} unread in {}, not {expected:?}", listed["conv"]);
        }
    }

    let frames = device.poll(json!({"resume": {"ep": ep, "useq": 0}})).await?;
    if frames.iter().any(|frame| frame["why"] == "trimmed") {
        assert!(now_ms > written_ms + MAILBOX_AGE_MAX_MS, "the mailbox of {user} was trimmed early");
    } else {
        let replayed: Vec<_> = frames.into_iter().filter(|frame| frame["t"] == "ev" && frame["k"] != "state").collect();
        assert_same(&json!(replayed), &json!(events), now_ms, &format!("the mailbox of {user}"));
    }
    Ok(())
}

fn conversations(response: &Value) -> impl Iterator<Item = &Value> {
    response["convs"].as_array().into_iter().flatten()
}

/// Counts the unread messages in the recorded history.
fn count_unread(listed: &Value, queries: &[Query], now_ms: u64) -> anyhow::Result<usize> {
    let history = queries.iter().find(|query| query.command == json!({"t": "hist", "conv": listed["conv"]}));
    let messages = history.and_then(|query| query.response["msgs"].as_array()).context("no history was recorded")?;
    let is_unread = |message: &&Value| {
        let is_removed = message["deleted"] == true || message["hidden"] == true;
        message["cseq"].as_u64() > listed["read"].as_u64()
            && !is_removed
            && message["exp"].as_u64().is_none_or(|exp| exp > now_ms)
    };
    Ok(messages.iter().filter(is_unread).count())
}

fn assert_same(actual: &Value, recorded: &Value, now_ms: u64, what: &str) {
    let (mut actual, recorded) = (stable(actual, now_ms), stable(recorded, now_ms));
    remove_additions(&mut actual, &recorded);
    assert_eq!(actual, recorded, "{what}");
}

/// Removes the fields that level 7 adds, where the writing version has none.
fn remove_additions(actual: &mut Value, recorded: &Value) {
    const ADDED: [&str; 8] = ["eseq", "frozen", "key", "marked", "notify", "replies", "role", "silenced"];
    match actual {
        Value::Array(items) => {
            items.iter_mut().enumerate().for_each(|(at, item)| remove_additions(item, &recorded[at]))
        }
        Value::Object(fields) => {
            fields.retain(|name, _| recorded.get(name).is_some() || !ADDED.contains(&name.as_str()))
        }
        _ => {}
    }
}

/// Omits what changes with age: message IDs, the mailbox's copies in `last`, the body of an expired message, and unread
/// counts, which follow from `head`, `read` and the messages that have not expired.
fn stable(value: &Value, now_ms: u64) -> Value {
    match value {
        Value::Array(items) => items.iter().map(|item| stable(item, now_ms)).collect(),
        Value::Object(fields) => {
            let is_expired = value["exp"].as_u64().is_some_and(|exp| exp < now_ms + MINUTE_MS);
            let omitted: &[&str] = if is_expired { &["mid", "last", "body", "deleted"] } else { &["mid", "last"] };
            let kept = fields.iter().filter(|(name, _)| *name != "unread" && !omitted.contains(&name.as_str()));
            Value::Object(kept.map(|(name, field)| (name.clone(), stable(field, now_ms))).collect())
        }
        other => other.clone(),
    }
}

/// The stored block and timer still apply, and a stored message can be pinned.
async fn check_writes(target: &Target, phase: &Phase) -> anyhow::Result<()> {
    let Phase { blocker, blocked, timed, group } = phase;
    let send = |to: Value| json!({"t": "send", "to": to, "mid": "00000000-0000-4000-8000-000000000001", "body": "new"});
    let refused = Poller::new(target, blocked)?.request(send(json!({"user": blocker}))).await?;
    assert_eq!(refused["name"], "blocked", "{refused}");

    let device = Poller::new(target, blocker)?;
    let sent = device.execute(send(json!({"conv": timed}))).await?;
    assert_eq!(sent["cseq"], 3, "the conversation continues after its two stored messages");
    let page = device.request(json!({"t": "hist", "conv": timed, "after": 2})).await?;
    assert_eq!(page["msgs"][0]["exp"], sent["ts"].as_u64().context("the response has no time")? + TTL_MS);

    device.execute(json!({"t": "pin", "conv": group, "cseq": 3, "on": true})).await?;
    assert_eq!(device.request(json!({"t": "pins", "conv": group})).await?["pins"], json!([3]));
    Ok(())
}
