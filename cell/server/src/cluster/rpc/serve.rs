//! The accepting side of a link: executes each call in a task of its own.

use std::sync::Arc;

use cell_raft::runtime::spawn;
use cell_raft::seams::Connection;
use tokio::sync::Semaphore;

use super::{Call, Response, Router, encode};

/// Calls of one connection that run at once. A replica admits 1,024 API requests; the rest is for profiles and background tasks.
const CALLS_MAX: usize = 2_048;

impl Router {
    /// Serves one connection until it breaks.
    pub(crate) async fn serve(self: Arc<Self>, connection: Connection) {
        let Connection { outgoing, mut incoming } = connection;
        let permits = Arc::new(Semaphore::new(CALLS_MAX));
        while let Some(frame) = incoming.recv().await {
            let Call { id, key, request } = match postcard::from_bytes(&frame) {
                Ok(call) => call,
                Err(error) => return tracing::error!(%error, "failed to decode a server API request of a replica"),
            };
            let permit = permits.clone().acquire_owned().await.expect("the semaphore is never closed");
            let (router, outgoing) = (self.clone(), outgoing.clone());
            spawn(async move {
                let outcome = router.serve_here(request).await;
                let mut response = Response { id, outcome, leader: None, owners: Vec::new() };
                if response.outcome.as_ref().is_err_and(|failure| failure.is_misrouted) {
                    response.leader = router.own_leader();
                    response.owners = router.descriptors.claims_of(key.into_iter());
                }
                if outgoing.send(encode(&response)).await.is_err() {
                    tracing::debug!("a replica disconnected before its server API response");
                }
                drop(permit);
            });
        }
    }
}
