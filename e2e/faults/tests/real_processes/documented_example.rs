//! The Rust client's examples, run against a real cluster.

use std::time::Duration;

use anyhow::Context;
use cell_client::{Client, Cseq, Update, Updates, UserId};
use e2e_kit::chatctl::Chatctl;
use e2e_kit::status::Replica;
use e2e_kit::{LocalCluster, Options};
use tokio::process::Command;
use tokio::time::timeout;

/// Connecting, storing a message and receiving its event each take far less than a second.
const EXAMPLE_LIMIT: Duration = Duration::from_secs(15);

#[tokio::test]
async fn the_client_s_example_sends_a_message_and_sees_it_arrive() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options::default()).await?;
    let printed = say_hello(&mut cluster).await?;
    assert!(printed.contains("stored as message 1 of ") && printed.contains("alice: hello"), "{printed}");
    timeout(EXAMPLE_LIMIT, the_bot_replies(&mut cluster)).await.context("the bot says nothing")??;
    cluster.finish().await
}

/// The bot replies to messages that were sent before and after it connected.
async fn the_bot_replies(cluster: &mut LocalCluster) -> anyhow::Result<()> {
    let url = format!("ws://{}/v1/ws", cluster.follower().await?.client);
    let alice = Client::builder("laptop".parse()?).url(&url).token(token(cluster, "alice").await?).start().await?;
    let (client, mut updates) = alice;
    let echo: UserId = "echo".parse()?;
    let before = client.send(echo.clone(), "anybody there?").await?.await?;

    let mut bot = Command::new(env!("CARGO_BIN_EXE_bot"));
    let _bot = bot.arg(&url).arg(token(cluster, "echo").await?).kill_on_drop(true).spawn()?;
    assert_eq!(next_reply(&mut updates, &echo).await?, ("anybody there?".to_owned(), before.cseq));

    let after = client.send(echo.clone(), "still there?").await?.await?;
    assert_eq!(next_reply(&mut updates, &echo).await?, ("still there?".to_owned(), after.cseq));
    Ok(())
}

/// The next message from this user, and the `cseq` that it replies to.
async fn next_reply(updates: &mut Updates, from: &UserId) -> anyhow::Result<(String, Cseq)> {
    while let Some(update) = updates.next().await {
        if let Update::Message(message) = update
            && message.from == *from
        {
            return message.body_as().zip(message.re).with_context(|| format!("{message:?} is no answer"));
        }
    }
    anyhow::bail!("alice's client has ended")
}

async fn token(cluster: &LocalCluster, user: &str) -> anyhow::Result<String> {
    let mut chatctl = Command::new(Chatctl::find()?.path());
    let token = chatctl.args(["token", user, "--data"]).arg(cluster.data()).output().await?;
    anyhow::ensure!(token.status.success(), "no token: {}", String::from_utf8_lossy(&token.stderr));
    Ok(String::from_utf8(token.stdout)?.trim().to_owned())
}

/// Sends a greeting from Alice to Bob through a follower, and returns the example's output.
pub(crate) async fn say_hello(cluster: &mut LocalCluster) -> anyhow::Result<String> {
    let follower = cluster.follower().await?;
    say_hello_through(cluster, &follower).await
}

pub(crate) async fn say_hello_through(cluster: &LocalCluster, gateway: &Replica) -> anyhow::Result<String> {
    let token = token(cluster, "alice").await?;
    let mut example = Command::new(env!("CARGO_BIN_EXE_hello"));
    example.arg(format!("ws://{}/v1/ws", gateway.client)).arg(token).arg("bob").kill_on_drop(true);
    let output = timeout(EXAMPLE_LIMIT, example.output()).await.context("the example did not end")??;
    let printed = String::from_utf8(output.stdout)?;
    anyhow::ensure!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    Ok(printed)
}
