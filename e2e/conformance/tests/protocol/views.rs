//! The feature `views`: the server computes each user's view of a conversation, and every write has an identity.

mod apps;
mod files;
mod history;
mod large_groups;
mod notify;
mod queries;
mod retries;
mod summary;

use anyhow::Context;
use e2e_conformance::client::LIMIT;
use e2e_conformance::session::{mid, to_conversation};
use e2e_conformance::{ApiCluster, Receiver, Session};
use e2e_kit::{Options, await_condition};
use serde_json::{Value, json};

use crate::groups::{about, expect_ok};

#[tokio::test(flavor = "multi_thread")]
async fn views_hold_in_two_cells() -> anyhow::Result<()> {
    let (provider, folder) = (Receiver::start().await?, tempfile::tempdir()?);
    let settings = folder.path().join("push.json");
    let webhook = json!({"webhook": {"url": provider.url, "secret": "a long and random text"}});
    std::fs::write(&settings, webhook.to_string())?;
    let spec = json!({"cells": 2, "push": {"file": settings}});
    let t = ApiCluster::start(spec, Options { replicas: 1, ..Options::default() }).await?;
    wait_for_views(&t).await?;
    tokio::try_join!(
        Box::pin(files::check(&t)),
        Box::pin(history::check(&t)),
        Box::pin(large_groups::check(&t)),
        Box::pin(notify::notify_selects_the_messages_that_cause_a_push(&t, &provider)),
        Box::pin(queries::check(&t)),
        Box::pin(retries::check(&t)),
        Box::pin(summary::check(&t)),
    )?;
    t.finish().await
}

/// A new cluster raises its feature level soon after it starts.
async fn wait_for_views(t: &ApiCluster) -> anyhow::Result<()> {
    for gateway in 0..t.fixture.gateways.len() {
        wait_equal("`welcome` lists `views`", json!(true), async || {
            let session = t.fixture.open("early", "phone", gateway).await?;
            Ok(json!(items(&session.welcome["features"]).contains(&json!("views"))))
        })
        .await?;
    }
    Ok(())
}

/// Polls until `read` gives the expected value, because a change reaches a user's home cell after its `ok`.
async fn wait_equal(
    what: &str,
    expected: Value,
    mut read: impl AsyncFnMut() -> anyhow::Result<Value>,
) -> anyhow::Result<()> {
    await_condition(&format!("{what}: {expected}"), LIMIT, async || match read().await {
        Ok(value) if value == expected => Ok(()),
        Ok(value) => Err(value.to_string()),
        Err(error) => Err(format!("{error:#}")),
    })
    .await
}

/// Waits until `convs` lists the conversation with these fields. `null` stands for an absent field.
async fn wait_summary(session: &mut Session, conv: &str, expected: Value) -> anyhow::Result<()> {
    let what = format!("the summary of {}", session.welcome["user"]);
    wait_equal(&what, expected.clone(), async || {
        let list = session.request(about(conv, "convs", json!({}))).await?;
        let summary = list["convs"].get(0).with_context(|| format!("no conversation in {list}"))?;
        Ok(fields_like(summary, &expected))
    })
    .await
}

/// The next event of this kind with these fields. Earlier events are dropped.
async fn event_like(session: &mut Session, kind: &str, expected: Value) -> anyhow::Result<Value> {
    loop {
        let event = session.event_of(kind).await.with_context(|| format!("no `{kind}` event with {expected}"))?;
        if fields_like(&event, &expected) == expected {
            return Ok(event);
        }
    }
}

/// The fields of `value` that `pattern` has, with `null` for those that are absent.
fn fields_like(value: &Value, pattern: &Value) -> Value {
    let names = pattern.as_object().into_iter().flat_map(|fields| fields.keys());
    Value::Object(names.map(|name| (name.clone(), value[name].clone())).collect())
}

/// An absent list is empty.
fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// One field of each item.
fn column(list: &Value, field: &str) -> Value {
    items(list).iter().map(|item| item[field].clone()).collect()
}

fn conv_of(response: &Value) -> anyhow::Result<String> {
    Ok(response["conv"].as_str().with_context(|| format!("no conv in {response}"))?.to_owned())
}

fn path(conv: &str) -> String {
    format!("/v1/conversations/{conv}")
}

/// Creates a group through the server API.
async fn post_group(t: &ApiCluster, request: Value) -> anyhow::Result<String> {
    conv_of(&t.api.post("/v1/groups", request).await?.ok()?)
}

/// Runs a command about a conversation with a new `mid`. It must be accepted.
async fn apply(session: &mut Session, conv: &str, command: &str, mut fields: Value) -> anyhow::Result<()> {
    fields["mid"] = mid().into();
    expect_ok(session, about(conv, command, fields)).await?;
    Ok(())
}

async fn post(session: &mut Session, conv: &str, body: impl Into<Value>) -> anyhow::Result<()> {
    expect_ok(session, to_conversation(conv, &mid(), body)).await?;
    Ok(())
}

fn mention(user: &str) -> Value {
    json!({"text": "look", "mentions": [user]})
}
