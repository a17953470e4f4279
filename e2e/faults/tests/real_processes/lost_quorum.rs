//! Two of three volumes are gone for good. A person has the cell go on from the third one.

use e2e_faults::status::Status;
use e2e_faults::{Chat, HEAL_LIMIT, LocalCluster};

use crate::documented_example::say_hello;

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_goes_on_from_the_only_volume_that_is_left() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    say_hello(&mut cluster).await?;
    let said = say_hello(&mut cluster).await?;
    assert!(said.contains("durable as number 2 of "), "{said}");
    let refused = cluster.recover("c0").await.unwrap_err().to_string();
    assert!(refused.contains("does not need it"), "{refused}");

    // A leader has everything that was acked.
    let left = cluster.leader().await?.name;
    let lost = ["c0-0", "c0-1", "c0-2"].into_iter().filter(|replica| *replica != left).collect::<Vec<_>>();
    cluster.wipe_together(&lost).await?;
    // Nobody is left to confirm its next start.
    cluster.ask_to_end(left.as_str()).await?;
    cluster
        .wait_for("it says what is lost", HEAL_LIMIT, |status| {
            status.conditions.iter().any(|condition| condition.reason == "QuorumLost").then_some(())
        })
        .await?;
    cluster.recover("c0").await?;

    cluster.wait_whole(HEAL_LIMIT).await?;
    let said = say_hello(&mut cluster).await?;
    assert!(said.contains("durable as number 3 of "), "{said}");
    let mut chat = Chat::start(&mut cluster).await?;
    chat.goes_on().await?;
    chat.end().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn two_cells_that_lose_their_majorities_together_are_recovered_one_after_the_other() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    cluster.scale(2).await?;
    say_hello(&mut cluster).await?;
    let left = [cluster.leader_of("c0").await?.name, cluster.leader_of("c1").await?.name];
    let mut lost = vec!["c0-0", "c0-1", "c0-2", "c1-0", "c1-1", "c1-2"];
    lost.retain(|replica| !left.iter().any(|left| left == replica));
    cluster.wipe_together(&lost).await?;
    for replica in &left {
        cluster.ask_to_end(replica.as_str()).await?;
    }
    let all_answer = |status: &Status| {
        status.replicas().all(|replica| replica.pid.is_some())
            && status.cells.iter().all(|cell| !cell.ranges.is_empty())
    };
    cluster
        .wait_for("those that are left say what they own", HEAL_LIMIT, |status| all_answer(status).then_some(()))
        .await?;
    cluster.recover("c0").await?;
    cluster.recover("c1").await?;

    cluster.wait_whole(HEAL_LIMIT).await?;
    let said = say_hello(&mut cluster).await?;
    assert!(said.contains("durable as number 2 of "), "{said}");
    cluster.finish().await
}
