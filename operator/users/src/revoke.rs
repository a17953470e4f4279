//! `users revoke`: revokes all tokens that were issued to a user so far.

use anyhow::bail;
use operator_show::output::say;

use crate::cli::RevokeArgs;
use crate::homes::{Cells, Homes};
use crate::note::Noted;

pub(super) async fn revoke(mut homes: Homes<impl Cells>, args: &RevokeArgs) -> anyhow::Result<()> {
    let (user, device) = (&args.user, args.device.as_ref());
    let before =
        match homes.ask(user.placement(), async |home| Noted::of(home.revoke_tokens(user, device).await)).await? {
            Noted::Stored(before) => before,
            Noted::NotStored(why) => bail!("{why}"),
        };
    let whose = device.map_or_else(|| user.to_string(), |device| format!("{user} on {device}"));
    let seconds = before.since(crate::now()).as_millis().div_ceil(1_000);
    say(format_args!(
        "revoked: all tokens issued so far to {whose}; tokens issued {seconds} s from now or later are accepted"
    ))?;
    Ok(())
}
