//! A new user's path from an empty namespace to a first message.

use anyhow::{Context, ensure};
use e2e_conformance::Client;
use e2e_kube::Cluster;

use crate::tls_and_keys::write;

pub(crate) async fn quick_start(cluster: &Cluster) -> anyhow::Result<()> {
    let cluster = cluster.in_namespace("quick-start").await?;
    let printed = cluster.run_page("docs/quickstart-kubernetes.md").await?;
    ensure!(printed.contains("kubectl chat open bob -n quick-start"), "the chart's notes lead nowhere:\n{printed}");
    Ok(())
}

/// Alice signs in with the token in the URL of `open`, and Bob with that of `token`.
pub(crate) async fn through_the_plugin(cluster: &Cluster) -> anyhow::Result<()> {
    let (forward, url) = cluster.chatctl_forward("open alice").await?;
    let (_, alice_token) = url.split_once("/#token=").with_context(|| format!("no token in {url}"))?;
    let bob_token = cluster.kubectl("chat token bob --ttl 5m").await?;
    let (mut alice, mut bob) = (Client::connect(forward.address).await?, Client::connect(forward.address).await?);
    for (client, user, token) in [(&mut alice, "alice", alice_token), (&mut bob, "bob", bob_token.trim())] {
        let response = client.hello(token, "phone").await?;
        ensure!(response["t"] == "welcome" && response["user"] == user, "{user} is answered {response}");
        client.expect_that(|frame| frame["t"] == "live").await?;
    }
    write(&mut alice, &mut bob, 1).await
}
