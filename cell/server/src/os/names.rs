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
const ANSWER_MAX: Duration = Duration::from_millis(300);

/// A second lookup starts when the first is this old, because its packet may be lost.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The entries by `HOST:PORT`.
#[derive(Debug, Default)]
pub(super) struct Names(Mutex<BTreeMap<String, watch::Sender<Name>>>);

#[derive(Debug)]
struct Name {
    /// The number of lookups in flight, and when the last one began.
    look_ups: u8,
    asked_at: Instant,
    /// The last result, with any error as text.
    found: Result<Vec<SocketAddr>, String>,
}

impl Name {
    /// Whether to start a lookup.
    fn ask(&mut self, now: Instant) -> bool {
        let begins = self.look_ups == 0 || (self.look_ups == 1 && now >= self.asked_at + AGAIN_AFTER);
        if begins {
            (self.look_ups, self.asked_at) = (self.look_ups + 1, now);
        }
        begins
    }

    fn answer(&mut self, found: Result<Vec<SocketAddr>, String>) {
        self.look_ups -= 1;
        // `EAI_AGAIN` of glibc and of musl, of which only the message is available here. The DNS server has failed, not
        // the name.
        let is_temporary = |why: &String| why.contains("Temporary failure") || why.contains("Try again");
        if !found.as_ref().is_err_and(is_temporary) {
            self.found = found;
        }
    }
}

impl Names {
    pub(super) async fn resolve(&self, name: String) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = name.parse() {
            return Ok(vec![address]);
        }
        self.resolve_by(name.clone(), async { Ok(lookup_host(name).await?.collect()) }).await
    }

    async fn resolve_by(
        &self,
        name: String,
        look_up: impl Future<Output = io::Result<Vec<SocketAddr>>> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let now = Instant::now();
        let new = || {
            watch::Sender::new(Name { look_ups: 0, asked_at: now, found: Err("no DNS server has responded".into()) })
        };
        let known = self.0.lock().expect("no panic happens under this lock").entry(name).or_insert_with(new).clone();
        let mut answers = known.subscribe();
        if known.send_if_modified(|name| name.ask(now)) {
            spawn(async move {
                let found = look_up.await.map_err(|error| error.to_string());
                known.send_modify(|name| name.answer(found));
            });
        }
        let (asked_at, look_ups) = {
            let name = answers.borrow();
            (name.asked_at, name.look_ups)
        };
        // The last result is used, whether or not the lookup finished in time.
        drop(timeout_at(asked_at + ANSWER_MAX, answers.wait_for(|name| name.look_ups < look_ups.max(1))).await);
        answers.borrow().found.clone().map_err(io::Error::other)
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
    async fn dialled(names: &Names, answer: Result<u16, &'static str>, millis: u64) -> (Option<u16>, u128) {
        let look_up = async move {
            sleep(Duration::from_millis(millis)).await;
            answer.map(|port| vec![SocketAddr::from(([127, 0, 0, 1], port))]).map_err(io::Error::other)
        };
        let (began, found) = (Instant::now(), names.resolve_by("peer:1".to_owned(), look_up).await);
        (found.ok().map(|found| found[0].port()), began.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_quick_answer_counts_at_once_and_a_slow_one_for_the_next_dial() {
        let names = Names::default();
        assert_eq!(dialled(&names, Ok(1), 1).await, (Some(1), 1));
        assert_eq!(dialled(&names, UNKNOWN, 1).await, (None, 1));
        assert_eq!(dialled(&names, Ok(2), 1_000).await, (None, 300));
        sleep(AGAIN_AFTER).await;
        assert_eq!(dialled(&names, DOWN, 1).await, (Some(2), 1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_name_server_is_asked_twice_and_waited_for_once_each_time() {
        let names = Names::default();
        dialled(&names, Ok(1), 1).await;
        for _ in 0..2 {
            assert_eq!(dialled(&names, DOWN, 10_000).await, (Some(1), 300));
            assert_eq!(dialled(&names, Ok(2), 1).await, (Some(1), 0));
            sleep(AGAIN_AFTER).await;
        }
        assert_eq!(dialled(&names, Ok(2), 1).await, (Some(1), 0));
    }
}
