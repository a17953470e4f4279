//! Unread counts, reactions that differ only in U+FE0F, and blocks that apply to groups.

use e2e_conformance::Fixture;
use e2e_conformance::session::mid;
use serde_json::{Value, json};

use crate::groups::{about, create_group, expect_ok};

pub(crate) async fn only_visible_messages_count_as_unread(fixture: Fixture) -> anyhow::Result<()> {
    let mut reader = fixture.open("unread-reader", "phone", 0).await?;
    let mut writer = fixture.open("unread-writer", "phone", 1).await?;
    let mut noisy = fixture.open("unread-noisy", "phone", 2).await?;
    let muted = noisy.send_many("unread-reader", 2, &json!("chatter")).await?;
    expect_ok(&mut reader, about(&muted, "set", json!({"mute_until": 4_000_000_000_000_u64}))).await?;
    let direct = writer.send_many("unread-reader", 4, &json!("hello")).await?;
    expect_ok(&mut writer, about(&direct, "del", json!({"cseq": 2}))).await?;
    reader.event_of("del").await?;
    expect_ok(&mut reader, about(&direct, "hide", json!({"cseq": 3}))).await?;
    reader.event_of("hide").await?;

    let counts = |list: &Value| json!([list["unread"], list["convs"][0]["unread"], list["convs"][1]["unread"]]);
    assert_eq!(counts(&reader.request(json!({"t": "convs"})).await?), json!([2, 2, 2]));
    assert_eq!(counts(&fixture.open("unread-reader", "laptop", 1).await?.snapshot()), json!([2, 2, 2]));
    Ok(())
}

pub(crate) async fn an_emoji_is_one_reaction_in_both_spellings(fixture: Fixture) -> anyhow::Result<()> {
    let mut ann = fixture.open("emoji-ann", "phone", 0).await?;
    let mut ben = fixture.open("emoji-ben", "phone", 1).await?;
    let direct = ann.send_many("emoji-ben", 1, &json!("hello")).await?;
    let react = |emoji: &str, on: bool| about(&direct, "react", json!({"cseq": 1, "key": emoji, "on": on}));
    expect_ok(&mut ann, react("\u{2764}\u{fe0f}", true)).await?;
    expect_ok(&mut ann, react("\u{2764}", true)).await?;
    expect_ok(&mut ben, react("\u{2764}", true)).await?;
    expect_ok(&mut ann, react("\u{2764}", false)).await?;
    let page = ann.request(about(&direct, "hist", json!({}))).await?;
    assert_eq!(page["msgs"][0]["reacts"], json!({"\u{2764}\u{fe0f}": ["emoji-ben"]}));
    Ok(())
}

pub(crate) async fn a_blocked_user_cannot_add_the_blocker_to_a_group(fixture: Fixture) -> anyhow::Result<()> {
    // Enough users that every cell stores some of their blocks.
    let blockers: Vec<String> = (0..6).map(|number| format!("blocker-{number}")).collect();
    for blocker in &blockers {
        expect_ok(&mut fixture.open(blocker, "phone", 0).await?, json!({"t": "block", "user": "blocked-pest"})).await?;
    }
    let mut pest = fixture.open("blocked-pest", "phone", 1).await?;
    let named: Vec<&str> = blockers.iter().map(String::as_str).chain(["blocked-friend"]).collect();
    let group = create_group(&mut pest, &named).await?;
    expect_ok(&mut pest, about(&group, "add", json!({"mid": mid(), "users": [&blockers[0], "blocked-late"]}))).await?;

    let page = pest.request(about(&group, "members", json!({}))).await?;
    let mut members: Vec<_> =
        page["members"].as_array().into_iter().flatten().map(|one| one["user"].to_string()).collect();
    members.sort();
    assert_eq!(members.join(","), r#""blocked-friend","blocked-late","blocked-pest""#);
    Ok(())
}
