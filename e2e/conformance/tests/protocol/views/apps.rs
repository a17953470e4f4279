//! The feature `apps`: keyed conversations, rules, rooms, streams, push for several apps, and moderation.

mod keys_and_rules;
mod moderation;
mod pushes;
mod rooms;
mod streams;

use e2e_conformance::receiver::Reply;
use e2e_conformance::{ApiCluster, Receiver, Session};
use e2e_kit::Options;
use serde_json::{Value, json};

use super::{conv_of, path, wait_for_views};
use crate::groups::about;

#[tokio::test(flavor = "multi_thread")]
async fn apps_hold_in_two_cells() -> anyhow::Result<()> {
    let (provider, other, hook) = (Receiver::start().await?, Receiver::start().await?, Receiver::start().await?);
    hook.script(|call| {
        let text = call.json.to_string();
        Reply::json(&match call.json["body"].as_str() {
            _ if text.contains("forbidden") => json!({"action": "reject"}),
            Some("hush") => json!({"action": "allow", "push": false}),
            _ => json!({"action": "allow"}),
        })
    });
    let folder = tempfile::tempdir()?;
    let (settings, webhook) =
        (folder.path().join("push.json"), |url: &str| json!({"url": url, "secret": "a long and random text"}));
    std::fs::write(
        &settings,
        json!({"webhook": webhook(&provider.url), "apps": {"seller": {"webhook": webhook(&other.url)}}}).to_string(),
    )?;
    let before_send =
        json!({"url": hook.url, "timeoutMs": 5_000, "types": ["send", "react", "rename", "upload", "signal", "join"]});
    let subscriptions = json!([{"name": "labels", "types": ["conversation.updated"]}]);
    let spec =
        json!({"cells": 2, "push": {"file": settings}, "beforeSend": before_send, "subscriptions": subscriptions});
    let t = ApiCluster::start(spec, Options { replicas: 1, ..Options::default() }).await?;
    wait_for_views(&t).await?;
    tokio::try_join!(
        Box::pin(keys_and_rules::check(&t)),
        Box::pin(moderation::check(&t, &hook)),
        Box::pin(pushes::check(&t, &provider, &other)),
        Box::pin(rooms::check(&t)),
        Box::pin(streams::check(&t)),
    )?;
    t.finish().await
}

/// Enough users that both cells have some.
fn crowd(prefix: &str) -> Vec<String> {
    (0..8).map(|number| format!("{prefix}{number}")).collect()
}

/// `ok`, or the name of the error.
async fn outcome(session: &mut Session, conv: &str, command: &str, mut fields: Value) -> anyhow::Result<String> {
    fields["mid"] = e2e_conformance::session::mid().into();
    fields["to"] = json!({"conv": conv});
    let response = session.request(about(conv, command, fields)).await?;
    Ok(response["name"].as_str().filter(|_| response["t"] == "err").unwrap_or("ok").to_owned())
}

async fn frame_of(session: &mut Session, t: &str) -> anyhow::Result<Value> {
    session.expect_that(|frame| frame["t"] == t).await
}

async fn set_rules(t: &ApiCluster, conv: &str, rules: Value) -> anyhow::Result<()> {
    t.api.patch(&path(conv), json!({"rules": rules})).await?.ok().map(drop)
}

async fn keyed(t: &ApiCluster, request: Value) -> anyhow::Result<String> {
    conv_of(&t.api.post("/v1/directs", request).await?.ok()?)
}

/// Sends a system message, and returns its path.
async fn announce(t: &ApiCluster, conv: &str, mut message: Value) -> anyhow::Result<String> {
    (message["from"], message["to"], message["system"]) = ("bot".into(), json!({"conv": conv}), true.into());
    Ok(format!("{}/messages/{}", path(conv), t.api.post("/v1/messages", message).await?.ok()?["cseq"]))
}
