//! The arguments of the commands that each program submits to its own planner.

use std::time::Duration;

use cell_types::{CellName, KeyRange, UserId};
use clap::Args;
use operator_terminal::duration;

#[derive(Debug, Args)]
pub struct TokenArgs {
    /// User id
    pub user: UserId,
    /// Lifetime of the token, from 1s to 366d: for example 30s, 15m, 1h or 7d
    #[arg(long, default_value = "1h", value_parser = duration::parse)]
    pub ttl: Duration,
}

#[derive(Debug, Args)]
pub struct ScaleArgs {
    /// Desired number of cells
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub cells: u32,
    /// Return once the request is accepted
    #[arg(long)]
    pub no_wait: bool,
}

#[derive(Debug, Args)]
pub struct DrainArgs {
    /// The cell to drain, for example c1
    pub cell: CellName,
    /// Let the cell receive ranges again
    #[arg(long)]
    pub undo: bool,
    /// Return once the request is accepted
    #[arg(long)]
    pub no_wait: bool,
}

#[derive(Debug, Args)]
pub struct MoveArgs {
    /// Hash range in hexadecimal; the end is exclusive, and the whole space is 0-10000000000000000
    #[arg(value_name = "START-END")]
    pub range: KeyRange,
    /// Destination cell
    #[arg(long, value_name = "CELL")]
    pub to: CellName,
    /// Return once the request is accepted
    #[arg(long)]
    pub no_wait: bool,
}

#[derive(Debug, Args)]
pub struct RebalanceArgs {
    /// Print the planned moves without running them
    #[arg(long)]
    pub dry_run: bool,
    /// Cancel the running rebalance; a move in progress still completes
    #[arg(long, conflicts_with = "dry_run")]
    pub cancel: bool,
}

#[derive(Debug, Args)]
pub struct RotateFlags {
    /// After a leak: also revoke all previous values at once. For the token key, every client must get a new token
    #[arg(long)]
    pub now: bool,
    /// Like --now, but keep the latest value instead of generating one
    #[arg(long, conflicts_with = "now")]
    pub revoke_previous: bool,
    /// Return once the request is accepted
    #[arg(long)]
    pub no_wait: bool,
}

impl RotateFlags {
    /// Whether the previous values end at once.
    pub fn revokes(&self) -> bool {
        self.now || self.revoke_previous
    }
}
