//! `promote`: makes a guest the owner of its stores and of the outside world.

use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use cell_types::custody::Promotion;
use operator_terminal::output::print_line;
use tokio::time::{Instant, sleep};

use crate::{Cells, reason};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const FOLLOW_TIMEOUT: Duration = Duration::from_secs(60);

/// # Errors
/// If no cell serves, if a store cannot be written, or if a replica stays a guest.
pub async fn run(mut cells: impl Cells) -> anyhow::Result<()> {
    let statuses = cells.statuses().await?;
    let leader = statuses.iter().find(|(_, status)| status.role == cell_types::Role::Leader);
    let client = leader.and_then(|(replica, _)| cells.client(replica));
    let client = client.with_context(|| format!("no cell has a leader; see `{}`", cells.status_command()))?;
    client.promote(Promotion::TakeStores).await.map_err(|error| anyhow!(reason(error)))?;
    let deadline = Instant::now() + FOLLOW_TIMEOUT;
    // The planner records the promotion, and then tells the other replicas.
    while let Some((guest, _)) = cells.statuses().await?.into_iter().find(|(_, it)| it.durability.standing.is_guest()) {
        let status = cells.status_command();
        ensure!(Instant::now() < deadline, "the stores are taken, but {guest} is still a guest; see `{status}`");
        sleep(POLL_INTERVAL).await;
    }
    print_line(format_args!("{} owns its stores, and sends notifications and events", cells.cluster()))?;
    Ok(())
}
