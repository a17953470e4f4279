//! The summary of a direct conversation or a small group, and the events that keep it current.

use e2e_conformance::ApiCluster;
use serde_json::json;

use super::{apply, conv_of, event_like, fields_like, items, mention, path, post, post_group, wait_summary};
use crate::groups::{about, create_group, refusal};

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        mentions_are_counted_until_they_are_read_or_gone(t),
        any_read_clears_the_mark_and_a_send_does_not(t),
        the_backends_changes_arrive_as_a_state(t),
        role_and_silenced_reach_only_their_user(t),
    )?;
    Ok(())
}

async fn mentions_are_counted_until_they_are_read_or_gone(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("mention-ann", "phone", 0).await?;
    let mut ben = t.fixture.open("mention-ben", "phone", 1).await?;
    let group = create_group(&mut ann, &["mention-ben"]).await?;
    apply(&mut ben, &group, "set", json!({"mute_until": 4_000_000_000_000_u64})).await?;
    for _ in 0..4 {
        post(&mut ann, &group, mention("mention-ben")).await?;
    }
    post(&mut ann, &group, mention("mention-other")).await?;
    wait_summary(&mut ben, &group, json!({"unread": 5, "mentions": 4})).await?;

    apply(&mut ann, &group, "del", json!({"cseq": 4})).await?;
    wait_summary(&mut ben, &group, json!({"unread": 4, "mentions": 3})).await?;
    apply(&mut ann, &group, "edit", json!({"cseq": 3, "body": "never mind"})).await?;
    wait_summary(&mut ben, &group, json!({"unread": 4, "mentions": 2})).await?;
    apply(&mut ben, &group, "hide", json!({"cseq": 2})).await?;
    wait_summary(&mut ben, &group, json!({"unread": 3, "mentions": 1})).await?;
    apply(&mut ann, &group, "edit", json!({"cseq": 5, "body": mention("mention-ben")})).await?;
    wait_summary(&mut ben, &group, json!({"unread": 3, "mentions": 2})).await?;
    assert_eq!(t.fixture.open("mention-ben", "laptop", 0).await?.snapshot()["convs"][0]["mentions"], 2);
    apply(&mut ben, &group, "read", json!({"upto": 5})).await?;
    wait_summary(&mut ben, &group, json!({"unread": 0, "mentions": null})).await
}

async fn any_read_clears_the_mark_and_a_send_does_not(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("mark-ann", "phone", 0).await?;
    let direct = conv_of(&ann.send_to("mark-ben", "hello").await?)?;
    for invalid in [json!({}), json!({"notify": "sometimes"})] {
        assert_eq!(refusal(&ann.request(about(&direct, "set", invalid)).await?), (400, "bad_request"));
    }
    apply(&mut ann, &direct, "set", json!({"marked": true, "notify": "mentions"})).await?;
    event_like(&mut ann, "set", json!({"mute_until": 0, "archived": false, "marked": true, "notify": "mentions"}))
        .await?;
    post(&mut ann, &direct, "again").await?;
    wait_summary(&mut ann, &direct, json!({"head": 2, "unread": 0, "marked": true, "notify": "mentions"})).await?;

    // The watermark is already beyond this.
    apply(&mut ann, &direct, "read", json!({"upto": 1})).await?;
    event_like(&mut ann, "set", json!({"marked": false, "notify": "mentions"})).await?;
    apply(&mut ann, &direct, "set", json!({"notify": "all"})).await?;
    wait_summary(&mut ann, &direct, json!({"marked": null, "notify": null, "role": null})).await
}

async fn the_backends_changes_arrive_as_a_state(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("state-ann", "phone", 0).await?;
    let request = json!({"name": "Order", "users": ["state-ann"], "key": "state-key", "data": 1, "tags": ["new"]});
    let group = post_group(t, request).await?;
    let created = json!({"key": "state-key", "data": 1, "tags": ["new"], "role": "member"});
    let cursor = event_like(&mut ann, "conv", created).await?["u"].as_u64().unwrap_or_default();

    t.api.patch(&path(&group), json!({"data": 2, "tags": ["paid"]})).await?.ok()?;
    let state = json!({"conv": group, "name": "Order", "members": 1, "key": "state-key", "data": 2, "tags": ["paid"]});
    assert_eq!(event_like(&mut ann, "state", state).await?.get("last"), None);
    t.api.patch(&path(&group), json!({"data": null, "tags": []})).await?.ok()?;
    t.api.put(&format!("{}/restrictions", path(&group)), json!({"frozen": true})).await?.ok()?;
    let last = json!({"data": null, "tags": null, "frozen": true});
    event_like(&mut ann, "state", last.clone()).await?;

    let resumed = t.fixture.resume("state-ann", "laptop", 1, &ann.ep(), cursor).await?;
    let replayed = resumed.initial_frames.iter().rfind(|frame| frame["k"] == "state");
    assert_eq!(replayed.map(|state| fields_like(state, &last)), Some(last));
    Ok(())
}

async fn role_and_silenced_reach_only_their_user(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("role-ann", "phone", 0).await?;
    let mut ben = t.fixture.open("role-ben", "phone", 1).await?;
    let group = create_group(&mut ann, &["role-ben"]).await?;
    apply(&mut ann, &group, "role", json!({"user": "role-ben", "role": "admin"})).await?;
    let restrictions = format!("{}/restrictions", path(&group));
    t.api.put(&restrictions, json!({"silenced": ["role-ben"]})).await?.ok()?;
    event_like(&mut ben, "state", json!({"role": "admin", "silenced": true, "frozen": null})).await?;

    // The message follows the restriction into Ann's mailbox.
    post(&mut ann, &group, "quiet now").await?;
    wait_summary(&mut ann, &group, json!({"head": 1, "role": "owner", "silenced": null})).await?;
    let replay = json!(t.fixture.resume("role-ann", "laptop", 0, &ann.ep(), 0).await?.initial_frames);
    assert!(items(&replay).iter().all(|frame| frame.get("silenced").is_none()), "{replay}");

    t.api.put(&restrictions, json!({})).await?.ok()?;
    event_like(&mut ben, "state", json!({"head": 1, "role": "admin", "silenced": null})).await?;
    Ok(())
}
