//! The disk of a follower and then of the leader is full, and the cell continues with the other replicas. Also covers
//! disks without space for logs or for a range.

use std::time::Duration;

use e2e_kit::{BackupStore, Chat, HEAL_LIMIT, Ledger, LocalCluster, Options, SmallDisk};

/// Room for the stores of a short chat, small enough to be filled in a moment.
const DISK_MIB: u32 = 192;

/// The replica with the full disk exits or refuses writes. If it was the leader, another replica takes over.
const FAILOVER_MAX: Duration = Duration::from_secs(5);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cell_tolerates_a_full_disk_and_the_replica_rejoins_when_space_is_freed_as_root() -> anyhow::Result<()> {
    let data = tempfile::Builder::new().prefix("chatcells-disks-").tempdir()?;
    let names = ["c0-0", "c0-1", "c0-2"];
    let disks = names.iter().map(|name| SmallDisk::mount(&data.path().join(name), DISK_MIB));
    let disks = disks.collect::<anyhow::Result<Vec<_>>>()?;
    let disk_of = |replica: &str| &disks[names.iter().position(|name| *name == replica).expect("a slot of the cell")];
    let options = Options { data: Some(data.path().to_owned()), ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let follower = cluster.follower().await?.name;
    disk_of(&follower).fill()?;
    chat.wait_progress().await?;
    cluster.wait_logged("disk is full").await?;
    chat.wait_progress().await?;
    disk_of(&follower).free()?;
    cluster.wait_healthy(HEAL_LIMIT).await?;

    let leader = cluster.leader().await?;
    disk_of(&leader.name).fill()?;
    cluster.wait_new_leader(&leader).await?;
    chat.wait_progress().await?;
    disk_of(&leader.name).free()?;
    cluster.wait_healthy(HEAL_LIMIT).await?;

    chat.wait_progress().await?;
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.longest_gap() < FAILOVER_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_serves_without_room_for_its_log_as_root() -> anyhow::Result<()> {
    let data = tempfile::Builder::new().prefix("chatcells-disks-").tempdir()?;
    let logs = SmallDisk::mount(&data.path().join("logs"), 1)?;
    logs.fill()?;
    let options = Options { replicas: 1, data: Some(data.path().to_owned()), ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    let mut chat = Chat::start(&mut cluster).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn no_range_moves_to_a_disk_that_is_nearly_full_until_there_is_room_as_root() -> anyhow::Result<()> {
    let data = tempfile::Builder::new().prefix("chatcells-disks-").tempdir()?;
    let disk = SmallDisk::mount(data.path(), DISK_MIB)?;
    let options = Options { replicas: 1, data: Some(data.path().to_owned()), ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    disk.fill_except(u64::from(DISK_MIB / 8))?;
    let refused = format!("{:#}", cluster.scale(2).await.expect_err("there is no room"));
    assert!(refused.contains("the volume of c1-0 is nearly full, so c1 stays empty"), "{refused}");
    disk.free()?;
    cluster.scale(2).await?;
    let status = cluster.wait_healthy(HEAL_LIMIT).await?;
    assert!(status.cells.iter().all(|cell| !cell.ranges.is_empty()), "{status}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_backup_is_verified_without_room_for_a_second_copy_as_root() -> anyhow::Result<()> {
    let (data, store) = (tempfile::Builder::new().prefix("chatcells-disks-").tempdir()?, BackupStore::in_folder()?);
    let disk = SmallDisk::mount(&data.path().join("c0-0"), DISK_MIB)?;
    let (url, key_file) = (format!("file://{}", store.folder().display()), store.key_file().display().to_string());
    let arguments = ["--backup", &url, "--backup-key-file", &key_file].map(str::to_owned).into();
    let options = Options { replicas: 1, data: Some(data.path().to_owned()), arguments, ..Options::default() };
    let (mut cluster, mut ledger) = (LocalCluster::start(options).await?, Ledger::default());
    ledger.round(&cluster.target().await?).await?;
    cluster.wait_stored(&ledger).await?;
    cluster.run("backup now").await?;
    let process = cluster.leader().await?.pid;
    disk.fill_except(1)?;
    cluster.run("backup verify").await?;
    disk.free()?;
    assert_eq!(cluster.leader().await?.pid, process);
    cluster.finish().await
}
