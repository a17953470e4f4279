//! `chatctl recover`: the older form of `restore --from REPLICA`.

use std::process::ExitCode;

use operator_commands::args::RecoverArgs;
use planner::recovery::Order;
use planner::restore::order_of_recover;

use super::restore::{WaitFor, restore};
use crate::cli::DataArgs;

pub(crate) fn run(args: &RecoverArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let order = Order { from: args.from.clone(), empty: args.empty.clone(), without: args.without.clone() };
    let wait_for = if args.no_wait { WaitFor::Accepted } else { WaitFor::Done };
    super::runtime()?.block_on(restore(data, wait_for, |view| order_of_recover(&view.observed, &args.cell, &order)))
}
