//! The command line: arguments, and one function for each command.

mod arguments;
mod chat;
mod cluster;
mod compare;
mod group;

pub(crate) use arguments::Arguments;
use arguments::{Command, Program};

/// Whether a run upheld all guarantees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Passed,
    Failed,
}

impl Verdict {
    fn of(violations: &e2e_load::check::Violations) -> Self {
        if violations.is_empty() { Self::Passed } else { Self::Failed }
    }
}

/// Runs the command.
pub(crate) fn run(arguments: Arguments) -> anyhow::Result<Verdict> {
    match arguments.command {
        Program::Case(case) => case.run().map(|()| Verdict::Passed),
        // A single thread leaves the second core to the servers. More connections are served by more processes.
        Program::Load(command) => {
            tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(generate(*command))
        }
    }
}

async fn generate(command: Command) -> anyhow::Result<Verdict> {
    match command {
        Command::Chat(arguments) => Box::pin(chat::chat(&arguments)).await,
        Command::Group(arguments) => Box::pin(group::group(&arguments)).await,
        Command::Compare(arguments) => Box::pin(compare::compare(arguments)).await,
        Command::Nats(arguments) => Box::pin(compare::nats(arguments)).await,
        Command::Worker => {
            Box::pin(e2e_load::processes::worker::work()).await?;
            Ok(Verdict::Passed)
        }
    }
}

/// Prints a report as text or as JSON.
fn print(report: &(impl std::fmt::Display + serde::Serialize), json: bool) -> anyhow::Result<()> {
    if json {
        println!("{}", serde_json::to_string_pretty(report)?);
    } else {
        print!("{report}");
    }
    Ok(())
}
