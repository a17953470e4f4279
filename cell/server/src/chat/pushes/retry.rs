//! When and how often a failed push is retried. It performs no I/O.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use cell_core::users::PushDevice;
use cell_types::{Useq, UserKey};
use tokio::time::Instant;

/// The first pause after a failed push. Each further pause is twice as long. FCM requires at least 10 s.
const RETRY_FIRST: Duration = Duration::from_secs(10);
const RETRY_MAX: Duration = Duration::from_secs(3600);

/// Twelve attempts take about four hours. After that, an administrator has to intervene.
pub(super) const TRIES_MAX: u32 = 12;

/// A push that is scheduled for a retry.
#[derive(Debug, Clone)]
pub(super) struct Retry {
    pub(super) failures: u32,
    pub(super) at: Instant,
    token: Box<str>,
    /// The device had been notified of everything up to here when the push failed.
    notified: Useq,
}

impl Retry {
    /// Schedules a retry after `failures` earlier failures. `retry_after` is the pause that the provider requests.
    pub(super) fn new(
        user: UserKey,
        device: PushDevice,
        failures: u32,
        retry_after: Option<Duration>,
        now: Instant,
    ) -> Self {
        let pause = cell_types::Backoff { first: RETRY_FIRST, max: RETRY_MAX }.delay(failures);
        let seed = (user, &device.device, &device.registration.token, device.notified, failures);
        let at = now + retry_after.unwrap_or_default().max(pause) + jitter(pause, seed);
        Self { failures: failures + 1, at, token: device.registration.token, notified: device.notified }
    }

    /// A push that was not attempted, and so does not count as another failure.
    pub(super) fn postponed(device: PushDevice, failures: u32, at: Instant) -> Self {
        Self { failures, at, token: device.registration.token, notified: device.notified }
    }

    /// Whether this push is still the device's next. It is not if the device has a new token, its user has acked, or
    /// another cell notified it while the range was there.
    pub(super) fn is_for(&self, device: &PushDevice) -> bool {
        self.token == device.registration.token && device.notified <= self.notified
    }
}

/// Up to half of `pause`, so that pushes that failed together are not retried together. It is a hash, so that simulation runs repeat.
fn jitter(pause: Duration, seed: impl Hash) -> Duration {
    let mut hasher = DefaultHasher::new();
    seed.hash(&mut hasher);
    pause / 2_000 * (hasher.finish() % 1_000) as u32
}

#[cfg(test)]
mod tests {
    use cell_types::PushRegistration;

    use super::*;

    fn phone(token: &str, notified: u64) -> PushDevice {
        let registration = PushRegistration {
            provider: "webhook".into(),
            token: token.into(),
            shows_text: true,
            quiet: None,
            app: None,
            zone: None,
        };
        PushDevice { device: "phone".parse().unwrap(), registration, notified: Useq::new(notified) }
    }

    /// The shortest and the longest pause of 200 devices, in whole seconds.
    fn pauses(failures: u32, retry_after_s: Option<u64>) -> [u64; 2] {
        let (now, retry_after) = (Instant::now(), retry_after_s.map(Duration::from_secs));
        let pause = |token: u32| {
            (Retry::new(UserKey::FIRST, phone(&token.to_string(), 0), failures, retry_after, now).at - now).as_secs()
        };
        [(0..200).map(pause).min().unwrap(), (0..200).map(pause).max().unwrap()]
    }

    #[test]
    fn pauses_start_at_ten_seconds_double_up_to_an_hour_and_are_spread() {
        assert_eq!([pauses(0, None), pauses(1, None)], [[10, 14], [20, 29]]);
        assert!(matches!(pauses(10, None), [3600..3700, 5300..5400]), "{:?}", pauses(10, None));
    }

    #[test]
    fn a_longer_pause_that_the_provider_asks_for_is_kept_and_spread() {
        assert_eq!([pauses(1, Some(3)), pauses(1, Some(90))], [[20, 29], [90, 99]]);
    }

    #[test]
    fn a_failure_holds_up_neither_a_new_token_nor_a_later_push() {
        let retry = Retry::new(UserKey::FIRST, phone("a", 7), 0, None, Instant::now());
        // The progress before the failure may not be committed yet.
        let devices = [phone("a", 6), phone("a", 7), phone("a", 8), phone("b", 7)];
        assert_eq!(devices.map(|device| retry.is_for(&device)), [true, true, false, false]);
    }
}
