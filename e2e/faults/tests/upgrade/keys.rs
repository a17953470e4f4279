//! Replicas of both releases require mutual TLS of each other, and rotate the peer token together.

use cell_admin::client::Error;
use cell_admin::tls::Mode;
use e2e_kit::certificates::{Authority, Edit, NAME};
use e2e_kit::key_delivery::deliver;
use e2e_kit::{Chat, HEAL_LIMIT, MixedCluster, Release};

const NEW: [&str; 2] = ["c0-0", "c1-0"];
const OLD: [&str; 4] = ["c0-1", "c0-2", "c1-1", "c1-2"];

const NEW_TOKEN: &str = "the-peer-token-after-its-rotation";

/// Longer than the time over which a replica spreads the closing of its peer connections.
const ACKS_PER_STEP: u64 = 1_000;

#[tokio::test(flavor = "multi_thread")]
async fn old_and_new_replicas_require_tls_and_rotate_the_peer_token() -> anyhow::Result<()> {
    let mut cluster = MixedCluster::start().await?;
    let (authority, mut secret) = (Authority::new("ours")?, cluster.secret_of("c0-0")?.clone());
    let all = [NEW.as_slice(), OLD.as_slice()].concat();
    secret.trust(&[&authority]).leaf(&authority.issue(NAME)?);
    for mode in [Mode::Accept, Mode::Send, Mode::Require] {
        deliver(&mut cluster, &all, secret.mode(mode)).await?;
    }
    for replica in NEW {
        cluster.stop(replica).await?;
        cluster.spawn(replica, Release::New)?;
        cluster.wait_healthy(replica).await?;
    }

    // A new leader of old followers, and an old leader of a new follower.
    cluster.make_leader("c0-0").await?;
    cluster.make_leader("c1-1").await?;
    let mut chat = Chat::start_on(cluster.target()?, &[]).await?;
    let before = secret.clone();
    for steps in [0, 1, 1] {
        deliver(&mut cluster, &all, secret.rotate_token(NEW_TOKEN, steps)?).await?;
        chat.wait_acks(ACKS_PER_STEP, HEAL_LIMIT).await?;
    }

    for replica in all {
        cluster.wait_healthy(replica).await?;
        let refused = cluster.admin_with(replica, secret.clone().mode(Mode::Off))?.status().await;
        assert!(refused.is_err(), "{replica} accepts plain text");
        let refused = cluster.admin_with(replica, &before)?.status().await;
        assert!(matches!(refused, Err(Error::Unauthenticated)), "{replica}, the previous token: {refused:?}");
    }
    chat.finish().await.assert_clean();
    cluster.finish();
    Ok(())
}
