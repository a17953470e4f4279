//! `POST /v1/imports` and `chatctl import`, on two cells.

mod files;
mod readers;

use std::fs;
use std::path::Path;

use anyhow::Context;
use e2e_conformance::ApiCluster;
use e2e_conformance::api::chatctl;
use serde_json::{Value, json};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../operator/import/fixtures");

/// The time of the fixtures' messages.
const TS: u64 = 1_767_261_600_000;

#[tokio::test]
async fn history_is_imported_once() -> anyhow::Result<()> {
    let retention = json!({"directDays": 10_000, "groupDays": 10_000});
    let t = ApiCluster::single(json!({"cells": 2, "retention": retention, "subscriptions": [{"name": "all"}]})).await?;
    batches_are_checked_in_order(&t).await?;
    members_get_a_head_that_is_read(&t).await?;
    slack_is_imported_once(&t).await?;
    telegram_is_imported_once(&t).await?;
    a_later_run_adds_what_is_missing(&t).await?;
    t.finish().await
}

async fn batches_are_checked_in_order(t: &ApiCluster) -> anyhow::Result<()> {
    let batch = |after: u64, from: &str| {
        let first = json!({"from": "ann", "ts": TS, "body": "one", "reacts": {"👍": ["ben"]}});
        json!({"users": ["ann", "ben"], "after": after, "msgs": [first, {"from": from, "ts": TS, "body": 2, "re": 1}]})
    };
    let invalid = t.api.post("/v1/imports", batch(0, "stranger")).await?;
    assert_eq!(invalid.problem(), (400, "bad_request"));
    assert!(invalid.text.contains("msgs[1].from"), "{}", invalid.text);
    let conv = t.api.post("/v1/imports", batch(0, "ben")).await?.ok()?["conv"].clone();
    assert_eq!(t.api.post("/v1/imports", batch(0, "ben")).await?.ok()?, json!({"conv": conv, "head": 2, "dup": true}));
    let conflict = t.api.post("/v1/imports", batch(0, "stranger")).await?;
    assert_eq!((conflict.problem(), &conflict.json["head"]), ((409, "conflict"), &json!(2)));

    t.api.post("/v1/messages", json!({"from": "ann", "to": {"user": "ben"}, "body": "live"})).await?.ok()?;
    assert_eq!(t.api.post("/v1/imports", batch(3, "ben")).await?.problem(), (409, "conflict"));
    let first = &messages(t, &conv).await?[0];
    assert_eq!((&first["ts"], first.get("mid"), &first["reacts"]), (&json!(TS), None, &json!({"👍": ["ben"]})));
    let events = t.api.get(&format!("{}/events", path(&conv)?)).await?.ok()?;
    assert_eq!(column(&events["events"], "/data/msg/body"), ["live"]);
    Ok(())
}

async fn members_get_a_head_that_is_read(t: &ApiCluster) -> anyhow::Result<()> {
    let users = ["alice", "bob", "carol", "dave"];
    let conv = t.api.post("/v1/groups", json!({"name": "old", "users": users})).await?.ok()?["conv"].clone();
    let mut sessions = Vec::new();
    for user in users {
        sessions.push(t.fixture.open(user, "phone", 0).await?);
    }
    let msgs = vec![json!({"from": "alice", "ts": TS, "body": "old"}); 256];
    t.api.post("/v1/imports", json!({"conv": conv, "after": 0, "msgs": msgs})).await?.ok()?;
    t.api.post("/v1/messages", json!({"from": "alice", "to": {"conv": conv}, "body": "live"})).await?.ok()?;
    for (user, session) in users.iter().zip(&mut sessions) {
        assert_eq!(session.event_of("head").await?["cseq"], 256);
        assert_eq!(session.event_of("read").await?["upto"], 256);
        assert_eq!(session.event_of("msg").await?["cseq"], 257);
        let unread = t.api.get(&format!("/v1/users/{user}/unread")).await?.ok()?;
        assert_eq!(unread["unread"], u64::from(*user != "alice"));
    }
    Ok(())
}

async fn slack_is_imported_once(t: &ApiCluster) -> anyhow::Result<()> {
    t.api.put("/v1/users/U2/profile", json!({"name": "Robert"})).await?.ok()?;
    let report = import_twice(t, &["slack", &format!("{FIXTURES}/slack")]).await?;
    assert_eq!((&report["imported"], &report["profiles"]), (&json!(10), &json!(4)));
    let general = t.api.get("/v1/groups/slack-C1").await?.ok()?;
    assert_eq!((&general["name"], &general["data"]), (&json!("general"), &json!({})));
    assert_eq!(members(t, &general["conv"]).await?, ["U1", "U2"]);
    let history = messages(t, &general["conv"]).await?;
    assert_eq!(column(&history, "/from"), ["U1", "U3", "B1", "U2", "W9", "U2"]);
    assert_eq!((&history[0]["reacts"]["👍"], &history[4]["re"]), (&json!(["U2", "U3"]), &json!(1)));
    for (user, name) in [("U1", "Ada"), ("U2", "Robert")] {
        assert_eq!(t.api.get(&format!("/v1/users/{user}/profile")).await?.ok()?["name"], name);
    }
    Ok(())
}

/// Connects by URL and API key, as for a cluster on Kubernetes.
async fn telegram_is_imported_once(t: &ApiCluster) -> anyhow::Result<()> {
    let (export, key) = (format!("{FIXTURES}/telegram/result.json"), t.folder.path().join("import.key"));
    fs::write(&key, format!("{}\n", t.api.key))?;
    let arguments = ["telegram", &export, "--prefix", "tg/", "--url", &t.api.url, "--key-file", text(&key)?];
    assert_eq!(import_twice(t, &arguments).await?["imported"], 9);
    let hiking = t.api.get("/v1/groups/tg%2Ftelegram-500").await?.ok()?;
    assert_eq!(members(t, &hiking["conv"]).await?, ["tg/user1", "tg/user2", "tg/user4"]);

    let (file, post) =
        (t.folder.path().join("channel.json"), json!({"id": 1, "date_unixtime": TS / 1_000, "text": "news"}));
    fs::write(&file, json!({"name": "News", "type": "public_channel", "id": 8, "messages": [post]}).to_string())?;
    import_twice(t, &["telegram", text(&file)?, "--url", &t.api.url, "--key-file", text(&key)?]).await?;
    assert_eq!(t.api.get("/v1/groups/telegram-8").await?.ok()?["rules"]["send"], "admin");
    Ok(())
}

/// The first run stands for an interrupted one. The export starts beyond retention, and needs several batches by count and by size.
async fn a_later_run_adds_what_is_missing(t: &ApiCluster) -> anyhow::Result<()> {
    let (file, key) = (t.folder.path().join("long.json"), t.folder.path().join("import.key"));
    let run = async |count: u64| {
        let message = |id: u64| {
            let (time, len) = (if id < 3 { 1_000 } else { TS / 1_000 + id / 2 }, if id > 600 { 60_000 } else { 1 });
            let (from, re) = (format!("user{}", 10 + id % 5), id.saturating_sub(1));
            json!({"id": id, "date_unixtime": time, "from_id": from, "text": "x".repeat(len), "reply_to_message_id": re})
        };
        let messages: Vec<_> = (0..count).map(message).collect();
        fs::write(&file, json!({"name": "Long", "type": "private_group", "id": 7, "messages": messages}).to_string())?;
        let arguments = [
            "import",
            "telegram",
            text(&file)?,
            "--url",
            &t.api.url,
            "--key-file",
            text(&key)?,
            "-o",
            "json",
            "--accept-loss",
        ];
        let output = t.cluster.command(&arguments).output().await?;
        anyhow::Ok((output.status.code(), serde_json::from_slice::<Value>(&output.stdout)?))
    };
    let first = run(300).await?.1;
    assert_eq!((&first["imported"], &first["skippedCounts"]), (&json!(297), &json!({"beyondRetention": 3})));
    let (code, report) = run(610).await?;
    assert_eq!((code, &report["imported"], &report["alreadyImported"]), (Some(0), &json!(310), &json!(297)));
    assert_eq!(column(&report["skipped"]["tooLate"], "/record").len(), 3);
    let conv = &report["conversations"][0]["conv"];
    assert_eq!(t.api.get(&format!("{}/messages/298", path(conv)?)).await?.ok()?["re"], 297);

    t.api.post("/v1/messages", json!({"from": "user10", "to": {"conv": conv}, "body": "live"})).await?.ok()?;
    assert_eq!(run(610).await?.0, Some(0));
    let (code, report) = run(611).await?;
    assert!(code == Some(1) && report["conversations"][0]["error"].to_string().contains("live messages"), "{report}");
    Ok(())
}

/// Returns the first report, and checks that the second run changes nothing.
async fn import_twice(t: &ApiCluster, arguments: &[&str]) -> anyhow::Result<Value> {
    let mut runs = Vec::new();
    for _ in 0..2 {
        let report: Value =
            serde_json::from_str(&chatctl(&t.cluster, &[&["import", "-o", "json"], arguments].concat()).await?)?;
        let mut conversations = Vec::new();
        for conv in column(&report["conversations"], "/conv") {
            conversations.push(t.api.get(&path(&conv)?).await?.ok()?);
        }
        runs.push((report, conversations));
    }
    let ((first, before), (second, after)) = (&runs[0], &runs[1]);
    assert_eq!(
        (&second["imported"], &second["profiles"], &second["alreadyImported"]),
        (&json!(0), &json!(0), &first["imported"])
    );
    assert_eq!(after, before);
    Ok(first.clone())
}

fn text(path: &Path) -> anyhow::Result<&str> {
    path.to_str().context("the temporary folder is not UTF-8")
}

fn path(conv: &Value) -> anyhow::Result<String> {
    Ok(format!("/v1/conversations/{}", conv.as_str().context("conv is not a string")?))
}

fn column(list: &Value, pointer: &str) -> Vec<Value> {
    list.as_array().into_iter().flatten().map(|item| item.pointer(pointer).cloned().unwrap_or_default()).collect()
}

async fn messages(t: &ApiCluster, conv: &Value) -> anyhow::Result<Value> {
    Ok(t.api.get(&format!("{}/messages", path(conv)?)).await?.ok()?["msgs"].take())
}

async fn members(t: &ApiCluster, conv: &Value) -> anyhow::Result<Vec<Value>> {
    let mut users = column(&t.api.get(&format!("{}/members", path(conv)?)).await?.ok()?["members"], "/user");
    users.sort_by_key(Value::to_string);
    Ok(users)
}
