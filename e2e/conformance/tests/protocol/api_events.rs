//! Subscriptions of the server API: webhooks, pulls, leases and replay, through outages, failovers and range moves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context;
use e2e_conformance::receiver::SECRET;
use e2e_conformance::{Api, ApiCluster, Receiver, Reply};
use e2e_kit::{Options, await_condition, metrics};
use serde_json::{Value, json};

const SOON: Duration = Duration::from_secs(30);

/// Enough that both cells are home to some of their conversations.
const PEERS: usize = 8;

#[tokio::test(flavor = "multi_thread")]
async fn subscriptions_get_the_events_of_two_cells() -> anyhow::Result<()> {
    let receiver = Receiver::start().await?;
    let subscriptions =
        json!([{"name": "crm", "url": receiver.url}, {"name": "warehouse", "types": ["message.created"]}]);
    let options = Options { replicas: 1, ..Options::default() };
    let t = ApiCluster::start(json!({"cells": 2, "subscriptions": subscriptions}), options).await?;
    wait_for_status(&t.api, "warehouse", |status| status["active"] == true).await?;
    pulls_lease_conversations_until_any_replica_accepts_the_ack(&t.api).await?;
    an_expired_lease_returns_its_events_and_a_late_ack_covers_only_its_own(&t.api).await?;
    bad_pulls_and_acks_are_refused(&t.api).await?;
    a_webhook_and_a_replay_show_the_life_of_a_group(&t.api, &receiver).await?;
    a_failing_conversation_delays_no_other(&t.api, &receiver).await?;
    batches_shrink_to_the_size_that_the_receiver_accepts(&t.api, &receiver).await?;
    t.finish().await
}

/// Express refuses more than 100 kB by default.
async fn batches_shrink_to_the_size_that_the_receiver_accepts(api: &Api, receiver: &Receiver) -> anyhow::Result<()> {
    receiver.script(|_| Reply::status(503));
    for number in 0..8 {
        let body = format!("{number} {}", "word ".repeat(10_000));
        api.post("/v1/messages", json!({"from": "long", "to": {"user": "winded"}, "body": body})).await?.ok()?;
    }
    receiver.script(|request| Reply::status(if request.text.len() > 100_000 { 413 } else { 204 }));
    let has_last = |event: &Value| event["data"]["msg"]["body"].as_str().is_some_and(|body| body.starts_with("7 word"));
    receiver.wait("the last event", |receiver| receiver.events().iter().any(has_last).then_some(())).await
}

#[tokio::test(flavor = "multi_thread")]
async fn events_wait_for_a_receiver_that_is_down_through_a_failover() -> anyhow::Result<()> {
    let receiver = Receiver::start().await?;
    receiver.script(|_| Reply::status(503));
    let spec = json!({"subscriptions": [{"name": "crm", "url": receiver.url}, {"name": "warehouse"}]});
    let mut t = ApiCluster::start(spec, Options::default()).await?;
    wait_for_status(&t.api, "crm", |status| status["active"] == true).await?;
    let expected = exchange_messages(&t.api, "alice", 3).await?;
    let status = wait_for_status(&t.api, "crm", |status| status["error"].is_string()).await?;
    let error = "the receiver responded with status 503";
    assert_eq!(status, json!({"name": "crm", "active": true, "pending": PEERS, "error": error}));
    let pulled = pull(&t.api, json!({"limit": 100})).await?;

    let (leader, follower) = (t.cluster.leader().await?, t.cluster.follower().await?);
    let failures = r#"chatcells_subscription_requests_total{subscription="crm",outcome="failure"}"#;
    assert!(metrics::value(&leader.metrics, failures).await? > 0);
    t.cluster.pid(&leader.name).await?.kill().await?;
    receiver.script(|_| Reply::status(204));
    let api = t.api.at_replica(&follower.name)?;
    receiver.wait("all events", |receiver| (by_conversation(&receiver.events()) == expected).then_some(())).await?;
    ack(&api, &pulled).await?;
    for name in ["crm", "warehouse"] {
        wait_for_status(&api, name, |status| status["pending"] == 0 && status["error"].is_null()).await?;
    }
    t.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "scales a cluster and restarts it twice"]
async fn a_backlog_moves_with_its_range_and_is_deleted_with_its_subscription() -> anyhow::Result<()> {
    let mut t = ApiCluster::single(json!({"subscriptions": [{"name": "warehouse"}]})).await?;
    wait_for_status(&t.api, "warehouse", |status| status["active"] == true).await?;
    let expected = exchange_messages(&t.api, "alice", 2).await?;
    let before = pull(&t.api, json!({"limit": 100, "lease_ms": 1_000})).await?;
    exchange_messages(&t.api, "bob", 1).await?;
    t.cluster.scale(2).await?;
    t.refresh().await?;
    assert_eq!(by_conversation(events(&before)), expected);
    ack(&t.api.at(1), &before).await?;
    wait_for_status(&t.api, "warehouse", |status| status["pending"] == PEERS).await?;

    let manifest = t.folder.path().join("cluster.yaml");
    let original = std::fs::read_to_string(&manifest)?;
    for (text, name) in [(original.replace("warehouse", "other"), "other"), (original, "warehouse")] {
        std::fs::write(&manifest, text)?;
        t.cluster.restart_with(&[]).await?;
        t.refresh().await?;
        assert_eq!(wait_for_status(&t.api, name, |status| status["active"] == true).await?["pending"], 0);
    }
    t.finish().await
}

async fn pulls_lease_conversations_until_any_replica_accepts_the_ack(api: &Api) -> anyhow::Result<()> {
    let expected = exchange_messages(api, "alice", 3).await?;
    wait_for_status(api, "warehouse", |status| status["pending"] == PEERS).await?;
    let mut received = Vec::new();
    while received.len() < 3 * PEERS {
        let pulled = pull(&api.at(received.len()), json!({"limit": 5, "wait_ms": 5_000})).await?;
        assert!((1..=5).contains(&events(&pulled).len()), "{pulled}");
        received.extend_from_slice(events(&pulled));
        ack(&api.at(0), &pulled).await?;
        ack(&api.at(1), &pulled).await?;
    }
    assert_eq!((received.len(), by_conversation(&received)), (3 * PEERS, expected));
    assert_eq!(pull(api, json!({})).await?, json!({"events": []}));
    Ok(())
}

async fn an_expired_lease_returns_its_events_and_a_late_ack_covers_only_its_own(api: &Api) -> anyhow::Result<()> {
    let waiting = pull(api, json!({"wait_ms": 20_000, "lease_ms": 1_000}));
    let (first, _) = tokio::try_join!(waiting, send(api, "carol", "dave"))?;
    send(api, "carol", "dave").await?;
    let again = pull(api, json!({"wait_ms": 20_000})).await?;
    assert_eq!((events(&again).len(), &events(&again)[..1]), (2, events(&first)));
    ack(api, &first).await?;
    send(api, "carol", "dave").await?;
    assert_eq!(pull(api, json!({})).await?, json!({"events": []}), "the second lease still holds");
    ack(api, &again).await?;
    let last = pull(api, json!({"wait_ms": 5_000})).await?;
    assert_eq!(by_conversation(events(&last)).into_values().collect::<Vec<_>>(), [[3]]);
    ack(api, &last).await
}

async fn bad_pulls_and_acks_are_refused(api: &Api) -> anyhow::Result<()> {
    assert_eq!(api.post("/v1/subscriptions/unknown/pull", json!({})).await?.problem(), (404, "not_found"));
    assert_eq!(api.post("/v1/subscriptions/crm/pull", json!({})).await?.problem(), (409, "conflict"));
    assert_eq!(api.post("/v1/subscriptions/warehouse/ack", json!({"ack": "nonsense"})).await?.status, 400);
    Ok(())
}

async fn a_webhook_and_a_replay_show_the_life_of_a_group(api: &Api, receiver: &Receiver) -> anyhow::Result<()> {
    let group = json!({"name": "Order", "owner": "erin", "users": ["erin"], "key": "order-1"});
    let conv = conv(&api.post("/v1/groups", group).await?.ok()?)?;
    let path = format!("/v1/conversations/{conv}");
    let message = format!(r#"{{"from":"erin","to":{{"conv":"{conv}"}},"body":{{"b":1.50, "a":2}}}}"#);
    api.request("POST", "/v1/messages", &message).await?.ok()?;
    let is_verbatim =
        |receiver: &Receiver| receiver.received().iter().any(|it| it.text.contains(r#"{"b":1.50, "a":2}"#));
    receiver.wait("the body, byte for byte", |receiver| is_verbatim(receiver).then_some(())).await?;
    api.patch(&format!("{path}/messages/1"), json!({"body": "edited"})).await?.ok()?;
    api.put(&format!("{path}/messages/1/reactions/+/erin"), json!({})).await?.ok()?;
    api.put(&format!("{path}/messages/1/pin"), json!({})).await?.ok()?;
    api.post(&format!("{path}/members"), json!({"op": "add", "users": ["frank"]})).await?.ok()?;
    api.patch(&path, json!({"data": {"total": 5}})).await?.ok()?;

    let replayed = api.get(&format!("{path}/events?since=1&limit=2")).await?.ok()?;
    assert_eq!((&replayed["eseq"], &replayed["more"]), (&json!(3), &json!(true)));
    assert_eq!(replayed["events"][0]["data"]["msg"], api.get(&format!("{path}/messages/1")).await?.ok()?);
    api.delete(&path).await?.ok()?;
    assert_eq!(api.get(&format!("{path}/events")).await?.problem(), (404, "not_found"));

    let of_group =
        |receiver: &Receiver| -> Vec<_> { receiver.events().into_iter().filter(|it| it["subject"] == conv).collect() };
    let all = receiver.wait("the deletion", |receiver| Some(of_group(receiver)).filter(|all| all.len() >= 9)).await?;
    assert_eq!([&all[1]["id"], &all[2]["id"]], [&replayed["events"][0]["id"], &replayed["events"][1]["id"]]);
    let mut expected = [
        ("group.created", json!({"name": "Order", "users": ["erin"], "key": "order-1"})),
        ("message.created", json!({"msg": all[1]["data"]["msg"]})),
        ("message.updated", json!({"msg": all[2]["data"]["msg"]})),
        ("reaction.changed", json!({"cseq": 1, "user": "erin", "key": "+", "on": true})),
        ("pin.changed", json!({"cseq": 1, "on": true, "by": "erin"})),
        (
            "member.changed",
            json!({"user": "frank", "op": "add", "role": "member", "by": "erin", "ts": all[5]["data"]["ts"]}),
        ),
        ("group.updated", json!({"name": "Order", "data": {"total": 5}})),
        (
            "conversation.updated",
            json!({"name": "Order", "key": "order-1", "tags": [], "rules": all[7]["data"]["rules"]}),
        ),
        ("group.deleted", json!({})),
    ];
    // The event has the data at the time of its delivery, which the deletion may have preceded.
    if !all[7]["data"]["data"].is_null() {
        expected[7].1["data"] = json!({"total": 5});
    }
    for (eseq, (event, (name, mut data))) in (1..).zip(all.iter().zip(expected)) {
        (data["conv"], data["kind"], data["eseq"]) = (json!(conv), json!("group"), json!(eseq));
        let expected = json!({"specversion": "1.0", "id": event["id"], "source": "/chatcells/local",
            "type": format!("dev.chatcells.{name}"), "subject": conv, "data": data});
        assert_eq!(*event, expected);
    }
    for request in receiver.received() {
        request.verify(SECRET)?;
        assert_eq!(request.header("content-type"), "application/cloudevents-batch+json");
    }
    Ok(())
}

async fn a_failing_conversation_delays_no_other(api: &Api, receiver: &Receiver) -> anyhow::Result<()> {
    receiver.script(|request| Reply::status(if request.text.contains("mallory") { 500 } else { 200 }));
    let failing = send(api, "mallory", "grace").await?;
    let others = exchange_messages(api, "grace", 1).await?;
    let has_arrived = |conv: &String| by_conversation(&receiver.events()).contains_key(conv);
    receiver.wait("the others", |_| others.keys().all(has_arrived).then_some(())).await?;
    let alone = |receiver: &Receiver| {
        let failed = receiver.received().into_iter().filter(|it| it.status == 500 && it.json[1].is_null());
        Some(failed.collect::<Vec<_>>()).filter(|failed| failed.len() >= 2)
    };
    let attempts = receiver.wait("a retry", alone).await?;
    assert_eq!(attempts[0].header("webhook-id"), attempts[1].header("webhook-id"));
    assert!(attempts[1].at - attempts[0].at >= Duration::from_millis(900));
    assert_eq!(attempts[0].json[0]["data"]["users"], json!(["grace", "mallory"]));
    receiver.script(|_| Reply::status(200));
    receiver.wait("the last retry", |_| has_arrived(&failing).then_some(())).await
}

/// Sends messages to each peer. Returns the `eseq` that each conversation must deliver.
async fn exchange_messages(api: &Api, from: &str, messages: u64) -> anyhow::Result<BTreeMap<String, Vec<u64>>> {
    let mut expected = BTreeMap::<_, Vec<_>>::new();
    for eseq in 1..=messages {
        for peer in 0..PEERS {
            expected.entry(send(api, from, &format!("peer{peer}")).await?).or_default().push(eseq);
        }
    }
    Ok(expected)
}

async fn send(api: &Api, from: &str, to: &str) -> anyhow::Result<String> {
    conv(&api.post("/v1/messages", json!({"from": from, "to": {"user": to}, "body": "hello"})).await?.ok()?)
}

fn conv(response: &Value) -> anyhow::Result<String> {
    Ok(response["conv"].as_str().context("the response has no conv")?.to_owned())
}

async fn pull(api: &Api, request: Value) -> anyhow::Result<Value> {
    api.post("/v1/subscriptions/warehouse/pull", request).await?.ok()
}

async fn ack(api: &Api, pulled: &Value) -> anyhow::Result<()> {
    assert_eq!(api.post("/v1/subscriptions/warehouse/ack", json!({"ack": pulled["ack"]})).await?.ok()?, json!({}));
    Ok(())
}

fn events(pulled: &Value) -> &[Value] {
    pulled["events"].as_array().map_or(&[], Vec::as_slice)
}

/// Each conversation's `eseq` in the order of their first delivery.
fn by_conversation(events: &[Value]) -> BTreeMap<String, Vec<u64>> {
    let (mut all, mut ids) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
    for event in events.iter().filter(|event| ids.insert(event["id"].to_string())) {
        let conv = event["subject"].as_str().unwrap_or_default().to_owned();
        all.entry(conv).or_default().extend(event["data"]["eseq"].as_u64());
    }
    all
}

async fn wait_for_status(api: &Api, name: &str, accept: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
    await_condition("the subscription has the expected status", SOON, async || {
        let response = api.get("/v1/subscriptions").await.map_err(|error| error.to_string())?;
        let mut all = response.json["subscriptions"].as_array().into_iter().flatten();
        all.find(|status| status["name"] == name && accept(status)).cloned().ok_or(response.text)
    })
    .await
}
