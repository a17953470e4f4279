//! The reply path from a home to the sessions of one gateway.

use std::time::Duration;

use cell_gateway::home::FromHome;
use tokio::time::{sleep, timeout};

/// The poll interval for a congested sink. A fast network takes about as long to drain it.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A link that is congested for this long is dead, or its gateway is about to time the command out.
const CONGESTED_MAX: Duration = Duration::from_secs(8);

/// One gateway's connection to this home: unique for the life of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// Receives a home's messages for a gateway's sessions.
pub trait ReplySink: Send + Sync + 'static {
    /// Never blocks. The queue is bounded by the sessions' windows and unanswered commands.
    fn push(&self, message: FromHome);

    /// Whether so much is queued that mailbox events and snapshots must wait. A sink that returns true calls
    /// [`super::Home::catch_up_link`] when the congestion ends.
    fn is_congested(&self) -> bool {
        false
    }
}

/// Waits while the sink is congested. Returns false on a timeout.
pub(super) async fn wait_for_capacity(sink: &dyn ReplySink) -> bool {
    let capacity = async {
        while sink.is_congested() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(CONGESTED_MAX, capacity).await.is_ok()
}
