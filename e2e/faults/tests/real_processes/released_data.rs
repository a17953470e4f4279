//! The current binaries open the data directories of earlier versions. `fixtures/README.md` describes their contents.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use cell_types::{Level, PlacementKey};
use e2e_kit::{Chatctl, HEAL_LIMIT, Ledger, LocalCluster, Options, Poller, expect_exit};
use e2e_load::net::Target;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::lost_cluster::wait_done;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures");

const MINUTE_MS: u64 = 60_000;

/// Mailbox entries are kept for 30 days. The archive was written within ten minutes of its oldest entry.
const MAILBOX_AGE_MAX_MS: u64 = 30 * 24 * 60 * MINUTE_MS - 10 * MINUTE_MS;

/// The timer that the archive sets: 365 days.
const TTL_MS: u64 = 31_536_000_000;

/// `expected.json`: what the writing version answered before it was killed.
#[derive(Deserialize)]
struct Expected {
    written_ms: u64,
    phases: Vec<Phase>,
    users: Vec<User>,
    #[serde(default)]
    api: Api,
    /// A revoked token of each of these users.
    #[serde(default)]
    revoked: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Api {
    key: String,
    /// The response to each path.
    reads: BTreeMap<String, Value>,
    /// The contents of each file, by the path that returns its URL.
    files: BTreeMap<String, String>,
    banned: Vec<String>,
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
    let data = prepare_restore(folder.path()).await?;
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

#[tokio::test(flavor = "multi_thread")]
async fn three_killed_replicas_of_0_3_0_serve_their_runs_log_and_sealed_history() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let expected = unpack(&format!("{FIXTURES}/0.3.0.tar.gz"), folder.path())?;
    let (root, data) = (folder.path().display(), folder.path().join("data"));
    let (mut arguments, _webhook) = cold_and_push_arguments(folder.path())?;
    arguments.extend([format!("--backup=file://{root}/backup"), format!("--backup-key-file={root}/backup.key")]);
    let mut cluster = LocalCluster::start(Options { data: Some(data), arguments, ..Options::default() }).await?;
    check_new_era(&mut cluster, &expected).await?;
    cluster.wait_level(Level::NEWEST).await?;
    cluster.run("promote").await?;
    cluster.wait_stored(&Ledger::default()).await?;
    cluster.run("backup verify").await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_of_0_3_0_is_verified_and_restored_with_its_settings_and_attachments() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let expected = unpack(&format!("{FIXTURES}/0.3.0.tar.gz"), folder.path())?;
    let data = prepare_restore(folder.path()).await?;
    // With the original key, the revoked tokens have a valid signature.
    std::fs::copy(folder.path().join("data/token.key"), data.join("token.key"))?;
    let (arguments, _webhook) = cold_and_push_arguments(folder.path())?;
    let mut cluster =
        LocalCluster::start(Options { replicas: 1, data: Some(data), arguments, ..Options::default() }).await?;
    check_new_era(&mut cluster, &expected).await?;
    cluster.finish().await
}

/// Verifies the backup of an unpacked archive, and returns a new data directory that will be restored from it.
async fn prepare_restore(folder: &Path) -> anyhow::Result<PathBuf> {
    let (root, data) = (folder.display(), folder.join("restored"));
    let command = |words: &[&str]| {
        let mut command = Chatctl::find()?.command(&data, words);
        command.args([format!("--store=file://{root}/backup"), format!("--key-file={root}/backup.key")]);
        anyhow::Ok(command)
    };
    // The stored settings name the cold store's original path, where the verification cannot find it.
    let has_cold_store = folder.join("cold").exists();
    let verified = expect_exit(command(&["backup", "verify"])?, has_cold_store.into()).await?;
    let mut problems = verified.lines().filter(|line| line.starts_with("  c"));
    assert!(!has_cold_store || problems.all(|line| line.contains("segments of sealed history")), "{verified}");
    expect_exit(command(&["restore"])?, 0).await?;
    Ok(data)
}

/// Replaces two absolute paths of the stored spec. The listener is the push webhook, which never responds.
fn cold_and_push_arguments(folder: &Path) -> anyhow::Result<(Vec<String>, TcpListener)> {
    let (root, listener) = (folder.display(), TcpListener::bind("127.0.0.1:0")?);
    let webhook = json!({"url": format!("http://{}/push", listener.local_addr()?), "secret": "0".repeat(32)});
    let settings = json!({"webhook": webhook, "apps": {"sellers": {"webhook": webhook}}});
    std::fs::write(folder.join("push.json"), settings.to_string())?;
    Ok((vec![format!("--cold-storage=file://{root}/cold"), format!("--push={root}/push.json")], listener))
}

/// Checks a cluster that has begun a new era, because it was restored or its unpacked volumes count as copies.
async fn check_new_era(cluster: &mut LocalCluster, expected: &Expected) -> anyhow::Result<()> {
    wait_done(cluster).await?;
    let target = cluster.target().await?;
    for user in &expected.users {
        let device = Poller::new(&target, &user.user)?;
        let welcome = device.welcome().await?;
        assert_ne!(welcome["ep"], user.ep, "the cursors of {} end with their era", user.user);
        let now_ms = welcome["now"].as_u64().context("the welcome has no time")?;
        check_queries(&device, user, now_ms, true).await?;
        check_mailbox_start(&device, user, &welcome["ep"], expected.written_ms, now_ms).await?;
    }
    check_api(cluster, expected).await?;
    for user in &expected.api.banned {
        let refused = Poller::new(&target, user)?.welcome().await.err().context("a ban was lost")?;
        assert!(format!("{refused:#}").contains("banned"), "{refused:#}");
    }
    for (user, token) in &expected.revoked {
        let device = Poller::new(&target, user)?.with_token(token.clone());
        let refused = device.welcome().await.err().context("a revocation was lost")?;
        assert!(format!("{refused:#}").contains("the token was revoked"), "{refused:#}");
    }
    for phase in &expected.phases {
        check_writes(&target, phase).await?;
    }
    cluster.run("cold verify").await?;
    Ok(())
}

/// The mailbox begins with the recorded events. The new era may have appended others.
async fn check_mailbox_start(
    device: &Poller,
    expected: &User,
    ep: &Value,
    written_ms: u64,
    now_ms: u64,
) -> anyhow::Result<()> {
    let (User { user, events, .. }, mut replayed) = (expected, Vec::<Value>::new());
    while replayed.len() < events.len() {
        let useq = replayed.last().map_or(json!(0), |event| event["u"].clone());
        let frames = device.poll(json!({"resume": {"ep": ep, "useq": useq}})).await?;
        if frames.iter().any(|frame| frame["why"] == "trimmed") {
            assert!(now_ms > written_ms + MAILBOX_AGE_MAX_MS, "the mailbox of {user} was trimmed early");
            return Ok(());
        }
        ensure!(frames.iter().any(|frame| frame["t"] == "ev"), "the mailbox of {user} ends at {useq}");
        replayed.extend(frames.into_iter().filter(|frame| frame["t"] == "ev"));
    }
    for (actual, recorded) in replayed.iter().zip(events) {
        assert_same(actual, recorded, now_ms, &format!("the mailbox of {user}"));
    }
    Ok(())
}

/// The stored key gets the recorded responses and files from the server API.
async fn check_api(cluster: &LocalCluster, expected: &Expected) -> anyhow::Result<()> {
    let Api { key, reads, files, .. } = &expected.api;
    let status: Value = serde_json::from_str(&cluster.run("status -o json").await?)?;
    let url = status["cells"][0]["replicas"][0]["api"].as_str().context("the server API is off")?;
    let now_ms = u64::try_from(std::time::UNIX_EPOCH.elapsed()?.as_millis())?;
    // A resolved report is removed after 30 days, like a mailbox entry.
    let has_reports = now_ms < expected.written_ms + MAILBOX_AGE_MAX_MS;
    for (path, response) in reads {
        // Events get new IDs in a new era.
        if !path.ends_with("/events") && (has_reports || !path.starts_with("/v1/reports")) {
            let actual: Value = serde_json::from_str(&get(url, path, key).await?)?;
            assert_same(&actual, response, now_ms, path);
        }
    }
    for (path, contents) in files {
        let link: Value = serde_json::from_str(&get(url, path, key).await?)?;
        assert_eq!(get(url, link["url"].as_str().context("the link has no url")?, key).await?, *contents);
    }
    Ok(())
}

/// Returns the body of a successful response.
async fn get(url: &str, path: &str, key: &str) -> anyhow::Result<String> {
    let (address, mut response) = (url.trim_start_matches("http://"), String::new());
    let mut stream = TcpStream::connect(address).await.with_context(|| format!("failed to connect to {url}"))?;
    let headers = format!("Host: {address}\r\nConnection: close\r\nAuthorization: Bearer {key}");
    stream.write_all(format!("GET {path} HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).await?;
    timeout(HEAL_LIMIT, stream.read_to_string(&mut response)).await.with_context(|| format!("{path} timed out"))??;
    let (head, body) = response.split_once("\r\n\r\n").context("the response is not HTTP")?;
    ensure!(head.starts_with("HTTP/1.1 200 "), "{path} failed: {response}");
    Ok(body.to_owned())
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
    let User { user, ep, events, .. } = expected;
    let device = Poller::new(target, user)?;
    let welcome = device.welcome().await?;
    assert_eq!(welcome["ep"], *ep, "the cursors of {user} stay valid");
    let now_ms = welcome["now"].as_u64().context("the welcome has no time")?;

    check_queries(&device, expected, now_ms, false).await?;

    let frames = device.poll(json!({"resume": {"ep": ep, "useq": 0}})).await?;
    if frames.iter().any(|frame| frame["why"] == "trimmed") {
        assert!(now_ms > written_ms + MAILBOX_AGE_MAX_MS, "the mailbox of {user} was trimmed early");
    } else {
        let replayed: Vec<_> = frames.into_iter().filter(|frame| frame["t"] == "ev" && frame["k"] != "state").collect();
        assert_same(&json!(replayed), &json!(events), now_ms, &format!("the mailbox of {user}"));
    }
    Ok(())
}

async fn check_queries(device: &Poller, expected: &User, now_ms: u64, is_new_era: bool) -> anyhow::Result<()> {
    let User { user, queries, .. } = expected;
    for Query { command, response } in queries {
        let mut actual = device.request(command.clone()).await?;
        if is_new_era {
            rewind_peers(&mut actual, response);
        }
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
    Ok(())
}

/// A new era sends the read marks again, with the advances that sending a message has caused. This undoes those.
fn rewind_peers(actual: &mut Value, recorded: &Value) {
    let all = actual.get_mut("convs").and_then(Value::as_array_mut).into_iter().flatten();
    for (listed, recorded) in all.zip(conversations(recorded)) {
        if let (Some(peer), Some(before)) = (listed.get_mut("peer"), recorded.get("peer"))
            && ["read", "dlvd"].into_iter().all(|mark| peer[mark].as_u64() >= before[mark].as_u64())
        {
            peer.clone_from(before);
        }
    }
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
/// counts, which follow from `head`, `read` and the messages that have not expired. It also omits the rules of level 8 that
/// have their defaults.
fn stable(value: &Value, now_ms: u64) -> Value {
    match value {
        Value::Array(items) => items.iter().map(|item| stable(item, now_ms)).collect(),
        Value::Object(fields) => {
            let is_expired = value["exp"].as_u64().is_some_and(|exp| exp < now_ms + MINUTE_MS);
            let omitted: &[&str] = if is_expired { &["mid", "last", "body", "deleted"] } else { &["mid", "last"] };
            let kept = fields.iter().filter(|(name, _)| *name != "unread" && !omitted.contains(&name.as_str()));
            let later_rules = json!({"edit": true, "delete": true, "timer": true, "keep_days": 0});
            let kept =
                kept.filter(|(name, field)| !fields.contains_key("slow_ms") || later_rules.get(name) != Some(field));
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
