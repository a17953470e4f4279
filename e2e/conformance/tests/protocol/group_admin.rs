//! Renaming a group, and transferring its ownership.

use e2e_conformance::Fixture;
use e2e_conformance::session::{Session, mid, to_conversation};
use serde_json::{Value, json};

use crate::groups::{
    about, change, create_group, create_large_group, events_before, expect_ok, members, refusal, roles, set_role,
};

fn rename(group: &str, name: &str) -> Value {
    about(group, "rename", json!({"mid": mid(), "name": name}))
}

/// The name of the user's only conversation.
async fn listed_name(session: &mut Session) -> anyhow::Result<Value> {
    Ok(session.request(json!({"t": "convs"})).await?["convs"][0]["name"].clone())
}

pub(crate) async fn admins_and_the_owner_can_rename_a_group(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("rename-ann", "phone", 0).await?;
    let mut member = fixture.open("rename-ben", "phone", 1).await?;
    let mut late = fixture.open("rename-cat", "phone", 2).await?;
    let group = create_group(&mut owner, &["rename-ben"]).await?;
    assert_eq!(refusal(&member.request(rename(&group, "denied")).await?), (403, "denied"));
    for name in ["", "line\nbreak", "x".repeat(129).as_str()] {
        assert_eq!(refusal(&owner.request(rename(&group, name)).await?), (400, "bad_request"), "{name:?}");
    }

    expect_ok(&mut owner, rename(&group, "by the owner")).await?;
    for session in [&mut owner, &mut member] {
        let event = session.event_of("rename").await?;
        assert_eq!(json!([event["conv"], event["name"], event["by"]]), json!([group, "by the owner", "rename-ann"]));
        assert!(event["ts"].is_u64(), "{event}");
        assert_eq!(listed_name(session).await?, "by the owner");
    }

    assert_eq!(set_role(&mut owner, &group, "rename-ben", "admin").await?["t"], "ok");
    expect_ok(&mut member, rename(&group, "by an admin")).await?;
    assert_eq!(owner.event_of("rename").await?["by"], "rename-ben");
    assert_eq!(change(&mut owner, &group, "add", "rename-cat").await?["t"], "ok");
    assert_eq!(late.event_of("conv").await?["name"], "by an admin");
    Ok(())
}

pub(crate) async fn a_retried_rename_does_not_undo_a_later_one(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("rename-dan", "phone", 0).await?;
    let group = create_group(&mut owner, &["rename-eve"]).await?;
    let mut first = rename(&group, "first");
    for command in [first.clone(), rename(&group, "second")] {
        expect_ok(&mut owner, command.clone()).await?;
        assert_eq!(owner.event_of("rename").await?["name"], command["name"]);
    }

    expect_ok(&mut owner, first.clone()).await?;
    first["name"] = "third".into();
    assert_eq!(refusal(&owner.request(first).await?), (409, "mid_reuse"));
    expect_ok(&mut owner, to_conversation(&group, &mid(), "end")).await?;
    assert_eq!(events_before(&mut owner, "rename", "end").await?, [Value::Null; 0]);
    assert_eq!(listed_name(&mut owner).await?, "second");
    Ok(())
}

pub(crate) async fn a_large_group_receives_a_rename_with_a_head(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("rename-fay", "phone", 0).await?;
    let mut member = fixture.open("rename-fay-0", "phone", 1).await?;
    let (group, eseq) = create_large_group(&mut owner, &mut member, "rename-fay").await?;

    expect_ok(&mut owner, rename(&group, "renamed")).await?;
    member.wait_event(|event| event["k"] == "head" && event["eseq"].as_u64() > Some(eseq)).await?;
    let event = member.event_of("rename").await?;
    assert_eq!(json!([event["conv"], event["name"], event["by"]]), json!([group, "renamed", null]));
    assert!(event["ts"].is_u64(), "{event}");
    assert_eq!(listed_name(&mut member).await?, "renamed");
    Ok(())
}

pub(crate) async fn only_the_owner_can_transfer_a_group(fixture: Fixture) -> anyhow::Result<()> {
    let mut old = fixture.open("transfer-ann", "phone", 0).await?;
    let mut new = fixture.open("transfer-ben", "phone", 1).await?;
    let mut admin = fixture.open("transfer-cat", "phone", 2).await?;
    let group = create_group(&mut old, &["transfer-ben", "transfer-cat"]).await?;
    assert_eq!(set_role(&mut old, &group, "transfer-cat", "admin").await?["t"], "ok");
    for session in [&mut new, &mut admin] {
        assert_eq!(refusal(&set_role(session, &group, "transfer-ben", "owner").await?), (403, "denied"));
    }
    assert_eq!(refusal(&set_role(&mut old, &group, "transfer-dan", "owner").await?), (404, "not_found"));
    expect_ok(&mut old, to_conversation(&group, &mid(), "start")).await?;

    let transfer = about(&group, "role", json!({"mid": mid(), "user": "transfer-ben", "role": "owner"}));
    expect_ok(&mut old, transfer.clone()).await?;
    expect_ok(&mut old, to_conversation(&group, &mid(), "end")).await?;
    for session in [&mut old, &mut new, &mut admin] {
        events_before(session, "member", "start").await?;
        let events = events_before(session, "member", "end").await?;
        let changes: Value =
            events.iter().map(|event| json!([event["op"], event["user"], event["role"], event["by"]])).collect();
        let by = "transfer-ann";
        assert_eq!(changes, json!([["role", "transfer-ben", "owner", by], ["role", "transfer-ann", "admin", by]]));
    }
    let transferred = roles(&[("transfer-ann", "admin"), ("transfer-ben", "owner"), ("transfer-cat", "admin")]);
    assert_eq!(members(&mut admin, &group).await?, transferred);
    assert_eq!(refusal(&set_role(&mut old, &group, "transfer-ann", "owner").await?), (403, "denied"));

    assert_eq!(set_role(&mut new, &group, "transfer-ann", "owner").await?["t"], "ok");
    expect_ok(&mut old, transfer).await?;
    let returned = roles(&[("transfer-ann", "owner"), ("transfer-ben", "admin"), ("transfer-cat", "admin")]);
    assert_eq!(members(&mut admin, &group).await?, returned, "a retry changes nothing");
    Ok(())
}
