//! The `mid` of reactions, pins, timers and settings: a late retry undoes nothing.

use e2e_conformance::session::{mid, to_user};
use e2e_conformance::{ApiCluster, Session};
use serde_json::{Value, json};

use super::{apply, conv_of, event_like, post, wait_summary};
use crate::groups::{about, expect_ok, refusal};

pub(super) async fn check(t: &ApiCluster) -> anyhow::Result<()> {
    tokio::try_join!(
        a_retry_does_not_undo_a_later_change(t),
        a_command_that_changed_nothing_is_remembered(t),
        a_refused_command_does_not_consume_its_mid(t),
        a_retried_read_of_everything_leaves_later_messages_unread(t),
    )?;
    Ok(())
}

fn with_mid(mut command: Value, id: &Value) -> Value {
    command["mid"] = id.clone();
    command
}

/// Sends a command, then its opposite, and then retries the first.
async fn retry_after(session: &mut Session, first: Value, opposite: Value) -> anyhow::Result<()> {
    let id = json!(mid());
    let response = expect_ok(session, with_mid(first.clone(), &id)).await?;
    expect_ok(session, with_mid(opposite.clone(), &json!(mid()))).await?;
    assert_eq!(expect_ok(session, with_mid(first, &id)).await?["rev"], response["rev"]);
    assert_eq!(refusal(&session.request(with_mid(opposite.clone(), &id)).await?), (409, "mid_reuse"), "{opposite}");
    Ok(())
}

async fn a_retry_does_not_undo_a_later_change(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("retry-ann", "phone", 0).await?;
    let direct = conv_of(&ann.send_to("retry-ben", "hello").await?)?;
    for (command, first, opposite) in [
        ("react", json!({"cseq": 1, "key": "+", "on": true}), json!({"cseq": 1, "key": "+", "on": false})),
        ("pin", json!({"cseq": 1, "on": true}), json!({"cseq": 1, "on": false})),
        ("timer", json!({"ttl_ms": 60_000}), json!({"ttl_ms": 120_000})),
        ("set", json!({"archived": true}), json!({"archived": false})),
    ] {
        retry_after(&mut ann, about(&direct, command, first), about(&direct, command, opposite)).await?;
    }
    let block = |command: &str| json!({"t": command, "user": "retry-ben"});
    retry_after(&mut ann, block("block"), block("unblock")).await?;
    let show = |presence: &str| json!({"t": "show", "presence": presence});
    retry_after(&mut ann, show("nobody"), show("contacts")).await?;

    // Ben is not blocked, and his message follows every change into Ann's mailbox.
    post(&mut t.fixture.open("retry-ben", "phone", 1).await?, &direct, "still here").await?;
    wait_summary(&mut ann, &direct, json!({"head": 2, "ttl_ms": 120_000, "archived": null, "blocked": null})).await?;
    assert_eq!(ann.request(about(&direct, "hist", json!({}))).await?["msgs"][0].get("reacts"), None);
    assert_eq!(ann.request(about(&direct, "pins", json!({}))).await?["pins"], json!([]));
    assert_eq!(t.fixture.open("retry-ann", "laptop", 1).await?.snapshot()["show"], "contacts");
    Ok(())
}

async fn a_command_that_changed_nothing_is_remembered(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("noop-ann", "phone", 0).await?;
    let mut pest = t.fixture.open("noop-pest", "phone", 1).await?;
    let block = |command: &str| json!({"t": command, "user": "noop-pest"});
    retry_after(&mut ann, block("unblock"), block("block")).await?;

    let response = pest.request(to_user("noop-ann", &mid(), "me again")).await?;
    assert_eq!((refusal(&response), &response["msg"]), ((403, "blocked"), &json!("not sent")));
    Ok(())
}

async fn a_refused_command_does_not_consume_its_mid(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("refused-ann", "phone", 0).await?;
    let direct = conv_of(&ann.send_to("refused-ben", "hello").await?)?;
    let id = mid();
    let pin = |cseq: u64| about(&direct, "pin", json!({"mid": id, "cseq": cseq, "on": true}));
    assert_eq!(refusal(&ann.request(pin(2)).await?), (404, "not_found"));
    expect_ok(&mut ann, pin(1)).await?;
    assert_eq!(ann.request(about(&direct, "pins", json!({}))).await?["pins"], json!([1]));
    Ok(())
}

async fn a_retried_read_of_everything_leaves_later_messages_unread(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("reread-ann", "phone", 0).await?;
    let mut ben = t.fixture.open("reread-ben", "phone", 1).await?;
    let read_all = json!({"t": "read", "all": true, "mid": mid()});
    let direct = conv_of(&ben.send_to("reread-ann", "one").await?)?;
    ann.event_of("msg").await?;
    expect_ok(&mut ann, read_all.clone()).await?;
    post(&mut ben, &direct, "two").await?;
    event_like(&mut ann, "msg", json!({"cseq": 2})).await?;
    apply(&mut ann, &direct, "set", json!({"marked": true})).await?;

    expect_ok(&mut ann, read_all).await?;
    wait_summary(&mut ann, &direct, json!({"read": 1, "unread": 1, "marked": true})).await
}
