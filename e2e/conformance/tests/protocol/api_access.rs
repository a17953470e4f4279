//! Access to the server API on real processes: keys, limits, errors, idempotency and TLS.

use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use anyhow::Context;
use e2e_conformance::api::{chatctl, create_key};
use e2e_conformance::session::to_user;
use e2e_conformance::tls::Certificate;
use e2e_conformance::{Api, ApiCluster};
use e2e_kit::{Options, StandaloneReplica, await_condition, metrics};
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// The reference guarantees this for a local cluster.
const KEY_APPLIES_WITHIN: Duration = Duration::from_secs(5);

/// Certificates are checked every 10 s.
const CERTIFICATE_APPLIES_WITHIN: Duration = Duration::from_secs(30);

const RATE: usize = 10;

fn message(from: &str, body: &str) -> Value {
    json!({"from": from, "to": {"user": "bob"}, "body": body})
}

#[tokio::test(flavor = "multi_thread")]
async fn every_replica_serves_the_api_to_valid_keys() -> anyhow::Result<()> {
    let mut test = ApiCluster::start(json!({"api": {"rate": RATE}}), Options::default()).await?;
    tokio::try_join!(
        a_key_has_its_scopes_until_it_is_revoked(&test),
        keys_and_user_tokens_are_not_interchangeable(&test),
        a_key_is_limited_per_replica(&test),
        a_refusal_keeps_the_connection_and_chunks_are_accepted(&test.api),
    )?;
    an_idempotency_key_holds_on_every_replica_and_after_a_failover(&mut test).await?;
    test.finish().await
}

async fn a_key_has_its_scopes_until_it_is_revoked(test: &ApiCluster) -> anyhow::Result<()> {
    let reader = test.api.with_key(&create_key(&test.cluster, "reader", &["read"]).await?);
    let all_respond = async |status: u16| {
        await_condition("the change applies", KEY_APPLIES_WITHIN, async || {
            let replicas = [0, 1, 2].map(|index| reader.at(index));
            match try_join_all(replicas.iter().map(|api| api.get("/v1/users/carol/profile"))).await {
                Ok(responses) if responses.iter().all(|response| response.status == status) => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await
    };
    all_respond(200).await?;
    assert_eq!(reader.put("/v1/users/carol/ban", json!({})).await?.problem(), (403, "scope"));
    let line = r#"key="reader" method="PUT" route="/v1/users/{user}/ban" user="carol" status=403"#;
    test.cluster.wait_logged(line).await?;
    chatctl(&test.cluster, &["keys", "revoke", "reader"]).await?;
    all_respond(401).await
}

async fn keys_and_user_tokens_are_not_interchangeable(test: &ApiCluster) -> anyhow::Result<()> {
    for key in [test.fixture.token("alice")?, String::new()] {
        assert_eq!(test.api.with_key(&key).get("/v1/users/alice/unread").await?.problem(), (401, "token"));
    }
    assert_eq!(test.fixture.authenticate(&test.api.key, "phone").await?.0["code"], 401);
    assert_eq!(test.api.with_key("").get("/v1/openapi.json").await?.ok()?["openapi"], "3.1.0");
    Ok(())
}

async fn a_key_is_limited_per_replica(test: &ApiCluster) -> anyhow::Result<()> {
    let api = test.api.with_key(&create_key(&test.cluster, "greedy", &[]).await?);
    api.wait_ready().await?;
    let responses = try_join_all((0..30 * RATE).map(|_| api.get("/v1/groups/none"))).await?;
    let (refused, served): (Vec<_>, Vec<_>) = responses.iter().partition(|response| response.status == 429);
    assert!(served.len() >= 9 * RATE, "only {} requests of the burst were served", served.len());
    assert_eq!(refused.first().context("no request was refused")?.headers["retry-after"], "1");
    assert_eq!(api.at(1).get("/v1/groups/none").await?.problem(), (404, "not_found"));
    Ok(())
}

async fn a_refusal_keeps_the_connection_and_chunks_are_accepted(api: &Api) -> anyhow::Result<()> {
    let mut stream = TcpStream::connect(api.url.trim_start_matches("http://")).await?;
    let body = "{\"from\":\"dave\",\"to\":{\"user\":\"erin\"},\"body\":[1.0,\r\n \"\\u00e9\"]}";
    for (key, last) in [("wrong", ""), (&api.key, "Connection: close\r\n")] {
        let head = format!("POST /v1/messages HTTP/1.1\r\nAuthorization: Bearer {key}\r\nTransfer-Encoding: chunked");
        stream.write_all(format!("{head}\r\n{last}\r\n").as_bytes()).await?;
        for chunk in body.as_bytes().chunks(7) {
            stream.write_all(&[format!("{}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat()).await?;
        }
        stream.write_all(b"0\r\n\r\n").await?;
    }
    let mut responses = String::new();
    stream.read_to_string(&mut responses).await?;
    assert!(responses.starts_with("HTTP/1.1 401") && responses.contains("HTTP/1.1 200"), "{responses}");
    let sent: Value = serde_json::from_str(responses.rsplit('\n').next().unwrap_or_default())?;
    let stored = api.get(&format!("/v1/conversations/{}/messages/1", sent["conv"].as_str().context("conv")?)).await?;
    assert!(stored.text.contains(r#""body":[1.0, "\u00e9"]"#), "{}", stored.text);
    Ok(())
}

async fn an_idempotency_key_holds_on_every_replica_and_after_a_failover(test: &mut ApiCluster) -> anyhow::Result<()> {
    let api = test.api.idempotent("order-4711");
    let mut first = api.post("/v1/messages", message("alice", "paid")).await?.ok()?;
    assert_eq!(first["dup"], Value::Null);
    first["dup"] = true.into();
    for index in 0..3 {
        assert_eq!(api.at(index).post("/v1/messages", message("alice", "paid")).await?.ok()?, first);
    }
    assert_eq!(api.at(1).post("/v1/messages", message("alice", "other")).await?.problem(), (409, "mid_reuse"));
    let mut alice = test.fixture.open("alice", "phone", 0).await?;
    let repeat = alice.request(to_user("bob", first["mid"].as_str().context("mid")?, "paid")).await?;
    assert_eq!((&repeat["cseq"], &repeat["dup"]), (&first["cseq"], &first["dup"]), "it is the client protocol's mid");

    let (leader, follower) = (test.cluster.leader().await?, test.cluster.follower().await?);
    let sent = r#"chatcells_api_requests_total{method="POST",route="/v1/messages",status="200"}"#;
    assert!(metrics::value(&follower.metrics, sent).await? >= 1);
    leader.pid.context("the leader has no process")?.kill().await?;
    let api = api.at_replica(&follower.name)?;
    assert_eq!(api.post("/v1/messages", message("alice", "paid")).await?.ok()?, first);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn any_replica_serves_any_cell_and_an_idempotency_key_survives_a_move() -> anyhow::Result<()> {
    let options = Options { replicas: 1, is_balance_manual: true, ..Options::default() };
    let test = ApiCluster::start(json!({"cells": 2}), options).await?;
    let send_all = async |replica: usize| {
        let api = test.api.at(replica).idempotent("same");
        let responses =
            try_join_all((0..16).map(|n| api.post("/v1/messages", message(&format!("u{n}"), "hi")))).await?;
        responses.into_iter().map(|response| response.ok()).collect::<anyhow::Result<Vec<_>>>()
    };
    let mut sent = send_all(0).await?;
    sent.iter_mut().for_each(|sent| sent["dup"] = true.into());
    assert_eq!(send_all(1).await?, sent);
    for (range, cell) in [("0-4000000000000000", "c1"), ("8000000000000000-c000000000000000", "c0")] {
        test.cluster.move_range(range, cell).await?;
    }
    assert_eq!(send_all(0).await?, sent);
    test.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_port_reloads_its_certificate_and_its_keys() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = |name: &str| folder.path().join(name);
    let renew = || {
        let certificate = Certificate::new()?;
        std::fs::write(file("tls-key"), certificate.secret())?;
        std::fs::write(file("tls-certificate"), certificate.public())?;
        anyhow::Ok(certificate)
    };
    let (first, address) = (renew()?, TcpListener::bind("127.0.0.1:0")?.local_addr()?);
    std::fs::write(file("keys"), "not JSON")?;
    std::fs::write(file("token"), "k".repeat(64))?;
    let mut flags = vec![format!("--api={address}"), format!("--token-key={}", file("token").display())];
    flags.extend(["keys", "tls-key", "tls-certificate"].map(|name| format!("--api-{name}={}", file(name).display())));
    let replica = StandaloneReplica::start(&flags.iter().map(String::as_str).collect::<Vec<_>>()).await?;

    await_status(address, &first, "401", CERTIFICATE_APPLIES_WITHIN).await?;
    assert!(replica.log()?.contains("is not a valid key list"));
    let plain = status(TcpStream::connect(address).await?).await.unwrap_or_default();
    assert_ne!(plain, "401", "the port speaks TLS only");

    // The SHA-256 of `k`.
    let sha256 = "8254c329a92850f6d539dd376f4816ee2764517da5e0235514af433164480d7a";
    let keys = json!({"keys": [{"name": "one", "sha256": sha256, "scopes": ["import"], "created": 0}]});
    std::fs::write(file("keys"), keys.to_string())?;
    await_status(address, &first, "403", KEY_APPLIES_WITHIN).await?;
    std::fs::remove_file(file("keys"))?;
    await_status(address, &first, "401", KEY_APPLIES_WITHIN).await?;
    await_status(address, &renew()?, "401", CERTIFICATE_APPLIES_WITHIN).await?;
    replica.finish();
    Ok(())
}

async fn await_status(to: SocketAddr, trusted: &Certificate, expected: &str, limit: Duration) -> anyhow::Result<()> {
    await_condition(&format!("the status is {expected}"), limit, async || {
        match async { status(trusted.connect(to).await?).await }.await {
            Ok(status) if status == expected => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await
}

/// The status of a read with the key `k`.
async fn status(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> anyhow::Result<String> {
    stream.write_all(b"GET /v1/users/a/unread HTTP/1.1\r\nAuthorization: Bearer k\r\n\r\n").await?;
    let mut line = [0; 12];
    stream.read_exact(&mut line).await?;
    Ok(String::from_utf8_lossy(&line[9..]).into_owned())
}
