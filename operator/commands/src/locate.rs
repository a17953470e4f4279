//! `users locate`: prints a user's home cell, which is where troubleshooting starts.

use anyhow::Context;
use cell_admin::users::{Leaders, UserDetails, UserStep};
use operator_terminal::output::print_line;

use crate::cli::LocateArgs;
use crate::homes::{Cells, Homes};

pub(super) async fn locate(mut homes: Homes<impl Cells>, args: &LocateArgs) -> anyhow::Result<()> {
    let (user, key) = (&args.user, args.user.placement());
    // Makes a call that only the owner serves, because a deposed leader may still list the range.
    let response = homes.step::<UserDetails>(user, UserStep::Describe { after: None }).await;
    response.with_context(|| format!("failed to find the home cell of {user}"))?;
    let (cell, leader) = homes.home_of(key).expect("it has just answered");
    print_line(format_args!("{user} has the key {key} and is at home in {cell}, whose leader is {leader}"))?;
    Ok(())
}
