//! An administrator uses `chatctl` to revoke, export and erase a user whose conversations are in two cells.

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use e2e_conformance::session::{mid, to_conversation};
use e2e_conformance::{Fixture, Session, token};
use e2e_kit::chatctl::Chatctl;
use e2e_kit::{LocalCluster, Options, await_condition};
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::Instant;

/// Enough that each cell is home to some of their conversations with alice.
const PEERS: usize = 8;

/// An issuer's clock may be 5 s ahead, so for that long a new token cannot be distinguished from a revoked one.
const WELCOME_AGAIN_WITHIN: Duration = Duration::from_secs(15);

/// The longest time from a send to its commit: a gateway retries for 10 s, and a cell may queue it for 5 s more.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(15);

/// Three times what an erasure waits.
const ERASED_WITHIN: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_user_is_revoked_exported_and_erased() -> anyhow::Result<()> {
    let options = Options { replicas: 1, ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    cluster.scale(2).await?;
    let fixture = Fixture::of(&mut cluster).await?;
    let data = cluster.data().to_owned();

    let first = dated_token(&fixture, "alice")?;
    let mut alice = Session::open(fixture.connect(0).await?, &first, "phone", None).await?;
    let group = exchange_messages(&fixture, &mut alice).await?;

    let resume = alice.welcome["rt"].as_str().unwrap_or_default().to_owned();
    run(&data, &["users", "revoke", "alice"]).await?;
    let refused = alice.expect_that(|frame| frame["t"] == "err").await?;
    assert_eq!((&refused["code"], alice.wait_closed().await?), (&json!(401), 4403));
    for token in [&first, &resume] {
        assert_eq!(fixture.authenticate(token, "phone").await?.1, Some(4403));
        assert_eq!(post(&fixture, token, "/v1/cmd?dev=phone").await?, "HTTP/1.1 401 Unauthorized");
        assert_eq!(post(&fixture, token, "/v1/poll").await?, "HTTP/1.1 401 Unauthorized");
    }
    let second = await_condition("a later token is taken", WELCOME_AGAIN_WITHIN, async || {
        let token = dated_token(&fixture, "alice").map_err(|error| error.to_string())?;
        match fixture.authenticate(&token, "phone").await {
            Ok((_, None)) => Ok(token),
            other => Err(format!("{other:?}")),
        }
    })
    .await?;

    let file = data.with_file_name("alice.jsonl");
    let path = file.to_string_lossy().into_owned();
    run(&data, &["users", "export", "alice", "--out", &path]).await?;
    assert!(chatctl(&["users", "verify", &path]).await?.status.success());
    let written = std::fs::read_to_string(&file)?;
    let of = |kind: &str| written.lines().filter(|line| line.starts_with(&format!("{{\"{kind}\":"))).count();
    // Two messages with each peer, two in the group, and alice's message in the group that she left.
    assert_eq!(
        (of("device"), of("conversation"), of("member"), of("message")),
        (1, PEERS + 2, 2, 2 * PEERS + 3),
        "{written}"
    );
    assert!(written.contains("said and gone") && written.contains("\"left\":true"), "{written}");
    std::fs::write(&file, &written[..written.len() / 2])?;
    assert!(!chatctl(&["users", "verify", &path]).await?.status.success(), "half a file");

    let witness = fixture.open("peer1", "laptop", 1).await?;
    let erasure = run(&data, &["users", "erase", "alice", "--yes"]);
    let (report, (kept_for, meanwhile)) = tokio::try_join!(erasure, watch_erasure(&fixture, witness))?;
    assert!(kept_for > IN_FLIGHT_MAX, "erased after {kept_for:?}, when a message could still come");
    assert_eq!(fixture.authenticate(&meanwhile, "phone").await?.1, Some(4403), "no token from the wait lets alice in");
    assert!(report.contains(&format!("{} conversations, {} messages", PEERS + 2, PEERS + 2)), "{report}");
    assert_eq!(fixture.authenticate(&second, "phone").await?.1, Some(4403), "what was issued since is refused, too");
    std::fs::remove_file(&file)?;
    run(&data, &["users", "export", "alice", "--out", &path]).await?;
    assert_eq!(std::fs::read_to_string(&file)?.lines().count(), 2, "a header and an end");

    for peer in 0..PEERS {
        let mut peer = fixture.open(&format!("peer{peer}"), "phone", peer).await?;
        let page = peer.request(json!({"t": "hist", "conv": with_alice(&peer)?})).await?;
        let deleted: Vec<_> =
            page["msgs"].as_array().into_iter().flatten().map(|message| &message["deleted"]).collect();
        assert_eq!(deleted, [&Value::Null, &json!(true)], "{page}");
    }
    let mut creator = fixture.open("peer0", "phone", 0).await?;
    let members = creator.request(json!({"t": "members", "conv": group})).await?;
    assert_eq!(members["members"].as_array().map(Vec::len), Some(1), "{members}");

    let mut again = await_condition("somebody of the same name signs up", WELCOME_AGAIN_WITHIN, async || {
        let token = dated_token(&fixture, "alice").map_err(|error| error.to_string())?;
        let client = fixture.connect(1).await.map_err(|error| error.to_string())?;
        Session::open(client, &token, "phone", None).await.map_err(|error| error.to_string())
    })
    .await?;
    assert_eq!(again.snapshot()["convs"], json!([]));
    creator.send_to("alice", "welcome").await?;
    assert_eq!((&again.event().await?["k"], &again.event().await?["body"]), (&json!("conv"), &json!("welcome")));
    cluster.finish().await
}

/// Exchanges messages in direct conversations and in two groups. Returns the group in which alice stays.
async fn exchange_messages(fixture: &Fixture, alice: &mut Session) -> anyhow::Result<String> {
    for n in 0..PEERS {
        let name = format!("peer{n}");
        let mut peer = fixture.open(&name, "phone", n).await?;
        peer.send_to("alice", "for alice").await?;
        let response = alice.send_to(&name, "a secret").await?;
        alice.request(json!({"t": "react", "conv": response["conv"], "cseq": 1, "key": "👍", "on": true})).await?;
    }
    let mut creator = fixture.open("peer0", "laptop", 0).await?;
    let mut groups = Vec::new();
    for name in ["stays", "goes"] {
        let created = creator.request(json!({"t": "mk", "mid": mid(), "name": name, "users": ["alice"]})).await?;
        let group = created["conv"].as_str().unwrap_or_default().to_owned();
        let sent = alice.request(to_conversation(&group, &mid(), "said and gone")).await?;
        anyhow::ensure!(sent["t"] == "ok", "{sent}");
        groups.push(group);
    }
    creator.request(to_conversation(&groups[0], &mid(), "for all")).await?;
    alice.request(json!({"t": "leave", "conv": groups[1]})).await?;
    // Waits until all deliveries to alice have arrived and her device is recorded.
    alice.event_of("member").await?;
    tokio::time::sleep(Duration::from_secs(1)).await;
    Ok(groups.remove(0))
}

/// Returns how long a peer still sees alice's message, and a token for alice that was issued late in that period.
async fn watch_erasure(fixture: &Fixture, mut peer: Session) -> anyhow::Result<(Duration, String)> {
    let (began, conversation) = (Instant::now(), with_alice(&peer)?);
    let mut token = String::new();
    await_condition("alice's message is deleted", ERASED_WITHIN, async || {
        if began.elapsed() < IN_FLIGHT_MAX {
            token = dated_token(fixture, "alice").map_err(|error| error.to_string())?;
        }
        let page = peer.request(json!({"t": "hist", "conv": conversation})).await.map_err(|error| error.to_string())?;
        if page["msgs"][1]["deleted"] == true { Ok(()) } else { Err(page.to_string()) }
    })
    .await?;
    Ok((began.elapsed(), token))
}

/// The ID of the conversation with alice in a peer's snapshot.
fn with_alice(peer: &Session) -> anyhow::Result<String> {
    let snapshot = peer.snapshot();
    let found = snapshot["convs"].as_array().into_iter().flatten().find(|known| known["with"] == "alice");
    found.and_then(|known| known["conv"].as_str()).map(str::to_owned).ok_or_else(|| anyhow::anyhow!("{snapshot}"))
}

/// The status line of the response to a command without a session, or to a poll.
async fn post(fixture: &Fixture, token: &str, path: &str) -> anyhow::Result<String> {
    let address = fixture.gateways[1].address;
    let body = json!({"tok": token, "dev": "phone", "cmds": [{"t": "convs", "id": 1}]});
    let body = if path.starts_with("/v1/cmd") { json!({"cmds": body["cmds"]}) } else { body }.to_string();
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    Ok(response.lines().next().unwrap_or_default().to_owned())
}

/// A token with `iat`, as issuers that support revocation create it.
fn dated_token(fixture: &Fixture, user: &str) -> anyhow::Result<String> {
    let mut claims = token::claims(user);
    claims["iat"] = token::now_s().into();
    token::sign(Algorithm::HS256, &fixture.key, &claims)
}

async fn run(data: &Path, arguments: &[&str]) -> anyhow::Result<String> {
    let data = data.to_string_lossy();
    let output = chatctl(&[arguments, &["--data", &data]].concat()).await?;
    let stdout = String::from_utf8(output.stdout)?;
    anyhow::ensure!(output.status.success(), "{arguments:?}: {stdout}{}", String::from_utf8_lossy(&output.stderr));
    Ok(stdout)
}

async fn chatctl(arguments: &[&str]) -> anyhow::Result<Output> {
    Ok(Command::new(Chatctl::find()?.path()).args(arguments).kill_on_drop(true).output().await?)
}
