//! Gateways without storage: their clients lose nothing when a gateway or the leader dies, and may move to a replica and back.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Options, Poller, Status, metrics};
use e2e_load::net::Target;
use rustix::process::Signal;

/// A gateway exits within 5 s of SIGTERM. The rest is for a busy machine.
const EXITS_WITHIN: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
async fn clients_of_gateways_lose_nothing_when_gateways_and_the_leader_fail() -> anyhow::Result<()> {
    let arguments = vec!["--gateways".into(), "2".into()];
    let mut cluster = LocalCluster::start(Options { arguments, ..Options::default() }).await?;
    let status = cluster.wait_healthy(HEAL_LIMIT).await?;
    let (target, [first, second]) = (cluster.target().await?, &status.gateways[..]) else {
        anyhow::bail!("expected two gateways: {:?}", status.gateways);
    };
    let replica = cluster.follower().await?.client;
    resumes(&target, first.client, &[replica, second.client]).await?;
    resumes(&target, replica, &[first.client]).await?;
    assert!(metrics::scrape(&format!("http://{}/", first.client)).await?.contains("<html"), "it serves the chat page");

    let mut chat = Chat::start_on(at(&target, &[first.client, second.client])?, &[]).await?;
    assert!(metrics::value(&first.metrics, "chatcells_connections").await? > 0);
    assert!(!metrics::scrape(&first.metrics).await?.contains("chatcells_raft"));
    let killed = first.pid.context("the first gateway has no process")?;
    killed.kill().await?;
    chat.wait_progress().await?;

    let leader = cluster.leader().await?;
    cluster.pid(&leader.name).await?.kill().await?;
    cluster.wait_new_leader(&leader).await?;
    chat.wait_progress().await?;

    let is_back = |now: &Status| (now.is_healthy() && now.gateways[0].pid != Some(killed)).then_some(());
    cluster.wait_for("the killed gateway is ready again", HEAL_LIMIT, is_back).await?;
    let (terminated, goaways) = (second.pid.context("the second gateway has no process")?, chat.goaways());
    terminated.signal(Signal::TERM)?;
    terminated.wait_exited(EXITS_WITHIN).await?;
    chat.wait_progress().await?;
    assert!(chat.goaways() > goaways, "no client was asked to reconnect");

    chat.finish().await.assert_clean();
    cluster.finish().await
}

/// Gets a resume token at one address, and opens a session with it at each of the others.
async fn resumes(target: &Target, issuer: SocketAddr, others: &[SocketAddr]) -> anyhow::Result<()> {
    let poller = |address| Poller::new(&at(target, &[address])?, "traveller");
    let welcome = poller(issuer)?.welcome().await?;
    let token = welcome["rt"].as_str().with_context(|| format!("{welcome} has no resume token"))?;
    assert!(welcome["features"].as_array().is_some_and(|features| !features.is_empty()), "{welcome}");
    for other in others {
        let resumed = poller(*other)?.with_token(token.to_owned()).welcome().await;
        let resumed = resumed.with_context(|| format!("{other} refused a resume token from {issuer}"))?;
        assert_eq!(resumed["features"], welcome["features"]);
    }
    Ok(())
}

fn at(target: &Target, addresses: &[SocketAddr]) -> anyhow::Result<Target> {
    let urls = addresses.iter().map(|address| address.to_string().parse()).collect::<Result<_, _>>()?;
    Ok(Target { urls, ..target.clone() })
}
