//! The server API's routes about conversations and messages, and what clients see of them.

use std::time::Duration;

use anyhow::Context;
use e2e_conformance::session::{mid, to_conversation};
use e2e_conformance::{Api, ApiCluster};
use e2e_kit::{Options, await_condition};
use serde_json::{Value, json};

const SOON: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread")]
async fn the_backend_manages_conversations_in_two_cells() -> anyhow::Result<()> {
    let spec = json!({"cells": 2, "limits": {"conversationRate": 1}});
    let t = ApiCluster::start(spec, Options { replicas: 1, ..Options::default() }).await?;
    tokio::try_join!(
        a_direct_conversation_is_opened_and_gets_system_messages(&t),
        messages_are_edited_pinned_and_read(&t),
        a_keyed_group_has_data_and_is_deleted(&t),
        members_change_with_an_owners_rights(&t),
        restrictions_stop_only_clients(&t),
        the_conversation_rate_applies(&t),
        a_large_group_gets_its_data_and_is_deleted(&t),
    )?;
    t.finish().await
}

/// The new conversation's ID and path.
async fn create(api: &Api, route: &str, request: Value) -> anyhow::Result<(String, String)> {
    let created = api.post(route, request).await?.ok()?;
    let id = created["conv"].as_str().context("the response has no conv")?;
    Ok((id.to_owned(), format!("/v1/conversations/{id}")))
}

fn message(from: &str, conv: &str, body: &str) -> Value {
    json!({"from": from, "to": {"conv": conv}, "body": body})
}

/// Waits until each user's list has the group with this data, or is empty.
async fn await_listed(api: &Api, users: &[String], data: Option<&Value>) -> anyhow::Result<()> {
    for user in users {
        await_condition(&format!("the list of {user} shows {data:?}"), SOON, async || {
            let response = api.get(&format!("/v1/users/{user}/conversations")).await;
            let list = response.and_then(|response| response.ok()).map_err(|error| error.to_string())?;
            let shown = list["convs"].get(0).map(|conversation| &conversation["data"]);
            if shown == data { Ok(()) } else { Err(list.to_string()) }
        })
        .await?;
    }
    Ok(())
}

async fn a_direct_conversation_is_opened_and_gets_system_messages(t: &ApiCluster) -> anyhow::Result<()> {
    let (id, path) = create(&t.api, "/v1/directs", json!({"users": ["d-bob", "d-ann"]})).await?;
    let expected = json!({
        "conv": id, "kind": "direct", "head": 0, "eseq": 0, "users": ["d-ann", "d-bob"], "frozen": false, "silenced": [],
    });
    assert_eq!(t.api.get(&path).await?.ok()?, expected);
    let mut ann = t.fixture.open("d-ann", "phone", 0).await?;
    assert_eq!(ann.snapshot()["convs"], json!([]));
    assert_eq!(t.api.post("/v1/messages", message("shop", &id, "paid")).await?.problem(), (404, "not_found"));

    let (once, mut system) = (t.api.idempotent("paid-1"), message("shop", &id, "paid"));
    system["system"] = true.into();
    let sent = once.post("/v1/messages", system.clone()).await?.ok()?;
    let again = once.at(1).post("/v1/messages", system.clone()).await?.ok()?;
    assert_eq!((&sent["cseq"], &again["cseq"], &again["dup"]), (&json!(1), &json!(1), &json!(true)));
    system["body"] = "unpaid".into();
    assert_eq!(once.post("/v1/messages", system).await?.problem(), (409, "mid_reuse"));
    let event = ann.event_of("msg").await?;
    assert_eq!((&event["from"], &event["system"]), (&json!("shop"), &json!(true)), "{event}");

    assert_eq!(t.api.patch(&path, json!({"name": "x"})).await?.status, 400);
    assert_eq!(t.api.delete(&path).await?.status, 400);
    assert_eq!(ann.request(json!({"t": "block", "user": "d-bob", "on": true})).await?["t"], "ok");
    assert_eq!(t.api.post("/v1/messages", message("d-bob", &id, "hi")).await?.problem(), (403, "blocked"));
    Ok(())
}

async fn messages_are_edited_pinned_and_read(t: &ApiCluster) -> anyhow::Result<()> {
    let first = json!({"from": "m-ann", "to": {"user": "m-bob"}, "body": "one"});
    let (id, path) = create(&t.api, "/v1/messages", first).await?;
    t.api.post("/v1/messages", message("m-bob", &id, "two")).await?.ok()?;
    let mut bob = t.fixture.open("m-bob", "phone", 1).await?;
    let one = format!("{path}/messages/1");
    assert_eq!(t.api.patch(&one, json!({"body": "uno"})).await?.ok()?, json!({"rev": 1}));
    assert_eq!(t.api.put(&format!("{one}/reactions/ok/m-bob"), json!({})).await?.ok()?, json!({"rev": 1}));
    assert_eq!(t.api.put(&format!("{one}/reactions/ok/m-eve"), json!({})).await?.status, 404);
    t.api.put(&format!("{one}/pin"), json!({})).await?.ok()?;
    assert_eq!(bob.event_of("pin").await?.get("by"), None);
    assert_eq!(t.api.get(&format!("{path}/pins")).await?.ok()?, json!({"pins": [1]}));
    t.api.put(&format!("{path}/read/m-ann"), json!({"upto": 2})).await?.ok()?;
    bob.wait_event(|event| event["k"] == "read" && event["upto"] == 2).await?;
    assert_eq!(bob.request(json!({"t": "hide", "conv": id, "cseq": 1})).await?["t"], "ok");
    assert_eq!(t.api.get(&one).await?.ok()?["body"], "uno");
    let page = t.api.get(&format!("{path}/messages?after=0&limit=1")).await?.ok()?;
    assert_eq!((&page["msgs"][0]["body"], &page["more"], page.get("t")), (&json!("uno"), &json!(true), None));
    assert_eq!(t.api.delete(&one).await?.ok()?, json!({"rev": 2}));
    assert_eq!(t.api.get(&format!("{path}/pins")).await?.ok()?, json!({"pins": []}));
    assert_eq!(t.api.get(&format!("{path}/messages/3")).await?.problem(), (404, "not_found"));
    Ok(())
}

async fn a_keyed_group_has_data_and_is_deleted(t: &ApiCluster) -> anyhow::Result<()> {
    let mut ann = t.fixture.open("k-ann", "phone", 0).await?;
    let users: Vec<_> = ["k-ann", "k-bob", "k-cat", "k-dan"].map(String::from).into();
    let request = json!({"name": "Order", "users": users, "key": "order-1", "data": {"state": "open"}});
    let (id, path) = create(&t.api, "/v1/groups", request.clone()).await?;
    assert_eq!(create(&t.api, "/v1/groups", request.clone()).await?.0, id);
    let other = json!({"name": "Other", "users": users, "key": "order-1"});
    assert_eq!(t.api.post("/v1/groups", other).await?.problem(), (409, "conflict"));
    assert_eq!(ann.event_of("conv").await?["data"], request["data"]);

    t.api.patch(&path, json!({"data": "paid"})).await?.ok()?;
    t.api.patch(&path, json!({"name": "Paid"})).await?.ok()?;
    let state = ann.event().await?;
    assert_eq!((&state["k"], &state["data"]), (&json!("state"), &json!("paid")), "{state}");
    let renamed = ann.event().await?;
    assert_eq!((&renamed["k"], renamed.get("by")), (&json!("rename"), None), "{renamed}");
    await_listed(&t.api, &users, Some(&json!("paid"))).await?;
    let found = t.api.get("/v1/groups/order-1").await?.ok()?;
    assert_eq!((&found["name"], &found["data"], &found["members"]), (&json!("Paid"), &json!("paid"), &json!(4)));

    t.api.delete(&path).await?.ok()?;
    let removed = ann.event().await?;
    assert_eq!(
        (&removed["op"], &removed["user"], &removed["by"]),
        (&json!("remove"), &json!("k-ann"), &json!("k-ann"))
    );
    await_listed(&t.api, &users, None).await?;
    assert_eq!((t.api.get(&path).await?.status, t.api.delete(&path).await?.status), (404, 404));
    assert_eq!(t.api.post("/v1/groups", request).await?.problem(), (409, "conflict"));
    Ok(())
}

async fn members_change_with_an_owners_rights(t: &ApiCluster) -> anyhow::Result<()> {
    let (mut ann, mut eve) = (t.fixture.open("o-ann", "phone", 0).await?, t.fixture.open("o-eve", "phone", 1).await?);
    assert_eq!(eve.request(json!({"t": "block", "user": "o-ann", "on": true})).await?["t"], "ok");
    let (_, path) = create(&t.api, "/v1/groups", json!({"name": "Team", "users": [], "owner": "o-ann"})).await?;
    let members = format!("{path}/members");
    t.api.post(&members, json!({"op": "add", "users": ["o-bob", "o-cat", "o-dan", "o-eve"]})).await?.ok()?;
    assert_eq!(ann.event_of("member").await?["by"], "o-ann");
    t.api.post(&members, json!({"op": "role", "users": ["o-bob"], "role": "admin"})).await?.ok()?;
    t.api.post(&members, json!({"op": "leave", "users": ["o-cat"]})).await?.ok()?;
    t.api.post(&members, json!({"op": "remove", "users": ["o-dan"]})).await?.ok()?;
    assert_eq!(t.api.post(&members, json!({"op": "remove", "users": ["o-ann"]})).await?.problem(), (403, "denied"));
    assert_eq!(t.api.post(&members, json!({"op": "role", "users": ["o-bob"]})).await?.status, 400);
    assert_eq!(t.api.get(&format!("{members}?cursor=x")).await?.status, 400);

    let (mut listed, mut query) = (Vec::new(), "limit=1".to_owned());
    loop {
        let page = t.api.get(&format!("{members}?{query}")).await?.ok()?;
        listed.extend(page["members"].as_array().context("the page has no members")?.clone());
        let Some(next) = page["next"].as_str() else { break };
        query = format!("limit=1&cursor={next}");
    }
    listed.sort_by_key(|member| member["user"].to_string());
    assert_eq!(listed, [json!({"user": "o-ann", "role": "owner"}), json!({"user": "o-bob", "role": "admin"})]);
    Ok(())
}

async fn restrictions_stop_only_clients(t: &ApiCluster) -> anyhow::Result<()> {
    let (id, path) = create(&t.api, "/v1/groups", json!({"name": "Room", "users": ["r-ann", "r-bob"]})).await?;
    let mut bob = t.fixture.open("r-bob", "phone", 0).await?;
    let restrictions = format!("{path}/restrictions");
    t.api.put(&restrictions, json!({"silenced": ["r-bob"]})).await?.ok()?;
    assert_eq!(t.api.get(&path).await?.ok()?["silenced"], json!(["r-bob"]));
    assert_eq!(bob.request(to_conversation(&id, &mid(), "hi")).await?["name"], "denied");
    t.api.post("/v1/messages", message("r-bob", &id, "hi")).await?.ok()?;
    assert_eq!(bob.request(json!({"t": "report", "conv": id, "cseq": 1, "reason": "spam"})).await?["t"], "ok");
    t.api.put(&restrictions, json!({})).await?.ok()?;
    assert_eq!(bob.request(to_conversation(&id, &mid(), "hi")).await?["cseq"], 2);
    bob.wait_event(|event| event["k"] == "msg" && event["cseq"] == 2).await?;
    let eseq = &t.api.get(&path).await?.ok()?["eseq"];
    assert_eq!(eseq, 6, "the creation, two messages, a report and two changes of restrictions");
    Ok(())
}

async fn the_conversation_rate_applies(t: &ApiCluster) -> anyhow::Result<()> {
    for sent in 0..100 {
        let response = t.api.post("/v1/messages", json!({"from": "f-ann", "to": {"user": "f-bob"}, "body": 1})).await?;
        if response.status != 200 {
            assert_eq!(response.problem(), (429, "slow_down"));
            assert!(sent >= 10, "the burst ended after {sent} messages");
            return Ok(());
        }
    }
    anyhow::bail!("100 messages were accepted at a rate of one per second")
}

async fn a_large_group_gets_its_data_and_is_deleted(t: &ApiCluster) -> anyhow::Result<()> {
    let users: Vec<_> = (0..280).map(|n| format!("l-{n}")).collect();
    let (_, path) = create(&t.api, "/v1/groups", json!({"name": "Town", "users": users[..256], "data": 1})).await?;
    t.api.post(&format!("{path}/members"), json!({"op": "add", "users": users[256..]})).await?.ok()?;
    let some = &users[250..262];
    await_listed(&t.api, some, Some(&json!(1))).await?;
    t.api.patch(&path, json!({"data": 2})).await?.ok()?;
    await_listed(&t.api, some, Some(&json!(2))).await?;
    t.api.delete(&path).await?.ok()?;
    await_listed(&t.api, some, None).await
}
