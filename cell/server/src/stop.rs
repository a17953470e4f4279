//! Ending without anybody noticing: no new clients, leadership handed over, clients asked to go, everything written.

use std::num::NonZeroU32;
use std::time::Duration;

use cell_gateway::Gateway;
use cell_raft::Replica;
use futures_util::FutureExt;
use tokio::time::{sleep, timeout};

use crate::health::Health;

/// Another voter takes over within an election time-out; a cell of one has nobody to hand over to.
const HAND_OVER_MAX: Duration = Duration::from_secs(2);

/// Clients are asked to go at a random moment within this.
const GO_AWAY_WITHIN: Duration = Duration::from_secs(3);

/// Time for the last of them to be gone.
const GO_AWAY_MAX: Duration = Duration::from_secs(4);

/// A checkpoint's worth of rows, written and synced.
const FLUSH_MAX: Duration = Duration::from_secs(3);

/// A balancer needs a moment to hear that this replica takes no more clients; who left sooner might be sent here again. kube-proxy
/// alone may wait for a second between two changes (`minSyncPeriod`).
const BALANCER_DELAY: Duration = Duration::from_secs(3);

/// After the moment at which the last client was to go.
const LAST_CLIENT_MAX: Duration = Duration::from_secs(2);

/// Before a planned end: hands leadership over and sends clients away, `rate` a second on average. Takes their number divided by
/// that, and 7 s more at most. The replica goes on voting, and never takes clients again.
pub(crate) async fn drain(health: &dyn Health, gateway: &Gateway, replica: Option<&Replica>, rate: NonZeroU32) {
    health.stops();
    hand_over(replica).await;
    sleep(BALANCER_DELAY).await;
    let within = Duration::from_secs(gateway.sessions() as u64) / rate.get();
    tracing::info!(clients = gateway.sessions(), ?within, "draining clients before a planned shutdown");
    send_away(gateway, within, within + LAST_CLIENT_MAX).await;
}

/// Ends this process within 10 s. The clients' port is closed already. `flush` runs once no client can add anything.
pub(crate) async fn gracefully(
    health: &dyn Health,
    gateway: &Gateway,
    replica: Option<&Replica>,
    flush: impl Future<Output = ()>,
) {
    health.stops();
    hand_over(replica).await;
    send_away(gateway, GO_AWAY_WITHIN, GO_AWAY_MAX).await;
    gateway.shutdown();
    if let Some(replica) = replica
        && timeout(FLUSH_MAX, flush.then(|()| replica.shutdown())).await.is_err()
    {
        // Everything acked is in the log; only the next start takes longer.
        tracing::warn!("timed out writing the final checkpoint");
    }
}

/// Whether its cell has ended for good.
pub(crate) fn is_retired(replica: &Replica) -> bool {
    replica.read(|state| state.transfers().is_retired) == Some(true)
}

async fn hand_over(replica: Option<&Replica>) {
    // Nobody needs a leader there, and the others end at the same moment: the last one would wait for them in vain.
    let Some(replica) = replica.filter(|replica| !is_retired(replica)) else { return };
    match timeout(HAND_OVER_MAX, replica.hand_over(None)).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::warn!(%error, "failed to transfer leadership"),
        Err(_) => tracing::warn!("leadership transfer timed out"),
    }
}

async fn send_away(gateway: &Gateway, within: Duration, limit: Duration) {
    gateway.drain(within);
    if timeout(limit, gateway.emptied()).await.is_err() {
        tracing::warn!(
            connections = gateway.counters().connections,
            "some clients did not disconnect before the drain deadline"
        );
    }
}
