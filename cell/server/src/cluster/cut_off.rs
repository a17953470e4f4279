//! Disconnects the clients of a replica that cannot reach its cell, or of a gateway that can reach no cell. Heartbeats would
//! keep them there while their commands fail, so they are sent to other gateways (ADR 0045).

use std::time::Duration;

use cell_raft::Status;
use tokio::sync::watch::Receiver;
use tokio::time::timeout;

/// Longer than an election on slow disks, or a restart of the other replicas. Sessions survive both.
pub(crate) const CUT_OFF_MAX: Duration = Duration::from_secs(20);

/// Clients reconnect at a random moment within this time.
const RECONNECT_WITHIN: Duration = Duration::from_secs(10);

/// Why a replica is cut off from its cell, if it is.
pub(crate) fn of_replica(status: &Status) -> Option<String> {
    status.is_cut_off.then(|| status.messages.join("; "))
}

/// Runs until the status has no sender. Calls `redirect_clients` once per outage: a client that is accepted afterwards
/// has a home cell that responds.
pub(crate) async fn watch<T>(
    mut status: Receiver<T>,
    why_cut_off: fn(&T) -> Option<String>,
    redirect_clients: impl Fn(Duration),
) {
    while wait_for_state(&mut status, why_cut_off, true).await {
        if timeout(CUT_OFF_MAX, wait_for_state(&mut status, why_cut_off, false)).await.is_err() {
            let why = why_cut_off(&status.borrow()).unwrap_or_default();
            tracing::warn!(%why, since = ?CUT_OFF_MAX, "this process is cut off from its cell or cluster; asking its clients to reconnect elsewhere");
            redirect_clients(RECONNECT_WITHIN);
            wait_for_state(&mut status, why_cut_off, false).await;
        }
    }
}

/// Returns false if the sender was dropped, whatever its last value was.
async fn wait_for_state<T>(status: &mut Receiver<T>, why_cut_off: fn(&T) -> Option<String>, is_cut_off: bool) -> bool {
    status.has_changed().is_ok() && status.wait_for(|status| why_cut_off(status).is_some() == is_cut_off).await.is_ok()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn clients_are_redirected_once_for_each_long_outage() {
        let ((sender, status), sent) = (tokio::sync::watch::channel(Status::default()), &Cell::new(0));
        let outages = async move {
            let steps = [(false, 60, 0), (true, 19, 0), (false, 1, 0), (true, 19, 0), (true, 60, 1)];
            for (is_cut_off, seconds, times) in steps.into_iter().chain([(false, 1, 1), (true, 21, 2)]) {
                sender.send_replace(Status { is_cut_off, ..Status::default() });
                sleep(Duration::from_secs(seconds)).await;
                assert_eq!(sent.get(), times, "{is_cut_off} for {seconds} s");
            }
        };
        tokio::join!(watch(status, of_replica, |_| sent.set(sent.get() + 1)), outages);
        assert_eq!(sent.get(), 2);
    }
}
