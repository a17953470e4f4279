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
const LOOKUPS_MAX: usize = 32;

/// A connection attempt fails if it gets no permit within this time, so that waiters do not accumulate.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(5);

type LookupResult = io::Result<IntoIter<SocketAddr>>;

/// Clones share their permits.
#[derive(Clone)]
pub(crate) struct Resolver {
    permits: Arc<Semaphore>,
    /// The blocking lookup function.
    lookup: fn(&str) -> LookupResult,
}

impl Resolver {
    pub(crate) fn new() -> Self {
        Self { permits: Arc::new(Semaphore::new(LOOKUPS_MAX)), lookup: |name| (name, 0).to_socket_addrs() }
    }
}

impl tower::Service<Name> for Resolver {
    type Response = IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = LookupResult> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let Self { permits, lookup } = self.clone();
        Box::pin(async move {
            let permit = timeout(PERMIT_TIMEOUT, permits.acquire_owned()).await;
            let permit = permit.map_err(|_| io::Error::other("too many DNS lookups are pending"))?;
            // The permit moves to the thread, which keeps running even if the caller stops waiting.
            spawn_blocking(move || (lookup(name.as_str()), permit)).await?.0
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
    fn abandoned_lookups_do_not_exhaust_the_blocking_threads() {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().max_blocking_threads(LOOKUPS_MAX + 1).build().unwrap();
        let lookup = |_: &str| SILENCE.read().map(|_| Vec::new().into_iter()).map_err(|_| io::Error::other("poisoned"));
        let (mut resolver, _silence) = (Resolver { lookup, ..Resolver::new() }, SILENCE.write().unwrap());
        runtime.block_on(async {
            for _ in 0..2 * LOOKUPS_MAX {
                assert!(timeout(Duration::ZERO, resolver.call("push.test".parse().unwrap())).await.is_err());
            }
            timeout(PERMIT_TIMEOUT, spawn_blocking(|| ())).await.expect("no thread is left").unwrap();
        });
    }
}
