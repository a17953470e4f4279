//! The way back from a home to the sessions of one gateway.

use std::time::Duration;

use cell_gateway::home::FromHome;
use tokio::time::{sleep, timeout};

/// Between looks at a crowded outlet: what it holds then takes a fast network about as long.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

/// A link that is crowded for so long has ended, or its gateway is about to give the command up.
const CROWDED_MAX: Duration = Duration::from_secs(8);

/// One gateway's connection to this home: unique for the life of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// Takes what a home says to a gateway's sessions.
pub trait Outlet: Send + Sync + 'static {
    /// Never blocks. What is queued is bounded by the windows and the unanswered commands of the sessions.
    fn push(&self, message: FromHome);

    /// So much is queued that mailboxes and snapshots are to wait. Whoever says so calls [`super::Home::catch_up_link`] when it is over.
    fn is_crowded(&self) -> bool {
        false
    }
}

/// Waits while the outlet is crowded; false if it stays so.
pub(super) async fn until_there_is_room(outlet: &dyn Outlet) -> bool {
    let room = async {
        while outlet.is_crowded() {
            sleep(LOOK_AGAIN).await;
        }
    };
    timeout(CROWDED_MAX, room).await.is_ok()
}
