//! The records of attachments, as clients and the backend see them: who can attach and download, and when files and
//! their bytes are deleted.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use e2e_conformance::api::{Response, chatctl};
use e2e_conformance::session::{mid, to_conversation, to_user};
use e2e_conformance::{ApiCluster, Receiver, Reply, Session};
use e2e_kit::{Options, await_condition};
use serde_json::{Value, json};

use crate::groups::about;

const SIZE_MAX: u64 = 600_000;
const BYTES: &str = "some bytes";

/// Far less than the hour that the contract allows.
const DELETED_WITHIN: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread")]
async fn attachments_follow_their_messages_in_two_cells() -> anyhow::Result<()> {
    let hook = Receiver::start().await?;
    hook.script(|_| Reply::json(&json!({"action": "allow"})));
    let hook_spec = json!({"url": hook.url, "timeoutMs": 5_000});
    let spec =
        json!({"cells": 2, "files": {"sizeMax": SIZE_MAX}, "limits": {"userDailyMb": 1}, "beforeSend": hook_spec});
    let t = ApiCluster::start(spec, Options { replicas: 1, ..Options::default() }).await?;
    wait_for_files(&t).await?;
    tokio::try_join!(
        a_file_is_visible_and_deleted_with_its_message(&t, &hook),
        only_own_uploaded_and_unattached_files_can_be_sent(&t),
        reservations_have_limits(&t),
        a_file_expires_with_its_message(&t),
        the_backend_sends_imports_and_deletes_files(&t),
    )?;
    the_check_finds_orphans_and_missing_objects(&t).await?;
    t.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits 20 s for the erasure"]
async fn an_erasure_removes_attached_and_unattached_files() -> anyhow::Result<()> {
    let t = ApiCluster::start(json!({"cells": 2}), Options { replicas: 1, ..Options::default() }).await?;
    wait_for_files(&t).await?;
    let mut erin = t.fixture.open("erin", "phone", 0).await?;
    let mut files = vec![upload(&t, &mut erin, "friend").await?];
    assert_eq!(erin.request(with_files(to_user("friend", &mid(), "look"), &[&files[0]])).await?["cseq"], 1);
    // The user's home cell knows none of these conversations.
    for stranger in 0..6 {
        files.push(upload(&t, &mut erin, &format!("stranger{stranger}")).await?);
    }
    t.api.post("/v1/users/erin/erasure", json!({})).await?.ok()?;
    let is_done = async || match t.api.get("/v1/users/erin/erasure").await {
        Ok(response) if response.json["state"] == "done" => Ok(()),
        other => Err(format!("{other:?}")),
    };
    await_condition("the erasure is done", Duration::from_secs(60), is_done).await?;
    for file in &files {
        expect_deleted(&t, file).await?;
    }
    t.finish().await
}

/// A new cluster raises its feature level soon after it starts.
async fn wait_for_files(t: &ApiCluster) -> anyhow::Result<()> {
    for gateway in 0..t.fixture.gateways.len() {
        let is_listed = async || {
            let welcome = async { t.fixture.connect(gateway).await?.hello(&t.fixture.token("early")?, "phone").await };
            match welcome.await {
                Ok(welcome) if welcome["features"].as_array().is_some_and(|all| all.contains(&json!("files"))) => {
                    Ok(())
                }
                other => Err(format!("{other:?}")),
            }
        };
        await_condition("`welcome` lists `files`", DELETED_WITHIN, is_listed).await?;
    }
    Ok(())
}

fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_default()
}

fn code(frame: &Value) -> (u64, &str) {
    (frame["code"].as_u64().unwrap_or_default(), text(frame, "name"))
}

fn reservation(user: &str, size: u64) -> Value {
    json!({"t": "upload", "to": {"user": user}, "name": "notes.txt", "size": size})
}

fn with_files(mut send: Value, files: &[&Value]) -> Value {
    send["files"] = files.iter().map(|file| file["file"].clone()).collect();
    send
}

fn download(file: &Value) -> Value {
    about(text(file, "conv"), "download", json!({"file": file["file"]}))
}

fn route(file: &Value) -> String {
    format!("/v1/conversations/{}/files/{}", text(file, "conv"), text(file, "file"))
}

/// Requests the `url` of a response.
async fn follow(t: &ApiCluster, method: &str, response: &Value, body: &str) -> anyhow::Result<Response> {
    anyhow::ensure!(response["url"].is_string(), "no url in {response}");
    t.api.at(1).with_key("").request(method, text(response, "url"), body).await
}

/// Returns the response to `upload`.
async fn upload(t: &ApiCluster, session: &mut Session, user: &str) -> anyhow::Result<Value> {
    let reserved = session.request(reservation(user, BYTES.len() as u64)).await?;
    follow(t, "PUT", &reserved, BYTES).await?.ok()?;
    Ok(reserved)
}

/// The files below a folder whose path has this file's ID.
fn objects(folder: &Path, file: &Value) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let matches = |path: PathBuf| match path {
        _ if path.is_dir() => objects(&path, file),
        _ if path.to_string_lossy().contains(text(file, "file")) => vec![path],
        _ => Vec::new(),
    };
    paths.flat_map(matches).collect()
}

async fn expect_deleted(t: &ApiCluster, file: &Value) -> anyhow::Result<()> {
    assert_eq!(t.api.get(&route(file)).await?.problem(), (404, "not_found"));
    let is_deleted = async || objects(t.cluster.data(), file).pop().map_or(Ok(()), |left| Err(format!("{left:?}")));
    await_condition("the bytes are deleted", DELETED_WITHIN, is_deleted).await
}

async fn a_file_is_visible_and_deleted_with_its_message(t: &ApiCluster, hook: &Receiver) -> anyhow::Result<()> {
    let (mut ann, mut ben) = (t.fixture.open("ann", "phone", 0).await?, t.fixture.open("ben", "phone", 1).await?);
    let (mut eve, file) = (t.fixture.open("eve", "phone", 0).await?, upload(t, &mut ann, "ben").await?);
    assert_eq!((text(&file, "t"), objects(t.cluster.data(), &file).len()), ("upload", 1));
    assert_eq!(ann.request(download(&file)).await?["t"], "file");
    assert_eq!(code(&ben.request(download(&file)).await?), (404, "not_found"));

    assert_eq!(ann.request(with_files(to_user("ben", &mid(), "look"), &[&file])).await?["cseq"], 1);
    assert!(hook.received().iter().any(|call| call.json["files"] == json!([file["file"]])));
    assert_eq!(code(&eve.request(download(&file)).await?), (404, "not_found"));
    let link = ben.request(download(&file)).await?;
    let shown = json!([link["file"], link["name"], link["size"], link["type"]]);
    assert_eq!(shown, json!([file["file"], "notes.txt", BYTES.len(), "application/octet-stream"]));
    assert_eq!(follow(t, "GET", &link, "").await?.text, BYTES);

    let unattached = upload(t, &mut ann, "ben").await?;
    let export = t.api.get("/v1/users/ann/export").await?.text;
    let lines = export.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
    let listed = lines.iter().filter_map(|line| line.get("file")).map(|it| json!([it["file"], it["name"], it["cseq"]]));
    assert_eq!(
        listed.collect::<Value>(),
        json!([[unattached["file"], "notes.txt", null], [file["file"], "notes.txt", 1]])
    );

    assert_eq!(ann.request(about(text(&file, "conv"), "del", json!({"cseq": 1}))).await?["t"], "ok");
    assert_eq!(follow(t, "GET", &link, "").await?.problem(), (404, "not_found"));
    assert_eq!(code(&ann.request(download(&file)).await?), (404, "not_found"));
    expect_deleted(t, &file).await
}

async fn only_own_uploaded_and_unattached_files_can_be_sent(t: &ApiCluster) -> anyhow::Result<()> {
    let (mut cam, mut dan) = (t.fixture.open("cam", "phone", 0).await?, t.fixture.open("dan", "phone", 1).await?);
    let (good, empty) = (upload(t, &mut cam, "dan").await?, cam.request(reservation("dan", 1)).await?);
    let (dans, elsewhere) = (upload(t, &mut dan, "cam").await?, upload(t, &mut cam, "zoe").await?);
    assert_eq!(code(&cam.request(download(&empty)).await?), (404, "not_found"));
    let send = to_conversation(text(&good, "conv"), &mid(), "look");
    for bad in [&empty, &dans, &elsewhere, &json!({"file": "no such file"})] {
        assert_eq!(code(&cam.request(with_files(send.clone(), &[&good, bad])).await?), (404, "not_found"), "{bad}");
    }
    assert_eq!(code(&cam.request(with_files(send.clone(), &[&good; 11])).await?), (413, "too_large"));
    assert_eq!(cam.request(with_files(send.clone(), &[&good])).await?["cseq"], 1);
    assert_eq!(cam.request(with_files(send.clone(), &[&good])).await?["dup"], true);
    assert_eq!(code(&cam.request(send).await?), (409, "mid_reuse"));
    assert_eq!(code(&cam.request(with_files(to_user("dan", &mid(), "again"), &[&good])).await?), (404, "not_found"));
    Ok(())
}

async fn reservations_have_limits(t: &ApiCluster) -> anyhow::Result<()> {
    let mut fay = t.fixture.open("fay", "phone", 0).await?;
    assert_eq!(code(&fay.request(reservation("gus", SIZE_MAX + 1)).await?), (413, "too_large"));
    for _ in 0..32 {
        assert_eq!(fay.request(reservation("gus", 1)).await?["t"], "upload");
    }
    // Refused reservations do not count for the quota.
    for _ in 0..3 {
        assert_eq!(code(&fay.request(reservation("gus", SIZE_MAX)).await?), (413, "too_large"));
    }
    for _ in 0..2 {
        assert_eq!(fay.request(reservation("fay", SIZE_MAX)).await?["t"], "upload");
    }
    let refusal = fay.request(reservation("fay", 1)).await?;
    assert!(code(&refusal).0 == 429 && text(&refusal, "msg").contains("daily quota"), "{refusal}");
    Ok(())
}

async fn a_file_expires_with_its_message(t: &ApiCluster) -> anyhow::Result<()> {
    let mut hal = t.fixture.open("hal", "phone", 0).await?;
    let direct = hal.send_to("ida", "hello").await?;
    assert_eq!(hal.request(about(text(&direct, "conv"), "timer", json!({"ttl_ms": 5_000}))).await?["t"], "ok");
    let file = upload(t, &mut hal, "ida").await?;
    assert_eq!(hal.request(with_files(to_user("ida", &mid(), "look"), &[&file])).await?["cseq"], 2);
    let has_expired = async || match t.api.get(&route(&file)).await {
        Ok(response) if response.status == 404 => Ok(()),
        other => Err(format!("{other:?}")),
    };
    await_condition("the file has expired", DELETED_WITHIN, has_expired).await?;
    expect_deleted(t, &file).await
}

/// Returns the response to `POST /v1/files`.
async fn upload_for(t: &ApiCluster, user: &str, conversation: &Value, key: &str) -> anyhow::Result<Value> {
    let request = json!({"from": user, "to": {"conv": conversation}, "name": "a.txt", "size": BYTES.len()});
    let reserved = t.api.idempotent(key).post("/v1/files", request).await?.ok()?;
    follow(t, "PUT", &reserved, BYTES).await?.ok()?;
    Ok(reserved)
}

async fn the_backend_sends_imports_and_deletes_files(t: &ApiCluster) -> anyhow::Result<()> {
    let group = t.api.post("/v1/groups", json!({"name": "team", "users": ["joe", "kim"]})).await?.ok()?;
    let conv = &group["conv"];
    let outsider = json!({"from": "eve", "to": {"conv": conv}, "name": "a.txt", "size": 1});
    assert_eq!(t.api.post("/v1/files", outsider).await?.problem(), (404, "not_found"));

    let imported = upload_for(t, "joe", conv, "first").await?;
    let ts = imported["exp"].as_u64().context("a reservation has `exp`")? - 3_600_000;
    let batch = json!({"conv": conv, "after": 0, "msgs": [with_files(json!({"from": "joe", "ts": ts, "body": 1}), &[&imported])]});
    assert_eq!(t.api.post("/v1/imports", batch.clone()).await?.ok()?["head"], 1);
    assert_eq!(upload_for(t, "joe", conv, "first").await?["file"], imported["file"]);
    assert_eq!(t.api.post("/v1/imports", batch).await?.ok()?["dup"], true);

    let (sent, unattached) = (upload_for(t, "kim", conv, "first").await?, upload_for(t, "kim", conv, "second").await?);
    let send = with_files(json!({"from": "kim", "to": {"conv": conv}, "body": 2}), &[&sent]);
    assert_eq!(t.api.post("/v1/messages", send).await?.ok()?["cseq"], 2);
    let mut joe = t.fixture.open("joe", "phone", 0).await?;
    for (file, kind) in [(&imported, "file"), (&sent, "file"), (&unattached, "err")] {
        assert_eq!(joe.request(download(file)).await?["t"], kind);
        assert_eq!(follow(t, "GET", &t.api.get(&route(file)).await?.ok()?, "").await?.text, BYTES);
    }
    t.api.delete(&format!("/v1/conversations/{}", text(&group, "conv"))).await?.ok()?;
    for file in [&imported, &sent, &unattached] {
        expect_deleted(t, file).await?;
    }
    Ok(())
}

/// Simulates the store after a restore: one object has no file record, and one file record has no object.
async fn the_check_finds_orphans_and_missing_objects(t: &ApiCluster) -> anyhow::Result<()> {
    let mut lou = t.fixture.open("lou", "phone", 0).await?;
    let (kept, orphan) = (upload(t, &mut lou, "max").await?, upload(t, &mut lou, "max").await?);
    let object = |file| objects(t.cluster.data(), file).pop().context("the file has no object");
    let orphans_path = object(&orphan)?;
    assert_eq!(lou.request(with_files(to_user("max", &mid(), "look"), &[&orphan])).await?["cseq"], 1);
    lou.request(about(text(&orphan, "conv"), "del", json!({"cseq": 1}))).await?;
    expect_deleted(t, &orphan).await?;
    std::fs::create_dir_all(orphans_path.parent().context("an object is in a folder")?)?;
    std::fs::write(&orphans_path, BYTES)?;

    let report = chatctl(&t.cluster, &["files", "check"]).await?;
    assert!(report.contains(text(&orphan, "file")) && report.contains("found 1 orphan "), "{report}");
    assert!(orphans_path.exists());
    assert!(chatctl(&t.cluster, &["files", "check", "--delete"]).await?.contains("deleted 1 orphan "));
    assert!(!orphans_path.exists());

    std::fs::remove_file(object(&kept)?)?;
    let output = t.cluster.command(&["files", "check"]).output().await?;
    let report = String::from_utf8(output.stdout)?;
    assert_eq!(output.status.code(), Some(1), "{report}");
    assert_eq!(report.lines().filter(|line| line.starts_with("missing")).count(), 1, "{report}");
    assert!(report.contains(text(&kept, "file")) && report.contains("found no orphans"), "{report}");
    Ok(())
}
