//! `chatctl rotate`: replaces a key file of the local cluster, and waits until `up` has rolled the value out.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use operator_terminal::output::print_line;
use tokio::time::{Instant, sleep};

use crate::cli::{DataArgs, RotateArgs};
use crate::local::keys::describe;
use crate::local::lock::{Holder, holder_of};
use crate::local::user_token::Error::NoCluster;

const POLL_PERIOD: Duration = Duration::from_millis(200);

/// A replica that does not answer delays a rotation by two minutes.
const WAIT_MAX: Duration = Duration::from_secs(180);

pub(crate) fn run(args: &RotateArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(rotate(args, data))
}

async fn rotate(args: &RotateArgs, data: &DataArgs) -> anyhow::Result<ExitCode> {
    let (dir, _) = super::existing(data)?.context(NoCluster)?;
    let (key, name) = (args.key, args.key.name());
    if !args.flags.revoke_previous {
        key.replace(&dir)?;
    }
    if args.flags.revokes() {
        key.revoke_previous(&dir)?;
    }
    let began = Instant::now();
    let outcome = loop {
        let rotation = key.read(&dir)?;
        if holder_of(&dir)? == Holder::Unlocked {
            break "the change takes effect at the next `chatctl up`";
        }
        if args.flags.no_wait || rotation.is_settled() {
            break describe(&rotation);
        }
        ensure!(began.elapsed() < WAIT_MAX, "not all replicas have loaded the change to {name}; see `chatctl status`");
        sleep(POLL_PERIOD).await;
    };
    print_line(format_args!("{name}: {outcome}"))?;
    Ok(ExitCode::SUCCESS)
}
