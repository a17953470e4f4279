//! Open groups: viewing, joining, and signals.

use e2e_conformance::ApiCluster;
use serde_json::json;

use super::super::{apply, column, path, post, post_group, wait_equal};
use super::{announce, crowd, frame_of, outcome, set_rules};
use crate::groups::{about, expect_ok};

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        viewers_follow_an_open_room(t),
        a_connection_views_sixteen_rooms(t),
        signals_reach_members_in_every_cell(t)
    )?;
    Ok(())
}

async fn room(t: &ApiCluster) -> anyhow::Result<String> {
    post_group(
        t,
        json!({"name": "live", "owner": "room-host", "users": [], "rules": {"join": "open", "history": "all"}}),
    )
    .await
}

async fn viewers_follow_an_open_room(t: &ApiCluster) -> anyhow::Result<()> {
    let (conv, on) = (room(t).await?, json!({"on": true}));
    let mut host = t.fixture.open("room-host", "phone", 0).await?;
    let (mut ann, mut ben) =
        (t.fixture.open("room-ann", "phone", 0).await?, t.fixture.open("room-ben", "phone", 1).await?);
    post(&mut host, &conv, "before").await?;
    assert_eq!(outcome(&mut ann, &conv, "hist", json!({})).await?, "not_found");
    let view = expect_ok(&mut ann, about(&conv, "view", on.clone())).await?;
    assert_eq!((&view["head"], &view["viewers"]), (&json!(1), &json!(1)));
    expect_ok(&mut ben, about(&conv, "view", on.clone())).await?;
    assert_eq!(column(&ann.request(about(&conv, "hist", json!({}))).await?["msgs"], "body"), json!(["before"]));
    assert_eq!(outcome(&mut ann, &conv, "send", json!({"body": 1})).await?, "not_found");

    let message = announce(t, &conv, json!({"body": "goal"})).await?;
    for viewer in [&mut ann, &mut ben] {
        let frame = frame_of(viewer, "viewed").await?;
        assert_eq!((&frame["since"], column(&frame["msgs"], "body")), (&view["eseq"], json!(["goal"])));
    }
    t.api.delete(&message).await?.ok()?;
    assert_eq!(frame_of(&mut ben, "viewed").await?["msgs"][0]["deleted"], true);
    host.send(&about(&conv, "signal", json!({"data": {"heart": 1}}))).await?;
    assert_eq!(
        frame_of(&mut ben, "signal").await?,
        json!({"t": "signal", "conv": conv, "from": "room-host", "data": {"heart": 1}})
    );
    assert_eq!(t.api.get("/v1/users/room-ann/conversations").await?.ok()?["convs"], json!([]));

    apply(&mut ann, &conv, "join", json!({})).await?;
    post(&mut ann, &conv, "hello").await?;
    apply(&mut host, &conv, "remove", json!({"users": ["room-ann"]})).await?;
    frame_of(&mut ann, "unviewed").await?;
    assert_eq!(outcome(&mut ann, &conv, "join", json!({})).await?, "denied");
    assert_eq!(outcome(&mut ann, &conv, "view", on.clone()).await?, "denied");

    set_rules(t, &conv, json!({"join": "invited"})).await?;
    frame_of(&mut ben, "unviewed").await?;
    for command in ["view", "join", "hist"] {
        assert_eq!(outcome(&mut ben, &conv, command, on.clone()).await?, "not_found");
    }
    Ok(())
}

async fn a_connection_views_sixteen_rooms(t: &ApiCluster) -> anyhow::Result<()> {
    let (mut session, mut conv) = (t.fixture.open("room-many", "phone", 0).await?, String::new());
    for _ in 0..16 {
        conv = room(t).await?;
        expect_ok(&mut session, about(&conv, "view", json!({"on": true}))).await?;
    }
    let last = room(t).await?;
    assert_eq!(outcome(&mut session, &last, "view", json!({"on": true})).await?, "too_large");
    expect_ok(&mut session, about(&conv, "view", json!({"on": false}))).await?;
    expect_ok(&mut session, about(&last, "view", json!({"on": true}))).await?;
    let mut other = t.fixture.open("room-other", "phone", 1).await?;
    wait_equal("both gateways' viewers count", json!(2), async || {
        let viewers = expect_ok(&mut other, about(&last, "view", json!({"on": true}))).await?["viewers"].clone();
        expect_ok(&mut other, about(&last, "view", json!({"on": false}))).await.map(|_| viewers)
    })
    .await
}

async fn signals_reach_members_in_every_cell(t: &ApiCluster) -> anyhow::Result<()> {
    let users = crowd("signal");
    let conv = post_group(t, json!({"name": "game", "users": users})).await?;
    let mut sessions = Vec::new();
    for (gateway, user) in users.iter().enumerate() {
        sessions.push(t.fixture.open(user, "phone", gateway).await?);
    }
    let signal = |data| about(&conv, "signal", json!({"data": data}));
    t.fixture.open("signal-outsider", "phone", 0).await?.send(&signal("from outside")).await?;
    sessions[0].send_all(&[signal("forbidden"), signal("move")]).await?;
    for session in &mut sessions[1..] {
        assert_eq!(frame_of(session, "signal").await?["data"], "move");
    }
    let signals = format!("{}/signals", path(&conv));
    t.api.post(&signals, json!({"from": "bot", "data": "tick"})).await?.ok()?;
    for session in &mut sessions {
        assert_eq!(frame_of(session, "signal").await?["data"], "tick");
    }
    assert_eq!(t.api.post(&signals, json!({"from": "bot", "data": "x".repeat(1_023)})).await?.status, 413);
    Ok(())
}
