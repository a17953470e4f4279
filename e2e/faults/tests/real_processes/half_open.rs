//! Clients silently lose their network. Their sessions are closed in time, and other clients are unaffected.

use std::net::SocketAddr;
use std::time::Duration;

use e2e_kit::{Chat, Link, LocalCluster, Options, await_condition, metrics};
use e2e_load::net::session::SessionOptions;
use e2e_load::net::{Session, Target, Url};

/// Clients behind the link.
const CLIENTS: u64 = 50;

/// Two heartbeats of 25 s, and the time to notice.
const CLOSED_WITHIN: Duration = Duration::from_secs(60);

const RESPONSE_LIMIT: Duration = Duration::from_secs(10);

/// Other clients must see no interruption.
const GAP_MAX: Duration = Duration::from_millis(1_000);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn half_open_sessions_are_closed_and_others_are_unaffected_as_root() -> anyhow::Result<()> {
    let mut link = Link::create()?;
    let options = Options { listen: link.near().into(), ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let leader = cluster.leader().await?;
    let relay = link.relay(leader.client).await?;
    let mut sessions = Vec::new();
    let target = cluster.target().await?;
    for number in 0..CLIENTS {
        sessions.push(open(&target, relay, number).await?);
    }
    let closed = metrics::value(&leader.metrics, IDLE_CLOSES).await?;
    link.cut()?;

    chat.wait_progress().await?;
    await_condition("the silent sessions are closed", CLOSED_WITHIN, async || {
        let now = metrics::value(&leader.metrics, IDLE_CLOSES).await.map_err(|error| format!("{error:#}"))?;
        if now - closed >= CLIENTS { Ok(()) } else { Err(format!("{} of {CLIENTS} are", now - closed)) }
    })
    .await?;
    chat.wait_progress().await?;
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert_eq!(verdict.report.total.reconnects, 0, "other clients lost their connections");
    assert!(verdict.longest_gap() < GAP_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cluster.finish().await
}

/// Counts connections that were closed after two heartbeat periods of silence.
const IDLE_CLOSES: &str = r#"chatcells_connections_closed_total{code="4000"}"#;

async fn open(target: &Target, relay: SocketAddr, number: u64) -> anyhow::Result<Session> {
    let url: Url = relay.to_string().parse()?;
    let token = target.token(&format!("vanishing-{number}"));
    let opening = SessionOptions { url: &url, device: "phone", token, resume: None, limit: RESPONSE_LIMIT };
    Ok(Session::open(opening).await?.0)
}
