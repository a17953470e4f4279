//! Two of three volumes are gone for good. A person has the cell go on from the third one.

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
