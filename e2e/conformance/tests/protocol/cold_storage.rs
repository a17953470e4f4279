//! Cold storage on real processes, in a folder, in a bucket and as pieces.

mod custody;

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Context;
use e2e_conformance::{Api, ApiCluster};
use e2e_kit::{BackupStore, HEAL_LIMIT, Options, await_condition, expect_exit, folder};
use serde_json::{Value, json};

const PEERS: usize = 8;
const MESSAGES: usize = 500;
const SEALED: u64 = (PEERS * (MESSAGES / 16 * 16)) as u64;

async fn start(mut spec: Value, options: Options) -> anyhow::Result<(ApiCluster, Vec<String>)> {
    spec["balance"] = "manual".into();
    let (cluster, mut conversations) = (ApiCluster::start(spec, options).await?, Vec::new());
    let ts = u64::try_from(SystemTime::UNIX_EPOCH.elapsed()?.as_millis())? - 100 * 86_400_000;
    for peer in (0..PEERS).map(|number| format!("peer{number}")) {
        let mut conv = Value::Null;
        for after in (0..MESSAGES).step_by(250) {
            let message = |cseq: usize| json!({"from": if cseq.is_multiple_of(2) { "alice" } else { &peer }, "ts": ts, "body": format!("secret n{cseq}x")});
            let msgs: Vec<_> = (after + 1..=after + 250).map(message).collect();
            conv = cluster
                .api
                .post("/v1/imports", json!({"users": ["alice", peer], "after": after, "msgs": msgs}))
                .await?
                .ok()?["conv"]
                .take();
        }
        conversations.push(conv.as_str().context("an import names its conversation")?.to_owned());
    }
    Ok((cluster, conversations))
}

fn single() -> Options {
    Options { replicas: 1, ..Options::default() }
}

fn url(folder: &Path) -> String {
    format!("file://{}", folder.display())
}

/// Pages, a message and a search of each conversation.
async fn reads(api: &Api, conversations: &[String]) -> anyhow::Result<Vec<Value>> {
    let mut all = Vec::new();
    for conv in conversations {
        for path in ["messages?after=0&limit=200", "messages?around=256", "messages", "messages/7", "search?q=N25"] {
            all.push(api.get(&format!("/v1/conversations/{conv}/{path}")).await?.ok()?);
        }
    }
    Ok(all)
}

async fn cold(cluster: &ApiCluster) -> anyhow::Result<Value> {
    Ok(serde_json::from_str::<Value>(&cluster.cluster.run("status -o json").await?)?["cold"].take())
}

fn segments(store: &Path) -> anyhow::Result<Vec<PathBuf>> {
    folder::files(&store.join("segments"))
}

/// Also empties the replicas' caches.
async fn restart(cluster: &mut ApiCluster, arguments: &[&str]) -> anyhow::Result<()> {
    cluster.cluster.restart_with(arguments).await?;
    cluster.refresh().await
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_history_is_read_changed_moved_and_erased_like_any_other() -> anyhow::Result<()> {
    let root = tempfile::tempdir()?;
    let (store, (mut cluster, conversations)) = (root.path().join("cold"), start(json!({}), single()).await?);
    let before = reads(&cluster.api, &conversations).await?;
    assert!(cluster.cluster.refusal("cold seal").await?.contains("cold storage is off"));

    restart(&mut cluster, &["--cold-storage", &url(&store)]).await?;
    assert!(cluster.cluster.run("cold seal").await?.contains(&format!("sealed: {SEALED} messages")));
    let bytes = std::fs::read(&segments(&store)?[0])?;
    assert_eq!(
        cold(&cluster).await?,
        json!({"store": url(&store), "messages": SEALED, "bytes": bytes.len(), "segments": 1, "degraded": 0})
    );
    assert!(!bytes.windows(6).any(|window| window == b"secret"));
    cluster.cluster.scale(2).await?;
    assert_eq!(reads(&cluster.api, &conversations).await?, before);

    let mut alice = cluster.fixture.open("alice", "phone", 0).await?;
    let (conv, mid) = (&conversations[0], "00000000-0000-4000-8000-000000000001");
    for command in [
        json!({"t": "edit", "conv": conv, "cseq": 2, "mid": mid, "body": "changed"}),
        json!({"t": "del", "conv": conv, "cseq": 100}),
        json!({"t": "react", "conv": conv, "cseq": 300, "key": "+1", "on": true}),
        json!({"t": "pin", "conv": conv, "cseq": 400, "on": true}),
    ] {
        assert_eq!(alice.request(command.clone()).await?["t"], "ok", "{command}");
    }
    cluster.cluster.run("users erase peer1 --yes").await?;
    let changed = reads(&cluster.api, &conversations).await?;
    assert_eq!((&changed[0]["msgs"][1]["body"], &changed[0]["msgs"][99]["body"]), (&json!("changed"), &Value::Null));
    assert_eq!((&changed[5]["msgs"][0]["body"], &changed[5]["msgs"][1]["body"]), (&Value::Null, &json!("secret n2x")));
    cluster.cluster.run("cold seal").await?;
    restart(&mut cluster, &[]).await?;
    assert_eq!(reads(&cluster.api, &conversations).await?, changed);
    cluster.cluster.run("cold verify").await?;

    cluster.cluster.down().await?;
    for other in ["none", "cells"] {
        let refusal = expect_exit(cluster.cluster.command(&["up", "--cold-storage", other]), 1).await?;
        assert!(refusal.contains("cannot be changed or removed") && refusal.contains(&url(&store)), "{refusal}");
    }
    cluster.cluster.up_again().await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_or_missing_segment_affects_only_its_own_messages() -> anyhow::Result<()> {
    let root = tempfile::tempdir()?;
    let store = root.path().join("cold");
    let (mut cluster, conversations) = start(json!({"coldStorage": {"store": url(&store)}}), single()).await?;
    cluster.cluster.run("cold seal").await?;
    let segment = segments(&store)?.remove(0);
    let (whole, name) = (std::fs::read(&segment)?, segment.strip_prefix(&store)?.display().to_string());

    for damage in [Some(vec![7; whole.len()]), Some(whole[..10].to_vec()), None] {
        damage.map_or_else(|| std::fs::remove_file(&segment), |bytes| std::fs::write(&segment, bytes))?;
        let get = async |path: &str| cluster.api.get(&format!("/v1/conversations/{}/{path}", conversations[0])).await;
        assert_eq!(get("messages?after=0").await?.problem().0, 503);
        let (newest, found) = (get("messages").await?.ok()?, get("search?q=secret").await?.ok()?);
        assert_eq!((newest["msgs"].as_array().map(Vec::len), &newest["more"]), (Some(MESSAGES % 16), &json!(true)));
        assert_eq!((found["msgs"].as_array().map(Vec::len), &found["incomplete"]), (Some(MESSAGES % 16), &json!(true)));
        assert!(cluster.cluster.refusal("cold verify").await?.contains(&name));
    }
    cluster.cluster.wait_reason("Damaged").await?;
    let mut alice = cluster.fixture.open("alice", "phone", 0).await?;
    let refused = alice.request(json!({"t": "del", "conv": conversations[0], "cseq": 2})).await?;
    assert_eq!((&refused["code"], &refused["temp"]), (&json!(503), &json!(true)));
    cluster.api.post("/v1/messages", json!({"from": "alice", "to": {"user": "peer0"}, "body": "new"})).await?.ok()?;
    cluster.api.get(&format!("/v1/conversations/{}/messages?limit=5", conversations[0])).await?.ok()?;

    cluster.cluster.run("users erase peer1 --yes").await?;

    std::fs::write(&segment, whole)?;
    cluster.cluster.run("cold verify").await?;
    cluster
        .cluster
        .wait_for("it recovers", HEAL_LIMIT, |status| status.is_true("ColdStorageHealthy").then_some(()))
        .await?;
    let erased = reads(&cluster.api, &conversations).await?;
    assert_eq!((&erased[5]["msgs"][0]["body"], &erased[5]["msgs"][1]["body"]), (&Value::Null, &json!("secret n2x")));
    cluster.cluster.run("cold seal").await?;
    assert_eq!(reads(&cluster.api, &conversations).await?[5]["msgs"], erased[5]["msgs"]);

    segments(&store)?.iter().try_for_each(std::fs::remove_file)?;
    restart(&mut cluster, &[]).await?;
    cluster.cluster.wait_reason("Damaged").await?;
    cluster.cluster.run("cold lose --accept-loss").await?;
    let left = reads(&cluster.api, &conversations).await?;
    assert_eq!((&left[3]["lost"], &left[3]["deleted"], &left[3]["cseq"]), (&json!(true), &json!(true), &json!(7)));
    assert_eq!(left[2]["msgs"][49], erased[2]["msgs"][49], "the newest message was never sealed");
    cluster.cluster.wait_for("it is healthy", HEAL_LIMIT, |it| it.is_true("ColdStorageHealthy").then_some(())).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_store_moves_to_a_complete_copy() -> anyhow::Result<()> {
    let root = tempfile::tempdir()?;
    let (old, new) = (root.path().join("old"), root.path().join("new"));
    let (mut cluster, conversations) = start(json!({"coldStorage": {"store": url(&old)}}), single()).await?;
    let before = reads(&cluster.api, &conversations).await?;
    cluster.cluster.run("cold seal").await?;
    std::fs::create_dir(&new)?;
    std::fs::copy(old.join("cluster.json"), new.join("cluster.json"))?;

    restart(&mut cluster, &["--cold-storage", &url(&new)]).await?;
    cluster.cluster.wait_reason("StoreChanged").await?;
    assert!(cluster.cluster.refusal("cold seal").await?.contains(&url(&old)));

    std::fs::rename(old.join("segments"), new.join("segments"))?;
    for command in ["cold verify", "cold seal"] {
        cluster.cluster.run(command).await?;
    }
    assert_eq!(reads(&cluster.api, &conversations).await?, before);
    assert_eq!((&cold(&cluster).await?["store"], segments(&new)?.len()), (&json!(url(&new)), 1));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_backup_holds_the_segments_whose_pieces_are_lost_with_the_cluster() -> anyhow::Result<()> {
    let backups = BackupStore::in_folder()?;
    let store = json!({"store": url(&backups.folder()), "keyFile": backups.key_file()});
    let (cluster, conversations) =
        start(json!({"cells": 2, "coldStorage": {"store": "cells"}, "backup": store}), single()).await?;
    let before = reads(&cluster.api, &conversations).await?;
    for command in ["cold seal", "backup now"] {
        cluster.cluster.run(command).await?;
    }
    std::fs::remove_dir_all(backups.folder().join("segments"))?;
    cluster.cluster.run("backup verify").await?;
    cluster.finish().await?;

    let mut restored = ApiCluster::start(json!({"restore": store}), single()).await?;
    restored.cluster.wait_for("it is restored", HEAL_LIMIT, |it| (it.phase() == Some("Done")).then_some(())).await?;
    std::fs::remove_dir_all(backups.folder().join("segments"))?;
    restart(&mut restored, &[]).await?;
    assert_eq!(reads(&restored.api, &conversations).await?, before);
    restored.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_backup_whose_segments_are_missing_fails_its_verification_and_its_restore_warns() -> anyhow::Result<()> {
    let backups = BackupStore::in_folder()?;
    let (cold, store) = (backups.path("cold"), json!({"store": url(&backups.folder()), "keyFile": backups.key_file()}));
    let (mut cluster, conversations) =
        start(json!({"coldStorage": {"store": url(&cold)}, "backup": store}), single()).await?;
    for command in ["cold seal", "backup now", "backup verify"] {
        cluster.cluster.run(command).await?;
    }
    std::fs::remove_dir_all(cold.join("segments"))?;
    assert!(cluster.cluster.refusal("backup verify").await?.contains("is missing"));
    cluster.cluster.wait_for("it is not backed up", HEAL_LIMIT, |it| (!it.is_true("BackedUp")).then_some(())).await?;
    cluster.finish().await?;
    let offline = expect_exit(backups.command("backup verify", &backups.path("none"))?, 1).await?;
    assert!(offline.contains("1 of 1 segments of sealed history are missing"), "{offline}");

    let mut restored = ApiCluster::start(json!({"restore": store}), single()).await?;
    assert!(restored.cluster.run("status -o json").await?.contains("1 of 1 segments of sealed history are missing"));
    restored.cluster.run("promote").await?;
    restored.cluster.run("cold lose --accept-loss").await?;
    restored.cluster.wait_for("it is restored", HEAL_LIMIT, |it| (it.phase() == Some("Done")).then_some(())).await?;
    assert_eq!(reads(&restored.api, &conversations).await?[3]["lost"], true);
    restored.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_copy_that_is_restored_from_a_backup_reads_the_segments_in_seaweedfs() -> anyhow::Result<()> {
    let (server, backups) = (BackupStore::in_bucket().await?, BackupStore::in_folder()?);
    let spec = json!({
        "coldStorage": {"store": "s3://backups/cold", "endpoint": server.endpoint()},
        "backup": {"store": url(&backups.folder()), "keyFile": backups.key_file()},
    });
    let options = || Options { environment: server.credentials(), ..single() };
    let (cluster, conversations) = start(spec, options()).await?;
    let before = reads(&cluster.api, &conversations).await?;
    for command in ["cold seal", "cold verify", "backup now"] {
        cluster.cluster.run(command).await?;
    }
    assert_eq!(reads(&cluster.api, &conversations).await?, before);

    let restore = json!({"restore": {"store": url(&backups.folder()), "keyFile": backups.key_file()}});
    let copy = ApiCluster::start(restore, options()).await?;
    assert_eq!(reads(&copy.api, &conversations).await?, before);
    copy.cluster.run("cold seal").await?;
    assert_eq!(cold(&copy).await?, cold(&cluster).await?, "a guest writes no segments");
    assert_eq!(reads(&copy.api, &conversations).await?, before);
    cluster.cluster.run("cold verify").await?;
    copy.finish().await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn pieces_are_repaired_and_leave_a_cell_before_it_is_removed() -> anyhow::Result<()> {
    let (mut cluster, conversations) = start(json!({"cells": 4, "coldStorage": {"store": "cells"}}), single()).await?;
    let before = reads(&cluster.api, &conversations).await?;
    cluster.cluster.run("cold seal").await?;
    let holder = cluster.cluster.folder_of("c1-0");
    let pieces = folder::pieces(&holder)?;
    assert!(!pieces.is_empty());

    pieces.iter().try_for_each(std::fs::remove_file)?;
    assert_eq!(reads(&cluster.api, &conversations).await?, before);
    let are_back =
        async || if pieces.iter().all(|piece| piece.exists()) { Ok(()) } else { Err("some are missing".to_owned()) };
    await_condition("the pieces are rebuilt", HEAL_LIMIT, are_back).await?;
    folder::flip_last_byte(&pieces[0])?;
    cluster.cluster.run("cold verify").await?;
    assert!(!cluster.cluster.run("cold verify").await?.contains("repaired"));

    cluster.cluster.scale(1).await?;
    restart(&mut cluster, &["--cells", "1"]).await?;
    assert_eq!(reads(&cluster.api, &conversations).await?, before);
    cluster.cluster.run("cold verify").await?;
    assert_eq!((&cold(&cluster).await?["messages"], &cold(&cluster).await?["degraded"]), (&json!(SEALED), &json!(0)));
    cluster.finish().await
}
