//! `chatctl send`: sends one direct message to the local cluster and waits for its acknowledgement.

use std::fs::File;
use std::io::Read;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use cell_client::{Builder, Sent, to_body};
use cell_types::{Body, UserId};
use operator_terminal::output::print_line;
use tokio::time::timeout;

use crate::cli::SendArgs;
use crate::local::data_dir::DataDir;

/// Differs from the device of `chatctl chat`, whose session it would replace.
const DEVICE: &str = "chatctl-send";

/// The protocol's limit for a body. Standard input is not read beyond it.
const INPUT_LEN_MAX: u64 = 64 << 10;

/// Long enough for a failover, or for a cluster that is still starting.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) fn run(args: SendArgs) -> anyhow::Result<ExitCode> {
    let text = args.text.map_or_else(read_input, Ok)?;
    ensure!(!text.is_empty(), "the message is empty");
    let body = to_body(&text)?;
    let runtime = super::runtime()?;
    let is_running = runtime.block_on(super::observe(&args.data))?.is_some();
    let Some((dir, cluster)) = super::existing(&args.data)?.filter(|_| is_running) else {
        super::print_not_running(&args.data);
        return Ok(ExitCode::from(super::EXIT_NOT_RUNNING));
    };
    let client = super::session::client(&dir, &cluster, &args.user, DEVICE)?;
    let _lock = lock_device(&dir, &args.user)?;
    let sent = runtime.block_on(send(client, args.to, body))?;
    print_line(format_args!("stored as message {} of conversation {}", sent.cseq, sent.conversation))?;
    Ok(ExitCode::SUCCESS)
}

fn read_input() -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    std::io::stdin().take(INPUT_LEN_MAX + 1).read_to_end(&mut bytes).context("failed to read standard input")?;
    ensure!(bytes.len() as u64 <= INPUT_LEN_MAX, "the message is longer than 64 KiB");
    let text = String::from_utf8(bytes).context("the message is not UTF-8")?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

/// A device has one session at a time, so concurrent sends of one user take turns.
fn lock_device(dir: &DataDir, user: &UserId) -> anyhow::Result<File> {
    let path = dir.outbox(user).with_extension("send-lock");
    let lock = || {
        std::fs::create_dir_all(path.parent().expect("an outbox is in a directory"))?;
        let file = File::create(&path)?;
        file.lock().map(|()| file)
    };
    lock().with_context(|| format!("failed to lock {}", path.display()))
}

async fn send(client: Builder, to: UserId, body: Body) -> anyhow::Result<Sent> {
    // Without its event stream, the client acknowledges incoming events by itself.
    let (client, _) = client.start().await?;
    let answer = timeout(ANSWER_TIMEOUT, async { client.send_body(to.into(), body).await?.await }).await;
    client.close().await;
    let seconds = ANSWER_TIMEOUT.as_secs();
    let unknown = || format!("no acknowledgement within {seconds} s, so the message may or may not be stored");
    Ok(answer.ok().with_context(unknown)??)
}
