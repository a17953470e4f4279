//! The Rust client against a real cell: roles in a group, and leaving it.

use cell_client::{Error, ErrorCode, GroupHistory, MemberRole, UserId};
use e2e_kit::{LocalCluster, Options};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn role_changes_and_leaving_a_group_are_idempotent() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    let at = cluster.leader().await?;
    let (alice, _events) = cluster.connect(&"alice".parse()?, &at).await?;
    let bob: UserId = "bob".parse()?;
    let group = alice.make_group(alice.new_mid().await?, "team", vec![bob.clone()], GroupHistory::Join).await?;
    let role_of_bob = async || {
        let members = alice.members(group, None).await?.members;
        anyhow::Ok(members.iter().find(|member| member.user == bob).map(|member| member.role))
    };
    let (promotion, demotion) = (alice.new_mid().await?, alice.new_mid().await?);
    for (mid, role) in [(promotion, MemberRole::Admin), (demotion, MemberRole::Member)] {
        alice.change_role(mid, group, bob.clone(), role).await?;
        assert_eq!(role_of_bob().await?, Some(role));
    }
    alice.change_role(promotion, group, bob.clone(), MemberRole::Admin).await?;
    assert_eq!(role_of_bob().await?, Some(MemberRole::Member), "a repeat changes nothing");
    let reused = alice.change_role(demotion, group, bob.clone(), MemberRole::Admin).await;
    assert!(matches!(&reused, Err(Error::Refused(refusal)) if refusal.code == ErrorCode::MidReuse), "{reused:?}");

    let (leaver, _events) = cluster.connect(&bob, &at).await?;
    let left = leaver.new_mid().await?;
    leaver.leave(left, group).await?;
    assert_eq!(role_of_bob().await?, None);
    alice.add_members(alice.new_mid().await?, group, vec![bob.clone()]).await?;
    leaver.leave(left, group).await?;
    assert_eq!(role_of_bob().await?, Some(MemberRole::Member), "a repeat does not undo the add");
    leaver.close().await;
    alice.close().await;
    cluster.finish().await
}
