//! Direct conversations with a key, and the rules of conversations.

use e2e_conformance::ApiCluster;
use serde_json::json;

use super::super::{apply, column, event_like, items, path, post, post_group, wait_equal, wait_summary};
use super::{crowd, keyed, outcome, set_rules};
use crate::groups::{about, expect_ok};

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        each_key_is_a_conversation_with_the_pairs_blocks(t),
        rules_bind_clients(t),
        members_can_be_hidden(t)
    )?;
    Ok(())
}

async fn each_key_is_a_conversation_with_the_pairs_blocks(t: &ApiCluster) -> anyhow::Result<()> {
    let mut seller = t.fixture.open("key-seller", "phone", 0).await?;
    for buyer in crowd("key-buyer") {
        let users = json!([buyer, "key-seller"]);
        let bike = keyed(t, json!({"users": users, "key": "bike", "tags": ["selling"], "data": {"price": 5}})).await?;
        assert_eq!(keyed(t, json!({"users": ["key-seller", buyer], "key": "bike", "tags": ["other"]})).await?, bike);
        let lamp = keyed(t, json!({"users": users, "key": "lamp"})).await?;
        assert_ne!(bike, lamp);
        let mut session = t.fixture.open(&buyer, "phone", 1).await?;
        assert_eq!(session.snapshot()["convs"], json!([]));
        post(&mut session, &bike, "is it available?").await?;
        let labels = json!({"conv": bike, "other": buyer, "with": null, "key": "bike", "tags": ["selling"], "data": {"price": 5}});
        event_like(&mut seller, "conv", labels).await?;
        apply(&mut seller, &bike, "read", json!({"upto": 1})).await?;
        event_like(&mut session, "read", json!({"conv": bike, "user": "key-seller"})).await?;
        expect_ok(&mut seller, json!({"t": "block", "user": buyer})).await?;
        assert_eq!(outcome(&mut session, &lamp, "send", json!({"body": 1})).await?, "blocked");
        wait_summary(&mut seller, &bike, json!({"blocked": true})).await?;
        t.api.patch(&path(&bike), json!({"data": {"price": 4}})).await?.ok()?;
        event_like(&mut session, "state", json!({"other": "key-seller", "data": {"price": 4}, "tags": ["selling"]}))
            .await?;
    }
    wait_equal("subscribers learn of the change", json!(true), async || {
        let pulled = t.api.post("/v1/subscriptions/labels/pull", json!({})).await?.ok()?;
        Ok(json!(
            items(&pulled["events"])
                .iter()
                .any(|event| event["data"]["key"] == "bike" && event["data"]["data"]["price"] == 4)
        ))
    })
    .await
}

async fn rules_bind_clients(t: &ApiCluster) -> anyhow::Result<()> {
    let rules = json!({"send": "admin", "leave": false, "add": "nobody"});
    let conv =
        post_group(t, json!({"name": "news", "owner": "rule-ann", "users": ["rule-ben", "rule-eve"], "rules": rules}))
            .await?;
    let (mut ann, mut ben) =
        (t.fixture.open("rule-ann", "phone", 0).await?, t.fixture.open("rule-ben", "phone", 1).await?);
    post(&mut ann, &conv, "first").await?;
    let (send, add) = (json!({"body": "hi"}), json!({"users": ["rule-cat"]}));
    assert_eq!(outcome(&mut ben, &conv, "send", send.clone()).await?, "denied");
    assert_eq!(outcome(&mut ben, &conv, "leave", json!({})).await?, "denied");
    assert_eq!(outcome(&mut ann, &conv, "add", add.clone()).await?, "denied");
    apply(&mut ben, &conv, "react", json!({"cseq": 1, "key": "👍", "on": true})).await?;
    t.api.post(&format!("{}/members", path(&conv)), json!({"op": "leave", "users": ["rule-eve"]})).await?.ok()?;
    for wrong in [json!({"rule": {}}), json!({"rules": {"sned": "admin"}}), json!({"rules": {"slow_ms": 3_600_001}})] {
        assert_eq!(t.api.patch(&path(&conv), wrong).await?.status, 400);
    }

    set_rules(t, &conv, json!({"send": "member", "add": "member", "slow_ms": 60_000})).await?;
    let rules = json!({"send": "member", "add": "member", "leave": false, "members": "member", "history": "join", "join": "invited", "slow_ms": 60_000,
        "edit": true, "delete": true, "timer": true, "keep_days": 0});
    event_like(&mut ben, "state", json!({"rules": rules})).await?;
    assert_eq!(t.api.get(&path(&conv)).await?.ok()?["rules"], rules);
    apply(&mut ben, &conv, "add", add).await?;
    post(&mut ben, &conv, "once").await?;
    let refusal = ben
        .request(e2e_conformance::session::to_conversation(&conv, &e2e_conformance::session::mid(), "twice"))
        .await?;
    assert!(
        refusal["code"] == 429 && (30_000..=60_000).contains(&refusal["retry_ms"].as_u64().unwrap_or(0)),
        "{refusal}"
    );
    post(&mut ann, &conv, "admins are not slowed").await?;
    post(&mut ann, &conv, "at all").await?;

    let mut cat = t.fixture.open("rule-cat", "phone", 0).await?;
    assert_eq!(column(&cat.request(about(&conv, "hist", json!({}))).await?["msgs"], "cseq"), json!([2, 3, 4]));
    set_rules(t, &conv, json!({"history": "all"})).await?;
    assert_eq!(column(&cat.request(about(&conv, "hist", json!({}))).await?["msgs"], "cseq"), json!([1, 2, 3, 4]));
    Ok(())
}

async fn members_can_be_hidden(t: &ApiCluster) -> anyhow::Result<()> {
    let users = crowd("hidden");
    let conv =
        post_group(t, json!({"name": "class", "owner": "hidden-ann", "users": users, "rules": {"members": "admin"}}))
            .await?;
    let mut ann = t.fixture.open("hidden-ann", "phone", 0).await?;
    let mut sessions = Vec::new();
    for user in &users {
        sessions.push(t.fixture.open(user, "phone", 1).await?);
    }
    apply(&mut ann, &conv, "add", json!({"users": ["hidden-new"]})).await?;
    event_like(&mut ann, "member", json!({"user": "hidden-new"})).await?;
    wait_summary(&mut ann, &conv, json!({"members": 10})).await?;
    for session in &mut sessions {
        session.wait_event(|event| event["k"] == "state" && event["members"] == 10).await?;
        assert_eq!(outcome(session, &conv, "members", json!({})).await?, "denied");
        assert_eq!(outcome(session, &conv, "receipts", json!({"cseq": 1})).await?, "denied");
        let page = session.request(about(&conv, "hist", json!({}))).await?;
        assert!(!json!([page, session.buffered]).to_string().contains("hidden-new"));
    }
    Ok(())
}
