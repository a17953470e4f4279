//! `clear`: hiding all messages up to a `cseq`, for one user.

use e2e_conformance::Fixture;
use e2e_conformance::session::{Session, mid, to_conversation};
use serde_json::{Value, json};

use crate::groups::{about, create_group, events_before, expect_ok};

/// The `body`, `deleted` and `hidden` of each message in the newest page.
async fn history(session: &mut Session, conversation: &str) -> anyhow::Result<Vec<Value>> {
    let page = session.request(about(conversation, "hist", json!({}))).await?;
    let messages = page["msgs"].as_array().into_iter().flatten();
    Ok(messages.map(|message| json!([message["body"], message["deleted"], message["hidden"]])).collect())
}

fn visible(body: &str) -> Value {
    json!([body, null, null])
}

fn hidden() -> Value {
    json!([null, true, true])
}

fn clear(conversation: &str, upto: u64) -> Value {
    about(conversation, "clear", json!({"upto": upto}))
}

pub(crate) async fn cleared_messages_are_hidden_on_all_devices_of_one_user(fixture: Fixture) -> anyhow::Result<()> {
    let mut phone = fixture.open("clear-ann", "phone", 0).await?;
    let mut laptop = fixture.open("clear-ann", "laptop", 1).await?;
    let mut other = fixture.open("clear-ben", "phone", 2).await?;
    let direct = other.send_to("clear-ann", "secret one").await?["conv"].as_str().unwrap_or_default().to_owned();
    other.send_to("clear-ann", "secret two").await?;
    other.send_to("clear-ann", "stays").await?;
    phone.wait_event(|event| event["body"] == "stays").await?;

    expect_ok(&mut phone, clear(&direct, 2)).await?;
    for session in [&mut phone, &mut laptop] {
        let event = session.event_of("clear").await?;
        assert_eq!([&event["conv"], &event["upto"]], [&json!(direct), &json!(2)]);
        assert_eq!(history(session, &direct).await?, [hidden(), hidden(), visible("stays")]);
    }
    let snapshot = fixture.open("clear-ann", "tablet", 0).await?.snapshot().to_string();
    assert!(snapshot.contains("stays") && !snapshot.contains("secret"), "{snapshot}");

    assert_eq!(history(&mut other, &direct).await?, ["secret one", "secret two", "stays"].map(visible));
    phone.send_to("clear-ben", "end").await?;
    assert_eq!(events_before(&mut other, "clear", "end").await?, [Value::Null; 0]);
    Ok(())
}

pub(crate) async fn clear_only_grows_and_is_clamped_to_the_head(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("clear-cat", "phone", 0).await?;
    let mut member = fixture.open("clear-dan", "phone", 1).await?;
    let group = create_group(&mut owner, &["clear-dan"]).await?;
    for text in ["one", "two", "three"] {
        expect_ok(&mut owner, to_conversation(&group, &mid(), text)).await?;
    }
    expect_ok(&mut member, clear(&group, 2)).await?;
    assert_eq!(member.event_of("clear").await?["upto"], 2);

    for upto in [2, 1] {
        expect_ok(&mut member, clear(&group, upto)).await?;
    }
    assert_eq!(history(&mut member, &group).await?, [hidden(), hidden(), visible("three")]);
    expect_ok(&mut member, clear(&group, 1_000)).await?;
    assert_eq!(member.event_of("clear").await?["upto"], 3, "a command that changes nothing creates no event");

    expect_ok(&mut owner, to_conversation(&group, &mid(), "four")).await?;
    assert_eq!(history(&mut member, &group).await?, [hidden(), hidden(), hidden(), visible("four")]);
    Ok(())
}
