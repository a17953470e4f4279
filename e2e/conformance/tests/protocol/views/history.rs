//! What pages of history add to their messages: `replies` and `notices`.

use e2e_conformance::session::{mid, to_conversation};
use e2e_conformance::{ApiCluster, Session};
use serde_json::{Value, json};

use super::{apply, column, event_like, fields_like, items, path, post, post_group};
use crate::groups::{about, create_group, expect_ok};

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        replies_are_counted_beyond_the_page(t),
        each_notice_belongs_to_one_page(t),
        notices_follow_the_visibility_of_history(t),
        a_page_has_the_newest_256_notices(t),
    )?;
    Ok(())
}

/// The kind and position of each notice of a page.
async fn notices(session: &mut Session, conv: &str, query: Value) -> anyhow::Result<Value> {
    let page = session.request(about(conv, "hist", query)).await?;
    anyhow::ensure!(page["t"] == "page", "instead of a page: {page}");
    Ok(items(&page["notices"]).iter().map(|notice| json!([notice["k"], notice["after"]])).collect())
}

async fn replies_are_counted_beyond_the_page(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("reply-ann", "phone", 0).await?;
    let direct = ann.send_many("reply-ben", 1, &json!("question")).await?;
    for _ in 0..3 {
        let mut reply = to_conversation(&direct, &mid(), "answer");
        reply["re"] = 1.into();
        expect_ok(&mut ann, reply).await?;
        ann.send_many("reply-ben", 20, &json!("chatter")).await?;
    }
    apply(&mut ann, &direct, "del", json!({"cseq": 2})).await?;

    let page = ann.request(about(&direct, "hist", json!({"before": 4}))).await?;
    assert_eq!(column(&page["msgs"], "replies"), json!([2, null, null]));
    let since = ann.request(about(&direct, "hist", json!({"since": 0, "limit": 1}))).await?;
    let found = ann.request(about(&direct, "search", json!({"q": "question"}))).await?;
    let single = t.api.get(&format!("{}/messages/1", path(&direct))).await?.ok()?;
    assert_eq!(json!([since["msgs"][0]["replies"], found["msgs"][0]["replies"], single["replies"]]), json!([2, 2, 2]));
    Ok(())
}

async fn each_notice_belongs_to_one_page(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("notice-ann", "phone", 0).await?;
    let group = create_group(&mut ann, &["notice-ben"]).await?;
    post(&mut ann, &group, "one").await?;
    apply(&mut ann, &group, "add", json!({"users": ["notice-cam"]})).await?;
    post(&mut ann, &group, "two").await?;
    apply(&mut ann, &group, "rename", json!({"name": "crew"})).await?;
    post(&mut ann, &group, "three").await?;
    apply(&mut ann, &group, "timer", json!({"ttl_ms": 60_000})).await?;

    assert_eq!(notices(&mut ann, &group, json!({"limit": 1})).await?, json!([["rename", 2], ["timer", 3]]));
    assert_eq!(notices(&mut ann, &group, json!({"before": 3, "limit": 1})).await?, json!([["member", 1]]));
    assert_eq!(notices(&mut ann, &group, json!({"after": 3})).await?, json!([["timer", 3]]));

    let page = ann.request(about(&group, "hist", json!({"after": 1}))).await?;
    let event = event_like(&mut ann, "member", json!({"user": "notice-cam", "after": null, "eseq": null})).await?;
    let added = json!({"conv": group, "user": "notice-cam", "op": "add", "by": "notice-ann", "ts": event["ts"]});
    assert_eq!(fields_like(&page["notices"][0], &added), added);
    assert_eq!(json!([page["notices"][1]["name"], page["notices"][2]["ttl_ms"]]), json!(["crew", 60_000]));
    assert_eq!(t.api.get(&format!("{}/messages?after=1", path(&group))).await?.ok()?["notices"], page["notices"]);
    Ok(())
}

async fn notices_follow_the_visibility_of_history(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("visible-ann", "phone", 0).await?;
    let mut ben = t.fixture.open("visible-ben", "phone", 1).await?;
    let group = create_group(&mut ann, &["visible-cam"]).await?;
    post(&mut ann, &group, "before").await?;
    apply(&mut ann, &group, "rename", json!({"name": "secret"})).await?;
    apply(&mut ann, &group, "rename", json!({"name": "public"})).await?;
    apply(&mut ann, &group, "add", json!({"users": ["visible-ben"]})).await?;
    post(&mut ann, &group, "after").await?;
    for query in [json!({}), json!({"since": 0})] {
        assert_eq!(notices(&mut ben, &group, query).await?, json!([["member", 1]]));
    }

    apply(&mut ben, &group, "clear", json!({"upto": 2})).await?;
    apply(&mut ann, &group, "timer", json!({"ttl_ms": 60_000})).await?;
    assert_eq!(notices(&mut ben, &group, json!({})).await?, json!([["timer", 2]]));
    Ok(())
}

async fn a_page_has_the_newest_256_notices(t: &ApiCluster) -> anyhow::Result<()> {
    let group = post_group(t, json!({"name": "all", "users": ["many"]})).await?;
    let users: Vec<String> = (0..260).map(|number| format!("many-{number}")).collect();
    for batch in users.chunks(130) {
        t.api.post(&format!("{}/members", path(&group)), json!({"op": "add", "users": batch})).await?.ok()?;
    }
    t.api.patch(&path(&group), json!({"name": "newest"})).await?.ok()?;

    let page = t.fixture.open("many", "phone", 0).await?.request(about(&group, "hist", json!({}))).await?;
    assert_eq!((items(&page["notices"]).len(), &page["notices"][255]["name"]), (256, &json!("newest")));
    Ok(())
}
