//! Ephemeral state: presence and typing indicators.

use e2e_conformance::Fixture;
use e2e_conformance::session::is_event;
use serde_json::{Value, json};

fn is_a(kind: &str) -> impl Fn(&Value) -> bool {
    move |frame| frame["t"] == kind
}

pub(crate) async fn a_watcher_is_notified_when_a_user_comes_online(fixture: Fixture) -> anyhow::Result<()> {
    let mut wanda = fixture.open("wendeline", "phone", 0).await?;
    let _online = fixture.open("wilhelmina", "phone", 1).await?;
    let response = wanda.request(json!({"t": "watch", "users": ["wilhelmina", "wolfram"]})).await?;
    let [online, offline] = [json!({"user": "wilhelmina", "on": true}), json!({"user": "wolfram", "on": false})];
    // A leader that has just started cannot know yet that a user is offline.
    assert!(
        response["t"] == "pres" && [json!([online]), json!([online, offline])].contains(&response["users"]),
        "{response}"
    );
    let _connecting = fixture.open("wolfram", "phone", 2).await?;
    // An event stream also receives the presence that was returned in the response to `watch`.
    let is_new = |user: &Value| *user != online && *user != offline;
    let is_update =
        |frame: &Value| is_a("pres")(frame) && frame["users"].as_array().is_some_and(|all| all.iter().any(is_new));
    let update = wanda.expect_that(is_update).await?;
    assert_eq!((&update["users"], &update["id"]), (&json!([{"user": "wolfram", "on": true}]), &Value::Null));
    assert_eq!(wanda.request(json!({"t": "watch", "users": []})).await?["users"], json!([]));
    let many: Vec<String> = (0..201).map(|n| format!("u{n}")).collect();
    assert_eq!(wanda.request(json!({"t": "watch", "users": many})).await?["code"], 413);
    Ok(())
}

pub(crate) async fn users_control_who_sees_their_presence(fixture: Fixture) -> anyhow::Result<()> {
    let online = |on: bool| json!([{"user": "pauline", "on": on}]);
    let mut shy = fixture.open("pauline", "phone", 0).await?;
    let mut laptop = fixture.open("pauline", "laptop", 1).await?;
    let mut other = fixture.open("patrick", "phone", 2).await?;
    assert_eq!(other.request(json!({"t": "watch", "users": ["pauline"]})).await?["users"], online(true));
    let show = |presence: &str| json!({"t": "show", "presence": presence});
    assert_eq!(shy.request(show("contacts")).await?["t"], "ok");
    assert_eq!(laptop.event_of("show").await?["presence"], "contacts");
    let is_presence = |on: bool| move |frame: &Value| is_a("pres")(frame) && frame["users"] == online(on);
    other.expect_that(is_presence(false)).await?;
    other.send_to("pauline", "are you there?").await?;
    shy.send_to("patrick", "yes").await?;
    other.expect_that(is_presence(true)).await?;
    assert_eq!(shy.request(show("nobody")).await?["t"], "ok");
    other.expect_that(is_presence(false)).await?;
    assert_eq!(shy.request(show("friends")).await?["code"], 400);
    let mut new = fixture.open("pauline", "tablet", 2).await?;
    assert_eq!(new.snapshot()["show"], "nobody");
    assert_eq!(new.request(show("everybody")).await?["t"], "ok");
    other.expect_that(is_presence(true)).await?;
    Ok(())
}

pub(crate) async fn typing_reaches_the_other_members_and_is_not_stored(fixture: Fixture) -> anyhow::Result<()> {
    let mut tess = fixture.open("tessa", "phone", 0).await?;
    let mut laptop = fixture.open("tessa", "laptop", 1).await?;
    let mut tom = fixture.open("tommy", "phone", 2).await?;
    let sent = tess.send_to("tommy", "hello").await?;
    tess.send(&json!({"t": "typing", "conv": sent["conv"]})).await?;
    let typing = tom.expect_that(is_a("typing")).await?;
    assert_eq!(typing, json!({"t": "typing", "conv": sent["conv"], "from": "tessa"}));
    assert!(!laptop.drain().await?.iter().any(is_a("typing")), "one knows that one types");
    // Typing works wherever the conversation, the two users and their connections are.
    for gateway in 0..3 {
        let (one, other) = (format!("typist{gateway}"), format!("reader{gateway}"));
        let mut writer = fixture.open(&one, "phone", gateway).await?;
        let mut reader = fixture.open(&other, "phone", gateway).await?;
        let conversation = writer.send_to(&other, "hello").await?["conv"].clone();
        writer.send(&json!({"t": "typing", "conv": conversation})).await?;
        assert_eq!(reader.expect_that(is_a("typing")).await?["from"], json!(one));
    }
    // The typing indicator of a non-member is ignored.
    let mut stranger = fixture.open("trudy", "phone", 1).await?;
    stranger.send(&json!({"t": "typing", "conv": sent["conv"]})).await?;
    assert!(tom.drain().await?.iter().all(is_event));
    Ok(())
}
