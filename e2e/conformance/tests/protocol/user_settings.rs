//! Per-user settings: blocking, hiding messages, muting and archiving.

use e2e_conformance::Fixture;
use e2e_conformance::session::{Session, mid, to_user};
use serde_json::{Value, json};

fn refusal(response: &Value) -> (u64, &str) {
    (response["code"].as_u64().unwrap_or_default(), response["name"].as_str().unwrap_or_default())
}

async fn expect_ok(session: &mut Session, command: Value) -> anyhow::Result<()> {
    let response = session.request(command.clone()).await?;
    anyhow::ensure!(response["t"] == "ok", "{command} was answered {response}");
    Ok(())
}

/// The kinds of all events before the user's own message with this text. Any earlier event must have arrived by then.
async fn kinds_until(session: &mut Session, text: &str) -> anyhow::Result<Vec<String>> {
    let mut kinds = Vec::new();
    loop {
        let event = session.event().await?;
        if event["body"] == text {
            return Ok(kinds);
        }
        kinds.push(event["k"].as_str().unwrap_or_default().to_owned());
    }
}

async fn first_conversation(session: &mut Session) -> anyhow::Result<Value> {
    Ok(session.request(json!({"t": "convs", "limit": 1})).await?["convs"][0].clone())
}

pub(crate) async fn a_blocked_user_cannot_write_and_is_not_notified(fixture: Fixture) -> anyhow::Result<()> {
    let mut blocker = fixture.open("bianca", "phone", 0).await?;
    let mut laptop = fixture.open("bianca", "laptop", 1).await?;
    let mut blocked = fixture.open("boris", "phone", 2).await?;
    let known = mid();
    blocked.request(to_user("bianca", &known, "hello")).await?;
    laptop.event_of("msg").await?;
    for _ in 0..2 {
        expect_ok(&mut blocker, json!({"t": "block", "user": "boris"})).await?;
    }
    let event = laptop.event_of("block").await?;
    assert_eq!((&event["user"], &event["on"]), (&json!("boris"), &json!(true)));
    let refused = blocked.request(to_user("bianca", &mid(), "why?")).await?;
    assert_eq!((refusal(&refused), &refused["temp"]), ((403, "blocked"), &json!(false)));
    assert_eq!(blocked.request(to_user("bianca", &known, "hello")).await?["dup"], true, "it was taken before");
    assert_eq!(first_conversation(&mut blocker).await?["blocked"], true);
    assert_eq!(first_conversation(&mut blocked).await?["blocked"], Value::Null);
    assert_eq!(refusal(&blocker.request(json!({"t": "block", "user": "bianca"})).await?), (400, "bad_request"));
    expect_ok(&mut blocker, json!({"t": "unblock", "user": "boris"})).await?;
    assert_eq!(laptop.event_of("block").await?["on"], false, "what was so already is no event");
    blocked.send_to("bianca", "thanks").await?;
    let kinds = kinds_until(&mut blocked, "thanks").await?;
    assert!(!kinds.contains(&"block".to_owned()), "{kinds:?}");
    Ok(())
}

pub(crate) async fn a_user_who_never_wrote_can_be_blocked(fixture: Fixture) -> anyhow::Result<()> {
    let mut blocker = fixture.open("bruno", "phone", 0).await?;
    let mut blocked = fixture.open("beate", "phone", 1).await?;
    expect_ok(&mut blocker, json!({"t": "block", "user": "beate"})).await?;
    assert_eq!(blocker.event_of("block").await?["user"], "beate");
    assert_eq!(refusal(&blocked.request(to_user("bruno", &mid(), "hello")).await?), (403, "blocked"));
    assert_eq!(blocked.request(json!({"t": "convs"})).await?["convs"], json!([]));
    assert_eq!(blocker.send_to("beate", "it is me who writes").await?["cseq"], 1);
    assert_eq!(blocked.event_of("msg").await?["cseq"], 1);
    Ok(())
}

pub(crate) async fn a_conversation_is_muted_and_archived_for_one_user(fixture: Fixture) -> anyhow::Result<()> {
    let mut mute = fixture.open("mirko", "phone", 0).await?;
    let mut laptop = fixture.open("mirko", "laptop", 1).await?;
    let mut other = fixture.open("milena", "phone", 2).await?;
    let conversation = other.send_to("mirko", "hello").await?["conv"].clone();
    mute.event_of("msg").await?;
    let set = |fields: Value| {
        let mut command = fields;
        (command["t"], command["conv"]) = ("set".into(), conversation.clone());
        command
    };
    expect_ok(&mut mute, set(json!({"mute_until": 1_900_000_000_000_u64}))).await?;
    expect_ok(&mut mute, set(json!({"archived": true}))).await?;
    for archived in [false, true] {
        let event = laptop.event_of("set").await?;
        assert_eq!([&event["conv"], &event["mute_until"]], [&conversation, &json!(1_900_000_000_000_u64)]);
        assert_eq!(event["archived"], archived);
    }
    let shown = first_conversation(&mut mute).await?;
    assert_eq!([&shown["mute_until"], &shown["archived"]], [&json!(1_900_000_000_000_u64), &json!(true)]);
    expect_ok(&mut mute, set(json!({"mute_until": 0, "archived": false}))).await?;
    for session in [&mut mute, &mut other] {
        let shown = first_conversation(session).await?;
        assert_eq!([&shown["mute_until"], &shown["archived"]], [&Value::Null, &Value::Null]);
    }
    assert_eq!(refusal(&mute.request(set(json!({}))).await?), (400, "bad_request"));
    let mut stranger = fixture.open("mathis", "phone", 0).await?;
    assert_eq!(refusal(&stranger.request(set(json!({"archived": true}))).await?), (404, "not_found"));
    Ok(())
}

pub(crate) async fn a_hidden_message_is_hidden_on_every_device(fixture: Fixture) -> anyhow::Result<()> {
    check_hiding(&fixture, "hilda", "henrike").await
}

/// Sends three messages from `from` to `who`, and checks that `who` can hide one of them.
async fn check_hiding(fixture: &Fixture, who: &str, from: &str) -> anyhow::Result<()> {
    let mut phone = fixture.open(who, "phone", 0).await?;
    let mut laptop = fixture.open(who, "laptop", 1).await?;
    let mut other = fixture.open(from, "phone", 2).await?;
    let mut sent = Value::Null;
    for text in ["one", "secret", "three"] {
        sent = other.send_to(who, text).await?;
    }
    while phone.event_of("msg").await?["cseq"] != 3 {}
    let conversation = &sent["conv"];
    for _ in 0..2 {
        expect_ok(&mut phone, json!({"t": "hide", "conv": conversation, "cseq": 2})).await?;
    }
    let event = laptop.event_of("hide").await?;
    assert_eq!((&event["conv"], &event["cseq"]), (conversation, &json!(2)));
    let missing = phone.request(json!({"t": "hide", "conv": conversation, "cseq": 9})).await?;
    assert_eq!(refusal(&missing), (404, "not_found"));

    let replayed = fixture.resume(who, "tablet", 2, &phone.ep(), 0).await?;
    let fresh = fixture.open(who, "watch", 0).await?;
    let mut shown = vec![json!(replayed.initial_frames), json!(fresh.initial_frames)];
    for page in [json!({}), json!({"since": 0})] {
        let mut hist = page;
        (hist["t"], hist["conv"]) = ("hist".into(), conversation.clone());
        let page = phone.request(hist.clone()).await?;
        let flags = page["msgs"].as_array().into_iter().flatten().map(|message| message["hidden"] == true);
        assert_eq!(flags.collect::<Vec<_>>(), [false, true, false], "{page}");
        shown.push(page);
        assert_eq!(other.request(hist).await?["msgs"][1]["body"], "secret", "the others still see it");
    }
    for shown in shown {
        let text = shown.to_string();
        assert!(text.contains("three") && !text.contains("secret"), "{text}");
        assert!(text.contains(r#""deleted":true"#) && text.contains(r#""hidden":true"#), "{text}");
    }
    Ok(())
}

/// With two cells, some of these users share a home cell with their conversations, and some do not.
pub(crate) async fn settings_reach_the_users_home_cell(fixture: Fixture) -> anyhow::Result<()> {
    for n in 0..4 {
        let (who, other) = (format!("nina{n}"), format!("nils{n}"));
        check_hiding(&fixture, &who, &other).await?;
        let mut phone = fixture.open(&who, "phone", n).await?;
        let mut blocked = fixture.open(&other, "laptop", n + 1).await?;
        // Changes that are queued together for another cell are delivered as their final state.
        for t in ["block", "unblock", "block"] {
            expect_ok(&mut phone, json!({"t": t, "user": other})).await?;
        }
        assert_eq!(refusal(&blocked.request(to_user(&who, &mid(), "hello")).await?), (403, "blocked"));
        let conversation = &phone.send_to(&other, "the end").await?["conv"];
        // Changes arrive in order, so this one shows that the last `block` has arrived, and not only the first.
        expect_ok(&mut phone, json!({"t": "hide", "conv": conversation, "cseq": 1})).await?;
        let mut is_blocked = Value::Null;
        loop {
            let event = phone.event().await?;
            match event["k"].as_str() {
                Some("block") => is_blocked = event["on"].clone(),
                Some("hide") => break,
                _ => {}
            }
        }
        assert_eq!(is_blocked, true, "{who}");
        let fresh = fixture.open(&who, "watch", n).await?;
        assert_eq!(fresh.snapshot()["convs"][0]["blocked"], true, "{who}");
    }
    Ok(())
}

/// The conversation's home cell responds before the user's home cell has learned of the conversation.
pub(crate) async fn a_new_conversation_accepts_settings_immediately(fixture: Fixture) -> anyhow::Result<()> {
    let mut phone = fixture.open("jonas", "phone", 0).await?;
    for n in 0..20 {
        let group = json!({"t": "mk", "mid": mid(), "name": "quiet", "users": []});
        for begin in [group, to_user(&format!("jana{n}"), &mid(), "hello")] {
            let conversation = &phone.request(begin).await?["conv"];
            expect_ok(&mut phone, json!({"t": "set", "conv": conversation, "archived": true})).await?;
        }
    }
    Ok(())
}
