//! DNS lookups with bounded concurrency.
//!
//! A lookup cannot be cancelled, and can occupy a blocking thread for half a minute. The log is written by the same
//! threads. The connection pool starts a lookup for each request that finds no idle connection, and lets it continue
//! when another connection becomes free, so a burst could occupy all threads.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use std::vec::IntoIter;

use hyper_util::client::legacy::connect::dns::Name;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// The limit per client, out of the runtime's 512 blocking threads.
const LOOK_UPS_MAX: usize = 32;

/// A connection attempt fails if it gets no permit within this time, so that waiters do not accumulate.
const TURN_WITHIN: Duration = Duration::from_secs(5);

type Found = io::Result<IntoIter<SocketAddr>>;

/// Clones share their permits.
#[derive(Clone)]
pub(crate) struct Resolver {
    turns: Arc<Semaphore>,
    /// The blocking lookup function.
    look_up: fn(&str) -> Found,
}

impl Resolver {
    pub(crate) fn new() -> Self {
        Self { turns: Arc::new(Semaphore::new(LOOK_UPS_MAX)), look_up: |name| (name, 0).to_socket_addrs() }
    }
}

impl tower::Service<Name> for Resolver {
    type Response = IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = Found> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let Self { turns, look_up } = self.clone();
        Box::pin(async move {
            let turn = timeout(TURN_WITHIN, turns.acquire_owned()).await;
            let turn = turn.map_err(|_| io::Error::other("too many DNS lookups are pending"))?;
            // The permit moves to the thread, which keeps running even if the caller stops waiting.
            spawn_blocking(move || (look_up(name.as_str()), turn)).await?.0
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::RwLock;

    use tower::Service;

    use super::*;

    /// Write-locked while the name server is unresponsive.
    static SILENCE: RwLock<()> = RwLock::new(());

    #[test]
    fn look_ups_that_were_given_up_leave_threads_to_others() {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().max_blocking_threads(LOOK_UPS_MAX + 1).build().unwrap();
        let look_up =
            |_: &str| SILENCE.read().map(|_| Vec::new().into_iter()).map_err(|_| io::Error::other("poisoned"));
        let (mut resolver, _silence) = (Resolver { look_up, ..Resolver::new() }, SILENCE.write().unwrap());
        runtime.block_on(async {
            for _ in 0..2 * LOOK_UPS_MAX {
                assert!(timeout(Duration::ZERO, resolver.call("push.test".parse().unwrap())).await.is_err());
            }
            timeout(TURN_WITHIN, spawn_blocking(|| ())).await.expect("no thread is left").unwrap();
        });
    }
}
