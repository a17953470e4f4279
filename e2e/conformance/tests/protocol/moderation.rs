//! Permissions, the before-send hook, reports, profiles and system messages, as clients see them.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use e2e_conformance::receiver::{ReceivedRequest, SECRET};
use e2e_conformance::session::{mid, to_conversation, to_user};
use e2e_conformance::{ApiCluster, Fixture, Receiver, Reply, Session, TransportKind};
use serde_json::{Value, json};

/// The hook rejects the body `"fickle"` once it has allowed it.
static HAS_ALLOWED_FICKLE: AtomicBool = AtomicBool::new(false);

fn rule(call: &ReceivedRequest) -> Reply {
    let allow = Reply::json(&json!({"action": "allow"}));
    let reject = Reply::json(&json!({"action": "reject", "reason": "no card numbers"}));
    match call.json["body"].as_str() {
        Some("card") => reject.after(Duration::from_millis(100)),
        Some("darn") => Reply::json(&json!({"action": "replace", "body": "****"})),
        Some("fickle") if HAS_ALLOWED_FICKLE.swap(true, Ordering::Relaxed) => reject,
        Some("slow" | "fickle") => allow.after(Duration::from_millis(300)),
        Some("very slow") => allow.after(Duration::from_millis(3_800)),
        Some("broken") => Reply::status(500),
        None if call.json["users"] == json!(["mallory"]) => reject,
        _ => allow,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hook_decides_what_is_stored() -> anyhow::Result<()> {
    let hook = Receiver::start().await?;
    hook.script(rule);
    let spec = json!({"beforeSend": {"url": hook.url, "timeoutMs": 5_000, "onFailure": "deny"}});
    let t = ApiCluster::single(spec).await?;
    tokio::try_join!(
        bodies_are_replaced_or_rejected(&t, &hook),
        pipelined_sends_keep_their_order_and_are_checked_once(&t, &hook),
        a_repeat_in_flight_gets_the_first_response(&t, &hook),
        groups_are_checked(&t, &hook),
    )?;
    t.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn permissions_leave_conversations_to_the_backend() -> anyhow::Result<()> {
    let permissions = json!({"startDirect": false, "createGroups": false, "addMembers": false});
    let t = ApiCluster::single(json!({"permissions": permissions})).await?;
    tokio::try_join!(
        clients_start_nothing(&t),
        the_backends_fields_reach_clients(&t),
        a_ban_closes_every_transport(&t)
    )?;
    t.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for a hook that takes seconds"]
async fn a_slow_hook_is_no_outage_and_its_overflow_does_not_fail_open() -> anyhow::Result<()> {
    let hook = Receiver::start().await?;
    hook.script(rule);
    let spec = json!({"beforeSend": {"url": hook.url, "timeoutMs": 5_000, "onFailure": "allow"}});
    let t = ApiCluster::single(spec).await?;
    let mut late = t.fixture.open("late", "phone", 0).await?;
    let accepted = to_user("bob", &mid(), "broken");
    assert_eq!(late.request(accepted.clone()).await?["cseq"], 1, "a failure lets the message pass");
    let mut sessions = Vec::new();
    for user in 0..16 {
        sessions.push(t.fixture.open(&format!("user{user}"), "phone", 0).await?);
    }
    for session in &mut sessions {
        pipeline(session, "bob", &["very slow"; 64]).await?;
    }
    hook.wait("a nearly full pool", |hook| (hook.received().len() > 900).then_some(())).await?;
    assert_eq!(late.request(accepted).await?["dup"], true);

    // Sixteen users get less than the whole pool.
    let mut all = Vec::new();
    for session in &mut sessions {
        let own = responses(session, 64).await?;
        assert!(own.iter().filter_map(|response| response["cseq"].as_u64()).zip(1..).all(|(cseq, next)| cseq == next));
        all.extend(own);
    }
    assert!(all.iter().any(|response| outcome(response) == "slow_down"));
    let stored = all.iter().filter(|response| response["cseq"].is_u64()).count();
    let checked = hook.received().iter().filter(|call| call.json["body"] == "very slow").count();
    assert!((900..=checked).contains(&stored), "{stored} messages are stored, and the hook saw {checked}");
    t.finish().await
}

async fn bodies_are_replaced_or_rejected(t: &ApiCluster, hook: &Receiver) -> anyhow::Result<()> {
    let (mut ann, id) = (t.fixture.open("ann", "phone", 0).await?, mid());
    let refusal = ann.request(to_user("bob", &id, "card")).await?;
    assert_eq!(
        (outcome(&refusal), &refusal["code"], &refusal["msg"]),
        ("rejected", &json!(403), &json!("no card numbers"))
    );
    assert_eq!(outcome(&ann.request(to_user("bob", &id, "broken")).await?), "unavailable");

    let sent = ann.request(to_user("bob", &id, "darn")).await?;
    let conv = &sent["conv"];
    assert_eq!((&sent["cseq"], &ann.event_of("msg").await?["body"]), (&json!(1), &json!("****")));
    assert_eq!(ann.request(to_user("bob", &id, "darn")).await?["dup"], true);
    assert_eq!(outcome(&ann.request(to_user("bob", &id, "****")).await?), "mid_reuse");
    let calls = calls_of(hook, "ann");
    let expected = json!({"type": "send", "conv": conv, "kind": "direct", "users": ["ann", "bob"], "from": "ann", "mid": id, "body": "darn",
        "conversation": {"key": null, "tags": [], "data": null}});
    assert_eq!((calls.len(), &calls[2].json), (3, &expected));
    calls[2].verify(SECRET)?;

    let edit = |body| json!({"t": "edit", "mid": mid(), "conv": conv, "cseq": 1, "body": body});
    assert_eq!(outcome(&ann.request(edit("card")).await?), "rejected");
    assert_eq!(ann.request(edit("fine")).await?["rev"], 1);
    let replaced = edit("darn");
    for _ in 0..2 {
        assert_eq!(ann.request(replaced.clone()).await?["rev"], 2);
    }
    assert_eq!(bodies(&mut ann, conv).await?, ["****"]);

    let mut stranger = t.fixture.open("stranger", "phone", 0).await?;
    let intrusion = to_conversation(conv.as_str().context("no conv")?, &mid(), "hello");
    assert_eq!((outcome(&stranger.request(intrusion).await?), calls_of(hook, "stranger").len()), ("not_found", 0));
    Ok(())
}

async fn pipelined_sends_keep_their_order_and_are_checked_once(t: &ApiCluster, hook: &Receiver) -> anyhow::Result<()> {
    let mut cat = t.fixture.open("cat", "phone", 0).await?;
    pipeline(&mut cat, "bob", &["slow", "two", "card", "four", "five"]).await?;
    let responses = responses(&mut cat, 5).await?;
    assert_eq!(responses.iter().map(outcome).collect::<Vec<_>>(), ["ok", "ok", "rejected", "ok", "ok"]);
    assert_eq!(bodies(&mut cat, &responses[0]["conv"]).await?, ["slow", "two", "four", "five"]);
    assert_eq!(calls_of(hook, "cat").len(), 5);
    Ok(())
}

async fn a_repeat_in_flight_gets_the_first_response(t: &ApiCluster, hook: &Receiver) -> anyhow::Result<()> {
    let (mut phone, mut laptop) = (t.fixture.open("dan", "phone", 0).await?, t.fixture.open("dan", "laptop", 0).await?);
    let send = to_user("bob", &mid(), "fickle");
    let repeat = async {
        hook.wait("the first call", |hook| calls_of(hook, "dan").pop()).await?;
        laptop.request(send.clone()).await
    };
    let (first, second) = tokio::try_join!(phone.request(send.clone()), repeat)?;
    assert_eq!((&first["cseq"], &second["cseq"], &second["dup"]), (&json!(1), &json!(1), &json!(true)), "{second}");
    Ok(())
}

async fn groups_are_checked(t: &ApiCluster, hook: &Receiver) -> anyhow::Result<()> {
    let (mut eve, id) = (t.fixture.open("eve", "phone", 0).await?, mid());
    let make = |user| json!({"t": "mk", "mid": id, "name": "team", "users": [user]});
    assert_eq!(outcome(&eve.request(make("mallory")).await?), "rejected");
    let conv = eve.request(make("bob")).await?["conv"].clone();
    assert_eq!(eve.request(make("bob")).await?["conv"], conv);
    let add = |user| json!({"t": "add", "mid": id, "conv": conv, "users": [user]});
    assert_eq!(outcome(&eve.request(add("mallory")).await?), "rejected");
    assert_eq!(outcome(&eve.request(add("carol")).await?), "ok");
    assert_eq!(outcome(&eve.request(add("carol")).await?), "ok");

    let calls = calls_of(hook, "eve");
    assert_eq!(calls.len(), 4);
    assert_eq!(calls[1].json, json!({"type": "mk", "from": "eve", "mid": id, "name": "team", "users": ["bob"]}));
    let mut expected = json!({"type": "add", "conv": conv, "from": "eve", "mid": id, "users": ["carol"]});
    expected["conversation"] = json!({"key": null, "tags": [], "data": null});
    assert_eq!(calls[3].json, expected);
    Ok(())
}

async fn clients_start_nothing(t: &ApiCluster) -> anyhow::Result<()> {
    let (mut ann, send) = (t.fixture.open("ann", "phone", 0).await?, to_user("bob", &mid(), "hello"));
    assert_eq!(outcome(&ann.request(send.clone()).await?), "denied");
    t.api.post("/v1/directs", json!({"users": ["ann", "bob"]})).await?.ok()?;
    assert_eq!(ann.request(send).await?["cseq"], 1);

    assert_eq!(outcome(&ann.request(json!({"t": "mk", "mid": mid(), "name": "team", "users": []})).await?), "denied");
    let group = t.api.post("/v1/groups", json!({"name": "team", "users": [], "owner": "ann"})).await?.ok()?;
    let add = json!({"t": "add", "mid": mid(), "conv": group["conv"], "users": ["bob"]});
    assert_eq!(outcome(&ann.request(add).await?), "denied");
    Ok(())
}

async fn the_backends_fields_reach_clients(t: &ApiCluster) -> anyhow::Result<()> {
    let (mut cat, data) = (t.fixture.open("cat", "phone", 0).await?, json!({"order": 4711}));
    let group = t.api.post("/v1/groups", json!({"name": "Order", "users": ["cat"], "data": data})).await?.ok()?;
    let conv = group["conv"].as_str().context("no conv")?;
    t.api
        .post("/v1/messages", json!({"from": "shop", "to": {"conv": conv}, "body": "Shipped", "system": true}))
        .await?
        .ok()?;
    assert_eq!(cat.event_of("conv").await?["data"], data);
    assert_eq!(cat.event_of("msg").await?["system"], true);
    assert_eq!(cat.request(json!({"t": "hist", "conv": conv})).await?["msgs"][0]["system"], true);
    for list in [cat.request(json!({"t": "convs"})).await?, t.fixture.open("cat", "laptop", 0).await?.snapshot()] {
        let listed = &list["convs"][0];
        assert_eq!((&listed["data"], &listed["last"][0]["system"], &list["unread"]), (&data, &json!(true), &json!(1)));
    }

    let report = |cseq| json!({"t": "report", "conv": conv, "cseq": cseq, "reason": "spam"});
    assert_eq!(outcome(&cat.request(report(1)).await?), "ok");
    assert_eq!(outcome(&cat.request(report(2)).await?), "not_found");

    t.api.put("/v1/users/shop/profile", json!({"name": "The Shop", "data": [1]})).await?.ok()?;
    let profiles = cat.request(json!({"t": "profiles", "users": ["shop", "nobody"]})).await?;
    let expected = json!([{"user": "shop", "rev": 1, "name": "The Shop", "data": [1]}, {"user": "nobody", "rev": 0}]);
    assert_eq!(profiles["profiles"], expected);
    Ok(())
}

async fn a_ban_closes_every_transport(t: &ApiCluster) -> anyhow::Result<()> {
    for (transport, user) in [(TransportKind::WebSocket, "dan"), (TransportKind::Stream, "eve")] {
        let fixture = Fixture { transport, ..t.fixture.clone() };
        let mut session = fixture.open(user, "phone", 0).await?;
        t.api.put(&format!("/v1/users/{user}/ban"), json!({})).await?.ok()?;
        assert_eq!(
            (outcome(&session.expect().await?), session.wait_closed().await?),
            ("banned", 4403),
            "{transport:?}"
        );
        let (refusal, code) = fixture.authenticate(&fixture.token(user)?, "laptop").await?;
        assert_eq!((outcome(&refusal), code), ("banned", Some(4403)), "{transport:?}");
    }
    let polls = Fixture { transport: TransportKind::Polls, ..t.fixture.clone() };
    let refusal = polls.open("dan", "tablet", 0).await.err().context("a banned user can poll")?.to_string();
    assert!(refusal.starts_with("403") && refusal.contains(r#""name":"banned""#), "{refusal}");
    Ok(())
}

/// The name of an error, or the type of any other frame.
fn outcome(frame: &Value) -> &str {
    frame[if frame["t"] == "err" { "name" } else { "t" }].as_str().unwrap_or_default()
}

fn calls_of(hook: &Receiver, user: &str) -> Vec<ReceivedRequest> {
    hook.received().into_iter().filter(|call| call.json["from"] == user).collect()
}

async fn bodies(session: &mut Session, conv: &Value) -> anyhow::Result<Vec<Value>> {
    let page = session.request(json!({"t": "hist", "conv": conv})).await?;
    Ok(page["msgs"].as_array().context("no page")?.iter().map(|message| message["body"].clone()).collect())
}

/// Sends all at once.
async fn pipeline(session: &mut Session, to: &str, bodies: &[&str]) -> anyhow::Result<()> {
    let send = |(id, body)| json!({"t": "send", "id": id, "to": {"user": to}, "mid": mid(), "body": body});
    session.send_all(&bodies.iter().enumerate().map(send).collect::<Vec<_>>()).await
}

/// The responses to a [`pipeline`], in the order of its commands.
async fn responses(session: &mut Session, count: usize) -> anyhow::Result<Vec<Value>> {
    let mut responses = Vec::new();
    while responses.len() < count {
        responses.push(session.expect_that(|frame| frame["id"].is_u64()).await?);
    }
    responses.sort_by_key(|response| response["id"].as_u64());
    Ok(responses)
}
