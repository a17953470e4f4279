//! Two of three volumes are lost permanently. An administrator recovers the cell from the third.

use std::cell::Cell;
use std::path::Path;

use anyhow::Context;
use cell_types::{ConversationId, PlacementKey, UserId};
use e2e_kit::status::Status;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Options, await_condition, folder, metrics};
use tokio::time::timeout;

use crate::documented_example::{say_hello, say_hello_through};

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_is_recovered_from_its_only_remaining_volume() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    say_hello(&mut cluster).await?;
    let printed = say_hello(&mut cluster).await?;
    assert!(printed.contains("stored as message 2 of "), "{printed}");
    // A leader has everything that was acked.
    let surviving = cluster.leader().await?.name;
    let refused = cluster.recover(&format!("c0 --from {surviving}")).await.unwrap_err().to_string();
    assert!(refused.contains("does not need recovery"), "{refused}");

    let lost = ["c0-0", "c0-1", "c0-2"].into_iter().filter(|replica| *replica != surviving).collect::<Vec<_>>();
    cluster.wipe_together(&lost).await?;
    // No peer is left to confirm the survivor's next start.
    cluster.terminate(surviving.as_str()).await?;
    cluster
        .wait_for("it says what is lost", HEAL_LIMIT, |status| status.has_reason("QuorumLost").then_some(()))
        .await?;
    cluster.recover(&format!("c0 --from {surviving}")).await?;

    cluster.wait_healthy(HEAL_LIMIT).await?;
    let printed = say_hello(&mut cluster).await?;
    assert!(printed.contains("stored as message 3 of "), "{printed}");
    let mut chat = Chat::start(&mut cluster).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn two_cells_that_lose_their_majorities_are_restored_together() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    cluster.scale(2).await?;
    say_hello(&mut cluster).await?;
    let surviving = [cluster.leader_of("c0").await?.name, cluster.leader_of("c1").await?.name];
    let mut lost = vec!["c0-0", "c0-1", "c0-2", "c1-0", "c1-1", "c1-2"];
    lost.retain(|replica| !surviving.iter().any(|surviving| surviving == replica));
    cluster.wipe_together(&lost).await?;
    for replica in &surviving {
        cluster.terminate(replica.as_str()).await?;
    }
    let all_report_ranges = |status: &Status| {
        status.replicas().all(|replica| replica.pid.is_some())
            && status.cells.iter().all(|cell| !cell.ranges.is_empty())
    };
    cluster
        .wait_for("those that are left say what they own", HEAL_LIMIT, |status| all_report_ranges(status).then_some(()))
        .await?;
    assert!(
        cluster
            .refusal(&format!("restore c0 --accept-loss --from {}", surviving[0]))
            .await?
            .contains("c1 has no leader")
    );
    cluster.run(&format!("restore c0 c1 --accept-loss --from {} --from {}", surviving[0], surviving[1])).await?;

    cluster.wait_healthy(HEAL_LIMIT).await?;
    let printed = say_hello(&mut cluster).await?;
    assert!(printed.contains("stored as message 2 of "), "{printed}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_replica_that_has_missed_two_moves_releases_one_range_and_starts_the_other_empty() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    cluster.scale(2).await?;
    let (alice, bob): (UserId, UserId) = ("alice".parse()?, "bob".parse()?);
    // The conversation has the placement key of one of the two users.
    let outgoing = ConversationId::direct(&alice, &bob).home();
    let incoming = if outgoing == alice.placement() { bob.placement() } else { alice.placement() };
    move_keys(&mut cluster, [(outgoing, "c1"), (incoming, "c0")]).await?;
    say_hello(&mut cluster).await?;
    let copy = tempfile::tempdir()?;
    save_checkpointed(&mut cluster, "c1-0", copy.path()).await?;
    move_keys(&mut cluster, [(outgoing, "c0"), (incoming, "c1")]).await?;
    say_hello(&mut cluster).await?;

    cluster.wipe_together(&["c1-1", "c1-2"]).await?;
    cluster.roll_back("c1-0", copy.path()).await?;
    let reports_loss = |status: &Status| {
        status.has_reason("QuorumLost") && status.cells.iter().any(|cell| cell.name == "c1" && !cell.ranges.is_empty())
    };
    cluster.wait_for("it says what is lost", HEAL_LIMIT, |status| reports_loss(status).then_some(())).await?;
    let failed = cluster.refusal("restore c1 --accept-loss --from c1-0").await?;
    let empty = cluster.status().await?.restore.and_then(|mut restore| restore.empty_ranges.pop());
    let empty = empty.filter(|range| failed.contains(range)).context(failed)?;
    cluster.recover(&format!("c1 --from c1-0 --empty {empty}")).await?;

    cluster.wait_healthy(HEAL_LIMIT).await?;
    wait_no_contested_range(&mut cluster, "c1").await?;
    let printed = say_hello(&mut cluster).await?;
    assert!(printed.contains("stored as message 3 of "), "{printed}");
    let mut chat = Chat::start(&mut cluster).await?;
    move_keys(&mut cluster, [(outgoing, "c1"), (incoming, "c0")]).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cell_rolled_back_to_before_a_move_releases_the_range_on_recovery() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    cluster.scale(2).await?;
    let key = ConversationId::direct(&"alice".parse()?, &"bob".parse()?).home();
    move_keys(&mut cluster, [(key, "c1")]).await?;
    let copy = tempfile::tempdir()?;
    cluster.save("c1-0", copy.path()).await?;
    let refused = cluster.recover("c1 --from c1-0").await.unwrap_err().to_string();
    assert!(refused.contains("does not need recovery"), "{refused}");
    move_keys(&mut cluster, [(key, "c0")]).await?;

    cluster.roll_back("c1-0", copy.path()).await?;
    cluster.wait_reason("RolledBack").await?;
    cluster.recover("c1 --from c1-0").await?;
    wait_no_contested_range(&mut cluster, "c1").await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_range_whose_last_known_owner_is_decommissioned_is_served_again_after_a_recovery() -> anyhow::Result<()> {
    let mut cluster =
        LocalCluster::start(Options { replicas: 1, is_balance_manual: true, ..Options::default() }).await?;
    cluster.scale(3).await?;
    // The planner would move ranges to an empty cell.
    move_keys(&mut cluster, [(PlacementKey::new(0), "c1"), (PlacementKey::new(1), "c2")]).await?;
    cluster.move_range("2-10000000000000000", "c0").await?;
    let gateway = cluster.leader_of("c1").await?;
    say_hello_through(&cluster, &gateway).await?;
    let copy = tempfile::tempdir()?;
    cluster.save("c0-0", copy.path()).await?;
    let key = ConversationId::direct(&"alice".parse()?, &"bob".parse()?).home();
    move_keys(&mut cluster, [(key, "c1"), (key, "c2"), (key, "c0")]).await?;
    cluster.scale(2).await?;

    // At this point only c1 knows of the round trip, and only of its first two moves.
    cluster.down().await?;
    folder::roll_back(&cluster.folder_of("c0-0"), copy.path())?;
    cluster.up_again().await?;
    let leader = cluster.leader_of("c0").await?;
    await_condition("c0 hears of a later owner", HEAL_LIMIT, async || {
        let contested = metrics::value(&leader.metrics, "chatcells_ranges_contested").await;
        if matches!(contested, Ok(1..)) { Ok(()) } else { Err(format!("{contested:?}")) }
    })
    .await?;
    cluster.recover("c0 --from c0-0").await?;
    let gateway = cluster.leader_of("c1").await?;
    let printed = say_hello_through(&cluster, &gateway).await?;
    assert!(printed.contains("stored as message 2 of "), "{printed}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_recovery_of_a_cell_that_serves_keeps_what_is_acked_meanwhile() -> anyhow::Result<()> {
    let mut cluster =
        LocalCluster::start(Options { replicas: 3, is_balance_manual: true, ..Options::default() }).await?;
    cluster.scale(2).await?;
    let (alice, bob, contested): (UserId, UserId, _) = ("alice".parse()?, "bob".parse()?, PlacementKey::new(0));
    move_keys(&mut cluster, [(alice.placement(), "c1"), (bob.placement(), "c1"), (contested, "c1")]).await?;
    let copies = tempfile::tempdir()?;
    let folders = ["c1-0", "c1-1", "c1-2"].map(|replica| (cluster.folder_of(replica), copies.path().join(replica)));
    cluster.down().await?;
    for (volume, copy) in &folders {
        std::fs::create_dir(copy)?;
        folder::copy(volume, copy)?;
    }
    cluster.up_again().await?;
    move_keys(&mut cluster, [(contested, "c0")]).await?;
    cluster.down().await?;
    for (volume, copy) in &folders {
        folder::roll_back(volume, copy)?;
    }
    let status = cluster.up_again().await?;

    // A replica exits after disconnecting its clients, so the leader, which has none, would exit first.
    let (leader, mut clients) = (cluster.leader_of("c1").await?.name, Vec::new());
    let replicas = status.cells.iter().filter(|cell| cell.name == "c1").flat_map(|cell| &cell.replicas);
    for (number, follower) in replicas.filter(|replica| replica.name != leader).cycle().take(40).enumerate() {
        clients.push(cluster.connect(&format!("idle{number}").parse()?, follower).await?);
    }
    let elsewhere = cluster.leader_of("c0").await?;
    let (client, mut events) = cluster.connect(&alice, &elsewhere).await?;
    tokio::spawn(async move { while events.next().await.is_some() {} });
    let is_over = Cell::new(false);
    let recover = async {
        let recovered = cluster.recover(&format!("c1 --from {leader}")).await;
        is_over.set(true);
        recovered
    };
    let write = async {
        let (mut numbers, mut was_over) = (Vec::new(), false);
        while !was_over {
            was_over = is_over.get();
            let acked = timeout(HEAL_LIMIT, client.send(bob.clone(), "still here").await?).await??;
            numbers.push(acked.cseq.get());
        }
        anyhow::Ok(numbers)
    };
    let ((), numbers) = tokio::try_join!(recover, write)?;
    let again = numbers.windows(2).find(|pair| pair[1] != pair[0] + 1);
    assert_eq!(again, None, "a number is given again when its message is lost");
    cluster.finish().await
}

/// The status omits a range that another cell owns with a later epoch, but the cell's own metrics count it.
async fn wait_no_contested_range(cluster: &mut LocalCluster, name: &str) -> anyhow::Result<()> {
    let leader = cluster.leader_of(name).await?;
    await_condition("no range has two owners", HEAL_LIMIT, async || {
        let status = cluster.status().await.map_err(|error| error.to_string())?;
        let shown = status.cells.iter().find(|cell| cell.name == name).map_or(0, |cell| cell.ranges.len() as u64);
        let counted = metrics::value(&leader.metrics, "chatcells_ranges").await.map_err(|error| error.to_string())?;
        if shown == counted && shown > 0 {
            Ok(())
        } else {
            Err(format!("{name} has {counted} ranges, and {shown} are its own"))
        }
    })
    .await
}

/// A clean shutdown writes a checkpoint, which a new cell does not have otherwise.
async fn save_checkpointed(cluster: &mut LocalCluster, replica: &str, copy: &Path) -> anyhow::Result<()> {
    cluster.terminate(replica).await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    cluster.save(replica, copy).await
}

/// Moves each key to its cell, unless it is already there.
async fn move_keys<const N: usize>(cluster: &mut LocalCluster, keys: [(PlacementKey, &str); N]) -> anyhow::Result<()> {
    for (key, to) in keys {
        if !cluster.status().await?.cells.iter().any(|cell| cell.name == to && cell.owns(key)) {
            cluster.move_range(&format!("{key}-{:x}", u128::from(key.get()) + 1), to).await?;
        }
    }
    Ok(())
}
