//! One cluster at a time owns the stores and calls the backend.

use std::collections::BTreeMap;

use e2e_conformance::Receiver;
use e2e_kit::{LocalCluster, Status};

use super::*;

fn contents(store: &Path) -> anyhow::Result<BTreeMap<PathBuf, Vec<u8>>> {
    folder::files(store)?.into_iter().map(|file| Ok((file.clone(), std::fs::read(file)?))).collect()
}

async fn say(api: &Api, text: &str) -> anyhow::Result<Value> {
    api.post("/v1/messages", json!({"from": "alice", "to": {"user": "peer0"}, "body": text})).await?.ok()
}

fn has_event(receiver: &Receiver, text: &str) -> bool {
    receiver.events().iter().any(|event| event.to_string().contains(text))
}

fn is_owner(status: &Status) -> Option<()> {
    (status.is_true("Ready") && !status.has_reason("Guest")).then_some(())
}

async fn assert_stopped(cluster: &mut LocalCluster, api: &Api) -> anyhow::Result<()> {
    cluster.wait_reason("Replaced").await?;
    assert!(!cluster.status().await?.is_true("Ready"));
    let (sent, listed) = tokio::join!(say(api, "too late"), api.get("/v1/users/alice/conversations"));
    assert!(sent.is_err() && listed.and_then(|response| response.ok()).is_err());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_the_volumes_is_a_guest_until_its_promotion_stops_the_original() -> anyhow::Result<()> {
    let (root, receiver) = (tempfile::tempdir()?, Receiver::start().await?);
    let (store, data) = (root.path().join("cold"), root.path().join("copy"));
    let spec = json!({"coldStorage": {"store": url(&store)}, "subscriptions": [{"name": "crm", "url": receiver.url}]});
    let (mut original, conversations) = start(spec, single()).await?;
    original.cluster.run("cold seal").await?;
    original.cluster.down().await?;
    std::fs::create_dir(&data)?;
    folder::copy(original.cluster.data(), &data)?;
    let stored = contents(&store)?;

    let mut copy = LocalCluster::start(Options { data: Some(data), ..single() }).await?;
    copy.wait_for("it has a new era", HEAL_LIMIT, |it| (it.phase() == Some("Done")).then_some(())).await?;
    assert!(copy.status().await?.conditions[0].message.contains("guest"));
    let api = Api::of(&copy, &original.api.key).await?;
    api.delete(&format!("/v1/conversations/{}/messages/5", conversations[0])).await?.ok()?;
    say(&api, "from the copy").await?;
    copy.run("cold seal").await?;
    reads(&api, &conversations).await?;

    original.cluster.up_again().await?;
    original.refresh().await?;
    say(&original.api, "from the original").await?;
    receiver.wait("the original's event", |it| has_event(it, "from the original").then_some(())).await?;
    assert!(contents(&store)? == stored && !has_event(&receiver, "from the copy"));

    copy.run("promote").await?;
    receiver.wait("the copy's event", |it| has_event(it, "from the copy").then_some(())).await?;
    assert_stopped(&mut original.cluster, &original.api).await?;
    assert!(original.cluster.refusal("promote").await?.contains("was replaced"));
    copy.restart_with(&[]).await?;
    copy.wait_for("it stays the owner", HEAL_LIMIT, is_owner).await?;
    copy.run("cold seal").await?;
    assert_eq!(segments(&store)?.len(), 2);
    original.cluster.down().await?;
    original.cluster.forget();
    copy.finish().await
}

/// Replicates a site's backup and cold store to the other site.
fn replicate(from: &Path, to: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(to)?;
    folder::empty(to)?;
    folder::copy(from, to)
}

/// The runbook of `docs/operations/regions.md`.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_lost_region_is_replaced_stops_when_it_returns_and_is_restored_again() -> anyhow::Result<()> {
    let (root, key) = (tempfile::tempdir()?, BackupStore::in_folder()?);
    let (east, west) = (root.path().join("east"), root.path().join("west"));
    let backup = |site: &Path| json!({"store": url(&site.join("backup")), "keyFile": key.key_file()});
    let spec = |site: &Path| json!({"backup": backup(site), "coldStorage": {"store": url(&site.join("cold"))}});
    let restored = |site: &Path| {
        let mut spec = spec(site);
        spec["restore"] = backup(site);
        spec
    };
    let (mut first, conversations) = start(spec(&east), single()).await?;
    for command in ["cold seal", "backup now"] {
        first.cluster.run(command).await?;
    }
    let before = reads(&first.api, &conversations).await?;
    first.cluster.down().await?;
    replicate(&east, &west)?;

    let mut second = ApiCluster::start(restored(&west), single()).await?;
    assert_eq!(reads(&second.api, &conversations).await?, before);
    second.cluster.wait_for("it takes over", HEAL_LIMIT, |it| is_owner(it).filter(|()| it.is_true("BackedUp"))).await?;
    say(&second.api, "in the west").await?;
    for command in ["cold verify", "backup now"] {
        second.cluster.run(command).await?;
    }
    replicate(&west, &east)?;
    first.cluster.begin_up()?;
    assert_stopped(&mut first.cluster, &first.api).await?;
    first.cluster.down().await?;
    first.cluster.forget();

    let written = reads(&second.api, &conversations).await?;
    second.finish().await?;
    replicate(&west, &east)?;
    let mut third = ApiCluster::start(restored(&east), single()).await?;
    third.cluster.run("promote").await?;
    third
        .cluster
        .wait_for("it is backed up", HEAL_LIMIT, |it| is_owner(it).filter(|()| it.is_true("BackedUp")))
        .await?;
    assert_eq!(reads(&third.api, &conversations).await?, written);
    third.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_restore_into_the_store_of_a_running_cluster_waits_until_that_has_stopped() -> anyhow::Result<()> {
    let backups = BackupStore::in_folder()?;
    let store = json!({"store": url(&backups.folder()), "keyFile": backups.key_file()});
    let mut original = ApiCluster::start(json!({"backup": store}), single()).await?;
    original.cluster.run("backup now").await?;

    let mut heir = ApiCluster::start(json!({"backup": store, "restore": store}), single()).await?;
    // Longer than the silence after which it takes over.
    tokio::time::sleep(std::time::Duration::from_secs(30)).await;
    assert!(heir.cluster.status().await?.has_reason("Guest") && original.cluster.status().await?.is_true("BackedUp"));

    original.finish().await?;
    heir.cluster.wait_for("it takes over", HEAL_LIMIT, |it| is_owner(it).filter(|()| it.is_true("BackedUp"))).await?;
    heir.finish().await
}
