//! A replica's optional rate limit per conversation, and its built-in limit on copies of long bodies.

use e2e_conformance::Client;
use e2e_conformance::client::LIMIT;
use e2e_conformance::session::{mid, to_user};
use e2e_conformance::token::{ISSUER, SigningKey};
use e2e_kit::{StandaloneReplica, await_condition};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_accepts_a_burst_and_out_of_order_or_repeated_sends_do_not_count() -> anyhow::Result<()> {
    let (key, keys) = (SigningKey::new("one")?, tempfile::NamedTempFile::new()?);
    std::fs::write(&keys, json!({"keys": [key.public]}).to_string())?;
    let keys_file = keys.path().to_string_lossy();
    let flags =
        ["--token-jwks", &keys_file, "--token-issuer", ISSUER, "--token-audience", "*", "--conversation-rate", "1"];
    let replica = StandaloneReplica::start(&flags).await?;
    let token = key.token("alice");
    let welcome = async || {
        let mut client = Client::connect(replica.client).await?;
        let response = client.hello(&token, "phone").await?;
        anyhow::ensure!(response["t"] == "welcome", "{response}");
        Ok(client)
    };
    let mut client = await_condition("alice is welcome", LIMIT, async || {
        welcome().await.map_err(|error: anyhow::Error| format!("{error:#}"))
    })
    .await?;

    for _ in 0..30 {
        assert_eq!(send(&mut client, Some(mid())).await?["name"], "out_of_order");
    }
    let first = to_user("bob", &mid(), "hi");
    for _ in 0..30 {
        assert_eq!(request(&mut client, first.clone()).await?["cseq"], 1, "a repeat is no further message");
    }
    for cseq in 2..=10 {
        assert_eq!(send(&mut client, None).await?["cseq"], cseq);
    }
    let mut refusals = 0;
    for _ in 0..30 {
        refusals += usize::from(send(&mut client, None).await?["name"] == "slow_down");
    }
    assert!(refusals > 0, "forty messages were taken at one a second");

    // Every member gets a copy of a body, also of an edited one.
    let users: Vec<_> = (0..255).map(|n| format!("u{n}")).collect();
    let conv = &request(&mut client, json!({"t": "mk", "mid": mid(), "name": "all", "users": users})).await?["conv"];
    let to_all = |len| json!({"t": "send", "to": {"conv": conv}, "mid": mid(), "body": "x".repeat(len)});
    assert_eq!(request(&mut client, to_all(65_000)).await?["cseq"], 1);
    let edit = json!({"t": "edit", "conv": conv, "cseq": 1, "mid": mid(), "body": "y".repeat(65_000)});
    for heavy in [to_all(65_000), edit] {
        let refusal = request(&mut client, heavy).await?;
        assert!(refusal["code"] == 429 && refusal["retry_ms"].as_u64() > Some(0), "{refusal}");
    }
    assert_eq!(request(&mut client, to_all(1_000)).await?["cseq"], 2);
    // Members whose addition is still pending at the time of the send count too.
    let conv = &request(&mut client, json!({"t": "mk", "mid": mid(), "name": "few", "users": []})).await?["conv"];
    client.send(&json!({"t": "add", "id": 2, "conv": conv, "mid": mid(), "users": users})).await?;
    let behind = json!({"t": "send", "to": {"conv": conv}, "mid": mid(), "body": "x".repeat(65_000)});
    assert_eq!(request(&mut client, behind).await?["code"], 429);
    replica.finish();
    Ok(())
}

/// Sends a new message, and returns the response.
async fn send(client: &mut Client, after: Option<String>) -> anyhow::Result<Value> {
    let mut send = to_user("bob", &mid(), "hi");
    if let Some(after) = after {
        send["after"] = after.into();
    }
    request(client, send).await
}

async fn request(client: &mut Client, mut command: Value) -> anyhow::Result<Value> {
    command["id"] = 1.into();
    client.send(&command).await?;
    client.expect_that(|frame| frame["id"] == 1).await
}
