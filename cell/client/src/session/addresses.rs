//! Which server to connect to next.

use rand::{Rng, RngExt};

/// One round through unreachable servers doubles the backoff this many times, like a round through one cell's three
/// replicas.
const DOUBLINGS_PER_ROUND: usize = 3;

/// The maximum number of servers that are tried per backoff step, because the whole cluster may be down with very many
/// clients.
const SERVERS_PER_STEP_MAX: usize = 4;

/// The configured servers in rotation, and at most one hint from a `goaway`.
#[derive(Debug)]
pub(super) struct Addresses {
    urls: Vec<String>,
    index: usize,
    hint: Option<String>,
}

impl Addresses {
    /// Starts at a random server, so that clients with the same list spread across it.
    pub(super) fn new(urls: Vec<String>, rng: &mut impl Rng) -> Self {
        let index = if urls.is_empty() { 0 } else { rng.random_range(0..urls.len()) };
        Self { urls, index, hint: None }
    }

    /// Accepts a hint, unless it would downgrade from the TLS that all configured servers use.
    pub(super) fn hint(&mut self, url: String) {
        let is_configured = |scheme: &str| self.urls.iter().any(|configured| configured.starts_with(scheme));
        if url.starts_with("wss://") || (url.starts_with("ws://") && is_configured("ws://")) {
            self.hint = Some(url);
        }
    }

    /// Whether the backoff doubles if the last server tried is unreachable. After a scale-down, a long list has many
    /// consecutive dead entries. Doubling for each would keep a client away from the live servers for a minute.
    pub(super) fn ends_backoff_step(&self) -> bool {
        self.index.is_multiple_of(self.urls.len().div_ceil(DOUBLINGS_PER_ROUND).min(SERVERS_PER_STEP_MAX))
    }

    /// The next URL to connect to. A hint is used for one attempt, and then the rotation continues.
    pub(super) fn next(&mut self) -> String {
        if let Some(hint) = self.hint.take() {
            return hint;
        }
        let url = self.urls[self.index].clone();
        self.index = (self.index + 1) % self.urls.len();
        url
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    use super::*;

    fn addresses(urls: &[&str], seed: u64) -> Addresses {
        Addresses::new(urls.iter().map(ToString::to_string).collect(), &mut StdRng::seed_from_u64(seed))
    }

    #[test]
    fn every_server_gets_its_turn_and_clients_start_at_different_ones() {
        let mut starts = std::collections::BTreeSet::new();
        for seed in 0..50 {
            let mut addresses = addresses(&["ws://a", "ws://b", "ws://c"], seed);
            let mut turns: Vec<_> = (0..3).map(|_| addresses.next()).collect();
            starts.insert(turns[0].clone());
            assert_eq!(addresses.next(), turns[0]);
            turns.sort();
            assert_eq!(turns, ["ws://a", "ws://b", "ws://c"]);
        }
        assert_eq!(starts.len(), 3);
    }

    #[test]
    fn a_hint_is_used_once() {
        let mut addresses = addresses(&["ws://a"], 0);
        addresses.hint("ws://b".into());
        assert_eq!([addresses.next(), addresses.next()], ["ws://b", "ws://a"]);
    }

    #[test]
    fn a_hint_from_tls_to_plain_text_is_ignored() {
        let mut addresses = addresses(&["wss://a"], 0);
        addresses.hint("ws://b".into());
        addresses.hint("http://b".into());
        assert_eq!(addresses.next(), "wss://a");
    }
}
