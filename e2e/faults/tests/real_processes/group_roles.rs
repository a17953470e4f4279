//! The Rust client against a real cell: roles in a group.

use cell_client::{GroupHistory, MemberRole, UserId};
use e2e_faults::{LocalCluster, Options};

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_gives_a_role_and_takes_it_back() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    let at = cluster.leader().await?;
    let (alice, _events) = cluster.connect(&"alice".parse()?, &at).await?;
    let bob: UserId = "bob".parse()?;
    let group = alice.make_group(alice.new_mid().await?, "team", vec![bob.clone()], GroupHistory::Join).await?;
    for role in [MemberRole::Admin, MemberRole::Member] {
        alice.change_role(group, bob.clone(), role).await?;
        let members = alice.members(group, None).await?.members;
        assert!(members.iter().any(|member| (&member.user, member.role) == (&bob, role)), "{members:?}");
    }
    alice.close().await;
    cluster.finish().await
}
