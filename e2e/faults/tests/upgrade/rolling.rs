//! A rolling upgrade of two cells under load, a rollback, a second upgrade and its finalization.

use anyhow::Context;
use cell_admin::Refusal;
use cell_admin::client::Error;
use cell_types::{Level, ReplicaStatus};
use e2e_kit::{Chat, HEAL_LIMIT, MixedCluster, Release, await_condition};

use crate::Conversation;

const CELLS: [&str; 2] = ["c0", "c1"];

/// About a second of load, so that every combination of releases replicates and delivers messages.
const ACKS_PER_STEP: u64 = 240;

#[tokio::test(flavor = "multi_thread")]
async fn replicas_are_upgraded_rolled_back_and_upgraded_again_under_load() -> anyhow::Result<()> {
    let cluster = MixedCluster::start().await?;
    let target = cluster.target()?;
    let chat = Chat::start_on(target.clone(), &[]).await?;
    let conversation = Conversation::start(&target).await?;
    let mut rollout = Rollout { cluster, chat, conversation };
    rollout.use_features("old").await?;

    rollout.upgrade().await?;
    rollout.roll_back().await?;
    rollout.upgrade().await?;
    rollout.finalize().await?;
    rollout.use_features("finalized").await?;

    rollout.assert_old_release_exits("c0-2").await?;
    rollout.use_features("after a refused rollback").await?;

    rollout.chat.finish().await.assert_clean();
    rollout.cluster.finish();
    Ok(())
}

/// The cluster and the load that runs on it throughout.
struct Rollout {
    cluster: MixedCluster,
    chat: Chat,
    conversation: Conversation,
}

impl Rollout {
    /// Covers a new follower of an old leader, a new leader of old followers, and cells whose leaders differ.
    async fn upgrade(&mut self) -> anyhow::Result<()> {
        self.swap(&["c0-0", "c1-0"], Release::New).await?;
        self.cluster.make_leader("c0-0").await?;
        self.cluster.make_leader("c1-1").await?;
        self.move_a_range_and_back().await?;

        self.cluster.make_leader("c1-0").await?;
        self.swap(&["c0-1", "c1-1"], Release::New).await?;
        self.assert_activation_is_refused().await?;
        self.swap(&["c0-2", "c1-2"], Release::New).await
    }

    /// The leaders go last, so they must notice that a follower no longer supports the level that it had reported.
    async fn roll_back(&mut self) -> anyhow::Result<()> {
        self.swap(&["c0-2", "c1-2"], Release::Old).await?;
        self.assert_activation_is_refused().await?;
        self.swap(&["c0-1", "c1-1", "c0-0", "c1-0"], Release::Old).await
    }

    async fn finalize(&mut self) -> anyhow::Result<()> {
        for cell in CELLS {
            // A leader refuses until the replica that restarted last has reported its support.
            await_condition(&format!("{cell} is finalized"), HEAL_LIMIT, async || {
                let leader = self.cluster.leader(cell).await.map_err(|error| format!("{error:#}"))?;
                leader.activate(Level::NEWEST).await.map_err(|error| error.to_string())
            })
            .await?;
            self.serve().await?;
        }
        for replica in self.cluster.replicas() {
            self.cluster.wait_for(&replica, "has applied the level", |status| status.level == Level::NEWEST).await?;
        }
        Ok(())
    }

    async fn assert_activation_is_refused(&self) -> anyhow::Result<()> {
        for cell in CELLS {
            self.cluster.make_leader(&format!("{cell}-0")).await?;
            let outcome = self.cluster.leader(cell).await?.activate(Level::NEWEST).await;
            assert!(matches!(outcome, Err(Error::Refused(Refusal::Unavailable(_)))), "{cell}: {outcome:?}");
        }
        Ok(())
    }

    /// The previous release exits on a finalized volume, and leaves it usable for the new release.
    async fn assert_old_release_exits(&mut self, replica: &str) -> anyhow::Result<()> {
        let before = self.cluster.wait_healthy(replica).await?;
        self.cluster.stop(replica).await?;
        self.cluster.spawn(replica, Release::Old)?;
        let status = self.cluster.wait_exited(replica).await?;
        assert!(!status.success(), "the old release exited with {status}");
        assert_eq!(self.restart(&before, Release::New).await?.level, Level::NEWEST);
        Ok(())
    }

    /// Restarts these replicas with a release, one at a time, and then uses the features.
    async fn swap(&mut self, replicas: &[&str], release: Release) -> anyhow::Result<()> {
        for replica in replicas {
            let before = self.cluster.wait_healthy(replica).await?;
            self.cluster.stop(replica).await?;
            let after = self.restart(&before, release).await?;
            assert_eq!(after.level, Release::OLD_LEVEL, "{replica}: only a planner raises the level");
            println!("{replica} runs the {release:?} release");
        }
        self.use_features(&format!("{replicas:?} run the {release:?} release")).await
    }

    /// Starts the stopped replica that reported `before`, and returns its status after some load.
    async fn restart(&mut self, before: &ReplicaStatus, release: Release) -> anyhow::Result<ReplicaStatus> {
        let replica = before.replica.as_str();
        self.cluster.spawn(replica, release)?;
        self.cluster.wait_healthy(replica).await?;
        self.serve().await?;
        let after = self.cluster.wait_healthy(replica).await?;
        // A quarantined volume is replaced by an empty one, which has another ID.
        assert_eq!((&after.volume, &after.node), (&before.volume, &before.node), "{replica} was rebuilt");
        let supported = match release {
            Release::Old => Release::OLD_LEVEL,
            Release::New => Level::NEWEST,
        };
        assert_eq!(after.level_supported, supported, "{replica} runs another release");
        Ok(after)
    }

    async fn move_a_range_and_back(&mut self) -> anyhow::Result<()> {
        let status = self.cluster.leader("c0").await?.status().await?;
        let range = status.ranges.first().context("c0 owns no range")?.0;
        for (from, to) in [("c0", "c1"), ("c1", "c0")] {
            self.cluster.move_range(range, from, to).await?;
            self.serve().await?;
        }
        Ok(())
    }

    async fn use_features(&mut self, step: &str) -> anyhow::Result<()> {
        self.conversation.append(&self.cluster.target()?, step).await
    }

    async fn serve(&mut self) -> anyhow::Result<()> {
        self.chat.wait_acks(ACKS_PER_STEP, HEAL_LIMIT).await
    }
}
