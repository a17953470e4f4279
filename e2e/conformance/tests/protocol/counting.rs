//! Unread counts, reactions that differ only in U+FE0F, and blocks that apply to groups.

use e2e_conformance::World;
use e2e_conformance::session::mid;
use serde_json::{Value, json};

use crate::groups::{about, done, make};

pub(crate) async fn only_what_can_be_read_is_unread(world: World) -> anyhow::Result<()> {
    let mut reader = world.open("unread-reader", "phone", 0).await?;
    let mut writer = world.open("unread-writer", "phone", 1).await?;
    let mut noisy = world.open("unread-noisy", "phone", 2).await?;
    let muted = noisy.say_many("unread-reader", 2, &json!("chatter")).await?;
    done(&mut reader, about(&muted, "set", json!({"mute_until": 4_000_000_000_000_u64}))).await?;
    let direct = writer.say_many("unread-reader", 4, &json!("hello")).await?;
    done(&mut writer, about(&direct, "del", json!({"cseq": 2}))).await?;
    reader.event_of("del").await?;
    done(&mut reader, about(&direct, "hide", json!({"cseq": 3}))).await?;
    reader.event_of("hide").await?;

    let counts = |list: &Value| json!([list["unread"], list["convs"][0]["unread"], list["convs"][1]["unread"]]);
    assert_eq!(counts(&reader.ask(json!({"t": "convs"})).await?), json!([2, 2, 2]));
    assert_eq!(counts(&world.open("unread-reader", "laptop", 1).await?.snapshot()), json!([2, 2, 2]));
    Ok(())
}

pub(crate) async fn an_emoji_is_one_reaction_in_both_spellings(world: World) -> anyhow::Result<()> {
    let mut ann = world.open("emoji-ann", "phone", 0).await?;
    let mut ben = world.open("emoji-ben", "phone", 1).await?;
    let direct = ann.say_many("emoji-ben", 1, &json!("hello")).await?;
    let react = |emoji: &str, on: bool| about(&direct, "react", json!({"cseq": 1, "key": emoji, "on": on}));
    done(&mut ann, react("\u{2764}\u{fe0f}", true)).await?;
    done(&mut ann, react("\u{2764}", true)).await?;
    done(&mut ben, react("\u{2764}", true)).await?;
    done(&mut ann, react("\u{2764}", false)).await?;
    let page = ann.ask(about(&direct, "hist", json!({}))).await?;
    assert_eq!(page["msgs"][0]["reacts"], json!({"\u{2764}\u{fe0f}": ["emoji-ben"]}));
    Ok(())
}

pub(crate) async fn nobody_is_put_into_a_group_by_a_user_whom_they_block(world: World) -> anyhow::Result<()> {
    // Enough users that every cell stores some of their blocks.
    let blockers: Vec<String> = (0..6).map(|number| format!("blocker-{number}")).collect();
    for blocker in &blockers {
        done(&mut world.open(blocker, "phone", 0).await?, json!({"t": "block", "user": "blocked-pest"})).await?;
    }
    let mut pest = world.open("blocked-pest", "phone", 1).await?;
    let named: Vec<&str> = blockers.iter().map(String::as_str).chain(["blocked-friend"]).collect();
    let group = make(&mut pest, &named).await?;
    done(&mut pest, about(&group, "add", json!({"mid": mid(), "users": [&blockers[0], "blocked-late"]}))).await?;

    let page = pest.ask(about(&group, "members", json!({}))).await?;
    let mut members: Vec<_> =
        page["members"].as_array().into_iter().flatten().map(|one| one["user"].to_string()).collect();
    members.sort();
    assert_eq!(members.join(","), r#""blocked-friend","blocked-late","blocked-pest""#);
    Ok(())
}
