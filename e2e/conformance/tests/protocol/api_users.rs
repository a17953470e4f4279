//! The server API's routes about users: profiles, lists, tokens, bans, export and erasure.

use std::time::Duration;

use anyhow::Context;
use e2e_conformance::api::chatctl;
use e2e_conformance::{Api, ApiCluster, Client, Fixture, Receiver, Session, TransportKind};
use e2e_kit::{Options, await_condition};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Enough that both cells are home to some of them.
const PEERS: usize = 8;

/// Three times what an erasure waits.
const ERASED_WITHIN: Duration = Duration::from_secs(60);

const SOON: Duration = Duration::from_secs(15);

#[tokio::test(flavor = "multi_thread")]
async fn the_backend_manages_users_in_two_cells() -> anyhow::Result<()> {
    let (pushes, folder) = (Receiver::start().await?, tempfile::tempdir()?);
    let settings = folder.path().join("push.json");
    std::fs::write(&settings, json!({"webhook": {"url": pushes.url, "secret": "a long and random text"}}).to_string())?;
    let arguments = vec!["--push".to_owned(), settings.to_string_lossy().into_owned()];
    let t = ApiCluster::start(json!({"cells": 2}), Options { replicas: 1, arguments, ..Options::default() }).await?;
    tokio::try_join!(
        profiles_are_replaced_and_read_by_clients(&t),
        conversations_are_listed_in_pages(&t),
        a_token_escapes_earlier_revocations_only(&t),
        a_ban_closes_every_transport(&t),
        a_ban_expires(&t),
        pushes_show_profiles(&t, &pushes),
        an_export_is_that_of_chatctl(&t),
    )?;
    t.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits 20 s for the erasure"]
async fn an_erasure_finishes_after_a_failover_and_keeps_the_ban() -> anyhow::Result<()> {
    let mut t = ApiCluster::start(json!({"cells": 2}), Options::default()).await?;
    let conversations = exchange_messages(&t.api, "erin").await?;
    t.api.put("/v1/users/erin/profile", json!({"name": "Erin"})).await?.ok()?;
    let (token, mut erin) = sign_in(&t, "erin").await?;
    assert_eq!(t.api.get("/v1/users/erin/erasure").await?.ok()?, json!({"state": "none"}));

    let accepted = t.api.post("/v1/users/erin/erasure", json!({})).await?;
    assert_eq!((accepted.status, accepted.json), (202, json!({"state": "running"})));
    assert_eq!(erin.wait_closed().await?, 4403);
    t.api.put("/v1/users/erin/ban", json!({})).await?.ok()?;
    for cell in ["c0", "c1"] {
        let leader = t.cluster.leader_of(cell).await?;
        t.cluster.pid(&leader.name).await?.kill().await?;
    }
    await_condition("the erasure is done", ERASED_WITHIN, async || match t.api.get("/v1/users/erin/erasure").await {
        Ok(response) if response.json["state"] == "done" => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await?;

    t.refresh().await?;
    for conversation in conversations {
        let page = t.api.get(&format!("/v1/conversations/{conversation}/messages")).await?.ok()?;
        assert_eq!((&page["msgs"][0]["body"], &page["msgs"][1]["deleted"]), (&json!("hello"), &json!(true)), "{page}");
    }
    assert_eq!(t.api.get("/v1/users/erin/profile").await?.ok()?, json!({"user": "erin", "rev": 2}));
    assert_eq!(kinds(&t.api.get("/v1/users/erin/export").await?.text)?, ["export", "ban", "end"]);
    t.api.delete("/v1/users/erin/ban").await?.ok()?;
    assert_eq!(t.fixture.authenticate(&token, "phone").await?.0["name"], "token");
    assert_eq!(sign_in(&t, "erin").await?.1.snapshot()["convs"], json!([]));
    t.finish().await
}

async fn profiles_are_replaced_and_read_by_clients(t: &ApiCluster) -> anyhow::Result<()> {
    let path = "/v1/users/paula/profile";
    assert_eq!(t.api.get(path).await?.ok()?, json!({"user": "paula", "rev": 0}));
    let full = json!({"user": "paula", "rev": 1, "name": "Paula", "avatar": "https://a.example/p", "data": {"a": [1]}});
    for replica in 0..2 {
        assert_eq!(t.api.at(replica).put(path, full.clone()).await?.ok()?, full);
    }
    assert_eq!(t.api.put(path, json!({"name": "P"})).await?.ok()?, json!({"user": "paula", "rev": 2, "name": "P"}));

    let mut expected = Vec::new();
    for n in (0..PEERS).rev() {
        expected.push(t.api.put(&format!("/v1/users/named{n}/profile"), json!({"name": n.to_string()})).await?.ok()?);
    }
    expected.extend([json!({"user": "unnamed", "rev": 0}), expected[0].clone()]);
    let users: Vec<_> = expected.iter().map(|profile| &profile["user"]).collect();
    let response = t.fixture.open("paula", "phone", 0).await?.request(json!({"t": "profiles", "users": users})).await?;
    assert_eq!(response["profiles"], json!(expected), "{response}");
    Ok(())
}

async fn conversations_are_listed_in_pages(t: &ApiCluster) -> anyhow::Result<()> {
    for n in 0..3 {
        send(&t.api, &format!("writer{n}"), "lena", "unread").await?;
    }
    await_json(&t.api, "/v1/users/lena/unread", |json| *json == json!({"unread": 3})).await?;
    let first = t.api.get("/v1/users/lena/conversations?limit=2").await?.ok()?;
    let next = first["next"].as_str().context("a next page")?;
    let second = t.api.at(1).get(&format!("/v1/users/lena/conversations?cursor={next}")).await?.ok()?;
    assert_eq!(second.get("next"), Some(&Value::Null));
    let listed: Vec<_> = [&first, &second].into_iter().filter_map(|page| page["convs"].as_array()).flatten().collect();
    assert_eq!(json!(listed), t.fixture.open("lena", "phone", 0).await?.snapshot()["convs"]);
    assert_eq!(t.api.get("/v1/users/lena/conversations?cursor=x").await?.problem(), (400, "bad_request"));
    Ok(())
}

async fn a_token_escapes_earlier_revocations_only(t: &ApiCluster) -> anyhow::Result<()> {
    for _ in 0..3 {
        let (token, mut session) = sign_in(t, "tom").await?;
        let revoked = t.api.post("/v1/users/tom/revocations", json!({})).await?.ok()?;
        assert!(revoked["valid_from"].is_u64(), "{revoked}");
        assert_eq!(session.wait_closed().await?, 4403);
        assert_eq!(t.fixture.authenticate(&token, "phone").await?.0["name"], "token");
    }
    let (token, _session) = sign_in(t, "tina").await?;
    t.api.post("/v1/users/tina/revocations", json!({"dev": "laptop"})).await?.ok()?;
    assert_eq!(t.fixture.authenticate(&token, "laptop").await?.1, Some(4403));
    assert_eq!(t.fixture.authenticate(&token, "tablet").await?.1, None);
    assert_eq!(t.api.post("/v1/users/tom/tokens", json!({"ttl_ms": 999})).await?.problem(), (400, "bad_request"));
    Ok(())
}

async fn a_ban_closes_every_transport(t: &ApiCluster) -> anyhow::Result<()> {
    for transport in [TransportKind::WebSocket, TransportKind::Stream, TransportKind::Polls] {
        let fixture = Fixture { transport, ..t.fixture.clone() };
        let mut session = fixture.open("ben", "phone", 1).await?;
        let resume = session.welcome["rt"].as_str().context("a resume token")?.to_owned();
        t.api.put("/v1/users/ben/ban", json!({})).await?.ok()?;
        expect_ban(transport, &mut session).await?;
        for token in [fixture.token("ben")?, resume] {
            let mut client = fixture.connect(0).await?;
            client.send(&json!({"t": "hello", "v": 1, "dev": "phone", "tok": token})).await?;
            expect_ban(transport, &mut client).await?;
            let response = post_command(&fixture, &token).await?;
            assert!(response.starts_with("HTTP/1.1 403") && response.contains("banned"), "{response}");
        }
        send(&t.api, "ben", "bea", "the backend may still send as a banned user").await?;
        t.api.delete("/v1/users/ben/ban").await?.ok()?;
    }
    assert!(post_command(&t.fixture, &t.fixture.token("ben")?).await?.starts_with("HTTP/1.1 200"));
    Ok(())
}

async fn expect_ban(transport: TransportKind, client: &mut Client) -> anyhow::Result<()> {
    let frame = client.expect_that(|frame| frame["t"] == "err").await;
    let (error, close) = if transport == TransportKind::Polls {
        let refusal = frame.err().context("a poll was answered")?.to_string();
        let error: Value = serde_json::from_str(refusal.strip_prefix("403 Forbidden: ").context(refusal.clone())?)?;
        (error.clone(), error["close"].clone())
    } else {
        (frame?, client.wait_closed().await?.into())
    };
    assert_eq!(json!([error["code"], error["name"], close]), json!([403, "banned", 4403]), "{transport:?}");
    Ok(())
}

async fn a_ban_expires(t: &ApiCluster) -> anyhow::Result<()> {
    let now = send(&t.api, "eve", "eva", "what time is it?").await?["ts"].as_u64().context("a time")?;
    t.api.put("/v1/users/eve/ban", json!({"until": now + 4_000})).await?.ok()?;
    let token = t.fixture.token("eve")?;
    assert_eq!(t.fixture.authenticate(&token, "phone").await?.0["name"], "banned");
    await_condition("the ban expires", SOON, async || match t.fixture.authenticate(&token, "phone").await {
        Ok((_, None)) => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await
}

async fn pushes_show_profiles(t: &ApiCluster, pushes: &Receiver) -> anyhow::Result<()> {
    for n in 0..PEERS {
        let register = json!({"t": "push.reg", "provider": "webhook", "token": format!("phone{n}"), "text": true});
        assert_eq!(t.fixture.open(&format!("away{n}"), "phone", n).await?.request(register).await?["t"], "ok");
    }
    t.api.put("/v1/users/sam/profile", json!({"name": "Sam S.", "avatar": "https://a.example/s"})).await?.ok()?;
    for n in 0..PEERS {
        send(&t.api, "sam", &format!("away{n}"), "hello").await?;
    }
    let direct = t.api.post("/v1/directs", json!({"users": ["away0", "shop"]})).await?.ok()?;
    let notice = json!({"from": "shop", "to": {"conv": direct["conv"]}, "body": "Shipped", "system": true});
    t.api.post("/v1/messages", notice).await?.ok()?;

    let received = pushes.wait("all pushes", |it| Some(it.received()).filter(|all| all.len() > PEERS)).await?;
    for push in received.iter().map(|received| &received.json) {
        let shown =
            json!([push["text"]["title"], push["sender"], push["senderName"], push["senderAvatar"], push["system"]]);
        if push["conversation"] == direct["conv"] {
            assert_eq!(shown, json!(["System message", null, null, null, true]));
        } else {
            assert_eq!(shown, json!(["Sam S.", "sam", "Sam S.", "https://a.example/s", null]));
        }
    }
    a_push_token_has_one_owner(t, pushes).await
}

async fn a_push_token_has_one_owner(t: &ApiCluster, pushes: &Receiver) -> anyhow::Result<()> {
    let earlier = pushes.received().len();
    for n in 0..PEERS {
        let register = json!({"t": "push.reg", "provider": "webhook", "token": format!("phone{n}")});
        assert_eq!(t.fixture.open(&format!("next{n}"), "phone", n).await?.request(register).await?["t"], "ok");
    }
    // A push to a previous owner would be due before those that are awaited.
    for owner in ["away", "next"] {
        for n in 0..PEERS {
            send(&t.api, "sam", &format!("{owner}{n}"), "for you alone").await?;
        }
    }
    let all = pushes.wait("the pushes", |it| Some(it.received()).filter(|all| all.len() >= earlier + PEERS)).await?;
    assert!(all[earlier..].iter().all(|push| push.json["user"].as_str().is_some_and(|user| user.starts_with("next"))));
    Ok(())
}

async fn an_export_is_that_of_chatctl(t: &ApiCluster) -> anyhow::Result<()> {
    exchange_messages(&t.api, "xena").await?;
    t.api.post("/v1/groups", json!({"name": "Trip", "users": ["xena", "xavier"]})).await?.ok()?;
    t.api.put("/v1/users/xena/profile", json!({"name": "Xena"})).await?.ok()?;
    let export = await_condition("xena's home knows all conversations", SOON, async || {
        let export = t.api.get("/v1/users/xena/export").await.map_err(|error| error.to_string())?;
        let end: Value = serde_json::from_str(export.text.lines().last().unwrap_or_default()).unwrap_or_default();
        let has_heads = export.text.matches(r#""read":2"#).count() == PEERS;
        if has_heads && end["end"]["conversations"] == PEERS + 1 { Ok(export) } else { Err(export.text) }
    })
    .await?;
    assert_eq!(export.headers["content-type"], "application/x-ndjson");
    let kinds = kinds(&export.text)?;
    let count = |kind: &str| kinds.iter().filter(|known| *known == kind).count();
    assert_eq!(["profile", "member", "message"].map(count), [1, 2, 2 * PEERS]);

    let [by_api, by_tool] = ["api", "tool"].map(|name| t.folder.path().join(name).to_string_lossy().into_owned());
    std::fs::write(&by_api, &export.text)?;
    chatctl(&t.cluster, &["users", "verify", &by_api]).await?;
    chatctl(&t.cluster, &["users", "export", "xena", "--out", &by_tool]).await?;
    // The header has the time, and the checksum covers the header.
    let items = |text: &str| text.lines().skip(1).take(kinds.len() - 2).collect::<Vec<_>>().join("\n");
    assert_eq!(items(&export.text), items(&std::fs::read_to_string(&by_tool)?));
    Ok(())
}

async fn sign_in(t: &ApiCluster, user: &str) -> anyhow::Result<(String, Session)> {
    let issued = t.api.post(&format!("/v1/users/{user}/tokens"), json!({})).await?.ok()?;
    let token = issued["tok"].as_str().context("a token")?.to_owned();
    let session = Session::open(t.fixture.connect(0).await?, &token, "phone", None).await?;
    Ok((token, session))
}

async fn send(api: &Api, from: &str, to: &str, body: &str) -> anyhow::Result<Value> {
    api.post("/v1/messages", json!({"from": from, "to": {"user": to}, "body": body})).await?.ok()
}

/// Each peer says hello, and the user answers. Returns the conversations.
async fn exchange_messages(api: &Api, user: &str) -> anyhow::Result<Vec<String>> {
    let mut conversations = Vec::new();
    for peer in (0..PEERS).map(|n| format!("peer{n}")) {
        send(api, &peer, user, "hello").await?;
        conversations.push(send(api, user, &peer, "a secret").await?["conv"].as_str().context("an id")?.to_owned());
    }
    Ok(conversations)
}

/// The key of each line of an export.
fn kinds(export: &str) -> anyhow::Result<Vec<String>> {
    let lines = export.lines().map(serde_json::from_str::<serde_json::Map<String, Value>>);
    Ok(lines.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().map(|(kind, _)| kind).collect())
}

async fn await_json(api: &Api, path: &str, is_expected: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
    await_condition(path, SOON, async || match api.get(path).await {
        Ok(response) if is_expected(&response.json) => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await
}

/// The HTTP response to a command without a session.
async fn post_command(fixture: &Fixture, token: &str) -> anyhow::Result<String> {
    let body = json!({"cmds": [{"t": "convs", "id": 1}]}).to_string();
    let head = format!("Authorization: Bearer {token}\r\nConnection: close\r\nContent-Length: {}", body.len());
    let mut stream = TcpStream::connect(fixture.gateways[0].address).await?;
    stream.write_all(format!("POST /v1/cmd?dev=phone HTTP/1.1\r\nHost: x\r\n{head}\r\n\r\n{body}").as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response)
}
