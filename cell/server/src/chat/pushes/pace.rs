//! Keeps the notifications of each OneSignal subscription below the rate at which OneSignal disables the whole app: ten
//! times its number of subscriptions in 15 minutes. It performs no I/O.

use std::collections::HashMap;
use std::time::Duration;

use cell_types::PushRegistration;
use tokio::time::Instant;

/// Five at once and one more in each period are nine in any 15 minutes.
const BURST: u32 = 5;
const PERIOD: Duration = Duration::from_secs(225);

/// When each subscription has its whole burst again.
#[derive(Default)]
pub(super) struct RateLimiter(HashMap<Box<str>, Instant>);

impl RateLimiter {
    /// Counts a notification. The error is the time at which one may be sent.
    pub(super) fn take(&mut self, to: &PushRegistration, now: Instant) -> Result<(), Instant> {
        if &*to.provider != "onesignal" {
            return Ok(());
        }
        if self.0.len() == self.0.capacity() {
            self.0.retain(|_, refilled_at| *refilled_at > now);
        }
        let refilled_at = self.0.entry(to.token.clone()).or_insert(now);
        let owed = refilled_at.saturating_duration_since(now);
        let wait = owed.saturating_sub(PERIOD * (BURST - 1));
        if !wait.is_zero() {
            return Err(now + wait);
        }
        *refilled_at = now + owed + PERIOD;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_subscription_gets_fewer_than_ten_in_any_quarter_of_an_hour() {
        let to = |provider: &str| PushRegistration {
            provider: provider.into(),
            token: "t".into(),
            shows_text: false,
            quiet: None,
            app: None,
            zone: None,
        };
        let (mut limiter, start) = (RateLimiter::default(), Instant::now());
        let sent: Vec<u64> =
            (0..3_600).filter(|s| limiter.take(&to("onesignal"), start + Duration::from_secs(*s)).is_ok()).collect();
        assert_eq!(sent[..7], [0, 1, 2, 3, 4, 225, 450]);
        assert!(sent.windows(10).all(|ten| ten[9] - ten[0] > 900));
        assert!((0..100).all(|_| limiter.take(&to("fcm"), start).is_ok()));
    }
}
