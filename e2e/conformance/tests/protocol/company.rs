//! Ephemeral state: presence and typing indicators.

use e2e_conformance::World;
use e2e_conformance::session::is_event;
use serde_json::{Value, json};

fn is_a(kind: &str) -> impl Fn(&Value) -> bool {
    move |frame| frame["t"] == kind
}

pub(crate) async fn whoever_watches_hears_who_comes_online(world: World) -> anyhow::Result<()> {
    let mut wanda = world.open("wendeline", "phone", 0).await?;
    let _here = world.open("wilhelmina", "phone", 1).await?;
    let answer = wanda.ask(json!({"t": "watch", "users": ["wilhelmina", "wolfram"]})).await?;
    let [here, away] = [json!({"user": "wilhelmina", "on": true}), json!({"user": "wolfram", "on": false})];
    // A leader that has just started cannot know yet that a user is offline.
    assert!(answer["t"] == "pres" && [json!([here]), json!([here, away])].contains(&answer["users"]), "{answer}");
    let _comes = world.open("wolfram", "phone", 2).await?;
    // An event stream also receives the presence that was returned in the response to `watch`.
    let is_new = |user: &Value| *user != here && *user != away;
    let is_news =
        |frame: &Value| is_a("pres")(frame) && frame["users"].as_array().is_some_and(|all| all.iter().any(is_new));
    let news = wanda.expect_that(is_news).await?;
    assert_eq!((&news["users"], &news["id"]), (&json!([{"user": "wolfram", "on": true}]), &Value::Null));
    assert_eq!(wanda.ask(json!({"t": "watch", "users": []})).await?["users"], json!([]));
    let many: Vec<String> = (0..201).map(|n| format!("u{n}")).collect();
    assert_eq!(wanda.ask(json!({"t": "watch", "users": many})).await?["code"], 413);
    Ok(())
}

pub(crate) async fn one_decides_who_sees_that_one_is_online(world: World) -> anyhow::Result<()> {
    let online = |on: bool| json!([{"user": "pauline", "on": on}]);
    let mut shy = world.open("pauline", "phone", 0).await?;
    let mut laptop = world.open("pauline", "laptop", 1).await?;
    let mut other = world.open("patrick", "phone", 2).await?;
    assert_eq!(other.ask(json!({"t": "watch", "users": ["pauline"]})).await?["users"], online(true));
    let show = |presence: &str| json!({"t": "show", "presence": presence});
    assert_eq!(shy.ask(show("contacts")).await?["t"], "ok");
    assert_eq!(laptop.event_of("show").await?["presence"], "contacts");
    let is_told = |on: bool| move |frame: &Value| is_a("pres")(frame) && frame["users"] == online(on);
    other.expect_that(is_told(false)).await?;
    other.say("pauline", "are you there?").await?;
    shy.say("patrick", "yes").await?;
    other.expect_that(is_told(true)).await?;
    assert_eq!(shy.ask(show("nobody")).await?["t"], "ok");
    other.expect_that(is_told(false)).await?;
    assert_eq!(shy.ask(show("friends")).await?["code"], 400);
    let mut new = world.open("pauline", "tablet", 2).await?;
    assert_eq!(new.snapshot()["show"], "nobody");
    assert_eq!(new.ask(show("everybody")).await?["t"], "ok");
    other.expect_that(is_told(true)).await?;
    Ok(())
}

pub(crate) async fn typing_is_heard_by_the_others_and_leaves_no_trace(world: World) -> anyhow::Result<()> {
    let mut tess = world.open("tessa", "phone", 0).await?;
    let mut laptop = world.open("tessa", "laptop", 1).await?;
    let mut tom = world.open("tommy", "phone", 2).await?;
    let said = tess.say("tommy", "hello").await?;
    tess.send(&json!({"t": "typing", "conv": said["conv"]})).await?;
    let heard = tom.expect_that(is_a("typing")).await?;
    assert_eq!(heard, json!({"t": "typing", "conv": said["conv"], "from": "tessa"}));
    assert!(!laptop.rest().await?.iter().any(is_a("typing")), "one knows that one types");
    // Typing works wherever the conversation, the two users and their connections are.
    for gateway in 0..3 {
        let (one, other) = (format!("typist{gateway}"), format!("reader{gateway}"));
        let mut writer = world.open(&one, "phone", gateway).await?;
        let mut reader = world.open(&other, "phone", gateway).await?;
        let conversation = writer.say(&other, "hello").await?["conv"].clone();
        writer.send(&json!({"t": "typing", "conv": conversation})).await?;
        assert_eq!(reader.expect_that(is_a("typing")).await?["from"], json!(one));
    }
    // The typing indicator of a non-member is ignored.
    let mut stranger = world.open("trudy", "phone", 1).await?;
    stranger.send(&json!({"t": "typing", "conv": said["conv"]})).await?;
    assert!(tom.rest().await?.iter().all(is_event));
    Ok(())
}
