//! The time to live of expiring messages.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Error;

/// With a shorter time, messages would expire before all members have read them.
const TTL_MILLIS_MIN: u64 = 5_000;

/// A year of 365 days.
const TTL_MILLIS_MAX: u64 = 365 * 24 * 60 * 60 * 1_000;

const OUT_OF_BOUNDS: Error =
    Error::Malformed { what: "message timer", why: "expected 5,000 to 31,536,000,000 milliseconds" };

/// The time from sending a message to its expiry: 5 seconds to 365 days, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u64", into = "u64")]
pub struct Ttl(u64);

impl Ttl {
    pub const fn as_millis(self) -> u64 {
        self.0
    }

    pub const fn as_duration(self) -> Duration {
        Duration::from_millis(self.0)
    }
}

impl TryFrom<u64> for Ttl {
    type Error = Error;

    fn try_from(millis: u64) -> Result<Self, Error> {
        if (TTL_MILLIS_MIN..=TTL_MILLIS_MAX).contains(&millis) { Ok(Self(millis)) } else { Err(OUT_OF_BOUNDS) }
    }
}

impl From<Ttl> for u64 {
    fn from(ttl: Ttl) -> Self {
        ttl.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_stay_from_five_seconds_to_a_year() {
        for millis in [5_000, 60_000, 31_536_000_000] {
            assert_eq!(Ttl::try_from(millis).map(Ttl::as_millis), Ok(millis));
        }
        for millis in [0, 4_999, 31_536_000_001, u64::MAX] {
            assert_eq!(Ttl::try_from(millis), Err(OUT_OF_BOUNDS));
        }
    }
}
