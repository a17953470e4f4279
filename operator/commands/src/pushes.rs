//! `users pushes`: lists and retries the notifications that no provider accepted.

use cell_admin::users::{DeadPush, Leaders, UserStep};
use operator_terminal::amount::counted;
use operator_terminal::output::print_line;

use crate::cli::PushesArgs;
use crate::homes::{Cells, Homes};

pub(super) async fn pushes(mut homes: Homes<impl Cells>, args: &PushesArgs) -> anyhow::Result<()> {
    let user = &args.user;
    let dead: Vec<DeadPush> = homes.step(user, UserStep::DeadPushes).await?;
    for push in &dead {
        let minutes = crate::now().since(push.at).as_secs() / 60;
        print_line(format_args!("{}  {minutes} min ago  {}", push.device, push.why))?;
    }
    let count = counted(u32::try_from(dead.len())?, "notification");
    if !args.replay || dead.is_empty() {
        print_line(format_args!("{count} failed permanently"))?;
        return Ok(());
    }
    homes.step::<()>(user, UserStep::ReplayPushes).await?;
    print_line(format_args!(
        "{count} queued for retry, except for messages that are already delivered or more than a day old"
    ))?;
    print_line(format_args!(
        "later unacknowledged notifications are resent too; only the five newest conversations are pushed"
    ))?;
    Ok(())
}
