//! What `chatctl` and `kubectl chat` share. The commands that call the replicas themselves are here whole: `users`, `backup`, `cold`, `files`,
//! `compact` and the checks of `restore`. For the others, this crate has the arguments and the waiting, and each program submits the
//! request to its own planner.

// `println!` panics on a closed pipe, and `operator_terminal::output::print_line` does not.
#![warn(clippy::print_stdout)]

pub mod api_keys;
pub mod args;
pub mod backup;
mod cli;
pub mod cold;
pub mod compact;
mod erase;
mod export;
mod file;
pub mod files;
mod homes;
mod leaders;
mod locate;
pub mod promote;
mod pushes;
pub mod restore;
mod revoke;
mod search;
pub mod status;
pub mod waiting;

use std::time::{SystemTime, UNIX_EPOCH};

use cell_types::Timestamp;
use operator_terminal::output::print_line;

pub use cli::UsersCommand;
pub use erase::repeat_erasure;
pub use homes::Cells;

use cli::VerifyArgs;
use homes::Homes;

/// Carries out a command. `cells` is called only if the command needs a cluster, and nothing is done if it returns
/// `None`.
///
/// # Errors
/// If the cells are unreachable or refuse a call, or if a file is invalid.
pub async fn run<C: Cells>(
    command: UsersCommand,
    cells: impl AsyncFnOnce() -> anyhow::Result<Option<C>>,
) -> anyhow::Result<Outcome> {
    if let UsersCommand::Verify(args) = &command {
        return verify(args).map(|()| Outcome::Done);
    }
    let Some(cells) = cells().await? else { return Ok(Outcome::NoCluster) };
    let homes = Homes::new(cells);
    match command {
        UsersCommand::Locate(args) => locate::locate(homes, &args).await?,
        UsersCommand::Revoke(args) => revoke::revoke(homes, &args).await?,
        UsersCommand::Export(args) => export::export(homes, &args).await?,
        UsersCommand::Verify(_) => {}
        UsersCommand::Erase(args) => erase::erase(homes, &args).await?,
        UsersCommand::Pushes(args) => pushes::pushes(homes, &args).await?,
    }
    Ok(Outcome::Done)
}

/// Whether a command was carried out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// No cluster is running.
    NoCluster,
}

fn verify(args: &VerifyArgs) -> anyhow::Result<()> {
    let (user, counts) = file::verify(&args.file)?;
    print_line(format_args!("{} is complete: {user}, {}", args.file.display(), file::summary(counts)))?;
    Ok(())
}

/// A conflict is already a sentence for the administrator.
fn reason(error: cell_admin::client::Error) -> String {
    match error {
        cell_admin::client::Error::Refused(cell_admin::Refusal::Conflict(why)) => why,
        error => error.to_string(),
    }
}

/// A progress milestone, so that a pipe gets one line per hundred conversations.
fn milestone(conversations: u64) -> String {
    if conversations < 100 { String::new() } else { (conversations / 100).to_string() }
}

#[expect(clippy::disallowed_methods, reason = "commands run on a real machine only")]
fn now() -> Timestamp {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp::from_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
