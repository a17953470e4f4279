//! `chatctl chat`: a client of the local cluster, for a terminal or a pipe.

use std::process::ExitCode;

use anyhow::Context;

use crate::chat;
use crate::cli::ChatArgs;
use crate::local::user_token;

/// A fixed device ID, because each user has one outbox in the data directory.
const DEVICE: &str = "chatctl";

pub(crate) fn run(args: ChatArgs) -> anyhow::Result<ExitCode> {
    let runtime = super::runtime()?;
    let result = runtime.block_on(run_chat(args));
    // A blocking read of the terminal cannot be cancelled, and must not keep the process alive.
    runtime.shutdown_background();
    result.map(|()| ExitCode::SUCCESS)
}

async fn run_chat(args: ChatArgs) -> anyhow::Result<()> {
    let (dir, cluster) = super::existing(&args.data)?.ok_or(user_token::Error::NoCluster)?;
    let client = super::session::client(&dir, &cluster, &args.user, DEVICE)?;
    let outbox = dir.outbox(&args.user);
    let folder = outbox.parent().expect("an outbox lies in a folder");
    std::fs::create_dir_all(folder).with_context(|| format!("failed to create {}", folder.display()))?;
    let (client, updates) = client.outbox(outbox).start().await?;
    chat::run(client, updates, args.user, args.to).await
}
