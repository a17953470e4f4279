//! `users revoke`: revokes all tokens that were issued to a user so far.

use cell_admin::users::{BackupNote, Leaders, UserStep};
use cell_types::Timestamp;
use operator_terminal::output::print_line;

use crate::cli::RevokeArgs;
use crate::homes::{Cells, Homes};

pub(super) async fn revoke(mut homes: Homes<impl Cells>, args: &RevokeArgs) -> anyhow::Result<()> {
    let (user, device) = (&args.user, args.device.as_ref());
    let (before, note): (Timestamp, _) = homes.step(user, UserStep::RevokeTokens { device: device.cloned() }).await?;
    if let BackupNote::Missing(why) = note {
        anyhow::bail!("{why}; run the command again");
    }
    let subject = device.map_or_else(|| user.to_string(), |device| format!("{user} on {device}"));
    let seconds = before.since(crate::now()).as_millis().div_ceil(1_000);
    print_line(format_args!(
        "revoked: all tokens issued so far to {subject}; tokens issued {seconds} s from now or later are accepted"
    ))?;
    Ok(())
}
