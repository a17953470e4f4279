//! The store and its key suffice to restore the whole cluster, and no other cluster can damage its backup or its
//! attachments.

use e2e_kit::file_cluster::{FileCluster, curl, noise};
use e2e_kit::{
    BackupStore, Chatctl, HEAL_LIMIT, Ledger, LocalCluster, Options, Poller, await_condition, expect_exit, folder,
};
use serde_json::json;

use crate::lost_cluster::wait_done;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_restore_brings_back_settings_keys_attachments_and_the_last_message() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let url = format!("file://{}", store.folder().display());
    // With this interval, only the shutdown can back up the last message in time.
    let backup = json!({"store": url, "keyFile": store.key_file(), "intervalS": 300});
    let spec = json!({"backup": backup, "permissions": {"createGroups": false}, "tokens": {"signIn": false}});
    let mut site = FileCluster::start(spec, None, Options { replicas: 1, ..Options::default() }).await?;
    site.cluster.wait_for("it is backed up", HEAL_LIMIT, |status| status.is_true("BackedUp").then_some(())).await?;
    let content = noise(1_500_000, 1);
    let file = site.upload("photo", &content).await?;
    site.call(
        "POST",
        "/v1/messages",
        Some(json!({"from": "alice", "to": {"user": "bob"}, "body": "last", "files": [file.id]})),
    )
    .await?;
    site.cluster.down().await?;

    let data = store.path("restored");
    expect_exit(store.command("backup verify", &data)?, 0).await?;
    let part = folder::files(&store.folder().join("attachments"))?.remove(0);
    folder::flip_last_byte(&part)?;
    assert!(expect_exit(store.command("backup verify", &data)?, 1).await?.contains(&file.id));
    folder::flip_last_byte(&part)?;

    let key_file = store.key_file().display().to_string();
    let same_store = ["--backup", &url, "--backup-key-file", &key_file];
    let mut empty = Chatctl::find()?.command(&data, &["up"]);
    empty.args(same_store);
    assert!(expect_exit(empty, 1).await?.contains("does not start empty"));
    let output = expect_exit(store.command("restore", &data)?, 0).await?;
    assert!(output.contains("the token key") && output.contains("is missing"), "{output}");

    let options = Options {
        replicas: 1,
        data: Some(data),
        arguments: same_store.map(str::to_owned).into(),
        ..Options::default()
    };
    let mut site = site.replace_cluster(options).await?;
    wait_done(&mut site.cluster).await?;
    let history = site.call("GET", &format!("/v1/conversations/{}/messages", file.conversation), None).await?;
    assert!(history.to_string().contains("last"), "{history}");
    assert_eq!(
        curl(&format!("{}{}", site.client, site.download_url(&file).await?), &[]).await?.expect(200)?.body,
        content
    );
    assert_ne!(curl(&format!("{}/v1/token", site.client), &["--json", r#"{"user":"alice"}"#]).await?.status, 200);
    let refused = Poller::new(&site.cluster.target().await?, "alice")?
        .request(json!({"t": "mk", "mid": "00000000-0000-4000-8000-000000000001", "name": "g", "users": ["bob"]}))
        .await?;
    assert_eq!(refused["code"], 403, "{refused}");
    site.cluster.wait_stored(&Ledger::default()).await?;
    site.cluster.run("backup verify").await?;

    std::fs::write(store.key_file(), "f".repeat(64))?;
    site.cluster
        .wait_for("the replaced key is noticed", HEAL_LIMIT, |status| (!status.is_true("BackedUp")).then_some(()))
        .await?;
    site.cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn only_the_owner_of_a_store_deletes_attachments() -> anyhow::Result<()> {
    let mut site = FileCluster::start(json!({}), None, Options { replicas: 1, ..Options::default() }).await?;
    site.upload("photo", b"bytes").await?;
    site.cluster.run("files check --delete").await?;
    site.cluster.down().await?;

    let (files, data) = (site.cluster.data().join("files"), site.path("other"));
    std::fs::create_dir(&data)?;
    std::os::unix::fs::symlink(&files, data.join("files"))?;
    let mut other = LocalCluster::start(Options { replicas: 1, data: Some(data), ..Options::default() }).await?;
    let before = folder::files(&files)?;
    assert!(other.refusal("files check --delete").await?.contains("files adopt"));
    other.wait_reason("OtherOwner").await?;
    assert_eq!(folder::files(&files)?, before);

    other.run("files adopt").await?;
    let is_owned = async || other.run("files check --delete").await.map_err(|error| error.to_string());
    await_condition("the new owner may delete", HEAL_LIMIT, is_owned).await?;
    other.finish().await?;
    site.cluster.up_again().await?;
    site.cluster.refusal("files check --delete").await?;
    site.cluster.finish().await
}
