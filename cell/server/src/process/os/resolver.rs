//! Resolves the host names of peers. A name is resolved at each dial, because a restarted pod has a different address,
//! but a slow DNS server blocks nothing.
//!
//! A lookup cannot be cancelled, and occupies one of the threads that also write the log for up to half a minute. So
//! each name has at most two lookups in flight.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use cell_raft::runtime::spawn;
use tokio::net::lookup_host;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// A dial waits until a lookup is this old, and then uses the previous result.
const WAIT_MAX: Duration = Duration::from_millis(300);

/// A second lookup starts when the first is this old, because its packet may be lost.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The entries by `HOST:PORT`.
#[derive(Debug, Default)]
pub(super) struct Resolver(Mutex<BTreeMap<String, watch::Sender<Name>>>);

#[derive(Debug)]
struct Name {
    /// The number of lookups in flight, and when the last one began.
    in_flight: u8,
    started_at: Instant,
    /// The last result, with any error as text.
    result: Result<Vec<SocketAddr>, String>,
}

impl Name {
    /// Whether to start a lookup.
    fn try_start(&mut self, now: Instant) -> bool {
        let begins = self.in_flight == 0 || (self.in_flight == 1 && now >= self.started_at + RETRY_AFTER);
        if begins {
            (self.in_flight, self.started_at) = (self.in_flight + 1, now);
        }
        begins
    }

    fn complete(&mut self, result: Result<Vec<SocketAddr>, String>) {
        self.in_flight -= 1;
        // `EAI_AGAIN` of glibc and of musl, of which only the message is available here. The DNS server has failed, not
        // the name.
        let is_temporary = |why: &String| why.contains("Temporary failure") || why.contains("Try again");
        if !result.as_ref().is_err_and(is_temporary) {
            self.result = result;
        }
    }
}

impl Resolver {
    pub(super) async fn resolve(&self, name: String) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = name.parse() {
            return Ok(vec![address]);
        }
        self.resolve_by(name.clone(), async { Ok(lookup_host(name).await?.collect()) }).await
    }

    async fn resolve_by(
        &self,
        name: String,
        lookup: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let now = Instant::now();
        let new = || {
            watch::Sender::new(Name {
                in_flight: 0,
                started_at: now,
                result: Err("no DNS server has responded".into()),
            })
        };
        let known = self.0.lock().expect("no panic happens under this lock").entry(name).or_insert_with(new).clone();
        let mut updates = known.subscribe();
        if known.send_if_modified(|name| name.try_start(now)) {
            spawn(async move {
                let result = lookup.await.map_err(|error| error.to_string());
                known.send_modify(|name| name.complete(result));
            });
        }
        let (started_at, in_flight) = {
            let name = updates.borrow();
            (name.started_at, name.in_flight)
        };
        // The last result is used, whether or not the lookup finished in time.
        drop(timeout_at(started_at + WAIT_MAX, updates.wait_for(|name| name.in_flight < in_flight.max(1))).await);
        updates.borrow().result.clone().map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const UNKNOWN: Result<u16, &str> = Err("Name or service not known");
    const DOWN: Result<u16, &str> = Err("Temporary failure in name resolution");

    /// The port that a dial uses and the milliseconds that it waits, if the DNS server would return `answer` after
    /// `millis`.
    async fn dialled(resolver: &Resolver, answer: Result<u16, &'static str>, millis: u64) -> (Option<u16>, u128) {
        let lookup = async move {
            sleep(Duration::from_millis(millis)).await;
            answer.map(|port| vec![SocketAddr::from(([127, 0, 0, 1], port))]).map_err(io::Error::other)
        };
        let (began, result) = (Instant::now(), resolver.resolve_by("peer:1".to_owned(), lookup).await);
        (result.ok().map(|result| result[0].port()), began.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_quick_answer_counts_at_once_and_a_slow_one_for_the_next_dial() {
        let resolver = Resolver::default();
        assert_eq!(dialled(&resolver, Ok(1), 1).await, (Some(1), 1));
        assert_eq!(dialled(&resolver, UNKNOWN, 1).await, (None, 1));
        assert_eq!(dialled(&resolver, Ok(2), 1_000).await, (None, 300));
        sleep(RETRY_AFTER).await;
        assert_eq!(dialled(&resolver, DOWN, 1).await, (Some(2), 1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_name_server_is_asked_twice_and_waited_for_once_each_time() {
        let resolver = Resolver::default();
        dialled(&resolver, Ok(1), 1).await;
        for _ in 0..2 {
            assert_eq!(dialled(&resolver, DOWN, 10_000).await, (Some(1), 300));
            assert_eq!(dialled(&resolver, Ok(2), 1).await, (Some(1), 0));
            sleep(RETRY_AFTER).await;
        }
        assert_eq!(dialled(&resolver, Ok(2), 1).await, (Some(1), 0));
    }
}
