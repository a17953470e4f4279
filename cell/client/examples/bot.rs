//! An echo bot: `bot <ws://host:port/v1/ws> <token>`.

use cell_client::{Client, Update};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [url, token] = std::env::args().skip(1).collect::<Vec<_>>().try_into().map_err(|_| "usage: bot URL TOKEN")?;
    let (client, mut updates) = Client::builder("bot".parse()?).url(url).token(token).start().await?;
    let mut me = None;
    while let Some(update) = updates.next().await {
        let mut incoming = Vec::new();
        match update {
            Update::Connected { user, .. } => me = Some(user),
            // Messages from before the first connection arrive in the snapshot, not as events. A reply marks them as
            // read.
            Update::Reset { conversations, .. } => {
                for chat in conversations {
                    incoming.extend(chat.last.into_iter().filter(|m| m.cseq > chat.read));
                }
            }
            Update::Message(m) => incoming.push(m),
            Update::Stopped { why, .. } => return Err(why.into()),
            _ => {}
        }
        // Ignore replies, or two bots would echo each other forever.
        for m in incoming.iter().filter(|m| Some(&m.from) != me.as_ref() && m.re.is_none()) {
            if let Some(text) = m.body_as::<String>() {
                drop(client.reply(m.conversation, m.cseq, &text).await?);
            }
        }
    }
    Ok(())
}
