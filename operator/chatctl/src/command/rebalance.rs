//! `chatctl rebalance`: starts, previews or cancels a one-time rebalance.

use std::process::ExitCode;

use operator_commands::args::RebalanceArgs;
use operator_terminal::output::print_line;
use planner::rebalance;

use super::{EXIT_NOT_RUNNING, print_accepted, request};
use crate::cli::DataArgs;
use crate::local::control::Request;
use crate::local::view::View;

pub(crate) fn run(args: &RebalanceArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let runtime = super::runtime()?;
    if args.cancel { runtime.block_on(cancel(data)) } else { runtime.block_on(run_rebalance(args, data)) }
}

async fn cancel(data: &DataArgs) -> anyhow::Result<ExitCode> {
    if request::submit(data, &Request::CancelRebalance, "").await?.is_none() {
        return Ok(ExitCode::from(EXIT_NOT_RUNNING));
    }
    print_line("rebalance cancelled; moves in progress will finish, and `balance: automatic` is not affected")?;
    Ok(ExitCode::SUCCESS)
}

async fn run_rebalance(args: &RebalanceArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let actions: Option<Vec<String>> = if args.dry_run {
        let view = super::observe(data).await?;
        if view.is_none() {
            super::print_not_running(data);
        }
        view.map(|View { cluster, desired, observed, .. }| {
            let actions = cluster.moves.merge_into(rebalance(&desired, &observed), &desired, &observed);
            actions.iter().map(ToString::to_string).collect()
        })
    } else {
        request::submit(data, &Request::Rebalance, "").await?
    };
    let Some(actions) = actions else { return Ok(ExitCode::from(EXIT_NOT_RUNNING)) };
    if actions.is_empty() {
        print_line("nothing to do: no move would improve the balance")?;
        return Ok(ExitCode::SUCCESS);
    }
    print_line(actions.join("\n"))?;
    if args.dry_run { Ok(ExitCode::SUCCESS) } else { print_accepted() }
}
