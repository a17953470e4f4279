//! The time at the API server. Its timestamps show since when a pod is terminating, and so decide when the pod's volume
//! is abandoned.
//!
//! This machine's wall clock counts only until the first response. Each response has a `Date` header (RFC 9110, 6.6.1),
//! and renewing the lease causes one every second.

use std::sync::{Mutex, MutexGuard};

use http::HeaderMap;
use http::header::DATE;
use k8s_openapi::jiff::fmt::rfc2822::DateTimeParser;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use tokio::time::Instant;

/// A `Date` has whole seconds, and so did the one that set this clock.
const SKEW_MAX: SignedDuration = SignedDuration::from_secs(2);

/// A timestamp, and the instant at which it was current.
pub(crate) struct Clock(Mutex<(Timestamp, Instant)>);

impl Clock {
    pub(crate) fn starting_at(now: Timestamp) -> Self {
        Self(Mutex::new((now, Instant::now())))
    }

    fn reference(&self) -> MutexGuard<'_, (Timestamp, Instant)> {
        self.0.lock().expect("no panic happens under this lock")
    }

    pub(crate) fn now(&self) -> Timestamp {
        let (time, when) = *self.reference();
        time.checked_add(when.elapsed()).unwrap_or(time)
    }

    /// Sets the clock from the headers of a response, which was created at some moment after `sent_at`.
    pub(crate) fn sync(&self, headers: &HeaderMap, sent_at: Instant) {
        let server_time = headers.get(DATE).and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
        let took = SignedDuration::try_from(sent_at.elapsed()).unwrap_or_default();
        let ages = -SKEW_MAX..=took + SKEW_MAX;
        if let Some(server_time) =
            server_time.filter(|server_time| !ages.contains(&self.now().duration_since(*server_time)))
        {
            tracing::info!(ours = %self.now(), theirs = %server_time, "the local clock differs from the API server's; using the API server's time");
            *self.reference() = (server_time, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_clock_follows_the_api_server() {
        let clock = Clock::starting_at("2026-12-25T09:00:00Z".parse().unwrap());
        let sent_at = Instant::now();
        let after = |date: &str| {
            clock.sync(&HeaderMap::from_iter([(DATE, date.parse().unwrap())]), sent_at);
            clock.now().to_string()
        };
        assert_eq!(after("Fri, 25 Dec 2026 08:59:59 GMT"), "2026-12-25T09:00:00Z");
        assert_eq!(after("Fri, 25 Dec 2026 07:00:00 GMT"), "2026-12-25T07:00:00Z");
        tokio::time::advance(std::time::Duration::from_secs(60)).await;
        assert_eq!(after("Fri, 25 Dec 2026 07:00:10 GMT"), "2026-12-25T07:01:00Z", "it was long on its way");
        assert_eq!(after("soon"), "2026-12-25T07:01:00Z");
        assert_eq!(after("Fri, 25 Dec 2026 08:00:00 GMT"), "2026-12-25T08:00:00Z");
    }
}
