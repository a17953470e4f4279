//! `pin` and `pins`: who may pin, who is notified, and which pins a user sees.

use e2e_conformance::Fixture;
use e2e_conformance::client::LIMIT;
use e2e_conformance::session::{Session, mid, to_conversation};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::groups::{
    RETRY_DELAY, about, change, create_group, create_large_group, events_before, expect_ok, refusal, set_role,
};

/// Pins of one conversation.
const PINS_MAX: u64 = 50;

fn pin(conversation: &str, cseq: u64) -> Value {
    about(conversation, "pin", json!({"cseq": cseq, "on": true}))
}

fn unpin(conversation: &str, cseq: u64) -> Value {
    about(conversation, "pin", json!({"cseq": cseq, "on": false}))
}

async fn pins(session: &mut Session, conversation: &str) -> anyhow::Result<Value> {
    let response = session.request(about(conversation, "pins", json!({}))).await?;
    anyhow::ensure!(response["t"] == "pins" && response["conv"] == conversation, "`pins` was answered {response}");
    Ok(response["pins"].clone())
}

/// The `conv`, `cseq`, `on` and `by` of the next `pin` event.
async fn next_pin(session: &mut Session) -> anyhow::Result<Value> {
    let event = session.event_of("pin").await?;
    Ok(json!([event["conv"], event["cseq"], event["on"], event["by"]]))
}

/// Starts a direct conversation with this many messages, and returns its ID.
async fn converse(session: &mut Session, user: &str, count: u64) -> anyhow::Result<String> {
    let mut sent = Value::Null;
    for number in 1..=count {
        sent = session.send_to(user, number).await?;
    }
    Ok(sent["conv"].as_str().unwrap_or_default().to_owned())
}

pub(crate) async fn both_users_of_a_direct_conversation_can_pin(fixture: Fixture) -> anyhow::Result<()> {
    let mut ann = fixture.open("pin-ann", "phone", 0).await?;
    let mut laptop = fixture.open("pin-ann", "laptop", 1).await?;
    let mut ben = fixture.open("pin-ben", "phone", 2).await?;
    let direct = converse(&mut ann, "pin-ben", 3).await?;
    assert_eq!(pins(&mut ben, &direct).await?, json!([]));

    expect_ok(&mut ann, pin(&direct, 3)).await?;
    expect_ok(&mut ben, pin(&direct, 1)).await?;
    for session in [&mut ann, &mut laptop, &mut ben] {
        assert_eq!(next_pin(session).await?, json!([direct, 3, true, "pin-ann"]));
        assert_eq!(next_pin(session).await?, json!([direct, 1, true, "pin-ben"]));
        assert_eq!(pins(session, &direct).await?, json!([1, 3]), "the list is ascending");
    }

    expect_ok(&mut ben, pin(&direct, 3)).await?;
    expect_ok(&mut ben, unpin(&direct, 2)).await?;
    expect_ok(&mut ben, unpin(&direct, 3)).await?;
    let event = next_pin(&mut laptop).await?;
    assert_eq!(event, json!([direct, 3, false, "pin-ben"]), "a command that changes nothing creates no event");
    assert_eq!(pins(&mut ann, &direct).await?, json!([1]));
    assert_eq!(refusal(&ann.request(pin(&direct, 4)).await?), (404, "not_found"));
    Ok(())
}

pub(crate) async fn in_a_group_only_admins_and_the_owner_can_pin(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("pin-cat", "phone", 0).await?;
    let mut member = fixture.open("pin-dan", "phone", 1).await?;
    let group = create_group(&mut owner, &["pin-dan"]).await?;
    for text in ["one", "two"] {
        expect_ok(&mut member, to_conversation(&group, &mid(), text)).await?;
    }
    expect_ok(&mut owner, pin(&group, 1)).await?;
    assert_eq!(next_pin(&mut member).await?, json!([group, 1, true, "pin-cat"]));
    for command in [pin(&group, 2), unpin(&group, 1)] {
        assert_eq!(refusal(&member.request(command).await?), (403, "denied"));
    }
    assert_eq!(pins(&mut member, &group).await?, json!([1]));

    assert_eq!(set_role(&mut owner, &group, "pin-dan", "admin").await?["t"], "ok");
    expect_ok(&mut member, pin(&group, 2)).await?;
    expect_ok(&mut member, unpin(&group, 1)).await?;
    assert_eq!(pins(&mut owner, &group).await?, json!([2]));
    Ok(())
}

pub(crate) async fn a_pin_from_before_a_member_joined_is_invisible(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("pin-eve", "phone", 0).await?;
    let mut late = fixture.open("pin-fay", "phone", 1).await?;
    let group = create_group(&mut owner, &[]).await?;
    expect_ok(&mut owner, to_conversation(&group, &mid(), "before")).await?;
    assert_eq!(change(&mut owner, &group, "add", "pin-fay").await?["t"], "ok");
    assert_eq!(set_role(&mut owner, &group, "pin-fay", "admin").await?["t"], "ok");
    expect_ok(&mut owner, to_conversation(&group, &mid(), "after")).await?;
    assert_eq!(refusal(&late.request(pin(&group, 1)).await?), (404, "not_found"));

    for cseq in [1, 2] {
        expect_ok(&mut owner, pin(&group, cseq)).await?;
    }
    assert_eq!(next_pin(&mut late).await?, json!([group, 2, true, "pin-eve"]), "the first pin is not announced");
    assert_eq!(pins(&mut late, &group).await?, json!([2]));
    assert_eq!(pins(&mut owner, &group).await?, json!([1, 2]));
    Ok(())
}

pub(crate) async fn deleted_and_hidden_messages_leave_the_list_silently(fixture: Fixture) -> anyhow::Result<()> {
    let mut gil = fixture.open("pin-gil", "phone", 0).await?;
    let mut hal = fixture.open("pin-hal", "phone", 1).await?;
    let direct = converse(&mut gil, "pin-hal", 4).await?;
    for cseq in 1..=4 {
        expect_ok(&mut gil, pin(&direct, cseq)).await?;
        assert_eq!(next_pin(&mut hal).await?[1], cseq);
    }

    expect_ok(&mut gil, about(&direct, "del", json!({"cseq": 3}))).await?;
    expect_ok(&mut hal, about(&direct, "hide", json!({"cseq": 2}))).await?;
    expect_ok(&mut hal, about(&direct, "clear", json!({"upto": 1}))).await?;
    hal.wait_event(|event| event["k"] == "clear").await?;
    assert_eq!(pins(&mut hal, &direct).await?, json!([4]));
    assert_eq!(pins(&mut gil, &direct).await?, json!([1, 2, 4]), "hiding affects one user only");
    assert_eq!(refusal(&gil.request(pin(&direct, 3)).await?), (404, "not_found"));

    gil.send_to("pin-hal", "end").await?;
    assert_eq!(events_before(&mut hal, "pin", "end").await?, [Value::Null; 0]);
    Ok(())
}

pub(crate) async fn an_expired_message_leaves_the_list_silently(fixture: Fixture) -> anyhow::Result<()> {
    let mut ida = fixture.open("pin-ida", "phone", 0).await?;
    let direct = converse(&mut ida, "pin-jon", 1).await?;
    expect_ok(&mut ida, about(&direct, "timer", json!({"ttl_ms": 5_000}))).await?;
    ida.send_to("pin-jon", "expires").await?;
    for cseq in [2, 1] {
        expect_ok(&mut ida, pin(&direct, cseq)).await?;
    }
    while next_pin(&mut ida).await?[1] != 1 {}

    let deadline = Instant::now() + LIMIT;
    while pins(&mut ida, &direct).await? != json!([1]) {
        anyhow::ensure!(Instant::now() < deadline, "the expired message is still pinned");
        sleep(RETRY_DELAY).await;
    }
    ida.send_to("pin-jon", "end").await?;
    assert_eq!(events_before(&mut ida, "pin", "end").await?, [Value::Null; 0]);
    Ok(())
}

pub(crate) async fn a_conversation_has_at_most_fifty_pins(fixture: Fixture) -> anyhow::Result<()> {
    let mut kim = fixture.open("pin-kim", "phone", 0).await?;
    let direct = converse(&mut kim, "pin-lou", PINS_MAX + 2).await?;
    for cseq in 1..=PINS_MAX {
        expect_ok(&mut kim, pin(&direct, cseq)).await?;
    }
    assert_eq!(refusal(&kim.request(pin(&direct, PINS_MAX + 1)).await?), (413, "too_large"));
    // A repeated pin needs no room, and both an unpin and a deletion make room.
    expect_ok(&mut kim, pin(&direct, PINS_MAX)).await?;
    expect_ok(&mut kim, unpin(&direct, 1)).await?;
    expect_ok(&mut kim, about(&direct, "del", json!({"cseq": 2}))).await?;
    for cseq in [PINS_MAX + 1, PINS_MAX + 2] {
        expect_ok(&mut kim, pin(&direct, cseq)).await?;
    }
    assert_eq!(pins(&mut kim, &direct).await?, Value::from_iter(3..=PINS_MAX + 2));
    Ok(())
}

pub(crate) async fn a_large_group_receives_a_head_instead_of_a_pin(fixture: Fixture) -> anyhow::Result<()> {
    let mut owner = fixture.open("pin-max", "phone", 0).await?;
    let mut member = fixture.open("pin-max-0", "phone", 1).await?;
    let (group, eseq) = create_large_group(&mut owner, &mut member, "pin-max").await?;

    expect_ok(&mut owner, pin(&group, 1)).await?;
    member.wait_event(|event| event["k"] == "head" && event["eseq"].as_u64() > Some(eseq)).await?;
    assert_eq!(pins(&mut member, &group).await?, json!([1]));
    assert_eq!(member.events().await?.iter().find(|event| event["k"] == "pin"), None);
    Ok(())
}
