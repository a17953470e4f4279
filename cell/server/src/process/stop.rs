//! Graceful shutdown: refuses new clients, transfers leadership, asks clients to reconnect elsewhere, and flushes all
//! data.

use std::num::NonZeroU32;
use std::time::Duration;

use cell_gateway::Gateway;
use cell_raft::Replica;
use futures_util::FutureExt;
use tokio::time::{sleep, timeout};

use crate::common::health::Health;

/// Another voter takes over within an election timeout. A cell of one replica has no voter to transfer leadership to.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// Clients are asked to disconnect at a random moment within this time.
const DISCONNECT_WITHIN: Duration = Duration::from_secs(3);

/// The time limit for the last client to disconnect.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// The time to write and sync a checkpoint's worth of rows.
const FLUSH_MAX: Duration = Duration::from_secs(3);

/// A load balancer needs a moment to notice that this replica accepts no more clients, and a client that left sooner
/// might be sent here again. kube-proxy alone may wait for a second between two changes (`minSyncPeriod`).
const BALANCER_DELAY: Duration = Duration::from_secs(3);

/// The extra wait after the moment at which the last client was due to disconnect.
const LAST_CLIENT_MAX: Duration = Duration::from_secs(2);

/// Prepares a planned shutdown: transfers leadership and disconnects clients, `rate` per second on average. It takes
/// their number divided by `rate`, plus at most 7 s. The replica keeps voting, and never accepts clients again.
pub(crate) async fn drain(health: &dyn Health, gateway: &Gateway, replica: Option<&Replica>, rate: NonZeroU32) {
    health.set_stopping();
    transfer_leadership(replica).await;
    sleep(BALANCER_DELAY).await;
    let within = Duration::from_secs(gateway.sessions() as u64) / rate.get();
    tracing::info!(clients = gateway.sessions(), ?within, "draining clients before a planned shutdown");
    disconnect_clients(gateway, within, within + LAST_CLIENT_MAX).await;
}

/// Shuts this process down within 10 s. The client port is closed already. `flush` runs once no client can add
/// anything.
pub(crate) async fn gracefully(
    health: &dyn Health,
    gateway: &Gateway,
    replica: Option<&Replica>,
    flush: impl Future<Output = ()>,
) {
    health.set_stopping();
    transfer_leadership(replica).await;
    disconnect_clients(gateway, DISCONNECT_WITHIN, DISCONNECT_TIMEOUT).await;
    gateway.shutdown();
    if let Some(replica) = replica
        && timeout(FLUSH_MAX, flush.then(|()| replica.shutdown())).await.is_err()
    {
        // Everything that was acked is in the log, so the only cost is a slower next start.
        tracing::warn!("timed out writing the final checkpoint");
    }
}

/// Whether the replica's cell is decommissioned.
pub(crate) fn is_decommissioned(replica: &Replica) -> bool {
    replica.read(|state| state.transfers().is_decommissioned) == Some(true)
}

async fn transfer_leadership(replica: Option<&Replica>) {
    // A decommissioned cell needs no leader, and its other replicas exit at the same time. The last one would wait for
    // them in vain.
    let Some(replica) = replica.filter(|replica| !is_decommissioned(replica)) else { return };
    match timeout(TRANSFER_TIMEOUT, replica.transfer_leadership(None)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(%error, "failed to transfer leadership"),
        Err(_) => tracing::warn!("leadership transfer timed out"),
    }
}

async fn disconnect_clients(gateway: &Gateway, within: Duration, limit: Duration) {
    gateway.drain(within);
    if timeout(limit, gateway.wait_until_empty()).await.is_err() {
        tracing::warn!(
            connections = gateway.counters().connections,
            "some clients did not disconnect before the drain deadline"
        );
    }
}
