//! Transfers leadership when heartbeats are acknowledged only after their lease has expired (ADR 0044). Such a leader
//! accepts no writes, but its followers still receive its heartbeats and elect no other leader.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{Inner, Running};

const PERIOD: Duration = Duration::from_millis(200);

/// Longer than a stall of the machine, or a lost packet.
const LATE_MAX: Duration = Duration::from_secs(2);

/// Runs until it is dropped. It is separate from the leader's other background tasks, which wait for writes.
pub(super) async fn run(inner: Arc<Inner>, running: Arc<Running>) {
    let lease = inner.options.election.1;
    // Since when every poll has shown an expired lease, and the last acknowledgement at that time.
    let mut late = None;
    loop {
        sleep(PERIOD).await;
        let acked = running.metrics().last_quorum_acked.map(|at| at.into_inner());
        let Some(acked) = acked.filter(|at| openraft::Instant::elapsed(at) > lease) else {
            late = None;
            continue;
        };
        let (since, first) = *late.get_or_insert((Instant::now(), acked));
        // If there are no responses at all, the other voters start an election by themselves.
        if since.elapsed() >= LATE_MAX && acked != first {
            late = None;
            tracing::warn!(
                ?lease,
                "the other voters respond too slowly to renew the leader lease; transferring leadership"
            );
            if let Err(error) = inner.transfer_leadership(None).await {
                tracing::warn!(%error, "failed to transfer leadership");
            }
        }
    }
}
