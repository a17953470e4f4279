//! The Rust client's files, search, threads and mentions, against a real cluster.

use anyhow::Context;
use cell_client::{Message, Search, Update, Updates, UserId};
use cell_types::Level;
use e2e_kit::{HEAL_LIMIT, LocalCluster};
use serde_json::json;
use tokio::time::timeout;

const FILE_LEN: usize = 3_000_000;

#[tokio::test]
async fn the_rust_client_sends_a_file_and_finds_messages() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    cluster.wait_level(Level::OLDEST).await?;
    let (follower, leader) = (cluster.follower().await?, cluster.leader().await?);
    let to: UserId = "bob".parse()?;
    let (alice, _) = cluster.connect(&"alice".parse()?, &follower).await?;
    let (bob, mut updates) = cluster.connect(&to, &leader).await?;

    let data: Vec<u8> = (0..=250).cycle().take(FILE_LEN).collect();
    let file = alice.upload(to.clone(), "größe.bin", FILE_LEN as u64, &data[..], |_| {}).await?;
    let body = json!({"text": "The REPORT", "mentions": ["bob"], "files": [file.reference()]});
    let sent = alice.send_files(to.clone(), None, &body, &[file.id]).await?.await?;
    let message = timeout(HEAL_LIMIT, next_message(&mut updates)).await?.context("bob's client has stopped")?;
    let mut copy = Vec::new();
    let download = bob.download(message.conversation, message.files()[0].id, &mut copy, |_| {}).await?;
    assert!(copy == data && download.name == "größe.bin", "{download:?}");

    for text in ["a second report", "thanks"] {
        bob.reply(sent.conversation, sent.cseq, text).await?.await?;
    }
    let texts = |messages: Vec<Message>| messages.iter().filter_map(Message::text).collect::<Vec<_>>();
    let search = Search::everywhere().text("report").limit(1);
    let first = bob.search(&search, None).await?;
    let second = bob.search(&search, first.next).await?;
    assert_eq!([texts(first.messages), texts(second.messages)], [["a second report"], ["The REPORT"]]);
    assert_eq!(texts(alice.thread(sent.conversation, sent.cseq).await?), ["a second report", "thanks"]);
    assert_eq!(texts(bob.search(&Search::everywhere().mentioning(to), None).await?.messages), ["The REPORT"]);

    alice.delete(sent.conversation, sent.cseq).await?;
    let gone = bob.download_url(sent.conversation, file.id).await.err().and_then(|error| error.refusal());
    assert_eq!(gone.map(|refusal| refusal.name).as_deref(), Some("not_found"));
    cluster.finish().await
}

async fn next_message(updates: &mut Updates) -> Option<Message> {
    loop {
        if let Update::Message(message) = updates.next().await? {
            return Some(message);
        }
    }
}
