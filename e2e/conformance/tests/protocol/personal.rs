//! Per-user settings: blocking, hiding messages, muting and archiving.

use e2e_conformance::World;
use e2e_conformance::session::{Session, mid, to_user};
use serde_json::{Value, json};

fn refusal(answer: &Value) -> (u64, &str) {
    (answer["code"].as_u64().unwrap_or_default(), answer["name"].as_str().unwrap_or_default())
}

async fn done(session: &mut Session, command: Value) -> anyhow::Result<()> {
    let answer = session.ask(command.clone()).await?;
    anyhow::ensure!(answer["t"] == "ok", "{command} was answered {answer}");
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
    Ok(session.ask(json!({"t": "convs", "limit": 1})).await?["convs"][0].clone())
}

pub(crate) async fn whom_one_blocks_cannot_write_and_is_told_nothing(world: World) -> anyhow::Result<()> {
    let mut blocker = world.open("bianca", "phone", 0).await?;
    let mut laptop = world.open("bianca", "laptop", 1).await?;
    let mut blocked = world.open("boris", "phone", 2).await?;
    let known = mid();
    blocked.ask(to_user("bianca", &known, "hello")).await?;
    laptop.event_of("msg").await?;
    for _ in 0..2 {
        done(&mut blocker, json!({"t": "block", "user": "boris"})).await?;
    }
    let event = laptop.event_of("block").await?;
    assert_eq!((&event["user"], &event["on"]), (&json!("boris"), &json!(true)));
    let refused = blocked.ask(to_user("bianca", &mid(), "why?")).await?;
    assert_eq!((refusal(&refused), &refused["temp"]), ((403, "blocked"), &json!(false)));
    assert_eq!(blocked.ask(to_user("bianca", &known, "hello")).await?["dup"], true, "it was taken before");
    assert_eq!(first_conversation(&mut blocker).await?["blocked"], true);
    assert_eq!(first_conversation(&mut blocked).await?["blocked"], Value::Null);
    assert_eq!(refusal(&blocker.ask(json!({"t": "block", "user": "bianca"})).await?), (400, "bad_request"));
    done(&mut blocker, json!({"t": "unblock", "user": "boris"})).await?;
    assert_eq!(laptop.event_of("block").await?["on"], false, "what was so already is no event");
    blocked.say("bianca", "thanks").await?;
    let told = kinds_until(&mut blocked, "thanks").await?;
    assert!(!told.contains(&"block".to_owned()), "{told:?}");
    Ok(())
}

pub(crate) async fn who_never_wrote_can_be_blocked(world: World) -> anyhow::Result<()> {
    let mut blocker = world.open("bruno", "phone", 0).await?;
    let mut blocked = world.open("beate", "phone", 1).await?;
    done(&mut blocker, json!({"t": "block", "user": "beate"})).await?;
    assert_eq!(blocker.event_of("block").await?["user"], "beate");
    assert_eq!(refusal(&blocked.ask(to_user("bruno", &mid(), "hello")).await?), (403, "blocked"));
    assert_eq!(blocked.ask(json!({"t": "convs"})).await?["convs"], json!([]));
    assert_eq!(blocker.say("beate", "it is me who writes").await?["cseq"], 1);
    assert_eq!(blocked.event_of("msg").await?["cseq"], 1);
    Ok(())
}

pub(crate) async fn a_conversation_is_muted_and_archived_for_oneself(world: World) -> anyhow::Result<()> {
    let mut mute = world.open("mirko", "phone", 0).await?;
    let mut laptop = world.open("mirko", "laptop", 1).await?;
    let mut other = world.open("milena", "phone", 2).await?;
    let conversation = other.say("mirko", "hello").await?["conv"].clone();
    mute.event_of("msg").await?;
    let set = |fields: Value| {
        let mut command = fields;
        (command["t"], command["conv"]) = ("set".into(), conversation.clone());
        command
    };
    done(&mut mute, set(json!({"mute_until": 1_900_000_000_000_u64}))).await?;
    done(&mut mute, set(json!({"archived": true}))).await?;
    for archived in [false, true] {
        let event = laptop.event_of("set").await?;
        assert_eq!([&event["conv"], &event["mute_until"]], [&conversation, &json!(1_900_000_000_000_u64)]);
        assert_eq!(event["archived"], archived);
    }
    let shown = first_conversation(&mut mute).await?;
    assert_eq!([&shown["mute_until"], &shown["archived"]], [&json!(1_900_000_000_000_u64), &json!(true)]);
    done(&mut mute, set(json!({"mute_until": 0, "archived": false}))).await?;
    for session in [&mut mute, &mut other] {
        let shown = first_conversation(session).await?;
        assert_eq!([&shown["mute_until"], &shown["archived"]], [&Value::Null, &Value::Null]);
    }
    assert_eq!(refusal(&mute.ask(set(json!({}))).await?), (400, "bad_request"));
    let mut stranger = world.open("mathis", "phone", 0).await?;
    assert_eq!(refusal(&stranger.ask(set(json!({"archived": true}))).await?), (404, "not_found"));
    Ok(())
}

pub(crate) async fn a_message_deleted_for_oneself_is_gone_on_every_device(world: World) -> anyhow::Result<()> {
    hides(&world, "hilda", "henrike").await
}

/// Sends three messages from `from` to `who`, and checks that `who` can hide one of them.
async fn hides(world: &World, who: &str, from: &str) -> anyhow::Result<()> {
    let mut phone = world.open(who, "phone", 0).await?;
    let mut laptop = world.open(who, "laptop", 1).await?;
    let mut other = world.open(from, "phone", 2).await?;
    let mut said = Value::Null;
    for text in ["one", "secret", "three"] {
        said = other.say(who, text).await?;
    }
    while phone.event_of("msg").await?["cseq"] != 3 {}
    let conversation = &said["conv"];
    for _ in 0..2 {
        done(&mut phone, json!({"t": "hide", "conv": conversation, "cseq": 2})).await?;
    }
    let event = laptop.event_of("hide").await?;
    assert_eq!((&event["conv"], &event["cseq"]), (conversation, &json!(2)));
    let missing = phone.ask(json!({"t": "hide", "conv": conversation, "cseq": 9})).await?;
    assert_eq!(refusal(&missing), (404, "not_found"));

    let replayed = world.resume(who, "tablet", 2, &phone.ep(), 0).await?;
    let fresh = world.open(who, "watch", 0).await?;
    let mut shown = vec![json!(replayed.opening), json!(fresh.opening)];
    for page in [json!({}), json!({"since": 0})] {
        let mut hist = page;
        (hist["t"], hist["conv"]) = ("hist".into(), conversation.clone());
        let page = phone.ask(hist.clone()).await?;
        let flags = page["msgs"].as_array().into_iter().flatten().map(|message| message["hidden"] == true);
        assert_eq!(flags.collect::<Vec<_>>(), [false, true, false], "{page}");
        shown.push(page);
        assert_eq!(other.ask(hist).await?["msgs"][1]["body"], "secret", "the others still see it");
    }
    for shown in shown {
        let text = shown.to_string();
        assert!(text.contains("three") && !text.contains("secret"), "{text}");
        assert!(text.contains(r#""deleted":true"#) && text.contains(r#""hidden":true"#), "{text}");
    }
    Ok(())
}

/// With two cells, some of these users share a home cell with their conversations, and some do not.
pub(crate) async fn decisions_reach_ones_own_cell(world: World) -> anyhow::Result<()> {
    for n in 0..4 {
        let (who, other) = (format!("nina{n}"), format!("nils{n}"));
        hides(&world, &who, &other).await?;
        let mut phone = world.open(&who, "phone", n).await?;
        let mut blocked = world.open(&other, "laptop", n + 1).await?;
        // Changes that are queued together for another cell are delivered as their final state.
        for t in ["block", "unblock", "block"] {
            done(&mut phone, json!({"t": t, "user": other})).await?;
        }
        assert_eq!(refusal(&blocked.ask(to_user(&who, &mid(), "hello")).await?), (403, "blocked"));
        let conversation = &phone.say(&other, "the end").await?["conv"];
        // Changes arrive in order, so this one shows that the last `block` has arrived, and not only the first.
        done(&mut phone, json!({"t": "hide", "conv": conversation, "cseq": 1})).await?;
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
        let fresh = world.open(&who, "watch", n).await?;
        assert_eq!(fresh.snapshot()["convs"][0]["blocked"], true, "{who}");
    }
    Ok(())
}

/// The conversation's home cell responds before the user's home cell has learned of the conversation.
pub(crate) async fn what_was_just_begun_can_be_muted(world: World) -> anyhow::Result<()> {
    let mut phone = world.open("jonas", "phone", 0).await?;
    for n in 0..20 {
        let group = json!({"t": "mk", "mid": mid(), "name": "quiet", "users": []});
        for begin in [group, to_user(&format!("jana{n}"), &mid(), "hello")] {
            let conversation = &phone.ask(begin).await?["conv"];
            done(&mut phone, json!({"t": "set", "conv": conversation, "archived": true})).await?;
        }
    }
    Ok(())
}
